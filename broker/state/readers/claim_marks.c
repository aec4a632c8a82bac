/* claim_marks.c - changes, stores and loads the marks on claims; see claim_marks.h. */
#include "broker/state/readers/claim_marks.h"

#include <sys/param.h>

#include "broker/state/internal.h"
#include "broker/state/light/light.h"
#include "broker/state/readers/reader_action.h"

#define RECORD_BYTES 17u

static struct key key_for(uint32_t topic_uid, struct str group)
{
    return key_of_group(claim_marks_table.letter, topic_uid, 0, group);
}

static struct claim_mark *find(const struct state *s, uint32_t topic_uid, struct str group)
{
    if (!s->claim_marks || group.len > GROUP_NAME_MAX)
        return NULL;
    struct key key = key_for(topic_uid, group);
    struct claim_mark *mark;
    HASH_FIND(hh, s->claim_marks, key.bytes, key.len, mark);
    return mark;
}

static struct claim_mark *add(struct state *s, uint32_t topic_uid, struct str group)
{
    struct key key = key_for(topic_uid, group);
    struct claim_mark *mark = mem_new(1, sizeof *mark + key.len);
    memcpy(mark->key, key.bytes, key.len);
    mark->topic_uid = topic_uid;
    mark->group = (struct str){(const char *)mark->key + key.len - group.len, group.len};
    HASH_ADD_KEYPTR(hh, s->claim_marks, mark->key, key.len, mark);
    return mark;
}

static void encode(const struct claim_mark *mark, uint8_t fields[RECORD_BYTES])
{
    fields[0] = (uint8_t)mark->kind;
    put_le64(fields + 1, mark->idle_ms);
    put_le64(fields + 9, mark->seen_ms);
}

/* `time_ms` is the idle time, or that of the creation. */
static void put(struct state *s, uint32_t topic_uid, struct str group, enum claim_mark_kind kind,
                uint64_t time_ms, uint64_t seen_ms)
{
    struct claim_mark *mark = find(s, topic_uid, group);
    if (!mark && HASH_COUNT(s->claim_marks) >= CLAIM_MARKS_MAX)
        return;
    mark = mark ? mark : add(s, topic_uid, group);
    mark->kind = kind;
    mark->idle_ms = time_ms;
    mark->seen_ms = seen_ms;
    uint8_t fields[RECORD_BYTES];
    encode(mark, fields);
    struct key key = key_for(topic_uid, group);
    delta_put(&s->delta, &key, fields, sizeof fields);
}

static void free_mark(struct state *s, struct claim_mark *mark)
{
    ENSURE(s->claim_marks);
    walks_leave(&s->walks, mark);
    HASH_DELETE(hh, s->claim_marks, mark);
    free(mark);
}

/* `mark` may be NULL. */
static void drop(struct state *s, struct claim_mark *mark)
{
    if (!mark)
        return;
    struct key key = key_for(mark->topic_uid, mark->group);
    delta_delete(&s->delta, &key);
    free_mark(s, mark);
}

/* ---- the actions ---- */

/* `t` is NULL if the group was seen without a topic. */
static void note_return(struct state *s, const struct topic *t, struct str group, uint64_t seen_ms)
{
    const struct topic *retries = state_retry_topic(s, group);
    if (t)
        drop(s, find(s, t->uid, group));
    if (retries)
        drop(s, find(s, retries->uid, group));
    struct claim_mark *own = find(s, 0, group);
    if (!own || own->kind == CLAIM_MARK_DELETED)
        return;
    if (seen_ms >= own->created_ms + CLAIM_TRIAL_MS)
        drop(s, own);
    else
        put(s, 0, group, CLAIM_MARK_NEW, own->created_ms, MAX(own->seen_ms, seen_ms));
}

static void release_pair(struct state *s, const struct topic *t, struct str group)
{
    struct topic_use *use = state_topic_use(s, group, t);
    if (use)
        use->round = 0; /* The very next use must be noticed. */
    if (state_has_lasting_claim(s, group, t))
        put(s, t->uid, group, CLAIM_MARK_RELEASED, 0, 0);
}

/* The group may have returned since the leader's decision, so each action names what the leader saw. */
static void judge_pair(struct state *s, const struct topic *t, struct str group,
                       const Ledgermq__Command__ReaderChange *change)
{
    const struct claim_mark *mark = find(s, t->uid, group);
    bool has_offsets = state_has_offsets(s, group, t);
    if (change->action == READER_INHERITED && !has_offsets && !mark)
        put(s, t->uid, group, CLAIM_MARK_INHERITED, 0, 0);
    if (!has_offsets || (mark && mark->kind != CLAIM_MARK_IDLE))
        return;
    uint64_t idle_ms = mark ? mark->idle_ms : 0;
    if (change->action == READER_IDLE)
        put(s, t->uid, group, CLAIM_MARK_IDLE, idle_ms + change->time_ms, 0);
    else if (change->action == READER_LEFT && idle_ms >= change->time_ms)
        put(s, t->uid, group, CLAIM_MARK_LEFT, 0, 0);
    else if (change->action == READER_BEHIND && state_awaits_claim_review(s))
        put(s, t->uid, group, CLAIM_MARK_BEHIND, 0, 0);
}

static void judge_group(struct state *s, struct str group, const Ledgermq__Command__ReaderChange *change)
{
    struct claim_mark *mark = find(s, 0, group);
    if (change->action == READER_UNMARKED)
        drop(s, mark);
    else if (change->action == READER_ABSENT && mark && mark->kind == CLAIM_MARK_NEW &&
             mark->seen_ms == change->time_ms)
        put(s, 0, group, CLAIM_MARK_TRIAL, mark->created_ms, mark->seen_ms);
}

void claim_marks_apply(struct state *s, const Ledgermq__Command__ReaderChange *change, uint64_t seen_ms)
{
    ENSURE(s->level >= LEVEL_OWED);
    struct str group = str_of(change->group);
    const struct topic *t = change->topic_uid != 0 ? state_topic_by_uid(s, change->topic_uid) : NULL;
    if (change->action == READER_REVIEWED)
        drop(s, find(s, 0, STR("")));
    if (group.len == 0 || group.len > GROUP_NAME_MAX)
        return;
    /* A group needs no definition to read plain light queues, so none is created when it returns to them. */
    struct claim_mark *own =
        change->action == READER_SEEN && change->topic_uid == 0 ? find(s, 0, group) : NULL;
    if (own && own->kind == CLAIM_MARK_DELETED)
        drop(s, own);
    if (change->action == READER_SEEN || change->action == READER_RETURNED)
        note_return(s, t, group, seen_ms);
    else if (t && (change->action == READER_RELEASE_TOPIC || change->action == READER_RELEASE_WILDCARD))
        release_pair(s, t, group);
    else if (t)
        judge_pair(s, t, group, change);
    else if (change->topic_uid == 0)
        judge_group(s, group, change);
}

/* ---- changes of other tables ---- */

static bool has_any_offsets(struct state *s, struct str group)
{
    struct walk walk;
    state_walk_progress_of_group(s, group, &walk);
    bool has_some = walk_peek(&walk) != NULL;
    walk_end(&walk);
    return has_some;
}

/* Offsets that precede a group come from an operator, an import or another broker group, so it is no experiment. The
 * clock's last tick lies before the creation, which can only end the trial sooner. */
static void put_group(struct state *s, struct str group, bool is_automatic)
{
    uint64_t now_ms = state_retention(s)->clock_ms != 0 ? state_retention(s)->clock_ms : s->clock_ms;
    if (s->level >= LEVEL_OWED && is_automatic && !has_any_offsets(s, group))
        put(s, 0, group, CLAIM_MARK_NEW, now_ms, now_ms);
    else
        drop(s, find(s, 0, group));
}

/* A reset that only removes offsets is no sign that the operator wants the group. */
static void reset_group(struct state *s, const struct group_reset *reset)
{
    bool sets_some = reset->count == 0;
    for (size_t i = 0; i < reset->count; i++)
        sets_some |= reset->queues[i]->offset >= 0;
    drop(s, find(s, reset->topic_uid, reset->group));
    if (sets_some)
        drop(s, find(s, 0, reset->group));
}

static void adopt_offsets(struct state *s)
{
    if (s->level >= LEVEL_OWED && s->cursor_count > 0)
        put(s, 0, STR(""), CLAIM_MARK_REVIEW, 0, 0);
}

static void drop_topic(struct state *s, struct topic_rec *t)
{
    for (struct claim_mark *mark = s->claim_marks, *next; mark; mark = next) {
        next = mark->hh.next;
        if (mark->topic_uid == t->t.uid)
            drop(s, mark);
    }
}

/* This table comes after those of the offsets and cursors, so they have gone by now. The marks on pairs stay as long as
 * the offsets do, so that a group of the same name is not owed the topics that this one had left. */
static void drop_group(struct state *s, struct str group, bool clean_offsets)
{
    if (s->level < LEVEL_OWED || group.len == 0 || group.len > GROUP_NAME_MAX)
        return;
    for (struct claim_mark *mark = s->claim_marks, *next; mark; mark = next) {
        next = mark->hh.next;
        if (str_eq(mark->group, group) && (clean_offsets || mark->topic_uid == 0))
            drop(s, mark);
    }
    if (state_group_has_remains(s, group))
        put(s, 0, group, CLAIM_MARK_DELETED, 0, 0);
}

/* ---- the table ---- */

static bool is_valid(const struct state *s, uint32_t topic_uid, struct str group, uint8_t kind)
{
    if (kind >= CLAIM_MARK_REVIEW)
        return kind == CLAIM_MARK_REVIEW && topic_uid == 0 && group.len == 0;
    return group.len > 0 && group.len <= GROUP_NAME_MAX &&
           (kind >= CLAIM_MARK_NEW ? topic_uid == 0 : topic_uid != 0 && topics_find_uid(s, topic_uid));
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    uint32_t topic_uid = rd_be32(key), queue_id = rd_be16(key);
    struct str group = rd_str(key, rd_left(key));
    uint8_t kind = rd_u8(value);
    uint64_t time_ms = rd_le64(value), seen_ms = rd_le64(value);
    if (key->bad || queue_id != 0 || value->bad || rd_left(value) > 0 || !is_valid(s, topic_uid, group, kind))
        return ERR_DAMAGED;
    struct claim_mark *mark = add(s, topic_uid, group);
    mark->kind = kind;
    mark->idle_ms = time_ms;
    mark->seen_ms = seen_ms;
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = 0;
    uint8_t fields[RECORD_BYTES];
    for (const struct claim_mark *mark = s->claim_marks; mark; mark = mark->hh.next) {
        encode(mark, fields);
        sum += digest_bytes(digest_bytes(DIGEST_SEED, mark->key, mark->hh.keylen), fields, sizeof fields);
    }
    return sum;
}

static void release(struct state *s)
{
    while (s->claim_marks)
        free_mark(s, s->claim_marks); /* NOLINT(clang-analyzer-unix.Malloc): HASH_DELETE moves the head. */
}

const struct table claim_marks_table = {
    .letter = 'N',
    .name = "marks on claims",
    .load = load,
    .digest = digest,
    .release = release,
    .drop_topic = drop_topic,
    .drop_group = drop_group,
    .put_group = put_group,
    .reset_group = reset_group,
    .adopt_offsets = adopt_offsets,
};

/* ---- reading ---- */

const struct claim_mark *state_claim_mark(const struct state *s, uint32_t topic_uid, struct str group)
{
    return group.len > 0 ? find(s, topic_uid, group) : NULL;
}

bool state_awaits_claim_review(const struct state *s)
{
    return find(s, 0, STR("")) != NULL;
}

void state_walk_claim_marks(struct state *s, struct walk *w)
{
    walk_begin(&s->walks, w, s->claim_marks, offsetof(struct claim_mark, hh.next));
}

const struct topic *state_retry_topic(const struct state *s, struct str group)
{
    char name[sizeof RETRY_PREFIX + GROUP_NAME_MAX] = RETRY_PREFIX;
    size_t prefix_len = strlen(RETRY_PREFIX);
    if (!str_copy(group, name + prefix_len, sizeof name - prefix_len))
        return NULL;
    return state_topic(s, str_of(name));
}

bool state_has_lasting_claim(const struct state *s, struct str group, const struct topic *t)
{
    return state_has_offsets(s, group, t) || light_group_find(s, t->uid, group) ||
           state_retry_topic(s, group) == t;
}

bool state_group_has_remains(struct state *s, struct str group)
{
    return has_any_offsets(s, group) || light_group_find(s, 0, group) || state_retry_topic(s, group);
}
