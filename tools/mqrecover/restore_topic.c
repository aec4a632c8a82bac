/*
 * restore_topic.c - mqrecover restore-topic: sends a running cluster those messages of one topic that it lacks and that
 * one group's archive has.
 *
 *   1. The group's state of an earlier moment is made in a scratch directory (topic_moment.h).
 *   2. The topic is created if it is gone (topic_target.h). From then on, none of its timers is dropped.
 *   3. The archive catches up with the group. Only then is the live topic read, so it has all that the archive has,
 *      except what it has lost.
 *   4. The archive's messages (topic_source.h) are offered to the live topic (admin/messages/refill.h).
 *
 * It writes neither to the archive nor to a replica's store, and keeps nothing between two runs.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "admin/messages/refill.h"
#include "admin/messages/waiting.h"
#include "broker/pipeline/replica/retirement.h"
#include "broker/state/archive/archive.h"
#include "broker/state/static/static.h"
#include "common/base/clock.h"
#include "common/base/escape.h"
#include "common/base/mem.h"
#include "common/protocol/topic_config.h"
#include "tools/mqrecover/scratch.h"
#include "tools/mqrecover/topic_moment.h"
#include "tools/mqrecover/topic_source.h"
#include "tools/mqrecover/topic_target.h"

#define BACKUP_WAIT_MS  60000u /* The archive has this much more than archiveBackupIntervalMs to catch up. */
#define BACKUP_POLL_MS  100u
#define REPORT_EVERY_MS 10000u

struct topic_restore {
    const struct settings *settings;
    struct command_options options;
    const char *scratch; /* It is private, because the state has the users' secrets. */
    struct live_cluster cluster;
    uint64_t live_origin; /* It is 0 if the group does not run. */
    struct download *download;
    struct replay replay;
    struct refill *refill;
    bool *is_leaving; /* With --carry, for each queue. */
    uint32_t queue_count;
    /* The messages that must wait for an earlier piece of their logical queue, and one such piece. */
    bool is_held[STATIC_QUEUES_MAX];
    uint64_t held;
    struct static_piece awaited;
    /* For each logical queue of a deleted static topic, a group whose piece its dropped messages must wait for. */
    struct static_piece *missing;
    uint64_t given_up;
    bool has_later_losses;
    uint64_t damaged; /* the parts of the archive that --force has passed over */
    uint64_t report_ms;
};

static const struct topic *topic_of(const struct topic_restore *r)
{
    return state_topic(r->replay.state, str_of(r->options.topic));
}

static bool keeps_name(const struct topic_restore *r)
{
    return strcmp(r->options.topic, r->options.to) == 0;
}

/* ---- the archive ---- */

static int on_damage(void *arg, struct err *err)
{
    struct topic_restore *r = arg;
    if (!r->options.force)
        return err_set(err, ERR_DAMAGED, "%s. To go on without it, add --force", err->text);
    escape_printf("Passed over: %s.\n", err->text);
    r->damaged++;
    return 0;
}

static bool has_source_ended(const struct topic_restore *r)
{
    return download_log(r->download)->origin != r->live_origin;
}

static int find_last_entry(const struct topic_restore *r, dl_index_t *last, struct err *err)
{
    const struct shipped_log *log = download_log(r->download);
    struct rows chunks;
    int rc = shipped_log_list(log, FOLDER_LOG, &chunks, err);
    *last = 0;
    for (uint32_t i = 0; i < chunks.count; i++) {
        const struct chunk_name *chunk = rows_at(&chunks, i);
        if (chunk->first <= MAX(*last, chunk->confirmed) + 1 || i == 0) /* Uploads may overtake each other. */
            *last = MAX(*last, chunk->last);
    }
    rows_release(&chunks);
    if (rc != 0 || !has_source_ended(r))
        return rc;
    struct rows snapshots; /* Only they can show that the last chunks are lost. */
    rc = shipped_log_list(log, FOLDER_SNAPSHOTS, &snapshots, err);
    const struct snapshot_name *newest = rows_last(&snapshots);
    *last = newest ? MAX(*last, newest->index) : *last;
    rows_release(&snapshots);
    return rc;
}

/* Waits until the archive has all that the group has committed, and sets the archive's last entry. */
static int await_backup(const struct topic_restore *r, dl_index_t *last, struct err *err)
{
    struct group_status status = {0};
    int rc = has_source_ended(r) ? 0 : live_cluster_status(&r->cluster, r->cluster.own, &status, err);
    uint64_t end_ms = clock_mono_ms() + BACKUP_WAIT_MS + (uint64_t)r->settings->archive.backup_interval_ms;
    while (rc == 0 && (rc = find_last_entry(r, last, err)) == 0 && *last < status.committed) {
        if (clock_mono_ms() >= end_ms)
            return err_set(err, ERR_TIMEOUT,
                           "the archive ends with entry %" PRIu64 " and the group with %" PRIu64
                           ": mqadmin doctor says why the backup is behind",
                           *last, status.committed);
        asker_pause(r->cluster.site.asker, BACKUP_POLL_MS);
    }
    return rc;
}

static int open_source(struct topic_restore *r, const struct stopped_store *t, struct err *err)
{
    if (!r->cluster.own && r->options.carries)
        return err_set(err, ERR_NOT_FOUND, "--carry: no nameserver knows a running broker group named %s",
                       r->settings->broker_name);
    char dir[FILES_PATH_MAX];
    path_join(dir, r->scratch, "snapshot");
    int rc = r->cluster.own ? live_cluster_origin(&r->cluster, &r->live_origin, err) : 0;
    r->options.origin = r->options.origin != 0 ? r->options.origin : r->live_origin;
    rc = rc != 0 ? rc : download_connect(t, &r->options, &r->download, err);
    rc = rc != 0 ? rc : await_backup(r, &(dl_index_t){0}, err);
    if (rc != 0)
        return rc;
    struct err passed = {0};
    rc = topic_moment_open(r->download, &r->options, dir, &r->replay, &passed, err);
    if (rc == ERR_DAMAGED && !r->options.force)
        return on_damage(r, err);
    rc = rc != 0 || passed.code == 0 ? rc : on_damage(r, &passed);
    if (rc != 0)
        return rc;
    if (!archive_takes_topic(topic_of(r)))
        return err_set(err, ERR_INVALID, "topic %s is for the broker's own use", r->options.topic);
    escape_printf("The source is topic %s of %s, with all that it has held since entry %" PRIu64
                  " of origin %016" PRIx64 ".\n",
                  r->options.topic, r->settings->broker_name, state_applied(r->replay.state),
                  download_log(r->download)->origin);
    return 0;
}

/* ---- carrying ---- */

static bool is_group_closed(const struct topic_restore *r)
{
    return retirement_is_closed(retirement_read(r->replay.state).phase);
}

static int choose_leaving(struct topic_restore *r, struct err *err)
{
    const struct topic *t = topic_of(r);
    bool is_closed = is_group_closed(r) || !(t->perm & PERM_WRITE);
    r->queue_count = topic_queues(t);
    r->is_leaving = mem_new(r->queue_count, sizeof *r->is_leaving);
    for (uint32_t id = 0; id < r->queue_count; id++)
        r->is_leaving[id] = is_closed || id >= t->write_queues;
    if (memchr(r->is_leaving, true, r->queue_count))
        return 0;
    return err_set(
        err, ERR_INVALID,
        "--carry: topic %s still takes sends on %s. First run retireGroup --keep, or lower its write queues",
        t->name, r->settings->broker_name);
}

/* A producer with an old route, or a timer, can still reach such a queue. */
static int check_nothing_arrived(const struct topic_restore *r, struct err *err)
{
    int rc = 0;
    for (uint32_t id = 0; rc == 0 && id < r->queue_count; id++) {
        uint64_t min, max;
        int64_t end = 0;
        if (!r->is_leaving[id] ||
            state_queue_bounds(r->replay.state, str_of(r->options.topic), id, &min, &max) != 0)
            continue;
        rc = live_cluster_queue_end(&r->cluster, r->options.topic, id, &end, err);
        if (rc == 0 && (uint64_t)end > max)
            return err_set(err, ERR_AGAIN, "queue %u has got new messages meanwhile: run the command again",
                           id);
    }
    return rc;
}

/* ---- messages ---- */

/* A compacted topic needs no order between groups, because older values are left out. */
static bool needs_order(const struct topic_restore *r, const struct topic *t)
{
    return t && t->static_topic && !t->is_compacted && !r->options.carries && !r->options.force;
}

/* Returns a piece on another group that has yet to be restored, before `end` unless that is NULL. This group does not
 * know where another's open piece ends, so only the operator can say that it is back.
 * A piece that is gone counts too: its group may have deleted the topic before this one did, which looks the same as
 * expiry. A chain forgets such pieces at its start, so those are the operator's to vouch for as well. */
static const struct static_piece *find_missing(const struct topic_restore *r, const struct static_queue *q,
                                               const struct static_piece *end)
{
    static const struct static_piece forgotten = {.broker = "?", .is_placeholder = true};
    bool has_forgotten = q->count > 0 && q->pieces[0].generation > 0;
    for (uint32_t i = 0; i < q->count && &q->pieces[i] != end; i++) {
        const struct static_piece *p = &q->pieces[i];
        has_forgotten |= p->is_placeholder;
        if (p->is_local || p->is_placeholder || p->length == 0)
            continue;
        if (p->length > 0 ? !refill_holds(r->refill, p->broker, p->queue_id, p->length - 1)
                          : !r->options.others_restored)
            return p;
    }
    return has_forgotten && !r->options.others_restored ? &forgotten : NULL;
}

/* What is dropped from now on would have followed all pieces of its queue. */
static void on_deletion(void *arg, const struct topic *t)
{
    struct topic_restore *r = arg;
    if (!needs_order(r, t))
        return;
    free(r->missing);
    r->missing = mem_new(STATIC_QUEUES_MAX, sizeof *r->missing);
    for (uint32_t id = 0; id < t->static_topic->mapping.queue_count; id++) {
        const struct static_piece *p = find_missing(r, &t->static_topic->mapping.queues[id], NULL);
        if (p)
            r->missing[id] = *p;
    }
}

/* A logical queue may have earlier messages on other groups, whose archives must be restored first. */
static bool must_hold(struct topic_restore *r, const struct source_message *m)
{
    const struct topic *t = topic_of(r);
    const struct static_piece *p = NULL;
    if (m->queue_id >= STATIC_QUEUES_MAX)
        return false;
    if (r->is_held[m->queue_id])
        return true;
    if (m->stored.queue_id >= 0 && needs_order(r, t))
        p = find_missing(r, &t->static_topic->mapping.queues[m->queue_id],
                         t->static_topic->slots[m->stored.queue_id].piece);
    else if (r->missing && r->missing[m->queue_id].broker[0])
        p = &r->missing[m->queue_id];
    if (!p || refill_has(r->refill, &m->stored, m->queue_id))
        return false;
    r->is_held[m->queue_id] = true;
    if (r->held == 0 || !p->is_placeholder) /* A group's name helps the operator more. */
        r->awaited = *p;
    return true;
}

static void print_counts(const struct topic_restore *r, FILE *to)
{
    struct refill_counts counts = refill_counts(r->refill);
    fprintf(to,
            "Messages %s: %" PRIu64 ". There already: %" PRIu64 ". Left out for a newer value: %" PRIu64
            ".\n",
            r->options.confirmed ? "copied" : "to copy", counts.copied, counts.present, counts.superseded);
}

static int offer(void *arg, const struct source_message *m, struct err *err)
{
    struct topic_restore *r = arg;
    if (clock_mono_ms() >= r->report_ms) {
        print_counts(r, stderr);
        r->report_ms = clock_mono_ms() + REPORT_EVERY_MS;
    }
    if (must_hold(r, m)) {
        r->held++;
        return 0;
    }
    return m->is_waiting ? refill_offer_waiting(r->refill, &m->stored, m->queue_id, m->due_ms, err)
                         : refill_offer(r->refill, &m->stored, m->queue_id, err);
}

static void print_doubt(const char *topic, struct str key)
{
    escape_printf("Held back: a value of key %.*s in topic %s.\n", (int)key.len, key.p, topic);
}

static int check_no_doubt(const struct topic_restore *r, struct err *err)
{
    uint64_t count = refill_counts(r->refill).in_doubt;
    if (count == 0)
        return 0;
    return err_set(
        err, ERR_AGAIN,
        "%" PRIu64 " values are held back: their keys have values of other broker groups, and only store "
        "times tell which is newer. Discard nothing yet. If the groups' clocks agreed, add --trust-clocks",
        count);
}

static int open_target(struct topic_restore *r, dl_index_t *last, struct err *err)
{
    struct topic_target target = {.cluster = &r->cluster,
                                  .name = r->options.to,
                                  .model = topic_of(r),
                                  .may_create = r->cluster.own && !is_group_closed(r),
                                  .must_keep = r->options.carries,
                                  .confirmed = r->options.confirmed};
    struct refill_options refill = {.site = r->cluster.site,
                                    .topic = r->options.to,
                                    .broker = r->settings->broker_name,
                                    .scratch_dir = r->scratch,
                                    .is_leaving = r->is_leaving,
                                    .leaving_count = keeps_name(r) ? r->queue_count : 0,
                                    .is_static = topic_of(r)->static_topic != NULL,
                                    .spans_histories = r->cluster.own && has_source_ended(r),
                                    .sends = r->options.confirmed,
                                    .on_doubt = r->options.trusts_clocks ? NULL : print_doubt};
    int rc = topic_target_prepare(&target, &refill.is_absent, err);
    rc = rc != 0 ? rc : await_backup(r, last, err);
    rc = rc != 0 ? rc : download_list_log(r->download, err);
    rc = rc != 0 ? rc : refill_open(&refill, &r->refill, err);
    for (uint32_t i = 0; rc == 0 && has_source_ended(r) && i < r->cluster.groups->broker_count; i++)
        rc = waiting_list(r->cluster.site, &r->cluster.groups->brokers[i], r->options.to, refill_note_waiting,
                          r->refill, err);
    return rc != 0 ? rc : refill_read_topic(r->refill, err);
}

static int copy_messages(struct topic_restore *r, dl_index_t last, struct err *err)
{
    struct topic_source source = {.log = download_log(r->download),
                                  .replay = &r->replay,
                                  .topic = r->options.topic,
                                  .is_wanted = r->is_leaving,
                                  .wanted_count = r->queue_count,
                                  .has_ended = has_source_ended(r),
                                  .scratch_dir = r->scratch,
                                  .given_up = &r->given_up,
                                  .has_later_losses = &r->has_later_losses,
                                  .broker = r->settings->broker_name,
                                  .on_deletion = on_deletion,
                                  .visit = offer,
                                  .on_damage = on_damage,
                                  .arg = r};
    r->report_ms = clock_mono_ms() + REPORT_EVERY_MS;
    int rc = topic_source_read(&source, last, err);
    struct err why; /* What lies before a damaged part of the archive is sent too. */
    if ((rc == 0 || rc == ERR_DAMAGED) && refill_flush(r->refill, &why) != 0)
        rc = err_set(err, why.code, "%s", why.text);
    print_counts(r, stdout);
    if (refill_counts(r->refill).waiting > 0)
        printf("Copies that wait for their time or a decision: %" PRIu64 ".\n",
               refill_counts(r->refill).waiting);
    if (r->given_up > 0)
        printf("Transactions that were given up without a commit, and are not copied: %" PRIu64
               ". See " TOPIC_GIVEN_UP ".\n",
               r->given_up);
    if (rc == 0 && r->damaged > 0)
        return err_set(err, ERR_DAMAGED,
                       "the topic may lack messages. Damaged parts of the archive: %" PRIu64, r->damaged);
    if (rc != 0 || r->held == 0)
        return rc;
    if (r->awaited.is_placeholder)
        return err_set(
            err, ERR_AGAIN,
            "%" PRIu64
            " messages may follow others that have expired or were deleted first. Restore the broker "
            "groups that had their queue earlier, and then run the command here with --others-done",
            r->held);
    return err_set(err, ERR_AGAIN,
                   "%" PRIu64
                   " messages follow others that broker group %s had. Run the command with that group's "
                   "settings, and then here again%s; if those are gone for good, add --force",
                   r->held, r->awaited.broker, r->awaited.length < 0 ? " with --others-done" : "");
}

static int count_waiting(void *count, const char *group, const struct json *message, struct err *err)
{
    (void)group;
    (void)message;
    (void)err;
    ++*(uint64_t *)count;
    return 0;
}

/* Timers and transactions outlast a deletion, and are delivered to whichever topic has their topic's name. */
static int report_waiting(const struct topic_restore *r, struct err *err)
{
    uint64_t count = 0;
    int rc = r->cluster.own
                 ? waiting_list(r->cluster.site, r->cluster.own, r->options.topic, count_waiting, &count, err)
                 : 0;
    if (rc != 0 || count == 0)
        return rc;
    if (!keeps_name(r) && !topic_of(r))
        return err_set(err, ERR_AGAIN,
                       "%" PRIu64
                       " timers and transactions still wait for topic %s: create it to receive them",
                       count, r->options.topic);
    if (r->options.confirmed && !topic_of(r)) /* A static topic comes back on one group only. */
        return err_set(err, ERR_AGAIN,
                       "%" PRIu64
                       " timers and transactions still wait on %s, which lacks the topic and would "
                       "drop them. Give it a queue, or wait until they are due; then run the command again",
                       count, r->settings->broker_name);
    escape_printf("%" PRIu64 " timers and transactions still wait, and will be delivered to %s.\n", count,
                  r->options.topic);
    return 0;
}

static int run(struct topic_restore *r, const struct stopped_store *t, struct err *err)
{
    dl_index_t last = 0;
    int rc = live_cluster_open(&r->cluster, r->settings, &r->options, err);
    rc = rc != 0 ? rc : open_source(r, t, err);
    rc = rc != 0 || !r->options.carries ? rc : choose_leaving(r, err);
    rc = rc != 0 ? rc : open_target(r, &last, err);
    rc = rc != 0 ? rc : copy_messages(r, last, err);
    rc = rc != 0 ? rc : check_no_doubt(r, err);
    rc = rc != 0 ? rc : report_waiting(r, err);
    rc = rc != 0 ? rc : check_nothing_arrived(r, err);
    if (rc != 0)
        return rc;
    if (refill_counts(r->refill).copied > 0)
        puts("Consumer groups get the copies as new messages, even if they have consumed the originals.");
    if (!r->options.carries && r->cluster.groups->broker_count > 1)
        puts("If the topic lay on other broker groups too, run the command with the settings of each.");
    if (r->has_later_losses)
        puts("This was an earlier topic of that name. A later one has lost messages too, which are not "
             "included: "
             "to restore those, give --since a time at which that one existed.");
    else if (r->options.confirmed)
        puts("Done.");
    return 0;
}

static int check_options(const struct topic_restore *r, struct err *err)
{
    if (!topic_name_ok(str_of(r->options.topic)) || !topic_name_ok(str_of(r->options.to)))
        return err_set(err, ERR_INVALID, "--topic, --to: %s", TOPIC_NAME_RULE);
    if (str_starts(str_of(r->options.to), RETRY_PREFIX))
        return err_set(err, ERR_INVALID, "a retry topic takes no copies: name another topic with --to");
    if (!settings_archives(r->settings))
        return err_set(err, ERR_INVALID, "archiveUrl is not set, and only an archive can give a topic back");
    return 0;
}

int command_restore_topic(struct stopped_store *t, const struct command_options *options, struct err *err)
{
    struct topic_restore r = {.settings = t->settings, .options = *options};
    r.options.from = t->settings->archive.url;
    r.options.to = options->to ? options->to : options->topic;
    t->group = t->settings->group ? t->settings->group : t->settings->broker_name;
    int rc = check_options(&r, err);
    rc = rc != 0 ? rc : scratch_make(options->scratch, t->settings->store_dir, &r.scratch, err);
    if (rc != 0)
        return rc;
    rc = run(&r, t, err);
    refill_close(r.refill);
    replay_close(&r.replay);
    download_close(r.download);
    live_cluster_close(&r.cluster);
    free(r.is_leaving);
    free(r.missing);
    struct err why;
    if (dir_remove(r.scratch, &why) != 0)
        escape_fprintf(stderr, "mqrecover: %s\n", why.text);
    return rc;
}
