/* planning.c - gives the runner of changes its input, and prints what it does; see planning.h. */
#include "tools/mqadmin/cli/planning.h"

#include <stdlib.h>
#include <unistd.h>

#include "common/auth/credentials.h"
#include "common/base/cut.h"
#include "common/json/json_put.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/effects.h"
#include "tools/mqadmin/cli/following.h"
#include "tools/mqadmin/cli/report.h"

/* As the console says them. */
static const struct {
    const char *code, *text;
} warnings[] = {
    {"outsideKept",
     "An offset lies before the oldest message that is kept. Expired messages do not come again."},
    {"queueByQueue", "These brokers move offsets queue by queue, not all at once."},
    {"queuesUnread", "Some queues will not be read. Their messages reach no consumer."},
    {"keysMove", "Keys move to other queues, so a new message may overtake an older one of its key."},
    {"keysChangeGroup",
     "Keys of an ordered topic move to the added broker group, so a new message may overtake an older one. "
     "To keep the order, use updateStaticTopic --convert and rebalance instead, or relayTopic."},
    {"keepsOrder",
     "Each key keeps its order: new messages wait until the groups have consumed the old ones."},
    {"retires", "The queues that go stay readable until every group has consumed them."},
    {"retentionShorter", "Messages may expire sooner. A longer retention does not bring them back."},
    {"orderNotTold",
     "The topic's orderTopicConf may still have the old number of queues: see updateOrderConf."},
    {"topicNotThere", "Broker groups that lack the topic do not get it, because only attributes are named. "
                      "To add it to one, name its broker with -b."},
    {"groupUnread", "The key may not read the group. Its other settings get their defaults on "
                    "RocketMQ or LedgerMQ before 0.7.0."},
    {"batchQueue", "queue.type=BatchCQ is only a label in LedgerMQ: "
                   "every topic takes batches, and indexes each of their messages."},
    {"subjectMissing", "A broker group has no such topic or user (* is not a wildcard). The quota applies "
                       "there once it exists."},
    {"converts",
     "Clients that do not know static topics can no longer use this topic. Offsets that are stored "
     "outside the brokers must be renamed to the broker __syslo__global__."},
    {"pausesSends", "Ordered topics take no sends until the retirement has gone on, or is cancelled."},
    {"differsNow",
     "Some values read back differently: consumers have gone on, or the change takes its time."},
    {"notReadBack", "A broker did not answer when the values were read back."},
};

void planning_begin(struct admin_out *args)
{
    admin_out_begin(args);
    jw_object(&args->w);
}

void planning_put(const struct admin *a, struct admin_out *args, const char *key, char letter)
{
    if (admin_has(a, letter))
        jw_put_cstr(&args->w, key, admin_value(a, letter));
}

void planning_put_granted(const struct admin *a, struct admin_out *args, const struct granted_option *options)
{
    jw_put_object(&args->w, "granted");
    for (const struct granted_option *o = options; o->letter; o++)
        if (admin_has(a, o->letter))
            jw_put_bool(&args->w, model_name(o->row), true);
    jw_end_object(&args->w);
}

const char *planning_result(const struct step *s)
{
    return s->result == STEP_NOT_TRIED ? "not tried" : step_result_name(s->result);
}

void planning_print_warning(const char *code)
{
    for (size_t i = 0; i < sizeof warnings / sizeof warnings[0]; i++)
        if (strcmp(code, warnings[i].code) == 0)
            report_notice("%s", warnings[i].text);
}

void planning_warn(const struct plan *p)
{
    for (uint32_t i = 0; i < p->warning_count; i++)
        planning_print_warning(p->warnings[i]);
}

/* These plans are for all groups or none. */
int planning_check_reach(const struct plan *p, struct err *err)
{
    for (uint32_t i = 0; i < p->count; i++)
        if (p->steps[i].is_absent && p->steps[i].result == STEP_NOT_TRIED)
            return err_set(err, ERR_IO,
                           "nothing was changed, a whole broker group is down: %s; it can follow only "
                           "to settings that all groups then have",
                           p->steps[i].broker);
    return 0;
}

/* ---- consent ---- */

static const struct admin_option *option_for(const struct admin *a, unsigned effect)
{
    return admin_find_option(a->verb, effect == EFFECT_WIDENS_ACCESS ? STR("--grant") : STR("--discard"));
}

static bool has_option_for(const struct admin *a, unsigned effect)
{
    const struct admin_option *option = option_for(a, effect);
    return option && admin_has(a, option->letter);
}

/* A script, a pipeline and a job in the background have nobody to answer. */
static bool has_person(void)
{
    return tcgetpgrp(STDIN_FILENO) == getpgrp() && isatty(STDERR_FILENO);
}

/* A dry run changes nothing, so it goes on, and says what the real one will need. */
static bool ask_person(const struct admin *a, unsigned effects)
{
    bool takes = effects & EFFECTS_TAKING, widens = effects & EFFECT_WIDENS_ACCESS;
    if (a->dry_run) {
        if (!(a->verb->flags & VERB_GIVES_UP))
            report_notice("this change needs %s", !widens ? "--discard"
                                                  : takes ? "--discard and --grant"
                                                          : "--grant");
        return true;
    }
    fflush(stdout);
    fprintf(stderr, "%s Go on? [y/N] ",
            !widens ? "Stored messages would be lost."
            : takes ? "Stored messages would be lost, and access widened."
                    : "Access would be widened.");
    char answer[16];
    struct str word = fgets(answer, sizeof answer, stdin) ? str_trim(str_of(answer)) : STR("");
    return str_is_nocase(word, "y") || str_is_nocase(word, "yes");
}

int planning_seek_consent(const struct admin *a, unsigned effect, const char *why, struct err *err)
{
    ENSURE((effect & EFFECTS_TAKING || effect == EFFECT_WIDENS_ACCESS) && option_for(a, effect));
    if (has_option_for(a, effect))
        return 0;
    if (!a->dry_run && !has_person())
        return err_set(err, ERR_INVALID, "nothing was changed: %s, and %s", why,
                       effect & EFFECTS_TAKING ? "--discard gives them up" : "--grant allows that");
    report_notice("%s", why);
    return ask_person(a, effect) ? 0 : err_set(err, ERR_INVALID, "nothing was changed");
}

/* ---- the runner's hooks ---- */

/* While consent is lacking, the change is worded as a preview. */
static void show(struct runner *runner, const struct plan *p)
{
    const struct admin *a = ((struct planning *)runner)->admin;
    const struct admin preview = {.dry_run = true};
    if (!runner->has_begun && runner_unconsented(runner) & (runner->refuses | EFFECTS_REFUSED))
        a = &preview;
    if (runner->targets)
        effects_print_changes(a, p);
    effects_print_deletions(a, p);
    if (runner->refuses & EFFECT_SKIPS)
        effects_print_unread(a, p);
    if (!runner->has_begun && p == runner_next_plan(runner, &(uint32_t){0}))
        effects_print_widening(runner);
}

static bool ask_about(struct runner *runner, unsigned effects)
{
    return ask_person(((struct planning *)runner)->admin, effects);
}

static void print_done(struct runner *runner, const struct plan *p)
{
    struct planning *c = (struct planning *)runner;
    const char *address = p->context.target->replicas[0].address;
    if (c->report)
        c->report(c->admin, p, address);
    else if (c->before)
        report_done(c->admin, address, "%s%s%s", c->before, address, c->after);
}

static void print_failure(struct runner *runner, const struct err *why)
{
    report_error(((struct planning *)runner)->admin, "%s", why->text);
}

/* ---- running ---- */

void planning_open(struct admin *a, struct planning *c)
{
    static const struct runner_hooks unattended = {.show = show, .done = print_done, .failed = print_failure},
                                     asking = {.show = show,
                                               .ask = ask_about,
                                               .done = print_done,
                                               .failed = print_failure};
    if (has_option_for(a, EFFECT_DISCARDS))
        jw_put_bool(&c->args.w, "discard", true);
    if (has_option_for(a, EFFECT_WIDENS_ACCESS))
        jw_put_bool(&c->args.w, "grant", true);
    jw_end_object(&c->args.w);
    if (a->verb->flags & VERB_GIVES_UP)
        c->runner.asks = EFFECT_DISCARDS;
    else
        c->runner.refuses |= EFFECTS_TAKING;
    if (option_for(a, EFFECT_WIDENS_ACCESS))
        c->runner.refuses |= EFFECT_WIDENS_ACCESS;
    c->admin = a;
    c->runner.context.site = a->site;
    c->runner.context.steps_max = PLANNING_STEPS_MAX;
    c->runner.args = admin_out_text(&c->args);
    c->runner.is_of_accounts = a->verb->flags & VERB_SHARES_ACCOUNTS;
    c->runner.is_local = !(a->verb->flags & (VERB_SHARES | VERB_SHARES_ACCOUNTS));
    c->runner.caller = a->dry_run ? NULL : credentials_of(asker_loop(a->site.asker));
    c->runner.hooks = a->dry_run || has_person() ? &asking : &unattended;
}

void planning_release(struct planning *c)
{
    runner_release(&c->runner);
    free(c->targets);
    bld_drop(&c->args.text);
}

int planning_run(struct admin *a, plan_preview *preview, struct admin_out *args,
                 void (*report)(struct admin *a, const struct plan *p), struct err *err)
{
    struct planning c = {.runner = {.context.shares = true, .preview = preview}, .args = *args};
    c.args.w.out = &c.args.text;
    args->text = (struct bld){0};
    planning_open(a, &c);
    int rc = runner_plan(&c.runner, err);
    rc = rc != 0 ? rc : planning_check_reach(c.runner.plan, err);
    if (rc == 0)
        runner_show(&c.runner);
    rc = rc != 0 ? rc : runner_seek_consent(&c.runner, err);
    if (rc == 0) {
        rc = a->dry_run ? 0 : runner_apply(&c.runner, err);
        planning_warn(c.runner.plan);
        following_print_change(a, &c.runner, rc);
        report(a, c.runner.plan);
        if (a->dry_run)
            report_note(a, "dry run: nothing was changed\n");
    }
    planning_release(&c);
    return rc;
}

int planning_run_direct(struct admin *a, struct planning *c, struct err *err)
{
    planning_open(a, c);
    int rc = c->targets ? 0 : admin_targets(a, &c->targets, err);
    c->runner.targets = c->targets;
    rc = rc != 0 ? rc : runner_run(&c->runner, err);
    if (c->runner.has_begun)
        following_print_change(a, &c->runner, rc);
    /* updateTopic tells of the phases of a resize in its own words. */
    for (size_t i = 0; i < sizeof warnings / sizeof warnings[0] && c->runner.plan; i++)
        if (runner_warns(&c->runner, warnings[i].code) && strcmp(warnings[i].code, "keepsOrder") != 0 &&
            strcmp(warnings[i].code, "retires") != 0)
            planning_print_warning(warnings[i].code);
    return rc;
}
