/* min_offsets.c - makes the minimum offset of every queue exact; see min_offsets.h. */
#include "broker/storage/retention/index/min_offsets.h"

#include "broker/state/state.h"

#define QUEUES_PER_PIECE 200u

static void on_loaded(void *arg, int err)
{
    struct min_offsets *m = arg;
    if (m->f->stopped)
        return;
    /* The lookup caches the minimum offset. A block that could not be read has already been reported for repair. */
    const struct topic *t = state_topic_by_uid(m->f->state, m->topic_uid);
    if (t && err == 0)
        (void)state_offset_at(m->f->state, t, m->queue_id, 0);
    m->queue_id++;
    pieces_start(m->f->pieces, &m->work);
}

static bool next_piece(void *arg)
{
    struct min_offsets *m = arg;
    struct state *state = m->f->state;
    for (uint32_t i = 0; i < QUEUES_PER_PIECE; i++) {
        if (m->f->stopped || m->topic_uid > state_last_topic_uid(state)) {
            m->busy = false;
            return false;
        }
        const struct topic *t = state_topic_by_uid(state, m->topic_uid);
        if (!t || m->queue_id >= t->queue_count) {
            m->topic_uid++;
            m->queue_id = 0;
            continue;
        }
        struct offset_range min = state_offset_at(state, t, m->queue_id, 0);
        if (min.low < min.high) {
            if (state_load_rows(state, str_of(t->name), m->queue_id, min.low, on_loaded, m) == 0)
                return false;
            m->log_begin = 0; /* Too many loads wait. The next pass tries again. */
        }
        m->queue_id++;
    }
    return true;
}

void min_offsets_refresh(struct min_offsets *m)
{
    dl_pos_t log_begin = state_log_begin(m->f->state);
    if (m->busy || m->log_begin == log_begin)
        return;
    *m = (struct min_offsets){.f = m->f,
                              .work = {.next = next_piece, .arg = m},
                              .busy = true,
                              .log_begin = log_begin,
                              .topic_uid = 1};
    pieces_start(m->f->pieces, &m->work);
}
