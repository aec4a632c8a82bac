/* doctor_owed.c - says who holds the disk with unread messages, when sends will stop, and how to give them up. */
#include "admin/doctor/doctor_checks.h"

#include <stdio.h>

#include "admin/owed.h"
#include "common/base/clock.h"
#include "common/text/size_text.h"

#define HOLDERS_NAMED 3u /* Limits the holders that get a finding, for each broker group. */

static void set_size(struct doctor_finding *f, const char *name, int64_t bytes)
{
    doctor_set_text(f, name, str_of(size_text((uint64_t)bytes).text));
}

static void add_outlook(const struct runtime_info *info, const struct doctor_place *at,
                        struct doctor_report *report)
{
    bool grows = info->owed_full_ms > 0;
    struct doctor_finding *f =
        doctor_report_add(report, grows ? CHECK_OWED_FILLS_DISK : CHECK_OWED_HIGH, DOCTOR_WARNING, at);
    set_size(f, "size", info->owed_bytes);
    set_size(f, "limit", info->owed_limit_bytes);
    if (!grows)
        return;
    char exact[CLOCK_TEXT_SIZE], minute[CLOCK_TEXT_SIZE];
    clock_text((uint64_t)info->owed_full_ms, exact);
    snprintf(minute, sizeof minute, "%.10s %.5s UTC", exact, exact + strlen("yyyy-mm-ddT"));
    doctor_set_text(f, "time", str_of(minute));
}

static void add_holder(const struct holder *holder, const struct doctor_place *at,
                       struct doctor_report *report)
{
    static const enum doctor_check checks[HOLDER_KINDS] = {[HOLDER_GROUP] = CHECK_HELD_BY_GROUP,
                                                           [HOLDER_READER] = CHECK_HELD_BY_GROUP,
                                                           [HOLDER_TRIAL] = CHECK_HELD_BY_TRIAL_GROUP,
                                                           [HOLDER_OPERATOR] = CHECK_HELD_FOR_OPERATOR,
                                                           [HOLDER_POLICY] = CHECK_HELD_BY_TOPIC};
    struct doctor_finding *f = doctor_report_add(report, checks[holder->kind], DOCTOR_WARNING, at);
    if (holder->group.len > 0)
        doctor_set_text(f, "group", holder->group);
    doctor_set_text(f, "topic", holder->topic);
    doctor_set_number(f, "n", holder->messages);
    set_size(f, "size", holder->bytes);
    char command[HOLDER_COMMAND_SIZE];
    holder_format_command(holder->kind, holder->group, holder->topic, str_of(at->broker), command);
    /* A command that is cut short could name another topic. The console shows longer ones. */
    bool fits = strlen(command) < DOCTOR_VALUE_MAX && command[0] != '\0';
    doctor_set_text(f, "command", fits ? str_of(command) : STR("mqadmin releaseReader"));
}

void doctor_owed_check(const struct runtime_info *info, int64_t now_ms, const struct doctor_place *at,
                       struct doctor_report *report)
{
    /* While sends are refused, CHECK_UNREAD_HOLDS_LOG says so. */
    if (!str_is(info->retention_blocked, "unread")) {
        if (!owed_is_near_limit(info, now_ms))
            return;
        add_outlook(info, at, report);
    }
    struct str list = info->owed_holders;
    struct holder holder;
    for (uint32_t i = 0; i < HOLDERS_NAMED && owed_next_holder(&list, &holder); i++)
        add_holder(&holder, at, report);
}
