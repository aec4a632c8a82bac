/* first_ping.c - see first_ping.h. */
#include "tools/mqadmin/first_ping.h"

#include <string.h>

#include "common/rpc/namesrv_alarm.h"
#include "tools/mqadmin/cli/report.h"

#define PING_TIMEOUT_MS 4000u
#define TURN_MS         50u

struct roll {
    uint32_t awaited, brokers, answering;
    uint32_t broker_index;     /* in the list, of one of the brokers that have answered */
    struct err why;            /* a ping has failed */
    const struct ping *failed; /* that one: the first in the list, where nameservers stand before brokers */
};

struct ping {
    struct roll *roll;
    uint32_t index;
    struct caller *caller;
};

static void note_failure(const struct ping *p, int err)
{
    struct roll *roll = p->roll;
    if (roll->failed && roll->failed < p)
        return;
    roll->failed = p;
    if (err == ERR_TIMEOUT)
        err_set(&roll->why, err, "no answer from %s within %u ms", caller_address(p->caller),
                PING_TIMEOUT_MS);
    else
        err_set(&roll->why, err, "%s %s: %s",
                caller_tls_failed(p->caller) ? "no trusted TLS connection to" : "cannot reach",
                caller_address(p->caller), caller_why(p->caller));
}

static void on_pong(void *arg, int err, const struct remoting_cmd *answer)
{
    const struct ping *p = arg;
    struct roll *roll = p->roll;
    roll->awaited--;
    if (err != 0) {
        note_failure(p, err);
    } else if (namesrv_answer_is_brokers(answer)) {
        roll->brokers++;
        roll->broker_index = p->index;
    } else {
        roll->answering++;
    }
}

/* Ends with the first answer of a nameserver. */
static void ping_all(struct loop *loop, const struct addresses *list, struct roll *roll)
{
    struct ping pings[ADDRESSES_MAX];
    roll->awaited = list->count;
    for (uint32_t i = 0; i < list->count; i++) {
        char host[ADDR_HOST_MAX];
        uint16_t port;
        struct remoting_out out;
        ENSURE(addr_split(str_of(list->at[i]), host, sizeof host, &port) == 0);
        pings[i] = (struct ping){roll, i, caller_new(loop, host, port, PING_TIMEOUT_MS, NULL, NULL)};
        namesrv_ping(&out);
        caller_send(pings[i].caller, &out, NULL, 0, PING_TIMEOUT_MS, on_pong, &pings[i]);
    }
    /* Connections write at the end of a turn: the first one must not wait for anything. */
    for (uint32_t wait_ms = 0; roll->awaited > 0 && roll->answering == 0; wait_ms = TURN_MS)
        loop_turn(loop, wait_ms);
    for (uint32_t i = 0; i < list->count; i++)
        caller_free(pings[i].caller);
}

static void take_news(struct admin *a)
{
    struct addresses old = a->namesrv;
    namesrv_list_await(a->namesrv_list);
    if (!namesrv_list_news(a->namesrv_list, &a->namesrv_edition, &a->namesrv))
        return;
    for (uint32_t i = 0; i < old.count; i++)
        if (!addresses_have(&a->namesrv, old.at[i]))
            asker_close(a->site.asker, old.at[i]);
}

/* Else each question of the verb would first wait for every nameserver that hangs. */
static void ask_first(struct addresses *list, uint32_t index)
{
    char address[ADDRESSES_TEXT_MAX];
    memcpy(address, list->at[index], sizeof address);
    memmove(&list->at[1], &list->at[0], index * sizeof address);
    memcpy(list->at[0], address, sizeof address);
}

/* `updateTopic -c` needs a nameserver; `updateTopic -b` does not. */
static bool needs_nameserver(const struct admin *a)
{
    return (a->verb->flags & VERB_NAMESRV) ||
           ((a->verb->flags & VERB_OF_CLUSTER) && admin_has(a, 'c') && !admin_has(a, 'b'));
}

int first_ping(struct admin *a, struct err *err)
{
    struct roll roll = {0};
    if (!a->namesrv_list)
        return 0;
    take_news(a);
    if (namesrv_list_trouble(a->namesrv_list, &roll.why) != 0 && a->namesrv.count > 0)
        report_notice("%s", roll.why.text);
    if (!needs_nameserver(a))
        return 0;
    ping_all(asker_loop(a->site.asker), &a->namesrv, &roll);
    if (!namesrv_alarm_is_due(a->namesrv.count, roll.brokers, roll.answering))
        return 0;
    if (roll.brokers == 0 && !(a->verb->flags & VERB_NAMESRV))
        return 0; /* such a verb names a wrong option first, and then the nameserver */
    if (roll.brokers == 0 && a->namesrv.count > 0)
        (void)ask_round_ended(ERR_CLOSED, a->namesrv.count, &roll.why);
    if (roll.brokers == 0)
        return err_set(err, ERR_IO, NAMESRV_ALARM ": no nameserver answers; %s", roll.why.text);
    report_notice(NAMESRV_ALARM ": only brokers answer; %s", roll.why.text);
    ask_first(&a->namesrv, roll.broker_index);
    return 0;
}
