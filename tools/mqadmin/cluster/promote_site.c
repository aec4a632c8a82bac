/*
 * promote_site.c - promoteSite: gives the vote to a site after the old voters are gone, and says what that loses.
 *
 * In each round the replica with the best log stands for election (dledger/core/promotion.c), until one of the
 * site serves. A group that cannot be promoted does not hold up the others.
 */
#include "tools/mqadmin/cluster/promote_site.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/cluster/site_survey.h"

/* A replica takes 5 s to notice that a silent site is gone. */
#define REFUSED_MS 8000u
#define GIVE_UP_MS 30000u

struct promotion {
    const struct surveyed_replica *best;
    char site[SITE_TEXT_MAX];
    int64_t newest_ms, last_entry; /* of the replica that was last told to stand */
    bool serves;
    struct err failure;
};

static bool has_better_log(const struct replica_status *a, const struct replica_status *b)
{
    if (a->promoted_in_term != b->promoted_in_term)
        return a->promoted_in_term > b->promoted_in_term;
    return a->end_term != b->end_term ? a->end_term > b->end_term : a->end > b->end;
}

static bool is_usable(const struct replica_status *s)
{
    return s && s->end > 0 && !s->superseded && (s->joined || s->fenced);
}

static const struct surveyed_replica *find_best(const struct admin *a, const struct surveyed_group *g)
{
    const struct surveyed_replica *best = NULL;
    for (const struct surveyed_replica *r = g->replicas; r < g->replicas + g->count; r++)
        if (is_usable(&r->status) && site_has_zone(a, r->status.zone) &&
            (!best || has_better_log(&r->status, &best->status)))
            best = r;
    return best;
}

/* Returns true if a majority of the voters answers us, and not all of it is of the site. */
static bool old_site_has_quorum(const struct admin *a, const struct surveyed_group *g,
                                const struct replica_status *status)
{
    uint32_t voters = 0, answering = 0, outside = 0;
    for (const struct status_member *m = status->members; m < status->members + status->member_count; m++) {
        bool answers = m->is_voter && is_usable(surveyed_member(g, m->id));
        voters += m->is_voter;
        answering += answers;
        outside += answers && !site_has_member(a, g, status, m);
    }
    return answering > voters / 2 && outside > 0;
}

static int choose_site(const struct admin *a, const struct surveyed_group *g, struct promotion *p)
{
    const struct replica_status *status = &p->best->status;
    char present[SITE_TEXT_MAX] = "";
    uint32_t count = 0, usable = 0;
    p->site[0] = '\0';
    for (const struct status_member *m = status->members; m < status->members + status->member_count; m++) {
        if (!site_has_member(a, g, status, m))
            continue;
        site_text_add(p->site, m->id);
        count++;
        if (is_usable(surveyed_member(g, m->id))) {
            site_text_add(present, m->id);
            usable++;
        }
    }
    if (usable > count / 2)
        return 0;
    if (!admin_has(a, 'f'))
        return err_set(
            &p->failure, ERR_BUSY,
            "of %s only %s can be promoted, which is no majority: start the others, or give --force", p->site,
            present);
    memcpy(p->site, present, sizeof p->site);
    return 0;
}

/* Sets p->serves or p->failure, or else chooses the candidate and the voters. */
static void plan_group(const struct admin *a, const struct surveyed_group *g, struct promotion *p)
{
    const struct surveyed_replica *leader = surveyed_leader(g);
    struct str zone = leader ? leader->status.zone : STR("");
    p->serves = site_has_zone(a, zone);
    p->best = find_best(a, g);
    if (p->serves)
        return;
    if (!p->best)
        err_set(&p->failure, ERR_NOT_FOUND, "no replica in %s answers and has a usable log",
                admin_value(a, 'z'));
    else if (leader || old_site_has_quorum(a, g, &p->best->status))
        err_set(&p->failure, ERR_BUSY,
                "the old site still has a quorum: use switchSite, or stop its brokers");
    else if (p->best->status.is_behind_deletion && !admin_has(a, 'f'))
        err_set(&p->failure, ERR_INVALID,
                "%s lacks older messages that may be unread, as after a full disk: restore a backup or the "
                "archive, or give them up with --force",
                p->best->status.self);
    else if (choose_site(a, g, p) == 0) {
        p->newest_ms = MAX(p->best->status.newest_ms, 0);
        p->last_entry = p->best->status.end;
    }
}

static bool is_open(const struct promotion *p)
{
    return !p->serves && p->failure.code == 0;
}

/* A refusal may also mean that the site has the promotion in its log, and is about to serve. So *p keeps the figures of
 * the last candidate that was accepted. */
static void advance(struct admin *a, const struct surveyed_group *g, struct promotion *p, uint64_t elapsed_ms)
{
    struct promotion next = *p;
    struct site_progress progress = {0};
    struct err err;
    plan_group(a, g, &next);
    p->serves = next.serves;
    struct remoting_out q = request_with(RAFT_PROMOTE_SITE, "site", str_of(next.site));
    int rc = next.failure.code;
    if (is_open(&next))
        rc = site_ask_progress(a, next.best->address, &q, &progress, &err);
    else
        err = next.failure;
    if (rc == 0 && !p->serves)
        *p = next;
    if (rc == ERR_INVALID || rc == ERR_NO_PERMISSION || (rc != 0 && elapsed_ms > REFUSED_MS))
        err_set(&p->failure, rc, "%s", err.text);
    else if (!p->serves && elapsed_ms > GIVE_UP_MS)
        err_set(&p->failure, ERR_TIMEOUT, "%s has not elected a leader", p->site);
}

static void carry_out(struct admin *a, struct site_survey *s, struct promotion *promotions)
{
    for (uint64_t begun_ms = clock_mono_ms();;) {
        uint32_t open = 0;
        for (uint32_t i = 0; i < s->count; i++) {
            if (is_open(&promotions[i]))
                advance(a, &s->groups[i], &promotions[i], clock_mono_ms() - begun_ms);
            open += is_open(&promotions[i]);
        }
        if (open == 0)
            return;
        asker_pause(a->site.asker, SITE_PAUSE_MS);
        site_survey_refresh(a, s);
    }
}

static void show(struct admin *a, const struct site_survey *s, const struct promotion *promotions)
{
    static const struct column columns[] = {{"#Broker Name", "brokerName", -22},
                                            {"#Voters", "voters", -14},
                                            {"#Last Entry", "lastEntry", 12},
                                            {"#Has All Stored Before", "hasAllStoredBefore", -24},
                                            {"#Result", "result", 0},
                                            {0}};
    report_table(a, "groups", columns);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct promotion *p = &promotions[i];
        report_text(a, s->groups[i].name);
        report_text(a, p->site);
        report_i64(a, p->last_entry);
        report_time(a, p->newest_ms);
        if (p->failure.code != 0)
            report_fmt(a, "not promoted: %s", p->failure.text);
        else
            report_text(a, !p->serves          ? "would be promoted"
                           : p->last_entry > 0 ? "promoted"
                                               : "serves there already");
    }
}

static int promote_site(struct admin *a, struct err *err)
{
    struct site_survey survey;
    int rc = site_survey_make(a, &survey, err);
    struct promotion *promotions = mem_new(survey.count + 1, sizeof *promotions);
    for (uint32_t i = 0; i < survey.count; i++)
        plan_group(a, &survey.groups[i], &promotions[i]);
    if (rc == 0 && !a->dry_run)
        carry_out(a, &survey, promotions);
    if (rc == 0)
        show(a, &survey, promotions);
    for (uint32_t i = 0; rc == 0 && i < survey.count; i++)
        if (promotions[i].failure.code != 0)
            rc = err_set(err, ERR_IO, "%s: %s", survey.groups[i].name, promotions[i].failure.text);
    if (rc == 0 && survey.absent.code != 0)
        rc = err_set(err, ERR_IO, "incomplete, %s", survey.absent.text);
    free(promotions);
    site_survey_release(&survey);
    return rc;
}

const struct admin_verb promote_site_verb = {
    "promoteSite",
    "Give the vote to another site after the voters were lost; the newest messages may be missing",
    promote_site,
    VERB_CHANGES | VERB_PLANS | VERB_NAMESRV,
    {SITE_OPTIONS,
     {'f', "force", OPT_FLAG,
      "also with less than a majority of the site's replicas, or without older unread messages"}}};
