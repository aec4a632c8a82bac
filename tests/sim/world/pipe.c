/* pipe.c - see pipe.h. */
#include "tests/sim/world/pipe.h"

#include <stdlib.h>
#include <string.h>

static void parcel_free(struct parcel *parcel)
{
    buf_unref(parcel->frame);
    free(parcel);
}

static void on_time(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct pipe *p = arg;
    struct parcel *first;
    (void)unused, (void)unused_too;
    while ((first = STAILQ_FIRST(&p->parcels))) {
        STAILQ_REMOVE_HEAD(&p->parcels, link); /* The receiver may clear the pipe. */
        uint64_t now_us = p->w->now_us;
        uint64_t wait_us = first->at_us > now_us ? first->at_us - now_us : p->deliver(p->arg, first);
        if (wait_us > 0) {
            STAILQ_INSERT_HEAD(&p->parcels, first, link);
            world_after(p->w, wait_us, on_time, p, 0, 0);
            return;
        }
        parcel_free(first);
    }
    p->is_scheduled = false;
}

void pipe_init(struct pipe *p, struct world *w, uint64_t (*deliver)(void *arg, const struct parcel *p),
               void *arg)
{
    *p = (struct pipe){.w = w, .deliver = deliver, .arg = arg};
    STAILQ_INIT(&p->parcels);
}

void pipe_write(struct pipe *p, struct parcel *parcel, uint64_t delay_us)
{
    parcel->at_us = p->w->now_us + delay_us;
    STAILQ_INSERT_TAIL(&p->parcels, parcel, link);
    if (!p->is_scheduled)
        world_after(p->w, delay_us, on_time, p, 0, 0);
    p->is_scheduled = true;
}

void pipe_clear(struct pipe *p)
{
    struct parcel *first;
    while ((first = STAILQ_FIRST(&p->parcels))) {
        STAILQ_REMOVE_HEAD(&p->parcels, link);
        parcel_free(first);
    }
}

struct buf *frame_join(struct buf *head, struct buf *body)
{
    if (!head || !body)
        return head ? head : body;
    struct buf *frame = buf_new((size_t)head->len + body->len);
    memcpy(frame->data, head->data, head->len);
    memcpy(frame->data + head->len, body->data, body->len);
    frame->len = head->len + body->len;
    buf_unref(head);
    buf_unref(body);
    return frame;
}
