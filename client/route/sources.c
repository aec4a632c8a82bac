/*
 * sources.c - see sources.h.
 *
 * A client with nothing to do would not notice that the nameservers are gone. So every nameServerCheckInterval it pings
 * the one that answered last. When that fails it pings all at once, and when those fail too, that is the alarm: after
 * the interval and twice SOURCE_TIMEOUT_MS at the latest, however many nameservers hang.
 */
#include "client/route/sources.h"

#include <stdio.h>

#include "client/rpc/contacts.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/rpc/namesrv_alarm.h"
#include "common/rpc/namesrv_list.h"

#define ALARM_CHECK_MS 1000u /* between pings while the alarm lasts, unless the interval is shorter */

struct sources {
    struct namesrv_list *list;
    struct source *namesrvs[ADDRESSES_MAX], *brokers[SOURCE_BROKERS_MAX];
    uint32_t namesrv_count, broker_count;
    uint32_t preferred; /* the nameserver that answered last */
    uint32_t edition;   /* of `list`, as it is in `namesrvs` */
    struct timer look, check;
    /* the check that is under way */
    uint32_t pings, checked_edition;
    bool pings_all, answered;
    char why[LMQ_ERROR_TEXT_MAX]; /* the last ping has failed */
    atomic_bool alarm;
};

/* ---- one source ---- */

static struct source *source_new(struct lmq_client *c, const char *address, bool namesrv)
{
    struct source *s = mem_new(1, sizeof *s);
    snprintf(s->address, sizeof s->address, "%s", address);
    s->client = c;
    s->namesrv = namesrv;
    s->is_broker = !namesrv;
    return s;
}

static void source_free(struct source *s)
{
    caller_free(s->caller);
    free(s);
}

static struct source *with_caller(struct source *s)
{
    char host[ADDRESS_MAX];
    uint16_t port;
    if (!s->caller) {
        ENSURE(addr_split(str_of(s->address), host, sizeof host, &port) == 0);
        s->caller = caller_new(s->client->loop, host, port, SOURCE_TIMEOUT_MS, NULL, NULL);
    }
    return s;
}

static struct source *find(struct source *const *list, uint32_t count, const char *address)
{
    for (uint32_t i = 0; i < count; i++)
        if (strcmp(list[i]->address, address) == 0)
            return list[i];
    return NULL;
}

/* ---- whom to ask ---- */

static void add_broker(struct lmq_client *c, const char *address)
{
    struct sources *all = c->sources;
    struct source *listed = find(all->namesrvs, all->namesrv_count, address);
    char host[ADDRESS_MAX];
    uint16_t port;
    if (listed)
        listed->is_broker = true;
    else if (all->broker_count < SOURCE_BROKERS_MAX && !find(all->brokers, all->broker_count, address) &&
             strlen(address) < ADDRESS_MAX && addr_split(str_of(address), host, sizeof host, &port) == 0)
        all->brokers[all->broker_count++] = source_new(c, address, false);
}

uint32_t sources_add_route(struct lmq_client *c, const struct route *r)
{
    for (uint32_t i = 0; i < r->broker_count; i++)
        for (uint32_t j = 0; j < r->brokers[i].replica_count; j++)
            add_broker(c, r->brokers[i].replicas[j].address);
    return c->sources->broker_count;
}

struct source *sources_next(struct lmq_client *c, struct source_round *round)
{
    const struct sources *all = c->sources;
    if (round->edition != all->edition)
        *round = (struct source_round){.first = all->preferred, .edition = all->edition};
    if (round->tried == all->namesrv_count + all->broker_count)
        return NULL;
    uint32_t n = round->tried++;
    return with_caller(n < all->namesrv_count ? all->namesrvs[(round->first + n) % all->namesrv_count]
                                              : all->brokers[n - all->namesrv_count]);
}

void sources_prefer(struct lmq_client *c, const struct source *s)
{
    struct sources *all = c->sources;
    for (uint32_t i = 0; i < all->namesrv_count; i++)
        if (all->namesrvs[i] == s)
            all->preferred = i;
}

uint32_t sources_namesrv_count(const struct lmq_client *c)
{
    return c->sources->namesrv_count;
}

/* ---- the list changes ---- */

/* The new list is in force before any of the old ones is closed, because those who waited for one ask on at once. */
static void take_news(struct lmq_client *c)
{
    struct sources *all = c->sources;
    struct addresses list;
    if (!namesrv_list_news(all->list, &all->edition, &list))
        return;
    struct source *old[ADDRESSES_MAX];
    uint32_t old_count = all->namesrv_count;
    const struct source *preferred = old_count > 0 ? all->namesrvs[all->preferred] : NULL;
    memcpy(old, all->namesrvs, sizeof old);
    for (uint32_t i = 0; i < list.count; i++) {
        struct source *kept = find(old, old_count, list.at[i]);
        all->namesrvs[i] = kept ? kept : source_new(c, list.at[i], true);
    }
    all->namesrv_count = list.count;
    all->preferred = 0;
    sources_prefer(c, preferred);
    for (uint32_t i = 0; i < old_count; i++) {
        if (addresses_have(&list, old[i]->address))
            continue;
        LOG_INFO("nameserver left", "nameserver=%s", old[i]->address);
        contacts_close(c, old[i]->address);
        source_free(old[i]);
    }
}

static void on_look(void *arg)
{
    struct lmq_client *c = arg;
    take_news(c);
    timer_start(&c->sources->look, NAMESRV_LIST_LOOK_MS);
}

lmq_status lmq_client_nameserver(const lmq_client *c, unsigned i, char *address, size_t size)
{
    struct addresses list;
    if (!namesrv_list_news(c->sources->list, &(uint32_t){0}, &list) || i >= list.count)
        return LMQ_NOT_FOUND;
    return str_copy(str_of(list.at[i]), address, size) ? LMQ_OK : LMQ_TOO_LARGE;
}

/* ---- the alarm ---- */

static void judge(struct lmq_client *c)
{
    struct sources *all = c->sources;
    uint32_t brokers = 0, pause_ms = c->options.namesrv_check_ms;
    for (uint32_t i = 0; i < all->namesrv_count; i++)
        brokers += all->namesrvs[i]->is_broker;
    bool alarm = namesrv_alarm_is_due(all->namesrv_count, brokers, all->answered);
    if (atomic_exchange(&all->alarm, alarm) && !alarm)
        LOG_WARN("alarm is over", "name=%s", NAMESRV_ALARM);
    struct err err;
    if (alarm)
        client_trouble(c, LMQ_NO_ROUTE, NAMESRV_ALARM ": no nameserver answers; %.280s",
                       namesrv_list_trouble(all->list, &err) != 0 ? err.text : all->why);
    timer_start(&all->check, alarm && pause_ms > ALARM_CHECK_MS ? ALARM_CHECK_MS : pause_ms);
}

static void check(struct lmq_client *c, bool pings_all);

static void ping_ended(struct lmq_client *c)
{
    struct sources *all = c->sources;
    if (--all->pings > 0 || c->closing)
        return;
    /* Pings that a change of the list has cut short prove nothing. */
    if (!all->answered && (!all->pings_all || all->checked_edition != all->edition))
        check(c, true);
    else
        judge(c);
}

static void on_pong(void *arg, int err, const struct remoting_cmd *answer)
{
    struct source *s = arg;
    struct sources *all = s->client->sources;
    if (err != 0) {
        snprintf(all->why, sizeof all->why, "%.200s: %s", s->address,
                 err == ERR_CLOSED ? caller_why(s->caller) : err_text(err));
    } else if (namesrv_answer_is_brokers(answer)) {
        s->is_broker = true;
    } else if (!all->answered) {
        all->answered = true;
        sources_prefer(s->client, s);
    }
    ping_ended(s->client);
}

static void check(struct lmq_client *c, bool pings_all)
{
    struct sources *all = c->sources;
    all->pings = 1; /* ours, so that the check does not end inside this loop */
    all->pings_all = pings_all;
    all->answered = false;
    all->checked_edition = all->edition;
    for (uint32_t i = 0; i < all->namesrv_count; i++) {
        struct source *s = all->namesrvs[i];
        if (s->is_broker || (!pings_all && i != all->preferred))
            continue;
        struct remoting_out out;
        namesrv_ping(&out);
        all->pings++;
        caller_send(with_caller(s)->caller, &out, NULL, 0, SOURCE_TIMEOUT_MS, on_pong, s);
    }
    ping_ended(c);
}

static void on_check(void *arg)
{
    struct lmq_client *c = arg;
    check(c, c->sources->alarm);
}

bool lmq_client_has_no_nameserver(const lmq_client *c)
{
    return c->sources->alarm;
}

/* ---- life ---- */

static int add_given_brokers(struct lmq_client *c, struct err *err)
{
    struct addresses given = {0};
    const char *text = c->options.brokers;
    int rc = 0;
    for (struct str word; rc == 0 && addresses_next_word(&text, &word);)
        rc = addresses_add(&given, word, err);
    for (uint32_t i = 0; i < given.count; i++)
        add_broker(c, given.at[i]);
    return rc;
}

static bool has_list(const struct sources *all)
{
    return all->namesrv_count > 0 || namesrv_list_has_sources(all->list);
}

lmq_status sources_new(struct lmq_client *c, lmq_error *error)
{
    struct lmq_options *o = &c->options;
    /* Into the options, because the route cache tells installations apart by this text. */
    if (!o->namesrv[0] && !o->brokers[0] &&
        !str_copy(str_of(getenv("NAMESRV_ADDR")), o->namesrv, sizeof o->namesrv))
        return client_fail(error, LMQ_INVALID, "NAMESRV_ADDR: more than %zu bytes", sizeof o->namesrv - 1);
    struct sources *all = c->sources = mem_new(1, sizeof *all);
    struct err err;
    timer_init(&all->look, c->loop, on_look, c);
    timer_init(&all->check, c->loop, on_check, c);
    int rc = namesrv_list_open(o->namesrv, &all->list, &err);
    if (rc == 0) {
        namesrv_list_await(all->list);
        take_news(c);
        if ((rc = add_given_brokers(c, &err)) != 0)
            err_set(&err, rc, "brokerAddr: %s", err.text);
    } else {
        err_set(&err, rc, "namesrvAddr: %s", err.text);
    }
    if (rc == 0 && !has_list(all) && all->broker_count == 0)
        rc = err_set(&err, ERR_INVALID, "neither namesrvAddr nor brokerAddr is set, nor NAMESRV_ADDR");
    if (rc == 0)
        return LMQ_OK;
    sources_free(c);
    return client_fail(error, rc == ERR_IO ? LMQ_IO : LMQ_INVALID, "%s", err.text);
}

void sources_start(struct lmq_client *c)
{
    struct sources *all = c->sources;
    if (namesrv_list_has_sources(all->list))
        timer_start(&all->look, NAMESRV_LIST_LOOK_MS);
    if (has_list(all) && c->options.namesrv_check_ms > 0)
        timer_start(&all->check, c->options.namesrv_check_ms);
}

void sources_free(struct lmq_client *c)
{
    struct sources *all = c->sources;
    for (uint32_t i = 0; i < all->namesrv_count; i++)
        source_free(all->namesrvs[i]);
    for (uint32_t i = 0; i < all->broker_count; i++)
        source_free(all->brokers[i]);
    timer_release(&all->look);
    timer_release(&all->check);
    namesrv_list_close(all->list);
    free(all);
    c->sources = NULL;
}
