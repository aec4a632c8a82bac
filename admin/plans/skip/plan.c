/* plan.c - finds the message to skip, and plans its step; see plans/skip.h. Previews are dry runs of SKIP_MESSAGE. */
#include "admin/plans/skip.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/consumers.h"
#include "admin/messages/find.h"
#include "admin/plans/offsets.h"
#include "admin/plans/skip/holder.h"
#include "common/json/json_put.h"

#define COPIES_MAX \
    256u /* It limits the copies of one id that are looked at in each topic. The newest count. */

/* One stored copy of a message. Its texts are lent. */
struct copy {
    const char *broker;
    struct str topic;
    int64_t queue_id, offset, position; /* As in SKIP_MESSAGE; -1 leaves one out. */
};

/* ---- SKIP_MESSAGE ---- */

static void begin_request(struct remoting_out *q, struct str group, const struct copy *c, bool dry_run)
{
    *q = request_with(SKIP_MESSAGE, "group", group);
    remoting_put_str(q, "topic", c->topic);
    remoting_put_bool(q, "dryRun", dry_run);
    if (c->queue_id >= 0)
        remoting_put_i64(q, "queueId", c->queue_id);
    if (c->offset >= 0)
        remoting_put_i64(q, "offset", c->offset);
    if (c->position >= 0)
        remoting_put_i64(q, "position", c->position);
}

static int ask_facts(struct plan *p, struct str group, const struct copy *c, struct json_doc **facts,
                     struct err *err)
{
    struct remoting_out q;
    begin_request(&q, group, c, true);
    return plan_ask_json(p, c->broker, &q, STR(""), facts, err);
}

static bool has_state(const struct json *facts, const char *state)
{
    return str_is(json_get_str(facts, "state"), state);
}

/* `holder` may be NULL. */
static void set_value(char **value, struct str state, const struct copy *c, const struct json *facts,
                      const struct skip_holder *holder)
{
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_object(&w);
    jw_put_str(&w, "state", state);
    if (c->position >= 0)
        jw_put_i64(&w, "position", c->position);
    else
        jw_put_i64(&w, "offset", json_get_i64(facts, "offset", -1));
    const char *const names[] = {"msgId", "keys"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        struct str name = json_get_str(facts, names[i]);
        jw_put_str(&w, names[i], name.len <= PLAN_NAME_MAX ? name : STR(""));
    }
    if (holder && holder->client[0]) {
        jw_put_cstr(&w, "client", holder->client);
        jw_put_bool(&w, "clientDrops", holder->drops);
        jw_put_i64(&w, "finishedEnd", holder->finished_end);
        jw_put_i64(&w, "rewinds", json_get_i64(json_get(facts, "pulled"), "rewinds", 0));
    }
    jw_end_object(&w);
    ENSURE(value_take(value, &text));
}

static struct copy copy_of_step(const struct step *s, const struct json *value)
{
    return (struct copy){s->broker, str_of(s->topic), s->queue_id, json_get_i64(value, "offset", -1),
                         json_get_i64(value, "position", -1)};
}

/* ---- the kind ---- */

static int read_skip(struct plan *p, struct step *s, uint32_t, struct err *err)
{
    struct json_doc *after = value_parse(s->after), *facts;
    struct copy c = copy_of_step(s, json_root(after));
    int rc = ask_facts(p, str_of(s->group), &c, &facts, err);
    if (rc == 0)
        set_value(&s->now, json_get_str(json_root(facts), "state"), &c, json_root(facts), NULL);
    json_free(facts);
    json_free(after);
    return rc;
}

/* It is also sent for a message that was skipped before, because its consumer may have missed that. */
static int write_skip(struct plan *p, struct step *s, uint32_t, struct err *err)
{
    struct json_doc *doc = value_parse(s->before);
    const struct json *before = json_root(doc);
    struct copy c = copy_of_step(s, before);
    struct remoting_out q;
    begin_request(&q, str_of(s->group), &c, false);
    if (json_get(before, "client")) {
        remoting_put_str(&q, "clientId", json_get_str(before, "client"));
        remoting_put_bool(&q, "clientDrops", json_get_bool(before, "clientDrops", false));
        remoting_put_i64(&q, "finishedEnd", json_get_i64(before, "finishedEnd", 0));
        remoting_put_i64(&q, "rewinds", json_get_i64(before, "rewinds", 0));
    }
    int rc = plan_tell(p, s->broker, &q, STR(""), NULL, err);
    json_free(doc);
    return rc;
}

static bool skip_holds(const struct step *shown, struct step *fresh)
{
    return value_equal(shown->after, fresh->after) && fresh->repeated <= shown->repeated;
}

const struct step_kind skip_kind = {
    .name = "skip", .read = read_skip, .write = write_skip, .holds = skip_holds};

/* ---- from a copy to its step ---- */

static int refuse_finished(struct str group, struct err *err)
{
    return err_set(err, ERR_INVALID, "group %.*s has gone past the message, and there is nothing to skip",
                   (int)group.len, group.p);
}

static int add_step(struct plan *p, struct str group, const struct copy *c, const struct json *facts,
                    struct err *err)
{
    if (has_state(facts, "finished"))
        return refuse_finished(group, err);
    struct step *s = plan_add(p, &skip_kind, c->broker, c->topic, group);
    s->queue_id = c->queue_id;
    struct skip_holder holder = {0};
    if (json_get(facts, "pulled"))
        holder = skip_holder_ask(p, s, facts);
    else
        (void)str_copy(json_get_str(facts, "client"), holder.client, sizeof holder.client);
    bool is_new = !has_state(facts, "skipped");
    if (is_new && holder.has_finished)
        return refuse_finished(group, err);
    set_value(&s->before, json_get_str(facts, "state"), c, facts, &holder);
    set_value(&s->after, STR("skipped"), c, facts, NULL);
    s->messages = s->skipped = is_new;
    s->repeated = holder.repeated;
    if (has_state(facts, "delivered"))
        plan_warn(p, "stillRunning");
    if (json_get_i64(facts, "batchMates", 0) > 0)
        plan_warn(p, "batchWaits");
    return 0;
}

static int preview_at_offset(struct plan *p, struct str group, struct err *err)
{
    struct copy c = {.offset = -1, .position = -1};
    struct str broker;
    int rc = plan_name(p, "topic", &c.topic, err);
    rc = rc != 0 ? rc : plan_name(p, "broker", &broker, err);
    rc = rc != 0 ? rc : plan_number(p, "queueId", 0, ROUTE_QUEUES_MAX - 1, &c.queue_id, err);
    if (rc == 0 && json_get(p->args, "offset"))
        rc = plan_number(p, "offset", 0, INT64_MAX, &c.offset, err);
    if (rc != 0)
        return rc;
    for (uint32_t i = 0; i < p->cluster->broker_count && !c.broker; i++)
        c.broker = plan_selects_broker(p, &p->cluster->brokers[i]) ? p->cluster->brokers[i].name : NULL;
    if (!c.broker)
        return err_set(err, ERR_INVALID, "no nameserver knows a running broker group named %.*s",
                       (int)broker.len, broker.p);
    struct json_doc *facts;
    rc = ask_facts(p, group, &c, &facts, err);
    rc = rc != 0 ? rc : add_step(p, group, &c, json_root(facts), err);
    json_free(facts);
    return rc;
}

/* ---- from an id to a copy ---- */

/* A message that has failed is stored again for each retry. The copy to skip is the one that is still open. */
struct choice {
    struct plan *plan;
    struct str group;
    char retry_topic[sizeof RETRY_PREFIX + PLAN_NAME_MAX];
    char broker[ROUTE_NAME_MAX], topic[SITE_TOPIC_MAX]; /* `copy` points to these two. */
    struct copy copy;
    struct json_doc *facts; /* It belongs to the best copy so far, and is NULL until there is one. */
    uint32_t open;          /* So many copies are neither finished nor skipped. */
    struct err refusal;     /* A broker group has refused a copy for this reason, unless its code is 0. */
};

static int rank_of(const struct json_doc *facts)
{
    return !facts                                    ? 0
           : has_state(json_root(facts), "finished") ? 1
           : has_state(json_root(facts), "skipped")  ? 2
                                                     : 3;
}

static int consider(struct choice *choice, const char *broker, const struct stored *m, struct err *err)
{
    struct copy c = {broker, m->topic, m->queue_id, m->queue_offset, -1};
    if (str_is(m->topic, TOPIC_DELAYED)) {
        if (!str_is(message_property(m->properties, PROP_REAL_TOPIC), choice->retry_topic))
            return 0;
        c = (struct copy){broker, str_of(choice->retry_topic), -1, -1, m->physical_offset};
    }
    struct json_doc *facts;
    int rc = ask_facts(choice->plan, choice->group, &c, &facts, err);
    if (rc == ERR_INVALID)
        choice->refusal = *err;
    if (rc != 0)
        return rc == ERR_INVALID ? 0 : rc;
    choice->open += rank_of(facts) == 3;
    if (rank_of(facts) < rank_of(choice->facts) || !str_copy(c.topic, choice->topic, sizeof choice->topic)) {
        json_free(facts);
        return 0;
    }
    json_free(choice->facts);
    choice->facts = facts;
    snprintf(choice->broker, sizeof choice->broker, "%s", broker);
    choice->copy = (struct copy){choice->broker, str_of(choice->topic), c.queue_id, c.offset, c.position};
    return 0;
}

/* `b` is NULL for all broker groups that have the topic. */
static int search_topic(struct choice *choice, const struct route_broker *b, const char *topic,
                        const char *id, struct err *err)
{
    struct search s = {.topic = topic, .key = id, .unique = true, .end_ms = INT64_MAX, .max = COPIES_MAX};
    int rc = find_by_key(choice->plan->context.site, b, &s, err);
    for (uint32_t i = 0; i < s.count && rc == 0; i++)
        rc = consider(choice, s.hits[i].broker, &s.hits[i].m, err);
    search_release(&s);
    return rc;
}

static int search_groups_topics(struct choice *choice, const char *id, struct err *err)
{
    struct plan *p = choice->plan;
    struct lags queues = {0};
    int rc = 0;
    for (uint32_t i = 0; i < p->cluster->broker_count && rc == 0; i++)
        rc = consumers_lags(p->context.site, &p->cluster->brokers[i],
                            choice->retry_topic + strlen(RETRY_PREFIX), NULL, &queues, err);
    lags_sort(&queues, false);
    for (uint32_t i = 0; i < queues.count && rc == 0; i++) {
        const char *topic = queues.rows[i].queue.topic;
        if (strcmp(topic, choice->retry_topic) != 0 &&
            (i == 0 || strcmp(topic, queues.rows[i - 1].queue.topic) != 0))
            rc = search_topic(choice, NULL, topic, id, err);
    }
    free(queues.rows);
    return rc;
}

static int search_retries(struct choice *choice, const char *id, struct err *err)
{
    const struct route *cluster = choice->plan->cluster;
    int rc = search_topic(choice, NULL, choice->retry_topic, id, err);
    if (rc == ERR_NO_ROUTE)
        return 0;
    for (uint32_t i = 0; i < cluster->broker_count && rc == 0 && choice->open == 0; i++) {
        rc = search_topic(choice, &cluster->brokers[i], TOPIC_DELAYED, id, err);
        rc = rc == ERR_NO_ROUTE ? 0 : rc;
    }
    return rc;
}

/* Considers the message with an offset id, and replaces `id` with the one that its retries have. */
static int search_offset_id(struct choice *choice, char id[PLAN_NAME_MAX + 1], struct err *err)
{
    struct found found;
    int rc = find_in_cluster(choice->plan->context.site, choice->plan->cluster, id, &found, err);
    if (rc == 0)
        rc = consider(choice, found.broker->name, &found.m, err);
    struct str name = rc == 0 ? message_property(found.m.properties, PROP_UNIQ_KEY) : STR("");
    if (name.len > 0 && name.len <= PLAN_NAME_MAX)
        (void)str_copy(name, id, PLAN_NAME_MAX + 1);
    answer_release(&found.answer);
    return rc;
}

static int search_copies(struct choice *choice, char id[PLAN_NAME_MAX + 1], struct err *err)
{
    char topic[PLAN_NAME_MAX + 1];
    if (!str_copy(json_get_str(choice->plan->args, "topic"), topic, sizeof topic))
        return err_set(err, ERR_INVALID, "topic: a name of 1 to %u bytes is wanted", PLAN_NAME_MAX);
    /* A sender's id can look like an offset id, so a miss there says nothing. */
    int rc = 0;
    if (!topic[0])
        rc = search_groups_topics(choice, id, err);
    else if (strcmp(topic, choice->retry_topic) != 0)
        rc = search_topic(choice, NULL, topic, id, err);
    if (rc == 0 && !choice->facts && choice->refusal.code == 0) {
        rc = search_offset_id(choice, id, err);
        rc = rc == ERR_NOT_FOUND ? 0 : rc;
    }
    return rc != 0 || choice->open > 0 ? rc : search_retries(choice, id, err);
}

static int preview_by_id(struct plan *p, struct str group, struct err *err)
{
    struct choice choice = {.plan = p, .group = group};
    snprintf(choice.retry_topic, sizeof choice.retry_topic, "%s%.*s", RETRY_PREFIX, (int)group.len, group.p);
    struct str given;
    char id[PLAN_NAME_MAX + 1];
    int rc = plan_name(p, "id", &given, err);
    if (rc != 0)
        return rc;
    ENSURE(str_copy(given, id, sizeof id));
    rc = search_copies(&choice, id, err);
    if (rc == 0 && choice.open > 1)
        rc = err_set(
            err, ERR_INVALID,
            "%u unfinished messages have the id %s: name one by its offset id, or by its queue and offset",
            choice.open, id);
    else if (rc == 0 && choice.open == 0 && choice.refusal.code != 0)
        rc = err_set(err, ERR_INVALID, "%s", choice.refusal.text);
    else if (rc == 0 && !choice.facts)
        rc = err_set(err, ERR_NOT_FOUND, "no message with the id %s is in %s", id,
                     json_get(p->args, "topic") ? "that topic or among the group's retries"
                                                : "a topic on which the group has offsets; name its topic");
    rc = rc != 0 ? rc : add_step(p, group, &choice.copy, json_root(choice.facts), err);
    json_free(choice.facts);
    return rc;
}

int preview_skip_message(struct plan *p, struct err *err)
{
    struct str group;
    int rc = plan_name(p, "group", &group, err);
    if (rc != 0)
        return rc;
    bool has_id = json_get(p->args, "id") != NULL;
    rc = has_id ? preview_by_id(p, group, err) : preview_at_offset(p, group, err);
    if (rc != ERR_UNSUPPORTED)
        return rc;
    if (!has_id && !json_get_bool(p->args, "needsLetter", false))
        return preview_pass_message(p, err);
    return err_set(err, ERR_UNSUPPORTED,
                   "this broker cannot make the message a dead letter (%s); group reset "
                   "--offset only moves the group past it",
                   err->text);
}
