/*
 * line_private.h - what a line is made of; for line.c, line_leader.c and line_moves.c only. Each calls those after it,
 * and never the other way round.
 */
#ifndef CLIENT_LINE_PRIVATE_H
#define CLIENT_LINE_PRIVATE_H

#include "client/rpc/line.h"

TAILQ_HEAD(call_list, call);

struct link {
    struct line *line;
    char address[ADDRESS_MAX];
    char host[ADDRESS_MAX];
    uint16_t port;
    uint64_t way; /* see turns.h */
    struct conn *conn;
    uint64_t failed_ms;        /* last failure; 0: none since the last answer */
    uint64_t shunned_until_ms; /* TLS has failed: no call tries it before */
    uint64_t queued_bytes;     /* handed to `conn` since it was made */
    struct call_list in_flight, writing;
    uint64_t news_ms;     /* when the last word about leaders came */
    uint64_t answered_ms; /* and the last answer to anything else */
    /* line_leader.c, all but `mute` about `conn` */
    uint64_t term; /* in which the replica knows a leader; 0: in none, or it has not said */
    bool leads;
    bool mute;  /* it does not know the question */
    bool asked; /* at asked_ms, with `question` as opaque, and has not answered */
    uint32_t question;
    uint64_t asked_ms;
};

struct line {
    struct loop *loop;
    struct conn_limits limits;
    const struct conn_ops *conn_ops; /* of the links */
    const struct line_ops *ops;
    struct conn *asking; /* valid inside ops->on_request */
    void *user;
    const char *group; /* see line_expect_group; NULL: any */
    struct link *links[LINE_REPLICAS_MAX];
    uint32_t link_count;
    struct link *current;
    struct link *leader;      /* as line_prefer named it last, or NULL */
    uint64_t ways;            /* how many links there ever were */
    struct call_list waiting; /* for a replica that can be tried */
    struct call_list queued;  /* CALL_IN_ORDER: for that, or for their turn */
    struct turns turns;       /* of all CALL_IN_ORDER */
    uint32_t chain;           /* of those that leave from now on, see remoting.h */
    bool careful;             /* one of them was refused, and none was taken since */
    bool behind_full_topic;   /* Those in flight follow one whose topic is full: "busy" means no rest. */
    struct call *probe;       /* careful: the only one in flight, or NULL */
    uint64_t window;          /* The most of them in flight, or 0 if no quota has refused one. */
    struct failure last;      /* since the last good answer */
    struct call_table calls;
    struct timer sweep, retry, look, rest, leader_look;
    uint64_t sweep_due_ms;
    uint32_t rest_ms;      /* how long the next rest is */
    uint32_t leader_looks; /* in vain, since the last news */
    bool leader_is_new;    /* since the last look */
    bool retry_set, look_set, rests, leader_look_set;
    struct remoting_cmd cmd;
};

/* ---- where a call is ---- */

void line_take_back(struct line *l, struct call *c);
void line_put_waiting(struct line *l, struct call *c);
/* A call that waits. One that keeps its order has its turn. */
void line_put_on(struct link *k, struct call *c);
/* The call is over, and its `done` hears of it ... */
void line_finish(struct line *l, struct call *c, int err, const struct remoting_cmd *answer);
void line_time_out(struct line *l, struct call *c);
/* ... or not. */
void line_forget(struct line *l, struct call *c);

/* ---- where calls go ---- */

/* Where calls go now. NULL: all replicas have just failed, and there will be another try. */
struct link *line_choose_link(struct line *l);
/* Send what waits and may go. Call it when a replica can be tried again, or a call that kept others waiting is over. */
void line_send_waiting(struct line *l);
/* This connection is of no use any more: its calls go elsewhere, before those that wait already. */
void line_move_calls(struct line *l, struct link *from);
/* Nothing when it is connected or connecting. */
void line_connect(struct link *k);
/* Connects first when need be, and signs. */
void line_write(struct link *k, struct buf *frame);

/* ---- failures ---- */

void line_note_failure(struct link *k, int32_t code, struct str remark);
void line_mark_failed(struct line *l, struct link *k);
void line_tell_trouble(struct line *l);
/* A replica is too busy: none is asked for a while. */
void line_rest(struct line *l, const struct link *busy);
/* TLS has failed at every replica just now. */
bool line_trusts_nobody(const struct line *l);
void line_lost_link(struct link *k, const char *why);
/* Drop the connection ourselves. */
void line_cut_link(struct link *k);

/* ---- who leads (line_leader.c) ---- */

/* Ask who leads. Any broker answers this at once, if only with "not supported", so it also shows who is alive. */
void line_ask_replica(struct link *k);
/* When the leader changes: a replica that has restarted since our last heartbeat may be the new one. */
void line_connect_to_others(const struct link *k);
/* The answer to that, or a LEADER_CHANGED. */
void line_take_news(struct link *k, const struct remoting_cmd *cmd);
void line_on_leader_look(void *line); /* of the timer leader_look */

/* ---- time ---- */

/* After so much silence the replica of this call in flight is asked whether it lives, and after as much again it is
 * left. 0: never; the call's answer_ms is short enough, or no other replica could take it. */
uint32_t line_probe_ms(const struct call *c);
/* When line.c has to look at it next: its deadline, or that of its replica. */
uint64_t line_due_of(const struct call *c);
void line_sweep_at(struct line *l, uint64_t due_ms);
void line_look_later(struct line *l, uint32_t ms);

#endif
