/*
 * consumers.c - compares the source's tables with what was sent; see consumers.h.
 *
 * An update marks all items that the source has, removes the others, and sends those whose fingerprint has changed.
 * No request removes a single offset, so the consumer group is deleted with all its offsets and sent again.
 */
#include "tools/mqmigrate/import/consumers.h"

#include <inttypes.h>
#include <strings.h>
#include <sys/param.h>

#include "common/base/cut.h"
#include "common/base/escape.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/internal_names.h"
#include "common/protocol/lite.h"
#include "tools/mqmigrate/import/definitions.h"
#include "tools/mqmigrate/import/pop_retries.h"
#include "tools/mqmigrate/target/reads.h"

#define READ_FORBIDDEN 4
#define LEASES_OF_QUEUE_MAX \
    100000u /* This is the broker's limit. Messages from the next lease on are repeated. */
#define DEFAULT_GROUP       "{\"groupName\":\"%s\",\"consumeEnable\":%s}"
#define MODE_BODY_MAX       4096u
#define UNKNOWN_FINGERPRINT 2u /* It matches no real fingerprint, because those are odd. */

enum item_kind { ITEM_FORBIDDEN, ITEM_MODE, ITEM_OFFSET };

struct group {
    UT_hash_handle hh;
    const struct json *row; /* The source's definition during an update, or NULL. */
    uint64_t sent;          /* The fingerprint of what the target has, or 0. */
    bool is_needed; /* It has a mode or a forbidden topic, which LedgerMQ keeps only for a defined group. */
    bool must_delete;
    char name[];
};

struct item_key {
    struct group *group;
    struct catalog_topic *topic;
    uint32_t queue_id, kind;
};

struct item {
    UT_hash_handle hh;
    struct item_key key;
    uint64_t sent;
    uint32_t generation; /* `sent` holds for this generation of the topic. */

    /* The rest is valid during an update. */
    bool is_wanted, is_rewound;
    const struct json *row;
    uint64_t offset;
    struct unacknowledged *leases;
    uint32_t lease_count, lease_cap;
};

struct consumers {
    struct job *job;
    struct catalog *catalog;
    const struct checkpoints *checkpoints;
    const struct tracker *tracker;
    struct pop_retries retries;
    struct retry_rehearsal *rehearsal;
    struct group *groups;
    struct item *items;
};

struct consumers *consumers_new(struct catalog *catalog, const struct checkpoints *checkpoints,
                                const struct tracker *tracker, struct retry_rehearsal *rehearsal)
{
    struct consumers *c = mem_new(1, sizeof *c);
    *c = (struct consumers){.job = catalog->job,
                            .catalog = catalog,
                            .checkpoints = checkpoints,
                            .tracker = tracker,
                            .rehearsal = rehearsal,
                            .retries = {.catalog = catalog}};
    return c;
}

void consumers_free(struct consumers *c)
{
    for (struct item *item = c->items; item; item = item->hh.next)
        free(item->leases);
    FREE_TABLE(c->items);
    FREE_TABLE(c->groups);
    pop_retries_release(&c->retries);
    free(c);
}

/* ---- Marking ---- */

static struct group *group_named(struct consumers *c, struct str name)
{
    struct group *group;
    HASH_FIND(hh, c->groups, name.p, name.len, group);
    /* The outbox's group is the target's own, and an exported store has it too. */
    if (group || str_is(name, TOPIC_OUTBOX) || !definitions_check_group_name(c->job, name))
        return group;
    group = mem_new(1, sizeof *group + name.len + 1);
    memcpy(group->name, name.p, name.len);
    HASH_ADD_KEYPTR(hh, c->groups, group->name, name.len, group);
    return group;
}

/* Returns NULL for an item that does not move: one of a deleted topic, or the progress of RocketMQ's own services. */
static struct item *item_for(struct consumers *c, enum item_kind kind, struct str group, struct str topic,
                             uint32_t queue_id)
{
    struct item_key key = {NULL, catalog_find(c->catalog, topic), queue_id, kind};
    if (!key.topic || (key.topic->class == CLASS_SYSTEM &&
                       (str_starts(group, "CID_RMQ_SYS_") || queue_id >= key.topic->width)))
        return NULL;
    /* If the source defines such a group, mark_tables refuses it. */
    key.group = definitions_is_group_name(group) ? group_named(c, group) : NULL;
    struct item *item;
    // NOLINTNEXTLINE(clang-analyzer-core.*): the key has no padding, and all its members are set.
    HASH_FIND(hh, c->items, &key, sizeof key, item);
    if (item || !key.group)
        return item;
    item = mem_new(1, sizeof *item);
    item->key = key;
    item->generation = key.topic->generation;
    HASH_ADD(hh, c->items, key, sizeof key, item);
    return item;
}

static void mark(struct item *item, const struct json *row)
{
    if (!item)
        return;
    item->key.group->is_needed |= item->key.kind != ITEM_OFFSET;
    item->is_wanted = true;
    item->row = row;
    item->offset = (uint64_t)json_i64(row, 0);
}

static void mark_setting(struct consumers *c, enum item_kind kind, struct str group, struct str topic,
                         const struct json *row)
{
    struct item *item = item_for(c, kind, group, topic, 0);
    c->job->counts.orphaned_settings += !item;
    mark(item, row);
}

static void mark_offsets(struct consumers *c, const struct json *row)
{
    struct str group = row->key, topic = str_cut(&group, '@');
    if (definitions_is_broadcast_offset(group))
        return;
    for (const struct json *n = row->first; n; n = n->next) {
        int64_t id;
        if (str_to_i64(n->key, &id) && id >= 0 && id < TOPIC_QUEUES_MAX && json_i64(n, -1) >= 0)
            mark(item_for(c, ITEM_OFFSET, group, topic, (uint32_t)id), n);
    }
}

static void unmark_all(struct consumers *c)
{
    for (struct group *group = c->groups; group; group = group->hh.next) {
        group->row = NULL;
        group->is_needed = false;
    }
    for (struct item *item = c->items; item; item = item->hh.next) {
        if (item->generation != item->key.topic->generation)
            item->sent = 0;
        item->generation = item->key.topic->generation;
        item->is_wanted = false;
        item->row = NULL;
        item->lease_count = 0;
    }
}

static void mark_tables(struct consumers *c, const struct tables *tables, const struct json_doc *forbidden)
{
    unmark_all(c);
    c->job->counts.orphaned_settings = 0;
    for (const struct json *row = site_first(tables->groups, "subscriptionGroupTable"); row;
         row = row->next) {
        struct group *group = group_named(c, row->key);
        if (group)
            group->row = row;
    }
    for (const struct json *group = site_first(forbidden, "forbiddenTable"); group; group = group->next)
        for (const struct json *topic = group->first; topic; topic = topic->next)
            if (json_i64(topic, 0) & READ_FORBIDDEN)
                mark_setting(c, ITEM_FORBIDDEN, group->key, topic->key, topic);
    for (const struct json *topic = site_first(tables->modes, "messageRequestModeMap"); topic;
         topic = topic->next)
        for (const struct json *group = topic->first; group; group = group->next)
            mark_setting(c, ITEM_MODE, group->key, topic->key, group);
    for (const struct json *row = site_first(tables->offsets, "offsetTable"); row; row = row->next)
        mark_offsets(c, row);
    /* A group called %LMQ%name has a single offset in an ordinary topic, such as that of its retries. */
    for (const struct json *row = site_first(tables->offsets, "lmqOffsetTable"); row; row = row->next) {
        struct str group = row->key, topic = str_cut(&group, '@');
        if (json_i64(row, -1) >= 0)
            mark(item_for(c, ITEM_OFFSET, group, topic, 0), row);
    }
}

static struct catalog_queue queue_of(const struct catalog_topic *topic, uint32_t id)
{
    return topic && id < topic->queue_count ? topic->queues[id] : (struct catalog_queue){0};
}

/* A crash or a deletion can leave an offset beyond its queue's end. Nothing shows which messages have come since. */
static void rewind_stale_offsets(struct consumers *c)
{
    for (struct item *item = c->items; item; item = item->hh.next) {
        struct catalog_queue q = queue_of(item->key.topic, item->key.queue_id);
        item->is_rewound = item->is_wanted && item->key.kind == ITEM_OFFSET &&
                           (q.is_listed || !c->job->source->is_running) && item->offset > MAX(q.next, q.max);
        if (item->is_rewound)
            item->offset = q.min;
    }
}

int consumers_load(struct consumers *c, struct err *err)
{
    struct target *target = c->job->target;
    struct tables tables = {0};
    struct json_doc *forbidden = NULL;
    int rc = target_read_list(target, GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &tables.groups, err);
    rc = rc != 0 ? rc : target_read_table(target, GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &forbidden, err);
    rc = rc != 0 ? rc : target_read_table(target, GET_ALL_MESSAGE_REQUEST_MODE, &tables.modes, err);
    rc = rc != 0 ? rc : target_read_table(target, GET_ALL_CONSUMER_OFFSET, &tables.offsets, err);
    mark_tables(c, &tables, forbidden);
    for (struct group *group = c->groups; group; group = group->hh.next)
        group->sent = group->row ? UNKNOWN_FINGERPRINT : 0;
    for (struct item *item = c->items; item; item = item->hh.next)
        item->sent = item->is_wanted ? UNKNOWN_FINGERPRINT : 0;
    json_free(forbidden);
    tables_release(&tables);
    return rc;
}

/* ---- Leases ---- */

static void add_lease(struct consumers *c, const struct unacknowledged *m)
{
    struct item *item = item_for(c, ITEM_OFFSET, m->group, m->topic, m->queue_id);
    if (!item || !item->key.group->row)
        return;
    /* A crash can lose a group's first offset. Without one, its consumers would begin at the queue's end. */
    if (!item->row && !c->job->source->is_running) {
        item->offset = item->is_wanted ? MIN(item->offset, m->offset) : m->offset;
        item->is_wanted = true;
    }
    if (!item->row || m->offset >= item->offset)
        return;
    item->leases = mem_grow(item->leases, item->lease_count, &item->lease_cap, sizeof *item->leases);
    item->leases[item->lease_count++] = *m;
}

static int add_retry(struct consumers *c, struct unacknowledged m, const struct delayed_retry *delayed,
                     struct err *err)
{
    c->job->counts.pop_retries++;
    if (!c->job->target) {
        retry_rehearsal_need(c->rehearsal, &m, delayed, catalog_find(c->catalog, m.topic),
                             pop_retries_origin(&c->retries, m.topic, m.group)->name);
        return 0;
    }
    int rc = pop_retries_resolve(&c->retries, &m, delayed, err);
    if (rc == 0)
        add_lease(c, &m);
    return rc;
}

static bool is_defined_group(const struct consumers *c, struct str name)
{
    struct group *group;
    HASH_FIND(hh, c->groups, name.p, name.len, group);
    return group && group->row;
}

/* POP's retry topic is named after group_topic, and both names may have underscores. This extends *group, which is
 * empty at first, to the next group that fits. */
static bool next_retrying_group(const struct consumers *c, const struct catalog_topic *topic,
                                struct str *group)
{
    group->p = topic->name.p + strlen(RETRY_PREFIX);
    while (group->p[group->len++] != '\0')
        if (pop_retries_origin(&c->retries, topic->name, *group) && is_defined_group(c, *group))
            return true;
    return false;
}

/* Without an offset RocketMQ pops a retry topic from the beginning. The retry topic of a group that pulls is named
 * after that group alone. */
static int mark_unpopped_retries(struct consumers *c, const struct catalog_topic *topic, struct err *err)
{
    bool is_pulled = is_defined_group(c, str_of(topic->name.p + strlen(RETRY_PREFIX)));
    int rc = 0;
    for (struct unacknowledged m = {.topic = topic->name}; next_retrying_group(c, topic, &m.group);) {
        for (m.queue_id = 0; m.queue_id < topic->queue_count; m.queue_id++) {
            const struct item *item = item_for(c, ITEM_OFFSET, m.group, m.topic, m.queue_id);
            if (!item || (!item->row && is_pulled))
                continue;
            struct catalog_queue q = topic->queues[m.queue_id];
            for (m.offset = item->row ? MAX(item->offset, q.min) : q.min; rc == 0 && m.offset < q.next;
                 m.offset++)
                rc = add_retry(c, m, NULL, err);
        }
    }
    return rc;
}

static int mark_delayed_retry(struct consumers *c, const struct delayed_retry *delayed, struct err *err)
{
    struct unacknowledged m = {.topic = str_of(delayed->retry_topic)};
    const struct catalog_topic *topic = catalog_find(c->catalog, m.topic);
    int rc = 0;
    while (rc == 0 && topic && next_retrying_group(c, topic, &m.group))
        rc = add_retry(c, m, delayed, err);
    return rc;
}

static int mark_leases(struct consumers *c, struct err *err)
{
    int rc = 0;
    for (const struct unacknowledged *m = NULL; rc == 0 && (m = checkpoints_next(c->checkpoints, m));) {
        struct catalog_queue q = queue_of(catalog_find(c->catalog, m->topic), m->queue_id);
        if (m->offset < q.min || m->offset >= q.next || m->position < q.first_position)
            continue; /* The message has expired, or its topic was deleted. */
        if (pop_retries_origin(&c->retries, m->topic, m->group))
            rc = add_retry(c, *m, NULL, err);
        else
            add_lease(c, m);
    }
    for (const struct catalog_topic *topic = c->catalog->topics; rc == 0 && topic; topic = topic->hh.next)
        if (str_starts(topic->name, RETRY_PREFIX))
            rc = mark_unpopped_retries(c, topic, err);
    for (const struct delayed_retry *d = tracker_delayed_retries(c->tracker); rc == 0 && d; d = d->hh.next)
        rc = mark_delayed_retry(c, d, err);
    pop_retries_trim(&c->retries);
    return rc;
}

/* Of two leases on one message, that of the later delivery comes first. */
static int compare_leases(const void *left, const void *right)
{
    const struct unacknowledged *a = left, *b = right;
    if (a->offset != b->offset)
        return a->offset < b->offset ? -1 : 1;
    return (a->pop_ms < b->pop_ms) - (a->pop_ms > b->pop_ms);
}

static void order_leases(struct item *item)
{
    if (item->lease_count == 0)
        return;
    qsort(item->leases, item->lease_count, sizeof *item->leases, compare_leases);
    uint32_t count = 1;
    for (uint32_t i = 1; i < item->lease_count; i++)
        if (item->leases[i].offset != item->leases[count - 1].offset)
            item->leases[count++] = item->leases[i];
    if (count > LEASES_OF_QUEUE_MAX)
        item->offset = item->leases[LEASES_OF_QUEUE_MAX].offset;
    item->lease_count = MIN(count, LEASES_OF_QUEUE_MAX);
}

/* ---- Sending ---- */

static int delete_groups(struct consumers *c, struct err *err)
{
    for (struct group *group = c->groups; group; group = group->hh.next)
        group->must_delete =
            group->sent && !group->row && !group->is_needed && strcmp(group->name, TOOLS_GROUP) != 0;
    for (const struct item *item = c->items; item; item = item->hh.next)
        item->key.group->must_delete |= item->sent && !item->is_wanted;
    for (struct item *item = c->items; item; item = item->hh.next)
        if (item->key.group->must_delete)
            item->sent = 0;
    int rc = 0;
    for (struct group *group = c->groups; rc == 0 && group; group = group->hh.next) {
        if (!group->must_delete)
            continue;
        struct remoting_out request;
        remoting_request(&request, REMOTING_JSON, DELETE_SUBSCRIPTIONGROUP, 0, false);
        remoting_put_str(&request, "groupName", str_of(group->name));
        remoting_put_bool(&request, "cleanOffset", true);
        rc = job_request(c->job, &request, STR(""), err);
        group->sent = 0;
        c->job->group_deletions++;
    }
    return rc;
}

/* RocketMQ defines a group when its first consumer connects. If it would not, the group is disabled here. */
static struct json_doc *default_definition(const struct job *job, const char *name)
{
    bool is_enabled = strcasecmp(job_setting(job, "autoCreateSubscriptionGroup", "true"), "true") == 0 ||
                      internal_group(str_of(name)) || str_starts(str_of(name), LIGHT_PREFIX);
    char text[GROUP_NAME_LIMIT + sizeof DEFAULT_GROUP + sizeof "false"];
    snprintf(text, sizeof text, DEFAULT_GROUP, name, is_enabled ? "true" : "false");
    struct json_doc *doc;
    struct err err;
    ENSURE(json_parse(str_of(text), sizeof text, &doc, &err) == 0); /* A valid name needs no escapes. */
    return doc;
}

static int send_groups(struct consumers *c, struct err *err)
{
    struct definitions list = {.job = c->job, .code = UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST};
    int rc = 0;
    for (struct group *group = c->groups; rc == 0 && group; group = group->hh.next) {
        if (!group->row && !group->is_needed)
            continue;
        struct json_doc *by_default = group->row ? NULL : default_definition(c->job, group->name);
        const struct json *row = group->row ? group->row : json_root(by_default);
        c->job->counts.groups++;
        c->job->counts.undefined_groups += !group->row;
        uint64_t fingerprint = tables_fingerprint(row);
        if (fingerprint != group->sent) {
            group->sent = fingerprint;
            if (group->row)
                definitions_check_group(c->job, row);
            rc = definitions_add(&list, row, 0, err);
        }
        json_free(by_default);
    }
    return rc != 0 ? rc : definitions_send(&list, err);
}

static int send_forbidden(struct consumers *c, const struct item *item, struct err *err)
{
    struct remoting_out request;
    remoting_request(&request, REMOTING_JSON, UPDATE_AND_GET_GROUP_FORBIDDEN, 0, false);
    remoting_put_str(&request, "group", str_of(item->key.group->name));
    remoting_put_str(&request, "topic", item->key.topic->name);
    remoting_put_bool(&request, "readable", false);
    return job_request(c->job, &request, STR(""), err);
}

static int send_mode(struct consumers *c, const struct item *item, struct err *err)
{
    struct bld body = bld_of(MODE_BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_cstr(&w, "consumerGroup", item->key.group->name);
    jw_put_str(&w, "topic", item->key.topic->name);
    jw_put_cstr(&w, "mode", str_is(json_get_str(item->row, "mode"), "POP") ? "POP" : "PULL");
    jw_put_i64(&w, "popShareQueueNum", json_get_i64(item->row, "popShareQueueNum", 0));
    jw_end_object(&w);
    struct remoting_out request;
    remoting_request(&request, REMOTING_JSON, SET_MESSAGE_REQUEST_MODE, 0, false);
    int rc = job_request(c->job, &request, buf_str(body.b), err);
    bld_drop(&body);
    return rc;
}

static void warn_of_rewind(const struct item *item)
{
    struct catalog_queue q = queue_of(item->key.topic, item->key.queue_id);
    escape_fprintf(stderr,
                   "mqmigrate: warning: group %s has offset %" PRId64
                   " in queue %u of %s, which ends at %" PRIu64
                   "; unless you reset it, the group reads that queue from its beginning\n",
                   item->key.group->name, json_i64(item->row, 0), item->key.queue_id, item->key.topic->name.p,
                   MAX(q.next, q.max));
}

static int send_offset(struct consumers *c, const struct item *item, struct err *err)
{
    if (item->is_rewound)
        warn_of_rewind(item);
    struct migration_op op = {.kind = MIGRATION_OFFSET,
                              .topic = item->key.topic->name,
                              .group = str_of(item->key.group->name),
                              .queue_id = item->key.queue_id,
                              .offset = item->offset};
    int rc = catalog_ensure_queue(c->catalog, item->key.topic, op.queue_id, err);
    rc = rc != 0 ? rc : job_append(c->job, &op, err);
    op.kind = MIGRATION_LEASE;
    for (uint32_t i = 0; rc == 0 && i < item->lease_count; i++) {
        op.offset = item->leases[i].offset;
        op.count = item->leases[i].deliveries;
        op.pop_ms = item->leases[i].pop_ms;
        op.time_ms = item->leases[i].visible_ms;
        rc = job_append(c->job, &op, err);
    }
    return rc;
}

static uint64_t count_unread(const struct item *item)
{
    struct catalog_queue q = queue_of(item->key.topic, item->key.queue_id);
    uint64_t first_unread = MAX(item->offset, q.min);
    return q.next > first_unread ? q.next - first_unread : 0;
}

static void count_offset(struct import_counts *counts, const struct item *item)
{
    counts->offsets++;
    counts->leases += item->lease_count;
    counts->backlog += count_unread(item);
}

static int send_item(struct consumers *c, struct item *item, struct err *err)
{
    order_leases(item);
    if (item->key.kind == ITEM_OFFSET)
        count_offset(&c->job->counts, item);
    c->job->counts.modes += item->key.kind == ITEM_MODE;
    uint64_t fingerprint = tables_mix(tables_fingerprint(item->row), item->offset);
    for (uint32_t i = 0; i < item->lease_count; i++) {
        const struct unacknowledged *m = &item->leases[i];
        fingerprint = tables_mix(tables_mix(tables_mix(fingerprint, m->offset), m->pop_ms), m->visible_ms);
    }
    if (fingerprint == item->sent)
        return 0;
    item->sent = fingerprint;
    if (item->key.kind == ITEM_OFFSET)
        return send_offset(c, item, err);
    return item->key.kind == ITEM_MODE ? send_mode(c, item, err) : send_forbidden(c, item, err);
}

int consumers_update(struct consumers *c, const struct tables *tables, struct err *err)
{
    struct import_counts *counts = &c->job->counts;
    counts->groups = counts->offsets = counts->backlog = counts->leases = counts->pop_retries = 0;
    counts->modes = counts->undefined_groups = 0;
    mark_tables(c, tables, tables->groups);
    rewind_stale_offsets(c);
    int rc = job_check_problems(c->job, err);
    rc = rc != 0 ? rc : mark_leases(c, err);
    rc = rc != 0 ? rc : delete_groups(c, err);
    rc = rc != 0 ? rc : send_groups(c, err);
    for (struct item *item = c->items; rc == 0 && item; item = item->hh.next)
        if (item->is_wanted)
            rc = send_item(c, item, err);
    return rc;
}

/* ---- Holders ---- */

static bool is_offset(const struct item *item)
{
    return item->is_wanted && item->key.kind == ITEM_OFFSET;
}

static bool has_reader(const struct consumers *c, const struct catalog_topic *topic)
{
    for (const struct item *item = c->items; item; item = item->hh.next)
        if (is_offset(item) && item->key.topic == topic && !internal_group(str_of(item->key.group->name)))
            return true;
    return false;
}

void consumers_list_holders(const struct consumers *c, struct holders *out)
{
    for (const struct item *item = c->items; item; item = item->hh.next)
        if (is_offset(item) && !job_is_trace_topic(c->job, item->key.topic->name))
            holders_add(out, str_of(item->key.group->name), item->key.topic->name, count_unread(item),
                        item->offset < queue_of(item->key.topic, item->key.queue_id).min);
    for (const struct catalog_topic *topic = c->catalog->topics; topic; topic = topic->hh.next) {
        if ((!str_starts(topic->name, DLQ_PREFIX) && !str_is(topic->name, TOPIC_GIVEN_UP)) ||
            has_reader(c, topic))
            continue;
        for (const struct catalog_queue *q = topic->queues; q && q < topic->queues + topic->queue_count; q++)
            holders_add(out, STR(""), topic->name, q->next - MIN(q->min, q->next), false);
    }
}
