/*
 * handle_flows.c - rates of one topic or group (315, as RocketMQ's AdminBrokerProcessor), and all about all topics that
 * have changed (STATS_CHANGES, docs/internals/formats/stats.md).
 */
#include <inttypes.h>

#include "broker/messaging/consume/lag.h"
#include "broker/messaging/consume/retired.h"
#include "broker/messaging/lite/lag.h"
#include "broker/messaging/stats/flows.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/request/gate.h"
#include "broker/pipeline/responses/answer.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/archive/archive.h"
#include "broker/state/tables/redeliveries.h"
#include "broker/storage/retention/agreement.h"
#include "broker/storage/retention/retention.h"
#include "common/base/clock.h"
#include "common/protocol/codes.h"
#include "common/protocol/reserve_time.h"

#define PAGE_BYTES     (1 << 20) /* unless the request wants fewer */
#define TOPICS_AT_ONCE 128u      /* unchanged ones are passed over in one piece */
#define WISHES_MAX     1024u     /* subscriptions of one group that are looked at */
#define SIZE_SAMPLE    64u       /* messages of one queue that count for a topic's mean size */
#define SIZE_ENOUGH    512u      /* messages of all its queues, after which no further queue is looked at */

/* ---- 315 ---- */

static const struct statistic {
    const char *name;
    bool of_broker, out, in_bytes;
} statistics[] = {
    {.name = "TOPIC_PUT_NUMS"},
    {.name = "TOPIC_PUT_SIZE", .in_bytes = true},
    {.name = "GROUP_GET_NUMS", .out = true},
    {.name = "GROUP_GET_SIZE", .out = true, .in_bytes = true},
    {.name = "BROKER_PUT_NUMS", .of_broker = true},
    {.name = "BROKER_GET_NUMS", .of_broker = true, .out = true},
};

/* The key is a topic, "topic@group", or the cluster's name. False: it names nothing. */
static bool read_key(const struct front *f, const struct statistic *s, struct str key, uint32_t *topic_uid,
                     struct str *group)
{
    *topic_uid = FLOWS_ALL_TOPICS;
    *group = s->out ? FLOWS_ALL_GROUPS : FLOWS_IN;
    if (s->of_broker)
        return str_is(key, f->settings->cluster_name);
    if (s->out) {
        const char *at = key.len > 1 ? memchr(key.p, '@', key.len - 1) : NULL;
        if (!at)
            return false;
        *group = (struct str){at + 1, (size_t)(key.p + key.len - at - 1)};
        key.len -= group->len + 1;
    }
    const struct topic *t = state_topic(f->state, key);
    if (t)
        *topic_uid = t->uid;
    return t != NULL;
}

static void answer_statistic(const struct report_handlers *handlers, const struct request *req,
                             const struct statistic *s, uint32_t topic_uid, struct str group)
{
    static const char *const keys[METER_SPANS] = {"statsMinute", "statsHour", "statsDay"};
    struct bld body = bld_of(FRONT_BODY_MAX);
    struct jw w = jw_of(&body);
    (void)flows_catch_up(handlers->flows);
    jw_object(&w);
    for (enum meter_span span = 0; span < METER_SPANS; span++) {
        struct reading r = flows_read(handlers->flows, topic_uid, group, span);
        uint64_t sum = s->in_bytes ? r.sum.bytes : r.sum.messages;
        jw_put_object(&w, keys[span]);
        jw_key(&w, "avgpt");
        jw_double(&w, r.sum.times ? (double)sum / (double)r.sum.times : 0);
        jw_put_i64(&w, "sum", (int64_t)sum);
        jw_key(&w, "tps");
        jw_double(&w, (double)sum / r.seconds);
        jw_end_object(&w);
    }
    jw_end_object(&w);
    reply_body(&req->reply, &body);
}

void handle_stats_data(struct request *req)
{
    const struct report_handlers *handlers = req->user;
    struct str name = remoting_str(req->cmd, "statsName"), key = remoting_str(req->cmd, "statsKey"), group;
    uint32_t topic_uid;
    for (size_t i = 0; i < sizeof statistics / sizeof statistics[0]; i++) {
        if (str_is(name, statistics[i].name) &&
            read_key(req->context, &statistics[i], key, &topic_uid, &group)) {
            answer_statistic(handlers, req, &statistics[i], topic_uid, group);
            return;
        }
    }
    reply_code(&req->reply, RC_SYSTEM_ERROR, "there is no statistic %.*s of %.*s", (int)name.len, name.p,
               (int)key.len, key.p);
}

/* ---- STATS_CHANGES ----
 *
 * A pass goes through the topics by name and takes one page or more. All that it must remember is in the cursor. Each
 * function below writes a piece and says which one comes next:
 *
 *   begin_page -> next_topic -> write_queues -> next_reader <-> write_places
 *                   |   ^-- next_lite_group <-------'
 *                   '-> write_setup -> write_group
 */

struct page {
    struct answer answer; /* first; `last` is the topic */
    uint64_t term;        /* when the pass began: each leader numbers changes and notices in its own way */
    uint64_t notices;     /* so many have been told (state.h) */
    uint64_t since;       /* it has the topics with this change (flows.h) or a later one; 0: all */
    uint64_t next_since;  /* the same for the next pass */
    int64_t bytes_max;
    char group[GROUP_NAME_MAX + 1];
    uint32_t queue_id;
};

static bool next_topic(struct answer *a);
static bool next_reader(struct answer *a);

static bool read_cursor(struct str cursor, struct page *p)
{
    char text[CHANGE_NAME_MAX + 1];
    int topic_at = 0;
    return str_copy(cursor, text, sizeof text) &&
           sscanf(text, "%16" SCNx64 ".%16" SCNx64 ".%16" SCNx64 ".%16" SCNx64 ".%n", &p->term, &p->notices,
                  &p->since, &p->next_since, &topic_at) == 4 &&
           topic_at > 0 && str_copy(str_of(text + topic_at), p->answer.last, sizeof p->answer.last);
}

static bool end_page(struct page *p, bool more)
{
    char cursor[CHANGE_NAME_MAX + 1];
    snprintf(cursor, sizeof cursor, "%" PRIx64 ".%" PRIx64 ".%" PRIx64 ".%" PRIx64 ".%s", p->term, p->notices,
             p->since, p->next_since, more ? p->answer.last : "");
    change_write(p->answer.w.out, &(struct change){CHANGE_END, str_of(cursor), .end = {more}});
    return false;
}

static uint64_t rate_of(const struct report_handlers *handlers, const struct topic *t, struct str group)
{
    return (uint64_t)(1000 * reading_tps(flows_read(handlers->flows, t->uid, group, METER_MINUTE)));
}

static uint64_t in_a_day(const struct report_handlers *handlers, const struct topic *t, struct str group)
{
    return flows_read(handlers->flows, t->uid, group, METER_DAY).sum.messages;
}

static void write_wishes(struct answer *a, const struct client_group *g)
{
    if (clients_has_offsets(a->f->clients, g))
        return;
    bool has_offsets = true;
    struct walk walk;
    clients_walk_subscriptions(a->f->clients, g, &walk);
    for (uint32_t i = 0; i < WISHES_MAX && walk_peek(&walk); i++) {
        const struct subscription *s = walk_next(&walk);
        uint64_t offset;
        if (state_offset(a->f->state, str_of(g->name), str_of(s->topic), 0, &offset) == 0)
            continue;
        has_offsets = false;
        change_write(a->w.out, &(struct change){.kind = CHANGE_WISH, .name = str_of(s->topic)});
    }
    if (has_offsets && !walk_peek(&walk))
        clients_note_has_offsets(a->f->clients, g);
    walk_end(&walk);
}

static bool write_group(struct answer *a)
{
    const struct client_group *g = walk_next(&a->walk);
    if (!g)
        return end_page((struct page *)a, false);
    struct change c = {CHANGE_GROUP, str_of(g->name),
                       .group = {.oldest_version = UINT32_MAX,
                                 .pushed = strcmp(g->model.consume_type, "CONSUME_ACTIVELY") != 0,
                                 .broadcasting = g->model.broadcasting,
                                 .differing = clients_differ(g)}};
    struct walk members;
    clients_walk_members(a->f->clients, g, &members);
    for (const struct client *m; (m = walk_next(&members)); c.group.members++) {
        if ((uint32_t)m->version < c.group.oldest_version)
            c.group.oldest_version = (uint32_t)m->version;
    }
    walk_end(&members);
    change_write(a->w.out, &c);
    write_wishes(a, g);
    return true;
}

static bool write_setup(struct answer *a)
{
    struct page *p = (struct page *)a;
    const struct group *g = p->since == 0 ? state_group_after(a->f->state, str_of(p->group)) : NULL;
    if (g) {
        strcpy(p->group, g->name);
        change_write(a->w.out, &(struct change){CHANGE_SETUP, str_of(g->name),
                                                .setup = {.paused = !g->consume_enable}});
    } else {
        clients_walk_groups(a->f->clients, CLIENT_CONSUMER, answer_new_walk(a));
        a->next = write_group;
    }
    return true;
}

static bool write_places(struct answer *a)
{
    const struct report_handlers *handlers = a->user;
    struct page *p = (struct page *)a;
    const struct topic *t = state_topic(a->f->state, str_of(a->last));
    uint32_t count = t ? retired_queues_to_count(a->f->state, str_of(p->group), t) : 0;
    for (uint32_t i = 0; i < LAG_QUEUES_AT_ONCE && p->queue_id < count; i++) {
        struct lag lag = lag_of(handlers->group_progress, str_of(p->group), t, p->queue_id);
        const char *holder = state_lock_holder(a->f->state, str_of(a->last), p->queue_id++, str_of(p->group));
        if (lag.place.known || lag.client || holder)
            change_write(a->w.out, &(struct change){CHANGE_PLACE, str_of(lag.client), .place = lag.place});
        if (holder)
            change_write(a->w.out, &(struct change){.kind = CHANGE_LOCK, .name = str_of(holder)});
    }
    if (p->queue_id >= count)
        a->next = next_reader;
    return true;
}

static void write_reader(struct page *p, const struct topic *t, struct str group)
{
    const struct report_handlers *handlers = p->answer.user;
    struct change c = {CHANGE_READER, group,
                       .reader = {rate_of(handlers, t, group), in_a_day(handlers, t, group)}};
    change_write(p->answer.w.out, &c);
    ENSURE(str_copy(group, p->group, sizeof p->group));
}

static bool next_lite_group(struct answer *a)
{
    const struct report_handlers *handlers = a->user;
    struct page *p = (struct page *)a;
    const struct topic *t = state_topic(a->f->state, str_of(a->last));
    const struct lite_lag *lag = t ? lite_lag_after(handlers->lite, t->uid, p->group) : NULL;
    if (!lag || lag->topic_uid != t->uid) {
        a->next = next_topic;
        return p->bytes_max > a->w.out->b->len || end_page(p, true);
    }
    write_reader(p, t, str_of(lag->group));
    change_write(a->w.out, &(struct change){CHANGE_PLACE, str_of(lag->client), .place = lag->place});
    for (uint32_t id = 1; id < t->queue_count; id++)
        change_write(
            a->w.out,
            &(struct change){CHANGE_PLACE, .place = {.queue_id = id, .known = 1, .pop = PLACE_POP_LITE}});
    return true;
}

static bool next_reader(struct answer *a)
{
    struct page *p = (struct page *)a;
    const struct progress *r = walk_next(&a->walk);
    if (!r) {
        p->group[0] = '\0';
        a->next = next_lite_group;
        return next_lite_group(a);
    }
    write_reader(p, r->topic, r->group);
    p->queue_id = 0;
    a->next = write_places;
    return true;
}

static bool write_queues(struct answer *a)
{
    struct page *p = (struct page *)a;
    struct str topic = str_of(a->last);
    for (uint32_t i = 0; i < LAG_QUEUES_AT_ONCE; i++, p->queue_id++) {
        struct change c = {.kind = CHANGE_QUEUE, .queue.id = p->queue_id};
        if (state_queue_bounds(a->f->state, topic, p->queue_id, &c.queue.min, &c.queue.max) != 0) {
            state_walk_progress_on_topic(a->f->state, topic, answer_new_walk(a));
            a->next = next_reader;
            break;
        }
        c.queue.waiting = state_letters_waiting(a->f->state, state_topic(a->f->state, topic), p->queue_id);
        if (c.queue.max == 0)
            continue;
        c.queue.newest_ms = state_store_time(a->f->state, topic, p->queue_id, c.queue.max - 1);
        change_write(a->w.out, &c);
    }
    return true;
}

/* Queues that routes no longer show count while a group has messages in them. */
static uint32_t count_queues(const struct front *f, const struct topic *t)
{
    uint32_t count = t->read_queues;
    struct walk groups;
    state_walk_progress_on_topic(f->state, str_of(t->name), &groups);
    for (const struct progress *p; count < t->queue_count && (p = walk_next(&groups));) {
        uint32_t of_group = retired_queues_to_count(f->state, p->group, t);
        count = of_group > count ? of_group : count;
    }
    walk_end(&groups);
    return count;
}

static uint32_t traits_of(const struct topic *t)
{
    uint32_t traits = (t->static_topic ? TRAIT_STATIC : 0) | (archive_takes_topic(t) ? TRAIT_ARCHIVED : 0);
    struct str attributes = str_of(t->attributes);
    struct json_doc *doc = NULL;
    if (attributes.len > 0 && json_parse(attributes, (uint32_t)attributes.len, &doc, NULL) == 0)
        traits |= topic_traits_of(json_root(doc));
    json_free(doc);
    return traits;
}

/* Adds the messages from this offset on, if their rows are in memory. */
static bool sample_rows(struct state *s, struct str topic, uint32_t queue_id, uint64_t from,
                        struct amount *sample)
{
    struct index_row rows[SIZE_SAMPLE];
    uint32_t count;
    if (state_is_archived(s, topic, queue_id, from) ||
        state_rows(s, topic, queue_id, from, SIZE_SAMPLE, rows, &count) != 0)
        return false;
    for (uint32_t i = 0; i < count; i++) {
        sample->messages += rows[i].size > 0;
        sample->bytes += rows[i].size;
    }
    return true;
}

/* The mean stored size of the topic's newest messages, or else of what the archive has of it. Returns 0 if nothing is
 * known. The topic's traffic is no guide: it counts messages as consumers get them, and the log stores them shorter. */
static uint64_t mean_message_bytes(const struct front *f, const struct topic *t)
{
    struct amount sample = {0};
    struct str topic = str_of(t->name);
    uint64_t kept = 0, min, max;
    uint32_t id = 0;
    for (; id < LAG_QUEUES_AT_ONCE && sample.messages < SIZE_ENOUGH &&
           state_queue_bounds(f->state, topic, id, &min, &max) == 0;
         id++) {
        kept += max - min;
        uint64_t from = max - min > SIZE_SAMPLE ? max - SIZE_SAMPLE : min;
        if (min < max && !sample_rows(f->state, topic, id, from, &sample))
            sample_rows(f->state, topic, id, max - 1, &sample);
    }
    if (sample.messages > 0)
        return sample.bytes / sample.messages;
    const struct archived_topic *archived = state_archived_topic(t);
    return archived && kept > 0 && id >= t->queue_count ? archived->bytes / kept : 0;
}

static void write_topic(struct page *p, const struct topic *t)
{
    const struct report_handlers *handlers = p->answer.user;
    const struct front *f = p->answer.f;
    struct amount day = flows_read(handlers->flows, t->uid, FLOWS_IN, METER_DAY).sum;
    struct change c = {CHANGE_TOPIC, str_of(t->name),
                       .topic = {.queues = count_queues(f, t),
                                 .rate = rate_of(handlers, t, FLOWS_IN),
                                 .in_a_day = day.messages}};
    c.topic.type = topic_type_of(c.name, front_is_system_topic(f, c.name), t->order, str_of(t->attributes));
    c.topic.traits = traits_of(t);
    c.topic.kept_minutes = (uint64_t)reserve_kept_minutes(t->reserve_minutes, t->is_compacted);
    c.topic.mean_bytes = mean_message_bytes(f, t);
    change_write(p->answer.w.out, &c);
    p->queue_id = 0;
    p->answer.next = write_queues;
}

static bool next_topic(struct answer *a)
{
    const struct report_handlers *handlers = a->user;
    struct page *p = (struct page *)a;
    const struct topic *topics[TOPICS_AT_ONCE];
    bool any_changed = flows_next_change(handlers->flows) > p->since;
    uint32_t count =
        any_changed ? state_topics_after(a->f->state, str_of(a->last), topics, TOPICS_AT_ONCE) : 0;
    if (count == 0) {
        p->group[0] = '\0';
        a->next = write_setup;
        return true;
    }
    uint32_t i = 0;
    while (i + 1 < count && !flows_changed(handlers->flows, topics[i]->uid, p->since))
        i++;
    memcpy(a->last, topics[i]->name, topics[i]->name_len + 1);
    if (flows_changed(handlers->flows, topics[i]->uid, p->since))
        write_topic(p, topics[i]);
    return true;
}

static void write_notice(struct answer *a, const struct notice *n)
{
    struct change c = {.kind = n->kind == NOTICE_GROUP ? CHANGE_SETUP : CHANGE_GONE, .name = str_of(n->name)};
    if (n->kind == NOTICE_GROUP) {
        const struct group *g = state_group(a->f->state, c.name);
        c.setup.paused = g && !g->consume_enable;
        c.setup.deleted = !g;
    }
    change_write(a->w.out, &c);
}

static void begin_pass(struct page *p, struct change *begin)
{
    const struct report_handlers *handlers = p->answer.user;
    const struct front *f = p->answer.f;
    uint64_t term = gate_role(f->gate)->term, notices = state_notice_count(f->state);
    bool goes_on = p->term == term && notices - p->notices <= NOTICES_KEPT;
    p->since = goes_on ? p->next_since : 0;
    begin->begin.anew = p->since == 0;
    change_write(p->answer.w.out, begin);
    for (uint64_t i = p->notices; goes_on && i < notices; i++)
        write_notice(&p->answer, state_notice(f->state, i));
    p->term = term;
    p->notices = notices;
    p->next_since = flows_next_change(handlers->flows);
}

static bool begin_page(struct answer *a)
{
    const struct report_handlers *handlers = a->user;
    struct page *p = (struct page *)a;
    if (flows_catch_up(handlers->flows))
        return true;
    struct patience patience = lag_patience(a->f);
    struct change c = {CHANGE_BEGIN, .begin = {.now_ms = clock_wall_ms(),
                                               .stuck_after_ms = patience.stuck_ms,
                                               .nobody_after_ms = patience.nobody_ms,
                                               .slow_after_ms = patience.slow_ms}};
    const struct agreement *agreed = retention_agreement(handlers->retention);
    c.begin.has_retention = 1;
    c.begin.log_hours = agreement_value(agreed, KEEP_LOG_HOURS);
    c.begin.has_archive = state_archive(a->f->state)->head.origin != 0;
    c.begin.archive_hours = agreement_value(agreed, KEEP_ARCHIVE_HOURS);
    if (a->last[0])
        change_write(a->w.out, &c);
    else
        begin_pass(p, &c);
    a->next = next_topic;
    return true;
}

void handle_stats_changes(struct request *req)
{
    struct page *p = answer_new(req, sizeof *p, begin_page);
    struct str cursor = remoting_str(req->cmd, "cursor");
    int64_t wanted = remoting_i64_or(req->cmd, "maxBytes", PAGE_BYTES);
    p->bytes_max = wanted < PAGE_BYTES ? wanted : PAGE_BYTES;
    if (cursor.len == 0 || read_cursor(cursor, p))
        answer_start(&p->answer);
    else
        answer_refuse(&p->answer, RC_INVALID_PARAMETER, "the cursor is none that an answer has given");
}
