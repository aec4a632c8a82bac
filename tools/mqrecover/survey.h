/*
 * survey.h - asks the other replicas of the group what they have. It uses the port for replicas, in the place of the
 * stopped broker and with its certificate. It neither votes nor acknowledges anything.
 */
#ifndef BROKER_RECOVERY_SURVEY_H
#define BROKER_RECOVERY_SURVEY_H

#include "tools/mqrecover/stopped_store.h"

struct survey {
    struct survey_answer {
        dl_peer_t peer;
        dl_term_t term;
        struct dl_have_rsp log;
        /* A restore or a forced quorum separates its log from ours, so the two cannot be compared. */
        bool is_foreign;
    } answers[DL_PEERS_MAX];
    uint32_t count;
    dl_peer_t leader;       /* DL_NOBODY: none was heard. */
    dl_peer_t removed_by;   /* It says that this replica was removed from the group. DL_NOBODY: none does. */
    uint32_t leader_origin; /* 0: unknown */
    dl_term_t promoted;     /* the term of the latest promotion that was heard of */
    bool may_drop_log;      /* The leader has a majority that works without this replica. */
};

/* Calls the replicas of `members`, and hears others that call us. Ends when a leader or all have answered, or after
 * `wait_ms`. With `ask_to_drop_log` it waits longer for the leader's consent if somebody answers. Prints the
 * answers. */
int survey_run(const struct stopped_store *t, const struct dl_members *members, uint32_t wait_ms,
               bool ask_to_drop_log, struct survey *out, struct err *err) MUSTCHECK;
/* Returns true if a restore or a forced quorum separates this store from a replica with that origin. */
bool survey_is_foreign(const struct stopped_store *t, uint32_t origin);
/* NULL if the replica has not answered. */
const struct survey_answer *survey_find(const struct survey *s, dl_peer_t peer);

#endif
