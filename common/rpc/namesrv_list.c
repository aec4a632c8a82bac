/* namesrv_list.c - see namesrv_list.h. The list is freed by whoever lets go of it last: its user, or a thread. */
#include "common/rpc/namesrv_list.h"

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/thread.h"
#include "common/rpc/namesrv_source.h"

/* A source, and the thread that reads it. */
struct reader {
    struct namesrv_list *list;
    struct namesrv_source source;
    uint32_t place; /* so many plain addresses stand before it */
    pthread_t thread;
    bool started;
    /* under the list's mutex */
    bool reading, tried;
    struct err trouble; /* of the last reading; code 0: none */
    struct addresses good;
};

struct namesrv_list {
    struct addresses plain;
    struct reader *readers[NAMESRV_SOURCES_MAX];
    uint32_t reader_count;
    uint64_t first_due_ms;
    pthread_mutex_t mutex; /* guards all below; never held while a source is read */
    pthread_cond_t changed;
    uint32_t edition, owners;
    bool closed;
};

/* ---- the text ---- */

static int add_word(struct namesrv_list *l, struct str word, struct err *err)
{
    int rc = addresses_add(&l->plain, word, err);
    if (rc != ERR_INVALID)
        return rc == 0 ? 0 : err_set(err, ERR_INVALID, "more than %u addresses", ADDRESSES_MAX);
    struct namesrv_source source;
    rc = namesrv_source_parse(word, &source, err);
    if (rc != 0)
        return rc;
    if (l->reader_count == NAMESRV_SOURCES_MAX)
        return err_set(err, ERR_INVALID, "more than %u of file:, dns: and http://", NAMESRV_SOURCES_MAX);
    struct reader *r = l->readers[l->reader_count++] = mem_new(1, sizeof *r);
    r->list = l;
    r->source = source;
    r->place = l->plain.count;
    return 0;
}

/* *out is to be closed, also after an error. */
static int parse(const char *text, struct namesrv_list **out, struct err *err)
{
    struct namesrv_list *l = *out = mem_new(1, sizeof *l);
    pthread_mutex_init(&l->mutex, NULL);
    thread_cond_init(&l->changed);
    l->edition = l->owners = 1;
    l->first_due_ms = clock_mono_ms() + NAMESRV_FIRST_MS;
    int rc = 0;
    for (struct str word; rc == 0 && addresses_next_word(&text, &word);)
        rc = add_word(l, word, err);
    return rc;
}

/* ---- the threads ---- */

/* Called with the mutex, which it unlocks. */
static void let_go(struct namesrv_list *l)
{
    bool last = --l->owners == 0;
    pthread_mutex_unlock(&l->mutex);
    if (!last)
        return;
    for (uint32_t i = 0; i < l->reader_count; i++)
        free(l->readers[i]);
    pthread_cond_destroy(&l->changed);
    pthread_mutex_destroy(&l->mutex);
    free(l);
}

static bool are_same(const struct addresses *a, const struct addresses *b)
{
    for (uint32_t i = 0; i < a->count; i++)
        if (!addresses_have(b, a->at[i]))
            return false;
    return a->count == b->count;
}

static void take(struct reader *r, const struct addresses *found, const struct err *trouble)
{
    if (trouble->code != 0 && trouble->code != r->trouble.code)
        LOG_WARN("a source of nameservers fails", "source=%s cause=\"%s\" addresses_kept=%u", r->source.name,
                 trouble->text, r->good.count);
    if (trouble->code == 0 && r->trouble.code != 0)
        LOG_INFO("a source of nameservers is good again", "source=%s", r->source.name);
    if (trouble->code == 0 && !are_same(found, &r->good)) {
        r->good = *found;
        r->list->edition++;
    }
    r->trouble = *trouble;
    r->tried = true;
    pthread_cond_broadcast(&r->list->changed);
}

static void rest(const struct reader *r)
{
    struct namesrv_list *l = r->list;
    bool often = r->source.kind == NAMESRV_FILE || r->good.count == 0;
    uint64_t end_ms = clock_mono_ms() + (often ? NAMESRV_FILE_EVERY_MS : NAMESRV_NET_EVERY_MS);
    while (!l->closed && thread_wait(&l->changed, &l->mutex, end_ms))
        continue;
}

static void *keep_reading(void *arg)
{
    struct reader *r = arg;
    struct namesrv_list *l = r->list;
    pthread_mutex_lock(&l->mutex);
    while (!l->closed) {
        struct addresses found;
        struct err trouble = {0};
        r->reading = true;
        pthread_mutex_unlock(&l->mutex);
        trouble.code = namesrv_source_read(&r->source, &found, &trouble);
        pthread_mutex_lock(&l->mutex);
        r->reading = false;
        if (!l->closed)
            take(r, &found, &trouble);
        rest(r);
    }
    let_go(l);
    return NULL;
}

/* ---- life ---- */

int namesrv_list_check(const char *text, struct err *err)
{
    struct namesrv_list *l;
    int rc = parse(text, &l, err);
    namesrv_list_close(l);
    return rc;
}

int namesrv_list_open(const char *text, struct namesrv_list **out, struct err *err)
{
    struct namesrv_list *l;
    int rc = parse(text, &l, err);
    pthread_mutex_lock(&l->mutex);
    for (uint32_t i = 0; rc == 0 && i < l->reader_count; i++) {
        struct reader *r = l->readers[i];
        r->started = thread_start(&r->thread, keep_reading, r) == 0;
        l->owners += r->started;
        if (!r->started)
            rc = err_set(err, ERR_IO, "cannot start a thread for %.200s", r->source.name);
    }
    pthread_mutex_unlock(&l->mutex);
    if (rc != 0)
        namesrv_list_close(l);
    *out = rc == 0 ? l : NULL;
    return rc;
}

void namesrv_list_close(struct namesrv_list *l)
{
    if (!l)
        return;
    pthread_mutex_lock(&l->mutex);
    l->closed = true;
    pthread_cond_broadcast(&l->changed);
    for (uint32_t i = 0; i < l->reader_count; i++) {
        const struct reader *r = l->readers[i];
        if (!r->started)
            continue;
        if (r->reading) {
            pthread_detach(r->thread);
        } else {
            pthread_mutex_unlock(&l->mutex);
            pthread_join(r->thread, NULL);
            pthread_mutex_lock(&l->mutex);
        }
    }
    let_go(l);
}

/* ---- the list ---- */

bool namesrv_list_has_sources(const struct namesrv_list *l)
{
    return l->reader_count > 0;
}

/* A list that merely lacks a source's first answer would make its user leave nameservers and come back at once. */
static bool has_first_edition(const struct namesrv_list *l)
{
    for (uint32_t i = 0; i < l->reader_count; i++)
        if (!l->readers[i]->tried)
            return clock_mono_ms() >= l->first_due_ms;
    return true;
}

void namesrv_list_await(struct namesrv_list *l)
{
    pthread_mutex_lock(&l->mutex);
    while (!has_first_edition(l))
        thread_wait(&l->changed, &l->mutex, l->first_due_ms);
    pthread_mutex_unlock(&l->mutex);
}

/* What is beyond ADDRESSES_MAX is left out. */
static void append(struct addresses *out, const struct addresses *from, uint32_t first, uint32_t end)
{
    for (uint32_t i = first; i < end && addresses_add(out, str_of(from->at[i]), NULL) == 0; i++)
        continue;
}

static void put_together(const struct namesrv_list *l, struct addresses *out)
{
    uint32_t place = 0;
    out->count = 0;
    for (uint32_t i = 0; i < l->reader_count; i++) {
        const struct reader *r = l->readers[i];
        append(out, &l->plain, place, r->place);
        append(out, &r->good, 0, r->good.count);
        place = r->place;
    }
    append(out, &l->plain, place, l->plain.count);
}

bool namesrv_list_news(struct namesrv_list *l, uint32_t *edition, struct addresses *out)
{
    pthread_mutex_lock(&l->mutex);
    bool news = *edition != l->edition && has_first_edition(l);
    if (news) {
        put_together(l, out);
        *edition = l->edition;
    }
    pthread_mutex_unlock(&l->mutex);
    return news;
}

int namesrv_list_trouble(struct namesrv_list *l, struct err *err)
{
    int rc = 0;
    pthread_mutex_lock(&l->mutex);
    for (uint32_t i = 0; rc == 0 && i < l->reader_count; i++) {
        const struct reader *r = l->readers[i];
        if (!r->tried)
            rc = err_set(err, ERR_TIMEOUT, "%.200s: no answer yet", r->source.name);
        else if (r->trouble.code != 0)
            rc = err_set(err, r->trouble.code, "%.200s: %.100s", r->source.name, r->trouble.text);
    }
    pthread_mutex_unlock(&l->mutex);
    return rc;
}
