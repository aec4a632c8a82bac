/*
 * letters.c - the plans that resend or discard dead letters; see redelivery.h.
 *
 * A step takes the chosen letters from the offset `before` up to `after`. Letters are read only if a filter must see
 * them, or if the tool itself has to send their copies: to another topic, or at RocketMQ.
 */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "admin/consumers.h"
#include "admin/messages/find.h"
#include "admin/messages/jsonl.h"
#include "admin/messages/letters.h"
#include "admin/messages/redeliver.h"
#include "admin/plans/messages.h"
#include "admin/plans/redelivery/arguments.h"
#include "common/base/mem.h"
#include "common/base/rng.h"

#define COPIES_STEP 32 /* The tool records its own copies this often, so a kill repeats no more than these. */

struct choice {
    struct plan *plan;
    struct redelivery_hooks *hooks; /* or NULL */
    struct redelivery_texts texts;
    struct charset *charset;
    bool discards, is_named, has_filter, is_again;
    /* It gets each chosen letter. `m` is NULL unless letters are read. */
    int (*take)(struct choice *c, const struct scan_queue *q, int64_t offset, const struct stored *m,
                struct err *err);
    int64_t taken;
    struct letters letters;
    struct place_batch batch;
};

static const struct step_kind resending, discarding;

/* ---- choosing ---- */

/* Call close_choice in any case. */
static int open_choice(struct plan *p, bool discards, struct choice **out, struct err *err)
{
    struct choice *c = *out = mem_new(1, sizeof *c);
    const struct json *ids = json_get(p->args, "ids");
    c->plan = p;
    c->hooks = p->context.arg;
    c->discards = discards;
    c->is_named = ids != NULL;
    c->is_again = json_get_bool(p->args, "again", false);
    struct scan_filter f;
    int rc = redelivery_read_filter(p, &c->texts, &f, err);
    c->charset = f.charset;
    c->has_filter = f.tags || f.key || f.begin_ms > 0 || f.end_ms < INT64_MAX;
    if (rc != 0)
        return rc;
    if (ids && (c->has_filter || ids->type != JSON_ARRAY))
        return err_set(err, ERR_INVALID, "either a list of ids or a filter, not both");
    if (c->is_again && (!ids || discards))
        return err_set(err, ERR_INVALID,
                       "again: only dead letters that are named by their ids are resent again");
    return letters_open(&c->letters, p->context.site, c->texts.group, f, err);
}

static void close_choice(struct choice *c)
{
    scan_close(&c->letters.scan);
    charset_close(c->charset);
    free(c);
}

/* It holds for the broker whose states were asked for last. */
static bool sends_copies(const struct choice *c)
{
    return !c->discards && (c->letters.is_foreign || (c->hooks && c->hooks->send_copy));
}

static int take_if_chosen(void *choice, const struct scan_queue *q, const struct stored *m, struct err *err)
{
    struct choice *c = choice;
    struct letter_range range;
    int rc = letters_state_at(&c->letters, q, m->queue_offset, &range, err);
    return rc == 0 && (c->is_again || range.state == LETTER_WAITING) ? c->take(c, q, m->queue_offset, m, err)
                                                                     : rc;
}

/* Takes the next few letters of `q`, or passes those that are settled. */
static int walk_on(struct choice *c, struct scan_queue *q, struct err *err)
{
    struct letter_range range;
    int rc = letters_state_at(&c->letters, q, q->from, &range, err);
    if (rc != 0)
        return rc;
    if (range.state != LETTER_WAITING && c->is_named)
        plan_warn(c->plan, c->is_again ? "resentBefore" : "lettersSettled");
    if (range.state != LETTER_WAITING && !c->is_again) {
        q->from = MIN(range.end, q->to);
        return 0;
    }
    if (c->has_filter || sends_copies(c))
        return scan_forward(&c->letters.scan, q, sends_copies(c) ? COPIES_STEP : SCAN_PULL_MAX,
                            take_if_chosen, c, err);
    while (rc == 0 && q->from < MIN(range.end, q->to)) {
        rc = c->take(c, q, q->from, NULL, err);
        q->from += rc == 0;
    }
    return rc;
}

/* Returns NULL, with the reason in `err`, if the queue's broker group has not answered. */
static struct scan_queue *queue_of(struct choice *c, const char *broker, int64_t id, struct err *err)
{
    struct scan_queue *q = scan_find(&c->letters.scan, broker, id);
    if (!q)
        err_set(err, ERR_IO, "the dead letters at %s cannot be read", broker);
    return q;
}

/* ---- writing ---- */

static int add_place(struct choice *c, const struct scan_queue *q, int64_t offset, const struct stored *,
                     struct err *err)
{
    return place_batch_add(&c->batch, q->id, offset, err);
}

static int send_to_rocketmq(struct choice *c, const char *broker, const struct stored *m, struct err *err)
{
    char id[OFFSET_ID_MAX + 1], copy_id[OFFSET_ID_MAX + 1] = "";
    bool has_topic = stored_first_topic(m).len > 0;
    int rc = has_topic ? plan_send_copy(c->plan, broker, c->letters.retries, m,
                                        c->hooks ? c->hooks->new_body : STR(""), copy_id, err)
                       : ERR_DAMAGED;
    stored_offset_id(m, id);
    if (c->batch.tell && (rc == 0 || !has_topic))
        c->batch.tell(c->hooks, has_topic ? REDELIVERY_STORED : REDELIVERY_NO_TOPIC, str_of(id),
                      str_of(copy_id));
    return rc;
}

static int send_copy(struct choice *c, const struct scan_queue *q, int64_t offset, const struct stored *m,
                     struct err *err)
{
    bool has_hook = c->hooks && c->hooks->send_copy;
    int rc = has_hook ? c->hooks->send_copy(c->hooks, q->broker->name, m, err)
                      : send_to_rocketmq(c, q->broker->name, m, err);
    if (rc == ERR_DAMAGED || (rc == ERR_INVALID && has_hook)) {
        c->batch.passed_over++;
        return 0;
    }
    c->taken += rc == 0;
    return rc != 0 || c->letters.uses_bookmark ? rc : add_place(c, q, offset, m, err);
}

/* A bookmark would pass over the letters that ids or a filter have left out. */
static int record_copies(struct choice *c, const struct scan_queue *q, struct err *err)
{
    if (!c->letters.uses_bookmark)
        return place_batch_flush(&c->batch, err);
    return c->is_named || c->has_filter ? 0 : letters_move_bookmark(&c->letters, q, q->from, err);
}

static int write_range(struct choice *c, struct scan_queue *q, struct err *err)
{
    int rc = 0;
    while (rc == 0 && q->from < q->to) {
        rc = walk_on(c, q, err);
        struct err why;
        if (c->take == send_copy && record_copies(c, q, &why) != 0 && rc == 0)
            rc = err_set(err, why.code, "%s", why.text);
    }
    return rc;
}

static int begin_batch(struct choice *c, const struct scan_queue *q, struct err *err)
{
    int64_t waiting;
    /* The answer also tells what the broker can do. */
    int rc = letters_count_waiting(&c->letters, q, &waiting, err);
    c->take = sends_copies(c) ? send_copy : add_place;
    c->batch = (struct place_batch){.site = c->plan->context.site,
                                    .broker = *q->broker,
                                    .code = c->discards       ? LETTERS_DISCARD
                                            : sends_copies(c) ? LETTERS_MARK_RESENT
                                                              : REDELIVER,
                                    .group = c->texts.group,
                                    .topic = c->letters.topic,
                                    .replay_id = (int64_t)(rng_entropy() >> 1),
                                    .is_again = c->is_again,
                                    .has_deadline = !c->hooks,
                                    .new_body = c->hooks && !sends_copies(c) ? c->hooks->new_body : STR(""),
                                    .tell = c->hooks ? c->hooks->tell : NULL,
                                    .arg = c->hooks};
    return rc;
}

/* The steps of a run are in order, and share their requests. */
static int write_steps(struct choice *c, struct step *run, uint32_t count, struct err *err)
{
    int rc = 0;
    for (struct step *s = run; rc == 0 && s < run + count; s++) {
        struct scan_queue *q = queue_of(c, s->broker, s->queue_id, err);
        if (!q)
            return ERR_IO;
        rc = s == run ? begin_batch(c, q, err) : 0;
        q->from = value_number(s->before);
        q->to = value_number(s->after);
        rc = rc != 0 ? rc : write_range(c, q, err);
    }
    return rc != 0 ? rc : place_batch_flush(&c->batch, err);
}

static int write_letters(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    struct choice *c;
    int rc = open_choice(p, run->kind == &discarding, &c, err);
    rc = rc != 0 ? rc : write_steps(c, run, count, err);
    if (c->take == send_copy)
        c->batch.done = c->taken;
    if (c->batch.passed_over > 0)
        plan_warn(p, "lettersPassedOver");
    /* Only the sum is known. */
    for (int64_t i = 0, left = c->batch.done; rc == 0 && i < count; left -= run[i++].messages)
        run[i].messages = i == count - 1 ? left : MIN(run[i].messages, left);
    rc = place_batch_explain(&c->batch, rc, err);
    close_choice(c);
    return rc;
}

/* Those that have died since the preview are left. If the first is another one, somebody else was faster. */
static bool letters_hold(const struct step *shown, struct step *fresh)
{
    value_set(&fresh->after, shown->after);
    fresh->messages = shown->messages;
    return value_equal(shown->before, fresh->before);
}

static const struct step_kind resending = {
    .name = "letters", .run_max = PLACES_MAX, .write = write_letters, .holds = letters_hold};
static const struct step_kind discarding = {
    .name = "discardLetters", .run_max = PLACES_MAX, .write = write_letters, .holds = letters_hold};

/* ---- previews ---- */

/* Asks whether the broker can do it, and whether the group would get the letters. */
static int check_broker(struct choice *c, const struct route_broker *b, struct err *err)
{
    struct site site = c->plan->context.site;
    if (c->discards && c->letters.uses_bookmark)
        return err_set(err, ERR_UNSUPPORTED,
                       "%s cannot discard single dead letters: that needs LedgerMQ at feature level 21",
                       b->name);
    if (c->letters.uses_bookmark && (c->is_named || c->has_filter))
        plan_warn(c->plan, "notRemembered");
    if (c->discards || (c->hooks && c->hooks->send_copy))
        return 0;
    if (c->letters.is_foreign)
        return consumers_check_retries(site, c->letters.scan.route, c->texts.group, err);
    struct json_doc *doc;
    int rc = redeliver_check(site, b, c->texts.group, c->letters.topic, 0, &doc, err);
    json_free(doc);
    return rc;
}

/* The first chosen letter of a queue, or a named one, begins a step. */
static int count_letter(struct choice *c, const struct scan_queue *q, int64_t offset, const struct stored *,
                        struct err *err)
{
    struct plan *p = c->plan;
    if (!c->hooks && c->taken == RESEND_MAX)
        return SCAN_ENOUGH;
    struct step *s = p->count > 0 ? &p->steps[p->count - 1] : NULL;
    bool is_new_broker = !s || strcmp(s->broker, q->broker->name) != 0;
    int rc = is_new_broker ? check_broker(c, q->broker, err) : 0;
    if (rc != 0)
        return rc;
    if (is_new_broker || s->queue_id != q->id || c->is_named) {
        s = plan_add(p, c->discards ? &discarding : &resending, q->broker->name, str_of(c->letters.topic),
                     str_of(c->texts.group));
        s->queue_id = q->id;
        s->messages = 0;
        value_set_number(&s->before, offset);
    }
    s->messages++;
    c->taken++;
    return 0;
}

static int add_steps(struct choice *c, struct scan_queue *q, struct err *err)
{
    int64_t taken = c->taken;
    int rc = 0;
    c->take = count_letter;
    while (rc == 0 && q->from < q->to)
        rc = walk_on(c, q, err);
    if (c->taken > taken)
        value_set_number(&c->plan->steps[c->plan->count - 1].after, q->from);
    if (rc == SCAN_ENOUGH)
        plan_warn(c->plan, "moreLetters");
    return rc;
}

struct named_letter {
    struct scan_queue *queue;
    int64_t offset;
};

static int compare_named(const void *left, const void *right)
{
    const struct named_letter *a = left, *b = right;
    return a->queue != b->queue ? (a->queue > b->queue) - (a->queue < b->queue)
                                : (a->offset > b->offset) - (a->offset < b->offset);
}

/* A message that has died several times has several letters. Its sender's id means the newest. */
static int find_by_senders_id(struct choice *c, const char *id, struct named_letter *out, struct err *err)
{
    const struct scan *scan = &c->letters.scan;
    const struct wanted_copy want = {.name = id, .after = -1, .last = true};
    const struct route_broker *holder = NULL;
    struct found_copy newest = {0};
    for (uint32_t i = 0; i < scan->route->broker_count; i++) {
        struct found_copy copy;
        int rc = find_copy(scan->site, &scan->route->brokers[i], c->letters.topic, &want, &copy, err);
        if (rc != 0 && rc != ERR_NOT_FOUND)
            return rc;
        if (rc == 0 && (!holder || copy.store_ms > newest.store_ms)) {
            holder = &scan->route->brokers[i];
            newest = copy;
        }
    }
    if (!holder)
        return err_set(err, ERR_INVALID,
                       "%s is not the id of a dead letter of group %s: mqadmin dlq list shows those", id,
                       c->texts.group);
    *out = (struct named_letter){queue_of(c, holder->name, newest.queue_id, err), newest.queue_offset};
    return out->queue ? 0 : ERR_IO;
}

/* Both kinds of id look alike, so one that is no letter's offset id is taken for a sender's. */
static int find_letter(struct choice *c, const struct json *id, struct named_letter *out, struct err *err)
{
    char text[PLAN_NAME_MAX + 1];
    if (json_str(id).len == 0 || !str_copy(json_str(id), text, sizeof text))
        return err_set(err, ERR_INVALID, "ids: message ids are wanted");
    struct found found;
    int rc = find_in_cluster(c->plan->context.site, c->plan->cluster, text, &found, err);
    if (rc == 0 && str_is(found.m.topic, c->letters.topic)) {
        *out = (struct named_letter){queue_of(c, found.broker->name, found.m.queue_id, err),
                                     found.m.queue_offset};
        rc = out->queue ? 0 : ERR_IO;
    } else if (rc == 0 || rc == ERR_NOT_FOUND) {
        rc = find_by_senders_id(c, text, out, err);
    }
    answer_release(&found.answer);
    return rc;
}

/* Named letters are taken in the order in which they died, and each once. */
static int add_named(struct choice *c, struct err *err)
{
    struct named_letter *all = NULL;
    uint32_t count = 0, cap = 0;
    int rc = 0;
    for (const struct json *id = json_first(c->plan->args, "ids"); id && rc == 0; id = id->next) {
        all = mem_grow(all, count, &cap, sizeof *all);
        rc = find_letter(c, id, &all[count++], err);
    }
    if (rc == 0 && count > 0)
        qsort(all, count, sizeof *all, compare_named);
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        if (i > 0 && compare_named(&all[i - 1], &all[i]) == 0)
            continue;
        all[i].queue->from = all[i].offset;
        all[i].queue->to = all[i].offset + 1;
        rc = add_steps(c, all[i].queue, err);
    }
    free(all);
    return rc;
}

static int preview_letters(struct plan *p, bool discards, struct err *err)
{
    struct choice *c;
    int rc = open_choice(p, discards, &c, err);
    struct scan *scan = &c->letters.scan;
    if (rc == 0 && c->is_named)
        rc = add_named(c, err);
    for (uint32_t i = 0; rc == 0 && !c->is_named && i < scan->count; i++)
        rc = add_steps(c, &scan->queues[i], err);
    if (rc >= 0 && !c->is_named)
        missing_add_absent(&scan->missing, scan->site, c->letters.topic);
    if (rc >= 0 && !c->is_named && scan->missing.count > 0) {
        if (c->hooks)
            rc = missing_error(&scan->missing, err);
        plan_warn(p, "lettersMissing");
    }
    close_choice(c);
    return rc == SCAN_ENOUGH ? 0 : rc;
}

int preview_resend_dead_letters(struct plan *p, struct err *err)
{
    return preview_letters(p, false, err);
}

int preview_discard_dead_letters(struct plan *p, struct err *err)
{
    return preview_letters(p, true, err);
}
