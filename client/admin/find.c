/* find.c - see find.h. */
#include "client/admin/find.h"

#include <stdlib.h>
#include <strings.h>

#include "common/codes.h"

bool find_same_id(struct str id, const char *other)
{
    return id.len > 0 && id.len == strlen(other) && strncasecmp(id.p, other, id.len) == 0;
}

static int parse_id(const char *id, char address[64], uint64_t *position, struct err *err)
{
    if (offset_id_parse(str_of(id), address, 64, position) == 0)
        return 0;
    return err_set(err, ERR_INVALID,
                   "\"%s\" is no offset message id (32 or 56 hex digits, address and place; "
                   "sendMessage's #OffsetMsgId): "
                   "#MsgId is made by the sender, and queryMsgById finds it with -t (topic)",
                   id);
}

static const struct route_broker *group_with_address(const struct route *cluster, const char *address)
{
    for (const struct route_broker *b = cluster->brokers; b < cluster->brokers + cluster->broker_count; b++)
        for (uint32_t i = 0; i < b->replica_count; i++)
            if (strcmp(b->replicas[i].address, address) == 0)
                return b;
    return NULL;
}

static bool has_message(struct site site, const struct route_broker *b, const char *id, uint64_t position)
{
    struct answer answer;
    struct stored m;
    struct err err;
    if (find_at(site, b, position, &answer, &m, &err) != 0)
        return false;
    char found[OFFSET_ID_MAX + 1];
    offset_id_format(m.store_ip, m.store_ip_len, m.store_port, (uint64_t)m.physical_offset, found);
    answer_release(&answer);
    return find_same_id(str_of(id), found);
}

int find_place(struct site site, const char *id, struct route_broker *out, uint64_t *position,
               struct err *err)
{
    struct route *c;
    char address[64];
    int rc = parse_id(id, address, position, err);
    if (rc != 0)
        return rc;
    *out = (struct route_broker){.replica_count = 1};
    (void)str_copy(str_of(address), out->replicas[0].address, sizeof out->replicas[0].address);
    if (site.namesrv->count == 0)
        return 0;
    rc = site_brokers(site, &c, err);
    if (rc != 0)
        return rc;
    /* The id names the leader that stored the message. Once that has died no nameserver knows its address, but its
     * group still has the message. */
    const struct route_broker *b = group_with_address(c, address);
    for (uint32_t i = 0; i < c->broker_count && !b; i++)
        if (has_message(site, &c->brokers[i], id, *position))
            b = &c->brokers[i];
    if (b)
        *out = *b;
    free(c);
    return 0;
}

int find_at(struct site site, const struct route_broker *b, uint64_t position, struct answer *answer,
            struct stored *m, struct err *err)
{
    struct remoting_out q;
    remoting_request(&q, REMOTING_JSON, VIEW_MESSAGE_BY_ID, 0, false);
    remoting_put_i64(&q, "offset", (int64_t)position);
    int rc = site_ask_group(site, b, &q, STR(""), answer, err);
    if (rc != 0)
        return rc;
    struct rd left = rd_of(answer_body(answer).p, answer_body(answer).len);
    rc = stored_next(&left, m, err);
    if (rc != 0)
        answer_release(answer);
    return rc;
}

/* ---- by key ---- */

static int search_group(struct site site, const struct route_broker *b, struct search *s, struct err *err)
{
    int rc = 0;
    struct remoting_out q;
    for (search_turn_to(s, b->name); rc == 0 && search_request(s, &q);) {
        struct answer r;
        rc = site_ask_group(site, b, &q, STR(""), &r, err);
        if (rc != 0)
            return rc == ERR_NOT_FOUND ? 0 : rc;
        rc = search_take(s, r.body, answer_i64(&r, FIELD_BEFORE, 0), err);
        answer_release(&r);
    }
    return rc;
}

int find_by_key(struct site site, const struct route_broker *b, struct search *s, struct err *err)
{
    struct route *route = NULL;
    int rc = b ? search_group(site, b, s, err) : ask_route(site.asker, site.namesrv, s->topic, &route, err);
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
    return m->physical_offset > want->after &&
           (!want->real_topic || str_is(props_get(m->properties, PROP_REAL_TOPIC), want->real_topic));
}

static void take_copy(const struct stored *m, struct found_copy *out)
{
    *out = (struct found_copy){.queue_id = m->queue_id,
                               .reconsume_times = m->reconsume_times,
                               .queue_offset = m->queue_offset,
                               .position = m->physical_offset,
                               .store_ms = m->store_ms};
    offset_id_format(m->store_ip, m->store_ip_len, m->store_port, (uint64_t)m->physical_offset, out->id);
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
        rc = err_set(err, ERR_NOT_FOUND, "%s is not among the messages of topic %s", want->name, topic);
    search_release(&s);
    return rc;
}
