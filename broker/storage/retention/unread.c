/*
 * unread.c - see unread.h. Readers are found in passes: the replicated readers, the subscriptions of connected
 * clients, offsets, lite topics, and the remaining topics. Offsets follow the first two, so that a group is not missed
 * if it commits for the first time during the survey.
 */
#include "broker/storage/retention/unread.h"

#include <sys/param.h>

#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/creation/create.h"
#include "broker/state/archive/archive.h"
#include "broker/state/tables/drains.h"
#include "broker/state/tables/redeliveries.h"
#include "broker/storage/retention/owed.h"
#include "broker/storage/retention/reader_tracker.h"
#include "broker/storage/retention/unread_light.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/runtime/pieces.h"

#define STEPS_PER_PIECE 64u
#define SAMPLE_ROWS     170u /* a block of the index */
#define QUEUE_LOADS_MAX 8u   /* A queue needs at most five blocks, unless the cache drops them meanwhile. */

enum pass { PASS_READERS, PASS_SUBSCRIPTIONS, PASS_OFFSETS, PASS_LITE, PASS_TOPICS, PASS_DONE };

/* The reader whose queues are being looked at. Its topic may be deleted between two pieces. */
struct reader {
    struct reader_name name;
    uint32_t topic_uid; /* 0: there is no reader at the moment. */
    dl_pos_t lost_from; /* Losses before this position are not reported. */
    dl_pos_t hold_from; /* Messages before this position hold nothing. */
    struct cut *cut;    /* of the topic, in a survey of cuts */
    struct unread_sum sum;
    enum holder_kind kind;
    struct owed_sum owed;
    uint32_t queue_id, loads;
};

struct unread_survey {
    const struct front *f;
    unread_fn done;
    void *arg;
    struct piecework work;
    struct unread_query query;
    enum pass pass;
    struct walk outer, subscriptions;
    char group[GROUP_NAME_MAX + 1]; /* The group whose subscriptions are walked. */
    bool broadcasts;
    uint32_t next_uid, last_uid;
    const struct cut *next_cut;
    uint8_t *has_reader; /* A bit for each topic uid up to last_uid. */
    struct reader reader;
    struct light_survey light;
    uint64_t cold_offset; /* The row that has to be loaded. */
    struct unread_result result;
};

/* ---- one queue ---- */

/* Returns true if the row at `offset` is to be loaded. Otherwise the caller assumes the worst. */
static bool wants_load(struct unread_survey *s, uint64_t offset)
{
    s->cold_offset = offset;
    return s->reader.loads < QUEUE_LOADS_MAX;
}

static const struct known_reader *find_row(const struct unread_survey *s, const struct topic *t,
                                           struct str group)
{
    return state_reader(s->f->state, &(struct reader_id){t->uid, STR(""), group, STR("")});
}

/* A broadcasting group has read what all its members have. Any other row has read nothing. */
static uint64_t first_unread_of_row(const struct known_reader *row, const struct topic *t, uint32_t queue_id)
{
    uint64_t offset = row && !row->members ? 0 : UINT64_MAX;
    for (const struct known_reader *member = row ? row->members : NULL; member; member = member->next)
        offset = MIN(offset, reader_first_unread(member, t, queue_id));
    return offset;
}

static uint64_t first_unread(const struct unread_survey *s, const struct topic *t)
{
    const struct reader *r = &s->reader;
    struct str group = str_of(r->name.group);
    uint64_t offset;
    if (s->pass == PASS_READERS)
        return first_unread_of_row(find_row(s, t, group), t, r->queue_id);
    if (r->kind != HOLDER_POLICY && group.len == 0 && topic_is_kept_for_operator(t))
        return state_first_unsettled(s->f->state, t, r->queue_id);
    if (s->pass != PASS_OFFSETS)
        return 0;
    if (state_offset(s->f->state, group, str_of(t->name), r->queue_id, &offset) != 0)
        offset = 0;
    /* What a drain has copied for the group waits in the drain's target, which has readers of its own. */
    const struct drain *drain = state_drain_of(s->f->state, group, t->uid);
    return drain && r->queue_id < drain_queues(drain) ? MAX(offset, drain->next[r->queue_id]) : offset;
}

struct span {
    uint64_t first, count;
};

/* Finds the messages from offset `unread` on that lie between two positions. Returns false if a row must be loaded. */
static bool find_span(struct unread_survey *s, const struct topic *t, uint64_t unread, dl_pos_t from,
                      dl_pos_t before, struct span *span)
{
    *span = (struct span){0};
    if (from >= before)
        return true;
    struct offset_range end = state_offset_at(s->f->state, t, s->reader.queue_id, before);
    if (unread >= end.high)
        return true;
    struct offset_range begin = state_offset_at(s->f->state, t, s->reader.queue_id, from);
    if (end.low < end.high && wants_load(s, state_offset_to_load(s->f->state, t, s->reader.queue_id, before)))
        return false;
    if (MAX(unread, begin.low) < begin.high &&
        wants_load(s, state_offset_to_load(s->f->state, t, s->reader.queue_id, from)))
        return false;
    span->first = MAX(unread, begin.low);
    span->count = end.high > span->first ? end.high - span->first : 0;
    return true;
}

/* A backlog's bytes are estimated from the newest rows (state_mean_bytes), which a new leader may not have in memory.
 * Returns true if they are to be loaded. */
static bool wants_sample(struct unread_survey *s, const struct topic *t, uint64_t unread)
{
    struct state *state = s->f->state;
    uint32_t queue_id = s->reader.queue_id, count;
    uint64_t min, end;
    ENSURE(state_queue_bounds(state, str_of(t->name), queue_id, &min, &end) == 0);
    if (owed_topic(s->query.owed, t->uid) || end - MIN(MAX(unread, min), end) < SAMPLE_ROWS ||
        state_is_archived(state, str_of(t->name), queue_id, end - SAMPLE_ROWS))
        return false;
    struct index_row row;
    return state_rows(state, str_of(t->name), queue_id, end - SAMPLE_ROWS, 1, &row, &count) == ERR_AGAIN &&
           wants_load(s, end - SAMPLE_ROWS);
}

/* As add_queue. Without the row, more counts as owed. */
static bool add_owed(struct unread_survey *s, const struct topic *t, uint64_t unread)
{
    struct reader *r = &s->reader;
    if (r->hold_from > 0) {
        struct offset_range first = state_offset_at(s->f->state, t, r->queue_id, r->hold_from);
        if (MAX(unread, first.low) < first.high &&
            wants_load(s, state_offset_to_load(s->f->state, t, r->queue_id, r->hold_from)))
            return false;
        unread = MAX(unread, first.low);
    }
    if (wants_sample(s, t, unread))
        return false;
    owed_add_queue(s->query.owed, t, r->queue_id, unread, &r->owed);
    return true;
}

/* Returns false, and has added nothing, if a row must be loaded first. */
static bool add_queue(struct unread_survey *s, const struct topic *t)
{
    struct reader *r = &s->reader;
    const struct unread_query *q = &s->query;
    uint64_t unread = first_unread(s, t);
    if (q->owed)
        return add_owed(s, t, unread);
    if (r->cut) { /* Nobody begins to read a queue that the routes hide. */
        if (unread > 0 || r->queue_id < topic_queues(t) || r->name.group[0] == '\0')
            r->sum.lost += cut_count_unread(r->cut, s->f->state, str_of(r->name.group), r->queue_id, unread);
        return true;
    }
    struct span lost, held;
    if (!find_span(s, t, unread, MAX(r->lost_from, q->lost_from), q->lost_before, &lost) ||
        !find_span(s, t, unread, r->hold_from, q->hold_before, &held))
        return false;
    if (held.count > 0) {
        struct index_row row;
        uint32_t count;
        int rc = state_rows(s->f->state, str_of(t->name), r->queue_id, held.first, 1, &row, &count);
        if (rc == ERR_AGAIN && wants_load(s, held.first))
            return false;
        r->sum.hold = MIN(r->sum.hold, rc == 0 ? row.position : r->hold_from);
    }
    r->sum.lost += lost.count;
    return true;
}

static void on_loaded(void *arg, int err)
{
    struct unread_survey *s = arg;
    if (s->f->stopped)
        return;
    s->reader.loads = err == 0 ? s->reader.loads + 1 : QUEUE_LOADS_MAX;
    pieces_start(s->f->pieces, &s->work);
}

/* Returns false while a row is being loaded. */
static bool next_queue(struct unread_survey *s)
{
    struct reader *r = &s->reader;
    const struct topic *t = state_topic_by_uid(s->f->state, r->topic_uid);
    if (!t || r->queue_id >= t->queue_count) {
        if (t && s->query.owed)
            owed_add_holder(s->query.owed, t, &(struct holder){r->name, r->kind, r->owed});
        if (t && r->cut)
            cut_add_reader(r->cut, r->name.group, r->sum.lost);
        if (t && (!r->cut || r->lost_from != UNREAD_NOWHERE))
            unread_add(&s->result, &r->name, r->sum);
        r->topic_uid = 0;
    } else if (add_queue(s, t)) {
        r->queue_id++;
        r->loads = 0;
    } else {
        int rc = state_load_rows(s->f->state, str_of(t->name), r->queue_id, s->cold_offset, on_loaded, s);
        if (rc == 0)
            return false;
        if (rc != ERR_BUSY) /* Other loads end soon, so a busy state is asked again. */
            r->loads = QUEUE_LOADS_MAX;
    }
    return true;
}

/* ---- the readers ---- */

/* Marks the topic as one that has a reader. Returns true if it was marked before. */
static bool claim_topic(void *arg, uint32_t uid)
{
    struct unread_survey *s = arg;
    if (uid > s->last_uid)
        return false;
    bool was_marked = s->has_reader[uid / 8] >> uid % 8 & 1;
    s->has_reader[uid / 8] |= (uint8_t)(1u << uid % 8);
    return was_marked;
}

static bool is_archived(const struct unread_survey *s, const struct topic *t)
{
    return state_archive(s->f->state)->head.origin != 0 && archive_takes_topic(t);
}

static bool concerns(const struct unread_survey *s, const struct topic *t)
{
    const struct unread_query *q = &s->query;
    if (q->is_light_only)
        return false;
    if (q->owed)
        return !expiry_has_own_time(t);
    /* What the log forgets of an archived topic is not lost. */
    return s->reader.cut || ((!q->cuts || q->covers_log) && !is_archived(s, t));
}

static enum holder_kind kind_of(const struct unread_survey *s, const struct topic *t, struct str group,
                                int claim)
{
    if (group.len == 0)
        return HOLDER_OPERATOR;
    if (claim == CLAIM_TRIAL)
        return HOLDER_TRIAL;
    bool can_be_reset = state_has_offsets(s->f->state, group, t) ||
                        str_starts(str_of(t->name), RETRY_PREFIX) ||
                        clients_group(s->f->clients, CLIENT_CONSUMER, group);
    return can_be_reset ? HOLDER_GROUP : HOLDER_READER;
}

static void begin_reader(struct unread_survey *s, const struct topic *t, struct str group, dl_pos_t lost_from)
{
    struct reader *r = &s->reader;
    int claim = group.len > 0 ? unread_claim(s->f, &s->query, group, t) : CLAIM_OWED;
    if (claim < 0)
        return;
    dl_pos_t released = group.len == 0 ? state_released_before(s->f->state, t->uid, STR("")) : 0;
    *r = (struct reader){.lost_from = released > 0 ? 0 : lost_from,
                         .hold_from = MAX(released, s->query.expired),
                         .cut = cuts_find(s->query.cuts, t->uid),
                         .sum.hold = UNREAD_NOWHERE,
                         .kind = s->query.owed ? kind_of(s, t, group, claim) : HOLDER_GROUP};
    memcpy(r->name.topic, t->name, t->name_len);
    ENSURE(str_copy(group, r->name.group, sizeof r->name.group));
    claim_topic(s, t->uid);
    r->topic_uid = concerns(s, t) ? t->uid : 0;
}

static void end_walk(struct walk *w)
{
    if (w->behind != 0)
        walk_end(w);
    *w = (struct walk){0};
}

/* Returns the uid of the next topic that the query concerns, or 0 after the last. */
static uint32_t next_topic(struct unread_survey *s)
{
    if (!s->query.cuts || s->query.covers_log)
        return s->next_uid <= s->last_uid ? s->next_uid++ : 0;
    const struct cut *cut = s->next_cut;
    s->next_cut = cut ? cut->hh.next : NULL;
    return cut ? cut->topic_uid : 0;
}

static void begin_pass_over_topics(struct unread_survey *s, enum pass pass)
{
    s->pass = pass;
    s->next_uid = 1;
    s->next_cut = s->query.cuts;
}

/* Broadcasting consumers commit nothing, so offsets on their topics are left over. But one may only have borrowed the
 * name of a stopped group, which therefore stays owed until the broadcasting has lasted for readerExpiryMs. */
static bool is_broadcast(const struct unread_survey *s, const struct progress *p)
{
    const struct client_group *members = clients_group(s->f->clients, CLIENT_CONSUMER, p->group);
    if (!members || !members->model.broadcasting || !clients_subscription(members, str_of(p->topic->name)))
        return false;
    const struct owed *owed = s->query.owed;
    const struct known_reader *row = find_row(s, p->topic, p->group);
    return !owed || (row && row->number < expiry_position(&owed->expiry, owed->expiry.reader_ms));
}

static void next_with_offsets(struct unread_survey *s)
{
    const struct progress *p = walk_next(&s->outer);
    if (!p) {
        end_walk(&s->outer);
        uint32_t uid = next_topic(s);
        const struct topic *t = state_topic_by_uid(s->f->state, uid);
        if (uid == 0)
            s->pass = PASS_LITE;
        else if (t)
            state_walk_progress_on_topic(s->f->state, str_of(t->name), &s->outer);
    } else if (reader_tracker_counts_group(p->group) && !is_broadcast(s, p)) {
        begin_reader(s, p->topic, p->group, 0);
    }
}

static void next_known_reader(struct unread_survey *s)
{
    const struct known_reader *r = walk_next(&s->outer);
    s->result.has_releases |= r && reader_is_release_mark(r);
    if (!r) {
        end_walk(&s->outer);
        clients_walk_groups(s->f->clients, CLIENT_CONSUMER, &s->outer);
        s->pass = PASS_SUBSCRIPTIONS;
    } else if (r->id.light_queue.len > 0) {
        light_survey_add(&s->light, r);
    } else if (r->id.client.len == 0 && !reader_is_release_mark(r) &&
               !reader_tracker_is_redundant(s->f->state, r)) {
        begin_reader(s, state_topic_by_uid(s->f->state, r->id.topic_uid), r->id.group, 0);
    }
}

/* Returns true if another pass covers this subscriber. It has no row if it has just come. */
static bool is_covered(const struct unread_survey *s, const struct topic *t)
{
    const struct state *state = s->f->state;
    struct str group = str_of(s->group);
    const struct known_reader *row = find_row(s, t, group);
    if (row && !reader_tracker_is_redundant(state, row))
        return true;
    return !s->broadcasts &&
           (state_has_offsets(state, group, t) || reader_tracker_is_lite_group(state, group, t));
}

static void next_subscriber(struct unread_survey *s)
{
    const struct subscription *wish = walk_next(&s->subscriptions);
    if (wish) {
        const struct topic *t = state_topic(s->f->state, str_of(wish->topic));
        /* What a broadcasting group has read is unknown here, so it can hold the log but has no losses. */
        if (t && !is_covered(s, t) && !(s->broadcasts && s->query.cuts))
            begin_reader(s, t, str_of(s->group), s->broadcasts ? UNREAD_NOWHERE : 0);
        return;
    }
    end_walk(&s->subscriptions);
    const struct client_group *g = walk_next(&s->outer);
    if (!g) {
        end_walk(&s->outer);
        begin_pass_over_topics(s, PASS_OFFSETS);
    } else if (reader_tracker_counts_group(str_of(g->name)) &&
               str_copy(str_of(g->name), s->group, sizeof s->group)) {
        s->broadcasts = g->model.broadcasting;
        clients_walk_subscriptions(s->f->clients, g, &s->subscriptions);
    }
}

/* A group is owed its retries before it has ever read one. */
static void begin_retries(struct unread_survey *s, const struct topic *t)
{
    struct str group = str_of(t->name + strlen(RETRY_PREFIX));
    if (state_group(s->f->state, group) && !state_has_offsets(s->f->state, group, t) &&
        !find_row(s, t, group))
        begin_reader(s, t, group, 0);
}

static void begin_other_holder(struct unread_survey *s, const struct topic *t, bool has_reader)
{
    const struct owed *owed = s->query.owed;
    if (expiry_has_own_time(t) && archive_takes_topic(t) && !is_archived(s, t)) {
        s->reader = (struct reader){.topic_uid = t->uid,
                                    .hold_from = expiry_own_position(&owed->expiry, t),
                                    .sum.hold = UNREAD_NOWHERE,
                                    .kind = HOLDER_POLICY};
        memcpy(s->reader.name.topic, t->name, t->name_len);
    } else if (str_starts(str_of(t->name), RETRY_PREFIX)) {
        begin_retries(s, t);
    } else if (owed->keeps_unread && topic_is_kept_for_operator(t) &&
               (!has_reader || str_is(str_of(t->name), TOPIC_GIVEN_UP))) {
        /* A group that reads dead letters handles them, but no consumer can decide a transaction. */
        begin_reader(s, t, STR(""), 0);
    }
}

static void next_without_group(struct unread_survey *s)
{
    uint32_t uid = next_topic(s);
    if (uid == 0) {
        s->pass = PASS_DONE;
        return;
    }
    bool has_reader = claim_topic(s, uid);
    const struct topic *t = state_topic_by_uid(s->f->state, uid);
    if (t && s->query.owed)
        begin_other_holder(s, t, has_reader);
    else if (!t || has_reader)
        return;
    else if (topic_is_kept_for_operator(t))
        begin_reader(s, t, STR(""), 0);
    else if (!front_is_system_topic(s->f, str_of(t->name)))
        begin_reader(s, t, STR(""), cuts_find(s->query.cuts, uid) ? UNREAD_NOWHERE : s->query.expired);
}

/* In a survey of the log it also returns false while a row is being loaded. */
bool unread_step(struct unread_survey *s)
{
    for (uint32_t i = 0; i < STEPS_PER_PIECE; i++) {
        if (s->reader.topic_uid != 0) {
            if (!next_queue(s))
                return false;
        } else if (s->pass == PASS_OFFSETS) {
            next_with_offsets(s);
        } else if (s->pass == PASS_READERS) {
            next_known_reader(s);
        } else if (s->pass == PASS_SUBSCRIPTIONS) {
            next_subscriber(s);
        } else if (s->pass == PASS_LITE) {
            if (!light_survey_step(&s->light))
                begin_pass_over_topics(s, PASS_TOPICS);
        } else if (s->pass == PASS_TOPICS) {
            next_without_group(s);
        } else {
            return false;
        }
    }
    return true;
}

static bool next_piece(void *arg)
{
    struct unread_survey *s = arg;
    if (s->f->stopped)
        return false;
    if (unread_step(s))
        return true;
    if (s->pass == PASS_DONE)
        s->done(s->arg, &s->result);
    return false;
}

/* ---- life ---- */

void unread_begin(struct unread_survey *s, const struct unread_query *query)
{
    s->query = *query;
    s->result.loss_count = s->result.holder_count = 0;
    s->result.unlisted_messages = 0;
    s->result.has_releases = false;
    s->last_uid = state_last_topic_uid(s->f->state);
    free(s->has_reader);
    s->has_reader = mem_new(s->last_uid / 8 + 1, 1);
    s->pass = PASS_READERS;
    state_walk_readers(s->f->state, &s->outer);
}

void unread_start(struct unread_survey *s, const struct unread_query *query)
{
    unread_begin(s, query);
    pieces_start(s->f->pieces, &s->work);
}

struct unread_survey *unread_new(const struct front *f, unread_fn done, void *arg)
{
    struct unread_survey *s = mem_new(1, sizeof *s);
    s->f = f;
    s->done = done;
    s->arg = arg;
    s->work = (struct piecework){.next = next_piece, .arg = s};
    s->light = (struct light_survey){.f = f,
                                     .state = f->state,
                                     .query = &s->query,
                                     .result = &s->result,
                                     .claim_topic = claim_topic,
                                     .arg = s};
    return s;
}

void unread_free(struct unread_survey *s)
{
    pieces_stop(s->f->pieces, &s->work);
    end_walk(&s->outer);
    end_walk(&s->subscriptions);
    light_survey_release(&s->light);
    free(s->has_reader);
    free(s);
}
