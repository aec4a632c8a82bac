/* messages.c - puts the messages of sends into their queues; see messages.h. */
#include "broker/state/messages.h"

#include <inttypes.h>

#include "broker/state/base/compact.h"
#include "broker/state/internal.h"
#include "broker/state/prefetch.h"
#include "common/protocol/copies.h"

#define PREFETCH_AHEAD   8U /* messages */
#define PREFETCH_LINES   3U
#define CACHE_LINE_BYTES 64U

/* What is kept of a state_result for one send. */
struct shared_result {
    uint64_t queue_offset, position;
    uint32_t queue_id;
    int32_t code;
    uint32_t remark_at; /* With a code, its text begins here in shared_results.remarks. */
    bool repeated;
};

/* ---- one send ---- */

/* A compact message may not name light queues, whose ids are positions in the expanded form. */
static bool has_allowed_form(const struct state *s, const uint8_t *data, int32_t sys_flag)
{
    return !compact_is(data) || (s->level >= LEVEL_COMPACT && !(sys_flag & SYS_DISPATCH));
}

static inline bool read_message(const struct state *s, const struct entry *e, uint32_t at, struct message *m)
{
    const uint8_t *data = (const uint8_t *)e->messages.p + at;
    return compact_decode_either(data, e->messages.len - at, m) == 0 &&
           has_allowed_form(s, data, m->sys_flag);
}

/* Takes the next message off `rest`. Bytes that cannot be one are taken all together, and are refused. */
static struct str cut_message(struct str *rest)
{
    size_t size = rest->len >= COMPACT_FIXED_BYTES ? get_be32(rest->p) : 0;
    struct str message = {rest->p, size >= COMPACT_FIXED_BYTES && size <= rest->len ? size : rest->len};
    *rest = (struct str){rest->p + message.len, rest->len - message.len};
    return message;
}

/* Each header tells where the next one is, so they would miss the processor's cache one after another. The messages
 * of a batch usually have about the same size. */
static void prefetch_header(struct str messages, size_t at)
{
    for (size_t line = 0; line < PREFETCH_LINES && at < messages.len; line++, at += CACHE_LINE_BYTES)
        __builtin_prefetch(messages.p + at);
}

/* Returns a summary of each message, which the caller frees; NULL unless all are well formed and for one queue.
 * Here and below, `flatten` inlines the work for each message, and `noinline` keeps rarer work out of it. */
__attribute__((flatten, noinline)) static struct message_summary *summarize_batch(const struct state *s,
                                                                                  struct str messages)
{
    size_t count = 0;
    for (struct str rest = messages; rest.len > 0; count++) {
        size_t size = cut_message(&rest).len;
        prefetch_header(rest, size * PREFETCH_AHEAD);
    }
    struct message_summary *all = mem_resize(NULL, count, sizeof *all);
    const uint8_t *data = (const uint8_t *)messages.p, *end = data + messages.len;
    for (struct message_summary *m = all; data < end; data += m++->total_size) {
        if (compact_summarize_either(data, (size_t)(end - data), m) != 0 ||
            !has_allowed_form(s, data, m->sys_flag) || m->queue_id != all->queue_id ||
            !str_eq(m->topic, all->topic)) {
            free(all);
            return NULL;
        }
    }
    return all;
}

__attribute__((noinline)) static void dispatch(struct state *s, const struct entry *e, uint32_t at,
                                               const struct topic_rec *t)
{
    struct message m;
    bool is_read = read_message(s, e, at, &m);
    ENSURE(is_read);
    light_dispatch(s, &t->t, &m, e->messages_pos + at);
}

__attribute__((flatten, noinline)) static void
append_all(struct state *s, const struct entry *e, const struct message_summary *all, struct topic_rec *t)
{
    const struct message_summary *m = all;
    for (uint32_t at = 0; at < e->messages.len; at += m++->total_size) {
        append_summarized(s, e->messages_pos + at, m, t);
        /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): the summaries' sizes add up to the length. */
        if (m->sys_flag & SYS_DISPATCH)
            dispatch(s, e, at, t);
    }
}

/* Returns true for a batch of copies that expects its queue to end elsewhere. */
static bool is_overtaken(const struct state *s, const struct message *m, const struct topic_rec *t)
{
    return m->sys_flag & MESSAGE_COPIED && s->level >= LEVEL_RETENTION &&
           m->prepared_offset >> 32 == t->t.uid &&
           m->prepared_offset != copies_condition(t->t.uid, t->queues[m->queue_id].max);
}

/* Stores the messages of a send, unless they are overtaken or repeated. `all` has a summary of each. */
static void store_send(struct state *s, const struct entry *e, const struct message *first,
                       const struct message_summary *all, struct topic_rec *t)
{
    uint32_t queue_id = (uint32_t)first->queue_id;
    if (is_overtaken(s, first, t)) {
        refuse(s, RC_ILLEGAL_OPERATION, "queue %u of topic %s has got other messages first", queue_id,
               t->t.name);
        return;
    }
    s->result.queue_id = queue_id;
    s->result.queue_offset = t->queues[queue_id].max;
    s->result.position = e->messages_pos;
    catalogue_note_send(s, e, t, first->store_ms);
    if (repeat_found(s, e, first, all, t, false))
        return;
    append_all(s, e, all, t);
    tell_arrival(s, t, queue_id);
}

/* *topic is that of the entry's previous send, or NULL. */
static void apply_send(struct state *s, const struct entry *e, struct topic_rec **topic)
{
    struct message m;
    if (!read_message(s, e, 0, &m)) {
        refuse(s, RC_MESSAGE_ILLEGAL, "entry %" PRIu64 " holds no well-formed message", e->index);
        return;
    }
    struct topic_rec *t = *topic;
    if (!t || !str_eq(m.topic, (struct str){t->t.name, t->t.name_len}))
        t = *topic = topics_find(s, m.topic);
    if (!t) {
        refuse(s, RC_TOPIC_NOT_EXIST, "topic %.*s does not exist", (int)m.topic.len, m.topic.p);
        return;
    }
    uint32_t queue_id = (uint32_t)m.queue_id;
    if (queue_id >= topic_queues(&t->t)) {
        refuse(s, RC_INVALID_PARAMETER, "queue %d of topic %s does not exist, it has %u", m.queue_id,
               t->t.name, topic_queues(&t->t));
        return;
    }
    if (static_is_sealed(&t->t, queue_id)) {
        refuse(s, RC_SYSTEM_BUSY, STATIC_SEALED, t->t.name);
        return;
    }
    if (m.total_size == e->messages.len) {
        struct message_summary only = message_summarize(&m);
        store_send(s, e, &m, &only, t);
        return;
    }
    struct message_summary *all = summarize_batch(s, e->messages);
    if (all)
        store_send(s, e, &m, all, t);
    else
        refuse(s, RC_MESSAGE_ILLEGAL, "a batch must hold well-formed messages to one queue only");
    free(all);
}

/* ---- the sends of a turn ---- */

static void prefetch_next(const struct state *s, struct str rest)
{
    struct str messages[PREFETCH_ENTRIES_MAX];
    uint32_t count = 0;
    while (count < PREFETCH_ENTRIES_MAX && rest.len > 0)
        messages[count++] = cut_message(&rest);
    state_prefetch(s, messages, count);
}

/* Moves the result of the send that was just applied to the list. */
static void keep_result(struct shared_results *all, struct state_result *r)
{
    all->list = mem_grow(all->list, all->count, &all->cap, sizeof *all->list);
    struct shared_result *kept = &all->list[all->count++];
    *kept = (struct shared_result){r->queue_offset, r->position, r->queue_id, r->code, 0, r->repeated};
    r->repeated = false;
    if (r->code == 0)
        return;
    size_t size = strlen(r->remark) + 1;
    all->remarks = mem_resize(all->remarks, all->remark_bytes + size, 1);
    memcpy(all->remarks + all->remark_bytes, r->remark, size);
    kept->remark_at = all->remark_bytes;
    all->remark_bytes += (uint32_t)size;
    r->code = 0;
    r->remark = "";
}

static void apply_shared(struct state *s, const struct entry *e)
{
    struct shared_results *all = &s->shared;
    struct entry send = *e;
    struct topic_rec *topic = NULL;
    all->count = all->remark_bytes = 0;
    for (struct str rest = e->messages; rest.len > 0; send.messages_pos += send.messages.len) {
        if (all->count % PREFETCH_ENTRIES_MAX == 0 && state_prefetch_pays(s))
            prefetch_next(s, rest);
        send.messages = cut_message(&rest);
        apply_send(s, &send, &topic);
        keep_result(all, &s->result);
    }
    s->result.shared = all;
}

void messages_apply(struct state *s, const struct entry *e)
{
    if (!command_is_shared(e->kind))
        apply_send(s, e, &(struct topic_rec *){NULL});
    else if (s->level >= LEVEL_SHARED)
        apply_shared(s, e);
    else
        refuse(s, RC_NOT_SUPPORTED, "sends share entries from level %u on, and this group is at level %u",
               LEVEL_SHARED, s->level);
}

void messages_select_result(struct state_result *r, uint32_t index)
{
    if (!r->shared)
        return;
    const struct shared_result *kept = &r->shared->list[index];
    r->code = kept->code;
    r->remark = kept->code != 0 ? r->shared->remarks + kept->remark_at : "";
    r->queue_id = kept->queue_id;
    r->queue_offset = kept->queue_offset;
    r->position = kept->position;
    r->repeated = kept->repeated;
    r->message_count = kept->code == 0 && !kept->repeated;
}
