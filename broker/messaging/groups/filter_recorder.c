/* filter_recorder.c - see filter_recorder.h. */
#include "broker/messaging/groups/filter_recorder.h"

#include "broker/pipeline/request/gate.h"
#include "broker/state/readers/filter_history.h"
#include "proto/command.pb-c.h"

static void propose_use(const struct front *f, struct str group, const struct topic *t, bool is_sql,
                        struct str expression, bool has_ended)
{
    char name[GROUP_NAME_MAX + 1];
    if (!gate_can_write(f->gate) || !str_copy(group, name, sizeof name))
        return;
    Ledgermq__Command__FilterUse use = LEDGERMQ__COMMAND__FILTER_USE__INIT;
    use.group = name;
    use.topic_uid = t->uid;
    use.is_sql = is_sql;
    use.expression = (ProtobufCBinaryData){expression.len, (uint8_t *)expression.p};
    use.has_ended = has_ended;
    propose_command(f->proposals, CMD_FILTER_USE, &use.base, nullptr, nullptr);
}

/* A held pull keeps its filter for less than FILTER_UNUSED_MS. */
static void end_unused(const struct front *f, struct filter_history *h, const struct topic *t,
                       uint64_t now_ms)
{
    for (struct used_filter *used = h->filters; used < h->filters + h->count; used++) {
        if (used->seen_ms == 0)
            used->seen_ms = now_ms;
        if (used->until != FILTER_IN_USE || now_ms - used->seen_ms < FILTER_UNUSED_MS)
            continue;
        used->seen_ms = now_ms;
        propose_use(f, h->group, t, used->is_sql, used->expression, true);
    }
}

void filter_recorder_note(const struct front *f, struct str group, struct str topic,
                          const struct filter *filter, struct str expression)
{
    const struct topic *t = state_level(f->state) >= LEVEL_OWED ? state_topic(f->state, topic) : nullptr;
    struct filter_history *h = t ? state_filter_history(f->state, group, t) : nullptr;
    if (h ? h->lost_until == FILTER_IN_USE : !t || !filter || state_filter_histories_overflowed(f->state))
        return;
    bool is_sql = filter_sql(filter);
    expression = filter ? expression : STR("");
    struct used_filter *used = h ? filter_history_find(h, is_sql, expression) : nullptr;
    if (!used || used->until != FILTER_IN_USE) {
        propose_use(f, group, t, is_sql, expression, false);
        return;
    }
    used->seen_ms = loop_now_ms(f->loop);
    end_unused(f, h, t, used->seen_ms);
}
