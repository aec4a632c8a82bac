/*
 * note.h - the pins at the end of a slot's note (docs/internals/formats/spool.md), for its owner and for tools.
 *
 * Pure functions on memory; any thread. No input is trusted.
 */
#ifndef CLIENT_SPOOL_NOTE_H
#define CLIENT_SPOOL_NOTE_H

#include "client/spool/store/record.h"

/* The pins follow a layout without a name and with this count, at which older releases stop reading. */
#define PINS_FOLLOW     UINT32_MAX
#define PINS_MARK_BYTES 6u

/* These take the place of a queue id in a pin about a whole topic. Each comment says what the pin's value is. */
enum {
    PIN_ALL_QUEUES = -1, /* the broker group in whose lane its records wait */
    PIN_LAYOUT = -2,     /* the digest of the layout by which its records were replayed */
    PIN_SHOWN = -3,      /* the digest of the route by which mqspool's clients chose its records' queues */
    PIN_AWAITED = -4,    /* the consumer group that its lane waits for */
};

/* This explains a PIN_AWAITED, and takes the group's name. */
#define AWAITED_FORMAT                                                                              \
    "consumer group %s must first consume the older messages; if it is gone for good, run mqadmin " \
    "group delete"

struct note_pin {
    struct str topic, value;
    int32_t queue_id;
};

/* Returns the end of the note, from the mark before the pins on. It is empty if there are none. */
static inline struct str note_pins(struct str note)
{
    for (struct rd r = rd_of(note.p, note.len); !r.bad && rd_left(&r) > 0;) {
        size_t left = rd_left(&r);
        (void)rd_str(&r, rd_u8(&r) + 1u);
        uint32_t groups = rd_le32(&r);
        if (groups == PINS_FOLLOW)
            return (struct str){note.p + note.len - left, left};
        for (; groups > 0 && !r.bad; groups--)
            (void)rd_str(&r, rd_u8(&r) + sizeof(uint32_t));
    }
    return STR("");
}

/* Reads the next pin behind the mark, with views into the note. Returns false at the end. */
static inline bool note_next_pin(struct rd *r, struct note_pin *pin)
{
    pin->topic = rd_str(r, rd_u8(r));
    pin->queue_id = (int32_t)rd_le32(r);
    pin->value = rd_str(r, rd_u8(r));
    return !r->bad;
}

#endif
