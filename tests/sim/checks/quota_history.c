/* quota_history.c - sums up the sends of every period; see quota_history.h. It keeps no token bucket. */
#include "tests/sim/checks/quota_history.h"

#include <inttypes.h>
#include <stdio.h>

#include "broker/state/base/command.h"
#include "common/protocol/codes.h"
#include "proto/command.pb-c.h"
#include "tests/sim/clients/channel.h"
#include "tests/sim/world/ring.h"

#define ROUNDING_US (2 * MS) /* The broker's clocks count whole milliseconds. */

struct send {
    uint64_t amount, sent_us, answered_us;
    enum {
        UNKNOWN,
        ACCEPTED,
        REFUSED_BY_QUOTA,
        FAILED
    } outcome; /* One that has FAILED may have been charged. */
};

struct limit {
    uint64_t rate, until_us; /* A rate of 0 is no limit. */
};

struct quota_history {
    struct world *w;
    bool limits_bytes;
    struct ring sends, limits; /* The newest limit is in force. */
    dl_term_t term;
    uint64_t steady_us; /* Neither the leader nor the limit has changed since then. */
};

static struct send *send_at(const struct quota_history *h, uint64_t i)
{
    return ring_at(&h->sends, i);
}

static struct limit *limit_at(const struct quota_history *h, uint64_t i)
{
    return ring_at(&h->limits, i);
}

void quota_history_sent(struct quota_history *h, uint32_t messages, size_t bytes)
{
    struct send send = {.amount = h->limits_bytes ? bytes : messages, .sent_us = h->w->now_us};
    ring_add(&h->sends, &send, sizeof send);
}

static void check_accepted(struct quota_history *h)
{
    uint64_t rate = limit_at(h, h->limits.count - 1)->rate, sum = 0;
    for (uint64_t i = h->sends.count - 1; rate > 0 && i > 0 && send_at(h, i - 1)->sent_us > h->steady_us;
         i--) {
        uint64_t period_us = h->w->now_us - send_at(h, i - 1)->sent_us + ROUNDING_US;
        sum += send_at(h, i - 1)->outcome == ACCEPTED ? send_at(h, i - 1)->amount : 0;
        if ((sum + 1) * SECOND > rate * (period_us + SECOND))
            world_fail(h->w,
                       "B38: a send is accepted after %" PRIu64 " in %" PRIu64 " ms, at a limit of %" PRIu64,
                       sum, period_us / (uint64_t)MS, rate);
    }
    h->w->count.quota_accepted += rate > 0;
}

/* A send that has no answer may reach the leader at any later time. */
static bool may_be_used_up(const struct quota_history *h, uint64_t rate, uint64_t sent_us)
{
    uint64_t sum = 0;
    for (uint64_t i = 0; i < h->sends.count; i++)
        sum += send_at(h, i)->outcome == UNKNOWN ? send_at(h, i)->amount : 0;
    bool may = sum >= rate;
    for (uint64_t i = h->sends.count; !may && i-- > 0;) {
        const struct send *s = send_at(h, i);
        sum += s->outcome == ACCEPTED || s->outcome == FAILED ? s->amount : 0;
        may = s->answered_us <= sent_us &&
              (sum + 1) * SECOND > rate * (sent_us - s->answered_us + SECOND - ROUNDING_US);
    }
    return may;
}

static void check_refused(struct quota_history *h, const struct send *send, const struct remoting_cmd *answer)
{
    h->w->count.quota_refused++;
    for (uint64_t i = h->limits.count; i > 0 && limit_at(h, i - 1)->until_us >= send->sent_us; i--) {
        char words[48];
        uint64_t rate = limit_at(h, i - 1)->rate;
        snprintf(words, sizeof words, "%sPerSecond=%" PRIu64 " ", h->limits_bytes ? "bytes" : "messages",
                 rate);
        if (answer_says(answer, words) && may_be_used_up(h, rate, send->sent_us))
            return;
    }
    world_fail(h->w, "B38: a send within its quota is refused: %.*s", (int)answer->remark.len,
               answer->remark.p);
}

void quota_history_answered(struct quota_history *h, const struct remoting_cmd *answer)
{
    struct send *send = send_at(h, h->sends.count - 1);
    send->answered_us = h->w->now_us;
    if (answer && answer->code == RC_SUCCESS) {
        send->outcome = ACCEPTED;
        check_accepted(h);
    } else if (answer && answer_says(answer, "quota exceeded")) {
        send->outcome = REFUSED_BY_QUOTA;
        check_refused(h, send, answer);
    } else if (answer_is_refusal(answer)) {
        send->outcome = FAILED;
    }
}

static void on_apply(void *self, struct replica *r, const struct dl_entry *e)
{
    struct quota_history *h = self;
    (void)r;
    if (e->term != h->term || e->kind == CMD_QUOTA_PUT)
        h->steady_us = h->w->now_us;
    h->term = e->term;
    if (e->kind != CMD_QUOTA_PUT)
        return;
    Ledgermq__Command__QuotaPut *put =
        ledgermq__command__quota_put__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
    ENSURE(put);
    limit_at(h, h->limits.count - 1)->until_us = h->w->now_us;
    struct limit limit = {h->limits_bytes ? put->bytes_per_second : put->messages_per_second, NEVER};
    ring_add(&h->limits, &limit, sizeof limit);
    ledgermq__command__quota_put__free_unpacked(put, NULL);
}

static void release(void *self)
{
    struct quota_history *h = self;
    ring_release(&h->sends);
    ring_release(&h->limits);
}

struct quota_history *quota_history_new(struct world *w, bool limits_bytes)
{
    static const struct monitor_ops ops = {.on_apply = on_apply, .release = release};
    struct quota_history *h = monitor_new(w, &ops, sizeof *h);
    *h = (struct quota_history){.w = w, .limits_bytes = limits_bytes};
    ring_add(&h->limits, &(struct limit){0, NEVER}, sizeof(struct limit));
    return h;
}
