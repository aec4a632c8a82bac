/* topic_moment.c - searches the archived log backwards for a topic's deletion, and forwards for its creation. */
#include "tools/mqrecover/topic_moment.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "broker/state/base/command.h"
#include "broker/state/catalogue/shard.h"
#include "common/base/clock.h"
#include "common/runtime/progress.h"
#include "dledger/archive/origins.h"
#include "proto/command.pb-c.h"
#include "tools/mqrecover/report.h"
#include "tools/mqrecover/salvage.h"

#define FOUND 1 /* It ends a walk over entries. */

struct moment_search {
    struct download *download;
    struct command_options *options;
    const char *dir;
    struct replay *replay;
    dl_index_t deletion; /* the last entry seen that may delete the topic, or 0 */
    bool is_merge;       /* That entry is a merge of the catalogue. */
    uint64_t deleted_ms;
};

static bool has_topic(const struct moment_search *s)
{
    return replay_has_topic(s->replay, s->options->topic);
}

static int open_state(const struct moment_search *s, struct err *err)
{
    struct progress progress = progress_of("replaying");
    replay_close(s->replay);
    int rc = dir_remove(s->dir, err);
    rc = rc != 0 ? rc : download_choose(s->download, err);
    rc = rc != 0 ? rc : download_state(s->download, s->dir, s->replay, progress_show, &progress, err);
    progress_end(&progress);
    return rc;
}

/* ---- the deletion ---- */

static bool names_deletion(const struct chunk_entry *entry, const char *topic, uint64_t *time_ms)
{
    Ledgermq__Command__TopicDelete *m = ledgermq__command__topic_delete__unpack(
        NULL, entry->head.len - DL_RECORD_HEAD, entry->record + DL_RECORD_HEAD);
    bool does = m && strcmp(m->name, topic) == 0;
    if (does)
        *time_ms = m->now_ms;
    ledgermq__command__topic_delete__free_unpacked(m, NULL);
    return does;
}

static bool has_tombstone(const struct shard *shard, struct topic_name name)
{
    char text[OBJECT_NAME_SIZE];
    struct record_span records =
        shard_field(shard, object_of(KIND_TOPIC, str_of(name.topic), text), STR(FIELD_DEFINITION));
    for (uint32_t i = 0; i < records.count; i++) {
        const struct catalogue_record *r = records.at[i];
        if (str_is(r->member, name.broker) && (!r->is_set || str_is(r->value, TOPIC_IS_REPLACED)))
            return true;
    }
    return false;
}

/* A broker group that has missed a deletion follows it when it merges another member's records. */
static bool merges_deletion(const struct chunk_entry *entry, struct topic_name name, uint64_t *time_ms)
{
    Ledgermq__Command__CatalogueMerge *m = ledgermq__command__catalogue_merge__unpack(
        NULL, entry->head.len - DL_RECORD_HEAD, entry->record + DL_RECORD_HEAD);
    struct rd in = m ? rd_of(m->shards.data, m->shards.len) : (struct rd){0};
    bool does = false;
    struct shard shard;
    uint32_t id;
    while (!does && rd_left(&in) > 0 && shard_decode(&in, &id, &shard, NULL) == 0) {
        does = has_tombstone(&shard, name);
        shard_release(&shard);
    }
    if (does)
        *time_ms = m->now_ms;
    ledgermq__command__catalogue_merge__free_unpacked(m, NULL);
    return does;
}

bool topic_moment_may_delete(const struct chunk_entry *entry, struct topic_name name, uint64_t *time_ms)
{
    if (entry->head.kind == CMD_TOPIC_DELETE)
        return names_deletion(entry, name.topic, time_ms);
    return entry->head.kind == CMD_CATALOGUE_MERGE && merges_deletion(entry, name, time_ms);
}

static int note_deletion(void *arg, const struct chunk_entry *entry, struct err *err)
{
    struct moment_search *s = arg;
    (void)err;
    struct topic_name name = {s->options->topic, download_broker_name(s->download)};
    if (entry->head.index > s->deletion && topic_moment_may_delete(entry, name, &s->deleted_ms)) {
        s->deletion = entry->head.index;
        s->is_merge = entry->head.kind == CMD_CATALOGUE_MERGE;
    }
    return 0;
}

/* A new leader's chunk may begin before its predecessor's last ones, and still have later entries. */
static int find_deletion(struct moment_search *s, const struct shipped_log *log, dl_index_t first,
                         dl_index_t last, struct err *err)
{
    int rc = 0;
    s->deletion = 0;
    for (uint32_t i = log->chunks.count; rc == 0 && i-- > 0;) {
        const struct chunk_name *chunk = rows_at(&log->chunks, i);
        first = MAX(first, s->deletion + 1);
        rc = shipped_log_read(log, MAX(first, chunk->first), MIN(last, chunk->last), note_deletion, s, err);
        if (rc == ERR_DAMAGED && s->options->force) /* It lies behind the moment, so it is reported later. */
            rc = 0;
    }
    return rc;
}

static int apply_one(void *arg, const struct chunk_entry *entry, struct err *err)
{
    return replay_entry(arg, entry, err);
}

/* The state stands just before s->deletion, and does so again if that entry deletes the topic. A repeated deletion has
 * found none, and a merge keeps one that may have newer messages. */
static int try_deletion(const struct moment_search *s, const struct shipped_log *log, bool *deletes,
                        struct err *err)
{
    uint32_t uid = replay_topic_uid(s->replay, s->options->topic);
    *deletes = has_topic(s);
    if (!*deletes || !s->is_merge)
        return 0;
    int rc = shipped_log_read(log, s->deletion, s->deletion, apply_one, s->replay, err);
    *deletes = replay_topic_uid(s->replay, s->options->topic) != uid;
    return rc == 0 && *deletes ? open_state(s, err) : rc;
}

static int open_before_deletion(struct moment_search *s, dl_index_t oldest, struct err *err)
{
    struct shipped_log log = *download_log(s->download);
    int rc = shipped_log_list(&log, FOLDER_LOG, &log.chunks, err);
    for (bool is_found = false; rc == 0 && !is_found;) {
        rc = find_deletion(s, &log, oldest + 1, s->options->until_entry, err);
        s->options->until_entry = s->deletion > 0 ? s->deletion - 1 : oldest;
        rc = rc != 0 ? rc : open_state(s, err);
        if (rc != 0 || s->deletion == 0 || replay_applied(s->replay) != s->deletion - 1)
            break;
        rc = try_deletion(s, &log, &is_found, err);
    }
    rows_release(&log.chunks);
    return rc;
}

/* Returns FOUND if that history deletes the topic up to the entry `last`, or if it cannot be read. */
static int search_earlier(const struct moment_search *s, const struct origin_row *row, dl_index_t last,
                          struct err *err)
{
    struct moment_search earlier = *s;
    struct shipped_log log = *download_log(s->download);
    log.origin = row->origin;
    log.branch = row->branch;
    int rc = shipped_log_list(&log, FOLDER_LOG, &log.chunks, err);
    rc = rc != 0 ? rc : find_deletion(&earlier, &log, 1, last, err);
    rows_release(&log.chunks);
    return rc == ERR_DAMAGED || rc == ERR_LOCKED || (rc == 0 && earlier.deletion > 0) ? FOUND : rc;
}

/* A young origin covers only a part of the restore window. What the topic has lost before must be copied first. */
static int check_earlier(const struct moment_search *s, const struct snapshot_name *oldest, struct err *err)
{
    const struct rows *earlier = download_earlier(s->download);
    bool has_expired = replay_has_expired(s->replay, s->options->topic);
    if (oldest->made_ms + download_window_ms(s->download) < clock_wall_ms())
        return 0;
    for (uint32_t i = 0; i < earlier->count; i++) {
        const struct origin_row *row = rows_at(earlier, i);
        int rc = has_expired ? FOUND : search_earlier(s, row, has_topic(s) ? oldest->index : UINT64_MAX, err);
        if (rc == FOUND)
            return err_set(err, ERR_INVALID,
                           "the topic may have lost messages before origin %016" PRIx64
                           " began. Copy those first, with --origin %016" PRIx64
                           ". For later ones, use --since-entry %" PRIu64 " instead",
                           download_log(s->download)->origin, row->origin, oldest->index);
        if (rc != 0)
            return rc;
    }
    return 0;
}

static int open_default(struct moment_search *s, struct err *err)
{
    const struct shipped_log *log = download_log(s->download);
    struct rows names;
    int rc = shipped_log_list(log, FOLDER_SNAPSHOTS, &names, err);
    struct snapshot_name oldest = {0};
    if (names.count > 0)
        oldest = *(const struct snapshot_name *)rows_at(&names, 0);
    rows_release(&names);
    rc = rc != 0 ? rc : open_before_deletion(s, oldest.index, err);
    rc = rc != 0 || s->deletion > 0 ? rc : check_earlier(s, &oldest, err);
    if (rc == 0 && s->deletion > 0)
        report_time("The topic was last deleted at", s->deleted_ms);
    else if (rc == 0)
        report_time("The archive has no deletion of the topic, and goes back to", oldest.made_ms);
    return rc;
}

/* ---- the creation ---- */

static int apply_until_created(void *arg, const struct chunk_entry *entry, struct err *err)
{
    const struct moment_search *s = arg;
    int rc = replay_entry(s->replay, entry, err);
    return rc == 0 && has_topic(s) ? FOUND : rc;
}

static int advance_to_creation(struct moment_search *s, struct err *err)
{
    const struct shipped_log *log = download_log(s->download);
    const struct chunk_name *newest = rows_last(&log->chunks);
    dl_index_t from = replay_applied(s->replay);
    int rc = shipped_log_read(log, from + 1, newest ? newest->last : 0, apply_until_created, s, err);
    if (rc != 0)
        return rc == FOUND ? 0 : rc;
    if (log->gap.code != 0)
        return err_set(err, log->gap.code, "%s", log->gap.text);
    return err_set(err, ERR_NOT_FOUND, "group %s has had no topic %s since entry %" PRIu64, log->group,
                   s->options->topic, from);
}

static int apply_if_creation(void *arg, const struct chunk_entry *entry, struct err *err)
{
    const struct moment_search *s = arg;
    (void)err;
    if (entry->head.kind != CMD_TOPIC_PUT || entry->head.index <= replay_applied(s->replay))
        return 0;
    Ledgermq__Command__TopicPut *m = ledgermq__command__topic_put__unpack(
        NULL, entry->head.len - DL_RECORD_HEAD, entry->record + DL_RECORD_HEAD);
    if (m && m->topic && strcmp(m->topic->name, s->options->topic) == 0)
        replay_out_of_turn(s->replay, entry);
    ledgermq__command__topic_put__free_unpacked(m, NULL);
    return has_topic(s) ? FOUND : 0;
}

static int open_later_snapshot(struct moment_search *s, struct err *err)
{
    const struct shipped_log *log = download_log(s->download);
    struct rows names;
    int rc = shipped_log_list(log, FOLDER_SNAPSHOTS, &names, err);
    s->options->until_ms = UINT64_MAX;
    for (uint32_t i = 0; rc == 0 && i < names.count && !has_topic(s); i++) {
        s->options->until_entry = ((const struct snapshot_name *)rows_at(&names, i))->index;
        rc = s->options->until_entry > replay_applied(s->replay) ? open_state(s, err) : 0;
    }
    rows_release(&names);
    return rc;
}

/* `err` names damage before the topic's creation. Its settings come from a later entry, or else from a snapshot. */
static int create_behind_damage(struct moment_search *s, struct err *passed, struct err *err)
{
    *passed = *err;
    struct salvage entries = {.log = download_log(s->download), .on_entry = apply_if_creation, .arg = s};
    int rc = salvage_read(&entries, 0, UINT64_MAX, err);
    if (rc != 0)
        return rc == FOUND ? 0 : rc;
    rc = open_later_snapshot(s, err);
    if (rc != 0 || has_topic(s))
        return rc;
    return err_set(err, ERR_DAMAGED, "the archive no longer has the settings of topic %s: %s",
                   s->options->topic, passed->text);
}

int topic_moment_open(struct download *d, struct command_options *options, const char *dir,
                      struct replay *replay, struct err *passed, struct err *err)
{
    struct moment_search s = {.download = d, .options = options, .dir = dir, .replay = replay};
    bool is_named = options->carries || options->until_ms != UINT64_MAX || options->until_entry != UINT64_MAX;
    int rc = is_named ? open_state(&s, err) : open_default(&s, err);
    if (rc != 0 || has_topic(&s))
        return rc;
    rc = advance_to_creation(&s, err);
    return rc == ERR_DAMAGED && options->force ? create_behind_damage(&s, passed, err) : rc;
}
