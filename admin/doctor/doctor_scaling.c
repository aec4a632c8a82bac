/* doctor_scaling.c - finds static queues that are not served, and unfinished retirements; see doctor_checks.h. */
#include "admin/doctor/doctor_checks.h"

#include <stdio.h>

static bool has_answered(const struct static_layout *l, const char *broker)
{
    for (uint32_t i = 0; i < l->group_count; i++)
        if (str_is(json_get_str(json_get(static_layout_config(l, i), "mappingDetail"), "bname"), broker))
            return true;
    return false;
}

/* Returns DOCTOR_CHECKS for a healthy queue. An earlier piece may name an owner that is down. */
static enum doctor_check fault_of(const struct static_layout *l, uint32_t id)
{
    const struct static_piece *last = static_layout_last(l, id);
    if (last && last->first_offset == STATIC_UNKNOWN)
        return CHECK_STATIC_MOVE_UNFINISHED;
    if (!last || !has_answered(l, last->broker))
        return CHECK_STATIC_QUEUE_UNOWNED;
    for (const struct static_piece *p = l->mapping.queues[id].pieces; p < last; p++)
        if (!has_answered(l, p->broker))
            return CHECK_STATIC_PIECE_MISSING;
    return DOCTOR_CHECKS;
}

static void check_queues(const struct static_layout *l, enum doctor_check check,
                         enum doctor_severity severity, struct doctor_report *report)
{
    uint32_t count = 0, first = 0;
    for (uint32_t id = 0; id < l->mapping.queue_count; id++)
        if (fault_of(l, id) == check && count++ == 0)
            first = id;
    if (count == 0)
        return;
    struct doctor_finding *finding = doctor_report_add(report, check, severity, &(struct doctor_place){0});
    doctor_set_text(finding, "topic", str_of(l->mapping.topic));
    doctor_set_number(finding, "queue", first);
    doctor_set_number(finding, "n", count);
}

static void check_group(const struct group_facts *g, struct doctor_report *report)
{
    const struct inventory *inventory = &g->inventory;
    struct doctor_place at = {0};
    snprintf(at.broker, sizeof at.broker, "%s", g->route.name);
    if (inventory->phase != RETIREMENT_ACTIVE && inventory->phase < RETIREMENT_PHASES &&
        inventory->phase != RETIREMENT_RETIRED)
        doctor_set_text(doctor_report_add(report, CHECK_RETIREMENT_UNFINISHED, DOCTOR_NOTE, &at), "phase",
                        str_of(retirement_phase_name(inventory->phase)));
    if (inventory->status && inventory_outbox(inventory) > 0)
        doctor_set_number(doctor_report_add(report, CHECK_OUTBOX_BACKLOG, DOCTOR_WARNING, &at), "n",
                          inventory_outbox(inventory));
    for (const struct json *t = json_first(inventory->status, "topics"); t; t = t->next) {
        if (inventory_paused_for(t).len == 0)
            continue;
        struct doctor_finding *finding = doctor_report_add(report, CHECK_TOPIC_PAUSED, DOCTOR_CRITICAL, &at);
        doctor_set_text(finding, "topic", t->key);
        doctor_set_text(finding, "group", inventory_paused_for(t));
    }
}

/* Returns 0 unless the group has a static topic of this name, and says when that was created. */
static int64_t creation_of(const struct group_facts *g, const char *topic)
{
    return g->inventory.status ? json_get_i64(inventory_topic(&g->inventory, str_of(topic)), "created", 0)
                               : 0;
}

/* Brokers cannot merge a deleted topic with its successor, and must not choose whose messages go. */
static void check_namesakes(const struct doctor_facts *facts, const char *topic, struct doctor_report *report)
{
    const struct group_facts *first = NULL;
    for (const struct group_facts *g = facts->groups; g < facts->groups + facts->group_count; g++) {
        if (creation_of(g, topic) == 0)
            continue;
        first = first ? first : g;
        if (creation_of(g, topic) == creation_of(first, topic))
            continue;
        struct doctor_place at = {0};
        snprintf(at.broker, sizeof at.broker, "%s", g->route.name);
        struct doctor_finding *finding =
            doctor_report_add(report, CHECK_STATIC_TOPICS_DIFFER, DOCTOR_CRITICAL, &at);
        doctor_set_text(finding, "topic", str_of(topic));
        doctor_set_text(finding, "group", str_of(first->route.name));
    }
}

void doctor_scaling_check(const struct doctor_facts *facts, struct doctor_report *report)
{
    for (uint32_t i = 0; i < facts->group_count; i++)
        check_group(&facts->groups[i], report);
    for (uint32_t i = 0; i < facts->layout_count; i++) {
        check_namesakes(facts, facts->layouts[i].mapping.topic, report);
        check_queues(&facts->layouts[i], CHECK_STATIC_QUEUE_UNOWNED, DOCTOR_CRITICAL, report);
        check_queues(&facts->layouts[i], CHECK_STATIC_PIECE_MISSING, DOCTOR_CRITICAL, report);
        check_queues(&facts->layouts[i], CHECK_STATIC_MOVE_UNFINISHED, DOCTOR_WARNING, report);
    }
}
