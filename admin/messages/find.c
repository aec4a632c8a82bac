/* find.c - see find.h. */
#include "admin/messages/find.h"

#include <stdlib.h>

#include "admin/messages/jsonl.h"

bool find_same_id(struct str id, const char *other)
{
    return id.len > 0 && str_is_nocase(id, other);
}

static int parse_id(const char *id, char address[64], uint64_t *position, struct err *err)
{
    if (offset_id_parse(str_of(id), address, 64, position) == 0)
        return 0;
    return err_set(err, ERR_INVALID,
                   "\"%s\" is no offset message id (32 or 56 hex digits, address and place; "
                   "sendMessage's #OffsetMsgId): "
                   "#MsgId is made by the sender, and message find TOPIC --id finds it",
                   id);
}

static const struct route_broker *group_with_address(const struct route *cluster, const char *address)
{
    for (const struct route_broker *b = cluster->brokers; b < cluster->brokers + cluster->broker_count; b++)
        if (route_has_address(b, str_of(address)))
            return b;
    return NULL;
}

static int ask_for_id(struct site site, const struct route_broker *b, const char *id, uint64_t position,
                      struct found *out, struct err *err)
{
    int rc = find_at(site, b, position, &out->answer, &out->m, err);
    if (rc != 0)
        return rc;
    char its_id[OFFSET_ID_MAX + 1];
    stored_offset_id(&out->m, its_id);
    if (find_same_id(str_of(id), its_id))
        return 0;
    answer_release(&out->answer);
    return ERR_NOT_FOUND;
}

/* The id names the leader that stored the message. Once that has died no nameserver knows its address, but its group
 * still has the message. */
int find_in_cluster(struct site site, const struct route *cluster, const char *id, struct found *out,
                    struct err *err)
{
    char address[64];
    uint64_t position;
    *out = (struct found){0};
    int rc = err_set(err, ERR_NOT_FOUND, "no broker has a message with the offset id %.64s", id);
    if (offset_id_parse(str_of(id), address, sizeof address, &position) != 0)
        return rc;
    const struct route_broker *named = group_with_address(cluster, address);
    for (uint32_t i = 0; i < cluster->broker_count && rc != 0; i++) {
        const struct route_broker *b = &cluster->brokers[i];
        struct err why;
        int asked = named && b != named ? ERR_NOT_FOUND : ask_for_id(site, b, id, position, out, &why);
        if (asked == ERR_NOT_FOUND)
            continue;
        out->broker = b;
        rc = asked == 0 ? 0 : err_set(err, asked, "%s", why.text);
    }
    return rc;
}

int find_place(struct site site, const char *id, struct route_broker *out, uint64_t *position,
               struct err *err)
{
    struct route *c;
    char address[64];
    int rc = parse_id(id, address, position, err);
    if (rc != 0)
        return rc;
    *out = site_group_at(address);
    if (site.namesrv->count == 0)
        return 0;
    rc = site_brokers(site, &c, err);
    if (rc != 0)
        return rc;
    const struct route_broker *b = group_with_address(c, address);
    struct found found = {0};
    if (!b && find_in_cluster(site, c, id, &found, err) == 0)
        b = found.broker;
    answer_release(&found.answer);
    if (b)
        *out = *b;
    free(c);
    return 0;
}

int find_at(struct site site, const struct route_broker *b, uint64_t position, struct answer *answer,
            struct stored *m, struct err *err)
{
    struct remoting_out q = request_of(VIEW_MESSAGE_BY_ID);
    remoting_put_i64(&q, "offset", (int64_t)position);
    const char *address = "";
    int rc = site_reach_group(site, b, &q, STR(""), answer, &address, err);
    if (rc != 0)
        return rc;
    struct rd left = rd_of(answer_body(answer).p, answer_body(answer).len);
    /* RocketMQ has no code of its own for "no message begins there". */
    rc = answer->code == RC_SUCCESS
             ? stored_next(&left, m, err)
             : err_set(err, answer->code == RC_SYSTEM_ERROR ? ERR_NOT_FOUND : ERR_IO, "%s answered %d: %.*s",
                       address, answer->code, (int)answer->remark.len, answer->remark.p);
    if (rc != 0)
        answer_release(answer);
    return rc;
}

/* ---- by key ---- */

int find_next_page(struct site site, const struct route_broker *b, struct search *s, struct err *err)
{
    struct remoting_out q;
    if (!search_request(s, &q))
        return 0;
    remoting_put_bool(&q, FIELD_MAY_OMIT, true);
    struct answer r = {0};
    int rc = site_ask_group(site, b, &q, STR(""), &r, err);
    struct str cause = rc == 0 ? answer_str(&r, FIELD_OMITTED) : STR("");
    if (cause.len > 0)
        err_set(&s->group.omitted, ERR_IO, "a part of its archive cannot be read: %.*s", (int)cause.len,
                cause.p);
    if (rc == 0 || rc == ERR_NOT_FOUND)
        rc = search_take(s, r.body, answer_i64(&r, FIELD_BEFORE, 0), err);
    answer_release(&r);
    return rc == 0 ? 1 : rc;
}

static int search_group(struct site site, const struct route_broker *b, struct search *s, struct err *err)
{
    int rc = 1;
    for (search_turn_to(s, b->name); rc > 0;)
        rc = find_next_page(site, b, s, err);
    const struct err *omitted = &s->group.omitted;
    return rc == 0 && omitted->code != 0 ? err_set(err, omitted->code, "%s", omitted->text) : rc;
}

int find_by_key(struct site site, const struct route_broker *b, struct search *s, struct err *err)
{
    struct route *route = NULL;
    int rc = b ? search_group(site, b, s, err) : site_route(site, s->topic, &route, err);
    for (uint32_t i = 0; route && i < route->broker_count; i++) {
        struct err why;
        int failed = search_group(site, &route->brokers[i], s, &why);
        if (failed)
            rc = err_set(err, failed, "the search lacks broker %s: %s", route->brokers[i].name, why.text);
    }
    free(route);
    search_sort(s);
    return rc;
}

/* ---- copies ---- */

static bool is_wanted(const struct stored *m, const struct wanted_copy *want)
{
    return m->physical_offset > want->after && (!want->is_untried || m->reconsume_times == 0);
}

static void take_copy(const struct stored *m, struct found_copy *out)
{
    *out = (struct found_copy){.queue_id = m->queue_id,
                               .reconsume_times = m->reconsume_times,
                               .queue_offset = m->queue_offset,
                               .position = m->physical_offset,
                               .store_ms = m->store_ms};
    stored_offset_id(m, out->id);
}

int find_copy(struct site site, const struct route_broker *b, const char *topic,
              const struct wanted_copy *want, struct found_copy *out, struct err *err)
{
    struct search s = {
        .topic = topic, .key = want->name, .unique = true, .end_ms = INT64_MAX, .max = SEARCH_HITS_MAX};
    const struct stored *best = NULL;
    int rc = find_by_key(site, b, &s, err);
    for (uint32_t i = 0; rc == 0 && i < s.count; i++) {
        const struct stored *m = &s.hits[i].m;
        if (is_wanted(m, want) && (!best || (m->physical_offset > best->physical_offset) == want->last))
            best = m;
    }
    if (best)
        take_copy(best, out);
    else if (rc == 0)
        rc = err_set(err, ERR_NOT_FOUND, "%s is not among the messages of topic %s on %s", want->name, topic,
                     b->name);
    search_release(&s);
    return rc;
}

int find_resent_copy(struct site site, const struct route_broker *b, const char *retry_topic,
                     const struct stored *letter, struct found_copy *out, struct err *err)
{
    char id[SITE_TOPIC_MAX];
    struct str name = message_property(letter->properties, PROP_UNIQ_KEY);
    if (name.len == 0 || !str_copy(name, id, sizeof id))
        return err_set(err, ERR_NOT_FOUND, "the dead letter has no id");
    struct wanted_copy want = {
        .name = id, .after = letter->physical_offset, .last = true, .is_untried = true};
    int rc = find_copy(site, b, retry_topic, &want, out, err);
    return rc == ERR_NO_ROUTE ? ERR_NOT_FOUND : rc;
}
