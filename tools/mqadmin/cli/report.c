/* report.c - see report.h. */
#include "tools/mqadmin/cli/report.h"

#include <math.h>
#include <stdarg.h>
#include <time.h>

#include "admin/plans/member_index.h"
#include "common/base/escape.h"
#include "common/base/mem.h"
#include "common/files/stream.h"
#include "common/json/json_put.h"
#include "tools/mqadmin/cli/zone.h"

#define FORMATTED_MAX 4096 /* bytes of report_fmt and report_done; more are cut */
#define INDENT        4    /* of pretty JSON */
#define GAP           2    /* blanks between columns */

struct report {
    const struct column *columns; /* of the open table; NULL: there is none */
    const struct column *next;    /* takes the next value: one of `columns`, or `field` */
    struct column field;
    int blanks; /* owed to the next value of this line, so that no line ends with blanks */
    bool in_object, has_value;
    struct admin_out out;
};

static bool is_end(const struct column *c)
{
    return !c->title && !c->key;
}

static void print_cell(struct report *r, int width, struct str text)
{
    int len = (int)escape_len(text), missing = abs(width) > len ? abs(width) - len : 0;
    r->blanks += width > 0 ? missing : 0;
    for (; text.len > 0 && r->blanks > 0; r->blanks--)
        putchar(' ');
    escape_write(stdout, text);
    r->blanks += GAP + (width < 0 ? missing : 0);
}

static void end_line(struct report *r)
{
    putchar('\n');
    r->blanks = 0;
}

static void begin_member(struct report *r)
{
    ENSURE(r->in_object || !r->columns);
    if (r->columns)
        jw_end_array(&r->out.w);
    if (!r->in_object)
        jw_object(&r->out.w);
    r->in_object = true;
}

void report_table(struct admin *a, const char *key, const struct column *columns)
{
    struct report *r = a->report;
    if (a->json && key) {
        begin_member(r);
        jw_key(&r->out.w, key);
    }
    if (a->json && (key || !r->columns))
        jw_array(&r->out.w);
    r->next = r->columns = columns;
    bool titled = false;
    for (const struct column *c = columns; !a->json && !is_end(c); c++)
        if (c->title && c->title[0]) {
            print_cell(r, c->width, str_of(c->title));
            titled = true;
        }
    if (titled)
        end_line(r);
}

void report_field(struct admin *a, const char *label, const char *key)
{
    struct report *r = a->report;
    if (a->json)
        begin_member(r);
    else if (label)
        fputs(label, stdout);
    r->field = (struct column){label, key, 0};
    r->next = &r->field;
    r->columns = NULL;
}

/* ---- values ---- */

/* The next value is `text` for people; `write` makes JSON of `json`. */
static void put(struct admin *a, struct str text, void (*write)(struct jw *, struct str), struct str json)
{
    struct report *r = a->report;
    const struct column *c = r->next;
    ENSURE(c);
    bool last = !r->columns || is_end(c + 1);
    r->next = last ? r->columns : c + 1;
    if (!a->json) {
        if (c->title)
            print_cell(r, c->width, text);
        if (last && r->blanks > 0)
            end_line(r);
        return;
    }
    r->has_value = true;
    if (c == r->columns)
        jw_object(&r->out.w);
    if (c->key) {
        jw_key(&r->out.w, c->key);
        write(&r->out.w, json);
    }
    if (last && r->columns)
        jw_end_object(&r->out.w);
}

void report_str(struct admin *a, struct str value)
{
    put(a, value, jw_str, value);
}

void report_text(struct admin *a, const char *value)
{
    report_str(a, str_of(value));
}

void report_fmt(struct admin *a, const char *fmt, ...)
{
    char text[FORMATTED_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    report_text(a, text);
}

void report_i64(struct admin *a, int64_t value)
{
    char text[24];
    snprintf(text, sizeof text, "%lld", (long long)value);
    put(a, str_of(text), jw_raw, str_of(text));
}

void report_double(struct admin *a, double value)
{
    char text[32], exact[32];
    snprintf(text, sizeof text, "%.2f", value);
    snprintf(exact, sizeof exact, "%.15g", value);
    put(a, str_of(text), jw_raw, str_of(isfinite(value) ? exact : "null"));
}

void report_bool(struct admin *a, bool value)
{
    struct str text = str_of(value ? "true" : "false");
    put(a, text, jw_raw, text);
}

void report_time(struct admin *a, int64_t wall_ms)
{
    char text[32];
    if (a->json)
        report_i64(a, wall_ms);
    else
        report_text(a, admin_time(wall_ms, text));
}

void report_node(struct admin *a, const struct json *node)
{
    struct admin_out o;
    admin_out_begin(&o);
    if (node)
        jw_node(&o.w, node);
    struct str json = node ? admin_out_text(&o) : STR("null");
    put(a, !node || node->type == JSON_STRING ? json_str(node) : json, jw_raw, json);
    bld_drop(&o.text);
}

void report_json(struct admin *a, struct str json)
{
    put(a, json, jw_raw, json);
}

void report_none(struct admin *a, const char *text)
{
    put(a, str_of(text), jw_raw, STR("null"));
}

void report_known(struct admin *a, bool is_known, int64_t value)
{
    if (is_known)
        report_i64(a, value);
    else
        report_none(a, "-");
}

void report_labelled(struct admin *a, const char *label, const char *key, const char *value)
{
    report_field(a, label, key);
    report_text(a, value);
}

void report_counted(struct admin *a, const char *label, const char *key, uint64_t value)
{
    report_field(a, label, key);
    report_i64(a, (int64_t)value);
}

void report_row(struct admin *a, const struct json *object)
{
    for (const struct column *c = a->report->columns; c->key; c++)
        report_node(a, json_get(object, c->key));
}

/* ---- lines ---- */

void report_members(struct admin *a, const char *prefix, int name_width, const char *sign,
                    const struct json *object)
{
    if (a->json || !object)
        return;
    const struct json **sorted = mem_new(json_count(object), sizeof *sorted);
    size_t count = 0;
    for (const struct json *m = object->first; m; m = m->next)
        sorted[count++] = m;
    qsort(sorted, count, sizeof *sorted, member_compare);
    for (size_t i = 0; i < count; i++) {
        fputs(prefix, stdout);
        print_cell(a->report, -name_width, sorted[i]->key);
        printf("%*s", a->report->blanks - GAP, "");
        a->report->blanks = 0;
        report_field(a, sign, NULL);
        report_node(a, sorted[i]);
    }
    free(sorted);
}

void report_note(struct admin *a, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    if (!a->json)
        escape_vfprintf(stdout, fmt, args);
    va_end(args);
}

void report_note_str(struct admin *a, const char *label, struct str value)
{
    if (a->json)
        return;
    fputs(label, stdout);
    escape_write(stdout, value);
}

void report_done(struct admin *a, const char *where, const char *fmt, ...)
{
    static const struct column columns[] = {{NULL, "at", 0}, {"", "done", 0}, {0}};
    char text[FORMATTED_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    report_table(a, NULL, columns);
    report_text(a, where);
    report_text(a, text);
}

void report_notice(const char *fmt, ...)
{
    char text[FORMATTED_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    escape_fprintf(stderr, "mqadmin: %s\n", text);
}

void report_plain_error(const struct admin *a, const char *text)
{
    if (!a->json) {
        report_notice("%s", text);
        return;
    }
    struct admin_out o;
    admin_out_begin(&o);
    jw_object(&o.w);
    jw_put_cstr(&o.w, "error", text);
    if (a->name[0])
        jw_put_cstr(&o.w, "command", a->name);
    jw_end_object(&o.w);
    escape_fprintf(stderr, "%.*s\n", (int)admin_out_text(&o).len, admin_out_text(&o).p);
    bld_drop(&o.text);
}

void report_error(const struct admin *a, const char *fmt, ...)
{
    char text[FORMATTED_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    if (a->json)
        report_plain_error(a, text);
    else
        report_notice("%s: %s", a->name, text);
}

void report_cut(const char *things, char letter)
{
    if (fflush(stdout) == 0 && !ferror(stdout))
        report_notice("there are more %s: raise -%c", things, letter);
}

void report_begin(struct admin *a)
{
    a->report = mem_new(1, sizeof *a->report);
    admin_out_begin(&a->report->out);
}

bool report_end(struct admin *a, bool failed)
{
    struct report *r = a->report;
    bool fits = !r->out.text.full;
    if (a->json && (r->has_value || !failed) && (r->columns || r->in_object)) {
        if (r->columns)
            jw_end_array(&r->out.w);
        if (r->in_object)
            jw_end_object(&r->out.w);
        admin_out_print(&r->out);
    }
    bld_drop(&r->out.text);
    free(r);
    a->report = NULL;
    struct err err;
    if (!failed && stream_flush(stdout, "-", &err) != 0) {
        report_plain_error(a, err.text);
        a->exit_status = 1;
    }
    if (!ferror(stdout))
        zone_print();
    return fits;
}

/* ---- JSON that is no table ---- */

void admin_out_begin(struct admin_out *o)
{
    o->text = bld_of(ADMIN_OUT_MAX);
    o->w = jw_of(&o->text);
}

void admin_print_json(struct str json)
{
    escape_write_lines(stdout, json);
    putchar('\n');
}

void admin_out_print(struct admin_out *o)
{
    struct buf *b = bld_take(&o->text);
    if (b)
        admin_print_json(buf_str(b));
    buf_unref(b);
}

struct str admin_out_text(const struct admin_out *o)
{
    const struct buf *b = o->text.b;
    return b && !o->text.full ? buf_str(b) : STR("");
}

void admin_print_pretty(struct str json, FILE *to)
{
    int depth = 0;
    bool quoted = false;
    for (size_t i = 0; i < json.len; i++) {
        size_t run = 0;
        while (i + run < json.len && (uint8_t)json.p[i + run] >= 0x7f)
            run++;
        if (run > 0) {
            escape_write(to, (struct str){json.p + i, run});
            i += run - 1;
            continue;
        }
        char c = json.p[i], next = i + 1 < json.len ? json.p[i + 1] : 0;
        quoted ^= c == '"';
        bool opens = !quoted && (c == '{' || c == '[');
        if (!quoted && (c == '}' || c == ']'))
            fprintf(to, "\n%*s", --depth * INDENT, "");
        fputc(c, to);
        if ((c == '\\' && next) || (opens && (next == '}' || next == ']')))
            fputc(json.p[++i], to);
        else if (opens || (!quoted && c == ','))
            fprintf(to, "\n%*s", (depth += opens) * INDENT, "");
    }
    fputc('\n', to);
}

const char *admin_time(int64_t wall_ms, char text[32])
{
    time_t t = (time_t)(wall_ms / 1000);
    text[0] = '\0';
    if (wall_ms <= 0)
        return text;
    struct tm tm;
    localtime_r(&t, &tm);
    zone_note(&tm);
    size_t n = strftime(text, 32, "%Y-%m-%d %H:%M:%S", &tm);
    snprintf(text + n, 32 - n, ",%03d", (int)(wall_ms % 1000));
    return text;
}

/* By a writer of its own: the node may be as deep as a writer can go. */
void admin_put_node(struct jw *w, const char *key, const struct json *node)
{
    if (!node)
        return;
    struct admin_out o;
    admin_out_begin(&o);
    jw_node(&o.w, node);
    jw_key(w, key);
    jw_raw(w, admin_out_text(&o));
    bld_drop(&o.text);
}
