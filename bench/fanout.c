/*
 * fanout.c - many consumer groups at the tail of one topic, with the requests of Java's push consumer.
 *
 *   fanout PORT TOPIC QUEUES GROUPS CONNECTIONS
 *
 * The groups are spread over the connections to the leader at 127.0.0.1:PORT. Each sends a heartbeat, and then keeps a
 * long poll on every queue, from offset 0. A pull has a JSON header, and commits the offset at which the previous one
 * began. Every SEND_EVERY_MS the program sends a message to the next queue, if all groups have the one before, so each
 * pull brings one message. From when every pull commits, it prints a line before each send. It runs until it is killed.
 */
#include <stdio.h>
#include <stdlib.h>

#include "client/message/wire.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/rpc/caller.h"

#define SEND_EVERY_MS 100u
#define BODY_BYTES    1024u
#define HOLD_MS       15000
#define TIMEOUT_MS    60000u
#define VERSION       1700000000000LL /* of each subscription */
#define COMMITS       1               /* bits of sysFlag */
#define WAITS         2

struct group {
    struct caller *caller;
    struct reader *readers; /* one for each queue */
    char name[32];
};

struct reader {
    const struct group *group;
    int64_t queue_id, offset, committed;
    bool has_begun;
};

static const char *topic;
static unsigned long group_count, queue_count, sent;
static unsigned long awaited; /* So many responses are missing before the next send. */
static struct timer send_timer;

static void pull(struct reader *r);

static void require(bool is_good, int err, const struct remoting_cmd *response)
{
    if (is_good)
        return;
    struct str text = err ? str_of(err_text(err)) : response->remark;
    fprintf(stderr, "fanout: a request has failed: %.*s\n", (int)text.len, text.p);
    exit(1);
}

static void on_pulled(void *arg, int err, const struct remoting_cmd *response)
{
    struct reader *r = arg;
    require(!err && (response->code == RC_SUCCESS || response->code == RC_PULL_NOT_FOUND), err, response);
    r->committed = r->offset;
    r->offset = remoting_i64_or(response, "nextBeginOffset", r->offset);
    awaited -= !r->has_begun || response->code == RC_SUCCESS;
    r->has_begun = true;
    pull(r);
}

static void pull(struct reader *r)
{
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, PULL_MESSAGE, 0, false);
    out.language = LANG_JAVA;
    remoting_put_i64(&out, "queueId", r->queue_id);
    remoting_put_i64(&out, "maxMsgBytes", 262144);
    remoting_put_i64(&out, "maxMsgNums", 32);
    remoting_put_i64(&out, "suspendTimeoutMillis", HOLD_MS);
    remoting_put_i64(&out, "commitOffset", r->committed);
    remoting_put_str(&out, "bname", STR("RaftNode00"));
    remoting_put_i64(&out, "sysFlag", (r->has_begun ? WAITS : 0) | (r->committed > 0 ? COMMITS : 0));
    remoting_put_i64(&out, "queueOffset", r->offset);
    remoting_put_str(&out, "topic", str_of(topic));
    remoting_put_str(&out, "expressionType", STR("TAG"));
    remoting_put_i64(&out, "subVersion", VERSION);
    remoting_put_str(&out, "consumerGroup", str_of(r->group->name));
    caller_send(r->group->caller, &out, NULL, 0, TIMEOUT_MS, on_pulled, r);
}

static void on_joined(void *arg, int err, const struct remoting_cmd *response)
{
    require(!err && response->code == RC_SUCCESS, err, response);
    struct group *g = arg;
    g->readers = mem_new(queue_count, sizeof *g->readers);
    for (unsigned long i = 0; i < queue_count; i++) {
        g->readers[i] = (struct reader){.group = g, .queue_id = (int64_t)i};
        pull(&g->readers[i]);
    }
}

static void join(struct group *g, unsigned long connection)
{
    struct bld body = bld_of(SIZE_MAX);
    bld_fmt(&body,
            "{\"clientID\":\"127.0.0.1@%lu\",\"consumerDataSet\":[{\"groupName\":\"%s\","
            "\"consumeType\":\"CONSUME_PASSIVELY\",\"messageModel\":\"CLUSTERING\","
            "\"consumeFromWhere\":\"CONSUME_FROM_LAST_OFFSET\",\"subscriptionDataSet\":["
            "{\"topic\":\"%%RETRY%%%s\",\"subString\":\"*\",\"subVersion\":%lld},"
            "{\"topic\":\"%s\",\"subString\":\"*\",\"subVersion\":%lld}]}]}",
            connection, g->name, g->name, VERSION, topic, VERSION);
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, HEART_BEAT, 0, false);
    out.language = LANG_JAVA;
    caller_send(g->caller, &out, body.b->data, body.b->len, TIMEOUT_MS, on_joined, g);
    bld_drop(&body);
}

static void on_sent(void *arg, int err, const struct remoting_cmd *response)
{
    (void)arg;
    require(!err && response->code == RC_SUCCESS, err, response);
}

static void send_next(void *caller)
{
    static const char body[BODY_BYTES];
    timer_start(&send_timer, SEND_EVERY_MS);
    if (awaited > 0)
        return;
    if (sent >= 2 * queue_count) {
        puts("delivered");
        fflush(stdout);
    }
    awaited = group_count;
    struct remoting_out out;
    wire_send_head(&out, &(struct send_fields){.group = STR("fanout"),
                                               .topic = str_of(topic),
                                               .properties = STR(""),
                                               .queue_id = (int32_t)(sent++ % queue_count),
                                               .born_ms = clock_wall_ms()});
    caller_send(caller, &out, body, sizeof body, TIMEOUT_MS, on_sent, NULL);
}

int main(int argc, char **argv)
{
    unsigned long connections = argc == 6 ? strtoul(argv[5], NULL, 10) : 0;
    if (connections == 0) {
        fputs("usage: fanout PORT TOPIC QUEUES GROUPS CONNECTIONS\n", stderr);
        return 2;
    }
    static const struct caller_ops ops;
    uint16_t port = (uint16_t)strtoul(argv[1], NULL, 10);
    group_count = strtoul(argv[4], NULL, 10);
    topic = argv[2];
    queue_count = strtoul(argv[3], NULL, 10);
    awaited = group_count * queue_count;
    struct loop *loop = loop_new();
    struct group *groups = mem_new(group_count, sizeof *groups);
    for (unsigned long i = 0; i < group_count; i++) {
        groups[i].caller = i < connections ? caller_new(loop, "127.0.0.1", port, TIMEOUT_MS, &ops, NULL)
                                           : groups[i % connections].caller;
        snprintf(groups[i].name, sizeof groups[i].name, "group-%lu", i);
        join(&groups[i], i % connections);
    }
    timer_init(&send_timer, loop, send_next, groups[0].caller);
    timer_start(&send_timer, SEND_EVERY_MS);
    loop_run(loop);
    free(groups);
    return 0;
}
