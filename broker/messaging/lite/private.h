/* private.h - what the files of broker/messaging/lite share. */
#ifndef BROKER_LITE_PRIVATE_H
#define BROKER_LITE_PRIVATE_H

#include "broker/messaging/consume/rewind.h"
#include "broker/messaging/lite/lite.h"
#include "broker/messaging/lite/readers.h"
#include "proto/command.pb-c.h"

struct lite {
    const struct front *f;
    struct flows *flows;
    struct hold *hold;
    struct pushes *pushes;
    struct rewind *rewind;
    struct retention *retention;
    const struct group_progress *group_progress;
    struct reader_tracker *reader_tracker;
    const struct pulling *pulling;
    struct stuck *stuck;
    struct readers *readers;
    struct sweeper *sweeper;
    struct lag_counter *lag_counter;
    struct claim *claims;      /* See pop.c. */
    struct renewing *renewing; /* See ack.c. */
};

/* It names one group's progress in one lite topic. */
struct claim_key {
    uint64_t queue_id;
    uintptr_t group; /* It is only compared. */
};

/* A lite topic for which a pop's entry is on its way. Other pops of the group leave it alone, which saves void
 * entries. */
struct claim {
    struct claim_key key;
    UT_hash_handle hh;
    char name[LITE_TOPIC_MAX + 1];
    Ledgermq__Command__LiteTake take;
};

/* ---- sweep.c ---- */
struct sweeper *sweeper_new(const struct front *f, struct lite *lite, struct readers *readers);
void sweeper_free(struct sweeper *s);

/* ---- ack.c ---- */
/* Returns true if a change is on its way that keeps its handle. readers_on_change is called when it is decided. */
bool lite_is_being_renewed(const struct lite *l, struct claim_key key);
/* Proposes the acknowledgement together with the dead letter of the message at `row`. The group's dead-letter topic
 * must exist, and `ack` must stay until `done`, which may be called before this returns. */
void lite_propose_dead_letter(const struct front *f, Ledgermq__Command__LiteAck *ack, struct index_row row,
                              proposed_fn done, void *ctx);
/* Returns true if the group's dead-letter topic exists. Otherwise it is created, and the kept request starts over. */
bool lite_has_dead_letter_topic(const struct front *f, struct pending *p, const char *group);

/* ---- offsets.c ---- */
/* Returns how far this request's commit counts. */
uint64_t light_limit_commit(struct lite *lite, const struct request *req, struct light_name name,
                            struct str group, uint64_t offset);
/* Proposes the group's offset, unless it has that one. A kept request, if `p` is not NULL, is answered and ended. */
void light_commit(const struct front *f, struct pending *p, struct light_name name, struct str group,
                  uint64_t offset);

#endif
