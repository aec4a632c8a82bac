/* offsets.c - see offsets.h. Previews and reads are dry runs of MOVE_OFFSETS (docs/internals/formats/remoting.md). */
#include "admin/plans/offsets.h"

#include <stdlib.h>
#include <sys/param.h>

#include "admin/lags.h"
#include "admin/plans/stock_offsets.h"
#include "admin/static_layout.h"
#include "common/base/cut.h"

/* ---- MOVE_OFFSETS ---- */

static void begin_request(struct remoting_out *q, struct str group, struct str topic, bool dry_run)
{
    *q = request_with(MOVE_OFFSETS, "group", group);
    remoting_put_str(q, "topic", topic);
    remoting_put_bool(q, "dryRun", dry_run);
}

/* `answer` may be NULL. */
static const struct json *first_row(struct plan *p, const struct json_doc *answer)
{
    const struct json *root = json_root(answer), *rows = json_get(root, "queues");
    if (json_get_bool(root, "online", false))
        plan_warn(p, "clientsOnline");
    return rows ? rows->first : NULL;
}

static void take_row(struct step *s, const struct json *row, char **offset)
{
    value_set_number(offset, json_get_i64(row, "before", -1));
    s->min = json_get_i64(row, "minOffset", 0);
    s->max = json_get_i64(row, "maxOffset", 0);
    /* Only a dry run has these. */
    s->finished_passed = json_get_i64(row, "finishedPassed", s->finished_passed);
    s->finished_repeated = json_get_i64(row, "finishedRepeated", s->finished_repeated);
}

/* Such a step is sent with onlyForward. A hanging consumer may wake up just before the write and get a thousand
 * messages further; "skip one" must not then move it back. */
static bool goes_forward(const struct step *s)
{
    return s->before && value_number(s->before) <= value_number(s->after);
}

/* The body that names the offsets of a run, which has at least one such step. Lent by `body`. */
static struct str list_offsets(struct bld *body, const struct step *run, uint32_t count, bool planned_only)
{
    for (const struct step *s = run; s < run + count; s++)
        if (!planned_only || s->result == STEP_PLANNED)
            bld_fmt(body, "%c{\"queueId\":%lld,\"offset\":%lld,\"onlyForward\":%s}", body->b ? ',' : '[',
                    (long long)s->queue_id, (long long)value_number(s->after),
                    goes_forward(s) ? "true" : "false");
    bld_str(body, STR("]"));
    return value_text(body);
}

/* ---- the kind ---- */

static void weigh_offset(struct plan *p, struct step *s)
{
    int64_t before = value_number(s->before), after = value_number(s->after);
    s->skipped = s->repeated = -1;
    if (before < 0 && after >= 0)
        plan_warn(p, "unknownLag");
    if (before < 0 || after < 0)
        return;
    if (before < s->min || after < s->min)
        plan_warn(p, "outsideKept");
    int64_t forward = MAX(after, s->min) - MAX(before > s->max ? MAX(s->max, 0) : before, s->min);
    s->skipped = MAX(forward - s->finished_passed, 0);
    s->repeated = MAX(-forward, 0) + s->finished_repeated;
}

/* If offsets are still to be written, as in the preview of an undo, the group's consumers may stand in the way. */
static int read_stock_offsets(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    int rc = 0;
    bool will_write = false;
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        will_write |= run[i].after && run[i].result == STEP_PLANNED;
        rc = stock_offsets_read(p, &run[i], err);
    }
    bool online;
    return rc == 0 && will_write ? stock_offsets_check(p, run, &online, err) : rc;
}

/* The dry run also refuses an `after` that is beyond the end of its queue. */
static int read_offsets(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    struct remoting_out q;
    begin_request(&q, str_of(run->group), str_of(run->topic), true);
    struct bld body = bld_of(PLAN_TEXT_MAX_BYTES);
    struct json_doc *doc;
    int rc = plan_ask_json(p, run->broker, &q, list_offsets(&body, run, count, false), &doc, err);
    const struct json *row = first_row(p, doc);
    for (uint32_t i = 0; i < count; i++, row = row ? row->next : NULL)
        take_row(&run[i], row, &run[i].now);
    json_free(doc);
    bld_drop(&body);
    if (rc == ERR_NOT_FOUND)
        plan_warn(p, "newGroup");
    if (rc == ERR_UNSUPPORTED)
        return read_stock_offsets(p, run, count, err);
    return rc == ERR_NOT_FOUND ? 0 : rc; /* a group that is not there has no offsets */
}

/* Consumers go on committing, so only the answer to the write knows exactly where they stood. */
static void correct_before(struct plan *p, struct step *run, uint32_t count, struct str answer)
{
    struct json_doc *doc;
    struct err ignored;
    if (json_parse(answer, SITE_NODES_MAX, &doc, &ignored) != 0)
        return;
    const struct json *row = first_row(p, doc);
    for (struct step *s = run; s < run + count && row; s++) {
        if (s->queue_id != json_get_i64(row, "queueId", -1))
            continue;
        take_row(s, row, &s->before);
        value_set_number(&s->after, json_get_i64(row, "after", -1));
        weigh_offset(p, s);
        row = row->next;
    }
    json_free(doc);
}

/* An offset that stays is written too: its consumer may be further than it has committed. */
static int write_offsets(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    struct remoting_out q;
    begin_request(&q, str_of(run->group), str_of(run->topic), false);
    remoting_put_bool(&q, "mayBeNew", true); /* the preview has looked for mistyped names */
    struct bld body = bld_of(PLAN_TEXT_MAX_BYTES);
    struct answer answer;
    int rc = plan_tell(p, run->broker, &q, list_offsets(&body, run, count, true), &answer, err);
    if (rc == 0)
        correct_before(p, run, count, answer_body(&answer));
    answer_release(&answer);
    bld_drop(&body);
    return rc == ERR_UNSUPPORTED && count == 1 ? stock_offsets_write(p, run, err) : rc;
}

/* The offset goes where the operator saw it go, so messages that have come since are not skipped. A group may consume
 * meanwhile, or no plan for a running one could be applied. But a plan must not skip more than it has shown, nor turn
 * from skipping into repeating. */
static bool offset_holds(const struct step *shown, struct step *fresh)
{
    int64_t was = value_number(shown->before), is = value_number(fresh->before),
            target = value_number(shown->after);
    if (is < was || (was < 0 && is >= 0))
        return false;
    bool overtaken = was <= target && target < is;
    if (overtaken)
        fresh->result = STEP_UNCHANGED;
    value_set_number(&fresh->after, overtaken ? is : target);
    return !overtaken || target == shown->max; /* it was to go to the end, and has got there by itself */
}

const struct step_kind offset_kind = {.name = "offset",
                                      .run_max = ROUTE_QUEUES_MAX,
                                      .of_queues = true,
                                      .read = read_offsets,
                                      .write = write_offsets,
                                      .weigh = weigh_offset,
                                      .holds = offset_holds};

/* ---- from a wish to steps ---- */

static struct step *add_queue(struct plan *p, const struct move *m, const char *broker, int64_t queue_id)
{
    struct step *s = plan_add(p, &offset_kind, broker, m->topic, m->group);
    s->queue_id = queue_id;
    return s;
}

static int add_stock_queues(struct plan *p, const struct move *m, const struct route_broker *b,
                            struct err *err)
{
    if (m->queue_id >= b->read_queues)
        return err_set(err, ERR_INVALID, "%s has no queue %lld of this topic", b->name,
                       (long long)m->queue_id);
    int rc = 0;
    for (uint32_t id = 0; id < b->read_queues && rc == 0 && !p->overflowed; id++)
        if (m->queue_id < 0 || m->queue_id == id)
            rc = stock_offsets_plan(p, m, add_queue(p, m, b->name, id), err);
    bool online;
    return rc != 0 ? rc : stock_offsets_check(p, &p->steps[p->count - 1], &online, err);
}

static int add_queues(struct plan *p, const struct move *m, const char *broker, struct err *err)
{
    struct remoting_out q;
    begin_request(&q, m->group, m->topic, true);
    if (m->source.len > 0)
        remoting_put_str(&q, "srcGroup", m->source);
    remoting_put_i64(&q, "timestamp", m->time_ms);
    remoting_put_i64(&q, "queueId", m->queue_id);
    remoting_put_i64(&q, "offset", m->offset);
    remoting_put_bool(&q, "isForce", !m->only_back);
    struct json_doc *doc;
    int rc = plan_ask_json(p, broker, &q, STR(""), &doc, err);
    for (const struct json *row = first_row(p, doc); row; row = row->next) {
        struct step *s = add_queue(p, m, broker, json_get_i64(row, "queueId", -1));
        take_row(s, row, &s->before);
        value_set_number(&s->after, json_get_i64(row, "after", -1));
    }
    json_free(doc);
    return rc;
}

/* A consumer goes on in the newest piece that it has begun, so a logical queue's pieces move together. `offset` is
 * logical, or -1. */
static int add_chain(struct plan *p, const struct move *whole, const struct static_queue *q, int64_t offset,
                     struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; i < q->count && q->pieces[i].first_offset != STATIC_UNKNOWN && rc == 0; i++) {
        const struct static_piece *piece = &q->pieces[i];
        struct move m = *whole;
        m.queue_id = piece->queue_id;
        if (offset >= 0) {
            bool is_before = piece->first_offset > offset;
            bool is_behind =
                i + 1 < q->count && piece->length >= 0 && offset >= piece->first_offset + piece->length;
            m.offset = is_before || is_behind ? -1 : offset - piece->first_offset;
            m.time_ms = is_before ? 0 : -1;
        }
        rc = add_queues(p, &m, piece->broker, err);
    }
    return rc;
}

/* Returns the logical offset of the named piece's beginning, 0 if the logical queue is named, or -1 if neither is. */
static int64_t find_selected(const struct plan *p, const struct move *m, const struct static_mapping *mapping,
                             uint32_t id)
{
    const struct static_queue *q = &mapping->queues[id];
    if (str_starts(json_get_str(p->args, "broker"), STATIC_BROKER_PREFIX))
        return m->queue_id < 0 || m->queue_id == id ? 0 : -1;
    for (uint32_t i = 0; i < q->count; i++) {
        const struct route_broker *b = route_find(p->cluster, q->pieces[i].broker);
        if (b && plan_selects_broker(p, b) && (m->queue_id < 0 || m->queue_id == q->pieces[i].queue_id))
            return q->pieces[i].first_offset;
    }
    return -1;
}

static int by_broker_and_queue(const void *x, const void *y)
{
    const struct step *a = x, *b = y;
    int order = strcmp(a->broker, b->broker);
    return order != 0 ? order : (a->queue_id > b->queue_id) - (a->queue_id < b->queue_id);
}

static int add_chains(struct plan *p, const struct move *m, const struct static_mapping *mapping,
                      struct err *err)
{
    uint32_t first = p->count;
    int rc = 0;
    for (uint32_t id = 0; id < mapping->queue_count && rc == 0; id++) {
        int64_t base = find_selected(p, m, mapping, id);
        if (base >= 0)
            rc = add_chain(p, m, &mapping->queues[id],
                           m->offset < 0 ? -1 : MIN(m->offset, INT64_MAX - base) + base, err);
    }
    if (p->count > first)
        qsort(p->steps + first, p->count - first, sizeof *p->steps, by_broker_and_queue);
    return rc != 0 || p->count > first
               ? rc
               : err_set(err, ERR_NO_ROUTE, "static topic %s has no such queue", mapping->topic);
}

static int add_groups(struct plan *p, const struct move *m, struct err *err)
{
    char topic[PLAN_NAME_MAX + 1];
    str_copy(m->topic, topic, sizeof topic);
    struct route *r = NULL;
    int rc = site_route(p->context.site, topic, &r, err);
    bool found = false;
    for (uint32_t i = 0; rc == 0 && i < r->broker_count; i++) {
        const struct route_broker *b = &r->brokers[i];
        if (b->read_queues == 0 || !plan_selects_broker(p, b))
            continue;
        found = true;
        rc = add_queues(p, m, b->name, err);
        if (rc == ERR_UNSUPPORTED)
            rc = add_stock_queues(p, m, b, err);
    }
    free(r);
    return rc != 0 || found ? rc
                            : err_set(err, ERR_NO_ROUTE, "topic %s has no queues on such a broker", topic);
}

static int add_topic(struct plan *p, const struct move *m, struct err *err)
{
    char topic[PLAN_NAME_MAX + 1];
    struct static_layout layout = {0};
    struct err why; /* For an ordinary topic only the named groups must answer. */
    str_copy(m->topic, topic, sizeof topic);
    bool is_partial = json_get_str(p->args, "broker").len > 0 || json_get_str(p->args, "cluster").len > 0;
    int rc =
        is_partial && !m->is_of_one_piece ? static_layout_of_topic(p->context.site, topic, &layout, &why) : 0;
    if (layout.mapping.queue_count == 0)
        rc = add_groups(p, m, err);
    else
        rc = rc != 0 ? err_set(err, rc, "%s", why.text) : add_chains(p, m, &layout.mapping, err);
    static_layout_release(&layout);
    return rc;
}

/* The queues that a group reads, but for those of its retries; sorted by topic. */
static int load_queues(struct plan *p, struct str group, struct lags *out, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; i < p->cluster->broker_count && rc == 0; i++) {
        if (!plan_selects_broker(p, &p->cluster->brokers[i]))
            continue;
        struct remoting_out q = request_with(GET_CONSUME_STATS, "consumerGroup", group);
        struct json_doc *doc;
        rc = plan_ask_json(p, p->cluster->brokers[i].name, &q, STR(""), &doc, err);
        if (rc == 0)
            lags_add(out, json_root(doc));
        json_free(doc);
    }
    uint32_t kept = 0;
    for (uint32_t i = 0; i < out->count; i++)
        if (!str_starts(str_of(out->rows[i].queue.topic), RETRY_PREFIX))
            out->rows[kept++] = out->rows[i];
    out->count = kept;
    lags_sort(out, false);
    return rc;
}

static int add_all_topics(struct plan *p, struct move m, struct err *err)
{
    struct str reader = m.source.len > 0 ? m.source : m.group;
    struct lags queues = {0};
    int rc = load_queues(p, reader, &queues, err);
    if (rc == 0 && queues.count == 0)
        rc = err_set(err, ERR_NOT_FOUND, "group %.*s has no offsets", (int)reader.len, reader.p);
    for (uint32_t i = 0; i < queues.count && rc == 0; i++) {
        if (str_is(m.topic, queues.rows[i].queue.topic))
            continue;
        m.topic = str_of(queues.rows[i].queue.topic);
        rc = add_topic(p, &m, err);
    }
    free(queues.rows);
    return rc;
}

/* Completes `m` with the arguments that all moves have. */
static int add_move(struct plan *p, struct move m, bool one_queue, struct err *err)
{
    m.queue_id = -1;
    m.only_back = json_get_bool(p->args, "onlyBack", false);
    int rc = plan_name(p, "group", &m.group, err);
    if (one_queue || json_get(p->args, "queueId")) {
        struct str broker;
        rc = rc != 0 ? rc : plan_name(p, "broker", &broker, err);
        rc = rc != 0 ? rc : plan_number(p, "queueId", 0, ROUTE_QUEUES_MAX - 1, &m.queue_id, err);
    } else if (!json_get(p->args, "topic")) {
        return rc != 0 ? rc : add_all_topics(p, m, err);
    }
    rc = rc != 0 ? rc : plan_name(p, "topic", &m.topic, err);
    return rc != 0 ? rc : add_topic(p, &m, err);
}

/* ---- unread messages ---- */

static int64_t position_of(const struct step *s, const char *offset, int64_t without)
{
    return value_number(offset) < 0 ? without : MIN(MAX(value_number(offset), s->min), s->max);
}

/* Sets `unread` in the steps of a move, which are sorted by topic. A group that reads a topic is owed all of a queue on
 * which it has no offset. One that does not read it is owed nothing, and may begin anywhere. */
static void count_unread(struct plan *p)
{
    for (struct step *first = p->steps, *end = first; first < p->steps + p->count; first = end) {
        bool reads = plan_warns(p, "clientsOnline");
        for (; end < p->steps + p->count && strcmp(end->topic, first->topic) == 0; end++)
            reads |= value_number(end->before) >= 0;
        for (struct step *s = first; s < end && reads; s++)
            if (!value_equal(s->before, s->after))
                s->unread = MAX(position_of(s, s->after, s->max) - position_of(s, s->before, s->min) -
                                    s->finished_passed,
                                0);
    }
}

static int add_counted_move(struct plan *p, struct move m, bool one_queue, struct err *err)
{
    int rc = add_move(p, m, one_queue, err);
    if (rc == 0)
        count_unread(p);
    return rc;
}

int64_t offsets_count_backlog(struct plan *p, const struct step *s)
{
    struct remoting_out q = request_with(GET_CONSUME_STATS, "consumerGroup", str_of(s->group));
    struct json_doc *doc;
    struct err ignored; /* The deletion then needs consent, as if it had found messages. */
    if (s->is_absent || plan_ask_json(p, s->broker, &q, STR(""), &doc, &ignored) != 0)
        return -1;
    struct lags queues = {0};
    lags_add(&queues, json_root(doc));
    json_free(doc);
    int64_t sum = 0;
    for (uint32_t i = 0; i < queues.count && sum >= 0; i++) {
        const struct lag_row *row = &queues.rows[i];
        if (str_starts(str_of(row->queue.topic), RETRY_PREFIX) &&
            strcmp(row->queue.topic + strlen(RETRY_PREFIX), s->group) == 0)
            continue;
        sum = row->offset < 0 && row->end > 0 ? -1 : sum + MIN(MAX(row->lag, 0), INT64_MAX - sum);
    }
    free(queues.rows);
    return sum;
}

/* ---- previews ---- */

static const struct move to_the_end = {.offset = -1, .time_ms = -1};

int preview_skip_backlog(struct plan *p, struct err *err)
{
    return add_counted_move(p, to_the_end, false, err);
}

int preview_reset_offset(struct plan *p, struct err *err)
{
    struct move m = to_the_end;
    int rc = plan_number(p, "time", -1, INT64_MAX, &m.time_ms, err);
    return rc != 0 ? rc : add_counted_move(p, m, false, err);
}

int preview_set_offset(struct plan *p, struct err *err)
{
    struct move m = to_the_end;
    int rc = plan_number(p, "offset", 0, INT64_MAX, &m.offset, err);
    return rc != 0 ? rc : add_counted_move(p, m, true, err);
}

int preview_copy_offsets(struct plan *p, struct err *err)
{
    struct move m = to_the_end;
    int rc = plan_name(p, "from", &m.source, err);
    return rc != 0 ? rc : add_counted_move(p, m, false, err);
}

int preview_pass_message(struct plan *p, struct err *err)
{
    struct move m = to_the_end;
    m.is_of_one_piece = true;
    int rc = add_move(p, m, true, err);
    if (rc != 0 || p->count == 0)
        return rc;
    struct step *s = p->steps;
    int64_t at = value_number(s->before);
    if (at < 0 || MAX(at, s->min) >= s->max)
        return err_set(err, ERR_INVALID, "group %s stands before no message in this queue", s->group);
    if (json_get_i64(p->args, "offset", at) != at)
        return err_set(err, ERR_INVALID, "group %s has gone on to offset %lld", s->group, (long long)at);
    value_set_number(&s->after, MAX(at, s->min) + 1);
    count_unread(p);
    return 0;
}

/* "broker-a:0=17,1=-1". False: it cannot be read, or the plan has this broker already. */
static bool add_listed(struct plan *p, const struct move *m, struct str list)
{
    char broker[ROUTE_NAME_MAX];
    str_copy(str_cut(&list, ':'), broker, sizeof broker);
    for (uint32_t i = 0; i < p->count; i++)
        if (strcmp(p->steps[i].broker, broker) == 0)
            return false;
    do {
        struct str pair = str_cut(&list, ',');
        int64_t id, offset;
        if (!str_to_i64(str_cut(&pair, '='), &id) || !str_to_i64(pair, &offset) || offset < -1)
            return false;
        value_set_number(&add_queue(p, m, broker, id)->after, offset);
    } while (list.len > 0);
    return true;
}

int preview_set_offsets(struct plan *p, struct err *err)
{
    struct move m;
    int rc = plan_name(p, "group", &m.group, err);
    rc = rc != 0 ? rc : plan_name(p, "topic", &m.topic, err);
    for (struct str list = json_get_str(p->args, "offsets"); rc == 0 && (list.len > 0 || p->count == 0);)
        if (!add_listed(p, &m, str_cut(&list, ';')))
            rc = err_set(
                err, ERR_INVALID,
                "offsets: brokers of the topic are wanted, each once: broker-a:0=17,1=4;broker-b:0=9");
    rc = rc != 0 ? rc : plan_read(p, 0, err);
    if (rc == 0 && plan_warns(p, "newGroup"))
        rc = err_set(err, ERR_NOT_FOUND, "group %s does not exist", p->steps->group);
    if (rc == 0)
        count_unread(p);
    return rc;
}

int offsets_plan_removal(struct plan *p, struct str group, struct err *err)
{
    uint32_t first = p->count;
    struct lags queues = {0};
    int rc = load_queues(p, group, &queues, err);
    for (uint32_t i = 0; i < queues.count && rc == 0; i++) {
        const lmq_queue *q = &queues.rows[i].queue;
        add_queue(p, &(struct move){.group = group, .topic = str_of(q->topic)}, q->broker, q->id);
    }
    free(queues.rows);
    return rc != 0 ? rc : plan_read(p, first, err);
}
