/*
 * joint.h - one request that asks for several log entries, answered together: "ok" when all were applied, else the
 * first refusal. Entries stand or fall alone: what was applied before a refusal stays.
 *
 *     struct joint *j = joint_new(req, json_count(list));
 *     for each: propose_command(f->proposals, kind, &message.base, joint_done, j);
 */
#ifndef BROKER_FRONT_JOINT_H
#define BROKER_FRONT_JOINT_H

#include "broker/pipeline/request/gate.h"

struct joint;

/* Takes the request (gate_keep). `count` > 0 proposals must follow, each with joint_done and the joint. */
struct joint *joint_new(const struct request *req, uint32_t count);
/* If all are applied, `respond` gets the request, to answer and end it. Call this before the last proposal. */
void joint_on_success(struct joint *j, void (*respond)(struct pending *request));
void joint_done(void *joint, int err, const struct dl_entry *e, const struct state_result *r);

#endif
