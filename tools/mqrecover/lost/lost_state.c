/* lost_state.c - finds the logical queues of a superseded replica's messages. */
#include "tools/mqrecover/lost/lost_state.h"

#include "broker/state/archive/archive.h"
#include "broker/state/base/command.h"
#include "broker/state/static/static.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "proto/command.pb-c.h"

struct physical_queue {
    char topic[STATIC_NAME_MAX + 1];
    uint32_t id;
};

/* What the last mapping in the log has said about a physical queue. */
struct logged_piece {
    struct physical_queue queue;
    uint32_t logical_id;
    int64_t created; /* of the mapping */
    UT_hash_handle hh;
};

struct lost_state {
    const struct state *state; /* It is NULL if the state cannot be read. */
    struct logged_piece *pieces;
};

struct lost_state *lost_state_new(const struct state *state)
{
    return mem_copy(&(struct lost_state){.state = state}, sizeof(struct lost_state));
}

void lost_state_free(struct lost_state *s)
{
    struct logged_piece *piece = s->pieces;
    HASH_CLEAR(hh, s->pieces);
    for (struct logged_piece *next; piece; piece = next) {
        next = piece->hh.next;
        free(piece);
    }
    free(s);
}

uint64_t lost_state_origin(const struct lost_state *s)
{
    return s->state ? state_archive(s->state)->head.origin : 0;
}

const struct archive_writers *lost_state_writers(const struct lost_state *s)
{
    return s->state ? &state_archive(s->state)->writer_state.writers : NULL;
}

/* ---- mappings in the log ---- */

static struct logged_piece *find_piece(const struct lost_state *s, struct str topic, uint32_t queue_id)
{
    struct physical_queue key = {.id = queue_id};
    struct logged_piece *piece = NULL;
    if (s->pieces && str_copy(topic, key.topic, sizeof key.topic))
        HASH_FIND(hh, s->pieces, &key, sizeof key, piece);
    return piece;
}

/* An empty piece may have left its physical queue to another. */
static void note_chain(struct lost_state *s, const struct static_mapping *m, uint32_t logical_id)
{
    for (uint32_t i = 0; i < m->queues[logical_id].count; i++) {
        const struct static_piece *p = &m->queues[logical_id].pieces[i];
        if (!p->is_local || p->is_gone || p->length == 0)
            continue;
        struct logged_piece *piece = find_piece(s, str_of(m->topic), p->queue_id);
        if (!piece) {
            piece = mem_new(1, sizeof *piece);
            piece->queue.id = p->queue_id;
            ENSURE(str_copy(str_of(m->topic), piece->queue.topic, sizeof piece->queue.topic));
            HASH_ADD(hh, s->pieces, queue, sizeof piece->queue, piece);
        }
        piece->logical_id = logical_id;
        piece->created = m->created;
    }
}

void lost_state_note_entry(struct lost_state *s, const struct dl_entry *e)
{
    if (e->kind != CMD_STATIC_PUT)
        return;
    Ledgermq__Command__StaticPut *put =
        ledgermq__command__static_put__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
    struct static_mapping m = {0};
    if (put &&
        static_mapping_parse(&m, (struct str){(const char *)put->mapping.data, put->mapping.len}, NULL) == 0)
        for (uint32_t id = 0; id < m.queue_count; id++)
            note_chain(s, &m, id);
    static_mapping_release(&m);
    ledgermq__command__static_put__free_unpacked(put, NULL);
}

/* ---- logical queues ---- */

static const struct topic *find_topic(const struct lost_state *s, struct str name)
{
    return s->state ? state_topic(s->state, name) : NULL;
}

static bool may_hold(const struct state *state, const struct topic *t, uint32_t queue_id, uint64_t position)
{
    return state_offset_at(state, t, queue_id, position).low <
           state_offset_at(state, t, queue_id, position + 1).high;
}

/* The state is preferred, because apply may have chosen another physical queue than its entry has named. */
int64_t lost_state_logical_queue(const struct lost_state *s, const struct message *m, uint64_t position)
{
    uint32_t id = (uint32_t)m->queue_id;
    const struct logged_piece *logged = find_piece(s, m->topic, id);
    const struct topic *t = find_topic(s, m->topic);
    const struct static_topic *st = t ? t->static_topic : NULL;
    if (!logged && !st)
        return -1;
    bool is_same_topic =
        t && id < t->queue_count &&
        (logged && st ? logged->created == st->mapping.created : may_hold(s->state, t, id, position));
    if (is_same_topic && !st)
        return -1;
    if (is_same_topic && st->slots[id].piece)
        return st->slots[id].logical_id;
    return logged ? (int64_t)logged->logical_id : -1;
}

bool lost_state_is_static(const struct lost_state *s, struct str topic)
{
    const struct topic *t = find_topic(s, topic);
    return t ? t->static_topic != NULL : find_piece(s, topic, 0) != NULL;
}
