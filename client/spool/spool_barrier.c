/*
 * spool_barrier.c - keeps new messages from overtaking replayed ones when the queues of their topic have changed.
 *
 * A resize or a retirement waits until the old queues are consumed, but knows nothing of what a spool replays later.
 * Such a record keeps its old queue, because a selector cannot be asked again. So a replay notes the digest of the
 * layout. When keys and selectors choose by another layout, their messages wait in the topic's lane until every broker
 * group says that its orderly consumers have finished what it held. The digest is a pin, and so outlasts the process.
 * In mqspool, the first record of each epoch (spool_epochs.c) waits in the same way.
 *
 * The wait has no time limit: only an operator may give up a consumer group. There is no wait if the two layouts are
 * those of an ordered resize, whose broker keeps the order for each consumer group by itself.
 */
#include "client/base/denial.h"
#include "client/route/directory.h"
#include "client/route/groups.h"
#include "client/route/logical.h"
#include "client/route/sources.h"
#include "client/spool/spooling.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/resize.h"

#define ASK_EVERY_MS 300u
#define QUIET_ROUNDS 2u /* A wait is reported after so many rounds of requests, which a fence needs. */

struct barrier_group {
    struct call call; /* first */
    struct barrier *barrier;
    char name[ROUTE_NAME_MAX];
    struct line *line;            /* It is NULL unless the call is under way. */
    struct buf *ends;             /* The group's queues had these ends when all older messages were stored. */
    char awaited[SPOOL_NAME_MAX]; /* Its last answer named this consumer group. */
    uint32_t fenced_from, fenced_to; /* It keeps the order between these numbers of queues. */
    bool is_consumed;
};

struct barrier {
    uint64_t asked_ms;
    uint32_t rounds;
    bool is_settled; /* No older message was on its way when the groups were last asked. */
    bool has_answer, is_ordered;
    uint32_t count;
    struct barrier_group groups[];
};

/* ---- digests ---- */

/* Returns false unless the slot has the layout of an ordinary topic. */
static bool digest_layout(const struct slot *slot, const char *topic, char digest[DIGEST_SIZE])
{
    bool borrowed;
    const struct route *layout = layout_of(slot, topic, &borrowed);
    if (!layout || logical_count(layout) > 0)
        return false;
    layout_digest(slot->spooler, layout, digest);
    return true;
}

void barrier_note_replay(const struct lane *l, const struct spool_record *r)
{
    struct spooler *sp = l->slot->spooler;
    if (!(r->flags & (SPOOL_BY_KEY | SPOOL_FIXED_QUEUE)) || r->flags & SPOOL_LOGICAL)
        return;
    char topic[SPOOL_NAME_MAX], digest[DIGEST_SIZE];
    (void)str_copy(r->topic, topic, sizeof topic);
    if (sp->client->amend_route || r->flags & SPOOL_HAS_EPOCH) {
        (void)epochs_note_record(sp, topic);
        return;
    }
    if ((retired_follows_key(sp, r->flags) && retired_moves_keys(l->slot, topic)) ||
        !digest_layout(l->slot, topic, digest))
        return;
    const char *noted = pin_value(sp->own, topic, PIN_LAYOUT);
    layouts_save_pin(sp->own, topic, PIN_LAYOUT,
                     !noted || strcmp(noted, digest) == 0 ? digest : SEVERAL_LAYOUTS);
    sp->replayed_ms = spooler_now_ms(sp);
}

/* If a route from after the replay still has these queues, whoever changes them will find the messages there. */
static bool is_confirmed(const struct spooler *sp, const char *topic)
{
    bool borrowed;
    const struct route *route = directory_route(sp->client, topic),
                       *layout = layout_of(sp->own, topic, &borrowed);
    return spooler_now_ms(sp) > sp->replayed_ms + sp->client->options.poll_ms + RESIZE_GRACE_MS && route &&
           layout && !layout_is_in_use(sp->own, topic) &&
           route_write_queues(route) == route_write_queues(layout);
}

static bool has_other_layout(const struct slot *slot, const char *topic)
{
    struct spooler *sp = slot->spooler;
    const char *noted = pin_value(sp->own, topic, PIN_LAYOUT);
    char digest[DIGEST_SIZE];
    if (!noted || !digest_layout(slot, topic, digest))
        return false;
    if (strcmp(noted, digest) != 0)
        return true;
    if (is_confirmed(sp, topic))
        layouts_save_pin(sp->own, topic, PIN_LAYOUT, NULL);
    return false;
}

bool barrier_is_needed(struct spooler *sp, const struct sending *s)
{
    if (s->foreign)
        return !sending_is_logical(s) && epochs_must_spool(sp, s->fields.topic.p);
    return !s->pinned && has_other_layout(sp->own, s->fields.topic.p);
}

/* ---- asking the groups ---- */

static bool has_older_under_way(const struct lane *l, const struct route *layout)
{
    const struct sending *s;
    TAILQ_FOREACH(s, &l->slot->spooler->out, link)
        if (!sending_takes_any_queue(s) && str_is(s->fields.topic, l->files->name))
            return true;
    const struct lane *other;
    for (const struct slot *slot = l->slot; slot; slot = TAILQ_NEXT(slot, link))
        TAILQ_FOREACH(other, &slot->lanes, link)
            if (!other->files->unrouted && (!lane_is_empty(other) || !TAILQ_EMPTY(&other->held)) &&
                (route_find(layout, other->files->name) ||
                 retired_is_known(slot->spooler, other->files->name)))
                return true;
    return false;
}

/* A group that lacks the topic, or does not know the request, has nothing to wait for. */
static void on_answer(struct call *call, int err, const struct remoting_cmd *answer)
{
    struct barrier_group *g = (struct barrier_group *)call;
    struct barrier *b = g->barrier;
    g->line = NULL;
    g->awaited[0] = '\0';
    if (err != 0 || spool_answer_passes(answer) || denial_of(answer) != 0)
        return;
    b->has_answer |= answer->code != RC_TOPIC_NOT_EXIST;
    b->is_ordered |= remoting_bool_or(answer, FIELD_IS_ORDERED, false);
    if (!b->is_settled)
        return;
    struct str awaited = remoting_str(answer, FIELD_AWAITED_GROUP);
    (void)str_copy(awaited.p ? awaited : STR(""), g->awaited, sizeof g->awaited);
    g->fenced_from = (uint32_t)remoting_i64_or(answer, FIELD_FENCED_FROM, 0);
    g->fenced_to = (uint32_t)remoting_i64_or(answer, FIELD_FENCED_TO, 0);
    g->is_consumed = awaited.len == 0;
    if (!g->ends)
        g->ends = buf_copy(answer->body.p, answer->body.len);
}

static void ask_group(const struct lane *l, struct barrier_group *g)
{
    struct spooler *sp = l->slot->spooler;
    const struct group *group = group_find(sp->client, g->name);
    g->is_consumed |= retired_is_known(sp, g->name) || spooler_has_given_up(sp, str_of(g->name));
    if (g->is_consumed)
        return;
    retired_ask(sp, g->name);
    struct remoting_out out;
    struct str ends = g->ends ? buf_str(g->ends) : STR("");
    remoting_request(&out, REMOTING_BINARY, ORDERED_BACKLOG, 0, false);
    remoting_put_str(&out, "topic", str_of(l->files->name));
    if (!group || remoting_encode(&out, ends.p, ends.len, &g->call.frame) != 0)
        return;
    g->call.deadline_ms = spooler_now_ms(sp) + SOURCE_TIMEOUT_MS;
    g->call.done = on_answer;
    g->line = group->line;
    line_send(g->line, &g->call);
}

static struct barrier *barrier_new(const struct route *layout)
{
    struct barrier *b = mem_new(1, sizeof *b + layout->broker_count * sizeof b->groups[0]);
    b->count = layout->broker_count;
    for (uint32_t i = 0; i < b->count; i++) {
        b->groups[i].barrier = b;
        memcpy(b->groups[i].name, layout->brokers[i].name, sizeof b->groups[i].name);
    }
    return b;
}

void barrier_release(struct lane *l)
{
    for (uint32_t i = 0; l->barrier && i < l->barrier->count; i++) {
        struct barrier_group *g = &l->barrier->groups[i];
        if (g->line)
            line_withdraw(g->line, &g->call);
        buf_unref(g->ends);
    }
    free(l->barrier);
    l->barrier = NULL;
}

static void ask_all(const struct lane *l, const struct route *layout)
{
    struct spooler *sp = l->slot->spooler;
    struct barrier *b = l->barrier;
    b->asked_ms = spooler_now_ms(sp);
    b->rounds++;
    b->is_settled = b->is_settled || !has_older_under_way(l, layout);
    directory_ask(sp->client, l->files->name);
    for (uint32_t i = 0; i < b->count; i++)
        ask_group(l, &b->groups[i]);
}

/* ---- the verdict ---- */

/* `before` is the digest of the queues that the older messages chose from, or NULL. */
static bool is_fenced(const struct lane *l, const struct route *layout, const char *before)
{
    const struct barrier_group *g = l->barrier->groups;
    if (!before || l->barrier->count != 1 || layout->broker_count != 1 || g->fenced_to == 0 ||
        g->fenced_to != route_write_queues(layout))
        return false;
    struct route *old = route_copy(layout);
    old->brokers[0].write_queues = g->fenced_from;
    char digest[DIGEST_SIZE];
    layout_digest(l->slot->spooler, old, digest);
    free(old);
    return strcmp(before, digest) == 0;
}

static void report_wait(const struct lane *l, const struct barrier_group *g)
{
    struct lmq_client *c = l->slot->spooler->client;
    layouts_save_pin(l->slot, l->files->name, PIN_AWAITED, g->awaited[0] != '\0' ? g->awaited : NULL);
    if (g->awaited[0] != '\0')
        client_trouble(c, LMQ_IO, "the spool waits for topic %s, whose queues have changed: " AWAITED_FORMAT,
                       l->files->name, g->awaited);
    else
        client_trouble(c, LMQ_IO, "the spool waits for topic %s: its queues have changed, and %s%s",
                       l->files->name,
                       l->barrier->is_settled ? "no usable answer comes from broker "
                                              : "older messages are still spooled",
                       l->barrier->is_settled ? g->name : "");
}

enum verdict { MUST_WAIT, KEEPS_ORDER, NEEDS_NO_ORDER };

/* The topic's pin of this kind has the digest of the old queues. */
static enum verdict advance(struct lane *l, const struct route *layout, int32_t pin_kind)
{
    struct spooler *sp = l->slot->spooler;
    const struct barrier *b = l->barrier = l->barrier ? l->barrier : barrier_new(layout);
    const struct barrier_group *awaited = NULL;
    for (uint32_t i = 0; i < b->count; i++) {
        if (b->groups[i].line)
            return MUST_WAIT;
        awaited = b->groups[i].is_consumed ? awaited : &b->groups[i];
    }
    bool is_unordered = b->has_answer && !b->is_ordered;
    if (!awaited || is_unordered || is_fenced(l, layout, pin_value(sp->own, l->files->name, pin_kind))) {
        barrier_release(l);
        layouts_save_pin(l->slot, l->files->name, PIN_AWAITED, NULL);
        return is_unordered ? NEEDS_NO_ORDER : KEEPS_ORDER;
    }
    if (b->rounds >= QUIET_ROUNDS)
        report_wait(l, awaited);
    if (b->asked_ms == 0 || spooler_now_ms(sp) >= b->asked_ms + ASK_EVERY_MS)
        ask_all(l, layout);
    return MUST_WAIT;
}

bool barrier_holds(struct lane *l, const struct route *layout)
{
    ENSURE(l->files->unrouted && l->unsent);
    struct spooler *sp = l->slot->spooler;
    const char *topic = l->files->name;
    if (has_other_layout(l->slot, topic)) {
        if (advance(l, layout, PIN_LAYOUT) == MUST_WAIT)
            return true;
        layouts_save_pin(sp->own, topic, PIN_LAYOUT, NULL);
    }
    if (logical_count(layout) == 0 && !epochs_is_open(sp, topic, &l->unsent->record)) {
        struct route *shown = epochs_route(sp, topic); /* The layout does not change while records wait. */
        enum verdict verdict = advance(l, shown ? shown : layout, PIN_SHOWN);
        free(shown);
        if (verdict == MUST_WAIT)
            return true;
        epochs_open(sp, topic, &l->unsent->record, verdict == KEEPS_ORDER);
    }
    barrier_release(l);
    return false;
}
