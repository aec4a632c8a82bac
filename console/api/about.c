/* about.c - see about.h. */
#include "console/api/about.h"

#include "admin/doctor/doctor.h"
#include "admin/support/bundle.h"
#include "admin/support/redact.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/diagnostics.h"
#include "common/model/model.h"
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

void about_model(struct api_request *rq)
{
    model_describe(reply_json(rq));
}

void about_doctor(struct api_request *rq)
{
    int64_t backup_hours = DOCTOR_BACKUP_HOURS;
    struct doctor_facts facts;
    struct err err;
    if (!request_number(rq, "backupHours", 1, DOCTOR_BACKUP_HOURS_MAX, &backup_hours))
        return;
    if (doctor_facts_collect(request_site(rq), NULL, &facts, &err) != 0) {
        reply_error(rq, &err);
        return;
    }
    struct doctor_report report = doctor_examine(&facts, backup_hours);
    doctor_report_write(&report, reply_json(rq));
    free(report.findings);
    doctor_facts_release(&facts);
}

/* ---- the support bundle ---- */

/* The loop begins it with what the console knows, and a worker adds what the servers say. */
struct draft {
    struct bld text;
    struct jw w;
};

static void free_draft(void *carried)
{
    struct draft *d = carried;
    bld_drop(&d->text);
    free(d);
}

static void reply_draft(struct api_request *rq, struct draft *d)
{
    jw_end_object(&d->w);
    *reply_bytes(rq, JSON_TYPE, BUNDLE_FILE_NAME) = d->text;
    d->text = bld_of(0);
}

/* Returns false if a parameter is wrong, and that is replied. */
static bool put_mirror(struct api_request *rq, struct jw *w)
{
    jw_key(w, "overview");
    overview_write(rq, w);
    jw_key(w, "cluster");
    cluster_write(rq, w);
    jw_key(w, "failovers");
    cluster_write_terms(rq, w);
    jw_key(w, "capabilities");
    write_about(rq, w);
    jw_key(w, "topics");
    if (!listing_write(rq, w, &topics_listing))
        return false;
    jw_key(w, "groups");
    return listing_write(rq, w, &groups_listing);
}

static void put_console(struct api_request *rq, struct jw *w)
{
    struct settings settings = *rq->settings;
    struct buf *properties = conf_properties(
        &(struct conf){.rows = settings_rows, .count = settings_row_count, .settings = &settings});
    struct bld diagnostics = diagnostics_make(health_print_metrics, rq->console);
    jw_put_object(w, "console");
    jw_key(w, "settings");
    redact_settings(w, buf_str(properties));
    bundle_put_diagnostics(w, buf_str(diagnostics.b));
    jw_end_object(w);
    bld_drop(&diagnostics);
    buf_unref(properties);
}

void about_support(struct api_request *rq)
{
    struct draft *d = rq->carried = mem_new(1, sizeof *d);
    rq->release = free_draft;
    d->text = bld_of(REPLY_MAX_BYTES);
    d->w = jw_of(&d->text);
    jw_object(&d->w);
    if (!put_mirror(rq, &d->w))
        return;
    if (rq->role == ROLE_ADMIN) {
        put_console(rq, &d->w);
        return;
    }
    jw_put_u64(&d->w, "madeAt", clock_wall_ms());
    reply_draft(rq, d);
}

void about_support_servers(struct api_request *rq)
{
    struct draft *d = rq->carried;
    struct bundle bundle = {.site = request_site(rq), .w = &d->w, .max_bytes = REPLY_MAX_BYTES / 4 * 3};
    struct err err;
    if (bundle_put_cluster(&bundle, &err) != 0) /* The console's own log tells why it has no nameserver. */
        jw_put_u64(&d->w, "madeAt", clock_wall_ms());
    reply_draft(rq, d);
}
