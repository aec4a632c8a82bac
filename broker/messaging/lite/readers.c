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
#define UPDATES_AT_ONCE 32u   /* Limits the readers that one step tells of a change. */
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

/* The wildcard readers of one parent topic. */
struct wildcards {
    uint32_t topic_uid;
    LIST_HEAD(, reader) readers;
    UT_hash_handle hh;
};

/* Where a walk over the readers of a lite topic stands: at a wildcard reader, or else at a subscription. */
struct place {
    struct reader *wildcard;
    const struct lite_subscription *subscription;
};

/* A change of a lite topic that has too many readers to tell them at once. */
struct change {
    struct readers *all;
    struct piecework work;
    TAILQ_ENTRY(change) link;
    bool must_repeat; /* The lite topic has changed again since the first reader was told. */
    /* These name the next reader, since it may go between two steps. The client is empty for a wildcard group. */
    char group[GROUP_NAME_MAX + 1], client[CLIENT_ID_MAX + 1];
    UT_hash_handle hh;
    struct light_name name; /* Its text lies in `key`. */
    char key[];
};

struct readers {
    const struct front *f;
    struct lite *lite;
    struct reader *table;
    struct wildcards *wildcards;
    struct change *changes;
    struct timer start_changes;
    /* Their work is started from a timer, because apply may be running. */
    TAILQ_HEAD(, change) new_changes;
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
        /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): remove_hint takes a hint off the list. */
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

static struct wildcards *find_wildcards(const struct readers *all, uint32_t topic_uid)
{
    struct wildcards *found;
    HASH_FIND(hh, all->wildcards, &topic_uid, sizeof topic_uid, found);
    return found;
}

static void add_wildcard(struct readers *all, struct reader *r)
{
    struct wildcards *of_topic = find_wildcards(all, r->topic_uid);
    if (!of_topic) {
        of_topic = mem_new(1, sizeof *of_topic);
        of_topic->topic_uid = r->topic_uid;
        HASH_ADD(hh, all->wildcards, topic_uid, sizeof r->topic_uid, of_topic);
    }
    LIST_INSERT_HEAD(&of_topic->readers, r, of_wildcards);
}

static void remove_wildcard(struct readers *all, struct reader *r)
{
    struct wildcards *of_topic = find_wildcards(all, r->topic_uid);
    ENSURE(of_topic);
    LIST_REMOVE(r, of_wildcards);
    if (!LIST_EMPTY(&of_topic->readers))
        return;
    HASH_DEL(all->wildcards, of_topic);
    free(of_topic);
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
        add_wildcard(all, r);
    update_all_hints(r);
    return r;
}

static void remove_reader(struct readers *all, struct reader *r)
{
    struct hint *h, *next;
    HASH_ITER(hh, r->hints, h, next)
        remove_hint(r, h);
    if (r->client.len == 0)
        remove_wildcard(all, r);
    ENSURE(all->table);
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
    /* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): HASH_DEL moves the head. */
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

static bool keeps_hints(const struct readers *all)
{
    if (!all->table || all->f->stopped)
        return false;
    const struct gate_role *role = gate_role(all->f->gate);
    return role->serving && role->term == all->term;
}

static struct place first_place(const struct readers *all, struct light_name name)
{
    const struct wildcards *of_topic = find_wildcards(all, name.topic_uid);
    return (struct place){of_topic ? LIST_FIRST(&of_topic->readers) : NULL,
                          lite_subscribers(all->f->state, name)};
}

/* Updates the hints of the next readers that are in `group`, or in any if that is empty. Returns true if some are
 * left. */
static bool update_some(struct readers *all, struct light_name name, struct str group, struct place *at)
{
    uint32_t count = 0;
    for (; at->wildcard && count < UPDATES_AT_ONCE;
         at->wildcard = LIST_NEXT(at->wildcard, of_wildcards), count++)
        if (is_concerned(at->wildcard, name, group))
            update_hint(at->wildcard, name.name, false);
    for (; at->subscription && count < UPDATES_AT_ONCE;
         at->subscription = LIST_NEXT(at->subscription, of_topic), count++) {
        const struct lite_client *c = at->subscription->client;
        struct reader *r = find(all, name.topic_uid, str_of(c->group->name), str_of(c->name));
        if (is_concerned(r, name, group))
            update_hint(r, name.name, true);
    }
    return at->wildcard || at->subscription;
}

static void save_place(struct change *change, struct place at)
{
    const struct lite_client *c = at.wildcard ? NULL : at.subscription->client;
    ENSURE(c || at.wildcard);
    ENSURE(str_copy(c ? str_of(c->group->name) : at.wildcard->group, change->group, sizeof change->group));
    ENSURE(str_copy(c ? str_of(c->name) : STR(""), change->client, sizeof change->client));
}

/* The walk begins anew if its next reader has gone. */
static struct place saved_place(const struct change *change)
{
    const struct state *state = change->all->f->state;
    struct light_name name = change->name;
    struct str group = str_of(change->group), client = str_of(change->client);
    struct place first = first_place(change->all, name);
    if (group.len == 0)
        return first;
    if (client.len == 0) {
        struct reader *r = find(change->all, name.topic_uid, group, client);
        return r ? (struct place){r, first.subscription} : first;
    }
    const struct lite_subscription *subscription = lite_subscription_find(
        state, lite_client_find(light_group_find(state, name.topic_uid, group), client), name.name);
    return subscription ? (struct place){NULL, subscription} : first;
}

static void free_change(struct readers *all, struct change *change)
{
    ENSURE(all->changes);
    HASH_DEL(all->changes, change);
    free(change);
}

static bool spread_change(void *arg)
{
    struct change *change = arg;
    struct readers *all = change->all;
    if (!keeps_hints(all)) {
        free_change(all, change);
        return false;
    }
    struct place at = saved_place(change);
    bool goes_on = update_some(all, change->name, STR(""), &at);
    if (goes_on) {
        save_place(change, at);
    } else if (change->must_repeat) {
        change->group[0] = '\0';
        change->must_repeat = false;
        goes_on = true;
    } else {
        free_change(all, change);
    }
    hold_run(all->lite->hold);
    return goes_on;
}

static void start_changes(void *arg)
{
    struct readers *all = arg;
    for (struct change *change; !all->f->stopped && (change = TAILQ_FIRST(&all->new_changes));) {
        TAILQ_REMOVE(&all->new_changes, change, link);
        pieces_start(all->f->pieces, &change->work);
    }
}

/* Has all readers of the lite topic told in later turns. The changes of one parent share a place among the pieces. */
static void spread_later(struct readers *all, struct light_name name)
{
    struct change *change = mem_new(1, sizeof *change + sizeof name.topic_uid + name.name.len + 1), *known;
    size_t len = write_key(change->key, name.topic_uid, name.name, STR(""));
    HASH_FIND(hh, all->changes, change->key, len, known);
    if (known) {
        known->must_repeat |= known->group[0] != '\0';
        free(change);
        return;
    }
    change->all = all;
    change->name = (struct light_name){name.topic_uid, {change->key + sizeof name.topic_uid, name.name.len}};
    change->work = (struct piecework){.next = spread_change, .arg = change, .client = name.topic_uid};
    HASH_ADD_KEYPTR(hh, all->changes, change->key, len, change);
    TAILQ_INSERT_TAIL(&all->new_changes, change, link);
    timer_start(&all->start_changes, 0);
}

void readers_on_change(struct readers *all, struct light_name name, struct str group)
{
    if (!keeps_hints(all))
        return;
    if (name.name.len == 0) {
        for (struct reader *r = all->table; r; r = r->hh.next)
            if (is_concerned(r, name, group))
                update_all_hints(r);
        return;
    }
    struct place at = first_place(all, name);
    if (update_some(all, name, group, &at))
        spread_later(all, name);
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
    TAILQ_INIT(&all->new_changes);
    timer_init(&all->start_changes, f->loop, start_changes, all);
    return all;
}

void lite_readers_free(struct readers *all)
{
    while (all->changes) {
        /* NOLINTBEGIN(clang-analyzer-unix.Malloc): HASH_DEL moves the head. */
        pieces_stop(all->f->pieces, &all->changes->work);
        free_change(all, all->changes);
        /* NOLINTEND(clang-analyzer-unix.Malloc) */
    }
    timer_release(&all->start_changes);
    remove_idle(all, 0);
    free(all);
}
