/*
 * register_body.c - see register_body.h.
 *
 *   PLAIN ---------- topic after topic as JSON -----------------------------------> done
 *     | too long
 *     v
 *   ROWS ----------- topic after topic as text --> PACKING, a piece at a time ----> done
 *     | too long                                     | too long
 *     v                                              v
 *   WITHOUT_TOPICS --------------------------------------------------------------> done
 *
 * The packed form has the number of topics in front of them. It is known only when all have been written, as topics
 * come and go between the pieces: so they are packed afterwards.
 */
#include "broker/cluster/registration/register_body.h"

#include <string.h>
#include <zlib.h>

#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/config/settings.h"
#include "common/base/crc.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/protocol/queue_places.h"
#include "common/runtime/pieces.h"

#define PACK_LEVEL     1 /* fast before small: it costs the loop's time */
#define PACK_AT_ONCE   (32u * 1024)
#define TEXT_MAX       (TOPIC_NAME_MAX + 128u)
#define TOPICS_AT_ONCE 16u
#define CRC_MASK       0x7FFFFFFFu

enum stage { PLAIN, ROWS, PACKING, WITHOUT_TOPICS };

struct body_maker {
    struct front *f;
    struct data_version version;
    enum stage stage;
    struct bld out;
    struct jw w;                   /* into out; PLAIN */
    char last[TOPIC_NAME_MAX + 1]; /* PLAIN, ROWS: the topic written last */
    struct bld rows;               /* ROWS, PACKING */
    struct bld kept_rows;          /* the numbers of the rows whose topics keep their places */
    uint32_t row_count;
    z_stream z; /* PACKING */
    size_t packed_bytes;
    struct piecework work;
    body_made_fn done;
    void *arg;
};

/* ---- JSON ---- */

static void plain_begin(struct body_maker *m)
{
    m->out = bld_of(FRONT_BODY_MAX);
    m->w = jw_of(&m->out);
    jw_object(&m->w);
    jw_put_array(&m->w, "filterServerList");
    jw_end_array(&m->w);
    jw_key(&m->w, "topicConfigSerializeWrapper");
    front_topic_table_begin_static(&m->w, m->version, m->stage == PLAIN ? m->f->state : NULL,
                                   STATIC_FORM_INFO);
}

static void plain_end(struct body_maker *m)
{
    front_topic_table_end(&m->w);
    jw_end_object(&m->w);
}

/* ---- packed: every text behind its length ---- */

static void add_text(struct bld *to, struct str text)
{
    uint8_t len[4];
    put_be32(len, (uint32_t)text.len);
    bld_bytes(to, len, sizeof len);
    bld_str(to, text);
}

/* TopicConfig.encode, without attributes: routes have none, and 4.9 takes no topic that has them. */
static void add_row(struct body_maker *m, const struct topic *t)
{
    char text[TEXT_MAX];
    int len = snprintf(text, sizeof text, "%s %u %u %u %s", t->name, t->read_queues, t->write_queues,
                       front_topic_permission(t, (uint32_t)m->f->settings->broker_permission),
                       t->filter_type[0] != '\0' ? t->filter_type : "SINGLE_TAG");
    ENSURE(len > 0 && (size_t)len < sizeof text);
    add_text(&m->rows, (struct str){text, (size_t)len});
    if (front_topic_permission(t, front_route_mask(m->f)) & PERM_KEEPS_PLACE)
        bld_fmt(&m->kept_rows, "%s %u", m->kept_rows.b ? "" : FIELD_KEEPS_PLACE, m->row_count);
    m->row_count++;
}

static void pack(struct body_maker *m, const void *data, size_t len, int flush)
{
    uint8_t chunk[PACK_AT_ONCE];
    m->z.next_in = (Bytef *)(uintptr_t)data;
    m->z.avail_in = (uInt)len;
    do {
        m->z.next_out = chunk;
        m->z.avail_out = sizeof chunk;
        ENSURE(deflate(&m->z, flush) != Z_STREAM_ERROR);
        bld_bytes(&m->out, chunk, sizeof chunk - m->z.avail_out);
    } while (m->z.avail_out == 0);
}

static void pack_texts(struct body_maker *m, struct bld *texts, int flush)
{
    struct buf *b = bld_take(texts);
    pack(m, b->data, b->len, flush);
    buf_unref(b);
}

static void pack_begin(struct body_maker *m)
{
    struct bld version = bld_of(TEXT_MAX), head = bld_of(2 * TEXT_MAX);
    struct jw w = jw_of(&version);
    uint8_t count[4];
    front_data_version_json(&w, m->version);
    struct buf *text = bld_take(&version);
    add_text(&head, (struct str){(const char *)text->data, text->len});
    buf_unref(text);
    put_be32(count, m->row_count);
    bld_bytes(&head, count, sizeof count);
    m->out = bld_of(FRONT_BODY_MAX);
    ENSURE(deflateInit(&m->z, PACK_LEVEL) == Z_OK);
    pack_texts(m, &head, Z_NO_FLUSH);
}

static void add_mappings(struct bld *to, const struct state *s)
{
    uint8_t count[4];
    put_be32(count, state_static_count(s));
    bld_bytes(to, count, sizeof count);
    for (uint32_t i = 0; i < state_static_count(s); i++) {
        struct bld json = bld_of(FRONT_BODY_MAX);
        struct jw w = jw_of(&json);
        static_mapping_write(&state_static_topic(s, i)->static_topic->mapping, STATIC_FORM_INFO, &w);
        struct buf *text = bld_take(&json);
        add_text(to, buf_str(text));
        buf_unref(text);
    }
}

static void pack_end(struct body_maker *m)
{
    struct bld tail = bld_of(REGISTER_TEXT_MAX_BYTES);
    add_text(&tail, STR("[]")); /* filter servers */
    add_mappings(&tail, m->f->state);
    if (m->kept_rows.b) /* Other nameservers have stopped reading by now. */
        add_text(&tail, buf_str(m->kept_rows.b));
    bool is_too_long = tail.full;
    pack_texts(m, &tail, Z_FINISH);
    m->out.full |= is_too_long;
}

/* ---- stage after stage ---- */

static void leave(struct body_maker *m)
{
    if (m->stage == PACKING)
        deflateEnd(&m->z);
    bld_drop(&m->out);
}

static void enter(struct body_maker *m, enum stage stage)
{
    leave(m);
    m->stage = stage;
    m->last[0] = '\0';
    if (stage == ROWS)
        m->rows = bld_of(REGISTER_TEXT_MAX_BYTES - 4 * TEXT_MAX);
    else if (stage == PACKING)
        pack_begin(m);
    else
        plain_begin(m);
}

/* One piece. False: there was no more to write. */
static bool write_topics(struct body_maker *m)
{
    for (uint32_t i = 0; i < TOPICS_AT_ONCE; i++) {
        const struct topic *t = state_topic_after(m->f->state, str_of(m->last));
        if (!t)
            return false;
        memcpy(m->last, t->name, t->name_len + 1);
        if (m->stage == PLAIN)
            front_topic_table_row(&m->w, t, front_route_mask(m->f));
        else
            add_row(m, t);
    }
    return true;
}

static bool pack_rows(struct body_maker *m)
{
    size_t left = m->rows.b ? m->rows.b->len - m->packed_bytes : 0,
           len = left < PACK_AT_ONCE ? left : PACK_AT_ONCE;
    if (left == 0)
        return false;
    pack(m, m->rows.b->data + m->packed_bytes, len, Z_NO_FLUSH);
    m->packed_bytes += len;
    return len < left;
}

static void finish(struct body_maker *m)
{
    struct buf *b = bld_take(&m->out);
    m->done(m->arg, (struct register_body){b, m->stage == PACKING, crc32_zlib(b->data, b->len) & CRC_MASK});
}

static bool make_piece(void *arg)
{
    struct body_maker *m = arg;
    bool more = m->stage == PACKING ? pack_rows(m) : m->stage != WITHOUT_TOPICS && write_topics(m);
    if (!more && m->stage == PACKING)
        pack_end(m);
    else if (!more && m->stage != ROWS)
        plain_end(m);
    if (m->out.full || m->rows.full) {
        if (m->stage != PLAIN)
            LOG_WARN("too many topics to register, registered without them",
                     "topics=%u text_bytes_max=%u packed_bytes_max=%u", state_topic_count(m->f->state),
                     REGISTER_TEXT_MAX_BYTES, FRONT_BODY_MAX);
        m->rows.full = false;
        enter(m, m->stage == PLAIN ? ROWS : WITHOUT_TOPICS);
        return true;
    }
    if (!more && m->stage != ROWS) {
        finish(m); /* and m may be gone */
        return false;
    }
    if (!more)
        enter(m, PACKING);
    return true;
}

struct body_maker *body_maker_new(struct front *f, struct data_version version, bool with_topics,
                                  body_made_fn done, void *arg)
{
    struct body_maker *m = mem_new(1, sizeof *m);
    m->f = f;
    m->version = version;
    m->kept_rows = bld_of(REGISTER_TEXT_MAX_BYTES);
    m->done = done;
    m->arg = arg;
    m->work = (struct piecework){.next = make_piece, .arg = m};
    bool few = state_topic_count(f->state) <= REGISTER_PLAIN_MAX_TOPICS;
    enter(m, !with_topics ? WITHOUT_TOPICS : few ? PLAIN : ROWS);
    return m;
}

void body_maker_start(struct body_maker *m)
{
    pieces_start(m->f->pieces, &m->work);
}

void body_maker_free(struct body_maker *m)
{
    if (!m)
        return;
    pieces_stop(m->f->pieces, &m->work);
    leave(m);
    bld_drop(&m->rows);
    bld_drop(&m->kept_rows);
    free(m);
}
