/* session.c - see session.h. */
#include "console/api/session.h"

#include <inttypes.h>

#include "common/base/log.h"
#include "common/base/mem.h"
#include "console/console.h"
#include "console/http/origin.h"
#include "console/http/server.h"

static void write_other_consoles(struct jw *w, const struct settings *s)
{
    struct str item, name, url;
    for (struct str list = str_of(s->other_consoles);
         settings_next(&list, &item) && settings_link(item, &name, &url);) {
        jw_object(w);
        jw_put_str(w, "name", name);
        jw_put_str(w, "url", url);
        jw_end_object(w);
    }
}

/* A stranger gets 200 too: every visit begins so, and a browser would log a 401 as an error. */
void session_get(struct api_request *rq)
{
    struct jw *w = reply_json(rq);
    if (rq->role == ROLE_NONE) {
        jw_raw(w, STR("{\"user\":null,\"role\":\"none\"}"));
        return;
    }
    jw_object(w);
    jw_put_cstr(w, "user", rq->user);
    jw_put_cstr(w, "role", role_name(rq->role));
    jw_put_bool(w, "readOnly", rq->settings->read_only);
    jw_put_bool(w, "seesBodies", request_sees_bodies(rq));
    jw_put_cstr(w, "version", LEDGERMQ_VERSION);
    jw_put_array(w, "otherConsoles");
    write_other_consoles(w, rq->settings);
    jw_end_array(w);
    jw_end_object(w);
}

void session_find_user(struct api_request *rq)
{
    uint64_t wait_ms = logins_attempt(rq->console->logins, rq->exchange);
    if (wait_ms > 0) {
        char seconds[I64_TEXT_MAX + 1];
        snprintf(seconds, sizeof seconds, "%" PRIu64, (wait_ms + 999) / 1000);
        http_add_header(rq->exchange, "Retry-After", seconds);
        reply_problem(rq, 429, "lockedOut", "too many failed logins from this address: wait %s s", seconds);
        return;
    }
    struct user user = logins_user(rq->console->logins, json_get_str(rq->body, "user"));
    rq->carried = mem_copy(&user, sizeof user);
}

void session_check_password(struct api_request *rq)
{
    const struct user *user = rq->carried;
    if (!users_password_fits(user->hash, json_get_str(rq->body, "password")))
        reply_problem(rq, 401, "wrongPassword", "the user or the password is wrong");
}

/* A name that is not in the users file is not logged: it may be a password in the wrong field. */
void session_begin(struct api_request *rq)
{
    const struct user *user = rq->carried;
    union addr client = origin_client(rq->settings, rq->exchange);
    char from[ADDR_TEXT_MAX];
    addr_text(&client, from);
    *strrchr(from, ':') = '\0'; /* the port */
    LOG_INFO(rq->status == 0 ? "logged in" : "login refused", "user=\"%s\" from=%s", user->name, from);
    if (rq->status != 0)
        return;
    logins_begin(rq->console->logins, rq->exchange, user);
    memcpy(rq->user, user->name, sizeof rq->user);
    rq->role = user->role;
    session_get(rq);
}

void session_end(struct api_request *rq)
{
    logins_end(rq->console->logins, rq->exchange);
    rq->role = ROLE_NONE;
    session_get(rq);
}

void session_events(struct api_request *rq)
{
    server_stream(rq->console->server, rq);
}
