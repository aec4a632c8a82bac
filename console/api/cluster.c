/* cluster.c - see cluster.h. */
#include "console/api/cluster.h"

#include "admin/owed.h"
#include "common/base/cut.h"
#include "common/base/mem.h"
#include "console/api/known.h"

#define DAMAGE_TEXT_SIZE 160u

/* ---- now ---- */

static void put_log(struct jw *w, const struct replica *r)
{
    const struct replica_status *log = &r->says->log;
    put_truth(w, "joined", figure_if(log->term >= 0, log->joined));
    put_whole(w, "term", figure_count(log->term));
    put_whole(w, "ledgerBeginIndex", figure_count(log->begin));
    put_whole(w, "ledgerEndIndex", figure_count(log->end));
    put_whole(w, "persistedIndex", r->persisted);
    put_whole(w, "committedIndex", figure_count(log->committed));
    put_whole(w, "appliedIndex", figure_count(log->applied));
    put_whole(w, "checkpointedIndex", figure_count(log->checkpointed));
    put_whole(w, "logBytes", figure_count(log->log_bytes));
    put_whole(w, "diskUsedBytes", figure_count(log->disk_used));
    put_whole(w, "diskFreeBytes", figure_count(log->disk_free));
    char damaged[DAMAGE_TEXT_SIZE];
    snprintf(damaged, sizeof damaged, "%.*s", (int)log->damaged.len,
             log->damaged.len > 0 ? log->damaged.p : "");
    put_text(w, "damaged", damaged);
}

static void write_replica(struct jw *w, const struct replica *r)
{
    jw_object(w);
    jw_put_cstr(w, "id", r->id);
    put_text(w, "address", r->poll ? r->poll->address : NULL);
    put_text(w, "role", r->role);
    put_text(w, "zone", r->zone);
    jw_put_bool(w, "up", !r->why);
    put_text(w, "why", r->why);
    put_whole(w, "answeredAt", figure_time(r->poll ? r->poll->answered_ms : 0));
    jw_put_bool(w, "inStep", r->in_step);
    put_text(w, "version", r->says->info.version[0] ? r->says->info.version : r->says->info.rocketmq_version);
    put_text(w, FIELD_CLUSTER_ID, r->says->info.cluster_id);
    put_whole(w, "startedAt", figure_count(r->says->info.started_ms));
    put_log(w, r);
    put_whole(w, "behind", r->behind);
    put_whole(w, "lagMillis", r->lag_ms);
    put_whole(w, "lagBytes", r->lag_bytes);
    put_whole(w, "catchesUpInMillis", r->catches_up_ms);
    put_whole(w, "silentMillis", r->silent_ms);
    put_whole(w, "inflightEntries", r->in_flight);
    put_fraction(w, "fsyncP99Millis", latency_p99_ms(&r->says->fsyncs));
    put_whole(w, "fullInMillis", node_full_in_ms(r->says));
    jw_end_object(w);
}

static double elected_at(const struct terms *all, double number)
{
    for (const struct term *t = all->at; t < all->at + all->count; t++)
        if (t->number == number)
            return t->elected_ms;
    return UNKNOWN;
}

static void put_archive(struct jw *w, const struct runtime_info *info)
{
    put_whole(w, "archiveBytes", figure_count(info->archive_bytes));
    put_whole(w, "archiveObjects", figure_count(info->archive_objects));
    put_whole(w, "archiveWaitingBytes", figure_count(info->archive_waiting_bytes));
    put_whole(w, "archiveBackupAgeMillis", figure_count(info->archive_backup_age_ms));
    put_whole(w, "archiveRequests", figure_count(info->archive_requests));
    put_whole(w, "archiveRequestFailures", figure_count(info->archive_request_failures));
    put_whole(w, "archiveCacheHits", figure_count(info->archive_cache_hits));
    put_whole(w, "archiveCacheMisses", figure_count(info->archive_cache_misses));
    jw_put_array(w, "archiveLargestTopics");
    for (struct str list = info->archive_largest_topics; list.len > 0;) {
        struct str row = str_cut(&list, ';'), topic = str_cut(&row, ',');
        int64_t bytes;
        jw_object(w);
        jw_put_str(w, "topic", topic);
        jw_put_i64(w, "bytes", str_to_i64(row, &bytes) ? bytes : 0);
        jw_end_object(w);
    }
    jw_end_array(w);
}

static void put_owed(struct jw *w, const char *broker, const struct runtime_info *info)
{
    put_whole(w, "owedBytes", figure_count(info->owed_bytes));
    put_whole(w, "owedLimitBytes", info->owed_limit_bytes > 0 ? (double)info->owed_limit_bytes : UNKNOWN);
    put_whole(w, "owedFullTime", info->owed_full_ms > 0 ? (double)info->owed_full_ms : UNKNOWN);
    jw_put_array(w, "owedHolders");
    struct holder holder;
    for (struct str list = info->owed_holders; owed_next_holder(&list, &holder);) {
        char command[HOLDER_COMMAND_SIZE];
        jw_object(w);
        jw_put_cstr(w, "kind", holder_kind_name(holder.kind));
        if (holder.group.len > 0)
            jw_put_str(w, "group", holder.group);
        else
            put_text(w, "group", NULL);
        jw_put_str(w, "topic", holder.topic);
        jw_put_i64(w, "messages", holder.messages);
        jw_put_i64(w, "bytes", holder.bytes);
        jw_put_cstr(w, "command",
                    holder_format_command(holder.kind, holder.group, holder.topic, str_of(broker), command));
        jw_end_object(w);
    }
    jw_end_array(w);
}

static void write_broker(struct jw *w, const struct broker *b)
{
    static const char *const states[] = {"fine", "degraded", "noSpare", "noLeader", "down"};
    struct health h;
    broker_health(b, &h);
    const struct node *leader = h.leader ? h.leader->says : node_unknown();
    jw_object(w);
    jw_put_cstr(w, "name", b->name);
    jw_put_cstr(w, "cluster", b->cluster);
    put_text(w, "state", states[h.state]);
    jw_put_bool(w, "raft", h.raft);
    put_text(w, "leader", h.leader ? h.leader->id : NULL);
    put_whole(w, "term", figure_count(leader->log.term));
    put_whole(w, "leadsSince", elected_at(&b->terms, figure_count(leader->log.term)));
    put_whole(w, "voters", h.voters);
    put_whole(w, "inStep", h.in_step);
    put_whole(w, "spare", h.spare);
    put_truth(w, "writable", b->writable);
    put_fraction(w, "entriesRate", leader->entries_rate);
    put_fraction(w, "inRate", h.in_rate);
    put_fraction(w, "outRate", h.out_rate);
    put_fraction(w, "sendP99Millis", h.send_p99_ms);
    put_fraction(w, "fsyncP99Millis", h.fsync_p99_ms);
    put_whole(w, "diskFreeBytes", h.disk_free);
    put_whole(w, "fullInMillis", h.full_in_ms);
    put_whole(w, "clients", figure_count(leader->log.clients));
    put_archive(w, &leader->info);
    put_owed(w, b->name, &leader->info);
    jw_put_array(w, "replicas");
    for (uint32_t i = 0; i < h.count; i++)
        write_replica(w, &h.replicas[i]);
    jw_end_array(w);
    jw_end_object(w);
}

static void write_nameserver(struct jw *w, const struct nameserver *ns)
{
    jw_object(w);
    put_text(w, "address", ns->poll.address);
    jw_put_bool(w, "up", poll_is_up(&ns->poll));
    put_text(w, "why", ns->poll.why);
    put_whole(w, "answeredAt", figure_time(ns->poll.answered_ms));
    put_whole(w, "brokers", figure_if(poll_is_up(&ns->poll), ns->brokers));
    jw_end_object(w);
}

void cluster_write(struct api_request *rq, struct jw *w)
{
    const struct fleet *f = &known_mirror(rq)->fleet;
    jw_object(w);
    jw_put_array(w, "brokers");
    for (uint32_t i = 0; i < f->broker_count; i++)
        write_broker(w, f->brokers[i]);
    jw_end_array(w);
    jw_put_array(w, "nameservers");
    for (uint32_t i = 0; i < f->nameserver_count; i++)
        write_nameserver(w, f->nameservers[i]);
    jw_end_array(w);
    jw_end_object(w);
}

void cluster_get(struct api_request *rq)
{
    cluster_write(rq, reply_json(rq));
}

void cluster_replicas(struct api_request *rq)
{
    const struct broker *b = known_broker(rq);
    if (b)
        write_broker(reply_json(rq), b);
}

/* ---- the past ---- */

struct term_of {
    const struct broker *broker;
    const struct term *term;
};

static void write_term(struct jw *w, const struct broker *b, const struct term *t)
{
    bool is_last = t == &b->terms.at[b->terms.count - 1];
    /* A follower that has lost touch says that the term has ended, while its leader serves the others. */
    double ended_ms = !is_last           ? figure_min(t->ended_ms, t[1].elected_ms)
                      : broker_leader(b) ? UNKNOWN
                                         : figure_max(t->ended_ms, figure_time(b->feed.poll.answered_ms));
    jw_object(w);
    put_text(w, "broker", b->name);
    put_whole(w, "term", t->number);
    jw_put_cstr(w, "leader", t->leader);
    put_whole(w, "electedAt", t->elected_ms);
    put_whole(w, "servingAt", t->serving_ms);
    put_whole(w, "endedAt", ended_ms);
    put_text(w, "previous", t > b->terms.at ? t[-1].leader : NULL);
    put_text(w, "cause", t->cause);
    put_whole(w, "gapMillis", t->gap_ms);
    put_whole(w, "parked", term_total(t, t->parked));
    put_whole(w, "refused", term_total(t, t->refused));
    jw_end_object(w);
}

static int newest_first(const void *a, const void *b)
{
    double x = ((const struct term_of *)a)->term->elected_ms,
           y = ((const struct term_of *)b)->term->elected_ms;
    return (x < y) - (x > y);
}

void cluster_put_terms(struct api_request *rq, struct jw *w, const char *key, struct which_terms which)
{
    const struct fleet *f = &known_mirror(rq)->fleet;
    struct term_of *rows = mem_new(f->broker_count * TERMS_MAX, sizeof *rows);
    uint32_t count = 0;
    for (uint32_t i = 0; i < f->broker_count; i++) {
        const struct terms *all = &f->brokers[i]->terms;
        for (const struct term *t = all->at + which.failovers; t < all->at + all->count; t++)
            if (t->elected_ms >= which.from_ms && t->elected_ms <= which.to_ms)
                rows[count++] = (struct term_of){f->brokers[i], t};
    }
    qsort(rows, count, sizeof *rows, newest_first);
    jw_put_array(w, key);
    for (uint32_t i = 0; i < count && i < which.max; i++)
        write_term(w, rows[i].broker, rows[i].term);
    jw_end_array(w);
    free(rows);
}

void cluster_write_terms(struct api_request *rq, struct jw *w)
{
    jw_object(w);
    cluster_put_terms(rq, w, "rows", (struct which_terms){false, 0, FIGURE_MAX, UINT32_MAX});
    jw_end_object(w);
}

void cluster_failovers(struct api_request *rq)
{
    cluster_write_terms(rq, reply_json(rq));
}
