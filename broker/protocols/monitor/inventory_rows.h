/*
 * inventory_rows.h - turns what inventory.c has added up into series: their names and labels, the page that they are
 * on, and which of them are left out first. Each function offers only what belongs on the sheet's page.
 */
#ifndef BROKER_INVENTORY_ROWS_H
#define BROKER_INVENTORY_ROWS_H

#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/context/context.h"
#include "broker/protocols/monitor/series.h"
#include "common/protocol/diagnosis.h"

#define CLIENT_KINDS_MAX 32u /* pairs of language and version; clients of further ones are not counted */

/* No series is on two of them at a time. */
enum inventory_page {
    INVENTORY_MAIN,   /* /metrics: what is in use */
    INVENTORY_TOPICS, /* /metrics/topics: the rest */
    INVENTORY_QUEUES, /* /metrics/queues */
};

struct sheet {
    const struct front *f;
    struct flows *flows;
    struct throttle *throttle;
    struct slots *slots;
    enum inventory_page page;
    struct series *series;
    uint64_t now_ms; /* wall clock, as all times here; 0 means none */
};

/* Sums over the queues of a topic. */
struct topic_sums {
    uint64_t end, kept;
    uint64_t newest_ms, waiting; /* of dead letters only */
};

struct reader_sums {
    struct diagnosis diagnosis;
    uint64_t offset;
    uint64_t ready_ms; /* when the oldest message was stored that no client has been given */
};

struct client_sums {
    struct client_sum {
        const char *language;
        int32_t version;
        uint64_t members;
        bool grpc;
    } kinds[CLIENT_KINDS_MAX];
    uint32_t count;
};

/* False: this page says nothing that needs the topic's queues, and its sums may stay 0. */
bool inventory_needs_sums(const struct sheet *s, const struct topic *t);

void inventory_rows_of_topic(const struct sheet *s, const struct topic *t, const struct topic_sums *sums);
void inventory_rows_of_reader(const struct sheet *s, const struct topic *t, const char *group,
                              const struct reader_sums *sums);
void inventory_rows_of_consumers(const struct sheet *s, const struct client_group *g,
                                 const struct client_sums *sums);
void inventory_rows_of_producers(const struct sheet *s, const struct client_sums *sums);
void inventory_row_of_queue(const struct sheet *s, const struct topic *t, uint32_t queue_id, uint64_t min,
                            uint64_t max);
void inventory_row_of_place(const struct sheet *s, const struct topic *t, const char *group,
                            const struct place *p);

#endif
