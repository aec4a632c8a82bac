/*
 * produce.c - produce: sends the lines of a stream as they come, or all of it as one message.
 *
 * Keys stay on the broker groups that the topic has at the start. The library would follow each new route, and a key's
 * later lines could then overtake its earlier ones, as soon as a broker group is down or added. But they follow the
 * groups' numbers of queues, because a resize keeps order only if all producers do (broker/state/tables/resizes.h).
 */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "admin/messages/resend.h"
#include "client/base/handover.h"
#include "client/consumer/puller.h"
#include "client/route/directory.h"
#include "client/route/logical.h"
#include "common/base/clock.h"
#include "common/base/cut.h"
#include "common/base/mem.h"
#include "common/files/stream.h"
#include "common/protocol/added_properties.h"
#include "common/text/user_file.h"
#include "tools/mqadmin/messages/send_window.h"
#include "tools/mqadmin/messages/stop.h"
#include "tools/mqadmin/messages/transfer.h"

#define TIMEOUT_DEFAULT_S 30
#define TIMEOUT_MAX_S     3600
#define DELAY_MAX_S       INT32_MAX /* The brokers have a lower limit, timerMaxDelaySec. */
#define ROUTE_RETRY_MS    50u
#define ROUTE_CHECK_MS    500u /* While lines come, the route is renewed this often. */

struct produce {
    struct admin *a;
    const char *topic, *path, *key, *tag, *properties, *key_separator;
    int64_t first_line, in_flight, timeout_s, delay_s;
    bool reads_json;
    char *whole; /* It is the input with --whole, and NULL otherwise. */
    size_t whole_len;
    lmq_client *client;
    struct send_window *window; /* It is NULL in a dry run. */
    struct overwrite_guard guard;
    struct route *route;
    struct static_mapping mapping; /* Only its number of queues matters. */
    bool is_new_topic;             /* The route is then that of the template. */
    uint64_t next_check_ms;
    int64_t line, messages, empty_lines;
};

/* ---- queues ---- */

static lmq_status load_route(struct produce *p, const char *topic, lmq_error *e)
{
    free(p->route);
    lmq_status s = client_find_route(p->client, topic, true, &p->route, e);
    p->mapping.queue_count = logical_count(p->route);
    return s;
}

/* The first message creates a new topic, on one group and with the library's number of queues. */
static int find_topic(struct produce *p, struct err *err)
{
    lmq_error e;
    lmq_status s = load_route(p, p->topic, &e);
    p->is_new_topic = s == LMQ_NO_ROUTE && load_route(p, DEFAULT_TOPIC, NULL) == LMQ_OK;
    if (s != LMQ_OK && !p->is_new_topic)
        return admin_failed(&e, err);
    if (route_write_queues(p->route) == 0)
        return err_set(err, ERR_NO_PERMISSION, "topic %s has no queue to write to", p->topic);
    if (p->is_new_topic) {
        struct route_broker first = *route_write_queue(p->route, 0).broker;
        first.write_queues = MIN(first.write_queues, DEFAULT_TOPIC_QUEUES);
        p->route->brokers[0] = first;
        p->route->broker_count = 1;
    }
    return 0;
}

static void ask_for_route(void *produce)
{
    const struct produce *p = produce;
    directory_ask(p->client, p->topic);
}

/* Returns true if a number has changed. A group that is down or takes no sends keeps its places. */
static bool take_queue_counts(struct produce *p, const struct route *latest)
{
    bool has_changed = p->mapping.queue_count != logical_count(latest);
    p->mapping.queue_count = logical_count(latest);
    for (struct route_broker *b = p->route->brokers; b < p->route->brokers + p->route->broker_count; b++) {
        const struct route_broker *now = route_find(latest, b->name);
        if (!now || route_broker_write_queues(now) == 0)
            continue;
        has_changed |= b->write_queues != now->write_queues;
        b->write_queues = now->write_queues;
    }
    return has_changed;
}

/* It takes the route that the library has, so a nameserver that is down delays no line. */
static void follow_resize(struct produce *p)
{
    if (!p->window || p->is_new_topic || clock_mono_ms() < p->next_check_ms)
        return;
    struct route *latest;
    /* A key's next line must not pass those that are still on the way to its old queue. */
    if (client_find_route(p->client, p->topic, false, &latest, NULL) == LMQ_OK &&
        take_queue_counts(p, latest))
        (void)send_window_drain(p->window);
    free(latest);
    client_run(p->client, ask_for_route, p);
    p->next_check_ms = clock_mono_ms() + ROUTE_CHECK_MS;
}

static int64_t select_queue(void *queue, const lmq_queue *queues, size_t count)
{
    (void)queues, (void)count;
    return ((const lmq_queue *)queue)->id;
}

/* A send to a named queue needs the topic's own route, so the first one uses a selector. */
static int create_topic(struct produce *p, lmq_message *m, lmq_queue queue, struct err *err)
{
    (void)lmq_message_set_selector(m, select_queue, &queue);
    int rc = send_window_add(p->window, p->line, m, err);
    if (rc != 0 || send_window_drain(p->window)->failed_count > 0)
        return rc;
    report_notice("created topic %s", p->topic);
    p->is_new_topic = false;
    struct route *route = NULL;
    uint64_t end_ms = clock_mono_ms() + (uint64_t)p->timeout_s * 1000;
    while (client_find_route(p->client, p->topic, true, &route, NULL) != LMQ_OK && clock_mono_ms() < end_ms)
        asker_pause(p->a->site.asker, ROUTE_RETRY_MS);
    free(route);
    return 0;
}

/* Returns the queue that the library would choose for the message's key. Without a key its broker is "". */
static lmq_queue queue_of_key(const struct produce *p, const lmq_message *m)
{
    const char *key = lmq_message_sharding_key(m);
    key = key[0] ? key : lmq_message_keys(m);
    if (!key[0])
        return (lmq_queue){0};
    return resend_choose_queue(p->route, &p->mapping, STR(""), (uint32_t)java_hash(str_of(key)) & INT32_MAX);
}

/* ---- from a line to a message ---- */

static int set_property(lmq_message *m, struct str name, struct str value, struct err *err)
{
    char *name_text = mem_copy(name.p, name.len), *value_text = mem_copy(value.p, value.len);
    bool is_set =
        strlen(value_text) == value.len && lmq_message_set_property(m, name_text, value_text) == LMQ_OK;
    free(name_text);
    free(value_text);
    return is_set ? 0
                  : err_set(err, ERR_INVALID,
                            "the property \"%.*s\" is empty or too long, or has the byte 0, 1 or 2",
                            (int)name.len, name.p);
}

static int set_key(lmq_message *m, struct str key, struct err *err)
{
    int rc = set_property(m, STR("KEYS"), key, err);
    return rc != 0 ? rc : set_property(m, STR(PROP_SHARDING_KEY), key, err);
}

static int apply_options(const struct produce *p, lmq_message *m, struct err *err)
{
    (void)lmq_message_set_timeout(m, (uint32_t)p->timeout_s * 1000);
    int rc = p->key ? set_key(m, str_of(p->key), err) : 0;
    if (rc == 0 && p->tag)
        rc = set_property(m, STR("TAGS"), str_of(p->tag), err);
    const char *list = p->properties;
    for (struct str pair; rc == 0 && list && admin_next_item(&list, ",", &pair);) {
        struct str name = str_trim(str_cut(&pair, '='));
        /* One id would make all lines look like repetitions, and nobody would end a transaction. */
        if (pair.len == 0 || str_is(name, PROP_UNIQ_KEY) || added_kind_of(name) == ADDED_TRANSACTION)
            return err_set(err, ERR_INVALID, "-p: \"%.*s\" has no value, or is reserved", (int)name.len,
                           name.p);
        rc = set_property(m, name, pair, err);
    }
    if (rc == 0 && p->delay_s > 0 && lmq_message_set_delay(m, (uint64_t)p->delay_s * 1000) != LMQ_OK)
        return err_set(err, ERR_INVALID, "its properties leave no room for a delay");
    return rc;
}

static int read_text(const struct produce *p, struct str body, lmq_message **out, struct err *err)
{
    struct str key = {body.p, 0}, separator = str_of(p->key_separator);
    if (separator.len > 0) {
        const char *found = memmem(body.p, body.len, separator.p, separator.len);
        if (!found)
            return err_set(err, ERR_MALFORMED, "it has no \"%s\" behind a key", p->key_separator);
        key.len = (size_t)(found - body.p);
        body = (struct str){found + separator.len, body.len - key.len - separator.len};
    }
    *out = body.len > 0 ? lmq_message_new(p->topic, body.p, body.len) : NULL;
    if (!*out)
        return err_set(err, ERR_INVALID, "a body must have 1 to %u bytes", LARGE_BODY_MAX);
    return key.len > 0 ? set_key(*out, key, err) : 0;
}

/* A copy loses its delay, which is over. A line without an id is no copy, and means what it says. */
static int keep_requests(const struct jsonl *l, lmq_message *m, struct err *err)
{
    if (json_get(json_root(l->doc), "msgId") || message_property(l->m.properties, PROP_UNIQ_KEY).len > 0)
        return 0;
    int rc = 0;
    for (struct str left = l->m.properties, name, value; rc == 0 && props_next(&left, &name, &value);) {
        enum added_kind kind = added_kind_of(name);
        if (kind == ADDED_TRANSACTION)
            rc = err_set(err, ERR_INVALID, "a line cannot begin a transaction");
        else if (kind != ADDED_NONE && kind != ADDED_NOTE && kind != ADDED_STALE)
            rc = set_property(m, name, value, err);
    }
    return rc;
}

static int read_json(const struct produce *p, struct str text, lmq_message **out, lmq_queue *queue,
                     struct err *err)
{
    struct jsonl l;
    int rc = transfer_read(text, p->topic, &p->guard, &l, err);
    /* Somebody's own JSON has no body either, and that error would not lead to the remedy. */
    struct err unknown;
    if (l.doc && json_root(l.doc)->type == JSON_OBJECT && jsonl_check_members(&l, &unknown) != 0)
        rc = err_set(err, unknown.code, "%s; %s, each line is sent as a body", unknown.text,
                     admin_has(p->a, 'i') ? "with --input text" : "without --json");
    if (rc == 0) {
        lmq_queue same = transfer_queue_of(&l, p->route, &p->mapping);
        if (!p->key && json_get_i64(json_root(l.doc), "queueId", l.logical_id) >= 0)
            *queue = same;
        rc = resend_copy(&l.m, same.broker, p->topic, STR(""), out, err);
    }
    rc = rc != 0 ? rc : keep_requests(&l, *out, err);
    jsonl_release(&l);
    return rc;
}

/* ---- sending ---- */

static int send_to(struct produce *p, lmq_message *m, lmq_queue queue, struct err *err)
{
    if (p->is_new_topic)
        return create_topic(p, m, queue, err);
    if (queue.broker[0])
        (void)lmq_message_set_queue(m, queue.broker, queue.id);
    return send_window_add(p->window, p->line, m, err);
}

static int take_line(struct produce *p, struct str text, struct err *err)
{
    if (!p->reads_json && text.len == 0 && admin_has(p->a, 'r'))
        return err_set(err, ERR_INVALID,
                       "it is empty, but a message must have a body; without --raw it is left out");
    if (p->reads_json ? jsonl_is_blank_or_comment(text) : text.len == 0) {
        p->empty_lines += !p->reads_json;
        return 0;
    }
    follow_resize(p);
    lmq_message *m = NULL;
    lmq_queue queue = {0};
    int rc = p->reads_json ? read_json(p, text, &m, &queue, err) : read_text(p, text, &m, err);
    rc = rc != 0 ? rc : apply_options(p, m, err);
    if (rc == 0 && p->window)
        rc = send_to(p, m, queue.broker[0] ? queue : queue_of_key(p, m), err);
    lmq_message_free(m);
    p->messages += rc == 0;
    return rc;
}

/* `input` is NULL with --whole. Afterwards p->line is the first line that was not taken. */
static int take_lines(struct produce *p, FILE *input, struct err *err)
{
    p->line = 1;
    if (!input)
        return take_line(p, (struct str){p->whole, p->whole_len}, err);
    struct user_lines *lines =
        user_lines_new(fileno(input), p->reads_json ? JSONL_MAX_BYTES : LARGE_BODY_MAX);
    user_lines_stop_on(lines, stop_on_signals());
    if (admin_has(p->a, 'r'))
        user_lines_keep_bytes(lines);
    int rc;
    for (;; p->line++) {
        struct str text;
        rc = user_lines_next(lines, &text, err);
        if (rc == ERR_MALFORMED && !p->reads_json)
            (void)err_set(err, rc, "%s. --raw sends each line as it is, and --whole the file as one message",
                          err->text);
        if (rc == 0 && text.p && p->line >= p->first_line)
            rc = take_line(p, text, err);
        if (rc != 0 || !text.p)
            break;
    }
    user_lines_free(lines);
    if (p->empty_lines > 0)
        report_notice("empty lines left out, because a message must have a body: %" PRId64, p->empty_lines);
    return rc;
}

/* ---- the outcome ---- */

static void report_range(struct admin *a, int64_t first, int64_t last, const char *outcome)
{
    if (first > last)
        return;
    if (first == last)
        report_notice("line %" PRId64 ": %s", first, outcome);
    else
        report_notice("lines %" PRId64 " to %" PRId64 ": %s", first, last, outcome);
    report_i64(a, first);
    report_i64(a, last);
    report_text(a, outcome);
}

static void report_lines(const struct produce *p, const struct send_tally *t)
{
    static const struct column columns[] = {{NULL, "first", 0}, {NULL, "last", 0}, {NULL, "outcome", 0}, {0}};
    report_table(p->a, "lines", columns);
    int64_t next = p->first_line;
    for (uint32_t i = 0; i < t->failed_count; i++) {
        int64_t first = t->failed[i];
        while (i + 1 < t->failed_count && t->failed[i + 1] == t->failed[i] + 1)
            i++;
        report_range(p->a, next, first - 1, "acknowledged");
        report_range(p->a, first, t->failed[i], "not acknowledged");
        next = t->failed[i] + 1;
    }
    report_range(p->a, next, t->last_line, "acknowledged");
    report_notice("nothing was sent from line %" PRId64 " on", MAX(t->last_line + 1, p->first_line));
}

static int fail_at(const struct produce *p, int64_t line, const char *why, struct err *err)
{
    if (p->whole)
        return err_set(err, ERR_IO, "%s: %s", stream_input_name(p->path), why);
    const char *rest = str_starts(str_of(why), "line ") ? strchr(why + strlen("line "), ' ') : NULL;
    /* The errors of user_lines_next begin with the line's number, which is not said twice. */
    return err_set(err, ERR_IO, "%s, line %" PRId64 ": %s%s", stream_input_name(p->path), line,
                   rest ? "it" : "", rest ? rest : why);
}

static void report_total(struct admin *a, int64_t count, const char *outcome)
{
    if (!a->json)
        report_notice("%" PRId64 " message%s %s", count, count == 1 ? "" : "s", outcome);
    report_counted(a, NULL, outcome, (uint64_t)count);
}

static int check_lines(struct produce *p, FILE *input, struct err *err)
{
    if (take_lines(p, input, err) != 0)
        return fail_at(p, p->line, err->text, err);
    report_total(p->a, p->messages, "checked");
    return 0;
}

static int send_lines(struct produce *p, lmq_producer *producer, FILE *input, struct err *err)
{
    p->window = send_window_new(p->a, producer, (uint32_t)p->in_flight);
    int rc = take_lines(p, input, err);
    const struct send_tally *t = send_window_drain(p->window);
    report_total(p->a, t->acknowledged, "acknowledged");
    if (t->failed_count > 0)
        rc = fail_at(p, t->failed[0], t->cause.text, err);
    else if (rc != 0)
        rc = fail_at(p, p->line, err->text, err);
    if (rc != 0 && !p->whole)
        report_lines(p, t);
    send_window_free(p->window);
    return rc;
}

/* ---- the subcommand ---- */

/* Without --input, --json chooses the input as well as the report. */
static int read_format(struct produce *p, const struct admin *a, struct err *err)
{
    const char *format = admin_value(a, 'i');
    if (format && strcmp(format, "text") != 0 && strcmp(format, "json") != 0)
        return err_set(err, ERR_INVALID, "--input %s: text or json is wanted", format);
    p->reads_json = format ? strcmp(format, "json") == 0 : a->json && !admin_has(a, 'W');
    if (admin_has(a, 'W') && (p->reads_json || admin_has_any(a, "Kl")))
        return err_set(err, ERR_INVALID,
                       "--whole reads no lines: leave out --input json, --keySeparator and --firstLine");
    return transfer_key_separator(a, p->reads_json, &p->key_separator, err);
}

static int read_options(struct produce *p, const struct admin *a, struct err *err)
{
    p->topic = admin_value(a, 't');
    p->path = admin_has(a, 'f') ? admin_value(a, 'f') : "-";
    p->key = admin_value(a, 'k');
    p->tag = admin_value(a, 'T');
    p->properties = admin_value(a, 'p');
    if (p->key && admin_has(a, 'K'))
        return err_set(err, ERR_INVALID, "give --key or --keySeparator, not both");
    int rc = read_format(p, a, err);
    rc = rc != 0 ? rc : admin_quantity(a, 'd', "s", 0, 0, DELAY_MAX_S, &p->delay_s, err);
    rc = rc != 0 ? rc : admin_number(a, 'l', 1, 1, INT64_MAX, &p->first_line, err);
    rc = rc != 0 ? rc : admin_number(a, 'm', SEND_WINDOW_MAX, 1, SEND_WINDOW_MAX, &p->in_flight, err);
    return rc != 0 ? rc
                   : admin_quantity(a, 'w', "s", TIMEOUT_DEFAULT_S, 1, TIMEOUT_MAX_S, &p->timeout_s, err);
}

static int produce(struct admin *a, struct err *err)
{
    struct produce p = {.a = a, .mapping.scope = STATIC_SCOPE};
    FILE *input = NULL;
    if (read_options(&p, a, err) != 0)
        return err->code;
    lmq_producer *producer = NULL;
    int rc = admin_has(a, 'W') ? files_read_body(p.path, &p.whole, &p.whole_len, err)
                               : stream_open_input(p.path, &input, err);
    rc = rc != 0 ? rc
                 : admin_start_producer(a, p.in_flight > 1 ? CLIENT_BATCHING : CLIENT_PLAIN, &p.client,
                                        &producer, err);
    rc = rc != 0 ? rc : find_topic(&p, err);
    if (rc == 0 && p.reads_json && !admin_has(a, 'O'))
        rc = overwrite_guard_open(&p.guard, a->site, p.topic, err);
    if (rc == 0)
        rc = a->dry_run ? check_lines(&p, input, err) : send_lines(&p, producer, input, err);
    overwrite_guard_close(&p.guard);
    lmq_producer_free(producer);
    lmq_client_free(p.client);
    free(p.route);
    free(p.whole);
    if (input)
        (void)fclose(input);
    return rc;
}

static const struct admin_verb produce_verb = {
    "produce",
    "Send each line of standard input as a body, or with --json as a message",
    produce,
    VERB_CHANGES | VERB_PLANS | VERB_NAMESRV,
    {{'t', "topic", OPT_NAME, "topic name"},
     {'f', "inputFile", OPT_VALUE, "read this file (-, standard input)"},
     {'W', "whole", OPT_FLAG, "send the whole input as one message"},
     {'i', "input", OPT_VALUE, "text: each line is a body; json: it is a message (text; with --json, json)"},
     {'d', "delay", OPT_VALUE, "deliver the messages after so long, such as 30s or 2h"},
     {'k', "key", OPT_VALUE, "key of all messages, which keeps them in order"},
     {'K', "keySeparator", OPT_VALUE, "each line begins with its key and this text; \\t is a tab"},
     {'T', "tag", OPT_VALUE, "tag of all messages"},
     {'p', "properties", OPT_VALUE | LIST_COMMAS, "properties of all messages: name=value,name=value"},
     {'r', "raw", OPT_FLAG, "end lines at LF only, change no byte, and refuse an empty line"},
     {'l', "firstLine", OPT_VALUE, "begin with this line (1)"},
     {'m', "maxInFlight", OPT_VALUE, "messages that may wait for their acknowledgement (1024)"},
     {'w', "wait", OPT_VALUE, "time for each message, with all its attempts (30s)"},
     {'O', "overwrite", OPT_FLAG, "with JSON lines: replace newer values in a compacted topic"}}};

const struct admin_subject produce_verbs = {"Sending lines", {&produce_verb}};
