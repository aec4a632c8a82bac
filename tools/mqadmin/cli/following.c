/* following.c - prints which absent members will follow a change, and what they will not do. */
#include "tools/mqadmin/cli/following.h"
#include "tools/mqadmin/cli/report.h"

#include <stdlib.h>

void following_print(const struct admin *a, const char *member)
{
    report_notice("broker group %s is down, and %s follow when it returns", member,
                  a->dry_run ? "would" : "will");
}

void following_print_missed(struct admin *a, const char *member)
{
    report_error(a, "incomplete, a whole broker group is down: %s; " GROUP_DOWN_CURE, member);
    a->exit_status = EXIT_FAILURE;
}

static void print_member(struct admin *a, const struct runner *r, const char *member)
{
    bool follows = false, is_missed = false;
    uint32_t at = 0;
    for (const struct plan *p; (p = runner_next_plan(r, &at));) {
        follows |= share_names_has(&p->following, member);
        for (const struct step *s = p->steps; s < p->steps + p->count; s++) {
            follows |= s->kind->is_hidden && a->dry_run;
            if (strcmp(s->broker, member) != 0 || s->result == STEP_UNCHANGED)
                continue;
            is_missed |= s->result == STEP_NOT_TRIED || s->result == STEP_UNKNOWN;
            follows |= s->result == STEP_FOLLOWING || a->dry_run;
        }
    }
    if (is_missed)
        following_print_missed(a, member);
    else if (follows)
        following_print(a, member);
}

static void print_kept(struct admin *a, const char *what)
{
    report_error(a, "a broker group that is down keeps its %s: repeat this when it is back", what);
    a->exit_status = EXIT_FAILURE;
}

void following_print_change(struct admin *a, const struct runner *r, int rc)
{
    const struct cluster_members *members = r->targets ? &r->members : &r->plan->members;
    bool is_shared = rc == 0 || !r->targets;
    for (uint32_t i = 0; i < members->count; i++) {
        if (members->at[i].is_absent && is_shared)
            print_member(a, r, members->at[i].group.name);
        else if (members->at[i].is_absent)
            following_print_missed(a, members->at[i].group.name);
    }
    if (is_shared && runner_warns(r, "readQueuesStay"))
        print_kept(a, "read queues");
    if (is_shared && runner_warns(r, "offsetsStay"))
        print_kept(a, "offsets");
}
