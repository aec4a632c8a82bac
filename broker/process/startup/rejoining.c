/* rejoining.c - has a replica wait for its group after `mqrecover rejoin`; see rejoining.h. */
#include "broker/process/startup/rejoining.h"

#include "broker/process/startup/recovery_notes.h"
#include "common/base/log.h"

#define LOOK_MS 100u

int rejoining_open(struct rejoining *r, struct settings *settings, struct err *err)
{
    enum recovery_step step;
    int rc = recovery_step_check(settings->store_dir, &step, err);
    if (rc != 0 || step == RECOVERY_NONE)
        return rc;
    r->settings = settings;
    r->own_join = settings->join;
    r->own_trust = settings->trust_empty_store;
    settings->join = true;
    if (step == RECOVERY_REJOIN_UNTRUSTED)
        settings->trust_empty_store = false;
    return 0;
}

static void removal_run(struct job *job)
{
    const struct rejoining *r = (struct rejoining *)job;
    struct err err;
    if (recovery_step_write(r->settings->store_dir, RECOVERY_NONE, &err) != 0)
        LOG_WARN("the note of mqrecover stays until the next start", "cause=\"%s\"", err.text);
}

static void removal_done(struct job *job)
{
    (void)job;
}

static void on_look(void *arg)
{
    struct rejoining *r = arg;
    struct dl_node_status status;
    dl_node_status(r->node, &status);
    if (!status.core.joined || worker_submit(r->worker, &r->removal) != 0)
        timer_start(&r->look, LOOK_MS);
}

void rejoining_watch(struct rejoining *r, struct loop *loop, struct dl_node *node, struct worker *worker)
{
    if (!r->settings)
        return;
    r->node = node;
    r->worker = worker;
    r->removal = (struct job){.run = removal_run, .done = removal_done};
    timer_init(&r->look, loop, on_look, r);
    timer_start(&r->look, LOOK_MS);
}

void rejoining_close(struct rejoining *r)
{
    if (r->node)
        timer_release(&r->look);
    if (!r->settings)
        return;
    r->settings->join = r->own_join;
    r->settings->trust_empty_store = r->own_trust;
}
