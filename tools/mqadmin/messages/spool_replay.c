/*
 * spool_replay.c - spoolReplay: a client of the library without a producer. It adopts the slots that have no owner and
 * drains them as the next start of the program would.
 *
 * With --setAside the records of all *.aside are first copied into an empty slot, which is then adopted like any other.
 * So the producer that has set them aside may go on running. A file is removed when its copies are synced. After a
 * crash in between they are sent twice with the same id, and their broker group stores them once.
 */
#include "tools/mqadmin/messages/spool_replay.h"

#include <errno.h>
#include <inttypes.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/spool/store/note.h"
#include "client/spool/store/store.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "tools/mqadmin/cli/library.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/messages/spool_census.h"

#define PROGRESS_MS    1000u
#define PATIENCE_S     30
#define PIECE_BYTES    (4u << 20) /* so much of a lane is gathered for one write */
#define EXIT_LEFT_OVER 3

/* ---- what was set aside ---- */

struct copy {
    struct spool_lane *lane;
    struct bld records;
};

struct taking {
    struct spool_store *store; /* of the empty slot */
    struct copy *copies;
    uint32_t count, cap;
    bool damaged; /* the file that is being read */
};

static void write_copies(struct taking *t, struct copy *c)
{
    if (c->records.b)
        (void)!spool_append(t->store, c->lane, c->records.b); /* store->broken keeps the failure */
    bld_drop(&c->records);
    c->records = bld_of(PIECE_BYTES + SPOOL_RECORD_MAX_BYTES);
}

static struct copy *copy_for(struct taking *t, struct str name, bool unrouted)
{
    for (uint32_t i = 0; i < t->count; i++)
        if (t->copies[i].lane->unrouted == unrouted && str_is(name, t->copies[i].lane->name))
            return &t->copies[i];
    t->copies = mem_grow(t->copies, t->count, &t->cap, sizeof *t->copies);
    t->copies[t->count] =
        (struct copy){spool_lane_new(name, unrouted), bld_of(PIECE_BYTES + SPOOL_RECORD_MAX_BYTES)};
    return &t->copies[t->count++];
}

static void copy_record(void *arg, const struct spool_record *aside)
{
    struct spool_record r = *aside;
    r.why = STR("");
    struct copy *c = copy_for(arg, spool_record_lane(&r), r.flags & SPOOL_UNROUTED);
    spool_record_write(&c->records, &r);
    if (c->records.b->len >= PIECE_BYTES)
        write_copies(arg, c);
}

static void note_damage(void *arg, uint32_t offset, uint32_t bytes)
{
    (void)offset, (void)bytes;
    ((struct taking *)arg)->damaged = true;
}

static int take_file(struct taking *t, const char *slot, bool owned, struct spool_segment g, struct err *err)
{
    struct spool_disk *disk = t->store->disk;
    t->damaged = false;
    int rc = spool_walk(disk, slot, &g, &(struct spool_visitor){copy_record, note_damage, t}, err);
    for (uint32_t i = 0; i < t->count; i++)
        write_copies(t, &t->copies[i]);
    if (t->store->broken.code != 0)
        return (*err = t->store->broken).code;
    /* Its owner writes the head last, and would break if the file were gone by then. */
    if (rc != 0 || (owned && g.head.synced == SPOOL_HEAD_BYTES))
        return rc;
    char path[SPOOL_PATH_MAX], kept[SPOOL_PATH_MAX];
    spool_segment_path(slot, &g, path);
    g.kind = SPOOL_DAMAGED;
    spool_segment_path(slot, &g, kept);
    rc = t->damaged ? disk->rename(disk, path, kept, err) : disk->remove(disk, path, err);
    return rc != 0 ? rc : disk->sync_dir(disk, slot, err);
}

static int take_slot(struct taking *t, const char *slot, bool owned, struct err *err)
{
    struct spool_segment *all = NULL;
    uint32_t count = 0;
    int rc = spool_list_segments(t->store->disk, slot, &all, &count, err);
    for (uint32_t i = 0; i < count && rc == 0; i++)
        if (all[i].kind == SPOOL_ASIDE)
            rc = take_file(t, slot, owned, all[i], err);
    free(all);
    return rc;
}

/* Its note keeps only the pins: the layouts of an owner long ago must not choose queues now. */
static int open_empty_slot(const char *dir, struct spool_store **out, struct err *err)
{
    struct spool_disk *disk = spool_real_disk();
    for (uint32_t i = 0; i < SPOOL_SLOTS_MAX; i++) {
        char path[SPOOL_PATH_MAX];
        struct spool_store *s = NULL;
        spool_slot_path(dir, i, path);
        int rc = disk->make_dir(disk, path, err);
        rc = rc != 0 ? rc : spool_open(disk, path, &s, err);
        if (rc != 0 && rc != ERR_LOCKED)
            return rc;
        if (rc == 0 && s->found_count == 0) {
            *out = s;
            struct str pins = note_pins(s->note ? buf_str(s->note) : STR(""));
            return spool_write_note(s, pins) == 0 ? 0 : (*err = s->broken).code;
        }
        spool_close(s);
    }
    return err_set(err, ERR_LOCKED, "%s has no slot that is free and empty", dir);
}

static int take_back(const char *dir, const struct spool_census *census, struct err *err)
{
    struct taking t = {0};
    int rc = open_empty_slot(dir, &t.store, err);
    for (uint32_t i = 0; i < SPOOL_SLOTS_MAX && rc == 0; i++) {
        char slot[SPOOL_PATH_MAX];
        spool_slot_path(dir, i, slot);
        if (census->exists[i])
            rc = take_slot(&t, slot, census->owned[i], err);
    }
    for (uint32_t i = 0; i < t.count; i++)
        spool_lane_free(t.copies[i].lane);
    free(t.copies);
    spool_close(t.store);
    return rc;
}

/* ---- the replay ---- */

static void on_trouble(void *arg, const lmq_error *error)
{
    (void)arg;
    report_notice("%s", error->text);
}

static int start_client(struct admin *a, bool reconciled, lmq_client **out, struct err *err)
{
    const char *const settings[][2] = {{"namesrvAddr", a->namesrv_text},
                                       {"enableLocalSpool", "true"},
                                       {"localSpoolDir", admin_value(a, 'd')},
                                       {"localSpoolGiveUp", admin_value(a, 'g')},
                                       {"localSpoolReplayRate", admin_value(a, 'r')},
                                       {"enableReconciliation", reconciled ? "true" : NULL}};
    lmq_options *o = admin_options(a);
    lmq_options_on_error(o, on_trouble, NULL);
    lmq_error e;
    lmq_status status = LMQ_OK;
    for (size_t i = 0; i < sizeof settings / sizeof settings[0] && status == LMQ_OK; i++)
        if (settings[i][1])
            status = lmq_options_set(o, settings[i][0], settings[i][1], &e);
    if (status == LMQ_OK)
        status = lmq_client_new(o, out, &e);
    lmq_options_free(o);
    return status == LMQ_OK ? 0 : admin_failed(&e, err);
}

/* Until the client's spool is empty, or nothing has left it for so long. */
static void drain(lmq_client *client, uint64_t patience_ms, lmq_spool_counters *n)
{
    uint64_t moved = 0, moved_ms = clock_mono_ms();
    for (;;) {
        bool empty = lmq_client_drain_spool(client, PROGRESS_MS) == LMQ_OK;
        lmq_client_count_spool(client, n);
        if (n->replayed + n->set_aside > moved) {
            moved = n->replayed + n->set_aside;
            moved_ms = clock_mono_ms();
        }
        if (empty || clock_mono_ms() - moved_ms >= patience_ms)
            return;
        fprintf(stderr, "%" PRIu64 " replayed, %" PRIu64 " set aside, %" PRIu64 " waiting\n", n->replayed,
                n->set_aside, n->waiting);
    }
}

/* ---- the verb ---- */

struct sums {
    uint64_t ownerless, owned, aside, damaged_files;
};

static struct sums sums_of(const struct spool_census *c)
{
    struct sums s = {0};
    for (uint32_t i = 0; i < c->count; i++) {
        const struct spool_pile *p = &c->piles[i];
        if (p->kind == SPOOL_DAMAGED)
            s.damaged_files++;
        else
            *(p->kind == SPOOL_ASIDE ? &s.aside : c->owned[p->slot] ? &s.owned : &s.ownerless) += p->messages;
    }
    return s;
}

/* From the files, whoever has sent what. */
static int report_outcome(struct admin *a, uint64_t replayed, struct err *err)
{
    struct spool_census census = {0};
    int rc = spool_census_take(&census, admin_value(a, 'd'), err);
    struct sums left = sums_of(&census);
    free(census.piles);
    report_counted(a, "Replayed: ", "replayed", replayed);
    if (rc != 0)
        return rc;
    report_counted(a, "Still waiting: ", "waiting", left.ownerless);
    report_counted(a, "Left to their running owners: ", "leftToOwners", left.owned);
    report_counted(a, "Set aside: ", "setAside", left.aside);
    report_counted(a, "Damaged files: ", "damagedFiles", left.damaged_files);
    a->exit_status = left.owned + left.aside + left.damaged_files > 0 ? EXIT_LEFT_OVER : 0;
    if (left.ownerless == 0)
        return 0;
    return err_set(err, ERR_TIMEOUT,
                   "%" PRIu64 " messages still wait; spoolList says for whom. Try again, or see --giveUp",
                   left.ownerless);
}

static int replay_all(struct admin *a, const struct spool_census *census, int64_t patience_s, struct err *err)
{
    struct sums found = sums_of(census);
    uint64_t again = admin_has(a, 'a') ? found.aside : 0;
    if (a->dry_run) {
        report_counted(a, "Would be adopted: ", "adoptable", found.ownerless);
        report_counted(a, "Would be taken from those set aside: ", "takenBack", again);
        report_counted(a, "Left to their running owners: ", "leftToOwners", found.owned);
        return 0;
    }
    lmq_client *client = NULL;
    lmq_spool_counters n = {0};
    int rc = again > 0 ? take_back(admin_value(a, 'd'), census, err) : 0;
    if (rc == 0 && found.ownerless + again > 0)
        rc = start_client(a, census->reconciled, &client, err);
    if (client)
        drain(client, (uint64_t)patience_s * 1000, &n);
    lmq_client_free(client);
    return rc != 0 ? rc : report_outcome(a, n.replayed, err);
}

/* The files of a spool are for their owner only: with one of root's in it, the producer could not start any more. */
static int check_user(const char *dir, struct err *err)
{
    struct stat st;
    if (stat(dir, &st) != 0)
        return err_set(err, ERR_IO, "%s: %s", dir, strerror(errno));
    if (st.st_uid == geteuid())
        return 0;
    return err_set(err, ERR_NO_PERMISSION, "%s belongs to user %u: run this as that user, sudo -u '#%u'", dir,
                   (unsigned)st.st_uid, (unsigned)st.st_uid);
}

static int check_users(const char *dir, const struct spool_census *census, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; i < SPOOL_SLOTS_MAX && rc == 0; i++) {
        char slot[SPOOL_PATH_MAX];
        spool_slot_path(dir, i, slot);
        rc = census->exists[i] ? check_user(slot, err) : 0;
    }
    return rc;
}

static int replay(struct admin *a, struct err *err)
{
    /* Not VERB_NAMESRV: the nameservers need not answer, for the spool's route cache or --giveUp may do. */
    if (!a->namesrv_list)
        return err_set(err, ERR_INVALID, "no nameserver: give -n host:port or set NAMESRV_ADDR");
    struct spool_census census = {0};
    int64_t patience_s, rate;
    int rc = admin_quantity(a, 'w', "s", PATIENCE_S, 1, INT32_MAX, &patience_s, err);
    rc = rc != 0 ? rc : admin_number(a, 'r', 0, 0, INT32_MAX, &rate, err);
    rc = rc != 0 ? rc : spool_census_take(&census, admin_value(a, 'd'), err);
    rc = rc != 0 ? rc : check_users(admin_value(a, 'd'), &census, err);
    rc = rc != 0 ? rc : replay_all(a, &census, patience_s, err);
    free(census.piles);
    return rc;
}

const struct admin_verb spool_replay_verb = {
    "spoolReplay",
    "Send what waits in slots without an owner. Status 3: something is set aside, damaged, or left to an "
    "owner",
    replay,
    VERB_CHANGES | VERB_PLANS,
    {SPOOL_DIR_OPTION,
     {'a', "setAside", OPT_FLAG,
      "also what is set aside, in any slot: with the same ids, to the same queues"},
     {'g', "giveUp", OPT_VALUE | LIST_SEMICOLONS,
      "set aside what waits for these broker groups or topics, a;b"},
     {'r', "rate", OPT_VALUE, "messages a second (0: as many as brokers take)"},
     {'w', "waitSeconds", OPT_VALUE, "fail after this many seconds without progress (30)"}}};
