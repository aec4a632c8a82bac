/* credential.h - reads the MQv2-HMAC-SHA1 authorization of a gRPC call. Access control verifies it. Pure functions. */
#ifndef BROKER_GRPC_CORE_CREDENTIAL_H
#define BROKER_GRPC_CORE_CREDENTIAL_H

#include "broker/state/tables/accounts.h"
#include "common/protocol/remoting.h"

#define CREDENTIAL_DATE_MAX      47u /* This limits x-mq-date-time; RFC 3339 with nanoseconds has 35 bytes. */
#define CREDENTIAL_SIGNATURE_MAX 40u /* The hexadecimal digits of an HMAC-SHA1. */

/* A part that is missing or too long is empty. Without a user the call is not signed. */
struct credential {
    char user[ACCOUNT_NAME_MAX + 1];
    char date[CREDENTIAL_DATE_MAX + 1];
    char signature[CREDENTIAL_SIGNATURE_MAX + 1];
};

/* Fills `out` from the values of the headers authorization and x-mq-date-time, which may be any bytes. */
void credential_read(struct str authorization, struct str date, struct credential *out);
/* Adds the credential, which is lent until `request` is encoded, to the fields of a remoting request. */
void credential_put(const struct credential *credential, struct remoting_out *request);

#endif
