/* download.c - see download.h. */
#include "tools/mqrecover/download.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "broker/storage/archive/archive.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "dledger/archive/base.h"
#include "dledger/archive/origins.h"
#include "dledger/core/epoch.h"
#include "tools/mqrecover/copies.h"
#include "tools/mqrecover/report.h"
#include "tools/mqrecover/segment_writer.h"

#define STOP 1 /* It ends a walk over entries. */

struct download {
    const struct stopped_store *target;
    const struct command_options *options;
    struct object_store *store;
    struct rows earlier; /* of struct origin_row */
    struct inherited_snapshot inherited;
    struct base base;
    struct shipped_log log;
    struct snapshot backup;
};

static bool passes_damage(const struct download *d)
{
    return d->options->topic && d->options->force;
}

/* ---- the origin ---- */

static int refuse_choice(const struct rows *origins, const char *why, struct err *err)
{
    for (uint32_t i = 0; i < origins->count; i++) {
        const struct origin_row *row = rows_at(origins, i);
        char oldest[CLOCK_TEXT_SIZE], newest[CLOCK_TEXT_SIZE];
        if (row->oldest_ms == 0)
            continue;
        clock_text(row->oldest_ms, oldest);
        clock_text(row->newest_ms, newest);
        printf("Origin %016" PRIx64 " can restore %s to %s", origin_row_id(row), oldest, newest);
        if (row->branch != 0)
            printf(", and is one of several writers in the folder %016" PRIx64, row->origin);
        if (row->parent != 0)
            printf(", and continues %016" PRIx64, row->parent);
        puts(".");
    }
    return err_set(err, ERR_INVALID, "%s: choose one of those above with --origin", why);
}

/* Sets *found if an ancestor's snapshot can restore this origin. restore-topic needs the origin's own snapshots. */
static int inherit(const struct download *d, const struct rows *origins, uint64_t origin,
                   struct inherited_snapshot *found, struct err *err)
{
    int rc = d->options->topic
                 ? 0
                 : origins_find_inherited(d->log.vault, d->log.group, origins, origin, found, err);
    if (rc != 0)
        return rc;
    if (found->origin != 0)
        printf("Origin %016" PRIx64 " has no snapshot of its own, and can be restored with one of %016" PRIx64
               ".\n",
               origin, found->origin);
    else if (origin == d->options->origin)
        return err_set(err, ERR_NOT_FOUND,
                       "origin %016" PRIx64
                       " has no snapshot. If its group runs, try again when the backup has caught up",
                       origin);
    else
        printf("Origin %016" PRIx64 " has no snapshot, so what was stored under it cannot be restored.\n",
               origin);
    return 0;
}

/* A history that cannot be restored is a candidate too, so that another one is not taken in its place. */
static int find_candidates(struct download *d, const struct rows *origins, struct rows *candidates,
                           struct err *err)
{
    uint64_t wanted = d->options->origin;
    bool names_branch = false;
    for (uint32_t i = 0; wanted != 0 && i < origins->count; i++)
        names_branch |= ((const struct origin_row *)rows_at(origins, i))->branch == wanted;
    for (uint32_t i = 0; i < origins->count; i++) {
        const struct origin_row *row = rows_at(origins, i);
        struct inherited_snapshot inherited = {0};
        int rc = row->oldest_ms == 0 ? inherit(d, origins, row->origin, &inherited, err) : 0;
        if (rc != 0)
            return rc;
        if (wanted != 0 ? (names_branch ? row->branch : row->origin) != wanted
                        : row->is_adopted || row->is_abandoned)
            continue;
        rows_add(candidates, row);
        d->inherited = inherited;
    }
    return 0;
}

/* Notes the histories of the ancestors that still have snapshots, the nearest first. */
static void note_earlier(struct download *d, const struct rows *origins, uint64_t origin)
{
    for (uint32_t depth = 0; origin != 0 && depth < ARCHIVE_ANCESTORS_MAX; depth++) {
        uint64_t next = 0;
        for (uint32_t i = 0; i < origins->count; i++) {
            const struct origin_row *row = rows_at(origins, i);
            if (row->origin != origin || row->oldest_ms == 0)
                continue;
            rows_add(&d->earlier, row);
            next = row->earlier;
        }
        origin = next;
    }
}

static int choose_origin(struct download *d, const struct rows *origins, struct err *err)
{
    if (origins->count == 0)
        return err_set(err, ERR_NOT_FOUND, "%s: has no backup of group %s", d->options->from,
                       d->target->group);
    struct rows candidates = ROWS_OF(struct origin_row);
    int rc = find_candidates(d, origins, &candidates, err);
    rc = rc != 0 ? rc : copies_drop_obsolete(d->log.vault, d->log.group, &candidates, err);
    const struct origin_row *row = rows_last(&candidates);
    if (rc == 0 && candidates.count > 1) {
        rc = refuse_choice(
            origins, "the archive has several histories, such as a drill's, a clone's or another cluster's",
            err);
    } else if (rc == 0 && (!row || (row->oldest_ms == 0 && d->inherited.origin == 0))) {
        rc = refuse_choice(origins, "the archive has no such origin", err);
    } else if (rc == 0) {
        d->log.origin = row->origin;
        d->log.branch = row->branch;
        note_earlier(d, origins, d->inherited.origin != 0 ? d->inherited.origin : row->earlier);
    }
    rows_release(&candidates);
    return rc;
}

static int find_origin(struct download *d, struct err *err)
{
    struct rows origins;
    int rc = origins_find(d->log.vault, &origins, err);
    rc = rc != 0 ? rc : choose_origin(d, &origins, err);
    rows_release(&origins);
    if (rc == 0)
        vault_set_lineage(d->log.vault, &(struct lineage){{d->log.origin}, 1});
    return rc;
}

/* ---- the snapshot ---- */

static bool is_early_enough(const struct command_options *o, dl_index_t index, uint64_t time_ms)
{
    return index <= o->until_entry && time_ms <= o->until_ms;
}

static int refuse_moment(const struct download *d, const struct rows *names, struct err *err)
{
    char oldest[CLOCK_TEXT_SIZE];
    const struct snapshot_name *first = names->count > 0 ? rows_at(names, 0) : &(struct snapshot_name){0};
    clock_text(first->made_ms, oldest);
    for (uint32_t i = 0; i < d->earlier.count; i++) {
        const struct origin_row *row = rows_at(&d->earlier, i);
        if (row->oldest_ms <= d->options->until_ms)
            return err_set(err, ERR_INVALID,
                           "origin %016" PRIx64 " goes back only to %s, which is entry %" PRIu64
                           ". For an earlier moment, use --origin %016" PRIx64,
                           d->log.origin, oldest, first->index, row->origin);
    }
    return err_set(err, ERR_INVALID, "the archive goes back only to %s, which is entry %" PRIu64, oldest,
                   first->index);
}

/* A damaged one is passed over, because an older one leads to the same state. */
static int choose_snapshot(struct download *d, const struct rows *names, struct err *err)
{
    int rc = refuse_moment(d, names, err);
    for (uint32_t i = names->count; i-- > 0 && (rc == ERR_INVALID || rc == ERR_DAMAGED);) {
        const struct snapshot_name *name = rows_at(names, i);
        if (!is_early_enough(d->options, name->index, name->made_ms))
            continue;
        base_release(&d->base);
        rc = base_get(d->log.vault, d->inherited.origin != 0 ? d->inherited.origin : d->log.origin, name,
                      &d->base, err);
        rc = rc != 0 ? rc : base_get_files(d->log.vault, &d->base, NULL, err);
        if (rc == ERR_DAMAGED)
            printf("A snapshot cannot be used: %s.\n", err->text);
    }
    return rc;
}

static int find_snapshot(struct download *d, struct err *err)
{
    struct rows names = ROWS_OF(struct snapshot_name);
    int rc = 0;
    if (d->inherited.origin != 0)
        rows_add(&names, &d->inherited.name);
    else
        rc = shipped_log_list(&d->log, FOLDER_SNAPSHOTS, &names, err);
    rc = rc != 0 ? rc : choose_snapshot(d, &names, err);
    rows_release(&names);
    return rc;
}

/* ---- the last entry ---- */

/* An entry without a time counts only if a later one shows that it came early enough. */
static int consider(void *arg, const struct chunk_entry *entry, struct err *err)
{
    (void)err;
    struct download *d = arg;
    const struct record_head *head = &entry->head;
    uint64_t time_ms =
        state_entry_time(head->kind, entry->record + DL_RECORD_HEAD, head->len - DL_RECORD_HEAD);
    uint64_t known_ms = MIN(entry->shipped_ms, time_ms > 0 ? time_ms : UINT64_MAX);
    if (is_early_enough(d->options, head->index, known_ms)) {
        d->backup.place = (struct dl_place){head->index, head->term, head->pos + head->len, head->crc};
        d->backup.made_ms = MIN(entry->shipped_ms, d->options->until_ms);
        return head->index == d->options->until_entry ? STOP : 0;
    }
    return time_ms > 0 || head->index > d->options->until_entry ? STOP : 0;
}

static int find_end(struct download *d, struct err *err)
{
    const struct rows *chunks = &d->log.chunks;
    dl_index_t first = d->base.name.index, last = first;
    for (uint32_t i = 0; i < chunks->count; i++) {
        const struct chunk_name *chunk = rows_at(chunks, i);
        if (is_early_enough(d->options, chunk->last, chunk->made_ms))
            first = MAX(first, chunk->last);
        last = MAX(last, chunk->last);
    }
    d->backup.place = d->base.snapshot.place;
    d->backup.made_ms = d->base.name.made_ms;
    int rc = shipped_log_read(&d->log, first, last, consider, d, err);
    if (rc == ERR_DAMAGED && passes_damage(d)) {
        d->backup.place.index = MAX(d->backup.place.index, first);
        return 0;
    }
    if (d->log.gap.code != 0 && d->options->topic && (rc == 0 || rc == ERR_DAMAGED))
        return err_set(err, ERR_DAMAGED, "%s", d->log.gap.text);
    bool wants_more = rc != STOP && d->backup.place.index < d->options->until_entry;
    if (d->log.gap.code != 0 && (rc == ERR_DAMAGED || (rc == 0 && wants_more)))
        return err_set(err, ERR_DAMAGED, "%s. To restore what lies before, add --until-entry %" PRIu64,
                       d->log.gap.text, ((const struct chunk_name *)rows_last(chunks))->last);
    if (rc == 0 && wants_more && d->options->until_entry != UINT64_MAX)
        return err_set(err, ERR_INVALID, "--until-entry: the archive ends with entry %" PRIu64, last);
    return rc == STOP ? 0 : rc;
}

/* The log is taken to be as long at the end as it was at the snapshot, unless nothing had been deleted yet. */
static void estimate_size(struct download *d)
{
    const struct base *base = &d->base;
    dl_pos_t end = base->log_begin > 0 ? base->snapshot.place.end : d->backup.place.end;
    uint64_t log_bytes = end - base->log_begin, max_bytes = (uint64_t)d->target->settings->log_max_bytes;
    log_bytes = max_bytes > 0 ? MIN(log_bytes, max_bytes) : log_bytes;
    snapshot_append(&d->backup, &(struct snapshot_file){.size = snapshot_bytes(&base->snapshot) + log_bytes});
}

int download_connect(const struct stopped_store *t, const struct command_options *options,
                     struct download **out, struct err *err)
{
    struct download *d = *out = mem_new(1, sizeof *d);
    d->target = t;
    d->options = options;
    d->earlier = ROWS_OF(struct origin_row);
    int rc = archive_open_store(&t->settings->archive, options->from, &d->store, err);
    if (rc != 0)
        return err_set(err, rc, "--from: %s", err->text);
    d->log = (struct shipped_log){.vault = vault_new(d->store, t->group, t->settings->archive.key_file),
                                  .group = t->group};
    return find_origin(d, err);
}

int download_list_log(struct download *d, struct err *err)
{
    rows_release(&d->log.chunks);
    if (passes_damage(d))
        return shipped_log_list(&d->log, FOLDER_LOG, &d->log.chunks, err);
    return base_open_log(&d->base, &d->log, err);
}

int download_choose(struct download *d, struct err *err)
{
    int rc = find_snapshot(d, err);
    rc = rc != 0 ? rc : download_list_log(d, err);
    rc = rc != 0 ? rc : find_end(d, err);
    if (rc == 0 && d->inherited.origin != 0 && !d->inherited.has_same_epoch &&
        dl_epoch_of(d->backup.place.term) == dl_epoch_of(d->base.snapshot.place.term))
        return err_set(err, ERR_INVALID, "the origin began after that moment: use --origin %016" PRIx64,
                       d->inherited.origin);
    return rc;
}

int download_open(const struct stopped_store *t, const struct command_options *options, struct download **out,
                  struct err *err)
{
    int rc = download_connect(t, options, out, err);
    struct download *d = *out;
    rc = rc != 0 ? rc : download_choose(d, err);
    if (rc != 0)
        return rc;
    snprintf(d->backup.group, sizeof d->backup.group, "%s", d->base.snapshot.group);
    d->backup.members = d->base.snapshot.members;
    estimate_size(d);
    printf("The origin is %016" PRIx64 ". For the same backup on another replica, add --origin %016" PRIx64
           " --until-entry %" PRIu64 "\n",
           d->log.origin, d->log.branch != 0 ? d->log.branch : d->log.origin, d->backup.place.index);
    return 0;
}

void download_close(struct download *d)
{
    if (!d)
        return;
    snapshot_release(&d->backup);
    rows_release(&d->earlier);
    rows_release(&d->log.chunks);
    base_release(&d->base);
    vault_free(d->log.vault);
    object_store_close(d->store);
    free(d);
}

const struct snapshot *download_backup(const struct download *d)
{
    return &d->backup;
}

const struct shipped_log *download_log(const struct download *d)
{
    return &d->log;
}

const struct rows *download_earlier(const struct download *d)
{
    return &d->earlier;
}

const char *download_broker_name(const struct download *d)
{
    return d->target->settings->broker_name;
}

uint64_t download_window_ms(const struct download *d)
{
    return (uint64_t)d->target->settings->archive.restore_window_ms;
}

const struct lineage *download_lineage(const struct download *d)
{
    return &d->base.lineage;
}

/* ---- log and state ---- */

/* The log needs its last entry even if the state keeps no message. */
static int write_log(struct download *d, dl_pos_t begin, const char *dir, struct err *err)
{
    const struct dl_place *end = &d->backup.place;
    struct segment_writer writer = segment_writer_of(dir, d->target->group, MIN(begin, end->end - 1),
                                                     (uint64_t)d->target->settings->segment_bytes);
    dl_index_t first = end->index;
    for (uint32_t i = d->log.chunks.count; i-- > 0;) {
        const struct chunk_name *chunk = rows_at(&d->log.chunks, i);
        first = chunk->end > writer.begin ? MIN(first, chunk->first) : first;
    }
    int rc = shipped_log_read(&d->log, first, end->index, segment_writer_add, &writer, err);
    return segment_writer_end(&writer, rc, err);
}

int download_state(struct download *d, const char *dir, struct replay *replay, snapshot_progress_fn show,
                   void *arg, struct err *err)
{
    int rc = snapshot_make_dirs(dir, err);
    rc = rc != 0 ? rc : base_get_files(d->log.vault, &d->base, dir, err);
    rc = rc != 0 ? rc : replay_open(replay, dir, d->log.group, d->target->self, err);
    if (rc != 0)
        return rc;
    rc = replay_to(replay, &d->log, &d->backup, show, arg, err);
    return rc == ERR_DAMAGED && passes_damage(d) ? 0 : rc;
}

int download_run(struct download *d, const char *dir, snapshot_progress_fn show, void *arg, struct err *err)
{
    struct replay replay = {0};
    int rc = download_state(d, dir, &replay, show, arg, err);
    dl_pos_t log_begin = rc == 0 ? state_log_begin(replay.state) : 0;
    replay_close(&replay);
    rc = rc != 0 ? rc : write_log(d, log_begin, dir, err);
    return rc != 0 ? rc : snapshot_sync_names(dir, err);
}
