/* redial.c - decides whether a silent member is dialled, and repeats the attempts. */
#include "broker/cluster/catalogue/redial.h"

#include "broker/cluster/catalogue/membership.h"
#include "broker/pipeline/request/gate.h"

#define REDIAL_MS 200u /* The attempts are this far apart. */

static bool is_needed(const struct redial *r)
{
    const struct front *f = r->f;
    if (f->stopped || membership_shards(f) < CATALOGUE_SHARDS || !membership_is_started(f))
        return false;
    const struct catalogue_member *member = catalogue_member(state_catalogue(f->state), str_of(r->member));
    return member && member->phase != RETIREMENT_RETIRED && gate_role(f->gate)->serving;
}

void redial_start(struct redial *r)
{
    if (r->is_running || !is_needed(r))
        return;
    r->is_running = true;
    timer_start(&r->timer, REDIAL_MS);
}

bool redial_stop(struct redial *r)
{
    bool was_running = r->is_running;
    r->is_running = false;
    timer_stop(&r->timer);
    return was_running;
}

static void on_timer(void *arg)
{
    struct redial *r = arg;
    r->is_running = false;
    redial_start(r);
    if (r->is_running)
        links_redial(r->links, r->member, r->on_answer, r->arg);
}

void redial_init(struct redial *r)
{
    ENSURE(r->links && r->member && r->on_answer);
    timer_init(&r->timer, r->f->loop, on_timer, r);
}

void redial_release(struct redial *r)
{
    timer_release(&r->timer);
}
