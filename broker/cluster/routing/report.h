/*
 * report.h - the one question that brokers ask each other about routes (REPLICA_REPORT), and its answer: who a replica
 * is, whether it leads, and what its own group has of a topic. The replica answers from memory and asks nobody in turn,
 * so questions cannot go round in circles. The bytes: docs/internals/formats/routing.md. Loop thread.
 */
#ifndef BROKER_ROUTING_REPORT_H
#define BROKER_ROUTING_REPORT_H

#include "broker/cluster/routing/roster.h"
#include "broker/pipeline/context/context.h"

struct replica_drain;

#define REPORT_NAMES_MAX 512u /* topic names in one report */

/* What is wanted besides card and role. Texts are lent, and empty when they are not wanted. */
struct question {
    struct str topic;
    bool wants_names; /* of the topics that come behind `after`, in ascending order */
    struct str after;
    bool greets; /* wants the replicas that the other one reaches, unless their roster_digest is `digest` */
    uint32_t digest;
    struct str forget; /* an operator says that this group is gone for good */
};

struct report {
    struct json_doc *doc; /* owns all texts and nodes */
    struct card card;
    struct str group_address, group_listeners; /* empty: its group has none */
    struct str zone;
    int64_t term, applied;
    bool leads;
    /* It leads, or follows a leader and has caught up: a topic that it lacks does not exist there. */
    bool current;
    bool drained;                /* Routes leave it out, unless it speaks for its group. */
    const struct json *queues;   /* of the topic; NULL: it has none */
    const struct json *mapping;  /* its TopicQueueMappingInfo; NULL: it is not static */
    const struct json *names;    /* these four are the first elements of lists, or NULL */
    const struct json *others;   /* cards */
    const struct json *standbys; /* their ids */
    const struct json *members;  /* the ids of its group, if it leads for sure */
};

/* The members of an object; and from such an object, whose texts it then uses. */
void question_write(struct jw *w, const struct question *q);
struct question question_read(const struct json *object);

/* This replica's report. */
void report_write(const struct front *f, struct replica_drain *replica_drain, const struct roster *roster,
                  const struct question *q, struct bld *out);
/* ERR_MALFORMED, ERR_INVALID. After success: json_free(report->doc). */
int report_read(struct str text, struct report *report, struct err *err) MUSTCHECK;

#endif
