/*
 * queue_ref.h - the queue that a request names by its fields "topic" and "queueId".
 */
#ifndef BROKER_FRONT_QUEUE_REF_H
#define BROKER_FRONT_QUEUE_REF_H

#include "broker/pipeline/context/context.h"

struct queue_ref {
    struct str topic; /* lent by the request */
    int32_t queue_id; /* as it came: may be negative */
    bool exists;
    uint64_t min, max; /* offsets min..max-1 exist; 0 and 0 when the queue does not */
};

/* False: the request was answered, because it names none. */
bool queue_ref_read(const struct request *req, struct queue_ref *q);
/* Returns what the client adds to the queue's offsets. It is 0 unless the queue is a piece of a logical one. */
uint64_t queue_ref_delta(const struct request *req);
/* The index rows at `offset` are on disk: load them, then the request starts over. */
void queue_ref_load(const struct request *req, const struct queue_ref *q, uint64_t offset);
/* Answer with one number. */
void reply_field(const struct reply_to *to, const char *key, int64_t value);

#endif
