/*
 * line_leader.c - who leads, as the replicas themselves say it.
 *
 * Each new connection asks its replica (WATCH_LEADER). That one answers, and speaks again at every change
 * (LEADER_CHANGED): in which term it knows a leader, and whether it is that leader. The highest term wins. Only what
 * was said over a connection that still stands counts, so a group that is set up anew may begin with term 1 again.
 *
 * After news, and after a failure, the line looks a little later whether all is in order:
 *  - Somebody knows a leader that has not spoken to us: the others are asked again, with pauses that grow.
 *  - Calls are in flight at a replica that has not heard of the leader: it is stopped or cut off, and they move.
 *
 * RocketMQ's brokers and older ones of ours do not know the request. For them there is scout.h.
 */
#include "client/rpc/line_private.h"
#include "common/base/log.h"
#include "common/protocol/codes.h"

#define LAGGARD_MS    100u /* a replica that is well has heard of a new leader by then */
#define SEEK_FIRST_MS 15u  /* from a follower's news until the leader is looked for */
#define LOOKS_MAX     10u /* for a leader that is out of our reach; after these 30 s each heartbeat tries it */

static uint64_t term_at(const struct link *k)
{
    return k->conn ? k->term : 0;
}

static uint64_t highest_term(const struct line *l)
{
    uint64_t term = 0;
    for (uint32_t i = 0; i < l->link_count; i++)
        if (term_at(l->links[i]) > term)
            term = term_at(l->links[i]);
    return term;
}

/* NULL: the leader of the highest term has not spoken, or there is none. */
static struct link *leading_link(const struct line *l)
{
    uint64_t term = highest_term(l);
    for (uint32_t i = 0; term > 0 && i < l->link_count; i++)
        if (l->links[i]->leads && term_at(l->links[i]) == term)
            return l->links[i];
    return NULL;
}

bool line_knows_leader(const struct line *l)
{
    return leading_link(l);
}

bool line_is_told(const struct line *l)
{
    for (uint32_t i = 0; i < l->link_count; i++)
        if (l->links[i]->mute)
            return false;
    return true;
}

void line_ask_replica(struct link *k)
{
    struct remoting_out out;
    remoting_request(&out, REMOTING_BINARY, WATCH_LEADER, 0, false);
    struct buf *frame;
    ENSURE(remoting_encode(&out, NULL, 0, &frame) == 0);
    k->question = call_table_skip(&k->line->calls, frame);
    line_write(k, frame);
    k->asked = true;
    k->asked_ms = loop_now_ms(k->line->loop);
}

static void look_in(struct line *l, uint32_t ms)
{
    l->leader_look_set = true;
    timer_start(&l->leader_look, ms);
}

void line_connect_to_others(const struct link *k)
{
    struct line *l = k->line;
    for (uint32_t i = 0; i < l->link_count; i++)
        if (l->links[i] != k)
            line_connect(l->links[i]);
}

void line_take_news(struct link *k, const struct remoting_cmd *cmd)
{
    struct line *l = k->line;
    int64_t term = remoting_i64_or(cmd, FIELD_TERM, -1);
    k->asked = false;
    k->news_ms = loop_now_ms(l->loop);
    if (!l->ops || !l->ops->on_leader)
        return;
    bool is_new_term = term > 0 && (uint64_t)term > highest_term(l), was_leader = leading_link(l) == k;
    k->mute = term < 0;
    k->term = term > 0 ? (uint64_t)term : 0;
    k->leads = remoting_bool_or(cmd, FIELD_LEADS, false);
    bool is_new_leader = !was_leader && leading_link(l) == k;
    if (is_new_term)
        line_connect_to_others(k);
    if (is_new_term || is_new_leader) {
        l->leader_looks = 0;
        l->leader_is_new = true;
        look_in(l, is_new_leader ? LAGGARD_MS : SEEK_FIRST_MS);
    }
    if (is_new_leader) {
        LOG_DEBUG("leader known", "address=%s term=%lld", k->address, (long long)term);
        l->ops->on_leader(l->user, k->address);
    }
}

static void leave_laggards(struct line *l, uint64_t term)
{
    for (uint32_t i = 0; i < l->link_count; i++) {
        struct link *k = l->links[i];
        if (k->mute || term_at(k) == term || TAILQ_EMPTY(&k->in_flight))
            continue;
        line_cut_link(k);
        line_lost_link(k, "has not heard of the new leader");
    }
}

/* A leader of this term exists, but has not spoken to us. Our connection to it may be dead without our knowing, or our
 * route may lack its address. */
static void seek_leader(struct line *l, uint64_t term)
{
    for (uint32_t i = 0; i < l->link_count; i++)
        if (term_at(l->links[i]) != term && !l->links[i]->mute)
            line_ask_replica(l->links[i]);
    look_in(l, SEEK_FIRST_MS << ++l->leader_looks);
    line_tell_trouble(l);
}

void line_on_leader_look(void *line)
{
    struct line *l = line;
    struct link *leader = leading_link(l);
    uint64_t term = highest_term(l);
    l->leader_look_set = false;
    if (leader) {
        l->ops->on_leader(l->user, leader->address); /* a refusal may have sent the line elsewhere */
        if (l->leader_is_new)
            leave_laggards(l, term);
        l->leader_is_new = false;
    } else if (term > 0 && l->leader_looks < LOOKS_MAX) {
        seek_leader(l, term);
    }
}
