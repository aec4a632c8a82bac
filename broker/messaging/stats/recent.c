/* recent.c - see recent.h. Row number n of a ring lies at n modulo its size. A question looks at all rows. */
#include "broker/messaging/stats/recent.h"

#include "broker/pipeline/context/context.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/base/names.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/table_sparse.h"
#include "common/protocol/message.h"

/* A client of a group. Its names are kept once for all its rows. */
struct reader {
    UT_hash_handle hh;
    uint32_t rows;
    char names[]; /* group NUL client NUL */
};

struct pull_row {
    uint32_t topic_uid, queue_id, count;
    bool lacks_filter;
    uint64_t from, time_ms;
    struct reader *reader;
    uint8_t given[RECENT_SPAN / 8]; /* bit i: offset from + i */
};

/* The entries behind those of the row before, up to `index`. */
struct commit_row {
    dl_index_t index;
    dl_term_t term;
    uint64_t time_ms;
};

struct recent {
    struct reader *readers;
    uint64_t since_ms;
    uint64_t pull_count, commit_count; /* rows ever written */
    struct pull_row pulls[RECENT_PULLS];
    struct commit_row commits[RECENT_COMMITS];
};

static struct reader *reader_take(struct recent *r, struct str group, const char *client)
{
    char names[GROUP_NAME_MAX + CLIENT_ID_MAX + 2];
    size_t size = group.len + strlen(client) + 2;
    ENSURE(size <= sizeof names && str_copy(group, names, sizeof names));
    strcpy(names + group.len + 1, client);
    struct reader *reader;
    HASH_FIND(hh, r->readers, names, size, reader);
    if (!reader) {
        reader = mem_new(1, sizeof *reader + size);
        memcpy(reader->names, names, size);
        HASH_ADD_KEYPTR(hh, r->readers, reader->names, size, reader);
    }
    reader->rows++;
    return reader;
}

static void forget(struct recent *r, const struct pull_row *row)
{
    r->since_ms = row->time_ms;
    if (--row->reader->rows > 0)
        return;
    HASH_DEL(r->readers, row->reader);
    free(row->reader);
}

struct recent *recent_new(uint64_t now_ms)
{
    struct recent *r = mem_new(1, sizeof *r); /* its pages cost nothing until they are written */
    r->since_ms = now_ms;
    return r;
}

void recent_free(struct recent *r)
{
    for (uint32_t i = 0; i < RECENT_PULLS && i < r->pull_count; i++)
        forget(r, &r->pulls[i]);
    free(r);
}

/* ---- pulls ---- */

/* Take those off `messages` that belong to this row. */
static void mark_given(struct pull_row *row, struct str *messages)
{
    while (messages->len > 0) {
        uint64_t i = get_be64(messages->p + MESSAGE_QUEUE_OFFSET_AT) - row->from;
        uint32_t size = get_be32(messages->p);
        if (i >= row->count)
            return;
        row->given[i / 8] |= (uint8_t)(1u << i % 8);
        *messages = (struct str){messages->p + size, messages->len - size};
    }
}

void recent_on_pull(struct recent *r, struct group_queue q, const char *client, uint64_t from, uint64_t next,
                    struct str messages, bool lacks_filter, uint64_t now_ms)
{
    for (; from < next; from += RECENT_SPAN) {
        struct pull_row *row = &r->pulls[r->pull_count++ % RECENT_PULLS];
        if (row->reader)
            forget(r, row);
        *row = (struct pull_row){.topic_uid = q.topic_uid,
                                 .queue_id = q.queue_id,
                                 .count = next - from < RECENT_SPAN ? (uint32_t)(next - from) : RECENT_SPAN,
                                 .lacks_filter = lacks_filter,
                                 .from = from,
                                 .time_ms = now_ms,
                                 .reader = reader_take(r, q.group, client)};
        mark_given(row, &messages);
    }
}

uint32_t recent_pulls(const struct recent *r, uint32_t topic_uid, uint32_t queue_id, uint64_t offset,
                      struct recent_pull *out, uint32_t max)
{
    uint32_t count = 0;
    for (uint64_t age = 1; age <= RECENT_PULLS && age <= r->pull_count && count < max; age++) {
        const struct pull_row *row = &r->pulls[(r->pull_count - age) % RECENT_PULLS];
        uint64_t i = offset - row->from;
        if (row->topic_uid != topic_uid || row->queue_id != queue_id || i >= row->count)
            continue;
        const char *group = row->reader->names;
        out[count++] = (struct recent_pull){group, group + strlen(group) + 1, row->time_ms,
                                            row->given[i / 8] >> i % 8 & 1, row->lacks_filter};
    }
    return count;
}

uint64_t recent_since_ms(const struct recent *r)
{
    return r->since_ms;
}

/* ---- commits ---- */

void recent_on_commit(struct recent *r, dl_index_t index, dl_term_t term, uint64_t now_ms)
{
    struct commit_row *row = &r->commits[(r->commit_count + RECENT_COMMITS - 1) % RECENT_COMMITS];
    if (row->time_ms != now_ms || row->term != term)
        row = &r->commits[r->commit_count++ % RECENT_COMMITS];
    *row = (struct commit_row){index, term, now_ms};
}

uint64_t recent_commit_ms(const struct recent *r, dl_index_t index, dl_term_t term)
{
    uint64_t oldest = r->commit_count > RECENT_COMMITS ? r->commit_count - RECENT_COMMITS : 0;
    for (uint64_t n = oldest; n < r->commit_count; n++) {
        const struct commit_row *row = &r->commits[n % RECENT_COMMITS];
        bool has_beginning = n == 0 || n > oldest; /* else the entry may be of a row that is gone */
        if (row->index >= index)
            return row->term == term && has_beginning ? row->time_ms : 0;
    }
    return 0;
}

static void on_applied(void *self, const struct front_event *e)
{
    const struct gate_role *role = gate_role(e->f->gate);
    if (role->serving)
        recent_on_commit(self, state_applied(e->f->state), role->term, clock_wall_ms());
}

static void on_free(void *self, const struct front_event *)
{
    recent_free(self);
}

const struct module recent_module = {{
    [EVENT_APPLIED] = on_applied,
    [EVENT_FREE] = on_free,
}};
