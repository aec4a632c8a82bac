/*
 * audit_codes.h - which requests the audit trail records when they are allowed, by their code. The list is a column of
 * requests.def. Refusals are recorded whatever their code is. Pure.
 */
#ifndef COMMON_AUDIT_CODES_H
#define COMMON_AUDIT_CODES_H

#include "common/protocol/remoting.h"

enum audit_kind {
    AUDIT_NOTHING, /* questions, heartbeats, registrations */
    AUDIT_CHANGE,  /* always */
    AUDIT_SEND,    /* with auditSends */
    AUDIT_PULL,    /* with auditPulls */
};

enum audit_kind audit_kind_of(const struct remoting_cmd *cmd);

#endif
