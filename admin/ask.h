/*
 * ask.h - blocking requests to one address; site.h builds on them. An asker belongs to one thread, whose loop turns
 * inside these calls.
 */
#ifndef CLIENT_ADMIN_ASK_H
#define CLIENT_ADMIN_ASK_H

#include "client/route/route.h"
#include "common/rpc/caller.h"

#define ASK_TIMEOUT_MS    5000u
#define ASK_ADDRESSES_MAX 64u

struct asker; /* the connections of a tool, by address */
struct asker *asker_new(struct loop *loop);
void asker_free(struct asker *a);
/* The connection that `ask` uses, for several requests at once; they pass no filter. Lent. NULL: it is no address. */
struct caller *asker_caller(struct asker *a, const char *address, struct err *err);
/* Close the connection to this address, if there is one. */
void asker_close(struct asker *a, const char *address);
void asker_wait_for(struct asker *a, uint32_t timeout_ms); /* from now on, instead of ASK_TIMEOUT_MS */
/* For an asker of a pool. No question is waited for beyond end_ms (clock_mono_ms), and each needs a permit
 * (bulkhead.h). A question that is too late or gets no permit is not sent, and fails with ERR_TIMEOUT. */
struct bulkhead;
void asker_limit(struct asker *a, uint64_t end_ms, struct bulkhead *bulkhead);
struct loop *asker_loop(struct asker *a);
/* Lets this much time pass, while the connections are served. */
void asker_pause(struct asker *a, uint32_t pause_ms);
/* The last question failed because of a key, a rule or a certificate, so asking again will not help. */
bool asker_was_denied(const struct asker *a);
/* From now on a request is sent only if `passes` says so. The others seem to be answered with 0 and the body "{}". */
typedef bool ask_filter(void *arg, const char *address, const struct remoting_out *out, struct str body);
void asker_filter(struct asker *a, ask_filter *passes, void *arg);

/* An answer kept after its frame has gone. */
struct answer {
    int32_t code, version;
    struct buf *body, *texts; /* body of the answer; fields and remark are views into texts */
    struct str remark;
    uint32_t field_count;
    struct remoting_field fields[REMOTING_FIELDS_MAX];
};
void answer_release(struct answer *r); /* a zeroed one is allowed */
struct str answer_str(const struct answer *r, const char *key);
int64_t answer_i64(const struct answer *r, const char *key, int64_t def);
struct str answer_body(const struct answer *r);

/* These two begin a request as the tools send it. The value is lent until it is encoded. */
static inline struct remoting_out request_of(int32_t code)
{
    struct remoting_out q;
    remoting_request(&q, REMOTING_JSON, code, 0, false);
    return q;
}

static inline struct remoting_out request_with(int32_t code, const char *key, struct str value)
{
    struct remoting_out q = request_of(code);
    remoting_put_str(&q, key, value);
    return q;
}

/* Send and wait. 0 with any response code in *out; ERR_* with a text naming address and
 * cause when there was no answer. */
int ask(struct asker *a, const char *address, struct remoting_out *out, const void *body, size_t body_len,
        struct answer *answer, struct err *err) MUSTCHECK;
/* The same, and any code but 0 is an error too ("127.0.0.1:9876 answered 17: ..."). */
int ask_ok(struct asker *a, const char *address, struct remoting_out *out, const void *body, size_t body_len,
           struct answer *answer, struct err *err) MUSTCHECK;

/* A request that only reads, and whose answer is taken later. */
struct question;
/* Sends it at once. Returns NULL, and sends nothing, if there is no connection, if the asker has a bulkhead or a
 * deadline, or if its `passes` refuses the request. Use `ask` then. */
struct question *ask_begin(struct asker *a, const char *address, struct remoting_out *out);
/* Waits for the answer, and frees the question. Returns false if none has come; `ask` would tell why. */
bool ask_finish(struct asker *a, struct question *q, struct answer *answer) MUSTCHECK;
/* Gives the question up. NULL is allowed. */
void ask_abandon(struct question *q);

/* After a round in which each of so many addresses was asked once: returns `rc`, that of the last one. If that one was
 * not reached, the text says how many were tried. */
int ask_round_ended(int rc, uint32_t attempts, struct err *err);

#endif
