/* brokers.h - plans about a whole broker group. Each takes the argument "broker", its name. */
#ifndef CLIENT_ADMIN_PLANS_BROKERS_H
#define CLIENT_ADMIN_PLANS_BROKERS_H

#include "admin/plans/plan.h"

#define BROKER_SETTING_SIZE 32u

extern const struct step_kind leader_kind;     /* "n1" */
extern const struct step_kind permission_kind; /* the setting brokerPermission */

plan_preview preview_hand_over; /* [to]: a replica's id; else the one that has most of the log */
plan_preview preview_stop_writing, preview_resume_writing;

/* "" when the broker has no such setting, or its value is too long. */
int brokers_ask_setting(struct plan *p, const char *broker, const char *name, char value[BROKER_SETTING_SIZE],
                        struct err *err) MUSTCHECK;

#endif
