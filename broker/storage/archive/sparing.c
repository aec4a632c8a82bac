/* sparing.c - compares each topic's expired object with what the topic owes; see sparing.h. */
#include "broker/storage/archive/sparing.h"

#include <sys/param.h>

#include "broker/storage/retention/index/offset_loader.h"
#include "broker/storage/retention/owed.h"
#include "broker/storage/retention/unread.h"
#include "common/base/mem.h"

#define STEPS_PER_PIECE 64u

struct sparing {
    const struct front *f;
    void (*done)(void *arg);
    void *arg;
    struct unread_survey *survey;
    struct owed owed;
    struct census *census;
    struct piecework work;
    struct offset_loader loader;
    uint32_t index, queue_id; /* in the census's topics, and in that topic */
};

/* Returns NULL unless the topic has an object that expires by the broker's settings. */
static const struct topic *topic_to_check(const struct sparing *s, const struct live_topic *live)
{
    const struct topic *t =
        live->expired.to != 0 ? state_topic_by_uid(s->f->state, (uint32_t)live->uid) : NULL;
    return t && !expiry_has_own_time(t) ? t : NULL;
}

/* Returns 0 if the queue owes nothing before the position, ERR_AGAIN as the loader does, and else an error. A queue
 * whose offsets cannot be read counts as owed. */
static int check_queue(struct sparing *s, const struct topic *t, dl_pos_t position)
{
    uint64_t from = owed_from(owed_topic(&s->owed, t->uid), s->queue_id), end;
    if (from == OWED_NONE || from >= state_offset_at(s->f->state, t, s->queue_id, position).high)
        return 0;
    int rc = offset_loader_find(&s->loader, t, s->queue_id, position, &end);
    return rc == 0 && from < end ? ERR_BUSY : rc;
}

/* Only the log's deletion finds the topics of a plain light queue's messages. Until then any topic may have them. */
static dl_pos_t light_from(const struct sparing *s, const struct topic *t)
{
    return MIN(owed_light_from(&s->owed, t), s->owed.plain_local_from);
}

static bool next_piece(void *arg)
{
    struct sparing *s = arg;
    for (uint32_t i = 0; i < STEPS_PER_PIECE && s->index < s->census->topics.count; i++) {
        struct live_topic *live = rows_at(&s->census->topics, s->index);
        const struct topic *t = topic_to_check(s, live);
        bool has_queue = t && s->queue_id < t->queue_count;
        int rc = has_queue ? check_queue(s, t, live->expired.to) : 0;
        if (rc == ERR_AGAIN)
            return !s->loader.is_loading;
        if (rc != 0 || (t && light_from(s, t) < live->expired.to))
            live->expired.to = 0;
        s->queue_id = has_queue ? s->queue_id + 1 : 0;
        s->index += !has_queue;
    }
    if (s->index < s->census->topics.count)
        return true;
    owed_release(&s->owed);
    s->done(s->arg);
    return false;
}

static void on_surveyed(void *arg, const struct unread_result *found)
{
    struct sparing *s = arg;
    (void)found;
    pieces_start(s->f->pieces, &s->work);
}

void sparing_start(struct sparing *s, struct census *census)
{
    s->census = census;
    s->queue_id = 0;
    for (s->index = 0; s->index < census->topics.count; s->index++)
        if (topic_to_check(s, rows_at(&census->topics, s->index)))
            break;
    if (s->index == census->topics.count) {
        s->done(s->arg);
        return;
    }
    owed_begin(&s->owed, census->expiry, true, 0);
    unread_start(s->survey, &(struct unread_query){.owed = &s->owed, .least_claim = CLAIM_TRIAL});
}

struct sparing *sparing_new(const struct front *f, void (*done)(void *arg), void *arg)
{
    struct sparing *s = mem_new(1, sizeof *s);
    s->f = f;
    s->done = done;
    s->arg = arg;
    s->survey = unread_new(f, on_surveyed, s);
    s->work = (struct piecework){.next = next_piece, .arg = s};
    s->loader = (struct offset_loader){.f = f, .work = &s->work};
    return s;
}

void sparing_free(struct sparing *s)
{
    unread_free(s->survey);
    owed_release(&s->owed);
    free(s);
}
