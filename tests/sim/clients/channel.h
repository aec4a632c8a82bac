/*
 * channel.h - a client's connection to some replica: remoting frames go out, and each answer comes back to whoever has
 * asked. It connects when there is something to send, and goes to another replica after a failure, and now and then.
 */
#ifndef TESTS_SIM_CHANNEL_H
#define TESTS_SIM_CHANNEL_H

#include "common/protocol/codes.h"
#include "common/protocol/remoting.h"
#include "tests/sim/world/world.h"

#define SIM_TIMEOUT_US        (3 * SECOND) /* as in RocketMQ's clients */
#define SIM_PULL_MESSAGES     8u
#define SIM_PULL_SUSPEND      2 /* bits of sysFlag */
#define SIM_PULL_SUBSCRIPTION 4

/* `answer` is lent. It is NULL when the connection was lost, or the time is up. */
typedef void (*answer_fn)(void *arg, uint64_t tag, const struct remoting_cmd *answer);

struct channel_opts {
    dl_peer_t only;   /* It talks to this replica alone; 0: to any. */
    bool is_grpc;     /* It goes to the gRPC port, for grpc_channel.h. */
    uint64_t held_us; /* An answer may take so much longer than SIM_TIMEOUT_US. */
    /* Returns the body of the heartbeat with which a new connection begins, or NULL. May be NULL. */
    const char *(*heartbeat)(void *arg);
    void (*on_request)(void *arg, const struct remoting_cmd *request); /* of the broker; may be NULL */
    void *arg;                                                         /* of these, and of each answer_fn */
};

/* It lasts until channels_free. */
struct channel *channel_new(struct world *w, const struct channel_opts *opts);
void channels_free(struct world *w);

/* Returns a number that names the connection, or 0 when nothing can be sent now. */
uint64_t channel_connect(struct channel *c);
/* Returns the replica of the newest connection. */
struct replica *channel_replica(const struct channel *c);
/* After channel_connect has succeeded. Without `fn` the request is one-way. `fn` is never called inside. */
void channel_send(struct channel *c, struct remoting_out *out, struct str body, answer_fn fn, uint64_t tag);
/* All that wait are called with NULL inside. */
void channel_close(struct channel *c);

static inline void request_begin(struct remoting_out *out, int32_t code)
{
    remoting_request(out, REMOTING_BINARY, code, 0, false);
}

/* A send of one message, all but its body. */
void request_begin_send(struct remoting_out *out, struct str topic, uint32_t queue, int32_t sys_flag,
                        struct str properties);
/* A request about one queue, by a consumer group. */
void request_begin_queue(struct remoting_out *out, int32_t code, const char *group, const char *topic,
                         int64_t queue);
/* A pull of up to SIM_PULL_MESSAGES with any tag, which may be held for so long. */
void request_begin_pull(struct remoting_out *out, const char *group, const char *topic, uint32_t queue,
                        uint64_t offset, uint32_t hold_ms);
/* A commit with onlyForward, as our own clients send it. Otherwise one that is late may take back a newer one. */
void request_begin_commit(struct remoting_out *out, const char *group, const char *topic, uint32_t queue,
                          uint64_t offset);

/* Returns true if there is no answer, or one that says "try again". */
bool answer_is_failure(const struct remoting_cmd *answer);
/* Returns true for code 0. Any other answer must be such a failure, or it fails the run. */
bool answer_is_success(struct world *w, const char *request, const struct remoting_cmd *answer);
/* Returns true if the answer to a pull says where to go on. Any other must be a failure that can be expected. */
bool answer_is_pulled(struct world *w, const struct remoting_cmd *answer, bool may_lack_queue);
/* Returns true if the answer's remark has these words. */
bool answer_says(const struct remoting_cmd *answer, const char *words);
/* Returns true if a failure says that nothing was stored. */
bool answer_is_refusal(const struct remoting_cmd *answer);
/* Returns true if the broker doubts the client's offset after a change of history. Fails the run unless a majority has
 * been fenced, which is the only such change in a run without disasters. */
bool answer_sends_back(struct world *w, const struct remoting_cmd *answer);
/* A well-behaved client must never get this answer: fails the run. */
void answer_unexpected(struct world *w, const char *request, const struct remoting_cmd *answer);
/* Returns a field that the answer must have. */
uint64_t answer_number(struct world *w, const struct remoting_cmd *answer, const char *field);

#endif
