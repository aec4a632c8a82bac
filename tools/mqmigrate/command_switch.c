/* command_switch.c - `mqmigrate switch` asks `follow` for the switch, and prints its steps and the verdict. */
#include <unistd.h>

#include "common/base/escape.h"
#include "tools/mqmigrate/commands.h"
#include "tools/mqmigrate/cutover/cutover.h"

#define POLL_US 50000u

static int print_success(const struct cutover *c)
{
    escape_printf("Switched: LedgerMQ serves %s.\n", c->status.broker_name);
    if (c->note.is_rerouted)
        puts("Leave follow running: it ends when the last client has left its proxy.");
    return 0;
}

static int report_missing_follower(struct cutover *c, struct err *err)
{
    /* A later `follow` must not switch when nobody expects it. */
    int rc = strcmp(c->status.wanted, "switch") == 0 ? target_want(c->target, "none", err) : 0;
    if (rc != 0)
        return rc;
    if (c->note.proxy[0] == '\0')
        return err_set(err, ERR_NOT_FOUND, "no follow is running for this group; start it first");
    const char *advice = "start it first";
    if (c->status.phase == MIGRATION_COMMITTED)
        advice = "the switch is committed, so start it again to finish";
    else if (c->note.is_rerouted)
        advice = "clients may be cut off, so start it again now, or run abort";
    return err_set(err, ERR_NOT_FOUND, "no follow is running at %s; %s", c->note.proxy, advice);
}

static int run_switch(struct cutover *c, struct err *err)
{
    for (bool has_asked = false;; has_asked = true) {
        /* In this order, a `follow` that has just ended is judged by its last note. */
        bool has_follower = cutover_has_follower(c);
        int rc = cutover_load(c, err);
        if (rc != 0)
            return rc;
        cutover_print_step(c);
        bool is_committed = c->status.phase == MIGRATION_COMMITTED;
        if (is_committed && (c->note.is_handed_over || !c->note.is_rerouted))
            return print_success(c);
        if (c->status.phase == MIGRATION_ABORTED || strcmp(c->status.wanted, "abort") == 0)
            return err_set(err, ERR_CLOSED, "not switched: the migration is aborted");
        if (has_asked && c->status.phase == MIGRATION_COPYING && strcmp(c->status.wanted, "switch") != 0)
            return err_set(err, ERR_CLOSED, "not switched: %s",
                           c->note.failure[0] ? c->note.failure : "the request was withdrawn");
        if (!has_follower)
            return report_missing_follower(c, err);
        if (!has_asked && !is_committed && (rc = target_want(c->target, "switch", err)) != 0)
            return rc;
        usleep(POLL_US);
    }
}

int command_switch(const struct options *o, struct err *err)
{
    struct cutover c;
    int rc = cutover_open(&c, o, err);
    rc = rc != 0 ? rc : run_switch(&c, err);
    cutover_close(&c);
    return rc;
}
