/* bucket.c - see bucket.h. It is a backend of common/objects. */
#include "tests/sim/world/bucket.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/param.h>

#include "broker/state/archive/archive.h"
#include "broker/storage/archive/repair.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/objects/backend.h"
#include "common/objects/names.h"
#include "dledger/archive/base.h"
#include "dledger/archive/chunks.h"
#include "dledger/archive/verify.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/monitors.h"
#include "tests/sim/replica/replica.h"
#include "tests/sim/world/stand_in.h"

#define OUTAGE_MAX_US (8 * SECOND)
#define OUTAGE_SHARE  0.1 /* of the faults */
#define LAST_LOSSES   3u  /* of each kind, at the end of a round */

struct object {
    char *name;
    struct buf *bytes;
    bool is_garbled; /* The store has kept other bytes than it was given. */
    bool is_proven;  /* Its right bytes have been read. */
    bool is_lost;    /* Requests do not find it. */
    UT_hash_handle hh;
};

static struct {
    struct world *w;
    struct object *objects;
    double fault_chance;
    bool lies, loses, has_harmed_backup;
    uint64_t away_until_us;
    uint64_t harmed_us;   /* the `well_us` of the round whose last losses have happened */
    uint64_t verified_us; /* the `well_us` of the round whose end has been verified */
} bucket;

/* ---- faults ---- */

static bool strikes(void)
{
    struct world *w = bucket.w;
    bool does = !w->healing && rng_chance(&w->rng, bucket.fault_chance);
    w->count.store_faults += does;
    return does;
}

static int reach(struct err *err)
{
    struct world *w = bucket.w;
    bool fails = strikes();
    if (fails && rng_chance(&w->rng, OUTAGE_SHARE))
        bucket.away_until_us = w->now_us + rng_below(&w->rng, OUTAGE_MAX_US);
    return fails || (!w->healing && w->now_us < bucket.away_until_us)
               ? err_set(err, ERR_IO, "the store is away")
               : 0;
}

static int answer(struct err *err)
{
    return strikes() ? err_set(err, ERR_IO, "the answer is lost") : 0;
}

static bool lies(void)
{
    return bucket.lies && strikes();
}

/* Loses an object that has been read back. The marker stays, as nothing may be left to tell the store by. */
static void lose_one(void)
{
    struct object *o = bucket.objects;
    for (uint64_t steps = rng_below(&bucket.w->rng, HASH_COUNT(bucket.objects)); steps > 0; steps--)
        o = o->hh.next;
    if (!o->is_proven || strstr(o->name, "/origin/"))
        return;
    o->is_lost = true;
    bucket.has_harmed_backup |= !strstr(o->name, "/data/");
}

/* ---- the rules ---- */

static struct object *find(const char *name)
{
    struct object *o;
    HASH_FIND_STR(bucket.objects, name, o);
    return o;
}

static const struct state *newest_state(void)
{
    const struct state *newest = NULL;
    for (uint32_t i = 0; i < bucket.w->replicas; i++) {
        const struct state *s =
            replica_alive(bucket.w->replica[i]) ? replica_state(bucket.w->replica[i]) : NULL;
        if (s && (!newest || state_applied(s) > state_applied(newest)))
            newest = s;
    }
    return newest;
}

/* Returns NULL unless the newest state names the object. */
static const struct archive_object *descriptor_of(const char *name)
{
    const struct state *state = newest_state();
    struct layout layout;
    layout_init(&layout, NULL, SIM_BROKER);
    for (const struct archive_series *s = state ? state_archive(state)->series : NULL; s; s = s->hh.next)
        for (uint32_t i = 0; i < s->count; i++)
            if (strcmp(layout_data_name(&layout, s->objects[i]).text, name) == 0)
                return s->objects[i];
    return NULL;
}

/* The other rules want every message, so an operator puts back an object of which the group has no other copy. */
static bool is_there(struct object *o)
{
    if (o && o->is_lost && strstr(o->name, "/data/")) {
        const struct archive_object *descriptor = descriptor_of(o->name);
        o->is_lost = descriptor && repair_can_rebuild(newest_state(), descriptor);
    }
    return o && !o->is_lost;
}

static bool has_proven_chunk(dl_index_t last)
{
    char number[sizeof "-0123456789abcdef-"];
    snprintf(number, sizeof number, "-%016" PRIx64 "-", last);
    for (const struct object *o = bucket.objects; o; o = o->hh.next) {
        const char *folder = strstr(o->name, "/log/");
        if (o->is_proven && folder && str_starts(str_of(strchr(folder, '-')), number))
            return true;
    }
    return false;
}

static void on_apply(void *self, struct replica *r, const struct dl_entry *e)
{
    (void)self;
    const struct archive_state *archive = state_archive(replica_state(r));
    const struct archive_head *head = &archive->head;
    if (archive->writer_state.second_writer != 0)
        world_fail(bucket.w, "B45: writer %016" PRIx64 " is taken for a second writer",
                   archive->writer_state.second_writer);
    if (e->kind == CMD_ARCHIVE_PROGRESS && head->shipped.end > state_log_begin(replica_state(r)) &&
        !has_proven_chunk(head->shipped.index))
        world_fail(bucket.w, "B42: the chunk up to entry %" PRIu64 " counts, but was not read back",
                   head->shipped.index);
    if (e->kind != CMD_ARCHIVE_APPEND && e->kind != CMD_ARCHIVE_REWRITE)
        return;
    struct layout layout;
    layout_init(&layout, NULL, SIM_BROKER);
    for (const struct archive_series *s = archive->series; s; s = s->hh.next)
        for (uint32_t i = 0; i < s->count; i++) {
            if (s->objects[i]->serial != head->fence.serial)
                continue;
            struct object_name name = layout_data_name(&layout, s->objects[i]);
            const struct object *o = find(name.text);
            if (!o || !o->is_proven)
                world_fail(bucket.w, "B42: %s is published, but was not read back", name.text);
        }
}

static int check_first(void *arg, const struct chunk_entry *entry, struct err *err)
{
    dl_pos_t *begin = arg;
    int rc = entry->head.pos > *begin ? err_set(err, ERR_DAMAGED, "the log's beginning is missing") : 0;
    *begin = UINT64_MAX;
    return rc;
}

/* Reads the newest snapshot that is whole and its log, as mqrecover does. */
static int restore_newest(struct vault *vault, const struct archive_head *head, struct err *err)
{
    struct rows names;
    struct base base = {0};
    struct shipped_log log = {.vault = vault, .group = SIM_BROKER, .origin = head->origin};
    ENSURE(layout_list(vault_layout(vault), head->origin, FOLDER_SNAPSHOTS, &names, err) == 0);
    int rc = err_set(err, ERR_DAMAGED, "there is no snapshot");
    for (uint32_t i = names.count; rc != 0 && i-- > 0;) {
        base_release(&base);
        rc = base_get(vault, head->origin, rows_at(&names, i), &base, err);
        rc = rc != 0 ? rc : base_get_files(vault, &base, NULL, err);
    }
    rc = rc != 0 ? rc : shipped_log_open(&log, base.log_begin, err);
    if (rc == 0 && log.gap.code != 0)
        rc = err_set(err, ERR_DAMAGED, "%s", log.gap.text);
    dl_index_t first = log.chunks.count > 0 ? log.chunks.values[0] : base.name.index;
    rc = rc != 0 ? rc
                 : shipped_log_read(&log, first, MAX(MAX(first, base.name.index), head->shipped.index),
                                    check_first, &base.log_begin, err);
    rows_release(&log.chunks);
    rows_release(&names);
    base_release(&base);
    return rc;
}

/* Under load the log soon moves past any loss. So the newest objects are lost once more when all is quiet. */
static void lose_newest(const char *folder)
{
    struct object *newest[LAST_LOSSES] = {0};
    uint32_t count = 0;
    for (struct object *o = bucket.objects; o; o = o->hh.next)
        if (o->is_proven && strstr(o->name, folder))
            newest[count++ % LAST_LOSSES] = o;
    for (uint32_t i = 0; i < MIN(count, LAST_LOSSES); i++)
        newest[i]->is_lost = true;
}

static int check_repairs(struct vault *vault, const struct state *state, struct err *err)
{
    for (struct object *o = bucket.objects; o; o = o->hh.next)
        if (strstr(o->name, "/data/") && !is_there(o))
            return err_set(err, ERR_DAMAGED, "%s is not written again", o->name);
    return bucket.has_harmed_backup ? restore_newest(vault, &state_archive(state)->head, err) : 0;
}

/* It waits for the repairs and the first snapshot, and then judges once. Earlier moments may be beyond repair. */
static bool is_waiting(void *self, char why[MONITOR_TEXT_MAX])
{
    (void)self;
    const struct state *state = newest_state();
    struct object_store *store;
    struct verification v = {0};
    struct err err;
    if (bucket.verified_us == bucket.w->well_us || !state)
        return false;
    if (bucket.loses && bucket.harmed_us != bucket.w->well_us) {
        bucket.harmed_us = bucket.w->well_us;
        bucket.has_harmed_backup = true;
        lose_newest("/log/");
        lose_newest("/data/");
    }
    ENSURE(object_store_open(NULL, &store, &err) == 0);
    struct vault *vault = vault_new(store, SIM_BROKER, NULL);
    int unrepaired = check_repairs(vault, state, &err);
    int rc = unrepaired != 0
                 ? unrepaired
                 : verify_origin(vault, SIM_BROKER, state_archive(state)->head.origin, 0, &v, &err);
    if (unrepaired != 0)
        snprintf(why, MONITOR_TEXT_MAX, "B43: %.150s", err.text);
    else if (rc != 0)
        snprintf(why, MONITOR_TEXT_MAX, "B41: the archive has no snapshot");
    for (uint32_t i = 0; rc == 0 && i < v.fault_count; i++)
        if (!bucket.has_harmed_backup || strstr(v.faults[i].text, "/data/"))
            world_fail(bucket.w, "B41: %s", v.faults[i].text);
    bucket.verified_us = rc == 0 ? bucket.w->well_us : 0;
    verification_release(&v);
    vault_free(vault);
    object_store_close(store);
    return rc != 0;
}

/* ---- requests ---- */

static void drop(struct object *o)
{
    HASH_DEL(bucket.objects, o);
    buf_unref(o->bytes);
    free(o->name);
    free(o);
}

static int put(struct object_store *s, const char *name, struct str data, bool is_read_back, struct err *err)
{
    (void)s, (void)is_read_back;
    if (reach(err) != 0)
        return ERR_IO;
    if (lies())
        return 0;
    struct object *o = find(name);
    if (o && (o->is_lost || o->is_garbled || strstr(name, "/scrub/"))) {
        buf_unref(o->bytes);
        o->bytes = buf_copy(data.p, data.len);
        o->is_lost = o->is_garbled = false;
    }
    if (o && !str_eq(buf_str(o->bytes), data))
        world_fail(bucket.w, "B40: %s is written again with other bytes", name);
    if (!o) {
        o = mem_new(1, sizeof *o);
        o->name = mem_copy(name, strlen(name));
        o->bytes = buf_copy(data.p, data.len);
        HASH_ADD_KEYPTR(hh, bucket.objects, o->name, strlen(name), o);
        o->is_garbled = strstr(name, "/data/") && lies();
        o->bytes->data[data.len - 1] ^= o->is_garbled;
    }
    if (bucket.loses && strikes())
        lose_one();
    bucket.w->count.objects_put++;
    return answer(err);
}

static int read_range(struct object_store *s, const char *name, uint64_t offset, uint32_t len,
                      struct buf **out, struct err *err)
{
    (void)s;
    struct object *o = is_there(find(name)) ? find(name) : NULL;
    if (reach(err) != 0)
        return ERR_IO;
    if (!o || offset + len > o->bytes->len)
        return err_set(err, o ? ERR_DAMAGED : ERR_NOT_FOUND, "there are no such bytes");
    *out = buf_copy(o->bytes->data + offset, len);
    bucket.w->count.objects_read += o->is_proven && strstr(name, "/data/");
    if (strikes())
        (*out)->data[rng_below(&bucket.w->rng, len)] ^= 1;
    else if (lies())
        memset((*out)->data, '<', len);
    else
        o->is_proven |= !o->is_garbled;
    return 0;
}

static int get(struct object_store *s, const char *name, uint32_t max_bytes, struct buf **out,
               struct err *err)
{
    (void)max_bytes;
    const struct object *o = find(name);
    return read_range(s, name, 0, o ? o->bytes->len : 1, out, err);
}

static int compare(struct object_store *s, const char *name, struct str expected, enum read_style style,
                   struct err *err)
{
    struct buf *got = NULL;
    uint32_t len = (uint32_t)expected.len;
    int rc = style == READ_RANGES ? read_range(s, name, 0, len, &got, err) : get(s, name, len, &got, err);
    if (rc == 0 && !str_eq(buf_str(got), expected))
        rc = err_set(err, ERR_DAMAGED, "the bytes differ");
    buf_unref(got);
    return rc;
}

static int remove_object(struct object_store *s, const char *name, struct err *err)
{
    (void)s;
    struct object *o = find(name);
    if (reach(err) != 0)
        return ERR_IO;
    if (o && strstr(name, "/data/")) {
        if (descriptor_of(name))
            world_fail(bucket.w, "B40: %s is deleted while it is in use", name);
        bucket.w->count.objects_deleted++;
    }
    if (o)
        drop(o);
    return answer(err);
}

/* No folder that a broker lists has subfolders, but for that of the probe. */
static int list(struct object_store *s, const char *folder, struct object_listing *page, struct err *err)
{
    (void)s;
    if (reach(err) != 0)
        return ERR_IO;
    bool may_omit = strstr(folder, "/data/") || strstr(folder, "/log/");
    for (struct object *o = bucket.objects; o; o = o->hh.next)
        if (str_starts(str_of(o->name), folder) && is_there(o) && !(may_omit && strikes()))
            object_listing_add(page, str_of(o->name + strlen(folder)), false, o->bytes->len);
    return 0;
}

static void close_store(struct object_store *s)
{
    free(s);
}

STAND_IN(object_store_open);
int __wrap_object_store_open(const struct object_store_options *options, struct object_store **out,
                             struct err *err)
{
    static const struct object_backend backend = {put,           read_range, get,         compare,
                                                  remove_object, list,       close_store, NULL};
    (void)options, (void)err;
    *out = mem_new(1, sizeof **out);
    (*out)->backend = &backend;
    return 0;
}

/* ---- life ---- */

void bucket_start(struct world *w)
{
    static const struct monitor_ops ops = {.on_apply = on_apply, .is_waiting = is_waiting};
    bucket.w = w;
    world_supply_entropy(w);
    bucket.fault_chance = rng_chance(&w->rng, 0.3) ? 0 : (double)rng_between(&w->rng, 1, 5) / 100;
    bucket.lies = rng_chance(&w->rng, 0.5);
    bucket.loses = rng_chance(&w->rng, 0.5);
    bucket.has_harmed_backup = false;
    bucket.away_until_us = bucket.verified_us = bucket.harmed_us = 0;
    (void)monitor_new(w, &ops, 1);
}

void bucket_free(void)
{
    while (bucket.objects)
        drop(bucket.objects);
    bucket.w = NULL;
}
