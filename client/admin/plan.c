/* plan.c - see client/admin/plan.h. */
#include "client/admin/plan.h"

#include "common/cut.h"

static int64_t greater(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

struct plan_queue plan_queue_read(const struct json *row)
{
    struct plan_queue q = {json_get_i64(row, "queueId", -1), json_get_i64(row, "before", -1),
                           json_get_i64(row, "after", -1), -1, -1};
    if (q.before >= 0 && q.after >= 0) {
        int64_t min = json_get_i64(row, "minOffset", 0),
                forward = greater(q.after, min) - greater(q.before, min);
        q.skipped = greater(forward, 0);
        q.repeated = greater(-forward, 0);
    }
    return q;
}

void plan_add_undo(struct bld *list, const struct json *answer)
{
    const struct json *rows = json_get(answer, "queues");
    for (const struct json *row = rows ? rows->first : NULL; row; row = row->next) {
        struct plan_queue q = plan_queue_read(row);
        struct str broker = json_get_str(row, "brokerName");
        if (row == rows->first)
            bld_fmt(list, "%s%.*s:", list->b ? ";" : "", (int)broker.len, broker.p);
        bld_fmt(list, "%lld=%lld%s", (long long)q.id, (long long)q.before, row->next ? "," : "");
    }
}

static bool write_offsets(struct str offsets, struct bld *body)
{
    bld_str(body, STR("["));
    do {
        struct str pair = str_cut(&offsets, ',');
        int64_t id, offset;
        if (!str_to_i64(str_cut(&pair, '='), &id) || !str_to_i64(pair, &offset))
            return false;
        bld_fmt(body, "{\"queueId\":%lld,\"offset\":%lld}%c", (long long)id, (long long)offset,
                offsets.len > 0 ? ',' : ']');
    } while (offsets.len > 0);
    return !body->full;
}

bool plan_body_of(struct str list, const char *broker, struct bld *body)
{
    uint32_t found = 0;
    while (list.len > 0) {
        struct str part = str_cut(&list, ';');
        if (str_is(str_cut(&part, ':'), broker) && (found++ > 0 || !write_offsets(part, body)))
            return false;
    }
    return found == 1;
}

uint32_t plan_broker_count(struct str list)
{
    uint32_t count = 0;
    for (; list.len > 0; count++)
        str_cut(&list, ';');
    return count;
}
