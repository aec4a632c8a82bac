/*
 * locks.c - which client of a group may consume a queue in order (LOCK_BATCH_MQ, UNLOCK_BATCH_MQ).
 *
 * RocketMQ keeps these locks in the memory of the master: after a failover two consumers work on a queue until one of
 * them notices. Here they are replicated, so the new leader knows the owners.
 *
 * A lock is granted when it is free, when the same client holds it (that renews it), and when it has expired by the
 * state's clock (meta.c). Deleting a group leaves the locks that it holds to expire, as in RocketMQ.
 *
 * A lock that has expired or was released shows that the group consumes the topic in order, which routes, resizes,
 * retirements and spools must know also while it is offline. It stays until the group is deleted, or its room is
 * needed.
 */
#include "broker/state/base/orderly.h"
#include "broker/state/internal.h"

#define SWEEP_MS 10000u /* expired locks are looked for at most once in so long, by the state's clock */
#define RELEASED 0u     /* the expires_ms of a lock that its client has unlocked */

/* In the table of its topic, so that they go with it at once. */
struct lock {
    char *client_id;
    uint64_t expires_ms; /* by the state's clock */
    UT_hash_handle hh;
    struct key key; /* that of its checkpoint record */
};

static struct lock *locks_find(const struct topic_rec *t, const struct key *key)
{
    struct lock *l;
    HASH_FIND(hh, t->locks, key->bytes, key->len, l);
    return l;
}

static struct lock *lock_add(struct state *s, struct topic_rec *t, const struct key *key)
{
    struct lock *l = mem_new(1, sizeof *l);
    l->key = *key;
    HASH_ADD_KEYPTR(hh, t->locks, l->key.bytes, l->key.len, l);
    s->lock_count++;
    orderly_track(s, t);
    return l;
}

static void lock_drop(struct state *s, struct topic_rec *t, struct lock *l)
{
    delta_delete(&s->delta, &l->key);
    HASH_DELETE(hh, t->locks, l);
    s->lock_count--;
    free(l->client_id);
    free(l);
}

static void lock_set(struct state *s, struct lock *l, struct str client, uint64_t expires_ms)
{
    if (!l->client_id || !str_is(client, l->client_id)) {
        free(l->client_id);
        l->client_id = mem_new(client.len + 1, 1);
        memcpy(l->client_id, client.p, client.len);
    }
    l->expires_ms = expires_ms;
    if (expires_ms < s->locks_expire_ms)
        s->locks_expire_ms = expires_ms;
}

/* Fields little-endian: expires_ms u64; client id. */
static void lock_put(struct state *s, const struct lock *l)
{
    uint8_t fields[8 + CLIENT_ID_MAX];
    struct wr w = wr_of(fields, sizeof fields);
    wr_le64(&w, l->expires_ms);
    wr_bytes(&w, l->client_id, strlen(l->client_id));
    ENSURE(!w.full);
    delta_put(&s->delta, &l->key, fields, (size_t)(w.p - fields));
}

/* Make room for new locks when the table is full: drop all that had expired when the current period of SWEEP_MS began.
 * Why not those that have expired by now? Then each command could find another one, and walk the whole table for it.
 * Why all of them? The order of a hash table differs between replicas, so "the first expired one" would differ, too. */
static void drop_expired(struct state *s)
{
    uint64_t begin_ms = s->clock_ms - s->clock_ms % SWEEP_MS;
    if (begin_ms <= s->locks_expire_ms)
        return;
    s->locks_expire_ms = UINT64_MAX;
    for (struct topic_rec *t = s->topics_by_uid; t; t = t->by_uid.next) {
        struct lock *l, *next;
        HASH_ITER(hh, t->locks, l, next) {
            if (l->expires_ms < begin_ms)
                lock_drop(s, t, l);
            else if (l->expires_ms < s->locks_expire_ms)
                s->locks_expire_ms = l->expires_ms;
        }
    }
}

/* Refuse an impossible group, client or number of queues: false. */
static bool command_valid(struct state *s, const char *group, const char *client, size_t queues)
{
    if (!group_name_ok(str_of(group)))
        refuse(s, RC_INVALID_PARAMETER, "queue lock: %s", GROUP_NAME_RULE);
    else if (*client == '\0' || strlen(client) > CLIENT_ID_MAX)
        refuse(s, RC_INVALID_PARAMETER, "queue lock: client id must have 1 to %u bytes", CLIENT_ID_MAX);
    else if (queues > QUEUES_PER_COMMAND)
        refuse(s, RC_INVALID_PARAMETER, "queue lock: %zu queues, at most %u at a time", queues,
               QUEUES_PER_COMMAND);
    return s->result.code == 0;
}

/* The key of the group's lock on a queue; false when there is no such queue. */
static bool lock_key(const struct state *s, const Ledgermq__Command__QueueRef *ref, struct str group,
                     struct topic_rec **t, struct key *key)
{
    if (!queue_find(s, str_of(ref->topic), ref->queue_id, t))
        return false;
    *key = key_of_group(locks_table.letter, (*t)->t.uid, ref->queue_id, group);
    return true;
}

bool lock_grant(struct state *s, const Ledgermq__Command__QueuesLock *cmd,
                const Ledgermq__Command__QueueRef *ref)
{
    struct topic_rec *t;
    struct key key;
    struct str client = str_of(cmd->client_id);
    if (!lock_key(s, ref, str_of(cmd->group), &t, &key) || static_is_sealed(&t->t, ref->queue_id))
        return false;
    struct lock *l = locks_find(t, &key);
    if (l && !str_is(client, l->client_id) && l->expires_ms >= s->clock_ms)
        return false;
    if (!l && s->lock_count >= s->limits->locks)
        drop_expired(s);
    if (!l && s->lock_count >= s->limits->locks)
        return false;
    orderly_note_use(s, &t->t);
    if (!l)
        l = lock_add(s, t, &key);
    lock_set(s, l, client,
             cmd->expire_ms < UINT64_MAX - s->clock_ms ? s->clock_ms + cmd->expire_ms : UINT64_MAX);
    lock_put(s, l);
    return true;
}

static void apply_lock(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__QueuesLock *cmd = (const Ledgermq__Command__QueuesLock *)msg;
    if (!command_valid(s, cmd->group, cmd->client_id, cmd->n_queues))
        return;
    for (size_t i = 0; i < cmd->n_queues; i++)
        if (lock_grant(s, cmd, cmd->queues[i]))
            s->result.mask[i / 64] |= UINT64_C(1) << (i % 64);
}

/* A released lock makes the next sweep due at once. So that sweeps stay rare, a table over half full adds none. */
static void lock_release(struct state *s, struct topic_rec *t, struct lock *l)
{
    if (s->level < LEVEL_IDENTITY || s->lock_count > s->limits->locks / 2 || s->clock_ms == 0) {
        lock_drop(s, t, l);
        return;
    }
    lock_set(s, l, str_of(l->client_id), RELEASED);
    lock_put(s, l);
}

static void apply_unlock(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__QueuesUnlock *cmd = (const Ledgermq__Command__QueuesUnlock *)msg;
    if (!command_valid(s, cmd->group, cmd->client_id, cmd->n_queues))
        return;
    for (size_t i = 0; i < cmd->n_queues; i++) {
        struct topic_rec *t;
        struct key key;
        if (!lock_key(s, cmd->queues[i], str_of(cmd->group), &t, &key))
            continue;
        struct lock *l = locks_find(t, &key);
        if (l && str_is(str_of(cmd->client_id), l->client_id))
            lock_release(s, t, l);
    }
}

void locks_drop_queue(struct state *s, struct topic_rec *t, uint32_t queue_id)
{
    struct key prefix = key_of_queue(locks_table.letter, t->t.uid, queue_id);
    struct lock *l, *next;
    HASH_ITER(hh, t->locks, l, next) {
        if (memcmp(l->key.bytes, prefix.bytes, prefix.len) == 0)
            lock_drop(s, t, l);
    }
}

static void drop_group(struct state *s, struct str group, bool clean_offsets)
{
    (void)clean_offsets;
    if (s->level < LEVEL_IDENTITY)
        return;
    for (struct topic_rec *t = s->orderly_topics; t; t = t->orderly_next) {
        for (uint32_t id = 0; t->locks && id < t->t.queue_count; id++) {
            struct key key = key_of_group(locks_table.letter, t->t.uid, id, group);
            struct lock *l = locks_find(t, &key);
            if (l && l->expires_ms < s->clock_ms)
                lock_drop(s, t, l);
        }
    }
}

static void drop_topic(struct state *s, struct topic_rec *t)
{
    s->lock_count -= HASH_COUNT(t->locks); /* their memory goes with the topic's */
}

void locks_free(struct topic_rec *t, uint32_t *left)
{
    for (; *left > 0 && t->locks; --*left) {
        struct lock *l = t->locks;
        HASH_DELETE(hh, t->locks, l);
        free(l->client_id);
        free(l);
    }
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct topic_rec *t = topics_find_uid(s, rd_be32(key));
    uint32_t queue_id = rd_be16(key);
    struct str group = rd_str(key, rd_left(key));
    uint64_t expires_ms = rd_le64(value);
    struct str client = rd_str(value, rd_left(value));
    if (!t || queue_id >= t->t.queue_count || !group_name_ok(group) || value->bad || client.len == 0 ||
        client.len > CLIENT_ID_MAX)
        return ERR_DAMAGED;
    struct key k = key_of_group(locks_table.letter, t->t.uid, queue_id, group);
    lock_set(s, lock_add(s, t, &k), client, expires_ms);
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = s->lock_count;
    for (const struct topic_rec *t = s->topics_by_uid; t; t = t->by_uid.next) {
        for (const struct lock *l = t->locks; l; l = l->hh.next) {
            uint64_t h = digest_bytes(DIGEST_SEED, l->key.bytes, l->key.len);
            h = digest_bytes(h, l->client_id, strlen(l->client_id));
            sum += digest_u64(h, l->expires_ms);
        }
    }
    return sum;
}

const struct table locks_table = {
    .letter = 'l',
    .name = "queue locks",
    .commands = {{CMD_QUEUES_LOCK, 1, COMMAND(queues_lock), false, apply_lock},
                 {CMD_QUEUES_UNLOCK, 1, COMMAND(queues_unlock), false, apply_unlock}},
    .numbers = "42",
    .load = load,
    .digest = digest,
    .drop_topic = drop_topic,
    .drop_group = drop_group,
};

/* ---- reading ---- */

static const char *holder(const struct state *s, const struct topic_rec *t, uint32_t queue_id,
                          struct str group)
{
    struct key key = key_of_group(locks_table.letter, t->t.uid, queue_id, group);
    const struct lock *l = locks_find(t, &key);
    return l && l->expires_ms >= s->clock_ms ? l->client_id : NULL;
}

const char *state_lock_holder(const struct state *s, struct str topic, uint32_t queue_id, struct str group)
{
    const struct topic_rec *t = topics_find(s, topic);
    return t && t->locks ? holder(s, t, queue_id, group) : NULL;
}

void state_visit_locks(const struct state *s, const struct topic *t, lock_visit_fn visit, void *arg)
{
    for (const struct lock *l = topics_find_uid(s, t->uid)->locks; l; l = l->hh.next) {
        struct rd key = rd_of(l->key.bytes, l->key.len);
        (void)rd_str(&key, 1 + sizeof t->uid);
        uint32_t queue_id = rd_be16(&key);
        if (l->expires_ms >= s->clock_ms)
            visit(arg, queue_id, rd_str(&key, rd_left(&key)), l->client_id);
    }
}

static const struct lock *last_lock(const struct state *s, struct str topic, uint32_t queue_id,
                                    struct str group)
{
    const struct topic_rec *t = topics_find(s, topic);
    if (!t)
        return NULL;
    struct key key = key_of_group(locks_table.letter, t->t.uid, queue_id, group);
    return locks_find(t, &key);
}

bool state_was_locked(const struct state *s, struct str topic, uint32_t queue_id, struct str group)
{
    const struct lock *l = last_lock(s, topic, queue_id, group);
    return l && l->expires_ms != RELEASED;
}

bool state_was_ever_locked(const struct state *s, struct str topic, uint32_t queue_id, struct str group)
{
    return last_lock(s, topic, queue_id, group) != NULL;
}

bool state_locked(const struct state *s, struct str topic, struct str group)
{
    const struct topic_rec *t = topics_find(s, topic);
    for (uint32_t queue = 0; t && t->locks && queue < t->t.queue_count; queue++) {
        if (holder(s, t, queue, group))
            return true;
    }
    return false;
}
