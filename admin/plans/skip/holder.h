/*
 * holder.h - asks the consumer that has pulled a message what else it has not finished, so that a skip repeats as
 * little as possible. Private to admin/plans/skip. It blocks.
 */
#ifndef ADMIN_PLANS_SKIP_HOLDER_H
#define ADMIN_PLANS_SKIP_HOLDER_H

#include "admin/plans/plan.h"

#define SKIP_HOLDER_ID_SIZE 256u

struct skip_holder {
    char client[SKIP_HOLDER_ID_SIZE]; /* It is "" if no member is known to have the queue. */
    bool drops;                       /* It drops the message when it is told to. */
    bool has_finished;                /* It has finished the message, and not committed that yet. */
    int64_t finished_end; /* It has finished all other messages before this offset; 0 if unknown. */
    int64_t repeated;     /* At most so many others come again. */
};

/* `facts` is the broker's answer to the step's dry run, with the member `pulled`. A consumer that does not answer
 * counts as one that may have finished anything. */
struct skip_holder skip_holder_ask(struct plan *p, const struct step *s, const struct json *facts);

#endif
