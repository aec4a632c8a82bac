/* group_filters.c - loads, renews and saves a group's filters. docs/internals/formats/state.md has the record F. */
#include "broker/messaging/pop/group_filters.h"

#include <stdio.h>

#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/filter/filters.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/leases/pop_filters.h"
#include "common/base/log.h"
#include "proto/command.pb-c.h"

#define CHECK_PERIOD_MS 500u
#define RENEW_AFTER_MS  5000u /* A member that has not popped for so long is looked up among the connected. */
/* A new leader waits so long for a sign of each member. One that has just started may get no heartbeat for a minute. */
#define GRACE_MS         120000u
#define RECORD_BYTES_MAX (4u << 20) /* It holds the largest set. */

_Static_assert(CLIENT_ID_MAX <= UINT8_MAX && FILTER_SET_MAX < UINT8_MAX, "a record has one byte for each");

bool group_filters_are_recorded(const struct front *f)
{
    return !f->stopped && gate_role(f->gate)->serving && state_level(f->state) >= LEVEL_READERS;
}

/* A filter that this replica cannot compile passes every message. */
static uint64_t load_filter(struct group_filters *g, struct rd *record, uint64_t until_ms)
{
    struct str type = rd_u8(record) ? STR("SQL92") : STR("TAG"), expression = rd_str(record, rd_le32(record));
    struct filter *filter = NULL;
    struct err err;
    if (expression.len > 0)
        (void)!filters_get(g->filters, type, expression, &filter, &err);
    uint64_t id = filter_set_add(&g->set, filter, expression, until_ms, g->all_bytes);
    filter_free(filter);
    return id;
}

static void load(struct group_filters *g, uint64_t now_ms)
{
    if (g->loaded_term == gate_role(g->f->gate)->term)
        return;
    g->loaded_term = gate_role(g->f->gate)->term;
    filter_set_expire(&g->set, UINT64_MAX, g->all_bytes);
    struct str stored = state_pop_filters(g->f->state, g->group, g->topic_uid);
    struct rd record = rd_of(stored.p, stored.len);
    uint64_t ids[UINT8_MAX];
    uint32_t count = rd_u8(&record);
    for (uint32_t i = 0; i < count; i++)
        ids[i] = load_filter(g, &record, now_ms + GRACE_MS);
    while (!record.bad && rd_left(&record) > 0) {
        uint32_t place = rd_u8(&record);
        struct str client_id = rd_str(&record, rd_u8(&record));
        if (place < count && client_id.len > 0)
            filter_set_assign(&g->set, client_id, ids[place], now_ms + GRACE_MS, g->all_bytes);
    }
    g->set.has_changed = false;
}

static void encode(const struct filter_set *set, struct bld *record)
{
    if (set->count == 0)
        return;
    bld_bytes(record, &(uint8_t){(uint8_t)set->count}, 1);
    for (const struct filter_use *use = set->uses; use < set->uses + set->count; use++) {
        uint8_t head[1 + sizeof(uint32_t)] = {filter_sql(use->filter) != NULL};
        put_le32(head + 1, (uint32_t)use->expression.len);
        bld_bytes(record, head, sizeof head);
        if (use->filter)
            bld_str(record, use->expression);
    }
    for (const struct filter_member *m = set->members; m; m = m->hh.next) {
        uint8_t head[] = {(uint8_t)(filter_set_find(set, m->filter_id) - set->uses), (uint8_t)m->hh.keylen};
        bld_bytes(record, head, sizeof head);
        bld_bytes(record, m->client_id, m->hh.keylen);
    }
}

static void on_saved(void *arg, int err, const struct dl_entry *e, const struct state_result *result)
{
    struct group_filters *g = arg;
    (void)e;
    g->saves--;
    g->set.has_changed |= err != 0 || result->code != 0;
}

static void save(struct group_filters *g)
{
    const struct front *f = g->f;
    struct bld record = bld_of(RECORD_BYTES_MAX);
    encode(&g->set, &record);
    Ledgermq__Command__PopFiltersPut put = LEDGERMQ__COMMAND__POP_FILTERS_PUT__INIT;
    put.group = (char *)g->group.p;
    put.topic_uid = g->topic_uid;
    put.filters = (ProtobufCBinaryData){buf_str(record.b).len, (uint8_t *)buf_str(record.b).p};
    if (state_pop_filters_fit(f->state, state_pop_filters(f->state, g->group, g->topic_uid).len,
                              put.filters.len)) {
        g->set.has_changed = false;
        g->saves++;
        propose_command(f->proposals, CMD_POP_FILTERS_PUT, &put.base, on_saved, g);
    } else {
        LOG_WARN_EVERY(10000, "there is no room to replicate a POP group's filters; delete unused groups",
                       "group=%s", g->group.p);
    }
    bld_drop(&record);
}

uint64_t group_filters_note(struct group_filters *g, struct filter *filter, struct str expression,
                            struct str client_id, bool is_heartbeat)
{
    if (!group_filters_are_recorded(g->f))
        return 0;
    uint64_t now_ms = loop_now_ms(g->f->loop);
    load(g, now_ms);
    uint32_t count = g->set.count;
    uint64_t id = filter_set_add(&g->set, filter, expression, now_ms + FILTER_SET_KEEP_MS, g->all_bytes);
    bool is_new = g->set.count > count;
    if (is_new || !is_heartbeat)
        filter_set_find(&g->set, id)->is_only_announced = is_heartbeat;
    if (client_id.len > 0 && client_id.len <= CLIENT_ID_MAX)
        filter_set_assign(&g->set, client_id, id, now_ms + FILTER_SET_KEEP_MS, g->all_bytes);
    if (is_new)
        save(g);
    return id;
}

bool group_filters_have_member(struct group_filters *g, struct str client_id)
{
    load(g, loop_now_ms(g->f->loop));
    const struct filter_member *member;
    HASH_FIND(hh, g->set.members, client_id.p, client_id.len, member);
    return member != NULL;
}

/* Returns false only if the client's heartbeats show that it has given up the topic. */
static bool may_subscribe(const struct client *client, const struct topic *t)
{
    char key[TOPIC_NAME_MAX + sizeof "\"\":"];
    snprintf(key, sizeof key, "\"%s\":", t->name);
    return !client->wishes || strstr(client->wishes, key);
}

static void renew_members(struct group_filters *g, const struct topic *t, uint64_t now_ms)
{
    const struct client_group *group = clients_group(g->f->clients, CLIENT_CONSUMER, g->group);
    uint64_t until_ms = now_ms + FILTER_SET_KEEP_MS;
    for (struct filter_member *m = group ? g->set.members : NULL; m; m = m->hh.next) {
        struct str id = {m->client_id, m->hh.keylen};
        const struct client *client =
            m->until_ms + RENEW_AFTER_MS <= until_ms ? clients_member(group, id) : NULL;
        if (client && may_subscribe(client, t))
            filter_set_assign(&g->set, id, m->filter_id, until_ms, g->all_bytes);
    }
}

void group_filters_check(struct group_filters *g, uint64_t now_ms)
{
    const struct front *f = g->f;
    if (now_ms < g->check_ms)
        return;
    g->check_ms = now_ms + CHECK_PERIOD_MS;
    const struct topic *t = group_filters_are_recorded(f) && state_group(f->state, g->group)
                                ? state_topic_by_uid(f->state, g->topic_uid)
                                : NULL;
    if (t) {
        load(g, now_ms);
        renew_members(g, t, now_ms);
    }
    filter_set_expire(&g->set, now_ms, g->all_bytes);
    if (!t || g->saves > 0)
        return;
    /* The record is missing if the group was deleted and created again. */
    if (g->set.has_changed ||
        (g->set.count > 0 && state_pop_filters(f->state, g->group, g->topic_uid).len == 0))
        save(g);
}
