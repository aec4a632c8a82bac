/* cleaner.c - see cleaner.h. */
#include "broker/storage/archive/cleaner.h"

#include "broker/storage/archive/compaction.h"
#include "broker/storage/archive/plans.h"
#include "broker/storage/archive/sparing.h"
#include "broker/storage/retention/retention.h"
#include "broker/storage/retention/unread.h"
#include "common/base/mem.h"
#include "common/runtime/pieces.h"
#include "dledger/archive/marker.h"

#define DAMAGED_MAX 1024u
#define DAMAGED_RETRY_MS \
    UINT64_C(60000) /* for each damaged object, so that retries take a fixed share of the time */

struct cleaner {
    struct rewrite rewrite; /* first */
    struct compaction compaction;
    struct archive_context *a;
    struct publisher *publisher;
    struct census census;
    struct sparing *sparing;
    uint64_t rewinds; /* see state_rewinds; when the census began */
    struct piecework work;
    struct rows damaged;           /* of struct damaged_object, the oldest first */
    struct damaged_object suspect; /* The last attempt could not read it, although the store answered. */
    bool store_answers;            /* A task that has failed sets it. */
    struct unread_survey *survey;
    struct cut *cuts; /* what the rewrite expires */
    struct unread_result lost;
    uint64_t generation;
    uint64_t origin;
    bool is_busy;
    uint64_t due_ms;
};

static void rest(struct cleaner *c, uint64_t ms)
{
    c->is_busy = false;
    c->due_ms = loop_now_ms(c->a->f->loop) + ms;
    if (ms == 0)
        archive_wake(c->a);
}

/* ---- damaged objects ---- */

/* Tells an object that the store cannot deliver from a store that is away. It runs on the worker, and returns `rc`. */
static int check_store(struct cleaner *c, int rc)
{
    struct err ignored;
    c->store_answers = rc != 0 && rc != ERR_DAMAGED && rc != ERR_CLOSED && rc != ERR_LOCKED &&
                       marker_read(vault_layout(c->a->vault), c->origin, &ignored) == 0;
    return rc;
}

/* Sets an object aside, so that it holds up no other, if it is damaged or has failed twice in a row. */
static void note_unreadable(struct cleaner *c, const struct archive_object *o, int rc)
{
    uint64_t retry_ms = loop_now_ms(c->a->f->loop) + DAMAGED_RETRY_MS * (c->damaged.count + 1);
    struct damaged_object row = {o->series, o->from, retry_ms};
    bool was_suspect =
        c->suspect.retry_ms != 0 && c->suspect.series == o->series && c->suspect.from == o->from;
    if ((rc == ERR_DAMAGED || (c->store_answers && was_suspect)) && c->damaged.count < DAMAGED_MAX)
        rows_add(&c->damaged, &row);
    c->suspect = c->store_answers ? row : (struct damaged_object){0};
}

/* Damaged objects are tried again, because the scrubber or an operator may have put them back. */
static void forget_damaged(struct cleaner *c)
{
    const struct damaged_object *newest = rows_last(&c->damaged);
    if (newest && loop_now_ms(c->a->f->loop) >= newest->retry_ms)
        rows_release(&c->damaged);
}

/* ---- messages that expire ---- */

static void make_cuts(struct cleaner *c)
{
    const struct state *s = c->a->f->state;
    const struct rows *mins = &c->rewrite.contents.mins;
    for (uint32_t i = 0; i < mins->count; i++) {
        const struct queue_min *min = rows_at(mins, i);
        const struct topic *t = state_topic_by_uid(s, archive_topic_uid(min->queue));
        if (!t)
            continue;
        struct cut *cut = cuts_find(c->cuts, t->uid);
        cut_take(cut ? cut : cuts_add(&c->cuts, t), s, archive_queue_id(min->queue), min->offset);
    }
}

static void on_surveyed(void *arg, const struct unread_result *found)
{
    struct cleaner *c = arg;
    c->lost = *found;
    publisher_on_ready(&c->rewrite.change.task);
}

/* A rewrite can wait long for the store, and an operator may lengthen a retention or reset offsets meanwhile. */
static bool is_outdated(const struct change *change)
{
    const struct cleaner *c = (const struct cleaner *)change;
    struct expiry expiry = retention_expiry(c->a->retention);
    for (uint32_t i = 0; i < c->census.topics.count; i++) {
        const struct live_topic *topic = rows_at(&c->census.topics, i);
        const struct topic *t = rewrite_expires(&c->rewrite, topic)
                                    ? state_topic_by_uid(expiry.state, (uint32_t)topic->uid)
                                    : NULL;
        if (t && (!expiry_may_delete(&expiry, t, rows_at(&c->rewrite.inputs, 0)) ||
                  state_rewinds(expiry.state) != c->rewinds))
            return true;
    }
    return false;
}

/* ---- one rewrite ---- */

static int run_rewrite(struct task *task)
{
    return check_store((struct cleaner *)task, rewrite_run(task));
}

static void on_rewritten(struct task *task)
{
    struct cleaner *c = (struct cleaner *)task;
    struct rewrite *r = &c->rewrite;
    if (task->rc != 0 && r->failed_input < r->inputs.count)
        r->change.unreadable = rows_at(&r->inputs, r->failed_input);
    if (task->rc == 0 && !archive_is_stopped(c->a))
        make_cuts(c);
    if (c->cuts)
        unread_start(c->survey, &(struct unread_query){.expired = UNREAD_NOWHERE,
                                                       .cuts = c->cuts,
                                                       .least_claim = retention_keeps_owed(c->a->retention)
                                                                          ? CLAIM_TRIAL
                                                                          : CLAIM_NONE});
    else
        publisher_on_ready(task);
}

static void end_rewrite(struct change *change, bool is_published)
{
    struct cleaner *c = (struct cleaner *)change;
    struct rewrite *r = &c->rewrite;
    if (change->unreadable)
        note_unreadable(c, change->unreadable, change->task.rc);
    if (is_published && r->kind == REWRITE_COMPACT)
        c->compaction.next = r->contents.to;
    if (is_published && c->cuts)
        retention_note_expired(c->a->retention, &c->lost);
    cuts_free(&c->cuts);
    change_contents_release(&r->contents);
    rows_release(&r->inputs);
    rest(c, is_published ? 0 : ARCHIVE_RETRY_MS);
}

static void start_rewrite(struct cleaner *c)
{
    struct rewrite *r = &c->rewrite;
    const struct archive_object *first = rows_at(&r->inputs, 0), *last = rows_last(&r->inputs);
    r->contents = change_contents_new(first->from, last->to);
    publisher_add(c->publisher, &r->change, CMD_ARCHIVE_REWRITE, end_rewrite);
    r->change.is_outdated = is_outdated;
    task_start(&r->change.task, c->a->builders, run_rewrite, on_rewritten);
}

static struct cleaner *owner_of_compaction(struct task *task)
{
    void *owner = (char *)task - offsetof(struct cleaner, compaction);
    return owner;
}

static int read_keys(struct task *task)
{
    return check_store(owner_of_compaction(task), compaction_read_keys(task));
}

static void on_keys_read(struct task *task)
{
    struct cleaner *c = owner_of_compaction(task);
    struct compaction *pass = &c->compaction;
    int rc = task->rc;
    if (rc != 0) {
        const struct archive_object *o = rows_at(&pass->sources, pass->read_count);
        note_unreadable(c, o, rc);
        archive_note_unreadable(c->a, "compacting", o, &task->err);
        compaction_end(pass);
    }
    rest(c, rc == 0 ? 0 : ARCHIVE_RETRY_MS);
}

static void choose(struct cleaner *c)
{
    struct archive_context *a = c->a;
    struct rewrite *r = &c->rewrite;
    const struct census *census = &c->census;
    a->largest = census->largest;
    a->shortest_retention_ms = census->shortest_retention_ms;
    memset(r, 0, sizeof *r);
    r->inputs = ROWS_OF(struct archive_object);
    r->topics = &census->topics;
    if (plan_deletion(census, a, r) || compaction_plan(&c->compaction, census, a, r) ||
        plan_merge(census, a, r))
        start_rewrite(c);
    else if (compaction_begin(&c->compaction, census, a))
        task_start(&c->compaction.task, a->builders, read_keys, on_keys_read);
    else
        rest(c, (uint64_t)a->f->settings->clean_interval_ms);
}

static void on_spared(void *arg)
{
    struct cleaner *c = arg;
    if (c->generation != c->a->generation)
        rest(c, 0);
    else
        choose(c);
}

static bool next_piece(void *arg)
{
    struct cleaner *c = arg;
    if (c->generation != c->a->generation)
        rest(c, 0);
    else if (census_step(&c->census))
        return true;
    else if (retention_keeps_owed(c->a->retention))
        sparing_start(c->sparing, &c->census);
    else
        choose(c);
    return false;
}

void cleaner_look(struct cleaner *c)
{
    if (c->is_busy)
        return;
    if (c->generation != c->a->generation)
        compaction_end(&c->compaction);
    c->generation = c->a->generation;
    if (c->generation == 0 || loop_now_ms(c->a->f->loop) < c->due_ms)
        return;
    c->is_busy = true;
    c->origin = c->a->origin;
    c->rewinds = state_rewinds(c->a->f->state);
    forget_damaged(c);
    census_begin(&c->census, retention_expiry(c->a->retention), &c->damaged);
    pieces_start(c->a->f->pieces, &c->work);
}

struct cleaner *cleaner_new(struct publisher *publisher)
{
    struct cleaner *c = mem_new(1, sizeof *c);
    c->a = publisher->a;
    c->publisher = publisher;
    c->work = (struct piecework){.next = next_piece, .arg = c};
    c->survey = unread_new(c->a->f, on_surveyed, c);
    c->sparing = sparing_new(c->a->f, on_spared, c);
    c->damaged = ROWS_OF(struct damaged_object);
    return c;
}

void cleaner_stop(struct cleaner *c)
{
    ENSURE(archive_is_stopped(c->a));
    unread_free(c->survey);
    if (c->cuts && !c->rewrite.change.is_ready)
        publisher_on_ready(&c->rewrite.change.task);
}

void cleaner_free(struct cleaner *c)
{
    sparing_free(c->sparing);
    compaction_end(&c->compaction);
    census_release(&c->census);
    rows_release(&c->damaged);
    free(c);
}
