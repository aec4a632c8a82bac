/* tally_table.c - see tally_table.h. */
#include "client/telemetry/tally_table.h"

#include <sys/queue.h>

#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/base/thread.h"

/* Minute, bin, and topic, group and tags with their lengths. */
#define KEY_MAX_BYTES (8 + 1 + 3 * (1 + TALLY_NAME_MAX))

struct entry {
    struct tally_row row; /* its texts are in `key` */
    bool changed;         /* it is in the list of that name */
    bool taken;           /* it is in the report under way */
    STAILQ_ENTRY(entry) link;
    UT_hash_handle hh;
    uint8_t key[];
};

struct tally_table {
    pthread_mutex_t mutex; /* guards all below */
    pthread_cond_t news;
    struct entry *entries;
    STAILQ_HEAD(, entry) changed; /* the oldest change first, so that busy rows do not keep others waiting */
    int64_t numbered, uncounted;
    bool closed;
};

struct tally_table *tally_table_new(void)
{
    struct tally_table *t = mem_new(1, sizeof *t);
    ENSURE(pthread_mutex_init(&t->mutex, NULL) == 0);
    thread_cond_init(&t->news);
    STAILQ_INIT(&t->changed);
    return t;
}

void tally_table_free(struct tally_table *t)
{
    struct entry *e, *next;
    HASH_ITER(hh, t->entries, e, next) {
        HASH_DEL(t->entries, e);
        free(e);
    }
    pthread_mutex_destroy(&t->mutex);
    pthread_cond_destroy(&t->news);
    free(t);
}

/* ---- counting ---- */

static struct str put_text(struct wr *w, struct str text)
{
    wr_u8(w, (uint8_t)text.len);
    struct str copy = {(const char *)w->p, text.len};
    wr_bytes(w, text.p, text.len);
    return copy;
}

/* Returns the key's length. *copy is `about` with its texts in the key. */
static size_t write_key(const struct tally_subject *about, uint8_t *key, size_t size,
                        struct tally_subject *copy)
{
    struct wr w = wr_of(key, size);
    *copy = *about;
    wr_le64(&w, (uint64_t)about->minute);
    wr_u8(&w, (uint8_t)about->bin);
    copy->topic = put_text(&w, about->topic);
    copy->group = put_text(&w, about->group);
    copy->tags = put_text(&w, about->tags);
    return (size_t)(w.p - key);
}

/* NULL: there is no room. [mutex] */
static struct entry *find_or_make(struct tally_table *t, const struct tally_subject *about)
{
    uint8_t key[KEY_MAX_BYTES];
    struct tally_subject unused;
    size_t len = write_key(about, key, sizeof key, &unused);
    struct entry *e;
    HASH_FIND(hh, t->entries, key, len, e);
    if (e || HASH_COUNT(t->entries) == TALLY_ROWS_MAX)
        return e;
    e = mem_new(1, sizeof *e + len);
    e->row.number = ++t->numbered;
    write_key(about, e->key, len, &e->row.about);
    HASH_ADD_KEYPTR(hh, t->entries, e->key, len, e);
    return e;
}

/* [mutex] */
static void mark_changed(struct tally_table *t, struct entry *e)
{
    if (e->changed)
        return;
    if (STAILQ_EMPTY(&t->changed))
        pthread_cond_signal(&t->news);
    e->changed = true;
    STAILQ_INSERT_TAIL(&t->changed, e, link);
}

void tally_table_add(struct tally_table *t, const struct tally_subject *about, enum tally_count what)
{
    if (about->topic.len > TALLY_NAME_MAX || about->minute < 0 || about->minute >= TALLY_NUMBER_MAX)
        return; /* no broker has such a topic, and no audit such a minute */
    ENSURE(about->group.len <= TALLY_NAME_MAX && about->tags.len <= TALLY_NAME_MAX);
    pthread_mutex_lock(&t->mutex);
    struct entry *e = find_or_make(t, about);
    if (e) {
        e->row.counts[what]++;
        mark_changed(t, e);
    } else {
        t->uncounted++;
    }
    pthread_mutex_unlock(&t->mutex);
}

void tally_table_close(struct tally_table *t)
{
    pthread_mutex_lock(&t->mutex);
    t->closed = true;
    pthread_cond_signal(&t->news);
    pthread_mutex_unlock(&t->mutex);
}

/* ---- reporting ---- */

bool tally_table_wait(struct tally_table *t, uint64_t due_ms)
{
    pthread_mutex_lock(&t->mutex);
    while (!t->closed && (due_ms != TALLY_IDLE || STAILQ_EMPTY(&t->changed)) &&
           thread_wait(&t->news, &t->mutex, due_ms))
        continue;
    bool open = !t->closed;
    pthread_mutex_unlock(&t->mutex);
    return open;
}

uint32_t tally_table_take(struct tally_table *t, struct tally_head *head, bool last, struct jw *w)
{
    const struct tally_row *rows[TALLY_REPORT_ROWS];
    uint32_t count = 0;
    pthread_mutex_lock(&t->mutex);
    for (struct entry *e; count < TALLY_REPORT_ROWS && (e = STAILQ_FIRST(&t->changed));) {
        STAILQ_REMOVE_HEAD(&t->changed, link);
        e->changed = false;
        e->taken = true;
        rows[count++] = &e->row;
    }
    head->uncounted = t->uncounted;
    if (STAILQ_EMPTY(&t->changed) && (count == 0 || last))
        head->next_ms = 0;
    tally_record_begin(w, head);
    for (uint32_t i = 0; i < count; i++)
        tally_record_put(w, rows[i]);
    tally_record_end(w);
    pthread_mutex_unlock(&t->mutex);
    return count;
}

void tally_table_done(struct tally_table *t, bool stored, int64_t now_minute)
{
    struct entry *e, *next;
    pthread_mutex_lock(&t->mutex);
    HASH_ITER(hh, t->entries, e, next) {
        if (e->taken && !stored)
            mark_changed(t, e);
        e->taken = false;
        if (!e->changed && e->row.about.minute != now_minute) {
            HASH_DEL(t->entries, e);
            free(e);
        }
    }
    pthread_mutex_unlock(&t->mutex);
}
