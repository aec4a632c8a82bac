/*
 * holder.c - reads a consumer's ConsumerRunningInfo for a skip; see holder.h.
 *
 * Java's push consumer tells the lowest, the highest and the number of the messages that it has not finished in a
 * queue. It puts a response there before it pulls again. So the others before its last pull are finished.
 */
#include "admin/plans/skip/holder.h"

#include <sys/param.h>

#include "admin/consumers.h"
#include "common/protocol/skip.h"

#define MEMBERS_ASKED_MAX 64u /* It limits the members that are asked which of them has the queue. */

/* Returns the consumer's record of the step's queue, or NULL. */
static const struct json *find_queue(const struct json_doc *info, const struct step *s)
{
    lmq_queue q;
    for (const struct json *row = site_first(info, "mqTable"); row; row = row->next)
        if (lags_queue_of(row, &q) && q.id == s->queue_id && strcmp(q.topic, s->topic) == 0 &&
            strcmp(q.broker, s->broker) == 0 && !json_get_bool(row, "droped", false))
            return row;
    return NULL;
}

static struct json_doc *ask_member(struct plan *p, const struct step *s, struct str client)
{
    struct json_doc *info;
    return consumers_running(p->context.site, route_find(p->cluster, s->broker), s->group, client, false,
                             &info, &(struct err){0}) == 0
               ? info
               : NULL;
}

/* A new leader knows no client for a queue whose consumer has stopped pulling. */
static struct json_doc *ask_all_members(struct plan *p, const struct step *s, struct skip_holder *holder)
{
    struct json_doc *members, *info = NULL;
    if (consumers_members(p->context.site, route_find(p->cluster, s->broker), s->group, &members,
                          &(struct err){0}) != 0)
        return NULL;
    const struct json *m = site_first(members, "connectionSet");
    for (uint32_t i = 0; m && !info && i < MEMBERS_ASKED_MAX; i++, m = m->next) {
        struct str client = json_get_str(m, "clientId");
        info = ask_member(p, s, client);
        if (!find_queue(info, s) || !str_copy(client, holder->client, sizeof holder->client)) {
            json_free(info);
            info = NULL;
        }
    }
    json_free(members);
    return info;
}

struct unfinished {
    int64_t count, lowest, highest;
};

/* An orderly consumer counts the messages that are in its listener apart from those that wait. */
static struct unfinished read_unfinished(const struct json *queue)
{
    static const char *const keys[][3] = {
        {"cachedMsgCount", "cachedMsgMinOffset", "cachedMsgMaxOffset"},
        {"transactionMsgCount", "transactionMsgMinOffset", "transactionMsgMaxOffset"}};
    struct unfinished u = {.lowest = INT64_MAX, .highest = -1};
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        int64_t count = json_get_i64(queue, keys[i][0], 0);
        if (count <= 0)
            continue;
        u.count += MIN(count, INT32_MAX);
        u.lowest = MIN(u.lowest, json_get_i64(queue, keys[i][1], 0));
        u.highest = MAX(u.highest, json_get_i64(queue, keys[i][2], INT64_MAX));
    }
    return u;
}

/* Returns the first offset that may be unfinished, the skipped one aside, or INT64_MAX if there is none. */
static int64_t first_other(struct unfinished u, int64_t offset)
{
    if (u.lowest != offset)
        return u.lowest;
    return u.count == 1 ? INT64_MAX : u.count == 2 ? u.highest : offset + 1;
}

struct skip_holder skip_holder_ask(struct plan *p, const struct step *s, const struct json *facts)
{
    const struct json *pulled = json_get(facts, "pulled");
    int64_t offset = json_get_i64(facts, "offset", 0), received_end = json_get_i64(pulled, "receivedEnd", 0);
    struct skip_holder holder = {0};
    struct str client = json_get_str(facts, "client");
    struct json_doc *info = client.len > 0 && str_copy(client, holder.client, sizeof holder.client)
                                ? ask_member(p, s, client)
                                : ask_all_members(p, s, &holder);
    const struct json *properties = json_get(json_root(info), "properties"), *queue = find_queue(info, s);
    holder.drops = json_get(properties, RUNNING_DROPS_SKIPPED) != NULL;
    /* A lite pull consumer forgets a message when it hands it out, and not when that is finished. */
    bool is_java_push = json_get_bool(pulled, "byJava", false) &&
                        str_is(json_get_str(properties, "PROP_CONSUME_TYPE"), "CONSUME_PASSIVELY");
    bool has_finished_none = false;
    if (queue && (holder.drops || is_java_push)) {
        struct unfinished u = read_unfinished(queue);
        bool may_be_among = offset == u.lowest || offset == u.highest ||
                            (offset > u.lowest && offset < u.highest && u.count > 2);
        holder.has_finished = !may_be_among && offset < received_end;
        /* A queue without messages may be a new one, which has not made the pull that the broker knows. */
        if (!holder.drops && u.count > 0)
            holder.finished_end = MAX(MIN(first_other(u, offset), received_end), 0);
        has_finished_none =
            u.lowest == offset && str_is(json_get_str(properties, "PROP_CONSUMEORDERLY"), "true");
    }
    json_free(info);
    int64_t resume = MAX(json_get_i64(pulled, "resumeOffset", 0), holder.finished_end);
    int64_t end = has_finished_none ? offset : json_get_i64(pulled, "givenEnd", 0);
    if (!holder.drops && end > resume)
        holder.repeated = end - resume - (offset >= resume && offset < end);
    return holder;
}
