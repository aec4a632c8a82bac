/*
 * switch_site.c - switchSite: makes the replicas of a site the voters of every group, and all others standbys.
 *
 * Each group carries out its switch by itself. We only repeat the request until it is done, so an interrupted command
 * can be run again.
 */
#include "tools/mqadmin/cluster/switch_site.h"

#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/base/mem.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/cluster/site_survey.h"

#define ELECTION_MS  5000u  /* A group without a leader has this long before the plan is made. */
#define NO_ANSWER_MS 30000u /* We give up when a group has refused, or not answered, for so long. */
#define TELL_MS      2000u
#define WAIT_S       3600
#define WAIT_MAX_S   (7 * 86400)

struct group_switch {
    char site[SITE_TEXT_MAX], others[SITE_TEXT_MAX];
    int64_t lag_ms;
    uint32_t turn; /* which replica is asked; any of them forwards the request to the leader */
    uint64_t heard_ms;
    struct site_progress progress, told;
};

static int plan_group(const struct admin *a, const struct surveyed_group *g, struct group_switch *out,
                      struct err *err)
{
    const struct surveyed_replica *leader = surveyed_leader(g);
    if (!leader)
        return err_set(err, ERR_BUSY, "%s has no leader; if its site is lost, see promoteSite", g->name);
    const struct replica_status *status = &leader->status;
    uint32_t count = 0, usable = 0;
    *out = (struct group_switch){.turn = (uint32_t)(leader - g->replicas)};
    for (const struct status_member *m = status->members; m < status->members + status->member_count; m++) {
        bool is_inside = site_has_member(a, g, status, m);
        site_text_add(is_inside ? out->site : out->others, m->id);
        count += is_inside;
        usable += is_inside && (m->health == REPLICA_HEALTHY || m->health == REPLICA_BEHIND);
        if (is_inside && m->lag_ms > out->lag_ms)
            out->lag_ms = m->lag_ms;
    }
    if (count == 0)
        return err_set(err, ERR_NOT_FOUND, "%s has no replica in %s", g->name, admin_value(a, 'z'));
    if (usable <= count / 2)
        return err_set(err, ERR_BUSY, "of %s in %s, only %u follow the leader", out->site, g->name, usable);
    return 0;
}

static int plan(struct admin *a, struct site_survey *s, struct group_switch *switches, struct err *err)
{
    uint64_t end_ms = clock_mono_ms() + ELECTION_MS;
    for (;;) {
        int rc = s->absent.code != 0 ? err_set(err, ERR_IO, "%s", s->absent.text) : 0;
        for (uint32_t i = 0; rc == 0 && i < s->count; i++)
            rc = plan_group(a, &s->groups[i], &switches[i], err);
        rc = rc != 0 ? rc : site_check_zones(a, s, err);
        if (rc != ERR_BUSY || clock_mono_ms() >= end_ms)
            return rc == 0 ? 0 : err_set(err, rc, "nothing was changed: %s", err->text);
        asker_pause(a->site.asker, SITE_PAUSE_MS);
        site_survey_refresh(a, s);
    }
}

static void show_plan(struct admin *a, const struct site_survey *s, const struct group_switch *switches)
{
    static const struct column columns[] = {{"#Broker Name", "brokerName", -22},
                                            {"#New Voters", "voters", -18},
                                            {"#New Standbys", "standbys", -18},
                                            {"#Lag(ms)", "lagMs", 0},
                                            {0}};
    report_table(a, "groups", columns);
    for (uint32_t i = 0; i < s->count; i++) {
        report_text(a, s->groups[i].name);
        report_text(a, switches[i].site);
        report_text(a, switches[i].others);
        report_i64(a, switches[i].lag_ms);
    }
    fflush(stdout);
}

/* Returns an error only if there is no use in asking again. */
static int advance(struct admin *a, const struct surveyed_group *g, struct group_switch *sw, struct err *err)
{
    struct remoting_out q = request_with(RAFT_SWITCH_SITE, "site", str_of(sw->site));
    int rc = site_ask_progress(a, g->replicas[sw->turn % g->count].address, &q, &sw->progress, err);
    if (rc == 0)
        sw->heard_ms = clock_mono_ms();
    else
        sw->turn++;
    if (rc == ERR_INVALID || rc == ERR_NO_PERMISSION ||
        (rc != 0 && clock_mono_ms() > sw->heard_ms + NO_ANSWER_MS))
        return err_set(err, rc, "%s: %s; run the command again to continue", g->name, err->text);
    return 0;
}

static int carry_out(struct admin *a, const struct site_survey *s, struct group_switch *switches,
                     uint64_t wait_ms, struct err *err)
{
    uint64_t begun_ms = clock_mono_ms();
    for (uint32_t i = 0; i < s->count; i++)
        switches[i].heard_ms = begun_ms;
    for (;; asker_pause(a->site.asker, SITE_PAUSE_MS)) {
        uint32_t open = 0;
        for (uint32_t i = 0; i < s->count; i++) {
            struct group_switch *sw = &switches[i];
            int rc = sw->progress.done ? 0 : advance(a, &s->groups[i], sw, err);
            if (rc != 0)
                return rc;
            open += !sw->progress.done;
            if (sw->progress.done || clock_mono_ms() < begun_ms + TELL_MS ||
                strcmp(sw->progress.waits_for, sw->told.waits_for) == 0)
                continue;
            escape_fprintf(stderr, "%s waits for %s\n", s->groups[i].name, sw->progress.waits_for);
            sw->told = sw->progress;
        }
        if (open == 0)
            return 0;
        if (clock_mono_ms() >= begun_ms + wait_ms)
            return err_set(err, ERR_TIMEOUT, "%u groups are not done yet, and go on by themselves", open);
    }
}

static int switch_site(struct admin *a, struct err *err)
{
    struct site_survey survey = {0};
    int64_t wait_s;
    int rc = admin_quantity(a, 'w', "seconds", WAIT_S, 0, WAIT_MAX_S, &wait_s, err);
    rc = rc != 0 ? rc : site_survey_make(a, &survey, err);
    struct group_switch *switches = mem_new(survey.count + 1, sizeof *switches);
    rc = rc != 0 ? rc : plan(a, &survey, switches, err);
    if (rc == 0)
        show_plan(a, &survey, switches);
    if (rc == 0 && !a->dry_run)
        rc = carry_out(a, &survey, switches, (uint64_t)wait_s * 1000, err);
    if (rc == 0 && !a->dry_run)
        report_note(a, "%s has the voters now. Nothing was lost.\n", admin_value(a, 'z'));
    free(switches);
    site_survey_release(&survey);
    return rc;
}

const struct admin_verb switch_site_verb = {
    "switchSite",
    "Move the voters of all groups to another site, without loss",
    switch_site,
    VERB_CHANGES | VERB_PLANS | VERB_NAMESRV,
    {SITE_OPTIONS, {'w', "wait", OPT_VALUE, "seconds to wait; the switch continues regardless (3600)"}}};
