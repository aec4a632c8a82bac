/* plan.c - see plan.h. */
#include "admin/plans/plan.h"

#include <stdio.h>

#include "admin/listing.h"
#include "admin/plans/topic_lists.h"
#include "common/base/mem.h"
#include "common/text/secret.h"

/* ---- steps and warnings ---- */

const char *step_result_name(enum step_result result)
{
    static const char *const names[] = {"planned", "done",     "unchanged", "refused",
                                        "unknown", "notTried", "following"};
    return names[result];
}

bool step_has_before(const struct step *s)
{
    return s->before;
}

static void release_step(struct step *s)
{
    char *texts[] = {s->broker, s->topic, s->group,     s->subject, s->before,
                     s->after,  s->now,   s->deletions, s->remark};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        free(texts[i]);
    secret_free(s->password);
    share_names_clear(&s->named);
}

struct step *plan_add(struct plan *p, const struct step_kind *kind, const char *broker, struct str topic,
                      struct str group)
{
    struct step s = {.kind = kind,
                     .broker = mem_copy(broker, strlen(broker)),
                     .topic = mem_copy(topic.p, topic.len),
                     .group = mem_copy(group.p, group.len),
                     .subject = mem_copy("", 0),
                     .queue_id = -1,
                     .is_absent = kind->prefix && plan_is_absent(p, broker)};
    if (p->count == p->context.steps_max) {
        p->overflowed = true;
        release_step(&p->steps[--p->count]);
    }
    p->steps = mem_grow(p->steps, p->count, &p->cap, sizeof *p->steps);
    p->steps[p->count] = s;
    return &p->steps[p->count++];
}

void step_set_subject(struct step *s, struct str subject)
{
    free(s->subject);
    s->subject = mem_copy(subject.p, subject.len);
}

void plan_keep(struct plan *p, bool (*keeps)(const struct step *s))
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < p->count; i++) {
        if (keeps(&p->steps[i]))
            p->steps[kept++] = p->steps[i];
        else
            release_step(&p->steps[i]);
    }
    p->count = kept;
}

bool plan_warns(const struct plan *p, const char *code)
{
    for (uint32_t i = 0; i < p->warning_count; i++)
        if (strcmp(p->warnings[i], code) == 0)
            return true;
    return false;
}

void plan_warn(struct plan *p, const char *code)
{
    if (!plan_warns(p, code) && p->warning_count < PLAN_WARNINGS_MAX)
        p->warnings[p->warning_count++] = code;
}

void plan_spare_equal(struct plan *p, struct step *s)
{
    if (!p->context.target && value_equal(s->before, s->after))
        s->result = STEP_UNCHANGED;
}

static void weigh_all(struct plan *p)
{
    for (uint32_t i = 0; i < p->count; i++)
        if (p->steps[i].kind->weigh)
            p->steps[i].kind->weigh(p, &p->steps[i]);
}

static void add_to(int64_t *sum, int64_t count)
{
    if (count > 0)
        *sum = count > INT64_MAX - *sum ? INT64_MAX : *sum + count;
}

struct plan_sums plan_sums(const struct plan *p)
{
    struct plan_sums sums = {0};
    for (uint32_t i = 0; i < p->count; i++) {
        const struct step *s = &p->steps[i];
        if (s->result == STEP_REFUSED || s->result == STEP_NOT_TRIED)
            continue;
        add_to(&sums.skipped, s->skipped);
        add_to(&sums.repeated, s->repeated);
        add_to(&sums.messages, s->messages);
        sums.uncounted += s->skipped < 0;
    }
    return sums;
}

/* ---- other broker groups ---- */

void plan_load_members(struct plan *p)
{
    if (!p->context.shares || p->context.members || json_get_str(p->args, "broker").len > 0)
        return;
    p->members =
        members_load(p->context.site, p->cluster, json_get_str(p->args, "cluster"), MEMBERS_FOR_SETTINGS);
    p->context.members = &p->members;
}

const struct route_broker *plan_next_group(const struct plan *p, uint32_t *at)
{
    if (*at < p->cluster->broker_count)
        return &p->cluster->brokers[(*at)++];
    while (*at < p->cluster->broker_count + p->members.count) {
        const struct cluster_member *member = &p->members.at[(*at)++ - p->cluster->broker_count];
        if (member->is_absent)
            return &member->group;
    }
    return NULL;
}

bool plan_is_absent(const struct plan *p, const char *broker)
{
    const struct cluster_member *member = members_find(p->context.members, str_of(broker));
    return member && member->is_absent;
}

bool plan_may_be_elsewhere(struct plan *p, const struct step *s, bool as_static)
{
    if (p->count < PLAN_LISTED_MIN)
        return true;
    if (!p->topic_lists)
        p->topic_lists = topic_lists_new(p->context.site);
    return topic_lists_may_have(p->topic_lists, s->topic, as_static, s->is_before_unknown ? "" : s->broker);
}

/* ---- runs ---- */

static bool same_place(const struct step *a, const struct step *b)
{
    return a->kind == b->kind && strcmp(a->broker, b->broker) == 0;
}

static bool same_names(const struct step *a, const struct step *b)
{
    return strcmp(a->topic, b->topic) == 0 && strcmp(a->group, b->group) == 0 &&
           strcmp(a->subject, b->subject) == 0;
}

static uint32_t run_length(const struct plan *p, uint32_t first)
{
    const struct step *run = &p->steps[first];
    uint32_t count = 1;
    while (first + count < p->count && count < run->kind->run_max && same_place(run, &run[count]) &&
           (!run->kind->of_queues || same_names(run, &run[count])))
        count++;
    return count;
}

static int too_many_steps(const struct plan *p, struct err *err)
{
    return err_set(err, ERR_TOO_LARGE, "a plan has at most %u steps: do it in parts", p->context.steps_max);
}

bool plan_goes_on_without(const struct plan *p, int rc)
{
    return rc == ERR_INVALID && p->context.target && asker_was_denied(p->context.site.asker);
}

int plan_read(struct plan *p, uint32_t first, struct err *err)
{
    int rc = p->overflowed ? too_many_steps(p, err) : 0;
    for (uint32_t at = first, count; at < p->count && rc == 0; at += count) {
        count = run_length(p, at);
        rc = p->steps[at].kind->read(p, &p->steps[at], count, err);
        if (!plan_goes_on_without(p, rc))
            continue;
        for (uint32_t i = at; i < at + count; i++)
            p->steps[i].is_before_unknown = !p->steps[i].now;
        rc = 0;
    }
    for (uint32_t i = first; i < p->count; i++) {
        value_set(&p->steps[i].before, p->steps[i].now);
        value_set(&p->steps[i].now, NULL);
    }
    return rc;
}

/* ---- making ---- */

static int load_cluster(struct plan *p, struct err *err)
{
    if (!p->context.target)
        return site_brokers(p->context.site, &p->cluster, err);
    p->cluster = mem_new(1, sizeof *p->cluster + sizeof *p->context.target);
    p->cluster->broker_count = 1;
    struct route_broker *b = memcpy(p->cluster->brokers, p->context.target, sizeof *b);
    if (!b->name[0])
        snprintf(b->name, sizeof b->name, "%.*s", (int)sizeof b->name - 1,
                 p->context.target->replicas[0].address);
    return 0;
}

int plan_make(const struct plan_context *context, plan_preview *preview, struct str args, struct plan **out,
              struct err *err)
{
    struct plan *p = *out = mem_new(1, sizeof *p);
    p->context = *context;
    int rc = json_parse(args, PLAN_NODES_MAX, &p->doc, err);
    p->args = rc == 0 ? json_root(p->doc) : NULL;
    rc = rc != 0 ? rc : load_cluster(p, err);
    rc = rc != 0 ? rc : preview(p, err);
    if (rc == 0 && p->overflowed)
        rc = too_many_steps(p, err);
    if (rc != 0) {
        plan_free(p);
        *out = NULL;
        return err->code = rc;
    }
    weigh_all(p);
    return 0;
}

void plan_free(struct plan *p)
{
    if (!p)
        return;
    for (uint32_t i = 0; i < p->count; i++)
        release_step(&p->steps[i]);
    free(p->steps);
    members_release(&p->members);
    share_names_clear(&p->following);
    topic_lists_free(p->topic_lists);
    free(p->outlook);
    free(p->cluster);
    json_free(p->doc);
    free(p);
}

size_t plan_shrink(struct plan *p)
{
    free(p->cluster);
    json_free(p->doc);
    members_release(&p->members);
    topic_lists_free(p->topic_lists);
    p->topic_lists = NULL;
    p->cluster = NULL;
    p->doc = NULL;
    p->args = NULL;
    size_t bytes = p->cap * sizeof *p->steps + str_of(p->outlook).len;
    for (uint32_t i = 0; i < p->count; i++) {
        struct step *s = &p->steps[i];
        share_names_clear(&s->named);
        bytes += strlen(s->broker) + strlen(s->topic) + strlen(s->group) + strlen(s->subject) +
                 str_of(s->before).len + str_of(s->after).len + str_of(s->deletions).len;
    }
    return bytes;
}

static bool step_holds(const struct step *shown, struct step *fresh)
{
    if (!same_place(shown, fresh) || !same_names(shown, fresh) || shown->queue_id != fresh->queue_id)
        return false;
    if ((fresh->deletions && !shown->deletions) || fresh->is_absent != shown->is_absent)
        return false;
    if (shown->kind->holds)
        return shown->kind->holds(shown, fresh);
    return value_equal(shown->before, fresh->before) && value_equal(shown->after, fresh->after);
}

/* A yes to deleting an empty topic is no yes to losing the messages that have come since. Two warnings only say that
 * consumers have gone on, and the kinds judge that themselves. */
static bool has_new_danger(const struct plan *shown, const struct plan *fresh)
{
    for (uint32_t i = 0; i < fresh->warning_count; i++) {
        const char *code = fresh->warnings[i];
        if (!plan_warns(shown, code) && strcmp(code, "changedSince") != 0 && strcmp(code, "moreLetters") != 0)
            return true;
    }
    return false;
}

bool plan_holds(const struct plan *shown, struct plan *fresh)
{
    bool holds = shown->count == fresh->count;
    for (uint32_t i = 0; i < shown->count && holds; i++)
        holds = step_holds(&shown->steps[i], &fresh->steps[i]);
    weigh_all(fresh);
    return holds && !has_new_danger(shown, fresh);
}

/* ---- applying ---- */

static bool is_unanswered(int rc)
{
    return rc == ERR_TIMEOUT || rc == ERR_CLOSED || rc == ERR_NOT_LEADER;
}

static enum step_result result_of(const struct step *s, int rc)
{
    if (rc == 0)
        return s->kind->read && !s->password && value_equal(s->before, s->after) ? STEP_UNCHANGED : STEP_DONE;
    return is_unanswered(rc) ? STEP_UNKNOWN : STEP_REFUSED;
}

void plan_stop_at(struct step *first, const struct step *end)
{
    for (struct step *s = first; s < end; s++)
        if (s->result == STEP_PLANNED)
            s->result = STEP_NOT_TRIED;
}

static int write_run(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    bool wanted = false;
    for (uint32_t i = 0; i < count; i++)
        wanted |= run[i].result == STEP_PLANNED;
    int rc = wanted ? run->kind->write(p, run, count, err) : 0;
    if (rc == ERR_UNSUPPORTED && count > 1) {
        rc = 0;
        for (uint32_t i = 0; i < count && rc == 0; i++)
            rc = write_run(p, &run[i], 1, err);
        return rc;
    }
    for (uint32_t i = 0; i < count; i++)
        if (run[i].result == STEP_PLANNED)
            run[i].result = result_of(&run[i], rc);
    return rc;
}

/* RocketMQ completes a new group with the defaults of its own version. */
static bool was_only_completed(const struct step *s)
{
    if (!s->kind->is_object || s->before || !s->after || !s->now)
        return false;
    struct json_doc *now = value_parse(s->now), *after = value_parse(s->after);
    char *merged = NULL;
    bool agrees = value_set_merged(&merged, json_root(now), json_root(after)) && value_equal(merged, s->now);
    free(merged);
    json_free(after);
    json_free(now);
    return agrees;
}

/* The old value does not settle an unknown result: the write may still be on its way. */
static void read_back(struct plan *p, struct step *run, uint32_t count)
{
    struct err ignored;
    if (run->kind->read(p, run, count, &ignored) != 0) {
        plan_warn(p, "notReadBack");
        return;
    }
    for (struct step *s = run; s < run + count; s++) {
        s->was_read = true;
        bool as_planned = value_equal(s->now, s->after);
        if (as_planned && (s->result == STEP_UNKNOWN || s->result == STEP_REFUSED) &&
            !value_equal(s->before, s->now))
            s->result = STEP_DONE;
        if (!as_planned && s->result == STEP_DONE && !was_only_completed(s))
            plan_warn(p, "differsNow");
    }
}

int plan_apply(struct plan *p, struct err *err)
{
    int rc = 0;
    for (uint32_t at = 0, count; at < p->count && rc == 0; at += count) {
        count = run_length(p, at);
        if (p->steps[at].is_absent)
            continue;
        rc = write_run(p, &p->steps[at], count, err);
        if (p->steps[at].kind->read && !p->context.target)
            read_back(p, &p->steps[at], count);
    }
    for (uint32_t i = 0; i < p->count; i++)
        if (p->steps[i].result == STEP_PLANNED && (rc != 0 || !p->steps[i].is_absent))
            p->steps[i].result = STEP_NOT_TRIED;
    return rc;
}

/* ---- arguments ---- */

bool plan_undoes_warning(const struct plan *p, const char *code)
{
    for (const struct json *w = json_first(p->args, "warnings"); w; w = w->next)
        if (str_is(json_str(w), code))
            return true;
    return false;
}

int plan_name(const struct plan *p, const char *key, struct str *out, struct err *err)
{
    *out = json_get_str(p->args, key);
    if (out->len == 0 || out->len > PLAN_NAME_MAX || memchr(out->p, '\0', out->len))
        return err_set(err, ERR_INVALID, "%s: a name of 1 to %u bytes is wanted", key, PLAN_NAME_MAX);
    return 0;
}

int plan_copy_name(const struct plan *p, const char *key, char out[PLAN_NAME_MAX + 1], struct err *err)
{
    struct str name;
    int rc = plan_name(p, key, &name, err);
    ENSURE(rc != 0 || str_copy(name, out, PLAN_NAME_MAX + 1));
    return rc;
}

int plan_narrow_cluster(struct plan *p, struct err *err)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < p->cluster->broker_count; i++)
        if (plan_selects_broker(p, &p->cluster->brokers[i]))
            p->cluster->brokers[count++] = p->cluster->brokers[i];
    p->cluster->broker_count = count;
    return count > 0 ? 0 : err_set(err, ERR_INVALID, "no nameserver knows such a broker group");
}

int plan_number(const struct plan *p, const char *key, int64_t min, int64_t max, int64_t *out,
                struct err *err)
{
    if (!str_to_i64(json_get_str(p->args, key), out) || *out < min || *out > max)
        return err_set(err, ERR_INVALID, "%s: a whole number from %lld to %lld is wanted", key,
                       (long long)min, (long long)max);
    return 0;
}

bool plan_selects_broker(const struct plan *p, const struct route_broker *b)
{
    struct str broker = json_get_str(p->args, "broker"), cluster = json_get_str(p->args, "cluster");
    bool named = broker.len == 0 || str_is(broker, b->name) || route_has_address(b, broker);
    return named && (cluster.len == 0 || str_is(cluster, b->cluster));
}

/* ---- asking ---- */

static int error_of(int32_t response_code)
{
    switch (response_code) {
    case RC_SERVICE_NOT_AVAILABLE:
        return ERR_NOT_LEADER;
    case RC_FLUSH_DISK_TIMEOUT: /* with these a message may be stored, or consumed */
    case RC_SLAVE_NOT_AVAILABLE:
    case RC_FLUSH_SLAVE_TIMEOUT:
    case RC_CONSUME_MSG_TIMEOUT:
        return ERR_TIMEOUT;
    default:
        return site_error_of(response_code, ERR_INVALID);
    }
}

static int send_once(struct plan *p, const char *broker, struct remoting_out *q, struct str body,
                     struct answer *answer, struct err *err)
{
    const struct route_broker *b = route_find(p->cluster, broker);
    struct answer r = {0};
    int rc = b ? ask(p->context.site.asker, b->replicas[0].address, q, body.p, body.len, &r, err)
               : err_set(err, ERR_INVALID, "no nameserver knows a broker named %s", broker);
    bool is_named = !p->context.target || p->context.target->name[0];
    if (b && rc != 0)
        rc = err_set(err, rc == ERR_TIMEOUT ? rc : ERR_CLOSED, "%s%s%s", is_named ? broker : "",
                     is_named ? ": " : "", err->text);
    else if (r.code != RC_SUCCESS)
        rc = err_set(err, error_of(r.code), "%s answered %d: %.*s", broker, r.code, (int)r.remark.len,
                     r.remark.p);
    if (rc != 0 || !answer)
        answer_release(&r);
    if (answer)
        *answer = r;
    return rc;
}

static void put_first_replica_last(struct route_broker *b)
{
    struct route_replica first = b->replicas[0];
    memmove(b->replicas, b->replicas + 1, (b->replica_count - 1) * sizeof first);
    b->replicas[b->replica_count - 1] = first;
}

int plan_ask(struct plan *p, const char *broker, struct remoting_out *q, struct str body,
             struct answer *answer, struct err *err)
{
    const struct route_broker *b = route_find(p->cluster, broker);
    int rc = send_once(p, broker, q, body, answer, err);
    for (uint32_t tried = 1; is_unanswered(rc) && tried < b->replica_count; tried++) {
        put_first_replica_last(&p->cluster->brokers[b - p->cluster->brokers]);
        rc = send_once(p, broker, q, body, answer, err);
    }
    return p->context.target && b ? ask_round_ended(rc, b->replica_count, err) : rc;
}

int plan_tell(struct plan *p, const char *broker, struct remoting_out *q, struct str body,
              struct answer *answer, struct err *err)
{
    return p->context.target ? plan_ask(p, broker, q, body, answer, err)
                             : send_once(p, broker, q, body, answer, err);
}

int plan_tell_repeatable(struct plan *p, const char *broker, struct remoting_out *q, struct err *err)
{
    int rc = send_once(p, broker, q, STR(""), NULL, err);
    if (!is_unanswered(rc))
        return rc;
    rc = plan_ask(p, broker, q, STR(""), NULL, err);
    return rc == 0 ? 0 : err_set(err, rc, "a first attempt got no answer, and then: %s", err->text);
}

int plan_ask_json(struct plan *p, const char *broker, struct remoting_out *q, struct str body,
                  struct json_doc **out, struct err *err)
{
    struct answer answer;
    *out = NULL;
    int rc = plan_ask(p, broker, q, body, &answer, err);
    return rc != 0 ? rc : site_parse(&answer, out, err);
}

struct list_source {
    struct plan *plan;
    const char *broker;
};

static int ask_page(void *arg, struct remoting_out *q, struct answer *answer, struct err *err)
{
    const struct list_source *source = arg;
    return plan_ask(source->plan, source->broker, q, STR(""), answer, err);
}

int plan_ask_list(struct plan *p, const char *broker, int32_t code, struct json_doc **out, struct err *err)
{
    return listing_load(ask_page, &(struct list_source){p, broker}, code, out, err);
}
