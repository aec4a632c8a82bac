/*
 * life.h - the life of one message, put together from what brokers and clients say about it.
 *
 * A message is stored again for each retry, as a dead letter, and when its waiting is over. Each such copy is added
 * with what the brokers know of it. The result is a list of events, and for each consumer group a state, which the
 * newest copy decides. What nobody knows is called unknown, never guessed.
 * docs/operate/consumer-lag.md explains the words.
 *
 * No I/O: the caller asks and prints. All texts are copied.
 */
#ifndef CLIENT_ADMIN_LIFE_H
#define CLIENT_ADMIN_LIFE_H

#include "client/telemetry/trace_record.h"
#include "common/json/json.h"

#define LIFE_EVENTS_MAX  20000u
#define LIFE_GROUPS_MAX  2000u
#define LIFE_OTHERS_MAX  19u
#define LIFE_GAPS_MAX    32u
#define LIFE_DETAILS_MAX 12u /* of one event */

struct life_event {
    const char *what;         /* "stored" */
    int64_t time_ms, took_ms; /* took_ms -1: a moment, or unknown */
    const char *group, *who;  /* or "" */
    bool failed;
    uint32_t number; /* in the order in which they were added */
    uint32_t detail_count;
    struct life_detail {
        const char *key;
        const char *text; /* NULL: it is `number` */
        int64_t number;
    } details[LIFE_DETAILS_MAX];
};

struct life_group {
    const char *name;
    const char *state, *reason, *why; /* "finished"; how that is known, as a code and in words */
    int64_t ahead;                    /* while it is "waiting": messages before it */
    int64_t attempts;                 /* at least */
    int64_t since_ms, until_ms;       /* An operator's act lies between these times; 0 without one. */
                                      /* Of the copy that has decided. */
    const char *broker;
    int64_t store_ms, position;
};

/* Begins zeroed. */
struct life {
    const char *id, *topic; /* as its sender knows them; NULL before life_name */
    int64_t store_ms;       /* of the oldest copy; 0: there is none */
    struct life_event *events;
    struct life_group *groups;
    struct life_gap {
        const char *code, *text;
    } gaps[LIFE_GAPS_MAX];               /* what could not be found out */
    const char *others[LIFE_OTHERS_MAX]; /* After a search by key: the offset ids of its older messages. */
    uint32_t event_count, group_count, gap_count, other_count;
    /* private */
    uint32_t event_cap, group_cap, text_count, text_cap;
    char **texts;
};

void life_name(struct life *l, struct str id, struct str topic);
void life_add_other(struct life *l, struct str offset_id);
/* The topic to which the message of this MESSAGE_FACTS answer was sent first. */
struct str life_topic_of(const struct json *facts);
/* One copy: the answer to MESSAGE_FACTS, and those to MESSAGE_RECENT of the replicas that gave one. */
void life_add_copy(struct life *l, const struct json *facts, const struct json *const *recent,
                   uint32_t count);
/* What a client says, after all copies. Deliveries are joined already (admin/messages/traces.h). */
void life_add_record(struct life *l, const struct trace_record *r);
/* `code`, which is static, says of what: "events", "groups", "forgotten", "replicas", "copies", "traces", "others". */
void life_add_gap(struct life *l, const char *code, const char *fmt, ...) PRINTF_LIKE(3, 4);
/* Sort events and groups. Without `all_copies` a group may have given back a message that looks finished. */
void life_conclude(struct life *l, bool all_copies);
void life_release(struct life *l);

/* ---- admin/messages/life_json.c ---- */

void life_write_json(const struct life *l, struct jw *w);
/* OpenTelemetry's ExportTraceServiceRequest in OTLP/JSON: a span for the message, and below it one for each event. */
void life_write_otlp(const struct life *l, struct jw *w);

#endif
