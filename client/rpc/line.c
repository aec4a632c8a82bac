/*
 * line.c - what comes in over the connections of a line, what time does to its calls, and its door. The drawing is in
 * line.h; how calls go from place to place is in line_moves.c, and who leads in line_leader.c.
 */
#include "client/rpc/line.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "client/rpc/line_private.h"
#include "common/base/log.h"
#include "common/protocol/codes.h"
#include "common/protocol/full_topic.h"
#include "common/protocol/quota.h"

#define LINE_OUT_MAX_BYTES   (256u * 1024 * 1024)
#define LINE_FRAME_MIN_BYTES 8u
#define LINE_LOOK_MS         2u     /* between looks at one-way calls that could not be written at once */
#define LINE_SHUN_MS         10000u /* line_send_to does not go to a replica for so long after it has failed */
#define LINE_TLS_PAUSE_MS    1000u  /* between handshakes with a replica at which they fail */
#define LINE_LOG_EVERY_MS    1000u

/* ---- the connection ---- */

static void on_open(struct conn *conn)
{
    struct link *k = conn_data(conn);
    const struct line_ops *ops = k ? k->line->ops : NULL;
    if (ops && ops->on_leader)
        line_ask_replica(k);
    if (ops && ops->on_up)
        ops->on_up(k->line->user, k->address);
}

static void on_close(struct conn *conn, int why)
{
    struct link *k = conn_data(conn);
    if (!k) /* we have cut it */
        return;
    if (conn_tls_failed(conn))
        k->shunned_until_ms = loop_now_ms(k->line->loop) + LINE_TLS_PAUSE_MS;
    if (k->term > 0) /* it has told us who leads; now another one must, also if the line is idle */
        line_connect_to_others(k);
    /* When we have closed it, then for a malformed frame. */
    line_lost_link(k, why == 0 ? "malformed answer" : conn_why_text(conn));
}

static bool is_temporary(const struct call *c, const struct remoting_cmd *answer)
{
    if (c->flags & CALL_ONCE || says_topic_is_full(answer))
        return false;
    return answer->code == RC_SERVICE_NOT_AVAILABLE ||
           (answer->code == RC_SYSTEM_BUSY && !(c->flags & CALL_KEEP_BUSY));
}

/* If the call keeps its order, the broker refuses the rest of its chain too. Those come back before any leaves. */
static void take_back_refused(struct line *l, struct call *c, const struct remoting_cmd *answer)
{
    line_take_back(l, c);
    line_put_waiting(l, c);
    if (!(c->flags & CALL_IN_ORDER))
        return;
    l->careful = true;
    l->chain = l->chain % REMOTING_CHAIN_MAX + 1;
    l->behind_full_topic |= says_topic_is_full(answer);
    if (str_starts(answer->remark, REMARK_QUOTA) || says_topic_is_full(answer))
        l->window = 1;
}

static void take_answer(struct link *k, const struct remoting_cmd *cmd)
{
    struct line *l = k->line;
    struct call *c = call_table_find(&l->calls, (uint32_t)cmd->opaque);
    k->answered_ms = loop_now_ms(l->loop);
    if (!c || c->via != k)
        return; /* it comes late: the call has moved to another replica, or is over */
    if (!is_temporary(c, cmd)) {
        if (says_topic_is_full(cmd))
            take_back_refused(l, c, cmd);
        k->failed_ms = 0;
        if (c->flags & CALL_IN_ORDER || c->attempts > 1) /* others were never too much */
            l->rest_ms = LINE_PAUSE_MS;
        l->last.address[0] = '\0';
        line_finish(l, c, 0, cmd);
        line_send_waiting(l);
        return;
    }
    line_note_failure(k, cmd->code, cmd->remark);
    c->last = l->last;
    take_back_refused(l, c, cmd);
    if (cmd->code == RC_SYSTEM_BUSY && c->flags & CALL_IN_ORDER && l->behind_full_topic) {
        line_send_waiting(l);
    } else if (cmd->code == RC_SYSTEM_BUSY || k == l->leader) {
        line_rest(l, k);
    } else {
        line_mark_failed(l, k);
        line_tell_trouble(l);
        line_send_waiting(l);
    }
}

static bool is_news(const struct link *k, const struct remoting_cmd *cmd)
{
    if (cmd->flag & REMOTING_FLAG_RESPONSE)
        return k->asked && (uint32_t)cmd->opaque == k->question;
    return cmd->code == LEADER_CHANGED;
}

/* Addresses are used again: that of a dead replica may have passed to one of another group. If the line believed what
 * that one says about leaders, it would store our messages there. */
static bool is_of_another_group(const struct line *l, const struct remoting_cmd *news)
{
    struct str name = remoting_str(news, FIELD_GROUP_NAME);
    return l->group && name.len > 0 && !str_is(name, l->group);
}

/* Frees the link. */
static void leave_replica(struct link *k)
{
    struct line *l = k->line;
    const char *others[LINE_REPLICAS_MAX];
    uint32_t count = 0;
    LOG_WARN_EVERY(LINE_LOG_EVERY_MS, "address belongs to another broker group", "address=%s expected=%s",
                   k->address, l->group);
    line_note_failure(k, 0, STR("it belongs to another broker group"));
    for (uint32_t i = 0; i < l->link_count; i++)
        if (l->links[i] != k)
            others[count++] = l->links[i]->address;
    line_set_replicas(l, others, count, -1);
}

static void on_frame(struct conn *conn, const uint8_t *frame, size_t len)
{
    struct link *k = conn_data(conn);
    if (!k)
        return;
    struct line *l = k->line;
    struct err err;
    if (remoting_decode(frame, len, &l->cmd, &err) != 0) {
        LOG_WARN_EVERY(LINE_LOG_EVERY_MS, "frame refused", "peer=%s cause=\"%s\"", k->address, err.text);
        conn_close(conn);
        return;
    }
    l->asking = conn;
    if (is_news(k, &l->cmd) && is_of_another_group(l, &l->cmd))
        leave_replica(k);
    else if (is_news(k, &l->cmd))
        line_take_news(k, &l->cmd);
    else if (l->cmd.flag & REMOTING_FLAG_RESPONSE)
        take_answer(k, &l->cmd);
    else if (l->ops && l->ops->on_request)
        l->ops->on_request(l->user, &l->cmd);
}

struct reply_to line_reply_to(const struct line *l)
{
    return reply_to_conn(l->asking, &l->cmd);
}

static const struct conn_ops conn_ops = {on_frame, on_open, on_close};

/* ---- time ---- */

/* What their `done` sends again waits for the next retry. */
static void fail_untrusted(struct line *l)
{
    struct call *c;
    for (uint32_t n = l->calls.count; n > 0 && line_trusts_nobody(l); n--) {
        if (!(c = TAILQ_FIRST(&l->waiting)) && !(c = TAILQ_FIRST(&l->queued)))
            return;
        c->last = l->last;
        line_finish(l, c, ERR_TLS, NULL);
    }
}

static void on_retry(void *arg)
{
    struct line *l = arg;
    l->retry_set = false;
    fail_untrusted(l);
    line_send_waiting(l);
}

static void on_rested(void *arg)
{
    struct line *l = arg;
    l->rests = false;
    line_send_waiting(l);
}

static uint64_t last_read_ms(const struct link *k)
{
    return k->conn && conn_is_open(k->conn) ? conn_last_read_ms(k->conn) : 0;
}

/* Nothing but news about leaders was read from the link since the call went out, for longer than the call allows. */
static bool is_silent(const struct link *k, const struct call *c, uint64_t now_ms)
{
    uint64_t heard_ms = last_read_ms(k) > k->news_ms ? last_read_ms(k) : k->answered_ms;
    return c->answer_ms > 0 && now_ms >= MAX(c->sent_ms, heard_ms) + c->answer_ms;
}

/* Ask a replica whether it lives, when the call's share of the time is half gone without a sign of it. Returns when to
 * look again; if that is not in the future, the replica has failed to answer. */
static uint64_t probe(struct link *k, const struct call *c, uint64_t now_ms)
{
    uint32_t probe_ms = line_probe_ms(c);
    if (probe_ms == 0)
        return UINT64_MAX;
    uint64_t ask_ms = MAX(c->sent_ms, last_read_ms(k)) + probe_ms;
    if (now_ms < ask_ms)
        return ask_ms;
    if (!k->asked)
        line_ask_replica(k);
    return MAX(ask_ms, k->asked_ms) + probe_ms;
}

static void sweep_link(struct link *k, uint64_t now_ms, uint64_t *due_ms)
{
    bool silent = false; /* nothing was read for longer than some call allows ... */
    bool dead = false;   /* ... and that call's deadline has passed, too */
    struct call *c, *next;
    for (c = TAILQ_FIRST(&k->in_flight); c; c = next) {
        next = TAILQ_NEXT(c, link_entry);
        silent = silent || is_silent(k, c, now_ms);
        if (c->deadline_ms <= now_ms) {
            dead = dead || is_silent(k, c, now_ms);
            if (c->last.address[0] == '\0')
                line_note_failure(k, 0, STR("no answer"));
            line_time_out(k->line, c);
            next = TAILQ_FIRST(&k->in_flight); /* `done` may have changed the list */
            continue;
        }
        uint64_t at_ms = c->answer_ms > 0 ? c->sent_ms + c->answer_ms : UINT64_MAX;
        if (at_ms <= now_ms)
            at_ms = now_ms + c->answer_ms; /* the replica has answered something since: look again later */
        uint64_t probe_at_ms = probe(k, c, now_ms);
        silent = silent || probe_at_ms <= now_ms;
        *due_ms = MIN(MIN(*due_ms, c->deadline_ms), MIN(at_ms, probe_at_ms));
    }
    /* There is no other replica, so we wait. But a connection can be dead without
     * anybody saying so: try a new one. */
    if (!dead && (!silent || k->line->link_count < 2))
        return;
    line_cut_link(k);
    line_lost_link(k, "silent");
}

static void sweep_waiting(struct line *l, struct call_list *list, uint64_t now_ms, uint64_t *due_ms)
{
    struct call *c, *next;
    for (c = TAILQ_FIRST(list); c; c = next) {
        next = TAILQ_NEXT(c, link_entry);
        if (c->deadline_ms <= now_ms) {
            line_time_out(l, c);
            next = TAILQ_FIRST(list); /* `done` may have changed it */
        } else if (c->deadline_ms < *due_ms) {
            *due_ms = c->deadline_ms;
        }
    }
}

static void on_sweep(void *arg)
{
    struct line *l = arg;
    uint64_t now_ms = loop_now_ms(l->loop), due_ms = UINT64_MAX;
    l->sweep_due_ms = UINT64_MAX;
    for (uint32_t i = 0; i < l->link_count; i++)
        sweep_link(l->links[i], now_ms, &due_ms);
    sweep_waiting(l, &l->waiting, now_ms, &due_ms);
    sweep_waiting(l, &l->queued, now_ms, &due_ms);
    if (due_ms != UINT64_MAX)
        line_sweep_at(l, due_ms);
    line_send_waiting(l);
}

/* What an open connection no longer holds has been written. */
static void look_at_link(struct link *k, uint64_t now_ms)
{
    bool open = k->conn && conn_is_open(k->conn);
    /* With TLS more bytes may wait than we have handed over. */
    uint64_t written = open ? k->queued_bytes - MIN(conn_waiting_bytes(k->conn), k->queued_bytes) : 0;
    struct call *c;
    while ((c = TAILQ_FIRST(&k->writing)) && (c->written_at <= written || c->deadline_ms <= now_ms))
        line_finish(k->line, c, c->written_at <= written ? 0 : ERR_TIMEOUT, NULL);
    if (c)
        line_look_later(k->line, LINE_LOOK_MS);
}

static void on_look(void *arg)
{
    struct line *l = arg;
    l->look_set = false;
    for (uint32_t i = 0; i < l->link_count; i++)
        look_at_link(l->links[i], loop_now_ms(l->loop));
    line_send_waiting(l);
}

/* ---- the door ---- */

struct line *line_new(struct loop *loop, uint32_t connect_ms, const struct line_ops *ops, void *user)
{
    struct line *l = calloc(1, sizeof *l);
    ENSURE(l);
    l->loop = loop;
    l->conn_ops = &conn_ops;
    l->ops = ops;
    l->user = user;
    l->limits = (struct conn_limits){.frame_max_bytes = REMOTING_FRAME_MAX_BYTES,
                                     .frame_min_bytes = LINE_FRAME_MIN_BYTES,
                                     .out_max_bytes = LINE_OUT_MAX_BYTES,
                                     .connect_ms = connect_ms};
    TAILQ_INIT(&l->waiting);
    TAILQ_INIT(&l->queued);
    turns_init(&l->turns);
    l->chain = 1;
    l->rest_ms = LINE_PAUSE_MS;
    l->sweep_due_ms = UINT64_MAX;
    timer_init(&l->sweep, loop, on_sweep, l);
    timer_init(&l->retry, loop, on_retry, l);
    timer_init(&l->look, loop, on_look, l);
    timer_init(&l->rest, loop, on_rested, l);
    timer_init(&l->leader_look, loop, line_on_leader_look, l);
    return l;
}

void line_expect_group(struct line *l, const char *broker_name)
{
    l->group = broker_name;
}

void line_free(struct line *l)
{
    if (!l)
        return;
    timer_release(&l->sweep);
    timer_release(&l->retry);
    timer_release(&l->look);
    timer_release(&l->rest);
    timer_release(&l->leader_look);
    struct call *c;
    for (uint32_t i = 0; i < l->link_count; i++) {
        line_cut_link(l->links[i]);
        while ((c = TAILQ_FIRST(&l->links[i]->in_flight)) || (c = TAILQ_FIRST(&l->links[i]->writing)))
            line_finish(l, c, ERR_CLOSED, NULL);
        free(l->links[i]);
    }
    while ((c = TAILQ_FIRST(&l->waiting)) || (c = TAILQ_FIRST(&l->queued)))
        line_finish(l, c, ERR_CLOSED, NULL);
    remoting_release(&l->cmd);
    call_table_release(&l->calls);
    free(l);
}

static struct link *link_new(struct line *l, const char *address)
{
    struct link *k = calloc(1, sizeof *k);
    ENSURE(k);
    if (addr_split(str_of(address), k->host, sizeof k->host, &k->port) != 0) {
        free(k);
        return NULL;
    }
    k->line = l;
    k->way = ++l->ways;
    snprintf(k->address, sizeof k->address, "%s", address);
    TAILQ_INIT(&k->in_flight);
    TAILQ_INIT(&k->writing);
    return k;
}

static struct link *find_link(struct link *const *links, uint32_t count, const char *address)
{
    for (uint32_t i = 0; i < count; i++)
        if (links[i] && strcmp(links[i]->address, address) == 0)
            return links[i];
    return NULL;
}

static void drop_link(struct line *l, struct link *k)
{
    line_cut_link(k);
    if (l->leader == k)
        l->leader = NULL;
    line_move_calls(l, k);
    free(k);
}

void line_set_replicas(struct line *l, const char *const *addresses, uint32_t count, int leader)
{
    uint32_t old_count = l->link_count, n = 0;
    struct link *current = NULL;
    struct link *old[LINE_REPLICAS_MAX];
    memcpy(old, l->links, sizeof old);
    for (uint32_t i = 0; i < count && n < LINE_REPLICAS_MAX; i++) {
        struct link *k = find_link(old, old_count, addresses[i]);
        if (find_link(l->links, n, addresses[i]) && !k)
            continue;
        if (!k)
            k = link_new(l, addresses[i]);
        if (!k)
            continue;
        for (uint32_t j = 0; j < old_count; j++)
            if (old[j] == k)
                old[j] = NULL;
        if ((int)i == leader)
            current = k;
        l->links[n++] = k;
    }
    l->link_count = n;
    if (!current && l->current)
        current = find_link(l->links, n, l->current->address);
    l->current = current ? current : n > 0 ? l->links[0] : NULL;
    for (uint32_t j = 0; j < old_count; j++)
        if (old[j])
            drop_link(l, old[j]);
    line_send_waiting(l);
}

void line_prefer(struct line *l, const char *address)
{
    struct link *k = find_link(l->links, l->link_count, address);
    if (!k || (k == l->current && k == l->leader))
        return;
    if (k != l->leader) { /* those who have refused do not count any more */
        l->rests = false;
        timer_stop(&l->rest);
    }
    l->leader = k;
    k->failed_ms = 0;
    l->current = k;
    line_send_waiting(l);
}

void line_send(struct line *l, struct call *c)
{
    line_send_to(l, c, NULL);
}

static struct link *find_well(const struct line *l, const char *address)
{
    struct link *k = address ? find_link(l->links, l->link_count, address) : NULL;
    return k && (k->failed_ms == 0 || loop_now_ms(l->loop) - k->failed_ms >= LINE_SHUN_MS) ? k : NULL;
}

void line_send_to(struct line *l, struct call *c, const char *address)
{
    c->attempts = 0;
    c->via = NULL;
    c->last.address[0] = '\0';
    if (l->calls.count >= LINE_CALLS_MAX) {
        buf_unref(c->frame);
        c->frame = NULL;
        c->done(c, ERR_BUSY, NULL);
        return;
    }
    call_table_add(&l->calls, c);
    if (c->flags & CALL_IN_ORDER)
        turns_join(&l->turns, &c->turn);
    line_put_waiting(l, c);
    struct link *k = find_well(l, address);
    if (!k && l->rests && !(c->flags & CALL_IN_ORDER))
        k = line_choose_link(l);
    if (k)
        line_put_on(k, c);
    else
        line_send_waiting(l);
    if (!c->via)
        line_sweep_at(l, c->deadline_ms);
}

void line_cancel(struct line *l, struct call *c)
{
    line_forget(l, c);
    line_send_waiting(l);
}

void line_withdraw(struct line *l, struct call *c)
{
    line_forget(l, c);
}

void line_oneway(struct line *l, struct buf *frame)
{
    if (!l->current) {
        buf_unref(frame);
        return;
    }
    line_write(l->current, frame);
}

void line_broadcast(struct line *l, struct buf *frame)
{
    call_table_skip(&l->calls, frame);
    for (uint32_t i = 0; i < l->link_count; i++)
        line_write(l->links[i], buf_ref(frame));
    buf_unref(frame);
}

void line_tell(struct line *l, const char *address, struct buf *frame)
{
    struct link *k = find_link(l->links, l->link_count, address);
    call_table_skip(&l->calls, frame);
    if (k)
        line_write(k, frame);
    else
        buf_unref(frame);
}

bool line_is_connected(const struct line *l)
{
    for (uint32_t i = 0; i < l->link_count; i++)
        if (l->links[i]->conn && conn_is_open(l->links[i]->conn))
            return true;
    return false;
}

uint32_t line_replica_count(const struct line *l)
{
    return l->link_count;
}

const char *line_replica(const struct line *l, uint32_t i)
{
    return l->links[i]->address;
}

const char *line_current(const struct line *l)
{
    return l->current ? l->current->address : "";
}
