/* line_batch.c - collects the lines of a batch, and sends them; see line_batch.h. */
#include "tools/mqadmin/messages/line_batch.h"

#include "common/protocol/codes.h"

#define BATCH_BYTES     (64U << 10) /* A batch ends with the body that reaches this size. */
#define COMPRESSED_FROM 4096U       /* The library compresses bodies of this size, but not in a batch. */
/* A batch may overdraw a quota, for which the next send waits. This is enough at one message a second. */
#define AFTER_BATCH_TIMEOUT_MS (LINE_BATCH_MAX * 1000U + 10000U)

static void note_failure(struct line_batch *b, uint32_t first, uint32_t last)
{
    b->first_failed = b->lines[first];
    b->last_failed = b->lines[last];
}

static void send_singly(struct line_batch *b)
{
    lmq_send_result sent;
    for (uint32_t i = 0; i < b->count && b->first_failed == 0; i++)
        if (admin_send(b->a, b->producer, b->messages[i], &sent, &b->cause) != LMQ_OK)
            note_failure(b, i, i);
}

/* These errors are about the batch's form, so none of its attempts was stored. Its lines may still be good alone, as
 * with priorities or a low maxMessageSize. */
static bool is_refused_as_batch(const lmq_error *e)
{
    return e->status == LMQ_INVALID || e->status == LMQ_TOO_LARGE ||
           (e->status == LMQ_REFUSED && e->answer == RC_MESSAGE_ILLEGAL);
}

static void send_together(struct line_batch *b)
{
    if (admin_send_batch(b->a, b->producer, b->messages, b->count, &b->cause) == LMQ_OK)
        b->has_sent_batch = true;
    else if (is_refused_as_batch(&b->cause))
        send_singly(b);
    else
        note_failure(b, 0, b->count - 1);
}

bool line_batch_flush(struct line_batch *b)
{
    if (b->count > 0 && b->has_sent_batch)
        ENSURE(lmq_message_set_timeout(b->messages[0], AFTER_BATCH_TIMEOUT_MS) == LMQ_OK);
    if (b->count > 1 && b->first_failed == 0)
        send_together(b);
    else
        send_singly(b);
    while (b->count > 0)
        lmq_message_free(b->messages[--b->count]);
    b->bytes = 0;
    return b->first_failed == 0;
}

static bool has_same_queue(const lmq_message *m, const lmq_message *other)
{
    return lmq_message_queue_id(m) == lmq_message_queue_id(other) &&
           strcmp(lmq_message_broker(m), lmq_message_broker(other)) == 0;
}

bool line_batch_add(struct line_batch *b, int64_t line, lmq_message *m)
{
    ENSURE(line > 0 && lmq_message_queue_id(m) >= 0);
    size_t bytes;
    (void)lmq_message_body(m, &bytes);
    /* A retry keeps its id, and a batch would give it a new one. */
    bool goes_alone = bytes >= COMPRESSED_FROM || str_starts(str_of(lmq_message_topic(m)), RETRY_PREFIX);
    if (b->count > 0 && (goes_alone || !has_same_queue(m, b->messages[0])))
        (void)!line_batch_flush(b);
    b->lines[b->count] = line;
    b->messages[b->count++] = m;
    b->bytes += bytes;
    bool waits = b->first_failed == 0 && !goes_alone && b->count < LINE_BATCH_MAX && b->bytes < BATCH_BYTES;
    return waits || line_batch_flush(b);
}
