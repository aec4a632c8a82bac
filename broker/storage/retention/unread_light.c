/* unread_light.c - finds unread messages in light queues and lite topics; see unread_light.h. */
#include "broker/storage/retention/unread_light.h"

#include <sys/param.h>

#include "broker/state/light/config.h"
#include "broker/state/light/light.h"
#include "broker/storage/retention/owed.h"
#include "broker/storage/retention/reader_tracker.h"
#include "common/base/mem.h"

#define BUCKETS_PER_STEP 8u

struct tally_key {
    uint32_t topic_uid;
    char group[GROUP_NAME_MAX + 1];
};

/* What one group has not read of a parent's lite topics. The tally without a group heads the parent's list, and counts
 * the lite topics that nobody reads. */
struct lite_tally {
    struct tally_key key;
    enum claim claim;
    bool reads_all;
    bool has_ordinary_reader; /* Only the head has it. */
    uint64_t lost_by_any;     /* Only the head has it. */
    struct unread_sum sum;
    struct owed_sum owed;
    struct lite_tally *next;
    UT_hash_handle hh;
};

/* The lowest offset of the groups that have a row, but no offset, on a plain light queue. */
struct plain_reader {
    uint64_t queue_id, offset;
    UT_hash_handle hh;
};

static dl_pos_t lost_before(const struct light_survey *s, uint32_t topic_uid)
{
    const struct cut *cut = cuts_find(s->query->cuts, topic_uid);
    return cut && cut->is_whole_topic ? UNREAD_NOWHERE : s->query->lost_before;
}

/* Adds the messages from offset `unread` on. Losses before `lost_from` are not reported, and messages before
 * `released` hold nothing. Returns the number of losses. */
static uint64_t add_queue(const struct light_survey *s, const struct light_queue *q, uint64_t unread,
                          dl_pos_t lost_from, dl_pos_t released, struct unread_sum *sum)
{
    uint64_t first = MAX(unread, light_offset_at(s->state, q, MAX(lost_from, s->query->lost_from)));
    uint64_t end = light_offset_at(s->state, q, lost_before(s, q->topic_uid));
    uint64_t lost = end - MIN(first, end);
    sum->lost += lost;
    first = MAX(unread, light_offset_at(s->state, q, MAX(released, s->query->expired)));
    if (first < light_offset_at(s->state, q, s->query->hold_before))
        sum->hold = MIN(sum->hold, light_row_at(q, first).position);
    return lost;
}

static void report(const struct light_survey *s, struct str topic, struct str group, struct unread_sum sum)
{
    struct reader_name name;
    ENSURE(str_copy(topic, name.topic, sizeof name.topic) && str_copy(group, name.group, sizeof name.group));
    unread_add(s->result, &name, sum);
}

static bool is_spared(const struct light_survey *s, enum claim claim)
{
    return s->query->spared_claim != CLAIM_NONE && claim >= s->query->spared_claim;
}

static void report_holder(const struct light_survey *s, const struct topic *parent, struct str topic,
                          struct str group, enum claim claim, struct owed_sum sum)
{
    struct holder holder = {.kind = claim == CLAIM_TRIAL ? HOLDER_TRIAL : HOLDER_READER, .sum = sum};
    ENSURE(str_copy(topic, holder.reader.topic, sizeof holder.reader.topic));
    ENSURE(str_copy(group, holder.reader.group, sizeof holder.reader.group));
    owed_add_holder(s->query->owed, parent, &holder);
}

/* ---- plain light queues that are owed ---- */

/* Returns the offset from which the group is owed the queue, or OWED_NONE. */
static uint64_t add_plain_holder(const struct light_survey *s, const struct light_queue *q, struct str group)
{
    int claim = unread_claim(s->f, s->query, group, NULL);
    if (claim < 0)
        return OWED_NONE;
    uint64_t offset = light_progress(s->state, q, group).offset;
    struct owed_sum sum = {0};
    owed_count_light(q, offset, &sum);
    if (sum.messages > 0)
        report_holder(s, NULL, light_name_of(q).name, group, (enum claim)claim, sum);
    return offset;
}

static struct plain_reader *find_plain_reader(const struct light_survey *s, const struct light_queue *q)
{
    struct plain_reader *reader;
    HASH_FIND(hh, s->plain_readers, &q->id, sizeof q->id, reader);
    return reader;
}

static void add_plain_reader(struct light_survey *s, const struct light_queue *q, struct str group)
{
    struct plain_reader *reader = find_plain_reader(s, q);
    if (!reader) {
        reader = mem_new(1, sizeof *reader);
        *reader = (struct plain_reader){.queue_id = q->id, .offset = OWED_NONE};
        HASH_ADD(hh, s->plain_readers, queue_id, sizeof reader->queue_id, reader);
    }
    uint64_t offset = add_plain_holder(s, q, group);
    reader->offset = MIN(reader->offset, offset);
}

struct plain_visit {
    const struct light_survey *survey;
    const struct light_queue *queue;
    uint64_t offset;
};

static void visit_plain_group(void *arg, const struct light_group *g)
{
    struct plain_visit *visit = arg;
    uint64_t offset = add_plain_holder(visit->survey, visit->queue, str_of(g->name));
    visit->offset = MIN(visit->offset, offset);
}

static uint64_t first_owed_of_plain(const struct light_survey *s, const struct light_queue *q)
{
    const struct plain_reader *reader = find_plain_reader(s, q);
    struct plain_visit visit = {s, q, reader ? reader->offset : OWED_NONE};
    light_visit_groups(s->state, q, visit_plain_group, &visit);
    return visit.offset;
}

/* ---- tallies ---- */

static struct tally_key key_of(uint32_t topic_uid, struct str group)
{
    struct tally_key key;
    memset(&key, 0, sizeof key); /* The padding is hashed too. */
    key.topic_uid = topic_uid;
    ENSURE(str_copy(group, key.group, sizeof key.group));
    return key;
}

static struct lite_tally *find_tally(const struct light_survey *s, uint32_t topic_uid, struct str group)
{
    struct tally_key key = key_of(topic_uid, group);
    struct lite_tally *tally;
    HASH_FIND(hh, s->tallies, &key, sizeof key, tally);
    return tally;
}

static struct lite_tally *new_tally(struct light_survey *s, uint32_t topic_uid, struct str group)
{
    struct lite_tally *tally = mem_new(1, sizeof *tally);
    tally->key.topic_uid = topic_uid;
    ENSURE(str_copy(group, tally->key.group, sizeof tally->key.group));
    tally->sum.hold = UNREAD_NOWHERE;
    HASH_ADD(hh, s->tallies, key, sizeof tally->key, tally);
    return tally;
}

static void add_group(struct light_survey *s, uint32_t topic_uid, struct str group)
{
    const struct topic *parent = state_topic_by_uid(s->state, topic_uid);
    if (!parent || !reader_tracker_counts_group(group) || find_tally(s, topic_uid, group) ||
        (s->query->cuts && !s->query->covers_log && !cuts_find(s->query->cuts, topic_uid)))
        return;
    int claim = group.len > 0 ? unread_claim(s->f, s->query, group, parent) : CLAIM_NONE;
    if (claim < 0)
        return;
    struct lite_tally *head = find_tally(s, topic_uid, STR(""));
    head = head ? head : new_tally(s, topic_uid, STR(""));
    if (group.len == 0) /* A release mark needs only the head. */
        return;
    struct lite_tally *tally = new_tally(s, topic_uid, group);
    struct lite_group_config config = lite_group_config(state_group(s->state, group));
    tally->reads_all = config.wildcard && strcmp(config.topic, parent->name) == 0;
    tally->claim = (enum claim)claim;
    tally->next = head->next;
    head->next = tally;
}

void light_survey_add(struct light_survey *s, const struct known_reader *r)
{
    if (r->id.topic_uid != 0) {
        add_group(s, r->id.topic_uid, r->id.group);
        return;
    }
    const struct light_queue *q = light_find(s->state, (struct light_name){0, r->id.light_queue});
    if (s->query->owed) {
        if (q && r->id.group.len > 0 && !light_progress(s->state, q, r->id.group).is_stored)
            add_plain_reader(s, q, r->id.group);
        return;
    }
    struct unread_sum sum = {.hold = UNREAD_NOWHERE};
    int claim = unread_claim(s->f, s->query, r->id.group, NULL);
    if (q && claim >= 0 && !is_spared(s, (enum claim)claim))
        add_queue(s, q, light_progress(s->state, q, r->id.group).offset, 0, 0, &sum);
    report(s, r->id.light_queue, r->id.group, sum);
}

/* ---- the lite topics ---- */

/* Returns true, and its first unread offset, if the tally's group reads this lite topic. */
static bool find_progress(const struct light_survey *s, const struct lite_tally *tally,
                          const struct light_queue *q, uint64_t *offset)
{
    struct reader_id id = {q->topic_uid, light_name_of(q).name, str_of(tally->key.group), STR("")};
    struct light_progress progress = light_progress(s->state, q, id.group);
    *offset = progress.offset;
    return tally->reads_all || progress.is_stored || state_reader(s->state, &id);
}

static uint64_t first_owed_of_lite(const struct light_survey *s, const struct light_queue *q)
{
    const struct lite_tally *head = find_tally(s, q->topic_uid, STR(""));
    uint64_t first = OWED_NONE, offset;
    for (struct lite_tally *tally = head ? head->next : NULL; tally; tally = tally->next) {
        if (!find_progress(s, tally, q, &offset))
            continue;
        owed_count_light(q, offset, &tally->owed);
        first = MIN(first, offset);
    }
    return first;
}

static void add_lite_topic(const struct light_survey *s, const struct light_queue *q)
{
    if (q->topic_uid == 0 ||
        light_row_at(q, q->first).position >= MAX(lost_before(s, q->topic_uid), s->query->hold_before))
        return;
    struct lite_tally *head = find_tally(s, q->topic_uid, STR(""));
    if (!head)
        return;
    bool has_reader = head->has_ordinary_reader;
    uint64_t most_lost = 0;
    for (struct lite_tally *tally = head->next; tally; tally = tally->next) {
        uint64_t offset;
        if (!find_progress(s, tally, q, &offset))
            continue;
        uint64_t lost = is_spared(s, tally->claim) ? 0 : add_queue(s, q, offset, 0, 0, &tally->sum);
        most_lost = MAX(most_lost, lost);
        has_reader = true;
    }
    head->lost_by_any += most_lost;
    if (has_reader)
        return;
    dl_pos_t released = state_released_before(s->state, q->topic_uid, light_name_of(q).name);
    head->lost_by_any += add_queue(s, q, 0, released > 0 ? 0 : s->query->expired, released, &head->sum);
}

static void add_light_queue(const struct light_survey *s, const struct light_queue *q)
{
    if (s->query->owed)
        owed_add_light(s->query->owed, q,
                       q->topic_uid == 0 ? first_owed_of_plain(s, q) : first_owed_of_lite(s, q));
    else
        add_lite_topic(s, q);
}

static void begin(struct light_survey *s)
{
    s->has_begun = true;
    for (const struct light_group *g = light_groups(s->state); g; g = g->hh.next)
        if (g->topic_uid != 0)
            add_group(s, g->topic_uid, str_of(g->name));
    s->is_affected = s->query->owed != NULL;
    for (struct lite_tally *tally = s->tallies; tally; tally = tally->hh.next) {
        if (tally->key.group[0] == '\0')
            tally->has_ordinary_reader = s->claim_topic(s->arg, tally->key.topic_uid);
        s->is_affected |= lost_before(s, tally->key.topic_uid) > 0 || s->query->hold_before > 0;
    }
}

bool light_survey_step(struct light_survey *s)
{
    if (!s->has_begun)
        begin(s);
    uint32_t end = s->is_affected ? light_counts(s->state).buckets : 0;
    for (uint32_t i = 0; i < BUCKETS_PER_STEP && s->bucket < end; i++)
        for (const struct light_queue *q = light_bucket(s->state, s->bucket++); q; q = q->next)
            add_light_queue(s, q);
    if (s->bucket < end)
        return true;
    for (const struct lite_tally *tally = s->tallies; tally; tally = tally->hh.next) {
        const struct topic *parent = state_topic_by_uid(s->state, tally->key.topic_uid);
        struct cut *cut = cuts_find(s->query->cuts, tally->key.topic_uid);
        if (cut)
            cut->unread = MAX(cut->unread, tally->lost_by_any);
        if (cut && (tally->key.group[0] != '\0' || tally->sum.lost > 0))
            cut_add_reader(cut, tally->key.group, tally->sum.lost);
        if (parent && s->query->owed && !expiry_has_own_time(parent))
            report_holder(s, parent, str_of(parent->name), str_of(tally->key.group), tally->claim,
                          tally->owed);
        if (parent)
            report(s, str_of(parent->name), str_of(tally->key.group), tally->sum);
    }
    light_survey_release(s);
    return false;
}

void light_survey_release(struct light_survey *s)
{
    HASH_FREE_ALL(s->tallies);
    HASH_FREE_ALL(s->plain_readers);
    s->bucket = 0;
    s->has_begun = false;
}
