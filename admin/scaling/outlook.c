/* outlook.c - finds what a retirement waits for; see outlook.h. */
#include "admin/scaling/outlook.h"

#include <sys/param.h>

#include "admin/plans/definitions.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/redelivery.h"

void outlook_begin(struct outlook *o, struct plan *p)
{
    *o = (struct outlook){.plan = p, .text = bld_of(PLAN_TEXT_MAX_BYTES)};
    o->w = jw_of(&o->text);
    jw_object(&o->w);
    jw_put_array(&o->w, "notes");
}

void outlook_end(struct outlook *o, enum retirement_phase phase)
{
    jw_end_array(&o->w);
    jw_put_i64(&o->w, "omitted", o->notes - MIN(o->notes, OUTLOOK_NOTES_MAX));
    jw_put_cstr(&o->w, "phase", retirement_phase_name(phase));
    jw_end_object(&o->w);
    struct str text = value_text(&o->text);
    free(o->plan->outlook);
    o->plan->outlook = mem_copy(text.p, text.len);
    bld_drop(&o->text);
    for (uint32_t i = 0; i < MIN(o->notes, OUTLOOK_NOTES_MAX); i++)
        free(o->keys[i]);
    for (uint32_t i = 0; i < o->deletion_count; i++)
        free(o->deletions[i].readers);
    free(o->deletions);
}

void outlook_add(struct outlook *o, struct note note)
{
    if (note.count <= 0)
        return;
    o->waits += note.waits;
    char key[3 * SITE_TOPIC_MAX];
    snprintf(key, sizeof key, "%s %s %.*s %.*s", note.code, note.broker, (int)note.topic.len,
             note.topic.p ? note.topic.p : "", (int)note.group.len, note.group.p ? note.group.p : "");
    for (uint32_t i = 0; i < MIN(o->notes, OUTLOOK_NOTES_MAX); i++)
        if (strcmp(o->keys[i], key) == 0)
            return;
    if (o->notes++ >= OUTLOOK_NOTES_MAX)
        return;
    o->keys[o->notes - 1] = mem_copy(key, strlen(key));
    jw_object(&o->w);
    jw_put_cstr(&o->w, "code", note.code);
    jw_put_bool(&o->w, "waits", note.waits);
    jw_put_cstr(&o->w, "broker", note.broker);
    jw_put_str(&o->w, "topic", note.topic.p ? note.topic : STR(""));
    jw_put_str(&o->w, "group", note.group.p ? note.group : STR(""));
    jw_put_i64(&o->w, "count", note.count);
    jw_end_object(&o->w);
}

static void wait_for(struct outlook *o, const char *code, const struct inventory *at, struct str topic,
                     struct str group, int64_t count)
{
    outlook_add(o, (struct note){code, true, at->group->name, topic, group, count});
}

/* ---- backlogs ---- */

static bool has_offsets(const struct inventory *at, struct str topic, struct str group)
{
    for (const struct json *row = json_first(inventory_topic(at, topic), "backlogs"); row; row = row->next)
        if (str_eq(row->key, group))
            return true;
    return false;
}

static bool has_offsets_before(const struct inventories *all, uint32_t place, struct str topic,
                               struct str group)
{
    for (uint32_t i = 0; i < place; i++)
        if (has_offsets(&all->of[i], topic, group))
            return true;
    return false;
}

/* A consumer group that has offsets only on other broker groups has read nothing here. Returns false if no consumer
 * group has any. */
static bool add_backlogs(struct outlook *o, const struct inventories *all, const struct inventory *at,
                         const struct json *topic)
{
    bool is_read = false;
    for (uint32_t i = 0; i < all->count; i++) {
        const struct inventory *other = &all->of[i];
        for (const struct json *row = json_first(inventory_topic(other, topic->key), "backlogs"); row;
             row = row->next) {
            if (!definitions_is_users_group(row->key))
                continue;
            is_read = true;
            if (other == at)
                wait_for(o, "backlog", at, topic->key, row->key, json_i64(row, 0));
            else if (!has_offsets(at, topic->key, row->key) &&
                     !has_offsets_before(all, i, topic->key, row->key))
                wait_for(o, "backlog", at, topic->key, row->key, json_get_i64(topic, "messages", 0));
        }
    }
    return is_read;
}

/* An empty topic stands for all. */
static int ask_readers(struct outlook *o, const struct inventory *at, struct str topic, bool only_unread,
                       struct json_doc **out, struct err *err)
{
    struct remoting_out q = request_with(GET_READERS, "topic", topic);
    remoting_put_bool(&q, "onlyUnread", only_unread);
    return plan_ask_json(o->plan, at->group->name, &q, STR(""), out, err);
}

/* Broadcasting consumers and others without offsets. */
static int add_readers(struct outlook *o, const struct inventory *at, struct str topic, struct err *err)
{
    struct json_doc *doc;
    int rc = ask_readers(o, at, topic, true, &doc, err);
    for (const struct json *r = site_first(doc, "readers"); r; r = r->next)
        wait_for(o, "reader", at, json_get_str(r, "topic"), json_get_str(r, "group"),
                 json_get_i64(r, "unread", 0));
    json_free(doc);
    return rc;
}

int outlook_add_topic(struct outlook *o, const struct inventories *all, struct str topic, struct err *err)
{
    int rc = 0;
    for (const struct inventory *at = all->of; at < all->of + all->count && rc == 0; at++) {
        const struct json *there = inventory_topic(at, topic);
        if (there) {
            add_backlogs(o, all, at, there);
            rc = add_readers(o, at, topic, err);
        }
    }
    return rc;
}

/* Dead letters that were resent or discarded do not count. */
static int add_unread(struct outlook *o, const struct inventory *at, const struct json *topic, int64_t count,
                      bool discards, struct err *err)
{
    bool is_dead = str_starts(topic->key, DLQ_PREFIX) || str_is(topic->key, TOPIC_GIVEN_UP);
    if (count == 0)
        return 0;
    if (str_starts(topic->key, RETRY_PREFIX)) {
        size_t skip = strlen(RETRY_PREFIX);
        wait_for(o, "backlog", at, topic->key, (struct str){topic->key.p + skip, topic->key.len - skip},
                 count);
        return 0;
    }
    if (is_dead)
        count =
            json_get_i64(topic, FIELD_WAITING, json_get_i64(json_get(topic, "backlogs"), TOOLS_GROUP, count));
    struct json_doc *doc;
    int rc = ask_readers(o, at, topic->key, false, &doc, err);
    if (!site_first(doc, "readers"))
        outlook_add(o, (struct note){is_dead ? "deadLetters" : "unread", !discards, at->group->name,
                                     topic->key, .count = count});
    json_free(doc);
    return rc;
}

int outlook_ask_deletions(struct outlook *o, const struct inventory *leaving, struct err *err)
{
    ENSURE(!o->deletions);
    o->deletions = mem_new(json_count(json_get(leaving->status, "topics")), sizeof *o->deletions);
    for (const struct json *t = json_first(leaving->status, "topics"); t; t = t->next)
        if ((!json_get_bool(t, "system", false) || str_is(t->key, TOPIC_GIVEN_UP)) &&
            json_get_i64(t, "messages", 0) > 0)
            o->deletions[o->deletion_count++] = (struct deletion){
                .topic = t->key, .has_policy = deletion_has_policy(json_get(t, "attributes"))};
    int rc = deletion_ask(o->plan, leaving->group->name, o->deletions, o->deletion_count, err);
    if (rc != ERR_INVALID || !asker_was_denied(o->plan->context.site.asker))
        return rc;
    /* A key that may retire a group need not be allowed to look at each topic. */
    for (struct deletion *d = o->deletions; d < o->deletions + o->deletion_count; d++)
        deletion_assume(d, json_get_i64(inventory_topic(leaving, d->topic), "messages", 0));
    return 0;
}

/* These are the readers that every deletion has. They come first, so a note has their count. */
static void add_surveyed_readers(struct outlook *o, const struct inventory *at, const struct deletion *d)
{
    struct json_doc *readers = value_parse(d->readers);
    for (const struct json *r = d->readers ? json_root(readers)->first : NULL; r; r = r->next) {
        struct str group = json_get_str(r, "group");
        if (group.len > 0)
            wait_for(o, has_offsets(at, d->topic, group) ? "backlog" : "reader", at, d->topic, group,
                     json_get_i64(r, "unread", 0));
    }
    json_free(readers);
}

int outlook_add_group(struct outlook *o, const struct inventories *all, const struct inventory *leaving,
                      bool discards, struct err *err)
{
    static const char *const counts[] = {"timers", "transactions", "lightQueues"};
    int64_t history = 0;
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++)
        wait_for(o, counts[i], leaving, STR(""), STR(""), json_get_i64(leaving->status, counts[i], 0));
    outlook_add(o, (struct note){"unreadLight", !discards, leaving->group->name,
                                 .count = json_get_i64(leaving->status, "unvisitedLightQueues", 0)});
    wait_for(o, "outbox", leaving, STR(""), STR(""), inventory_outbox(leaving));
    for (uint32_t i = 0; i < o->deletion_count; i++)
        add_surveyed_readers(o, leaving, &o->deletions[i]);
    /* The rest covers what the survey cannot tell, and brokers that do not answer it. */
    int rc = add_readers(o, leaving, STR(""), err);
    for (uint32_t i = 0; i < o->deletion_count && rc == 0; i++) {
        const struct deletion *d = &o->deletions[i];
        const struct json *t = inventory_topic(leaving, d->topic);
        history += d->messages;
        outlook_add(o, (struct note){"kept", !discards, leaving->group->name, d->topic, .count = d->kept});
        if (t && !add_backlogs(o, all, leaving, t) && d->kept < d->messages)
            rc = add_unread(o, leaving, t, d->messages, discards, err);
    }
    outlook_add(o, (struct note){"history", false, leaving->group->name, .count = history});
    return rc;
}

/* ---- timers and transactions of single topics ---- */

struct parked {
    int64_t timers, transactions, last_due_ms;
};

static void count_parked(const struct json *message, const struct str *topics, uint32_t count,
                         struct parked *sums)
{
    for (uint32_t i = 0; i < count; i++) {
        if (!str_eq(json_get_str(message, "topic"), topics[i]))
            continue;
        if (json_get_bool(message, "transaction", false)) {
            sums[i].transactions++;
        } else {
            sums[i].timers++;
            sums[i].last_due_ms = json_get_i64(message, "dueMs", 0);
        }
    }
}

int outlook_add_parked(struct outlook *o, const struct inventory *at, const struct str *topics,
                       uint32_t count, struct err *err)
{
    struct parked *sums = mem_new(count, sizeof *sums);
    int rc = 0;
    for (int64_t due_ms = 0, position = 0; due_ms >= 0 && count > 0;) {
        struct json_doc *page;
        struct remoting_out q = request_of(PARKED_LIST);
        remoting_put_i64(&q, "dueMs", due_ms);
        remoting_put_i64(&q, "position", position);
        rc = plan_ask_json(o->plan, at->group->name, &q, STR(""), &page, err);
        for (const struct json *m = site_first(page, "messages"); m; m = m->next)
            count_parked(m, topics, count, sums);
        due_ms = rc == 0 ? json_get_i64(json_root(page), "dueMs", -1) : -1;
        position = rc == 0 ? json_get_i64(json_root(page), "position", 0) : 0;
        json_free(page);
    }
    for (uint32_t i = 0; i < count; i++) {
        wait_for(o, "topicTimers", at, topics[i], STR(""), sums[i].timers);
        wait_for(o, "topicTransactions", at, topics[i], STR(""), sums[i].transactions);
        outlook_add(o, (struct note){"lastTimer", false, at->group->name, topics[i],
                                     .count = (sums[i].last_due_ms - (int64_t)clock_wall_ms()) / 1000});
    }
    free(sums);
    return rc;
}
