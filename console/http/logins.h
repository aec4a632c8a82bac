/*
 * logins.h - who is logged in, and who has tried too often. On the loop's thread.
 *
 * A cookie is a random secret that means something only in this process: there is nothing in it to forge, and a restart
 * logs everybody out. The role is looked up anew for each request, in a copy of the users file that is at most a second
 * old. A session ends when its user's line goes or gets another password.
 */
#ifndef CONSOLE_HTTP_LOGINS_H
#define CONSOLE_HTTP_LOGINS_H

#include "common/http/http_server.h"
#include "console/http/users.h"

struct logins;
/* Errors are those of users_read. */
int logins_open(struct loop *loop, const struct settings *settings, struct logins **out,
                struct err *err) MUSTCHECK;
void logins_close(struct logins *logins); /* NULL is allowed; the loop must not turn afterwards */

/* By cookie, or by the word of a trusted proxy. ROLE_NONE and "" for a stranger. */
enum role logins_identify(struct logins *logins, const struct http_exchange *x, char user[USER_NAME_MAX]);
/* A copy of the user's line; zeroed when there is none. */
struct user logins_user(const struct logins *logins, struct str name);

/* Counts an attempt as failed until logins_begin says otherwise, so that guessing in parallel gains nothing. Returns 0,
 * or for how many ms the client is still locked out. */
uint64_t logins_attempt(struct logins *logins, const struct http_exchange *x);
/* The password was right. This and logins_end put the cookie into the reply. */
void logins_begin(struct logins *logins, struct http_exchange *x, const struct user *user);
void logins_end(struct logins *logins, struct http_exchange *x);

#endif
