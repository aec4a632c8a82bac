/* redeliveries.c - applies REDELIVERY and LETTERS_SETTLE, and keeps the records of replays; see redeliveries.h. */
#include "broker/state/tables/redeliveries.h"

#include <sys/param.h>

#include "broker/state/internal.h"
#include "broker/state/tables/dispositions.h"

/* Stores of 0.8.0 and earlier have this group's offset on a dead-letter queue. The letters before it were resent. */
#define BOOKMARK_GROUP "TOOLS_CONSUMER"

#define NAME_HEAD_BYTES  12u /* The topic's uid and the replay's id precede the group in a record's name. */
#define VALUE_HEAD_BYTES 12u /* The round and `used_index` precede the offsets. */

struct replay_rec {
    struct replay replay; /* first */
    dl_index_t used_index;
    struct key key;
    UT_hash_handle hh;
};

/* The places that an entry names. */
struct places {
    const uint32_t *queues;
    const uint64_t *offsets;
    size_t count;
};

/* ---- dead letters ---- */

static bool has_letters(const struct topic *t)
{
    return str_starts(str_of(t->name), DLQ_PREFIX);
}

bool topic_has_letters_of(const struct topic *t, struct str group)
{
    return has_letters(t) && str_is(group, t->name + strlen(DLQ_PREFIX));
}

/* Transactions have no consumer group, so their dispositions stand under the name of their topic. */
static struct disposition_queue queue_of(const struct topic *t, uint32_t queue_id)
{
    return (struct disposition_queue){str_of(t->name + (has_letters(t) ? strlen(DLQ_PREFIX) : 0)), t,
                                      queue_id};
}

static uint64_t bookmark_of(const struct state *s, const struct topic *t, uint32_t queue_id)
{
    uint64_t offset;
    bool has_one =
        has_letters(t) && state_offset(s, STR(BOOKMARK_GROUP), str_of(t->name), queue_id, &offset) == 0;
    return has_one ? offset : 0;
}

struct letter_span state_letter_span(const struct state *s, const struct topic *t, uint32_t queue_id,
                                     uint64_t offset)
{
    ENSURE(has_letters(t));
    struct disposition_queue q = queue_of(t, queue_id);
    const struct disposition *d = state_disposition_from(s, &q, offset);
    bool is_inside = d && d->first <= offset;
    if (is_inside && DISPOSITION_BIT(d->kind) & DISPOSITIONS_OF_LETTERS)
        return (struct letter_span){d->end, d->latest_ms,
                                    d->kind == DISPOSITION_RESENT ? LETTER_RESENT : LETTER_DISCARDED};
    uint64_t end = is_inside ? d->end : d ? d->first : UINT64_MAX;
    uint64_t bookmark = bookmark_of(s, t, queue_id);
    return offset < bookmark ? (struct letter_span){MIN(end, bookmark), 0, LETTER_RESENT}
                             : (struct letter_span){end, 0, LETTER_WAITING};
}

uint64_t state_first_unsettled(const struct state *s, const struct topic *t, uint32_t queue_id)
{
    uint64_t min, max;
    ENSURE(state_queue_bounds(s, str_of(t->name), queue_id, &min, &max) == 0);
    struct disposition_queue q = queue_of(t, queue_id);
    uint64_t from = MAX(min, bookmark_of(s, t, queue_id));
    return MIN(max, state_next_without_disposition(s, &q, from, DISPOSITIONS_OF_LETTERS));
}

uint64_t state_letters_waiting(const struct state *s, const struct topic *t, uint32_t queue_id)
{
    uint64_t min, max;
    if (!has_letters(t) || state_queue_bounds(s, str_of(t->name), queue_id, &min, &max) != 0)
        return 0;
    struct disposition_queue q = queue_of(t, queue_id);
    uint64_t from = MIN(max, MAX(min, bookmark_of(s, t, queue_id)));
    return max - from - state_disposition_count(s, &q, DISPOSITION_RESENT, from, max) -
           state_disposition_count(s, &q, DISPOSITION_DISCARDED, from, max);
}

/* Returns how many places from number `first` on follow each other in one queue. */
static size_t range_length(struct places p, size_t first)
{
    size_t n = 1;
    while (first + n < p.count && p.queues[first + n] == p.queues[first] &&
           p.offsets[first + n] == p.offsets[first] + n)
        n++;
    return n;
}

/* Returns false, and has refused the entry, if the dispositions have no room. */
static bool settle(struct state *s, const struct topic *t, struct places p, enum disposition_kind kind)
{
    uint32_t ranges = 0;
    for (size_t i = 0; i < p.count; i += range_length(p, i))
        ranges++;
    if (!dispositions_have_room(s, ranges)) {
        refuse(
            s, RC_ILLEGAL_OPERATION,
            "the broker remembers too many separate ranges of messages: resend or discard all dead letters "
            "of a group");
        return false;
    }
    for (size_t i = 0, n; i < p.count; i += n) {
        n = range_length(p, i);
        struct disposition_queue q = queue_of(t, p.queues[i]);
        dispositions_record(s, &q, p.offsets[i], p.offsets[i] + n, kind);
    }
    return true;
}

/* ---- the records of replays ---- */

static struct key key_of(const struct redelivery_run *run)
{
    uint8_t name[NAME_HEAD_BYTES + GROUP_NAME_MAX];
    ENSURE(run->group.len <= GROUP_NAME_MAX);
    put_be32(name, run->source->uid);
    put_be64(name + 4, run->id);
    copy_to(name + NAME_HEAD_BYTES, run->group);
    return key_named(redeliveries_table.letter,
                     (struct str){(const char *)name, NAME_HEAD_BYTES + run->group.len});
}

static struct replay_rec *find(const struct state *s, const struct key *key)
{
    struct replay_rec *r;
    HASH_FIND(hh, s->replays, key->bytes, key->len, r);
    return r;
}

const struct replay *state_replay(const struct state *s, const struct redelivery_run *run)
{
    struct key key = key_of(run);
    return (const struct replay *)find(s, &key);
}

static bool needs_record(const struct redelivery_run *run)
{
    return run->is_again || !topic_has_letters_of(run->source, run->group);
}

bool state_is_redelivered(const struct state *s, const struct redelivery_run *run, uint32_t queue_id,
                          uint64_t offset)
{
    if (!needs_record(run))
        return state_letter_span(s, run->source, queue_id, offset).state != LETTER_WAITING;
    const struct replay *r = state_replay(s, run);
    if (!r || r->round != run->round)
        return r && r->round > run->round;
    return queue_id < r->queue_count && offset < r->next[queue_id];
}

static struct replay_rec *add(struct state *s, const struct key *key)
{
    struct replay_rec *r = mem_new(1, sizeof *r);
    r->key = *key;
    HASH_ADD_KEYPTR(hh, s->replays, r->key.bytes, r->key.len, r);
    return r;
}

static void free_record(struct state *s, struct replay_rec *r)
{
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): deleting the first item moves the head. */
    HASH_DELETE(hh, s->replays, r);
    free(r->replay.next);
    free(r);
}

static void drop(struct state *s, struct replay_rec *r)
{
    delta_delete(&s->delta, &r->key);
    free_record(s, r);
}

static void drop_oldest(struct state *s)
{
    struct replay_rec *oldest = s->replays;
    for (struct replay_rec *r = s->replays; r; r = r->hh.next)
        oldest = r->used_index < oldest->used_index ? r : oldest;
    drop(s, oldest);
}

static void save(struct state *s, const struct replay_rec *r)
{
    uint32_t size = VALUE_HEAD_BYTES + 8 * r->replay.queue_count;
    uint8_t *fields = mem_new(size, 1);
    put_le32(fields, r->replay.round);
    put_le64(fields + 4, r->used_index);
    for (size_t i = 0; i < r->replay.queue_count; i++)
        put_le64(fields + VALUE_HEAD_BYTES + 8 * i, r->replay.next[i]);
    delta_put(&s->delta, &r->key, fields, size);
    free(fields);
}

static void advance(struct state *s, const struct entry *e, const struct redelivery_run *run, struct places p)
{
    struct key key = key_of(run);
    struct replay_rec *rec = find(s, &key);
    if (!rec && HASH_COUNT(s->replays) == REPLAYS_MAX)
        drop_oldest(s);
    rec = rec ? rec : add(s, &key);
    struct replay *r = &rec->replay;
    if (r->round != run->round)
        r->queue_count = 0;
    r->round = run->round;
    for (size_t i = 0; i < p.count; i++) {
        if (p.queues[i] >= r->queue_count)
            r->next = mem_resize(r->next, p.queues[i] + 1, sizeof *r->next);
        while (r->queue_count <= p.queues[i])
            r->next[r->queue_count++] = 0;
        r->next[p.queues[i]] = MAX(r->next[p.queues[i]], p.offsets[i] + 1);
    }
    rec->used_index = e->index;
    save(s, rec);
}

/* ---- commands ---- */

static bool are_valid(const struct topic_rec *t, struct places p, size_t queue_count)
{
    if (p.count != queue_count || p.count == 0 || p.count > PLACES_MAX)
        return false;
    for (size_t i = 0; i < p.count; i++)
        if (p.queues[i] >= t->t.queue_count || p.offsets[i] >= t->queues[p.queues[i]].max)
            return false;
    return true;
}

static bool read_copy(const struct entry *e, uint32_t at, struct message *m)
{
    return at < e->messages.len &&
           message_decode((const uint8_t *)e->messages.p + at, e->messages.len - at, false, m) == 0;
}

/* Returns the group's retry topic if the entry carries so many copies for its first queue, and else NULL. */
static struct topic_rec *target_of(const struct state *s, const struct entry *e, const char *group,
                                   size_t count)
{
    struct message m;
    struct topic_rec *t = read_copy(e, 0, &m) ? topics_find(s, m.topic) : NULL;
    if (!t || !str_starts(m.topic, RETRY_PREFIX) || strcmp(t->t.name + strlen(RETRY_PREFIX), group) != 0 ||
        topic_queues(&t->t) == 0 || t->t.static_topic)
        return NULL;
    uint32_t at = 0;
    for (; count > 0; count--, at += m.total_size)
        if (!read_copy(e, at, &m) || !str_is(m.topic, t->t.name) || m.queue_id != 0)
            return NULL;
    return at == e->messages.len ? t : NULL;
}

/* Copies pass by the de-duplication window, since they have the ids of their originals. */
static void store_copies(struct state *s, const struct entry *e, struct topic_rec *target)
{
    struct message m;
    s->result.position = e->messages_pos;
    for (uint32_t at = 0; read_copy(e, at, &m); at += m.total_size) {
        append_message(s, e, at, &m, target);
        catalogue_note_send(s, e, target, m.store_ms);
    }
    tell_arrival(s, target, 0);
}

static void apply_redelivery(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__Redelivery *c = (const Ledgermq__Command__Redelivery *)msg;
    struct places p = {c->queues, c->offsets, c->n_offsets};
    const struct topic_rec *source = topics_find_uid(s, c->source_uid);
    struct topic_rec *target = target_of(s, e, c->group, p.count);
    if (!source || !target || !group_name_ok(str_of(c->group)) || !are_valid(source, p, c->n_queues)) {
        refuse(s, RC_INVALID_PARAMETER, "the messages, or the group's retry topic, do not exist");
        return;
    }
    if (migration_is_uncommitted(&s->migration)) {
        refuse(s, RC_ILLEGAL_OPERATION, "this broker group is on standby: a migration has begun");
        return;
    }
    struct redelivery_run run = {str_of(c->group), &source->t, c->replay_id, c->round, c->is_again};
    for (size_t i = 0; i < p.count; i++)
        if (state_is_redelivered(s, &run, p.queues[i], p.offsets[i])) {
            refuse(s, RC_SYSTEM_BUSY, "another request has dealt with some of these messages meanwhile");
            return;
        }
    if (topic_has_letters_of(run.source, run.group) && !settle(s, run.source, p, DISPOSITION_RESENT))
        return;
    if (needs_record(&run))
        advance(s, e, &run, p);
    store_copies(s, e, target);
}

/* A letter that was resent meanwhile is not called discarded. */
static void apply_settle(struct state *s, const struct entry *, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__LettersSettle *c = (const Ledgermq__Command__LettersSettle *)msg;
    const struct topic_rec *t = topics_find_uid(s, c->topic_uid);
    if (!t || !has_letters(&t->t) || !group_name_ok(queue_of(&t->t, 0).group) ||
        !are_valid(t, (struct places){c->queues, c->offsets, c->n_offsets}, c->n_queues)) {
        refuse(s, RC_INVALID_PARAMETER, "these dead letters do not exist");
        return;
    }
    uint32_t queues[PLACES_MAX];
    uint64_t offsets[PLACES_MAX];
    struct places p = {queues, offsets, 0};
    for (size_t i = 0; i < c->n_offsets; i++)
        if (!c->discards || state_letter_span(s, &t->t, c->queues[i], c->offsets[i]).state != LETTER_RESENT) {
            queues[p.count] = c->queues[i];
            offsets[p.count++] = c->offsets[i];
        }
    if (settle(s, &t->t, p, c->discards ? DISPOSITION_DISCARDED : DISPOSITION_RESENT))
        s->result.mask[0] = p.count; /* The front answers with this number. */
}

/* ---- the table's row ---- */

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct str name = rd_str(key, rd_left(key));
    uint32_t round = rd_le32(value);
    dl_index_t used_index = rd_le64(value);
    if (name.len <= NAME_HEAD_BYTES || name.len > NAME_HEAD_BYTES + GROUP_NAME_MAX || value->bad ||
        rd_left(value) % 8 != 0 || HASH_COUNT(s->replays) == REPLAYS_MAX)
        return ERR_DAMAGED;
    struct key whole = key_named(redeliveries_table.letter, name);
    struct replay_rec *r = add(s, &whole);
    r->used_index = used_index;
    r->replay = (struct replay){round, (uint32_t)(rd_left(value) / 8), mem_new(rd_left(value) / 8, 8)};
    for (uint32_t i = 0; i < r->replay.queue_count; i++)
        r->replay.next[i] = rd_le64(value);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = 0;
    for (const struct replay_rec *r = s->replays; r; r = r->hh.next) {
        uint64_t h = digest_bytes(digest_u64(DIGEST_SEED, r->used_index), r->key.bytes, r->key.len);
        for (uint32_t i = 0; i < r->replay.queue_count; i++)
            h = digest_u64(h, r->replay.next[i]);
        sum += digest_u64(h, r->replay.round);
    }
    return sum;
}

static void release(struct state *s)
{
    struct replay_rec *r, *next;
    HASH_ITER(hh, s->replays, r, next)
        free_record(s, r);
}

static void drop_topic(struct state *s, struct topic_rec *t)
{
    struct replay_rec *r, *next;
    HASH_ITER(hh, s->replays, r, next)
        if (get_be32(r->key.bytes + 1) == t->t.uid)
            drop(s, r);
}

static void drop_group(struct state *s, struct str group, bool)
{
    struct replay_rec *r, *next;
    HASH_ITER(hh, s->replays, r, next)
        if (str_eq(group, (struct str){(const char *)r->key.bytes + 1 + NAME_HEAD_BYTES,
                                       r->key.len - 1 - NAME_HEAD_BYTES}))
            drop(s, r);
}

const struct table redeliveries_table = {
    .letter = 'J',
    .name = "replays",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_REDELIVERY, LEVEL_OWED, COMMAND(redelivery), true, apply_redelivery},
                 {CMD_LETTERS_SETTLE, LEVEL_OWED, COMMAND(letters_settle), false, apply_settle}},
    .load = load,
    .digest = digest,
    .release = release,
    .drop_topic = drop_topic,
    .drop_group = drop_group,
};
