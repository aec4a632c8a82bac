/* readers.c - changes, stores and loads the known readers; see readers.h. A row goes with its topic and its group. */
#include "broker/state/readers/readers.h"

#include <sys/param.h>
#include <utlist.h>

#include "broker/state/internal.h"
#include "broker/state/light/light.h"
#include "broker/state/readers/claim_marks.h"
#include "broker/state/tables/given_up.h"

#define RECORD_MAX (8 + 4 + 4 + READER_KEY_MAX + 8 + 8 + 8 + 1 + 8 * READER_QUEUES_MAX)
#define HAS_START \
    0x80000000u /* It is set in the length of a record's id if the fields of a start follow that. */

typedef Ledgermq__Command__ReaderChange change_command;

/* ---- keys ---- */

static bool put_name(struct wr *w, struct str name, size_t max)
{
    if (name.len > max || (name.len > 0 && memchr(name.p, '\0', name.len)))
        return false;
    if (name.len > 0)
        wr_bytes(w, name.p, name.len);
    wr_u8(w, 0);
    return true;
}

uint32_t reader_key(const struct reader_id *id, uint8_t key[READER_KEY_MAX])
{
    struct wr w = wr_of(key, READER_KEY_MAX);
    wr_le32(&w, id->topic_uid);
    bool fits = put_name(&w, id->light_queue, TOPIC_NAME_MAX) && put_name(&w, id->group, GROUP_NAME_MAX) &&
                put_name(&w, id->client, CLIENT_ID_MAX);
    return fits ? (uint32_t)(w.p - key) : 0;
}

struct reader_id reader_id_of_key(const uint8_t *key)
{
    struct reader_id id = {.topic_uid = get_le32(key), .light_queue = str_of((const char *)key + 4)};
    id.group = str_of(id.light_queue.p + id.light_queue.len + 1);
    id.client = str_of(id.group.p + id.group.len + 1);
    return id;
}

/* ---- how many rows name each light queue ---- */

struct light_reader_count {
    uint64_t name_hash;
    uint32_t rows;
    UT_hash_handle hh;
};

static struct light_reader_count *find_count(const struct state *s, uint64_t name_hash)
{
    struct light_reader_count *c;
    HASH_FIND(hh, s->readers.light_counts, &name_hash, sizeof name_hash, c);
    return c;
}

static uint64_t hash_light_name(uint32_t topic_uid, struct str name)
{
    return digest_bytes(digest_u64(DIGEST_SEED, topic_uid), name.p, name.len);
}

static void count_light_reader(struct state *s, const struct reader_id *id, int change)
{
    if (id->light_queue.len == 0)
        return;
    uint64_t name_hash = hash_light_name(id->topic_uid, id->light_queue);
    struct light_reader_count *c = find_count(s, name_hash);
    if (!c) {
        c = mem_new(1, sizeof *c);
        c->name_hash = name_hash;
        HASH_ADD(hh, s->readers.light_counts, name_hash, sizeof name_hash, c);
    }
    c->rows += (uint32_t)change;
    if (c->rows == 0) {
        HASH_DEL(s->readers.light_counts, c);
        free(c);
    }
}

bool state_light_queue_has_readers(const struct state *s, uint32_t topic_uid, struct str name)
{
    return find_count(s, hash_light_name(topic_uid, name)) != NULL;
}

/* ---- rows ---- */

static struct known_reader *find(const struct state *s, const struct reader_id *id)
{
    uint8_t key[READER_KEY_MAX];
    uint32_t len = s->readers.rows ? reader_key(id, key) : 0;
    struct known_reader *r = NULL;
    if (len > 0)
        HASH_FIND(hh, s->readers.rows, key, len, r);
    return r;
}

static struct reader_id group_id(const struct reader_id *id)
{
    return (struct reader_id){id->topic_uid, id->light_queue, id->group, STR("")};
}

/* Returns the row of a member's group; NULL if there is none, or `id` names a group itself. */
static struct known_reader *find_group_of(const struct state *s, const struct reader_id *id)
{
    struct reader_id group = group_id(id);
    return id->client.len > 0 ? find(s, &group) : NULL;
}

static bool is_valid(const struct state *s, const struct reader_id *id)
{
    uint8_t key[READER_KEY_MAX];
    bool is_light = id->light_queue.len > 0;
    bool is_mark = id->group.len == 0 && id->client.len == 0;
    return reader_key(id, key) > 0 && (is_mark || light_group_is_known(s, id->topic_uid, id->group)) &&
           !(is_light && id->client.len > 0) &&
           (id->topic_uid != 0 ? topics_find_uid(s, id->topic_uid) != NULL : is_light);
}

/* The id is valid and new, and a member's group has its row. */
static struct known_reader *add(struct state *s, const struct reader_id *id, uint64_t number)
{
    uint8_t key[READER_KEY_MAX];
    uint32_t len = reader_key(id, key);
    struct known_reader *r = mem_new(1, sizeof *r + len), *group = find_group_of(s, id);
    memcpy(r->key, key, len);
    r->id = reader_id_of_key(r->key);
    r->number = number;
    r->first_queues = id->topic_uid != 0 ? topics_find_uid(s, id->topic_uid)->t.read_queues : 0;
    HASH_ADD_KEYPTR(hh, s->readers.rows, r->key, len, r);
    count_light_reader(s, &r->id, 1);
    if (group)
        DL_APPEND(group->members, r);
    return r;
}

static void free_row(struct state *s, struct known_reader *r)
{
    walks_leave(&s->walks, r);
    HASH_DELETE(hh, s->readers.rows, r);
    count_light_reader(s, &r->id, -1);
    s->readers.mark_count -= r->mark_count;
    free(r->marks);
    free(r);
}

static void delete_row(struct state *s, struct known_reader *r)
{
    struct key key = key_of_position(readers_table.letter, r->number);
    delta_delete(&s->delta, &key);
    free_row(s, r);
}

/* Writes the row's record, and returns its length. */
static size_t encode(const struct known_reader *r, uint8_t fields[RECORD_MAX])
{
    struct wr w = wr_of(fields, RECORD_MAX);
    wr_le64(&w, r->seen_ms);
    wr_le32(&w, r->first_queues);
    bool has_start = r->subscribed_ms != 0 || r->earlier_ms != 0 || r->is_shared;
    wr_le32(&w, r->hh.keylen | (has_start ? HAS_START : 0));
    wr_bytes(&w, r->key, r->hh.keylen);
    if (has_start) {
        wr_le64(&w, r->subscribed_ms);
        wr_le64(&w, r->earlier_ms);
        wr_le64(&w, r->old_end);
        wr_u8(&w, r->is_shared);
    }
    for (uint32_t i = 0; i < r->mark_count; i++)
        wr_le64(&w, r->marks[i]);
    return (size_t)(w.p - fields);
}

static void renew(struct state *s, struct known_reader *r, uint64_t seen_ms)
{
    uint8_t fields[RECORD_MAX];
    r->seen_ms = seen_ms;
    struct key key = key_of_position(readers_table.letter, r->number);
    delta_put(&s->delta, &key, fields, encode(r, fields));
}

/* A member whose marks do not fit keeps those that it has, and so holds more of the log. */
static void grow_marks(struct state *s, struct known_reader *r, size_t count)
{
    if (count <= r->mark_count || count > READER_QUEUES_MAX ||
        s->readers.mark_count + (count - r->mark_count) > READER_OFFSETS_MAX)
        return;
    r->marks = mem_resize(r->marks, count, sizeof *r->marks);
    memset(r->marks + r->mark_count, 0, (count - r->mark_count) * sizeof *r->marks);
    s->readers.mark_count += (uint32_t)count - r->mark_count;
    r->mark_count = (uint32_t)count;
}

/* ---- the command ---- */

static void note_start(const struct state *s, struct known_reader *r, const change_command *change,
                       bool is_new)
{
    if (s->level < LEVEL_OWED || change->time_ms == 0)
        return;
    if (change->action == READER_EARLIER) {
        r->old_end = r->earlier_ms != 0 ? MIN(r->old_end, change->old_end) : change->old_end;
        r->earlier_ms = r->earlier_ms != 0 ? MIN(r->earlier_ms, change->time_ms) : change->time_ms;
    } else if (is_new) {
        r->subscribed_ms = change->time_ms;
    }
}

/* New rows get `number` and the next one. */
static void put(struct state *s, const struct reader_id *id, const change_command *change, uint64_t seen_ms,
                uint64_t number)
{
    struct reader_id of_group = group_id(id);
    struct known_reader *group = find(s, &of_group), *row = find(s, id);
    bool is_member = id->client.len > 0;
    if (HASH_COUNT(s->readers.rows) + (group ? 0 : 1) + (is_member && !row ? 1 : 0) > READER_ROWS_MAX) {
        refuse(s, RC_SYSTEM_ERROR, "%u readers are known, and no more fit", READER_ROWS_MAX);
        return;
    }
    bool is_new = !row;
    group = group ? group : add(s, &of_group, number);
    if (!is_member)
        note_start(s, group, change, is_new);
    renew(s, group, seen_ms);
    if (!is_member)
        return;
    row = row ? row : add(s, id, number + 1);
    note_start(s, row, change, is_new);
    if (change->action == READER_INTRODUCED)
        row->first_queues = 0;
    grow_marks(s, row, change->n_marks);
    for (uint32_t i = 0; i < MIN(row->mark_count, change->n_marks); i++)
        if (change->marks[i] > 0)
            row->marks[i] = change->marks[i];
    renew(s, row, seen_ms);
}

static void drop(struct state *s, struct known_reader *r)
{
    struct known_reader *group = find_group_of(s, &r->id);
    if (group) {
        DL_DELETE(group->members, r);
        delete_row(s, r);
        if (!group->members)
            delete_row(s, group);
        return;
    }
    for (struct known_reader *member = r->members, *next; member; member = next) {
        next = member->next;
        delete_row(s, member);
    }
    delete_row(s, r);
}

/* Deletes the rows of a topic or of a group; 0 and an empty name match all. */
static void drop_matching(struct state *s, uint32_t topic_uid, struct str group)
{
    for (struct known_reader *r = s->readers.rows, *next; r; r = next) {
        next = r->hh.next;
        if ((topic_uid == 0 || r->id.topic_uid == topic_uid) &&
            (group.len == 0 || str_eq(r->id.group, group)))
            delete_row(s, r); /* A group and its members match alike. */
    }
}

/* Drops the row. If its group's row goes too, a release mark takes that row's number. */
static void release_row(struct state *s, struct known_reader *r, bool is_wildcard, dl_pos_t position)
{
    uint8_t key[READER_KEY_MAX];
    struct reader_id id = group_id(&r->id);
    ENSURE(reader_key(&id, key) > 0);
    id = reader_id_of_key(key);
    uint64_t number = find(s, &id)->number;
    drop(s, r);
    bool names_all = str_is(id.light_queue, READER_ALL_LITE_TOPICS);
    if (id.topic_uid == 0 || find(s, &id) || (names_all && !is_wildcard))
        return;
    /* To give up a reader of dead letters is not to give up the dead letters. */
    if (s->level >= LEVEL_OWED && topic_is_kept_for_operator(state_topic_by_uid(s, id.topic_uid)))
        return;
    struct reader_id of_mark = {id.topic_uid, names_all ? STR("") : id.light_queue, STR(""), STR("")};
    struct known_reader *mark = find(s, &of_mark);
    renew(s, mark ? mark : add(s, &of_mark, number), position);
}

/* A group with offsets and no row begins a queue without an offset at its first message (reader_start.h). So before the
 * row goes, such queues get their ends as offsets. */
static void skip_unstarted_queues(struct state *s, const struct reader_id *id)
{
    struct topic_rec *t = s->level >= LEVEL_OWED ? topics_find_uid(s, id->topic_uid) : NULL;
    if (!t || !state_has_offsets(s, id->group, &t->t))
        return;
    uint64_t offset;
    for (uint32_t queue_id = 0; queue_id < t->t.read_queues; queue_id++)
        if (state_offset(s, id->group, str_of(t->t.name), queue_id, &offset) != 0)
            (void)offset_follow(s, t, id->group, queue_id, t->queues[queue_id].max);
}

static void release_topic(struct state *s, const struct reader_id *id, bool is_wildcard, dl_pos_t position)
{
    /* Release the topic's own row first, so that the mark gets the same number on every replica. */
    struct known_reader *own = find(s, &(struct reader_id){id->topic_uid, STR(""), id->group, STR("")});
    if (own) {
        skip_unstarted_queues(s, id);
        release_row(s, own, false, position);
    }
    for (struct known_reader *r = s->readers.rows, *next; r; r = next) {
        next = r->hh.next;
        if (r->id.topic_uid == id->topic_uid && str_eq(r->id.group, id->group))
            release_row(s, r, is_wildcard, position);
    }
}

static void release_kept(struct state *s, uint32_t topic_uid, uint64_t number, dl_pos_t position)
{
    struct reader_id id = {topic_uid, STR(""), STR(""), STR("")};
    if (!is_valid(s, &id))
        return;
    struct known_reader *mark = find(s, &id);
    if (!mark && HASH_COUNT(s->readers.rows) >= READER_ROWS_MAX) {
        refuse(s, RC_SYSTEM_ERROR, "%u readers are known, and no more fit", READER_ROWS_MAX);
        return;
    }
    renew(s, mark ? mark : add(s, &id, number), position);
    if (state_topic_by_uid(s, topic_uid) == state_topic(s, STR(TOPIC_GIVEN_UP)))
        given_up_record_release(s);
}

static void change_start(struct state *s, const struct reader_id *id, const change_command *change,
                         uint64_t seen_ms, uint64_t number)
{
    if (id->group.len == 0 || !is_valid(s, id))
        return;
    struct known_reader *row = find(s, id);
    if (change->action == READER_EARLIER) {
        put(s, id, change, seen_ms, number);
    } else if (row) {
        row->is_shared = true;
        renew(s, row, row->seen_ms);
    }
}

/* A change for a topic or group that has been deleted meanwhile is ignored. */
static void apply_changes(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__ReadersChange *cmd = (const Ledgermq__Command__ReadersChange *)msg;
    for (size_t i = 0; i < cmd->n_changes; i++) {
        const change_command *change = cmd->changes[i];
        struct reader_id id = {change->topic_uid, str_of(change->light_queue), str_of(change->group),
                               str_of(change->client)};
        if (s->level >= LEVEL_OWED) {
            claim_marks_apply(s, change, cmd->seen_ms);
            if (change->action == READER_RELEASE_KEPT)
                release_kept(s, id.topic_uid, e->body_pos + 2 * i, e->body_pos);
            if (change->action == READER_EARLIER || change->action == READER_SHARED)
                change_start(s, &id, change, cmd->seen_ms, e->body_pos + 2 * i);
            if (change->action >= READER_RELEASE_KEPT)
                continue;
        }
        if (!is_valid(s, &id))
            continue;
        struct known_reader *row = find(s, &id);
        if (id.group.len == 0) { /* A release mark goes only after its messages. */
            if (row && row->released_before <= state_log_begin(s))
                drop(s, row);
            continue;
        }
        /* Each change has two bytes or more, so no number is used twice. */
        if (change->action == READER_SEEN ||
            (change->action == READER_INTRODUCED && s->level >= LEVEL_CATALOGUE))
            put(s, &id, change, cmd->seen_ms, e->body_pos + 2 * i);
        else if (change->action == READER_RELEASE_TOPIC || change->action == READER_RELEASE_WILDCARD)
            release_topic(s, &id, change->action == READER_RELEASE_WILDCARD, e->body_pos);
        else if (row && change->action == READER_RELEASE)
            release_row(s, row, false, e->body_pos);
        else if (row)
            drop(s, row);
    }
}

/* ---- the table ---- */

static void drop_topic(struct state *s, struct topic_rec *t)
{
    drop_matching(s, t->t.uid, STR(""));
}

static void drop_group(struct state *s, struct str group, bool clean_offsets)
{
    (void)clean_offsets;
    if (group.len > 0)
        drop_matching(s, 0, group);
}

static void skip_for_member(struct state *s, struct known_reader *member, const struct group_reset *reset)
{
    for (size_t i = 0; i < reset->count; i++) {
        const Ledgermq__Command__OffsetReset *q = reset->queues[i];
        if (q->offset <= 0)
            continue;
        grow_marks(s, member, q->queue_id + 1);
        if (q->queue_id < member->mark_count)
            member->marks[q->queue_id] = MAX(member->marks[q->queue_id], (uint64_t)q->offset + 1);
    }
    renew(s, member, member->seen_ms);
}

/* A reset gives up what it skips, also for the broadcasting members that are stopped and do not hear of it. */
static void reset_group(struct state *s, const struct group_reset *reset)
{
    struct reader_id id = {reset->topic_uid, STR(""), reset->group, STR("")};
    struct known_reader *group = s->level >= LEVEL_OWED ? find(s, &id) : NULL;
    for (struct known_reader *member = group ? group->members : NULL; member; member = member->next)
        skip_for_member(s, member, reset);
}

static bool is_key(struct str key)
{
    uint32_t ends = 0;
    for (size_t i = 4; i < key.len; i++)
        ends += key.p[i] == '\0';
    return ends == 3 && key.p[key.len - 1] == '\0';
}

/* Records come in the order of their numbers, so a group precedes its members. */
static int load(struct state *s, struct rd *key, struct rd *value)
{
    uint64_t number = rd_be64(key), seen_ms = rd_le64(value);
    uint32_t first_queues = rd_le32(value), length = rd_le32(value);
    struct str names = rd_str(value, length & ~HAS_START);
    if (key->bad || rd_left(key) > 0 || value->bad || !is_key(names))
        return ERR_DAMAGED;
    struct reader_id id = reader_id_of_key((const uint8_t *)names.p);
    if (!is_valid(s, &id) || find(s, &id) || (id.client.len > 0 && !find_group_of(s, &id)))
        return ERR_DAMAGED;
    struct known_reader *r = add(s, &id, number);
    r->seen_ms = seen_ms;
    r->first_queues = first_queues;
    if (length & HAS_START) {
        r->subscribed_ms = rd_le64(value);
        r->earlier_ms = rd_le64(value);
        r->old_end = rd_le64(value);
        r->is_shared = rd_u8(value) != 0;
    }
    grow_marks(s, r, rd_left(value) / 8);
    for (uint32_t i = 0; i < r->mark_count; i++)
        r->marks[i] = rd_le64(value);
    return value->bad || rd_left(value) > 0 ? ERR_DAMAGED : 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = 0;
    uint8_t fields[RECORD_MAX];
    for (const struct known_reader *r = s->readers.rows; r; r = r->hh.next)
        sum += digest_bytes(digest_u64(DIGEST_SEED, r->number), fields, encode(r, fields));
    return sum;
}

static void release(struct state *s)
{
    while (s->readers.rows)
        free_row(s, s->readers.rows); /* NOLINT(clang-analyzer-unix.Malloc): HASH_DELETE moves the head. */
}

const struct table readers_table = {
    .letter = 'R',
    .name = "readers",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_READERS_CHANGE, LEVEL_READERS, COMMAND(readers_change), false, apply_changes}},
    .load = load,
    .digest = digest,
    .release = release,
    .drop_topic = drop_topic,
    .drop_group = drop_group,
    .reset_group = reset_group,
};

/* ---- reading ---- */

const struct known_reader *state_reader(const struct state *s, const struct reader_id *id)
{
    return find(s, id);
}

dl_pos_t state_released_before(const struct state *s, uint32_t topic_uid, struct str lite_topic)
{
    const struct known_reader *whole = find(s, &(struct reader_id){topic_uid, STR(""), STR(""), STR("")});
    const struct known_reader *own = find(s, &(struct reader_id){topic_uid, lite_topic, STR(""), STR("")});
    return MAX(whole ? whole->released_before : 0, own ? own->released_before : 0);
}

bool topic_is_kept_for_operator(const struct topic *t)
{
    return str_starts(str_of(t->name), DLQ_PREFIX) || str_is(str_of(t->name), TOPIC_GIVEN_UP);
}

uint32_t state_reader_count(const struct state *s)
{
    return HASH_COUNT(s->readers.rows);
}

void state_walk_readers(struct state *s, struct walk *w)
{
    walk_begin(&s->walks, w, s->readers.rows, offsetof(struct known_reader, hh.next));
}
