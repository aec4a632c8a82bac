/* line_format.c - expands a format string for one message. What senders chose is escaped for a terminal. */
#include "tools/mqadmin/messages/line_format.h"

#include <inttypes.h>

#include "tools/mqadmin/messages/transfer.h"

/* Returns the length of the field, escape or plain byte with which `at` begins, or 0 if it is none of them. */
static size_t measure_item(const char *at)
{
    if (at[0] != '%' && at[0] != '\\')
        return 1;
    if (at[0] == '%' && at[1] == '{') {
        size_t len = strcspn(at, "}");
        return at[len] && len > strlen("%{") ? len + 1 : 0;
    }
    return at[1] && strchr(at[0] == '%' ? "vkTitbqodD%" : "nt\\", at[1]) ? 2 : 0;
}

int line_format_check(const char *format, struct err *err)
{
    size_t len;
    do {
        len = *format ? measure_item(format) : 0;
        format += len;
    } while (len > 0 && *format);
    return len > 0
               ? 0
               : err_set(err, ERR_INVALID, "--format: \"%.2s\" is none of %s", format, LINE_FORMAT_FIELDS);
}

static struct str find_property(const struct stored *m, struct str wanted)
{
    for (struct str left = m->properties, name, value; props_next(&left, &name, &value);)
        if (str_eq(name, wanted))
            return value;
    return STR("");
}

static void print_field(const struct output *to, struct str field, const char *broker, const struct stored *m,
                        struct str body)
{
    char id[OFFSET_ID_MAX + 1], time[32];
    switch (field.p[1]) {
    case 'v':
        output_write(to, body);
        break;
    case 'k':
        output_write(to, transfer_key_of(m));
        break;
    case 'T':
        output_write(to, find_property(m, STR("TAGS")));
        break;
    case '{':
        output_write(to, find_property(m, (struct str){field.p + strlen("%{"), field.len - strlen("%{}")}));
        break;
    case 'i':
        output_write(to, stored_id(m, id));
        break;
    case 't':
        output_write(to, m->topic);
        break;
    case 'b':
        output_write(to, str_of(broker));
        break;
    case 'q':
        (void)fprintf(to->stream, "%d", m->queue_id);
        break;
    case 'o':
    case 'D':
        (void)fprintf(to->stream, "%" PRId64, field.p[1] == 'o' ? m->queue_offset : m->store_ms);
        break;
    case 'd':
        (void)fputs(admin_time(m->store_ms, time), to->stream);
        break;
    default:
        (void)fputc('%', to->stream);
    }
}

void line_format_print(const struct output *to, const char *format, const char *broker,
                       const struct stored *m, struct str body)
{
    for (size_t len; *format; format += len) {
        len = measure_item(format);
        if (*format == '%')
            print_field(to, (struct str){format, len}, broker, m, body);
        else if (*format == '\\')
            (void)fputc(format[1] == 'n' ? '\n' : format[1] == 't' ? '\t' : '\\', to->stream);
        else
            (void)fputc(*format, to->stream);
    }
}
