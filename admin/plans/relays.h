/*
 * relays.h - the orders of admin/drain.h as plans. A step is the relay into its topic at one broker group, and
 * its value is the phase. There is no undo, as copied messages stay copied: the way back is to fold or to cancel.
 */
#ifndef CLIENT_ADMIN_PLANS_RELAYS_H
#define CLIENT_ADMIN_PLANS_RELAYS_H

#include "admin/plans/plan.h"

plan_preview preview_relay_topic;  /* topic target queues [group] [readers] [key] [rate] */
plan_preview preview_resume_relay; /* target [rate] */
plan_preview preview_pause_relay, preview_fold_relay, preview_cancel_relay; /* target */

#endif
