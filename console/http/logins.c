/* logins.c - see logins.h. Both tables are small and have a fixed size: the row that ends first makes room. */
#include "console/http/logins.h"

#include <inttypes.h>

#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/runtime/worker.h"
#include "console/http/origin.h"

#define SESSIONS_MAX      1024u
#define SESSIONS_PER_USER 64u /* a script that logs in for every call must not log the others out */
#define GUESSERS_MAX      1024u
#define FAILURES_MAX      5u
#define REREAD_MS         500u
#define COMPLAIN_MS       60000u

struct session {
    char secret[SECRET_CHARS + 1];
    struct user user; /* as at the login */
    uint64_t ends_ms;
};

struct guesser {
    union addr address;
    uint32_t failures;
    uint64_t ends_ms;
};

struct logins {
    struct job reread; /* first: the job is its logins */
    struct loop *loop;
    const struct settings *settings;
    struct users users, fresh; /* `fresh` belongs to the reader while the job runs */
    struct worker *reader;
    struct timer timer;
    char cookie[24]; /* "mqconsole8082=": browsers do not keep the cookies of two ports apart */
    struct session sessions[SESSIONS_MAX];
    struct guesser guessers[GUESSERS_MAX];
};

/* ---- the users file ---- */

/* Bad lines are skipped. If we kept the old list instead, a typo in any line would keep a dismissed user in. */
static void read_users(struct job *job)
{
    struct logins *l = (struct logins *)job;
    struct err err;
    if (users_read(l->settings->users_file, &l->fresh, &err) != 0)
        LOG_WARN_EVERY(COMPLAIN_MS, "users left out", "cause=\"%s\"", err.text);
}

static void take_users(struct job *job)
{
    struct logins *l = (struct logins *)job;
    free(l->users.at);
    l->users = l->fresh;
    l->fresh = (struct users){0};
    timer_start(&l->timer, REREAD_MS);
}

static void on_timer(void *arg)
{
    struct logins *l = arg;
    ENSURE(worker_submit(l->reader, &l->reread) == 0);
}

int logins_open(struct loop *loop, const struct settings *settings, struct logins **out, struct err *err)
{
    struct users users;
    int rc = users_read(settings->users_file, &users, err);
    if (rc != 0) {
        free(users.at);
        return rc;
    }
    struct logins *l = *out = mem_new(1, sizeof *l);
    l->reread = (struct job){.run = read_users, .done = take_users};
    l->loop = loop;
    l->settings = settings;
    l->users = users;
    l->reader = worker_new(loop, "mq-users-file", 1);
    snprintf(l->cookie, sizeof l->cookie, "mqconsole%u=", (uint16_t)settings->listen_port);
    timer_init(&l->timer, loop, on_timer, l);
    timer_start(&l->timer, REREAD_MS);
    return 0;
}

void logins_close(struct logins *l)
{
    if (!l)
        return;
    timer_release(&l->timer);
    worker_free(l->reader);
    free(l->users.at);
    free(l->fresh.at);
    free(l);
}

struct user logins_user(const struct logins *l, struct str name)
{
    const struct user *user = users_find(&l->users, name);
    return user ? *user : (struct user){0};
}

/* ---- who it is ---- */

static struct str secret_of(const struct logins *l, const struct http_exchange *x)
{
    size_t skip = strlen(l->cookie);
    struct str item;
    for (struct str list = http_header(x, "Cookie"); settings_next(&list, &item);)
        if (str_starts(item, l->cookie))
            return (struct str){item.p + skip, item.len - skip};
    return STR("");
}

static struct session *session_of(struct logins *l, const struct http_exchange *x)
{
    struct str secret = secret_of(l, x);
    uint64_t now_ms = loop_now_ms(l->loop);
    for (struct session *s = l->sessions; s < l->sessions + SESSIONS_MAX; s++)
        if (s->ends_ms > now_ms && secret_equals(str_of(s->secret), secret))
            return s;
    return NULL;
}

static struct user by_cookie(struct logins *l, const struct http_exchange *x)
{
    const struct session *s = session_of(l, x);
    const struct user *now = s ? users_find(&l->users, str_of(s->user.name)) : NULL;
    return now && strcmp(now->hash, s->user.hash) == 0 ? *now : (struct user){0};
}

static struct user by_proxy(const struct logins *l, const struct http_exchange *x)
{
    const struct settings *s = l->settings;
    if (!s->proxy_user_header || !origin_is_proxy(s, x))
        return (struct user){0};
    struct str name = http_header(x, s->proxy_user_header);
    struct user user = logins_user(l, name);
    if (user.role == ROLE_NONE && users_check_name(name, NULL) == 0 &&
        str_copy(name, user.name, sizeof user.name))
        user.role = (enum role)s->proxy_role;
    return user;
}

enum role logins_identify(struct logins *l, const struct http_exchange *x, char name[USER_NAME_MAX])
{
    struct user user = by_proxy(l, x);
    if (user.role == ROLE_NONE)
        user = by_cookie(l, x);
    memcpy(name, user.name, USER_NAME_MAX);
    return user.role;
}

/* ---- coming and going ---- */

static struct guesser *guesser_of(struct logins *l, const struct http_exchange *x)
{
    union addr address = origin_client(l->settings, x);
    if (address.any.sa_family == AF_INET6) /* one machine may have a whole /64 to choose from */
        memset(address.v6.sin6_addr.s6_addr + 8, 0, 8);
    struct guesser *oldest = l->guessers;
    for (struct guesser *g = l->guessers; g < l->guessers + GUESSERS_MAX; g++) {
        if (g->ends_ms > loop_now_ms(l->loop) && addr_same(&g->address, &address))
            return g;
        if (g->ends_ms < oldest->ends_ms)
            oldest = g;
    }
    *oldest = (struct guesser){.address = address,
                               .ends_ms = loop_now_ms(l->loop) + (uint64_t)l->settings->lockout_ms};
    return oldest;
}

uint64_t logins_attempt(struct logins *l, const struct http_exchange *x)
{
    struct guesser *g = guesser_of(l, x);
    uint64_t now_ms = loop_now_ms(l->loop);
    if (g->failures == FAILURES_MAX)
        return g->ends_ms - now_ms;
    if (++g->failures == FAILURES_MAX)
        g->ends_ms = now_ms + (uint64_t)l->settings->lockout_ms;
    return 0;
}

static struct session *room_for(struct logins *l, const struct user *user)
{
    struct session *oldest = l->sessions, *oldest_own = NULL;
    uint32_t own = 0;
    for (struct session *s = l->sessions; s < l->sessions + SESSIONS_MAX; s++) {
        if (s->ends_ms < oldest->ends_ms)
            oldest = s;
        if (strcmp(s->user.name, user->name) == 0 && (own++ == 0 || s->ends_ms < oldest_own->ends_ms))
            oldest_own = s;
    }
    return own < SESSIONS_PER_USER ? oldest : oldest_own;
}

static void set_cookie(const struct logins *l, struct http_exchange *x, const char *secret, int64_t life_ms)
{
    char text[160];
    snprintf(text, sizeof text, "%s%s; Path=/; Max-Age=%" PRId64 "; HttpOnly; SameSite=Strict%s", l->cookie,
             secret, (life_ms + 999) / 1000,
             x->is_tls || str_starts(http_header(x, "Origin"), "https:") ? "; Secure" : "");
    http_add_header(x, "Set-Cookie", text);
}

void logins_begin(struct logins *l, struct http_exchange *x, const struct user *user)
{
    /* Only this attempt is forgiven: else a viewer could guess the admin's password between logins of his own. */
    struct guesser *g = guesser_of(l, x);
    g->failures -= g->failures > 0;
    struct session *s = room_for(l, user);
    *s = (struct session){.user = *user, .ends_ms = loop_now_ms(l->loop) + (uint64_t)l->settings->session_ms};
    secret_draw(s->secret);
    set_cookie(l, x, s->secret, l->settings->session_ms);
}

void logins_end(struct logins *l, struct http_exchange *x)
{
    struct session *s = session_of(l, x);
    if (s)
        *s = (struct session){0};
    set_cookie(l, x, "", 0);
}
