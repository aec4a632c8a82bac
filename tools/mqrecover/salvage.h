/*
 * salvage.h - reads what a damaged archive still has of a range of the log, without a state. It blocks.
 *
 * Entries come from the chunks that can be read. In the holes between them, messages come from the objects that any
 * snapshot or entry names. So each queue comes in its order, but a message may be repeated.
 */
#ifndef BROKER_RECOVERY_SALVAGE_H
#define BROKER_RECOVERY_SALVAGE_H

#include "dledger/archive/chunks.h"
#include "dledger/archive/object.h"

struct salvage {
    const struct shipped_log *log; /* Its chunks may overlap, and have gaps. */
    /* Any result but 0 of these two ends the reading, and is returned. Without on_message no object is read. */
    chunk_entry_fn on_entry;
    int (*on_message)(void *arg, const uint8_t *bytes, const struct message_row *row, struct err *err);
    void *arg;
    struct rows objects; /* It is private, and zeroed at first. */
};

/* Reads what lies between the two positions, and the whole of an entry that reaches over one. Damage is no error. */
int salvage_read(struct salvage *s, dl_pos_t from, dl_pos_t to, struct err *err) MUSTCHECK;
void salvage_release(struct salvage *s);

#endif
