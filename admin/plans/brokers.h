/* brokers.h - plans about a whole broker group. Each takes the argument "broker", its name, unless it is direct. */
#ifndef CLIENT_ADMIN_PLANS_BROKERS_H
#define CLIENT_ADMIN_PLANS_BROKERS_H

#include "admin/plans/plan.h"

#define BROKER_SETTING_SIZE 32u

extern const struct step_kind leader_kind;  /* "n1" */
extern const struct step_kind setting_kind; /* The subject is a setting of brokers, and its value a text. */
extern const struct step_kind permission_kind; /* the setting brokerPermission */

/* [to]: a replica's id; else the one that has most of the log. It waits for the new leader, unless [waits] is false. */
plan_preview preview_hand_over;
plan_preview preview_direct_setting; /* name value */
plan_preview preview_stop_writing, preview_resume_writing;

/* "" when the broker has no such setting, or its value is too long. */
int brokers_ask_setting(struct plan *p, const char *broker, const char *name, char value[BROKER_SETTING_SIZE],
                        struct err *err) MUSTCHECK;
/* Writes a line of Java properties. It is escaped, so that a line break in a value does not begin a second setting. */
void brokers_write_setting(struct bld *to, struct str name, struct str value);

#endif
