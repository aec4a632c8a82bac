/* redelivery.c - runs a redelivery plan, and prints its warnings and its count; see redelivery.h. */
#include "tools/mqadmin/messages/redelivery.h"

#include <inttypes.h>

#include "tools/mqadmin/cli/report.h"

int redelivering_plan(struct admin *a, struct redelivering *r, struct err *err)
{
    static const char *const warnings[][2] = {
        {"replayedBefore",
         "This replay has run before. What it delivered then is left out; --again starts over."},
        {"filterUnknown",
         "No consumer of the group is running, and it has no filter on record, so none is applied."},
        {"orderByBroker",
         "A queue has moved between broker groups, and messages keep their order only within each. "
         "For a strict order, replay one --broker after the other."},
        {"notRemembered",
         "This broker records only an unfiltered --all, so a later one sends these once more."}};
    r->planning.runner.context.arg = &r->hooks;
    planning_open(a, &r->planning);
    int rc = runner_plan(&r->planning.runner, err);
    for (size_t i = 0; rc == 0 && i < sizeof warnings / sizeof warnings[0]; i++)
        if (runner_warns(&r->planning.runner, warnings[i][0]))
            report_notice("%s", warnings[i][1]);
    return rc;
}

int redelivering_apply(struct redelivering *r, struct err *err)
{
    int rc = r->planning.admin->dry_run ? 0 : runner_apply(&r->planning.runner, err);
    r->messages = plan_sums(r->planning.runner.plan).messages;
    return rc;
}

void redelivering_report(const struct redelivering *r, const char *things, const char *done,
                         const char *possible)
{
    struct admin *a = r->planning.admin;
    report_note(a, "%" PRId64 " %s%s %s%s\n", r->messages, things, r->messages == 1 ? "" : "s",
                a->dry_run ? "would be " : "", done);
    report_counted(a, NULL, a->dry_run ? possible : done, (uint64_t)r->messages);
    if (a->dry_run)
        report_note(a, "dry run: nothing was changed\n");
}

void redelivering_tell(void *, enum redelivery_outcome outcome, struct str id, struct str)
{
    if (outcome == REDELIVERY_NO_TOPIC || outcome == REDELIVERY_TOO_LARGE)
        report_notice("passed over: message %.*s %s", (int)id.len, id.p,
                      outcome == REDELIVERY_TOO_LARGE
                          ? "has no room for the properties of a retry"
                          : "does not say from which topic it came: resend it with --topic, or discard it");
}
