/* handout.c - see handout.h. Tokens are places in a table: a message that is given out takes a place, and leaves it
 * when that delivery is over. The place's number of uses is the other half of the token, so an old token fits no
 * later one. */
#include "client/consumer/handout.h"

#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "client/consumer/keys.h"
#include "client/message/message.h"
#include "common/base/clock.h"
#include "common/base/libc.h"
#include "common/base/mem.h"
#include "common/base/thread.h"

#define NO_SLOT  UINT32_MAX
#define QUICK_US 20u /* who is done with a message so soon takes the next before another thread has woken */
/* For so many finished messages the client's thread is disturbed while there is more to consume. */
#define FINISHED_ENOUGH 64u
#define VAIN_WAIT_MS    100u /* at most, when a program polls after the stop */

TAILQ_HEAD(tray_list, tray);

struct slot {
    struct item *item; /* NULL: free */
    uint32_t uses;
    uint32_t next_free;
};

struct handout {
    uint32_t timeout_ms;
    void (*on_finished)(void *arg);
    handout_observer observer; /* or NULL */
    bool hurries;
    void *arg;
    pthread_mutex_t mutex; /* guards all below */
    pthread_cond_t news;   /* something can be taken, or the handout has stopped */
    pthread_cond_t idle;   /* nothing is out */
    uint32_t waiting;      /* threads in handout_take */
    bool waking;           /* one of them has been woken and is on its way */
    bool watched;          /* handout_look will be called soon, and wakes whom a quick thread has not woken */
    bool stopped;
    bool told;               /* on_finished has been called since the last handout_collect */
    bool urgent;             /* the client's thread waits for something in `finished` */
    uint32_t finished_count; /* since the last handout_collect */
    int fd;                  /* readable while `trays` has any; -1: nobody has asked for it */
    struct tray_list trays;
    struct item_list out, finished; /* out: the longest first */
    struct slot *slots;
    uint32_t slot_count, slot_cap, free_slot;
    struct handout_counts counts;
};

struct handout *handout_new(uint32_t timeout_ms, void (*on_finished)(void *arg), void *arg)
{
    struct handout *h = mem_new(1, sizeof *h);
    h->timeout_ms = timeout_ms;
    h->on_finished = on_finished;
    h->arg = arg;
    h->fd = -1;
    h->free_slot = NO_SLOT;
    TAILQ_INIT(&h->trays);
    TAILQ_INIT(&h->out);
    TAILQ_INIT(&h->finished);
    thread_cond_init(&h->news);
    thread_cond_init(&h->idle);
    ENSURE(pthread_mutex_init(&h->mutex, NULL) == 0);
    return h;
}

void handout_observe(struct handout *h, handout_observer observer)
{
    h->observer = observer;
}

void handout_hurry(struct handout *h)
{
    h->hurries = true;
}

void handout_free(struct handout *h)
{
    if (!h)
        return;
    ENSURE(TAILQ_EMPTY(&h->trays) && TAILQ_EMPTY(&h->out) && TAILQ_EMPTY(&h->finished));
    if (h->fd >= 0)
        close(h->fd);
    pthread_mutex_destroy(&h->mutex);
    pthread_cond_destroy(&h->news);
    pthread_cond_destroy(&h->idle);
    free(h->slots);
    free(h);
}

/* ---- what can be taken [mutex] ---- */

static void show_on_fd(const struct handout *h, bool something)
{
    if (h->fd < 0)
        return;
    eventfd_t n;
    if (something)
        (void)eventfd_write(h->fd, 1);
    else
        (void)eventfd_read(h->fd, &n);
}

static bool can_give(const struct tray *l)
{
    bool held_back = l->order == TRAY_BY_QUEUE && (l->out > 0 || l->again > 0);
    return !TAILQ_EMPTY(&l->ready) && !l->paused && !held_back;
}

static void unlist(struct tray *l)
{
    struct handout *h = l->handout;
    TAILQ_REMOVE(&h->trays, l, link);
    l->listed = false;
    if (TAILQ_EMPTY(&h->trays))
        show_on_fd(h, false);
}

/* Something about the tray has changed: put it into the list of those that can give, or take it out. */
static void list_tray(struct tray *l)
{
    struct handout *h = l->handout;
    bool gives = can_give(l) && l->until_ms > 0 && !h->stopped;
    if (l->listed && !gives)
        unlist(l);
    if (l->listed || !gives)
        return;
    if (TAILQ_EMPTY(&h->trays))
        show_on_fd(h, true);
    TAILQ_INSERT_TAIL(&h->trays, l, link);
    l->listed = true;
}

/* ---- tokens [mutex] ---- */

static lmq_token take_slot(struct handout *h, struct item *i)
{
    if (h->free_slot == NO_SLOT) {
        h->slots = mem_grow(h->slots, h->slot_count, &h->slot_cap, sizeof *h->slots);
        h->slots[h->slot_count] = (struct slot){.next_free = NO_SLOT};
        h->free_slot = h->slot_count++;
    }
    i->slot = h->free_slot;
    struct slot *s = &h->slots[i->slot];
    h->free_slot = s->next_free;
    s->item = i;
    s->uses++;
    return (lmq_token)s->uses << 32 | i->slot;
}

static void leave_slot(struct handout *h, const struct item *i)
{
    struct slot *s = &h->slots[i->slot];
    s->item = NULL;
    s->next_free = h->free_slot;
    h->free_slot = i->slot;
}

/* NULL: that delivery is over. */
static struct item *find_out(const struct handout *h, lmq_token token)
{
    uint32_t at = (uint32_t)token;
    if (at >= h->slot_count || h->slots[at].uses != token >> 32)
        return NULL;
    return h->slots[at].item;
}

/* ---- states [mutex] ---- */

/* Whatever state the item is in, take it out of that state's list. */
static void leave_state(struct item *i)
{
    struct tray *l = i->tray;
    struct handout *h = l->handout;
    if (i->state == ITEM_READY)
        TAILQ_REMOVE(&l->ready, i, place);
    if (i->state == ITEM_FINISHED) {
        TAILQ_REMOVE(&h->finished, i, place);
        l->finished--;
    }
    if (i->state == ITEM_OUT) {
        TAILQ_REMOVE(&h->out, i, place);
        leave_slot(h, i);
        l->out--;
        if (--h->counts.out == 0)
            pthread_cond_broadcast(&h->idle);
    }
    i->state = ITEM_IDLE;
}

static void insert_by_offset(struct item_list *list, struct item *i)
{
    struct item *before = TAILQ_LAST(list, item_list);
    while (before && before->offset > i->offset)
        before = TAILQ_PREV(before, item_list, place);
    if (before)
        TAILQ_INSERT_AFTER(list, before, i, place);
    else
        TAILQ_INSERT_HEAD(list, i, place);
}

static void put_ready(struct item *i)
{
    struct tray *l = i->tray;
    i->state = ITEM_READY;
    if (l->order == TRAY_BY_KEY)
        TAILQ_INSERT_TAIL(&l->ready, i, place);
    else
        insert_by_offset(&l->ready, i);
}

/* The item holds back nothing any more: its key goes on. */
static void leave_key(struct item *i)
{
    struct item *next = i->key ? keys_leave(&i->tray->keys, i) : NULL;
    if (next)
        put_ready(next);
}

static int this_thread(void)
{
    static _Thread_local int id; /* saves a call of the kernel for each message */
    if (id == 0)
        id = libc_thread_id();
    return id;
}

static void put_out(struct item *i, bool in_listener, uint64_t now_ms)
{
    struct handout *h = i->tray->handout;
    leave_state(i);
    i->state = ITEM_OUT;
    i->in_listener = in_listener;
    i->thread = this_thread();
    i->decided = false;
    i->due_ms = now_ms + h->timeout_ms;
    TAILQ_INSERT_TAIL(&h->out, i, place);
    i->tray->out++;
    h->counts.out++;
    h->counts.given++;
    i->message->token = take_slot(h, i);
    if (h->observer)
        h->observer(h->arg, i, 0);
}

static void put_finished(struct item *i, lmq_consume outcome, uint32_t delay_ms)
{
    struct handout *h = i->tray->handout;
    leave_state(i);
    i->state = ITEM_FINISHED;
    i->outcome = outcome;
    i->delay_ms = delay_ms;
    if (h->observer)
        h->observer(h->arg, i, clock_mono_ms() + h->timeout_ms - i->due_ms);
    TAILQ_INSERT_TAIL(&h->finished, i, place);
    i->tray->finished++;
    h->finished_count++;
    h->urgent = h->urgent || h->hurries || outcome != LMQ_CONSUMED || i->tray->awaited;
    h->counts.consumed += outcome == LMQ_CONSUMED;
    h->counts.retried += outcome != LMQ_CONSUMED;
    if (outcome == LMQ_CONSUMED) {
        leave_key(i);
    } else if (i->tray->order != TRAY_CONCURRENT) {
        i->comes_again = true;
        i->tray->again++;
    }
    list_tray(i->tray);
}

/* The delivery ends: as the program has said while the listener ran, or else so. */
static void end_out(struct item *i, lmq_consume outcome, uint32_t delay_ms)
{
    if (i->decided)
        put_finished(i, i->outcome, i->delay_ms);
    else
        put_finished(i, outcome, delay_ms);
}

/* Tell the client's thread that there is something to collect. That has time while the program has more to do. */
static void tell(struct handout *h)
{
    if (h->told || TAILQ_EMPTY(&h->finished) ||
        !(h->urgent || h->finished_count >= FINISHED_ENOUGH || TAILQ_EMPTY(&h->trays)))
        return;
    h->told = true;
    h->on_finished(h->arg);
}

/* Wake one thread when there is something to take; it wakes the next when it finds more. To wake all at once would cost
 * more than most listeners do. */
static void unlock_and_wake(struct handout *h)
{
    bool wake = !h->waking && h->waiting > 0 && !TAILQ_EMPTY(&h->trays);
    h->waking = h->waking || wake;
    tell(h);
    pthread_mutex_unlock(&h->mutex);
    if (wake)
        pthread_cond_signal(&h->news);
}

/* ---- client's thread ---- */

void tray_init(struct tray *l, struct handout *h, struct process_queue *queue, enum tray_order order)
{
    *l = (struct tray){.handout = h, .queue = queue, .order = order};
    TAILQ_INIT(&l->ready);
}

void tray_put(struct tray *l, struct item_list *items)
{
    struct item *i;
    pthread_mutex_lock(&l->handout->mutex);
    l->awaited = false;
    l->handout->watched = true;
    while ((i = TAILQ_FIRST(items))) {
        TAILQ_REMOVE(items, i, place);
        ENSURE(i->state == ITEM_IDLE);
        if (l->order != TRAY_BY_KEY || i->key || keys_enter(&l->keys, i))
            put_ready(i);
        l->again -= i->comes_again;
        i->comes_again = false;
    }
    list_tray(l);
    unlock_and_wake(l->handout);
}

void tray_pass_over(struct item *i)
{
    struct tray *l = i->tray;
    pthread_mutex_lock(&l->handout->mutex);
    if (i->state == ITEM_BEHIND)
        keys_remove(i);
    leave_state(i);
    l->again -= i->comes_again;
    i->comes_again = false;
    leave_key(i);
    list_tray(l);
    unlock_and_wake(l->handout);
}

struct item *tray_out_of_key(struct tray *l, const struct lmq_message *m)
{
    pthread_mutex_lock(&l->handout->mutex);
    struct item *first = keys_first(l->keys, m);
    bool is_out = first && first->state == ITEM_OUT;
    pthread_mutex_unlock(&l->handout->mutex);
    return is_out ? first : NULL;
}

void tray_withdraw(struct item *i, struct item_list *to)
{
    struct tray *l = i->tray;
    pthread_mutex_lock(&l->handout->mutex);
    if (i->key)
        keys_withdraw(i->key, to);
    if (i->state == ITEM_READY) {
        leave_state(i);
        TAILQ_INSERT_TAIL(to, i, place);
    }
    if (i->state == ITEM_IDLE) {
        l->again -= i->comes_again;
        i->comes_again = false;
        leave_key(i);
    }
    list_tray(l);
    pthread_mutex_unlock(&l->handout->mutex);
}

void tray_open(struct tray *l, uint64_t until_ms)
{
    pthread_mutex_lock(&l->handout->mutex);
    l->until_ms = until_ms;
    list_tray(l);
    unlock_and_wake(l->handout);
}

void tray_pause(struct tray *l, bool paused)
{
    pthread_mutex_lock(&l->handout->mutex);
    l->paused = paused;
    list_tray(l);
    unlock_and_wake(l->handout);
}

static void take_back_list(struct tray *l, struct item_list *list)
{
    struct item *i, *next;
    for (i = TAILQ_FIRST(list); i; i = next) {
        next = TAILQ_NEXT(i, place);
        if (i->tray != l)
            continue;
        leave_state(i);
        leave_key(i);
    }
}

void tray_take_back(struct tray *l, bool all)
{
    struct handout *h = l->handout;
    pthread_mutex_lock(&h->mutex);
    keys_take_back(l->keys);
    take_back_list(l, &l->ready);
    if (all) {
        take_back_list(l, &h->out);
        take_back_list(l, &h->finished);
        keys_clear(&l->keys);
        l->again = 0;
    }
    l->awaited = true;
    h->urgent = h->urgent || l->finished > 0;
    list_tray(l);
    unlock_and_wake(h);
}

uint32_t tray_unsettled(struct tray *l)
{
    pthread_mutex_lock(&l->handout->mutex);
    uint32_t count = l->out + l->finished;
    pthread_mutex_unlock(&l->handout->mutex);
    return count;
}

void handout_collect(struct handout *h, struct item_list *to)
{
    struct item *i;
    pthread_mutex_lock(&h->mutex);
    h->told = h->urgent = false;
    h->finished_count = 0;
    TAILQ_FOREACH(i, &h->finished, place) {
        i->state = ITEM_IDLE;
        i->tray->finished--;
    }
    TAILQ_CONCAT(to, &h->finished, place);
    pthread_mutex_unlock(&h->mutex);
}

void handout_expire(struct handout *h, uint64_t now_ms)
{
    struct item *i, *next;
    pthread_mutex_lock(&h->mutex);
    for (i = TAILQ_FIRST(&h->out); i && i->due_ms <= now_ms; i = next) {
        next = TAILQ_NEXT(i, place);
        if (i->tray->order != TRAY_CONCURRENT && i->in_listener)
            continue;
        h->counts.expired += !i->decided;
        end_out(i, LMQ_RETRY_LATER, 0);
    }
    unlock_and_wake(h);
}

/* ---- any thread ---- */

/* The first tray that gives something now. Those whose time is over leave the list until tray_open. */
static struct tray *next_tray(struct handout *h, uint64_t now_ms)
{
    struct tray *l;
    while ((l = TAILQ_FIRST(&h->trays)) && l->until_ms <= now_ms)
        unlist(l);
    return l;
}

static uint32_t take_from(struct tray *l, bool in_listener, uint64_t now_ms, struct lmq_message **out,
                          uint32_t max)
{
    uint32_t n = 0;
    struct item *i;
    for (; n < max && (i = TAILQ_FIRST(&l->ready)); n++) {
        put_out(i, in_listener, now_ms);
        out[n] = lmq_message_keep(i->message);
    }
    unlist(l); /* and to the end of the list, so that all queues have their turn */
    list_tray(l);
    return n;
}

/* What the program finished by token while its listener ran stays so. */
static void take_returned(struct handout *h, const struct listener_turn *turn)
{
    for (uint32_t n = 0; n < turn->count; n++) {
        struct item *i = find_out(h, lmq_message_token(turn->messages[n]));
        if (!i)
            continue;
        i->in_listener = false;
        if (i->decided || turn->outcome != LMQ_FINISH_LATER)
            end_out(i, turn->outcome, 0);
    }
}

/* A program that goes on polling after the stop must not spin, nor hang when it would wait for ever. [mutex] */
static void wait_in_vain(struct handout *h, uint32_t wait_ms)
{
    uint64_t end_ms = clock_mono_ms() + (wait_ms < VAIN_WAIT_MS ? wait_ms : VAIN_WAIT_MS);
    while (wait_ms > 0 && thread_wait(&h->news, &h->mutex, end_ms))
        continue;
}

uint32_t handout_take(struct handout *h, struct listener_turn *turn, uint32_t wait_ms,
                      struct lmq_message **out, uint32_t max)
{
    uint64_t now_us = clock_mono_us();
    uint64_t end_ms = wait_ms == HANDOUT_FOREVER ? UINT64_MAX : now_us / 1000 + wait_ms;
    struct tray *l = NULL;
    bool is_quick = turn && turn->count > 0 && now_us - turn->began_us < QUICK_US;
    pthread_mutex_lock(&h->mutex);
    if (turn)
        take_returned(h, turn);
    else if (h->stopped)
        wait_in_vain(h, wait_ms);
    while (!h->stopped && !(l = next_tray(h, now_us / 1000)) && now_us / 1000 < end_ms) {
        tell(h);
        h->waiting++;
        (void)thread_wait(&h->news, &h->mutex, end_ms);
        h->waiting--;
        h->waking = false;
        now_us = clock_mono_us();
    }
    uint32_t n = l && !h->stopped ? take_from(l, turn, now_us / 1000, out, max) : 0;
    if (turn)
        turn->began_us = now_us;
    if (is_quick && h->watched) {
        tell(h);
        pthread_mutex_unlock(&h->mutex);
    } else {
        unlock_and_wake(h);
    }
    return n;
}

bool handout_look(struct handout *h)
{
    pthread_mutex_lock(&h->mutex);
    bool waits = h->watched = !TAILQ_EMPTY(&h->trays);
    unlock_and_wake(h);
    return waits;
}

int handout_finish(struct handout *h, lmq_token token, lmq_consume outcome, uint32_t delay_ms)
{
    pthread_mutex_lock(&h->mutex);
    struct item *i = find_out(h, token);
    bool over = !i || i->decided;
    if (over) {
        h->counts.failed_late += outcome != LMQ_CONSUMED;
    } else if (i->in_listener) {
        i->decided = true;
        i->outcome = outcome;
        i->delay_ms = delay_ms;
    } else {
        put_finished(i, outcome, delay_ms);
    }
    unlock_and_wake(h);
    return over ? ERR_NOT_FOUND : 0;
}

void handout_stop(struct handout *h)
{
    pthread_mutex_lock(&h->mutex);
    h->stopped = true;
    while (!TAILQ_EMPTY(&h->trays))
        unlist(TAILQ_FIRST(&h->trays));
    pthread_cond_broadcast(&h->news);
    pthread_mutex_unlock(&h->mutex);
}

uint32_t handout_drain(struct handout *h, uint32_t wait_ms)
{
    uint64_t end_ms = clock_mono_ms() + wait_ms;
    handout_stop(h);
    pthread_mutex_lock(&h->mutex);
    while (h->counts.out > 0 && thread_wait(&h->idle, &h->mutex, end_ms))
        continue;
    uint32_t out = h->counts.out;
    pthread_mutex_unlock(&h->mutex);
    return out;
}

int handout_fd(struct handout *h)
{
    pthread_mutex_lock(&h->mutex);
    if (h->fd < 0)
        h->fd = eventfd(!TAILQ_EMPTY(&h->trays), EFD_NONBLOCK | EFD_CLOEXEC);
    int fd = h->fd;
    pthread_mutex_unlock(&h->mutex);
    return fd;
}

void handout_count(struct handout *h, struct handout_counts *out)
{
    pthread_mutex_lock(&h->mutex);
    *out = h->counts;
    const struct item *oldest = TAILQ_FIRST(&h->out);
    out->oldest_ms = oldest ? clock_mono_ms() + h->timeout_ms - oldest->due_ms : 0;
    pthread_mutex_unlock(&h->mutex);
}

void handout_visit_out(struct handout *h, uint32_t max,
                       void (*visit)(void *arg, const struct item *i, uint64_t out_ms), void *arg)
{
    pthread_mutex_lock(&h->mutex);
    uint64_t now_ms = clock_mono_ms();
    for (const struct item *i = TAILQ_FIRST(&h->out); i && max > 0; i = TAILQ_NEXT(i, place), max--)
        visit(arg, i, now_ms + h->timeout_ms - i->due_ms);
    pthread_mutex_unlock(&h->mutex);
}
