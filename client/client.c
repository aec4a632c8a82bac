/* client.c - a client from its beginning to its end. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "client/base/handover.h"
#include "client/producer/sending.h"
#include "client/route/directory.h"
#include "client/route/groups.h"
#include "client/route/route_cache.h"
#include "client/route/sources.h"
#include "client/rpc/contacts.h"
#include "client/telemetry/tally.h"
#include "client/telemetry/trace.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/rng.h"
#include "common/base/thread.h"
#include "common/protocol/codes.h"

static void *thread_main(void *arg)
{
    struct lmq_client *c = arg;
    loop_run(c->loop);
    return NULL;
}

static void begin(void *arg)
{
    directory_init(arg);
    sources_start(arg);
}

static void end(void *arg)
{
    struct lmq_client *c = arg;
    spooler_stop(c);
    directory_release(c);
    contacts_release(c);
    groups_release(c);
    loop_stop(c->loop);
}

/* ip@instance, as Java clients call themselves. */
static void make_id(struct lmq_client *c)
{
    uniq_init(&c->uniq, rng_entropy());
    char id[UNIQ_CHARS];
    uniq_make(&c->uniq, clock_wall_ms(), id);
    unsigned ip[4];
    for (int i = 0; i < 4; i++) {
        char hex[3] = {id[2 * i], id[2 * i + 1], '\0'};
        ip[i] = (unsigned)strtoul(hex, NULL, 16);
    }
    if (c->options.instance[0] != '\0')
        snprintf(c->id, sizeof c->id, "%u.%u.%u.%u@%.100s", ip[0], ip[1], ip[2], ip[3], c->options.instance);
    else
        snprintf(c->id, sizeof c->id, "%u.%u.%u.%u@%d#%016llx", ip[0], ip[1], ip[2], ip[3], (int)getpid(),
                 (unsigned long long)rng_entropy());
}

/* The cache file is named after namesrvAddr alone, if that is set. So an operator can add a broker to brokerAddr while
 * the nameservers are down, and the client still finds its file. */
static struct route_cache *open_route_cache(const struct lmq_client *c)
{
    const struct lmq_options *o = &c->options;
    bool with_spool = o->route_cache_dir[0] == '\0' && strcmp(o->spool, "true") == 0;
    const char *dir = with_spool ? o->spool_dir : o->route_cache_dir;
    if (dir[0] == '\0')
        return NULL;
    return route_cache_open(c->loop, dir, o->namesrv[0] != '\0' ? o->namesrv : o->brokers);
}

static lmq_status start(const lmq_options *options, struct credentials *credentials, lmq_client **out,
                        lmq_error *error)
{
    lmq_client *c = calloc(1, sizeof *c);
    ENSURE(c);
    *out = NULL;
    c->options = *options;
    explicit_bzero(&c->options.login, sizeof c->options.login);
    c->loop = loop_new();
    credentials_attach(credentials, c->loop);
    lmq_status s = sources_new(c, error);
    if (s != LMQ_OK) {
        loop_free(c->loop);
        free(c);
        return s;
    }
    make_id(c);
    TAILQ_INIT(&c->producers);
    TAILQ_INIT(&c->consumers);
    c->route_cache = open_route_cache(c);
    if (thread_start(&c->thread, thread_main, c) != 0) {
        sources_free(c);
        route_cache_close(c->route_cache);
        loop_free(c->loop);
        free(c);
        return client_fail(error, LMQ_IO, "cannot start a thread");
    }
    client_run(c, begin, c);
    *out = c;
    return LMQ_OK;
}

/* The second client, which sends trace records and reports. */
static lmq_status start_carrier(struct lmq_client *c, lmq_error *error)
{
    struct lmq_options o = c->options;
    o.instance[0] = '\0';
    o.on_error = NULL;      /* the program expects its callback on one thread */
    o.namesrv_check_ms = 0; /* one alarm is enough */
    o.max_message_bytes = BODY_MAX;
    o.batch_delay_ms = 0;
    strcpy(o.compress_type, "ZLIB"); /* which every reader knows */
    return start(&o, c->credentials, &c->carrier, error);
}

static lmq_status start_with_credentials(const lmq_options *options, lmq_client **out, lmq_error *error)
{
    struct credentials *credentials;
    struct err err;
    *out = NULL;
    if (login_open(&options->login, &credentials, &err) != 0)
        return client_fail(error, LMQ_INVALID, "%s", err.text);
    lmq_status s = start(options, credentials, out, error);
    if (s == LMQ_OK)
        (*out)->credentials = credentials;
    else
        credentials_free(credentials);
    return s;
}

lmq_status lmq_client_new(const lmq_options *options, lmq_client **out, lmq_error *error)
{
    lmq_status s = start_with_credentials(options, out, error);
    bool traces = strcmp(options->trace, "true") == 0, counts = strcmp(options->reconciliation, "true") == 0;
    if (s == LMQ_OK && (traces || counts))
        s = start_carrier(*out, error);
    if (s == LMQ_OK && traces)
        s = tracer_start(*out, error);
    if (s == LMQ_OK && counts)
        s = tally_reporter_start(*out, error);
    if (s == LMQ_OK && strcmp(options->spool, "true") == 0)
        s = spooler_start(*out, spool_real_disk(), &sending_spooler_ops, error);
    if (s != LMQ_OK) {
        lmq_client_free(*out);
        *out = NULL;
    }
    return s;
}

void lmq_client_free(lmq_client *c)
{
    if (!c)
        return;
    if (client_on_loop(c)) {
        LOG_ERROR("a client was not freed",
                  "why=\"lmq_client_free was called by a callback on its own thread\"");
        return;
    }
    client_post(c, end, c);
    pthread_join(c->thread, NULL);
    spooler_free(c);
    tracer_stop(c);
    tally_reporter_stop(c);
    lmq_client_free(c->carrier);
    route_cache_close(c->route_cache);
    loop_free(c->loop);
    credentials_free(c->credentials);
    free(c);
}

const char *lmq_client_id(const lmq_client *c)
{
    return c->id;
}
