/* messages.c - see messages.h. */
#include "admin/plans/messages.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/messages/find.h"
#include "admin/messages/jsonl.h"
#include "admin/messages/resend.h"
#include "admin/static_layout.h"
#include "client/message/message.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/added_properties.h"
#include "common/protocol/reserved_properties.h"
#include "common/text/spelling.h"

#define PRODUCER_GROUP "mqconsole_producer"

/* An argument that may be absent, and is "" then. */
static int read_text(const struct plan *p, const char *key, char text[PLAN_NAME_MAX + 1], struct err *err)
{
    struct str value = json_get_str(p->args, key);
    if ((json_get(p->args, key) && !value.p) || !str_copy(value.p ? value : STR(""), text, PLAN_NAME_MAX + 1))
        return err_set(err, ERR_INVALID, "%s: a text of at most %u bytes is wanted", key, PLAN_NAME_MAX);
    return 0;
}

static int read_optional_number(const struct plan *p, const char *key, int64_t *value, struct err *err)
{
    return json_get(p->args, key) ? plan_number(p, key, 0, INT64_MAX, value, err) : 0;
}

/* ---- sending ---- */

static void give_id(lmq_message *m)
{
    struct uniq ids;
    char id[UNIQ_CHARS + 1] = "";
    uniq_init(&ids, clock_mono_us());
    uniq_make(&ids, clock_wall_ms(), id);
    (void)lmq_message_set_property(m, PROP_UNIQ_KEY, id);
}

/* The queue of a static topic is a logical one. Frees `m`.
 * *offset_id, a value, becomes the id that the broker has given it; offset_id may be NULL. */
static int send_once(struct plan *p, const char *broker, int64_t queue_id, lmq_message *m, char **offset_id,
                     struct err *err)
{
    if (message_property(m->props, PROP_UNIQ_KEY).len == 0)
        give_id(m);
    struct remoting_out request;
    wire_send_head(&request, &(struct send_fields){.group = STR(PRODUCER_GROUP),
                                                   .topic = str_of(m->topic),
                                                   .properties = m->props,
                                                   .queue_id = (int32_t)queue_id,
                                                   .flag = m->flag,
                                                   .born_ms = clock_wall_ms()});
    remoting_put_bool(&request, FIELD_LOGICAL, true);
    struct answer answer;
    int rc = plan_tell(p, broker, &request, message_body(m), &answer, err);
    if (rc == 0 && offset_id)
        value_set_text(offset_id, answer_str(&answer, "msgId"));
    answer_release(&answer);
    lmq_message_free(m);
    return rc;
}

int plan_send_copy(struct plan *p, const char *broker, const char *topic, const struct stored *m,
                   struct str body, char offset_id[OFFSET_ID_MAX + 1], struct err *err)
{
    lmq_message *copy;
    char *id = NULL;
    int rc = resend_copy(m, broker, topic, body, &copy, err) != 0 ? ERR_DAMAGED
                                                                  : send_once(p, broker, 0, copy, &id, err);
    struct json_doc *doc = value_parse(id);
    (void)str_copy(id ? json_str(json_root(doc)) : STR(""), offset_id, OFFSET_ID_MAX + 1);
    json_free(doc);
    free(id);
    return rc;
}

static void add_single(struct plan *p, const struct step_kind *kind, const char *broker, struct str topic,
                       struct str group, int64_t queue_id)
{
    struct step *s = plan_add(p, kind, broker, topic, group);
    s->queue_id = queue_id;
    s->messages = 1;
}

/* ---- a new message ---- */

/* A broker would drop a reserved property, or act on it in a way that the preview does not show. */
static int check_property_name(struct str name, struct err *err)
{
    enum added_kind kind = added_kind_of(name);
    if (!properties_is_reserved(name) && (kind == ADDED_NONE || kind == ADDED_DURABILITY))
        return 0;
    const char *instead = str_is(name, "TAGS")   ? ": give it as the tag"
                          : str_is(name, "KEYS") ? ": give it as the keys"
                          : kind == ADDED_DELAY_LEVEL || str_starts(name, "TIMER_DEL")
                              ? ": give a delay instead"
                              : "";
    return err_set(err, ERR_INVALID, "the property %.*s is reserved%s", (int)name.len, name.p, instead);
}

static int add_property(lmq_message *m, const struct json *member, struct err *err)
{
    struct str name = member->key;
    struct str value =
        member->type == JSON_BOOL ? str_of(member->boolean ? "true" : "false") : json_str(member);
    int rc = check_property_name(name, err);
    if (rc != 0)
        return rc;
    if (name.len == 0 || value.len == 0)
        return err_set(err, ERR_INVALID, "the property \"%.*s\" needs a name, and a text as its value",
                       (int)name.len, name.p);
    char *name_text = mem_copy(name.p, name.len), *value_text = mem_copy(value.p, value.len);
    bool has_nul = strlen(name_text) < name.len || strlen(value_text) < value.len;
    bool is_repeated = !has_nul && message_property(m->props, name_text).len > 0;
    lmq_status status = has_nul ? LMQ_INVALID : lmq_message_set_property(m, name_text, value_text);
    if (is_repeated)
        rc = err_set(err, ERR_INVALID, "the property \"%.80s\" is given twice", name_text);
    else if (status == LMQ_TOO_LARGE)
        rc = err_set(err, ERR_INVALID, "with \"%.80s\", the properties have more than %u bytes", name_text,
                     (unsigned)PROPERTIES_MAX);
    else if (status != LMQ_OK)
        rc = err_set(err, ERR_INVALID, "the property \"%.80s\" has the byte 0, 1 or 2", name_text);
    free(name_text);
    free(value_text);
    return rc;
}

static int add_properties(const struct plan *p, lmq_message *m, struct err *err)
{
    const struct json *all = json_get(p->args, "properties");
    if (all && all->type != JSON_OBJECT)
        return err_set(err, ERR_INVALID, "properties: an object of names and texts is wanted");
    int rc = 0;
    for (const struct json *member = all ? all->first : NULL; member && rc == 0; member = member->next)
        rc = add_property(m, member, err);
    return rc;
}

/* Without the argument, *delay_ms is 0. */
static int read_delay(const struct plan *p, int64_t *delay_ms, struct err *err)
{
    char text[PLAN_NAME_MAX + 1];
    *delay_ms = 0;
    int rc = read_text(p, "delay", text, err);
    if (rc == 0 && *text && (!spelling_duration(str_of(text), "ms", delay_ms) || *delay_ms < 0))
        return err_set(err, ERR_INVALID, "delay: \"%.80s\" is no duration such as 30s, 10m, 2h or 1d", text);
    return rc;
}

/* A broker without timers, such as RocketMQ 4, would store the property and deliver the message at once. */
static int check_delay(struct plan *p, const char *broker, int64_t delay_ms, struct err *err)
{
    struct remoting_out request = request_of(GET_BROKER_CONFIG);
    struct answer answer;
    struct json_doc *doc;
    int rc = plan_ask(p, broker, &request, STR(""), &answer, err);
    rc = rc != 0 ? rc : site_parse_settings(&answer, &doc, err);
    if (rc != 0)
        return rc;
    int64_t max_s;
    if (!str_to_i64(json_get_str(json_root(doc), "timerMaxDelaySec"), &max_s) ||
        str_is(json_get_str(json_root(doc), "timerWheelEnable"), "false"))
        rc =
            err_set(err, ERR_UNSUPPORTED, "delay: %s has no timers (timerWheelEnable of RocketMQ 5)", broker);
    else if ((delay_ms - 1) / 1000 >= max_s)
        rc = err_set(err, ERR_INVALID, "delay: %s allows at most %" PRId64 " s (timerMaxDelaySec)", broker,
                     max_s);
    json_free(doc);
    return rc;
}

/* lmq_message_free(*out) in any case. */
static int make_message(const struct plan *p, lmq_message **out, struct err *err)
{
    char topic[PLAN_NAME_MAX + 1], tag[PLAN_NAME_MAX + 1], keys[PLAN_NAME_MAX + 1];
    struct str body = json_get_str(p->args, "body");
    *out = NULL;
    if (read_text(p, "topic", topic, err) || read_text(p, "tag", tag, err) || read_text(p, "keys", keys, err))
        return ERR_INVALID;
    if (body.len == 0 || !(*out = lmq_message_new(topic, body.p, body.len)))
        return err_set(err, ERR_INVALID, "a topic and a body of 1 to %u bytes are wanted", BODY_MAX);
    if ((*tag && lmq_message_set_tag(*out, tag) != LMQ_OK) ||
        (*keys && lmq_message_set_keys(*out, keys) != LMQ_OK))
        return err_set(err, ERR_INVALID, "tag or keys have bytes that separate properties");
    int64_t delay_ms;
    int rc = read_delay(p, &delay_ms, err);
    if (rc != 0)
        return rc;
    /* The user's properties come last, so that it is they that are refused for lack of room. */
    give_id(*out);
    ENSURE(lmq_message_set_delay(*out, (uint64_t)delay_ms) == LMQ_OK);
    return add_properties(p, *out, err);
}

static int write_new(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    lmq_message *m;
    (void)count;
    ENSURE(make_message(p, &m, err) == 0); /* the preview has made the same */
    return send_once(p, s->broker, s->queue_id, m, &s->after, err);
}

static const struct step_kind new_message = {.name = "message", .write = write_new};

static int choose_queue(struct plan *p, const char *topic, int64_t queue_id, struct err *err)
{
    struct route *route;
    int rc = site_route(p->context.site, topic, &route, err);
    if (rc != 0)
        return rc;
    struct static_layout layout;
    struct err ignored; /* A group that does not answer is of no use for this message. */
    (void)!static_layout_load(p->context.site, route, topic, &layout, &ignored);
    const struct static_piece *open = static_layout_last(&layout, queue_id);
    if (open)
        add_single(p, &new_message, open->broker, str_of(topic), STR(""), queue_id);
    for (const struct route_broker *b = route->brokers;
         b < route->brokers + route->broker_count && p->count == 0 && layout.mapping.queue_count == 0; b++)
        if (plan_selects_broker(p, b) && route_leader(b) >= 0 && queue_id < route_broker_write_queues(b))
            add_single(p, &new_message, b->name, str_of(topic), STR(""), queue_id);
    static_layout_release(&layout);
    free(route);
    return p->count > 0 ? 0
                        : err_set(err, ERR_INVALID, "queue %" PRId64 " of topic %s cannot be written to",
                                  queue_id, topic);
}

int preview_send_message(struct plan *p, struct err *err)
{
    lmq_message *m;
    int64_t queue_id = 0, delay_ms = 0;
    int rc = make_message(p, &m, err);
    rc = rc != 0 ? rc : read_optional_number(p, "queueId", &queue_id, err);
    rc = rc != 0 ? rc : choose_queue(p, m->topic, queue_id, err);
    rc = rc != 0 ? rc : read_delay(p, &delay_ms, err);
    if (rc == 0 && delay_ms > 0) {
        rc = check_delay(p, p->steps[0].broker, delay_ms, err);
        plan_warn(p, "delayed");
    }
    lmq_message_free(m);
    return rc;
}

/* ---- a stored message ---- */

static int find_message(struct plan *p, const struct json *id, struct found *out, struct err *err)
{
    char text[OFFSET_ID_MAX + 1];
    *out = (struct found){0};
    if (json_str(id).len == 0 || !str_copy(json_str(id), text, sizeof text))
        return err_set(err, ERR_INVALID, "id: an offset message id is wanted");
    return find_in_cluster(p->context.site, p->cluster, text, out, err);
}

static int write_copy(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    struct found found;
    lmq_message *copy;
    (void)count;
    int rc = find_message(p, json_get(p->args, "id"), &found, err);
    rc = rc != 0 ? rc : resend_copy(&found.m, s->broker, s->topic, STR(""), &copy, err);
    answer_release(&found.answer);
    return rc != 0 ? rc : send_once(p, s->broker, s->queue_id, copy, &s->after, err);
}

/* A client that dies with the message in its hands may have consumed it. Brokers have one code for that and for
 * "not online", so only their words tell: ours, or RocketMQ's. */
static bool client_may_have_it(const struct err *refusal)
{
    return strstr(refusal->text, "the client did not answer") || strstr(refusal->text, "invoke consumer");
}

/* The client's remark is left out: the text of an exception may quote the body. */
static int write_delivery(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    struct remoting_out request;
    struct answer answer;
    struct json_doc *doc = NULL;
    (void)count;
    resend_directly(&request, json_get_str(p->args, "id"), str_of(s->topic), str_of(s->group),
                    json_get_str(p->args, "client"));
    int rc = plan_tell(p, s->broker, &request, STR(""), &answer, err);
    if (rc == ERR_INVALID && client_may_have_it(err))
        return ERR_CLOSED;
    if (rc == 0 && site_parse(&answer, &doc, err) == 0)
        value_set_text(&s->after, resend_outcome(json_root(doc)));
    if (rc == 0 && !value_equal(s->after, "\"CR_SUCCESS\""))
        plan_warn(p, "notConsumed");
    json_free(doc);
    return rc;
}

static const struct step_kind copied_message = {.name = "message", .write = write_copy};
static const struct step_kind delivery = {.name = "delivery", .write = write_delivery};

static int add_stored(struct plan *p, const struct step_kind *kind, struct str group, struct err *err)
{
    struct found found;
    int rc = find_message(p, json_get(p->args, "id"), &found, err);
    if (rc == 0)
        add_single(p, kind, found.broker->name, found.m.topic, group, found.m.queue_id);
    answer_release(&found.answer);
    return rc;
}

int preview_send_again(struct plan *p, struct err *err)
{
    int rc = add_stored(p, &copied_message, STR(""), err);
    if (rc != 0)
        return rc;
    struct str topic = str_of(p->steps[0].topic);
    if (str_starts(topic, RETRY_PREFIX) || str_starts(topic, DLQ_PREFIX))
        return err_set(err, ERR_INVALID,
                       "it is one group's retry or dead letter: deliver it, or resend it to that group");
    if (str_is(topic, TOPIC_HALVES) || str_is(topic, TOPIC_DELAYED) || str_is(topic, TOPIC_TIMERS))
        return err_set(
            err, ERR_INVALID,
            "it is held back for a transaction or a delay: only what has reached its topic is sent again");
    plan_warn(p, "allGroupsGetIt");
    return static_queue_for_send(p->context.site, route_find(p->cluster, p->steps->broker), p->steps->topic,
                                 &p->steps->queue_id, err);
}

int preview_deliver_message(struct plan *p, struct err *err)
{
    struct str group, client;
    if (plan_name(p, "group", &group, err) || plan_name(p, "client", &client, err))
        return ERR_INVALID;
    plan_warn(p, "outOfTurn");
    return add_stored(p, &delivery, group, err);
}
