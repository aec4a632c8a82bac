/*
 * contact.h - records in the log which members answer, and from which entry on the others have not.
 *
 * The state needs that to judge a topic's deletion, and to know that no member has records of this group which its
 * store has lost. Nothing is written while the same members answer. Loop thread.
 */
#ifndef BROKER_CLUSTER_CONTACT_H
#define BROKER_CLUSTER_CONTACT_H

#include "broker/pipeline/context/context.h"

/* It begins zeroed, but for `f`, and must outlive the proposals. */
struct contact {
    const struct front *f;
    /* A deletion that we fetch from an answering member may remove the messages up to this entry. It is where the last
     * complete round began, or where the group resumed after an outage. */
    dl_index_t heard_index;
    dl_index_t round_index, reported_index;
    dl_term_t term; /* in which this replica last had a leader */
    bool was_away, has_resumed, is_reporting;
    bool needs_round; /* A silence was reported outside a round, and only a round can take that back. */
    void (*on_reported)(void *arg, bool is_stored); /* It may be NULL. */
    void *arg;
};

/* Call this before requests are handled, and regularly. `was_away`: this replica has had no leader for some time. */
void contact_note_leader(struct contact *c, bool has_leader, bool was_away);
void contact_begin_round(struct contact *c);
/* `answers` says whether this group now has all that a member had when the round began. With NULL, none answers. */
void contact_end_round(struct contact *c, bool (*answers)(void *arg, const char *member), void *arg);
/* Records at once that members have stopped answering. Returns false if the log says so already, or takes no entry.
 * Otherwise a report is under way, perhaps an earlier one: call this again after `on_reported`. */
bool contact_report_silence(struct contact *c, bool (*answers)(void *arg, const char *member), void *arg);

#endif
