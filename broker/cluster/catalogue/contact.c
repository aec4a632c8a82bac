/* contact.c - proposes CATALOGUE_CONTACT when a process first leads, and when a member falls silent or returns. */
#include "broker/cluster/catalogue/contact.h"

#include <sys/param.h>

#include "broker/pipeline/request/gate.h"
#include "broker/state/catalogue/table.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/rng.h"
#include "proto/command.pb-c.h"

static void on_resumed(void *arg, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct contact *c = arg;
    (void)e, (void)r;
    c->has_resumed = err == 0;
}

/* A process cannot tell whether its store was replaced by an older copy before it started. */
static void resume(struct contact *c)
{
    Ledgermq__Command__CatalogueContact m = LEDGERMQ__COMMAND__CATALOGUE_CONTACT__INIT;
    m.resumes = c->has_resumed = true;
    m.nonce = (uint32_t)rng_entropy();
    if (state_catalogue(c->f->state))
        propose_command(c->f->proposals, CMD_CATALOGUE_CONTACT, &m.base, on_resumed, c);
}

void contact_note_leader(struct contact *c, bool has_leader, bool was_away)
{
    const struct gate_role *role = gate_role(c->f->gate);
    struct dl_place applied = state_place(c->f->state);
    c->was_away |= was_away || c->term == 0;
    if (has_leader && applied.term == role->term) {
        /* After a mere failover or pause, the group may have taken sends all along. */
        if (c->was_away && c->term != role->term)
            c->heard_index = applied.index;
        c->term = role->term;
        c->was_away = false;
    }
    if (role->serving && !c->has_resumed)
        resume(c);
}

void contact_begin_round(struct contact *c)
{
    c->round_index = state_applied(c->f->state);
    c->needs_round = false;
}

static void on_reported(void *arg, int err, const struct dl_entry *e, const struct state_result *r)
{
    struct contact *c = arg;
    (void)e;
    c->is_reporting = false;
    if (err == 0 && r->code == 0)
        c->heard_index = MAX(c->heard_index, c->reported_index);
    if (c->on_reported)
        c->on_reported(c->arg, err == 0 && r->code == 0);
}

/* Only a complete round advances heard_index, or ends a silence. */
static void report(struct contact *c, bool ends_round, bool (*answers)(void *arg, const char *member),
                   void *arg)
{
    const struct state *s = c->f->state;
    const struct catalogue *copy = state_catalogue(s);
    if (!copy || c->is_reporting)
        return;
    Ledgermq__Command__CatalogueContact m = LEDGERMQ__COMMAND__CATALOGUE_CONTACT__INIT;
    m.answering = mem_new(copy->member_count, sizeof *m.answering);
    m.heard_index = c->heard_index;
    bool is_recorded = true, all_answer = true;
    for (uint32_t i = 0; i < copy->member_count; i++) {
        char *name = copy->members[i].name;
        if (strcmp(name, copy->self) == 0)
            continue;
        bool does_answer =
            answers && answers(arg, name) && (ends_round || state_contact_is_recorded(s, name, true));
        if (does_answer)
            m.answering[m.n_answering++] = name;
        if (!state_contact_is_recorded(s, name, does_answer)) {
            LOG_INFO("contact with a member has changed", "member=%s answers=%d", name, does_answer);
            is_recorded = false;
        }
        all_answer &= does_answer;
    }
    c->reported_index = ends_round ? c->round_index : c->heard_index;
    if (!is_recorded || (all_answer && state_catalogue_is_provisional(s))) {
        c->is_reporting = true;
        propose_command(c->f->proposals, CMD_CATALOGUE_CONTACT, &m.base, on_reported, c);
    } else {
        c->heard_index = MAX(c->heard_index, c->reported_index);
    }
    free(m.answering);
}

void contact_end_round(struct contact *c, bool (*answers)(void *arg, const char *member), void *arg)
{
    report(c, true, answers, arg);
}

bool contact_report_silence(struct contact *c, bool (*answers)(void *arg, const char *member), void *arg)
{
    const struct catalogue *copy = state_catalogue(c->f->state);
    for (uint32_t i = 0; copy && i < copy->member_count; i++) {
        const char *name = copy->members[i].name;
        if (strcmp(name, copy->self) == 0 || answers(arg, name) ||
            state_contact_is_recorded(c->f->state, name, false))
            continue;
        c->needs_round = true;
        report(c, false, answers, arg);
        return c->is_reporting;
    }
    return false;
}
