/* holders.c - names the kinds of holders, and writes their commands; see holders.h. */
#include "common/model/holders.h"

#include <ctype.h>

#include "common/base/ensure.h"

const char *holder_kind_name(enum holder_kind kind)
{
    static const char *const names[HOLDER_KINDS] = {"group", "reader", "trial", "operator", "policy"};
    ENSURE(kind < HOLDER_KINDS);
    return names[kind];
}

/* Appends `before` and the name. Names may have a |, and those of light queues any character. */
static void append_argument(struct bld *command, const char *before, struct str name)
{
    bool is_plain = true;
    for (size_t i = 0; i < name.len; i++)
        is_plain &= isalnum((uint8_t)name.p[i]) || name.p[i] == '%' || name.p[i] == '_' || name.p[i] == '-';
    bld_fmt(command, "%s%s", before, is_plain ? "" : "'");
    for (size_t i = 0; i < name.len; i++)
        bld_str(command, name.p[i] == '\'' ? STR("'\\''") : (struct str){name.p + i, 1});
    bld_str(command, is_plain ? STR("") : STR("'"));
}

const char *holder_format_command(enum holder_kind kind, struct str group, struct str topic,
                                  struct str broker, char text[HOLDER_COMMAND_SIZE])
{
    struct bld command = bld_of(SIZE_MAX);
    if (kind == HOLDER_POLICY) {
        append_argument(&command, "mqadmin topic alter ", topic);
        bld_str(&command, STR(" --retention TIME --discard"));
    } else if (kind == HOLDER_OPERATOR) {
        append_argument(&command, "mqadmin releaseReader -t ", topic);
    } else if (kind == HOLDER_GROUP) {
        append_argument(&command, "mqadmin group reset ", group);
        append_argument(&command, " --topic ", topic);
        append_argument(&command, " --to end --broker ", broker);
    } else { /* A reset would give it offsets, and so a claim that never expires. */
        append_argument(&command, "mqadmin releaseReader -g ", group);
        append_argument(&command, " -t ", topic);
    }
    /* A command that is cut short could name another topic. */
    if (!str_copy(buf_str(command.b), text, HOLDER_COMMAND_SIZE))
        text[0] = '\0';
    bld_drop(&command);
    return text;
}
