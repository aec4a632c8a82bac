/* readers.c - see readers.h. */
#include "broker/messaging/lite/readers.h"

#include "broker/messaging/lite/private.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/base/attempt_id.h"
#include "common/base/mem.h"

/* Limits the ready hints of a wildcard reader, which finds the other lite topics by scanning the table. The scan
 * itself may go on to twice as many, so that busy lite topics cannot keep it from reaching the rest. */
#define READY_MAX       4096u
#define SCAN_BUCKETS    1024u /* Limits a scan's work in one turn of the loop. */
#define ATTEMPT_BUCKETS 4096u
#define READER_KEY_MAX  (4 + GROUP_NAME_MAX + 1 + CLIENT_ID_MAX)
#define HOLD_TOPIC      STR("$") /* No topic has this name. A reader's serial number serves as the queue id. */

struct hint {
    struct reader *reader;
    struct timer timer;
    bool is_ready;
    TAILQ_ENTRY(hint) link;
    /* The attempt id of the lite topic's unanswered delivery, or 0. It chooses the hint's bucket in by_attempt. */
    uint64_t attempt_id;
    LIST_ENTRY(hint) of_attempt;
    UT_hash_handle hh;
    char name[];
};

struct reader {
    struct readers *all;
    uint32_t topic_uid, serial, ready_count;
    struct str group, client; /* They lie in `key`. The client is empty for a wildcard group. */
    struct client_handle handle;
    uint64_t seen_ms;
    struct hint *hints;
    TAILQ_HEAD(, hint) ready;
    struct {
        bool is_running, must_repeat;
        uint32_t bucket;
        struct timer timer;
    } scan;
    LIST_ENTRY(reader) of_wildcards;
    UT_hash_handle hh;
    char key[];
};

struct readers {
    const struct front *f;
    struct lite *lite;
    struct reader *table;
    LIST_HEAD(, reader) wildcards;
    LIST_HEAD(hint_list, hint) by_attempt[ATTEMPT_BUCKETS];
    uint32_t serial;
    dl_term_t term;    /* The readers were made in this term. */
    uint64_t since_ms; /* They have been kept since then. */
};

/* ---- hints ---- */

static void unready(struct hint *h)
{
    if (!h->is_ready)
        return;
    TAILQ_REMOVE(&h->reader->ready, h, link);
    h->reader->ready_count--;
    h->is_ready = false;
}

static struct hint_list *bucket_of(struct readers *all, uint64_t attempt_id)
{
    return &all->by_attempt[attempt_id / (ATTEMPT_REPEATS_MAX + 1) % ATTEMPT_BUCKETS];
}

static void set_attempt(struct hint *h, uint64_t attempt_id)
{
    if (h->attempt_id != 0)
        LIST_REMOVE(h, of_attempt);
    h->attempt_id = attempt_id;
    if (attempt_id != 0)
        LIST_INSERT_HEAD(bucket_of(h->reader->all, attempt_id), h, of_attempt);
}

static void remove_hint(struct reader *r, struct hint *h)
{
    set_attempt(h, 0);
    unready(h);
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc,clang-analyzer-core.NullDereference): HASH_DEL moves the head. */
    HASH_DEL(r->hints, h);
    timer_release(&h->timer);
    free(h);
}

static void on_visible(void *arg);

static struct hint *add_hint(struct reader *r, struct str name)
{
    struct hint *h = mem_new(1, sizeof *h + name.len + 1);
    h->reader = r;
    memcpy(h->name, name.p, name.len);
    timer_init(&h->timer, r->all->f->loop, on_visible, h);
    HASH_ADD_KEYPTR(hh, r->hints, h->name, name.len, h);
    return h;
}

static void start_scan(struct reader *r)
{
    r->scan.must_repeat = r->scan.is_running;
    r->scan.is_running = true;
    if (!r->scan.must_repeat)
        timer_start(&r->scan.timer, 0);
}

/* Makes the reader's hint for a lite topic agree with the state. `name` may lie in that hint. */
static void update_hint(struct reader *r, struct str name, bool may_overflow)
{
    const struct front *f = r->all->f;
    const struct light_queue *q = light_find(f->state, (struct light_name){r->topic_uid, name});
    struct light_progress p = light_progress(f->state, q, r->group);
    uint64_t now_ms = loop_now_ms(f->loop), until_ms = lite_blocked_until(&p, now_ms);
    struct hint *h;
    HASH_FIND(hh, r->hints, name.p, name.len, h);
    if (p.offset == light_end(q)) {
        if (h)
            remove_hint(r, h);
    } else if (until_ms > 0) {
        h = h ? h : add_hint(r, name);
        unready(h);
        uint64_t attempt_id = attempt_id_base(p.lease->attempt_id);
        set_attempt(h, lite_lost_count(&p, attempt_id) > 0 ? attempt_id : 0);
        timer_start(&h->timer, (uint32_t)(until_ms - now_ms));
    } else if (!h && r->client.len == 0 && r->ready_count >= READY_MAX && !may_overflow) {
        start_scan(r);
    } else if (!h || !h->is_ready) {
        h = h ? h : add_hint(r, name);
        timer_stop(&h->timer);
        set_attempt(h, 0);
        h->is_ready = true;
        TAILQ_INSERT_TAIL(&r->ready, h, link);
        r->ready_count++;
        hold_on_arrival(r->all->lite->hold, HOLD_TOPIC, r->serial);
    }
}

static void on_visible(void *arg)
{
    struct hint *h = arg;
    const struct lite *lite = h->reader->all->lite; /* The update may free `h`. */
    if (lite->f->stopped)
        return;
    update_hint(h->reader, str_of(h->name), true);
    hold_run(lite->hold);
}

static void scan_some(struct reader *r)
{
    const struct state *s = r->all->f->state;
    uint32_t end = light_counts(s).buckets;
    for (uint32_t n = 0; n < SCAN_BUCKETS && r->scan.bucket < end; n++)
        for (const struct light_queue *q = light_bucket(s, r->scan.bucket++); q; q = q->next)
            if (q->topic_uid == r->topic_uid)
                update_hint(r, light_name_of(q).name, true);
    if (r->scan.bucket == end) {
        r->scan.bucket = 0;
        r->scan.is_running = r->scan.must_repeat;
        r->scan.must_repeat = false;
    }
    if (r->scan.is_running && r->ready_count < READY_MAX)
        timer_start(&r->scan.timer, 0);
}

static void on_scan_timer(void *arg)
{
    struct reader *r = arg;
    const struct front *f = r->all->f;
    if (f->stopped || !r->scan.is_running)
        return;
    scan_some(r);
    hold_run(r->all->lite->hold);
}

static const struct lite_client *client_of(const struct reader *r)
{
    return lite_client_find(light_group_find(r->all->f->state, r->topic_uid, r->group), r->client);
}

static void update_all_hints(struct reader *r)
{
    const struct lite_client *c = client_of(r);
    if (r->client.len == 0)
        start_scan(r);
    for (const struct lite_subscription *sub = c ? LIST_FIRST(&c->subscriptions) : NULL; sub;
         sub = LIST_NEXT(sub, of_client))
        update_hint(r, str_of(sub->name), true);
}

struct light_queue *reader_next(struct reader *r, struct light_progress *progress)
{
    const struct front *f = r->all->f;
    while (r->ready_count > 0) {
        struct hint *h = TAILQ_FIRST(&r->ready);
        struct str name = str_of(h->name);
        struct light_queue *q = light_find(f->state, (struct light_name){r->topic_uid, name});
        bool is_subscribed = r->client.len == 0 || lite_subscription_find(f->state, client_of(r), name);
        remove_hint(r, h);
        *progress = light_progress(f->state, q, r->group);
        if (!q || !is_subscribed || progress->offset == light_end(q))
            continue;
        if (lite_blocked_until(progress, loop_now_ms(f->loop)) == 0)
            return q;
        update_hint(r, light_name_of(q).name, true);
    }
    if (r->scan.is_running)
        timer_start(&r->scan.timer, 0);
    return NULL;
}

void reader_put_back(struct reader *r, const struct light_queue *q)
{
    struct hint *h = add_hint(r, light_name_of(q).name);
    h->is_ready = true;
    TAILQ_INSERT_HEAD(&r->ready, h, link);
    r->ready_count++;
    hold_on_arrival(r->all->lite->hold, HOLD_TOPIC, r->serial);
}

struct light_queue *reader_next_lost(struct reader *r, uint64_t attempt_id, struct light_progress *progress)
{
    const struct state *s = r->all->f->state;
    for (struct hint *h = LIST_FIRST(bucket_of(r->all, attempt_id)); h; h = LIST_NEXT(h, of_attempt)) {
        if (h->reader != r || h->attempt_id != attempt_id)
            continue;
        struct str name = str_of(h->name);
        struct light_queue *q = light_find(s, (struct light_name){r->topic_uid, name});
        *progress = light_progress(s, q, r->group);
        if (lite_lost_count(progress, attempt_id) > 0 &&
            (r->client.len == 0 || lite_subscription_find(s, client_of(r), name))) {
            remove_hint(r, h);
            return q;
        }
    }
    return NULL;
}

int reader_hold(const struct reader *r, struct held *w)
{
    return hold_add(r->all->lite->hold, w, HOLD_TOPIC, r->serial);
}

/* ---- readers ---- */

static size_t write_key(char *key, uint32_t topic_uid, struct str group, struct str client)
{
    struct wr w = wr_of(key, 4 + group.len + 1 + client.len);
    wr_le32(&w, topic_uid);
    wr_bytes(&w, group.p, group.len);
    wr_u8(&w, 0);
    wr_bytes(&w, client.p, client.len);
    return (size_t)((char *)w.p - key);
}

static struct reader *find(const struct readers *all, uint32_t topic_uid, struct str group, struct str client)
{
    char key[READER_KEY_MAX];
    ENSURE(group.len <= GROUP_NAME_MAX && client.len <= CLIENT_ID_MAX);
    size_t len = write_key(key, topic_uid, group, client);
    struct reader *r;
    HASH_FIND(hh, all->table, key, len, r);
    return r;
}

static struct reader *add_reader(struct readers *all, uint32_t topic_uid, struct str group, struct str client)
{
    struct reader *r = mem_new(1, sizeof *r + 4 + group.len + 1 + client.len);
    size_t len = write_key(r->key, topic_uid, group, client);
    r->all = all;
    r->topic_uid = topic_uid;
    r->serial = all->serial++;
    r->group = (struct str){r->key + 4, group.len};
    r->client = (struct str){r->key + 4 + group.len + 1, client.len};
    TAILQ_INIT(&r->ready);
    timer_init(&r->scan.timer, all->f->loop, on_scan_timer, r);
    HASH_ADD_KEYPTR(hh, all->table, r->key, len, r);
    if (client.len == 0)
        LIST_INSERT_HEAD(&all->wildcards, r, of_wildcards);
    update_all_hints(r);
    return r;
}

static void remove_reader(struct readers *all, struct reader *r)
{
    struct hint *h, *next;
    HASH_ITER(hh, r->hints, h, next)
        remove_hint(r, h);
    if (r->client.len == 0)
        LIST_REMOVE(r, of_wildcards);
    HASH_DEL(all->table, r); /* NOLINT(clang-analyzer-unix.Malloc): HASH_DEL moves the head. */
    timer_release(&r->scan.timer);
    free(r);
}

static void remove_idle(struct readers *all, uint64_t idle_ms)
{
    uint64_t now_ms = loop_now_ms(all->f->loop);
    struct reader *r, *next;
    HASH_ITER(hh, all->table, r, next) {
        if (now_ms - r->seen_ms >= idle_ms)
            remove_reader(all, r);
    }
}

/* Hints are not updated while another replica leads. */
static void follow_term(struct readers *all)
{
    dl_term_t term = gate_role(all->f->gate)->term;
    if (all->term == term)
        return;
    remove_idle(all, 0);
    all->term = term;
    all->since_ms = loop_now_ms(all->f->loop);
}

struct reader *readers_get(struct readers *all, const struct binding *b, struct str client)
{
    follow_term(all);
    struct str group = str_of(b->group->name), member = b->config.wildcard ? STR("") : client;
    struct reader *r = find(all, b->topic->uid, group, member);
    if (!r && HASH_COUNT(all->table) >= READERS_MAX)
        return NULL;
    r = r ? r : add_reader(all, b->topic->uid, group, member);
    r->seen_ms = loop_now_ms(all->f->loop);
    if (r->scan.is_running && r->ready_count < 2 * READY_MAX)
        scan_some(r);
    return r;
}

void reader_set_handle(struct reader *r, struct client_handle handle)
{
    r->handle = handle;
}

const struct client_handle *readers_handle(const struct readers *all, uint32_t topic_uid, struct str group,
                                           struct str client)
{
    const struct reader *r = find(all, topic_uid, group, client);
    return r && r->handle.id != 0 && client_handle_is_open(&r->handle) ? &r->handle : NULL;
}

static bool is_concerned(const struct reader *r, struct light_name name, struct str group)
{
    return r && r->topic_uid == name.topic_uid && (group.len == 0 || str_eq(group, r->group));
}

void readers_on_change(struct readers *all, struct light_name name, struct str group)
{
    const struct gate_role *role = gate_role(all->f->gate);
    if (!all->table || all->f->stopped || !role->serving || role->term != all->term)
        return;
    if (name.name.len == 0) {
        for (struct reader *r = all->table; r; r = r->hh.next)
            if (is_concerned(r, name, group))
                update_all_hints(r);
        return;
    }
    for (struct reader *r = LIST_FIRST(&all->wildcards); r; r = LIST_NEXT(r, of_wildcards))
        if (is_concerned(r, name, group))
            update_hint(r, name.name, false);
    for (const struct lite_subscription *sub = lite_subscribers(all->f->state, name); sub;
         sub = LIST_NEXT(sub, of_topic)) {
        struct reader *r =
            find(all, name.topic_uid, str_of(sub->client->group->name), str_of(sub->client->name));
        if (is_concerned(r, name, group))
            update_hint(r, name.name, true);
    }
}

uint64_t readers_idle_ms(struct readers *all, uint32_t topic_uid, struct str group, struct str client)
{
    follow_term(all);
    const struct reader *r = find(all, topic_uid, group, client);
    return loop_now_ms(all->f->loop) - (r ? r->seen_ms : all->since_ms);
}

void readers_expire(struct readers *all)
{
    remove_idle(all, gate_role(all->f->gate)->serving ? READER_IDLE_MS : 0);
}

struct readers *lite_readers_new(const struct front *f, struct lite *lite)
{
    struct readers *all = mem_new(1, sizeof *all);
    all->f = f;
    all->lite = lite;
    return all;
}

void lite_readers_free(struct readers *all)
{
    remove_idle(all, 0);
    free(all);
}
