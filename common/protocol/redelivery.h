/*
 * redelivery.h - what brokers and tools share about the requests that deliver stored messages to one group again, and
 * that settle dead letters. Numbers in bodies are big-endian.
 *
 * A *place* is a queue id (u32) and an offset (u64) in a physical queue. REDELIVER, LETTERS_DISCARD and
 * LETTERS_MARK_RESENT begin their body with FIELD_PLACE_COUNT places, whose offsets ascend within each queue.
 */
#ifndef COMMON_PROTOCOL_REDELIVERY_H
#define COMMON_PROTOCOL_REDELIVERY_H

#define PLACE_BYTES 12u
#define PLACES_MAX  2048u /* Limits the places of a request. Apply enforces it, too. */

#define FIELD_PLACE_COUNT "count"
/* These two name one run through the chosen messages. Within it, no message is delivered twice. */
#define FIELD_REPLAY_ID "replayId"
#define FIELD_ROUND     "round"
#define FIELD_AGAIN     "again" /* Dead letters are delivered although they were resent or discarded. */

/* A copy has its run in this property, so that an idempotent consumer can tell it from a duplicate. */
#define PROP_REDELIVERY "LMQ_REDELIVERY"

/* The response to REDELIVER has a line for each place of the beginning that the broker has taken: one of these
 * letters, and for the first three the message's offset id. That of a stored copy follows after a blank. */
enum redelivery_outcome {
    REDELIVERY_STORED = 's',
    REDELIVERY_NO_TOPIC = 'n',  /* The dead letter does not say from which topic it came. */
    REDELIVERY_TOO_LARGE = 'l', /* Its properties leave no room for what a copy adds. */
    REDELIVERY_REPEATED = 'r',  /* An earlier request has dealt with it. */
    REDELIVERY_EXPIRED = 'e',
};

enum letter_state { LETTER_WAITING, LETTER_RESENT, LETTER_DISCARDED };

/* The body of the response to LETTER_STATES has ranges without gaps: the end (u64), a time (u64) and a state (u8). */
#define LETTER_RANGE_BYTES 17u
#define LETTER_RANGES_MAX  1024u
#define FIELD_WAITING      "waiting" /* So many letters of the whole queue wait. */

#endif
