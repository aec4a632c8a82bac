/*
 * poll.h - a server that is asked again and again, one question at a time. One that answers slowly is asked less often;
 * one that is frozen costs a connection and nothing else. Loop thread.
 */
#ifndef CONSOLE_MIRROR_POLL_H
#define CONSOLE_MIRROR_POLL_H

#include "common/rpc/caller.h"

#define POLL_ADDRESS_MAX 280u
#define POLL_REFUSED     "refused" /* as `why`: TLS is missing or has failed, or the key does not do */

/* Gets any answer but RC_NO_PERMISSION, lent. Returns NULL if it is of use, else why not. It may ask again. */
typedef const char *poll_fn(void *arg, const struct remoting_cmd *answer);

/* Begins zeroed, and stays where it is until poll_release. */
struct poll {
    char address[POLL_ADDRESS_MAX];
    const char *why;      /* the last question failed: "unreachable", "silent", ...; NULL: it did not */
    uint64_t answered_ms; /* the last good answer, wall clock; 0: none yet */
    uint64_t count, failures, took_ms;
    bool busy;
    /* private */
    struct caller *caller;
    uint64_t asked_ms;
    poll_fn *fn;
    void *arg;
};

/* True: it is another address than before; a question under way is dropped then. */
bool poll_aim(struct poll *p, struct loop *loop, const char *address, uint64_t answer_max_bytes);
bool poll_is_due(const struct poll *p, uint32_t every_ms);
/* Without an answer `fn` is not called. */
void poll_ask(struct poll *p, struct remoting_out *q, uint32_t timeout_ms, poll_fn *fn, void *arg);
/* Count a question that was asked in another way. */
void poll_count(struct poll *p, uint64_t took_ms, const char *why);
void poll_release(struct poll *p);

static inline bool poll_is_refused(const struct poll *p)
{
    return str_is(str_of(p->why), POLL_REFUSED);
}

static inline bool poll_is_up(const struct poll *p)
{
    return p->answered_ms > 0 && !p->why;
}

#endif
