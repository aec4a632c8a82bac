/* links.c - finds the other groups, and keeps one connection to each; see links.h. */
#include "broker/cluster/catalogue/links.h"

#include <sys/param.h>
#include <sys/queue.h>
#include <utlist.h>

#include "broker/cluster/catalogue/identity.h"
#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/creation/route_lookup.h"
#include "common/auth/cluster_key.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/protocol/codes.h"
#include "common/protocol/static_mapping.h"

#define REPLICAS_MAX      16u
#define ADDRESS_MAX       (ADDR_HOST_MAX + sizeof "[]:65535")
#define CLUSTER_NODES_MAX 200000u
#define TICK_MS           20u
#define PROBE_MS          700u  /* It is longer than most elections. */
#define CONNECT_WAIT_MS   2500u /* Clients wait 3 s. */
#define LIST_RETRY_MS     500u
#define LEADERLESS_MS     3000u /* Another replica is tried after this time of "not available". */

struct call {
    TAILQ_ENTRY(call) in_queue;
    struct link *link;
    struct buf *frame;
    bool may_repeat;
    uint64_t send_by_ms, deadline_ms;
    caller_fn done;
    void *arg;
};

struct link {
    char broker[STATIC_NAME_MAX + 1];
    struct links *links;
    char (*addresses)[ADDRESS_MAX]; /* The leader's comes first. */
    uint32_t address_count, attempts;
    bool is_listed, is_of_cluster;
    struct caller *caller; /* It may be NULL. */
    bool is_ready;         /* The probe has been answered. */
    /* The caller's address, and whether that is RocketMQ's broker, which runs on after its migration. */
    char address[ADDRESS_MAX];
    bool is_foreign;
    struct {
        struct caller *caller; /* It may be NULL. */
        char address[ADDRESS_MAX];
        uint32_t attempts;
        void (*on_answer)(void *arg);
        void *arg;
    } redial;
    uint64_t served_ms, next_attempt_ms;
    TAILQ_HEAD(call_list, call) queue; /* not sent yet */
    UT_hash_handle hh;
};

struct list_waiter {
    struct list_waiter *next;
    void (*done)(void *arg, bool is_fresh);
    void *arg;
};

struct links {
    const struct front *f;
    struct route_lookup *route_lookup;
    enum links_scope scope;
    struct link *by_name;
    struct timer timer;
    struct list_waiter *list_waiters;
    uint64_t asked_ms, listed_ms; /* 0: never */
    bool is_asking, is_stopped, is_list_early;
    struct remoting_cmd scratch;
};

static struct link *find_link(const struct links *links, struct str broker)
{
    struct link *link;
    HASH_FIND(hh, links->by_name, broker.p, broker.len, link);
    return link;
}

static struct link *open_link(struct links *links, struct str broker)
{
    struct link *link = find_link(links, broker);
    if (link)
        return link;
    link = mem_new(1, sizeof *link);
    ENSURE(str_copy(broker, link->broker, sizeof link->broker));
    link->links = links;
    TAILQ_INIT(&link->queue);
    HASH_ADD_KEYPTR(hh, links->by_name, link->broker, broker.len, link);
    return link;
}

/* ---- the list of groups ---- */

static void disconnect(struct link *link);

static bool is_at_known_address(const struct link *link)
{
    for (uint32_t i = 0; i < link->address_count; i++)
        if (strcmp(link->addresses[i], link->address) == 0)
            return true;
    return false;
}

static void read_addresses(struct link *link, const struct json *group)
{
    free(link->addresses);
    link->addresses = mem_new(REPLICAS_MAX, sizeof *link->addresses);
    link->address_count = 0;
    for (int leaders = 1; leaders >= 0; leaders--)
        for (const struct json *a = json_first(group, "brokerAddrs"); a; a = a->next)
            if (str_is(a->key, "0") == leaders && link->address_count < REPLICAS_MAX && json_str(a).len > 0 &&
                str_copy(json_str(a), link->addresses[link->address_count], ADDRESS_MAX))
                link->address_count++;
    if (link->is_ready && link->is_foreign && !is_at_known_address(link))
        disconnect(link);
}

/* A group that is not listed keeps its addresses, because the nameserver may just have started. */
static void read_list(struct links *links, const struct json *cluster)
{
    for (struct link *link = links->by_name; link; link = link->hh.next)
        link->is_listed = false;
    for (const struct json *group = json_first(cluster, "brokerAddrTable"); group; group = group->next) {
        if (group->key.len == 0 || group->key.len > STATIC_NAME_MAX || !json_first(group, "brokerAddrs"))
            continue;
        struct link *link = open_link(links, group->key);
        link->is_listed = true;
        link->is_of_cluster = str_is(json_get_str(group, "cluster"), links->f->settings->cluster_name);
        read_addresses(link, group);
    }
    links->listed_ms = links->asked_ms;
}

static void on_list(void *arg, int err, const struct remoting_cmd *response)
{
    struct links *links = arg;
    struct json_doc *doc = NULL;
    bool is_fresh = err == 0 && response->code == RC_SUCCESS &&
                    json_parse(response->body, CLUSTER_NODES_MAX, &doc, NULL) == 0;
    if (is_fresh) {
        read_list(links, json_root(doc));
        links->is_list_early = remoting_bool_or(response, FIELD_IS_EARLY, false);
    }
    json_free(doc);
    links->is_asking = false;
    struct list_waiter *waiters = links->list_waiters;
    links->list_waiters = NULL;
    for (struct list_waiter *w = waiters, *next; w; w = next) {
        next = w->next;
        w->done(w->arg, is_fresh);
        free(w);
    }
    if (!links->is_stopped)
        timer_start(&links->timer, 0);
}

static void ask_for_list(struct links *links)
{
    if (links->is_asking)
        return;
    links->is_asking = true;
    links->asked_ms = loop_now_ms(links->f->loop);
    route_lookup_cluster(links->route_lookup, on_list, links);
}

void links_refresh(struct links *links, uint32_t max_age_ms, void (*done)(void *arg, bool is_fresh),
                   void *arg)
{
    if (links->is_stopped ||
        (links->listed_ms > 0 && loop_now_ms(links->f->loop) < links->listed_ms + max_age_ms)) {
        done(arg, !links->is_stopped);
        return;
    }
    struct list_waiter *w = mem_new(1, sizeof *w);
    *w = (struct list_waiter){.done = done, .arg = arg};
    LL_APPEND(links->list_waiters, w);
    ask_for_list(links);
}

void links_visit_cluster(const struct links *links, void (*visit)(void *arg, const char *broker), void *arg)
{
    for (const struct link *link = links->by_name; link; link = link->hh.next)
        if (link->is_listed && link->is_of_cluster &&
            strcmp(link->broker, links->f->settings->broker_name) != 0)
            visit(arg, link->broker);
}

bool links_is_listed(const struct links *links, const char *broker)
{
    const struct link *link = find_link(links, str_of(broker));
    return link && link->is_listed;
}

bool links_is_list_early(const struct links *links)
{
    return links->is_list_early;
}

const char *links_address(const struct links *links, const char *broker)
{
    const struct link *link = find_link(links, str_of(broker));
    return link ? link->address : "";
}

/* ---- the connection ---- */

static void disconnect(struct link *link)
{
    struct caller *caller = link->caller;
    link->caller = NULL;
    link->is_ready = false;
    caller_free(caller);
}

static void on_state(void *user, struct caller *caller, bool up, int why)
{
    struct link *link = user;
    (void)why;
    if (!up && caller == link->caller)
        disconnect(link);
}

static bool has_probe_failed(int err, const struct remoting_cmd *response)
{
    return err != 0 || response->code == RC_SERVICE_NOT_AVAILABLE || remoting_has(response, FIELD_STRANGER);
}

static void on_probe(void *arg, int err, const struct remoting_cmd *response)
{
    struct link *link = arg;
    if (has_probe_failed(err, response)) {
        disconnect(link);
        return;
    }
    link->is_ready = true;
    link->is_foreign = response->code == RC_NOT_SUPPORTED;
    link->served_ms = loop_now_ms(link->links->f->loop);
    timer_start(&link->links->timer, 0);
}

/* Returns NULL if the group has no valid address for this attempt. */
static struct caller *dial(struct link *link, uint32_t attempt, char address[ADDRESS_MAX])
{
    static const struct caller_ops ops = {.on_state = on_state};
    char host[ADDR_HOST_MAX];
    uint16_t port;
    if (link->address_count == 0)
        return NULL;
    memcpy(address, link->addresses[attempt % link->address_count], ADDRESS_MAX);
    if (addr_split(str_of(address), host, sizeof host, &port) != 0)
        return NULL;
    return caller_new(link->links->f->loop, host, port, PROBE_MS, &ops, link);
}

/* The probe is a STATIC_SYNC without a topic, which only a leader answers. */
static void send_probe(struct link *link, struct caller *caller, caller_fn done)
{
    struct remoting_out probe;
    char sender[IDENTITY_TEXT_SIZE];
    remoting_request(&probe, REMOTING_BINARY, STATIC_SYNC, 0, false);
    if (link->links->scope == LINKS_TO_OWN_CLUSTER)
        remoting_put_str(&probe, FIELD_SENDER, identity_text(link->links->f, sender));
    cluster_key_seal(link->links->f->cluster_key, &probe, STR(""));
    caller_send(caller, &probe, NULL, 0, PROBE_MS, done, link);
}

static void connect_link(struct link *link, uint64_t now_ms)
{
    link->next_attempt_ms = now_ms + TICK_MS;
    if (link->address_count > 0)
        link->caller = dial(link, link->attempts++, link->address);
    if (link->caller)
        send_probe(link, link->caller, on_probe);
}

bool links_is_connected(const struct links *links, const char *broker)
{
    const struct link *link = find_link(links, str_of(broker));
    return link && link->caller && caller_is_up(link->caller);
}

void links_reconnect(struct links *links, const char *broker)
{
    struct link *link = find_link(links, str_of(broker));
    if (!link)
        return;
    link->attempts = 0;
    disconnect(link);
}

bool links_drop_unlisted(struct links *links, const char *broker)
{
    struct link *link = open_link(links, str_of(broker));
    if (!link->is_listed)
        link->address_count = 0;
    if (is_at_known_address(link))
        return false;
    disconnect(link);
    return true;
}

/* ---- a second connection, to notice the end of an outage ---- */

static void drop_redial(struct link *link)
{
    struct caller *caller = link->redial.caller;
    link->redial.caller = NULL;
    caller_free(caller);
}

static void on_redial_probe(void *arg, int err, const struct remoting_cmd *response)
{
    struct link *link = arg;
    if (has_probe_failed(err, response)) {
        drop_redial(link);
        return;
    }
    disconnect(link);
    link->caller = link->redial.caller;
    link->redial.caller = NULL;
    memcpy(link->address, link->redial.address, ADDRESS_MAX);
    on_probe(link, 0, response);
    link->redial.on_answer(link->redial.arg);
}

void links_redial(struct links *links, const char *broker, void (*on_answer)(void *arg), void *arg)
{
    struct link *link = open_link(links, str_of(broker));
    if (links->is_stopped || (link->redial.caller && caller_is_up(link->redial.caller)))
        return;
    drop_redial(link);
    link->redial.on_answer = on_answer;
    link->redial.arg = arg;
    link->redial.caller = dial(link, link->redial.attempts++, link->redial.address);
    if (link->redial.caller)
        send_probe(link, link->redial.caller, on_redial_probe);
}

/* ---- calls ---- */

static void finish(struct call *call, int err, const struct remoting_cmd *response)
{
    call->done(call->arg, err, response);
    buf_unref(call->frame);
    free(call);
}

static void enqueue(struct call *call)
{
    struct links *links = call->link->links;
    call->send_by_ms = MIN(call->deadline_ms, loop_now_ms(links->f->loop) + CONNECT_WAIT_MS);
    TAILQ_INSERT_TAIL(&call->link->queue, call, in_queue);
    timer_start(&links->timer, 0);
}

static void on_response(void *arg, int err, const struct remoting_cmd *response)
{
    struct call *call = arg;
    struct link *link = call->link;
    uint64_t now_ms = loop_now_ms(link->links->f->loop);
    if (err == ERR_CLOSED && call->may_repeat && !link->links->is_stopped && now_ms < call->deadline_ms) {
        enqueue(call);
        return;
    }
    if (err == 0 && response->code != RC_SERVICE_NOT_AVAILABLE)
        link->served_ms = now_ms;
    finish(call, err, response);
    if (err == 0 && now_ms > link->served_ms + LEADERLESS_MS)
        disconnect(link);
}

static void send_call(struct call *call, uint64_t now_ms)
{
    struct remoting_cmd *cmd = &call->link->links->scratch;
    struct remoting_out out;
    ENSURE(remoting_decode(call->frame->data, call->frame->len, cmd, NULL) == 0);
    remoting_request(&out, cmd->form, cmd->code, 0, false);
    out.language = cmd->language;
    out.version = cmd->version;
    out.flag = cmd->flag;
    out.field_count = cmd->field_count;
    memcpy(out.fields, cmd->fields, cmd->field_count * sizeof *out.fields);
    caller_send(call->link->caller, &out, cmd->body.p, cmd->body.len, (uint32_t)(call->deadline_ms - now_ms),
                on_response, call);
}

/* Calls that the callbacks add wait for the next turn. */
static void serve_link(struct link *link, uint64_t now_ms)
{
    struct call_list batch = TAILQ_HEAD_INITIALIZER(batch), left = TAILQ_HEAD_INITIALIZER(left);
    TAILQ_CONCAT(&batch, &link->queue, in_queue);
    for (struct call *call = TAILQ_FIRST(&batch), *next; call; call = next) {
        next = TAILQ_NEXT(call, in_queue);
        if (link->links->is_stopped || now_ms >= call->send_by_ms)
            finish(call, ERR_NO_ROUTE, NULL);
        else if (link->is_ready)
            send_call(call, now_ms);
        else
            TAILQ_INSERT_TAIL(&left, call, in_queue);
    }
    TAILQ_CONCAT(&left, &link->queue, in_queue);
    TAILQ_CONCAT(&link->queue, &left, in_queue);
}

static void on_timer(void *arg)
{
    struct links *links = arg;
    uint64_t now_ms = loop_now_ms(links->f->loop);
    timer_start(&links->timer, TICK_MS);
    bool is_waiting = false;
    for (struct link *link = links->by_name; link; link = link->hh.next) {
        is_waiting |= link->is_foreign && !TAILQ_EMPTY(&link->queue);
        serve_link(link, now_ms);
        if (TAILQ_EMPTY(&link->queue) || link->is_ready)
            continue;
        is_waiting = true;
        if (!link->caller && now_ms >= link->next_attempt_ms)
            connect_link(link, now_ms);
    }
    if (is_waiting && (links->asked_ms == 0 || now_ms >= links->asked_ms + LIST_RETRY_MS))
        ask_for_list(links);
    for (const struct link *link = links->by_name; link; link = link->hh.next)
        if (!TAILQ_EMPTY(&link->queue))
            return;
    timer_stop(&links->timer);
}

void links_call(struct links *links, const char *broker, const struct remoting_out *out, struct str body,
                uint32_t timeout_ms, caller_fn done, void *arg)
{
    struct buf *frame;
    int rc = links->is_stopped ? ERR_NO_ROUTE : remoting_encode(out, body.p, body.len, &frame);
    if (rc != 0) {
        done(arg, rc, NULL);
        return;
    }
    struct call *call = mem_new(1, sizeof *call);
    *call = (struct call){.link = open_link(links, str_of(broker)),
                          .frame = frame,
                          .may_repeat =
                              request_code_effect(out->code) != EFFECT_SENDS && out->code != STATIC_APPEND,
                          .deadline_ms = loop_now_ms(links->f->loop) + timeout_ms,
                          .done = done,
                          .arg = arg};
    enqueue(call);
}

void links_call_sealed(struct links *links, const char *broker, struct remoting_out *out, struct str body,
                       uint32_t timeout_ms, caller_fn done, void *arg)
{
    cluster_key_seal(links->f->cluster_key, out, body);
    links_call(links, broker, out, body, timeout_ms, done, arg);
}

/* ---- life ---- */

struct links *links_new(const struct front *f, struct route_lookup *route_lookup, enum links_scope scope)
{
    struct links *links = mem_new(1, sizeof *links);
    links->f = f;
    links->route_lookup = route_lookup;
    links->scope = scope;
    timer_init(&links->timer, f->loop, on_timer, links);
    return links;
}

void links_stop(struct links *links)
{
    links->is_stopped = true;
    for (struct link *link = links->by_name; link; link = link->hh.next) {
        drop_redial(link);
        disconnect(link);
        serve_link(link, 0);
    }
    timer_stop(&links->timer);
}

void links_free(struct links *links)
{
    struct link *link = links->by_name;
    HASH_CLEAR(hh, links->by_name);
    while (link) {
        struct link *next = link->hh.next;
        free(link->addresses);
        free(link);
        link = next;
    }
    timer_release(&links->timer);
    remoting_release(&links->scratch);
    free(links);
}
