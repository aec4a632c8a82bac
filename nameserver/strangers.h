/*
 * strangers.h - remembers the brokers that are kept out of the routes, so that operators hear of them.
 *
 * An entry lasts until its connection closes or registers successfully. Loop thread.
 */
#ifndef NAMESERVER_STRANGERS_H
#define NAMESERVER_STRANGERS_H

#include "common/json/json.h"
#include "routes/routes.h"

#define STRANGERS_MAX 64u /* Further ones are refused too, but not listed. */

/* It begins zeroed. */
struct strangers {
    struct stranger {
        uint64_t conn_id, cluster_id;
        char cluster[ROUTES_NAME_MAX + 1], broker[ROUTES_NAME_MAX + 1], address[ROUTES_NAME_MAX + 1];
        enum routes_refusal refusal;
    } at[STRANGERS_MAX];
    uint32_t count;
};

/* The names of `reg` must have passed routes_check_names. */
void strangers_add(struct strangers *all, const struct routes_registration *reg, enum routes_refusal refusal);
void strangers_remove(struct strangers *all, uint64_t conn_id);
/* Writes an array (docs/internals/formats/catalogue.md). */
void strangers_write(const struct strangers *all, struct jw *w);
/* Appends the metric with one line for each. */
void strangers_print_metrics(const struct strangers *all, struct bld *out);

#endif
