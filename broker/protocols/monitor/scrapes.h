/*
 * scrapes.h - requests for metrics that wait for their inventory (inventory.h), while the loop goes on with its other
 * work. Used by health.c; loop thread.
 */
#ifndef BROKER_SCRAPES_H
#define BROKER_SCRAPES_H

#include "broker/protocols/monitor/inventory.h"
#include "common/http/http.h"
#include "common/runtime/pieces.h"

struct flows;
struct group_progress;
struct lite;
struct slots;
struct throttle;

#define SCRAPES_MAX 8u /* at a time; one more gets status 503 */

/* Zeroed memory is none. */
struct scrapes {
    struct scrape {
        struct inventory *inventory; /* NULL: this place is free */
        struct piecework work;
        struct http_answer answer;
    } all[SCRAPES_MAX];
};

/* From a handler: the leader appends the page to what `answer` has, and sends it when that is done. The parameters
 * `topic` and `group` narrow it down; status 400 if they are no names. */
void scrapes_begin(struct scrapes *s, const struct front *f, struct flows *flows, struct throttle *throttle,
                   struct slots *slots, struct lite *lite, const struct group_progress *group_progress,
                   enum inventory_page page, const struct http_query *query, struct http_answer *answer);
/* Those that wait get status 503. Before http_close. */
void scrapes_release(struct scrapes *s, const struct front *f);

#endif
