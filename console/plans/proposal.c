/* proposal.c - see proposal.h. */
#include "console/plans/proposal.h"

#include <stdio.h>

#include "admin/plans/runner.h"
#include "admin/plans/undo.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/rng.h"
#include "common/json/json_put.h"
#include "console/cache/put.h"

/* ---- how dangerous ---- */

/* A group's offsets and its retry topic count as the group. */
static const char *object_of(const struct step *s)
{
    return s->group[0] ? s->group : s->topic[0] ? s->topic : s->subject[0] ? s->subject : s->broker;
}

static int compare_objects(const void *x, const void *y)
{
    const struct step *a = *(const struct step *const *)x, *b = *(const struct step *const *)y;
    int order = strcmp(a->group, b->group);
    return order != 0 ? order : strcmp(object_of(a), object_of(b));
}

static void count_objects(struct proposal *p)
{
    uint32_t count = p->plan->count;
    const struct step **sorted = mem_new(count, sizeof sorted[0]);
    for (uint32_t i = 0; i < count; i++)
        sorted[i] = &p->plan->steps[i];
    qsort(sorted, count, sizeof sorted[0], compare_objects);
    for (uint32_t i = 0; i < count; i++)
        p->objects += i == 0 || compare_objects(&sorted[i - 1], &sorted[i]) != 0;
    snprintf(p->object, sizeof p->object, "%s", count > 0 ? object_of(sorted[0]) : "");
    free(sorted);
}

static bool deletes(const struct plan *plan)
{
    for (uint32_t i = 0; i < plan->count; i++)
        if ((plan->steps[i].kind->is_object && !plan->steps[i].after) ||
            effects_of(plan, &plan->steps[i]) & EFFECT_DISCARDS)
            return true;
    return false;
}

/* A new user or rule says that by itself. */
static void warn_of_widening(struct plan *plan)
{
    for (const struct step *s = plan->steps; s < plan->steps + plan->count; s++)
        if (s->before && effects_of(plan, s) & EFFECT_WIDENS_ACCESS)
            plan_warn(plan, "accessWidens");
}

/* An operator may repeat any number of messages, so the undo of that operator's change may skip as many again. */
static int64_t skips_at_ease(const struct proposal *p)
{
    const struct json *change = p->plan->args;
    bool is_own = p->wish.undoes[0] && str_is(json_get_str(change, "user"), p->wish.user);
    return PROPOSAL_SKIPS_AT_EASE + (is_own ? json_get_i64(change, "repeated", 0) : 0);
}

/* By what the plan does, not by its name: an undo can delete a topic, and a reset can skip a million messages. */
static void assess(struct proposal *p)
{
    count_objects(p);
    warn_of_widening(p->plan);
    bool is_grave = p->objects > 1 || deletes(p->plan) || plan_warns(p->plan, "becomesSuper") ||
                    plan_sums(p->plan).skipped > skips_at_ease(p);
    p->risk = is_grave ? RISK_HIGH : p->wish.action->risk;
    if (p->objects > 1)
        snprintf(p->confirm, sizeof p->confirm, "%u", p->objects);
    else if (p->risk == RISK_HIGH)
        memcpy(p->confirm, p->object, sizeof p->confirm);
}

/* ---- making ---- */

/* A broker group that is wholly down is in no route, so the plan looks complete without it. But a plan that has
 * loaded the members has steps for those. */
static void warn_of_absent(struct site site, struct plan *plan)
{
    char topic[PLAN_NAME_MAX + 1];
    str_copy(json_get_str(plan->args, "topic"), topic, sizeof topic);
    if (json_get_str(plan->args, "broker").len == 0 &&
        !members_include_absent(&plan->members, site, NULL, topic[0] ? topic : NULL))
        plan_warn(plan, "groupDown");
}

int proposal_make(struct site site, const struct wish *wish, struct proposal **out, struct err *err)
{
    struct runner runner = {.context = {.site = site, .steps_max = PROPOSAL_STEPS_MAX, .shares = true},
                            .preview = wish->action->preview,
                            .args = buf_str(wish->input)};
    *out = NULL;
    int rc = runner_plan(&runner, err);
    if (rc != 0)
        return rc;
    struct proposal *p = *out = mem_new(1, sizeof *p);
    *p = (struct proposal){.wish = *wish, .plan = runner.plan, .wall_ms = clock_wall_ms()};
    buf_ref(wish->args);
    buf_ref(wish->input);
    snprintf(p->id, sizeof p->id, "%016llx", (unsigned long long)rng_entropy());
    warn_of_absent(site, p->plan);
    assess(p);
    return 0;
}

void proposal_free(struct proposal *p)
{
    if (!p)
        return;
    buf_unref(p->wish.args);
    buf_unref(p->wish.input);
    plan_free(p->plan);
    free(p);
}

size_t proposal_shrink(struct proposal *p)
{
    return sizeof *p + p->wish.args->cap + (p->wish.input != p->wish.args ? p->wish.input->cap : 0) +
           plan_shrink(p->plan);
}

/* ---- writing ---- */

static bool has_result(const struct plan *plan, enum step_result result)
{
    for (uint32_t i = 0; i < plan->count; i++)
        if (plan->steps[i].result == result)
            return true;
    return false;
}

const char *proposal_result(const struct proposal *p)
{
    if (p->stage == PROPOSAL_SHOWN)
        return "planned";
    if (p->stage == PROPOSAL_BEGUN || has_result(p->plan, STEP_UNKNOWN))
        return "unknown";
    bool has_changed = has_result(p->plan, STEP_DONE) || has_result(p->plan, STEP_FOLLOWING);
    if (has_result(p->plan, STEP_REFUSED) || has_result(p->plan, STEP_NOT_TRIED))
        return has_changed ? "partial" : "refused";
    return has_changed ? "done" : "unchanged";
}

static void put_summary(struct jw *w, const struct proposal *p)
{
    struct plan_sums sums = plan_sums(p->plan);
    jw_put_cstr(w, "id", p->id);
    jw_put_u64(w, "time", p->wall_ms);
    jw_put_cstr(w, "user", p->wish.user);
    jw_put_cstr(w, "action", p->wish.action->name);
    jw_put_cstr(w, "object", p->object);
    jw_put_i64(w, "objects", p->objects);
    jw_put_cstr(w, "result", proposal_result(p));
    put_text(w, "error", p->failure.code != 0 ? p->failure.text : "");
    risk_put(w, p->wish.action, p->risk);
    put_text(w, "confirm", p->confirm);
    jw_put_i64(w, "skipped", sums.skipped);
    jw_put_i64(w, "repeated", sums.repeated);
    jw_put_i64(w, "messages", sums.messages);
    jw_put_bool(w, "undoable", undo_is_possible(p->plan));
    put_text(w, "undoes", p->wish.undoes);
    jw_put_array(w, "warnings");
    for (uint32_t i = 0; i < p->plan->warning_count; i++)
        jw_cstr(w, p->plan->warnings[i]);
    jw_end_array(w);
}

void proposal_write_summary(struct jw *w, const struct proposal *p)
{
    jw_object(w);
    put_summary(w, p);
    jw_end_object(w);
}

void proposal_write(struct jw *w, const struct proposal *p)
{
    jw_object(w);
    put_summary(w, p);
    jw_key(w, "args");
    jw_raw(w, p->wish.args->len <= PROPOSAL_ARGS_KEPT_BYTES ? buf_str(p->wish.args) : STR("{}"));
    if (p->plan->outlook)
        value_put(w, "outlook", p->plan->outlook);
    undo_put_steps(w, p->plan); /* audit.c knows a whole line by their end. */
    jw_end_object(w);
}
