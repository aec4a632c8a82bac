/* owed.c - parses the list of holders, and decides when owed messages deserve a warning; see owed.h. */
#include "admin/owed.h"

#include <ctype.h>

#include "common/base/cut.h"
#include "common/protocol/codes.h"
#include "common/protocol/lite.h"

#define WARNING_MS (7 * INT64_C(86400000)) /* deploy/prometheus/make_rules.py has the same thresholds. */

static const char *const kind_names[HOLDER_KINDS] = {"group", "trial", "operator", "policy"};

const char *owed_kind_name(enum holder_kind kind)
{
    ENSURE(kind < HOLDER_KINDS);
    return kind_names[kind];
}

/* A row is "kind,group,topic,messages,bytes". */
static bool parse_holder(struct str row, struct holder *out)
{
    struct str kind = str_cut(&row, ',');
    out->kind = HOLDER_GROUP;
    while (out->kind < HOLDER_KINDS && !str_is(kind, kind_names[out->kind]))
        out->kind++;
    out->group = str_cut(&row, ',');
    out->topic = str_cut(&row, ',');
    return out->kind < HOLDER_KINDS && out->topic.len > 0 && str_to_i64(str_cut(&row, ','), &out->messages) &&
           str_to_i64(str_cut(&row, ','), &out->bytes) && out->messages >= 0 && out->bytes >= 0;
}

bool owed_next_holder(struct str *list, struct holder *out)
{
    while (list->len > 0)
        if (parse_holder(str_cut(list, ';'), out))
            return true;
    return false;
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

const char *owed_format_command(const struct holder *holder, char text[OWED_COMMAND_SIZE])
{
    struct bld command = bld_of(SIZE_MAX);
    if (holder->kind == HOLDER_POLICY) {
        append_argument(&command, "mqadmin topic alter ", holder->topic);
        bld_str(&command, STR(" --retention TIME --discard"));
    } else if (holder->kind == HOLDER_OPERATOR) {
        append_argument(&command, "mqadmin releaseReader -t ", holder->topic);
    } else if (str_starts(holder->topic, LIGHT_PREFIX)) {
        append_argument(&command, "mqadmin releaseReader -g ", holder->group);
        append_argument(&command, " -t ", holder->topic);
    } else {
        append_argument(&command, "mqadmin group reset ", holder->group);
        append_argument(&command, " --topic ", holder->topic);
        bld_str(&command, STR(" --to end"));
    }
    /* A command that is cut short could name another topic. */
    if (!str_copy(buf_str(command.b), text, OWED_COMMAND_SIZE))
        text[0] = '\0';
    bld_drop(&command);
    return text;
}

bool owed_is_near_limit(const struct runtime_info *info, int64_t now_ms)
{
    if (info->owed_bytes <= 0 || info->owed_limit_bytes <= 0)
        return false;
    return info->owed_bytes >= info->owed_limit_bytes - info->owed_bytes ||
           (info->owed_full_ms > 0 && info->owed_full_ms - WARNING_MS < now_ms);
}

bool owed_is_supported(struct site site, const struct route_broker *group)
{
    struct replica_status status;
    struct err ignored;
    if (status_ask_group(site, group, &status, &ignored) != 0)
        return false;
    json_free(status.doc);
    return status.level >= OWED_LEVEL;
}
