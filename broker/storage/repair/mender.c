/*
 * mender.c - see mender.h.
 *
 *   check --good--> next piece, or done
 *     ^   --bad---> ask --> write --+          nobody has it: put off
 *     +-----------------------------+
 */
#include "broker/storage/repair/mender.h"

#include "broker/pipeline/replica/damage.h"
#include "broker/state/scrub.h"
#include "broker/storage/repair/aid.h"
#include "common/base/mem.h"
#include "dledger/store/scrub.h"

#define SUSPECTS_MAX 32u
#define PUT_OFF_MS   1000u

struct suspect {
    enum damage_kind kind;
    struct dl_scrub walk;    /* DAMAGE_SEGMENT */
    struct block_name block; /* DAMAGE_QUEUE_INDEX */
    bool damaged;
};

struct mender {
    const struct front *f;
    struct damage *damage;
    struct suspect suspects[SUSPECTS_MAX]; /* the first is being worked on, or `next` is set for it */
    uint32_t count;
    uint32_t asked; /* so many of the members have had their turn for the damage at hand */
    struct timer next;
    bool stopped;
};

static void check(void *arg);
static void ask(struct mender *m);

/* ---- the queue ---- */

static struct suspect take_first(struct mender *m)
{
    struct suspect first = m->suspects[0];
    memmove(m->suspects, m->suspects + 1, --m->count * sizeof first);
    m->asked = 0;
    return first;
}

static void put_off(struct mender *m)
{
    struct suspect first = take_first(m);
    m->suspects[m->count++] = first;
    timer_start(&m->next, PUT_OFF_MS);
}

static void finish(struct mender *m, bool whole)
{
    struct suspect first = take_first(m);
    bool more = false;
    for (uint32_t i = 0; i < m->count; i++)
        more = more || (m->suspects[i].damaged && m->suspects[i].kind == first.kind);
    if (first.damaged && !more)
        damage_repaired(m->damage, first.kind,
                        whole ? "mended with another replica's copy" : "no longer kept");
    if (m->count > 0)
        timer_start(&m->next, 0);
}

static void add(struct mender *m, const struct suspect *suspect)
{
    if (m->stopped || !mender_has_room(m))
        return;
    for (const struct suspect *s = m->suspects; s < m->suspects + m->count; s++)
        if (s->kind == suspect->kind && s->walk.begin == suspect->walk.begin &&
            memcmp(&s->block, &suspect->block, sizeof s->block) == 0)
            return;
    m->suspects[m->count++] = *suspect;
    if (m->count == 1)
        timer_start(&m->next, 0);
}

/* ---- checking ---- */

static void note_damage(struct mender *m, struct suspect *s)
{
    struct err what = s->walk.err;
    if (s->kind == DAMAGE_QUEUE_INDEX)
        state_block_text(m->f->state, s->block, what.text, sizeof what.text);
    damage_found(m->damage, s->kind, what.text);
    s->damaged = true;
}

static void on_checked(void *arg, int err)
{
    struct mender *m = arg;
    struct suspect *s = &m->suspects[0];
    if (m->stopped)
        return;
    if (err == ERR_DAMAGED) {
        note_damage(m, s);
        ask(m);
    } else if (err == 0 && s->walk.pos < s->walk.end) {
        m->asked = 0;
        check(m);
    } else if (err == 0 || err == ERR_NOT_FOUND) {
        finish(m, err == 0);
    } else {
        put_off(m);
    }
}

static void on_block_checked(void *arg, int err, struct buf *block)
{
    (void)block;
    on_checked(arg, err);
}

static void check(void *arg)
{
    struct mender *m = arg;
    struct suspect *s = &m->suspects[0];
    int rc = s->kind == DAMAGE_SEGMENT
                 ? dl_scrub_check(m->f->store, &s->walk, on_checked, m)
                 : state_scrub_block(m->f->state, s->block, (struct str){0}, on_block_checked, m);
    if (rc != 0)
        on_checked(m, rc);
}

/* ---- mending ---- */

/* Read it back from the disk: a bad sector may take a write and still return wrong bytes. */
static void on_written(void *arg, int err)
{
    struct mender *m = arg;
    if (err != 0 || m->stopped)
        on_checked(m, err);
    else
        check(m);
}

static void on_copy(void *arg, int err, const uint8_t *data, uint32_t len)
{
    struct mender *m = arg;
    struct suspect *s = &m->suspects[0];
    struct str copy = {(const char *)data, len};
    if (m->stopped)
        return;
    if (err == 0)
        err = s->kind == DAMAGE_SEGMENT ? dl_scrub_mend(m->f->store, &s->walk, copy, on_written, m)
                                        : state_scrub_block(m->f->state, s->block, copy, on_block_checked, m);
    if (err != 0)
        ask(m);
}

static void ask(struct mender *m)
{
    const struct dl_transport *t = m->f->transport;
    const struct dl_members *members = m->f->members;
    const struct suspect *s = &m->suspects[0];
    struct dl_fetch fetch = {.what = DL_FETCH_RECORDS, .entry = s->walk.index};
    if (s->kind == DAMAGE_QUEUE_INDEX)
        fetch = (struct dl_fetch){.what = DL_FETCH_BLOCK,
                                  .entry = s->block.topic_uid,
                                  .file = s->block.queue_id,
                                  .offset = s->block.number};
    while (m->asked < members->count) {
        dl_peer_t peer = members->id[m->asked++];
        if (peer != m->f->self && t->fetch(t->impl, peer, &fetch, AID_ANSWER_MS, on_copy, m) == 0)
            return;
    }
    put_off(m);
}

/* ---- public ---- */

void mender_suspect_log(struct mender *m, dl_pos_t pos)
{
    struct suspect s = {.kind = DAMAGE_SEGMENT};
    if (m->stopped || !dl_scrub_begin(m->f->store, pos, &s.walk))
        return;
    s.walk.drop_cache = true;
    add(m, &s);
}

void mender_suspect_block(struct mender *m, struct block_name block)
{
    add(m, &(struct suspect){.kind = DAMAGE_QUEUE_INDEX, .block = block});
}

bool mender_has_room(const struct mender *m)
{
    return m->count < SUSPECTS_MAX;
}

struct mender *mender_new(const struct front *front, struct damage *damage)
{
    struct mender *m = mem_new(1, sizeof *m);
    m->f = front;
    m->damage = damage;
    timer_init(&m->next, front->loop, check, m);
    return m;
}

void mender_stop(struct mender *m)
{
    m->stopped = true;
    timer_release(&m->next);
}

void mender_free(struct mender *m)
{
    free(m);
}
