/* session.h - blocking requests to one side of a migration. A session belongs to one thread. */
#ifndef MQMIGRATE_SESSION_H
#define MQMIGRATE_SESSION_H

#include "admin/site.h"
#include "common/auth/credentials.h"

/* Credentials belong to a loop, so each side has a loop of its own. */
struct session {
    struct loop *loop;
    struct site site; /* It has no nameservers. */
};

/* `credentials` are lent, and may be NULL. */
void session_open(struct session *s, struct credentials *credentials);
void session_close(struct session *s);

#endif
