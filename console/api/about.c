/* about.c - see about.h. */
#include "console/api/about.h"

#include "common/base/clock.h"
#include "console/api/cluster.h"
#include "console/api/groups.h"
#include "console/api/health.h"
#include "console/api/overview.h"
#include "console/api/topics.h"
#include "console/console.h"

/* With the level of the log (broker/state/base/levels.h) from which a group has it. RocketMQ's brokers have none. */
static const struct capability {
    const char *name;
    uint32_t level;
} capabilities[] = {
    {"raft", 1},        {"failoverHistory", 5}, {"bulkStatistics", 5}, {"lastPull", 5},
    {"atomicReset", 5}, {"messageLife", 5},     {"relay", 6},
};

static void write_capability(struct jw *w, const struct capability *c, const struct fleet *f)
{
    uint32_t with = 0, without = 0;
    jw_object(w);
    put_text(w, "name", c->name);
    put_whole(w, "sinceLevel", c->level);
    jw_put_array(w, "lacking");
    for (uint32_t i = 0; i < f->broker_count; i++) {
        const struct node *leader = broker_leader(f->brokers[i]);
        if (leader && leader->log.level >= c->level) {
            with++;
        } else if (leader) {
            without++;
            jw_cstr(w, f->brokers[i]->name);
        }
    }
    jw_end_array(w);
    put_text(w, "state", with && without ? "partly" : with ? "yes" : without ? "no" : "unknown");
    jw_end_object(w);
}

static void write_long_history(struct jw *w, const struct settings *s)
{
    jw_object(w);
    put_text(w, "name", "longHistory");
    put_whole(w, "sinceLevel", UNKNOWN);
    jw_put_array(w, "lacking");
    jw_end_array(w);
    put_text(w, "state", s->prometheus_url ? "yes" : "no");
    jw_end_object(w);
}

static void write_poll(struct jw *w, const struct poll *p, const char *what)
{
    if (!p->address[0])
        return;
    jw_object(w);
    put_text(w, "address", p->address);
    put_text(w, "what", what);
    jw_put_u64(w, "count", p->count);
    jw_put_u64(w, "failures", p->failures);
    put_whole(w, "tookMillis", figure_if(poll_is_up(p), p->took_ms));
    put_whole(w, "answeredAt", figure_time(p->answered_ms));
    jw_end_object(w);
}

static void put_polls(struct jw *w, const struct fleet *f)
{
    jw_put_array(w, "polls");
    for (uint32_t i = 0; i < f->nameserver_count; i++)
        write_poll(w, &f->nameservers[i]->poll, "brokers");
    for (uint32_t i = 0; i < f->broker_count; i++) {
        write_poll(w, &f->brokers[i]->feed.poll, "statistics");
        for (uint32_t k = 0; k < ROUTE_REPLICAS_MAX; k++)
            if (f->brokers[i]->nodes[k])
                write_poll(w, &f->brokers[i]->nodes[k]->poll, "status");
    }
    jw_end_array(w);
}

static void write_about(struct api_request *rq, struct jw *w)
{
    const struct mirror *m = known_mirror(rq);
    uint64_t resident_bytes = health_resident_bytes();
    jw_object(w);
    jw_put_array(w, "capabilities");
    for (size_t i = 0; i < sizeof capabilities / sizeof capabilities[0]; i++)
        write_capability(w, &capabilities[i], &m->fleet);
    write_long_history(w, rq->settings);
    jw_end_array(w);
    put_text(w, "version", LEDGERMQ_VERSION);
    jw_put_u64(w, "startedAt", rq->console->started_wall_ms);
    put_whole(w, "residentBytes", figure_if(resident_bytes > 0, resident_bytes));
    jw_put_u64(w, "mirrorBytes", m->census.bytes);
    jw_put_u64(w, "mirrorMaxBytes", m->census.max_bytes);
    jw_put_u64(w, "historyBytes", m->history.bytes);
    jw_put_u64(w, "historyMaxBytes", m->history.max_bytes);
    put_polls(w, &m->fleet);
    jw_end_object(w);
}

void about_capabilities(struct api_request *rq)
{
    write_about(rq, reply_json(rq));
}

void about_support(struct api_request *rq)
{
    struct jw w = jw_of(reply_bytes(rq, "application/json", "ledgermq-support.json"));
    jw_object(&w);
    jw_put_u64(&w, "madeAt", clock_wall_ms());
    jw_key(&w, "overview");
    overview_write(rq, &w);
    jw_key(&w, "cluster");
    cluster_write(rq, &w);
    jw_key(&w, "failovers");
    cluster_write_terms(rq, &w);
    jw_key(&w, "capabilities");
    write_about(rq, &w);
    jw_key(&w, "topics");
    if (!listing_write(rq, &w, &topics_listing))
        return;
    jw_key(&w, "groups");
    if (listing_write(rq, &w, &groups_listing))
        jw_end_object(&w);
}
