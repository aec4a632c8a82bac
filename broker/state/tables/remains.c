/*
 * remains.c - clears away what deleted topics have left: their memory, then their records.
 *
 * One piece is under way at a time. Between two of them the state thread does what else it is asked for, such as
 * reading index blocks for consumers.
 */
#include "broker/state/tables/remains.h"

#include <stdatomic.h>

#include "broker/state/internal.h"

/* What one piece may remove at most. Memory goes in small portions because whoever frees a lot of it at a time holds
 * up those who want some, and the loop always wants some. */
#define PIECE_TOPICS  64u
#define PIECE_RECORDS 5000u
#define PIECE_MEMORY  2000u /* queues and locks */

struct remains {
    uint32_t uid;
    dl_index_t deleted_at;   /* by this entry; the checkpoint must contain it before anything is removed */
    struct topic_rec *topic; /* what is left of its memory; NULL = nothing, or a piece has it */
    UT_hash_handle hh;       /* by uid; its list is in the order of deletion */
};

struct piece {
    struct job job;      /* first */
    struct state *state; /* loop thread only; gone when abandoned */
    atomic_bool abandoned;
    struct checkpoint *checkpoint;
    uint32_t topic_count, key_count;
    struct remains *of[PIECE_TOPICS];               /* loop thread only */
    struct topic_rec *topics[PIECE_TOPICS];         /* their memory */
    uint8_t keys[PIECE_TOPICS * TABLES_MAX][5];     /* beginnings of the keys to remove */
    struct str prefixes[PIECE_TOPICS * TABLES_MAX]; /* the same */
    uint32_t gone;                                  /* so many of the prefixes have no records left */
    int rc;
};

static void add(struct state *s, uint32_t uid, dl_index_t deleted_at, struct topic_rec *t)
{
    struct remains *r = mem_new(1, sizeof *r);
    r->uid = uid;
    r->deleted_at = deleted_at;
    r->topic = t;
    HASH_ADD(hh, s->remains, uid, sizeof r->uid, r);
}

bool remains_has(const struct state *s, uint32_t uid)
{
    struct remains *r;
    HASH_FIND(hh, s->remains, &uid, sizeof uid, r);
    return r != NULL;
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    uint32_t uid = rd_be32(key);
    if (key->bad || rd_left(key) > 0 || rd_left(value) > 0 || uid >= s->next_uid)
        return ERR_DAMAGED;
    add(s, uid, 0, NULL);
    return 0;
}

void remains_add(struct state *s, struct topic_rec *t)
{
    add(s, t->t.uid, s->place.index + 1, t);
    struct key key = key_of_topic(remains_table.letter, t->t.uid);
    delta_put(&s->delta, &key, NULL, 0);
}

bool remains_free(struct topic_rec *t, uint32_t *left)
{
    queues_free(t, left);
    locks_free(t, left);
    if (t->t.queue_count > 0 || t->locks)
        return false;
    free(t->queues);
    free(t->t.attributes);
    free(t);
    return true;
}

static void free_topics(struct piece *p, uint32_t left)
{
    for (uint32_t i = 0; i < p->topic_count; i++)
        if (p->topics[i] && remains_free(p->topics[i], &left))
            p->topics[i] = NULL;
}

static void piece_run(struct job *job)
{
    struct piece *p = (struct piece *)job;
    if (atomic_load(&p->abandoned))
        return;
    free_topics(p, PIECE_MEMORY);
    p->rc = p->checkpoint->remove(p->checkpoint->impl, p->prefixes, p->key_count, PIECE_RECORDS, &p->gone);
}

static void piece_done(struct job *job)
{
    struct piece *p = (struct piece *)job;
    if (p->rc && p->rc != ERR_NO_SPACE && p->rc != ERR_DAMAGED)
        fatal("checkpoint of the state: removing deleted topics: %s (%s)", err_text(p->rc), err_name(p->rc));
    if (atomic_load(&p->abandoned)) {
        free_topics(p, UINT32_MAX);
        free(p);
        return;
    }
    struct state *s = p->state;
    /* Of the disk: removing takes room, too. The next flush that succeeds tries again. */
    bool is_full = p->rc != 0;
    uint32_t gone = is_full ? 0 : p->gone / (p->key_count / p->topic_count);
    for (uint32_t i = 0; i < p->topic_count; i++) {
        p->of[i]->topic = p->topics[i];
        if (i >= gone || p->topics[i])
            continue;
        HASH_DELETE(hh, s->remains, p->of[i]);
        free(p->of[i]);
    }
    free(p);
    s->clearing = NULL;
    if (!is_full)
        remains_clear(s);
}

size_t remains_letters(const struct state *s, uint8_t letters[TABLES_MAX])
{
    size_t tables = 0, count = 0;
    while (s->tables[tables])
        tables++;
    while (tables-- > 0)
        if (s->tables[tables]->numbers[0])
            letters[count++] = (uint8_t)s->tables[tables]->letter;
    return count;
}

/* The record "x" of the topic comes last: as long as it is there, what else is left is known to be dead. */
static void piece_add(struct piece *p, struct remains *r)
{
    uint8_t letters[TABLES_MAX];
    size_t count = remains_letters(p->state, letters);
    ENSURE(letters[count - 1] == remains_table.letter);
    p->of[p->topic_count] = r;
    p->topics[p->topic_count++] = r->topic;
    r->topic = NULL;
    for (size_t i = 0; i < count; i++) {
        struct key key = key_of_topic(letters[i], r->uid);
        ENSURE(key.len == sizeof p->keys[0]);
        memcpy(p->keys[p->key_count], key.bytes, key.len);
        p->prefixes[p->key_count] = (struct str){(const char *)p->keys[p->key_count], key.len};
        p->key_count++;
    }
}

void remains_clear(struct state *s)
{
    if (!s->worker || s->clearing || !s->remains || s->remains->deleted_at > s->checkpointed)
        return;
    struct piece *p = mem_new(1, sizeof *p);
    p->job.run = piece_run;
    p->job.done = piece_done;
    p->state = s;
    p->checkpoint = s->checkpoint;
    for (struct remains *r = s->remains; r && p->topic_count < PIECE_TOPICS; r = r->hh.next)
        if (r->deleted_at <= s->checkpointed)
            piece_add(p, r);
    s->clearing = p;
    int rc = worker_submit(s->worker, &p->job);
    ENSURE(rc == 0);
}

static void release(struct state *s)
{
    struct remains *r, *next;
    uint32_t all = UINT32_MAX;
    if (s->clearing)
        atomic_store(&s->clearing->abandoned, true);
    HASH_ITER(hh, s->remains, r, next) {
        HASH_DELETE(hh, s->remains, r);
        if (r->topic)
            remains_free(r->topic, &all);
        free(r);
    }
}

const struct table remains_table = {
    .letter = 'x',
    .name = "deleted topics",
    .numbers = "4",
    .load = load,
    .release = release,
};
