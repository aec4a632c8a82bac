/* transfer.c - exportMessages, importMessages: between a topic and a file of JSON lines (admin/messages/jsonl.h). */
#include "tools/mqadmin/messages/transfer.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/messages/jsonl.h"
#include "admin/messages/overwrite_guard.h"
#include "admin/messages/redeliver.h"
#include "admin/messages/resend.h"
#include "admin/messages/waiting.h"
#include "admin/scaling/inventory.h"
#include "admin/static_layout.h"
#include "common/base/jsonstr.h"
#include "common/base/mem.h"
#include "tools/mqadmin/cli/library.h"
#include "tools/mqadmin/cli/report.h"
#include "tools/mqadmin/messages/line_batch.h"

void transfer_report_count(struct admin *a, int64_t messages, const char *things, const char *done)
{
    report_note(a, "%" PRId64 " %s %s\n", messages, things, done);
    report_counted(a, NULL, done, messages);
}

/* ---- keys in lines of text ---- */

struct str transfer_key_of(const struct stored *m)
{
    struct str key = message_property(m->properties, PROP_SHARDING_KEY);
    return key.len > 0 ? key : message_property(m->properties, "KEYS");
}

int transfer_key_separator(const struct admin *a, bool is_json, const char **out, struct err *err)
{
    const char *text = admin_value(a, 'K');
    *out = text && strcmp(text, "\\t") == 0 ? "\t" : text;
    if (text && (!text[0] || is_json))
        return err_set(err, ERR_INVALID, "--keySeparator must not be empty, and does not go with --json");
    return 0;
}

/* ---- exportMessages ---- */

int transfer_charset(const struct admin *a, char letter, struct charset **out, struct err *err)
{
    static struct charset *named; /* A process runs one subcommand, which --watch may repeat. */
    int rc = named ? 0 : charset_open(admin_value(a, letter), &named, err);
    *out = named;
    return rc;
}

int transfer_filter(const struct admin *a, const char *topic, struct scan_filter *out, struct err *err)
{
    *out = scan_everything(topic);
    out->tags = admin_value(a, 's');
    int rc = admin_period(a, 'b', &out->begin_ms, &out->end_ms, err);
    if (rc == 0 && admin_has(a, 'e'))
        out->end_ms--;
    return rc != 0 ? rc : transfer_charset(a, 'E', &out->charset, err);
}

void transfer_write(const struct output *to, const char *broker, const struct stored *m,
                    struct charset *charset, int64_t logical_id)
{
    struct admin_out out;
    admin_out_begin(&out);
    jsonl_write_logical(&out.w, broker, m, charset, logical_id);
    output_line(to, admin_out_text(&out));
    bld_drop(&out.text);
}

struct export
{
    struct output output;
    struct charset *charset;
    int64_t messages;
    struct static_layout layout; /* of the topic */
};

static int export_message(void *arg, const struct scan_queue *q, const struct stored *m, struct err *err)
{
    struct export *f = arg;
    (void)err;
    transfer_write(&f->output, q->broker->name, m, f->charset,
                   static_layout_logical(&f->layout, q->broker->name, q->id));
    f->messages++;
    return ferror(f->output.stream) ? SCAN_ENOUGH : 0;
}

/* The pieces of a logical queue follow each other, so that an import keeps the order of its messages. */
static void sort_pieces(struct scan *scan, const struct static_mapping *m)
{
    struct scan_queue *next = scan->queues;
    for (uint32_t id = 0; id < m->queue_count; id++)
        for (uint32_t i = 0; i < m->queues[id].count; i++) {
            const struct static_piece *piece = &m->queues[id].pieces[i];
            struct scan_queue *q = scan_find(scan, piece->broker, piece->queue_id);
            if (!q || q < next || piece->first_offset == STATIC_UNKNOWN)
                continue;
            struct scan_queue displaced = *next;
            *next++ = *q;
            *q = displaced;
        }
}

static int export_scan(struct admin *a, struct scan *scan, struct err *err)
{
    struct export f = {.charset = scan->filter.charset};
    if (output_open(a, &f.output, err) != 0)
        return err->code;
    /* With a missing group the export fails anyway, after it has written the rest. */
    int rc = scan->missing.count > 0
                 ? 0
                 : static_layout_load(scan->site, scan->route, scan->filter.topic, &f.layout, err);
    sort_pieces(scan, &f.layout.mapping);
    rc = rc != 0 ? rc : scan_all(scan, export_message, &f, err);
    static_layout_release(&f.layout);
    bool is_whole;
    rc = output_close(a, &f.output, rc, &is_whole, err);
    if (is_whole)
        transfer_report_count(a, f.messages, "messages", "exported");
    return rc;
}

/* After a restore or a promotion, groups can have different static topics of one name, and their outboxes are stuck. */
struct complete_export {
    struct export file;
    const char *topic;
    struct route *groups;
    struct inventories all;
    struct scan queues, outboxes;
};

static int export_unforwarded(void *arg, const struct scan_queue *q, const struct stored *m, struct err *err)
{
    struct complete_export *e = arg;
    struct stored real = *m;
    int64_t logical_id;
    (void)err;
    real.topic = message_property(m->properties, PROP_REAL_TOPIC);
    if (str_is(real.topic, e->topic) &&
        str_to_i64(message_property(m->properties, PROP_REAL_QUEUE), &logical_id)) {
        transfer_write(&e->file.output, q->broker->name, &real, e->file.charset, logical_id);
        e->file.messages++;
    }
    return 0;
}

static int scan_groups(struct scan *s, const struct route *groups, scan_visit *visit, void *arg,
                       struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; i < s->count; i++)
        for (struct scan_queue *q = &s->queues[i];
             rc == 0 && q->from < q->to && route_find(groups, q->broker->name);)
            rc = scan_forward(s, q, SCAN_PULL_MAX, visit, arg, err);
    return rc == SCAN_ENOUGH ? 0 : rc;
}

/* Exports the static topic that was created at *created, and sets that to the next one's time, or to INT64_MAX. */
static int export_namesake(struct complete_export *e, int64_t *created, struct err *err)
{
    struct route *holders = mem_new(1, sizeof *holders + e->all.count * sizeof holders->brokers[0]);
    int64_t next = INT64_MAX;
    for (const struct inventory *at = e->all.of; at < e->all.of + e->all.count; at++) {
        int64_t own = json_get_i64(inventory_topic(at, str_of(e->topic)), "created", INT64_MIN);
        if (own == *created)
            holders->brokers[holders->broker_count++] = *at->group;
        else if (own > *created && own < next)
            next = own;
    }
    *created = next;
    int rc = static_layout_load(e->queues.site, holders, e->topic, &e->file.layout, err);
    sort_pieces(&e->queues, &e->file.layout.mapping);
    rc = rc != 0 ? rc : scan_groups(&e->queues, holders, export_message, &e->file, err);
    rc = rc != 0 ? rc : scan_groups(&e->outboxes, holders, export_unforwarded, e, err);
    static_layout_release(&e->file.layout);
    free(holders);
    return rc;
}

/* The oldest topic comes first, so that an import leaves a compacted key its newest value. */
static int write_complete(struct admin *a, struct complete_export *e, struct err *err)
{
    if (output_open(a, &e->file.output, err) != 0)
        return err->code;
    int rc = 0;
    for (int64_t created = INT64_MIN; rc == 0 && created < INT64_MAX;)
        rc = export_namesake(e, &created, err);
    bool is_whole;
    rc = output_close(a, &e->file.output, rc, &is_whole, err);
    if (is_whole)
        transfer_report_count(a, e->file.messages, "messages", "exported");
    return rc;
}

/* Timers, outboxes and queues are asked in the order in which a message passes them, so that none is missed. */
static int export_complete(struct admin *a, struct err *err)
{
    if (admin_has(a, 'k') || admin_has(a, 's') || admin_has(a, 'b') || admin_has(a, 'e'))
        return err_set(err, ERR_INVALID, "--complete goes with no filter by key, tag or time");
    struct complete_export e = {.topic = admin_value(a, 't')};
    struct scan_filter filter = scan_everything(e.topic);
    struct site site = a->site;
    int rc = transfer_charset(a, 'E', &e.file.charset, err);
    rc = rc != 0 ? rc : site_brokers(site, &e.groups, err);
    rc = rc != 0 ? rc : inventories_load(site, e.groups, INVENTORY_STATIC, &e.all, err);
    rc = rc != 0 ? rc : waiting_check_none(site, e.groups, e.topic, err);
    rc = rc != 0 ? rc : waiting_open_outboxes(&e.outboxes, site, err);
    rc = rc != 0 ? rc : scan_open(&e.queues, site, &filter, err);
    rc = rc != 0 ? rc : missing_error(&e.queues.missing, err);
    rc = rc != 0 ? rc : write_complete(a, &e, err);
    scan_close(&e.queues);
    scan_close(&e.outboxes);
    inventories_release(&e.all);
    free(e.groups);
    return rc;
}

static int export_messages(struct admin *a, struct err *err)
{
    if (admin_has(a, 'C'))
        return export_complete(a, err);
    struct scan_filter filter;
    struct scan scan = {0};
    int rc = transfer_filter(a, admin_value(a, 't'), &filter, err);
    filter.key = admin_value(a, 'k');
    rc = rc != 0 ? rc : scan_open(&scan, a->site, &filter, err);
    rc = rc != 0 ? rc : export_scan(a, &scan, err);
    scan_close(&scan);
    return rc;
}

static const struct admin_verb export_messages_verb = {
    "exportMessages",
    "Write the messages of a topic to a file, one JSON object a line",
    export_messages,
    VERB_READS | VERB_NAMESRV | VERB_OF_TOPIC,
    {{'t', "topic", OPT_REQUIRED, "topic name"},
     OUTPUT_OPTION,
     {'k', "msgKey", OPT_VALUE, "with this key only"},
     FILTER_OPTIONS("stored"),
     {'C', "complete", OPT_FLAG,
      "fail while timers or transactions wait, and add those that are not forwarded yet"}}};

/* ---- importMessages ---- */

struct import {
    struct admin *a;
    struct input file;
    bool has_warned;             /* of bytes that are not UTF-8 */
    struct static_layout layout; /* of the topic */
    struct route *route;
    struct overwrite_guard guard;
    struct line_batch batch; /* It has no producer while the file is only checked. */
};

lmq_queue transfer_queue_of(const struct jsonl *l, const struct route *route,
                            const struct static_mapping *mapping)
{
    return resend_choose_queue(route, mapping, l->logical_id >= 0 ? STR("") : l->broker,
                               (uint32_t)(l->logical_id >= 0 ? l->logical_id : l->m.queue_id));
}

static bool is_for_retries(const struct import *im)
{
    return str_starts(str_of(admin_value(im->a, 't')), RETRY_PREFIX);
}

/* A consumer gets a retry as a message of the topic that it names. */
static void name_first_topic(const struct import *im, const struct jsonl *l, lmq_message *m)
{
    char topic[SITE_TOPIC_MAX];
    struct str named = json_get_str(json_root(l->doc), "topic");
    if (is_for_retries(im) && named.len > 0 && str_copy(named, topic, sizeof topic))
        (void)lmq_message_set_property(m, PROP_RETRY_TOPIC, topic);
}

/* Messages in a retry topic that no consumer reads would be lost in silence. RocketMQ cannot be asked. */
static int check_retries_are_read(const struct import *im, struct err *err)
{
    const char *group = admin_value(im->a, 't') + strlen(RETRY_PREFIX);
    int rc = 0;
    for (uint32_t i = 0; i < im->route->broker_count && (rc == 0 || rc == ERR_UNSUPPORTED); i++)
        rc = redeliver_check(im->a->site, &im->route->brokers[i], group, NULL, 0, &(struct json_doc *){NULL},
                             err);
    return rc == ERR_UNSUPPORTED ? 0 : rc;
}

static int send_line(struct import *im, const struct jsonl *l, struct err *err)
{
    lmq_queue q = transfer_queue_of(l, im->route, &im->layout.mapping);
    lmq_message *m;
    int rc = resend_copy(&l->m, q.broker, admin_value(im->a, 't'), STR(""), &m, err);
    if (rc != 0)
        return rc;
    (void)lmq_message_set_queue(m, q.broker, q.id);
    name_first_topic(im, l, m);
    return line_batch_add(&im->batch, im->file.line, m) ? 0 : admin_failed(&im->batch.cause, err);
}

/* A spool has messages of many topics: refunds must not arrive as payments. */
static int check_topic(const char *topic, const struct jsonl *l, struct err *err)
{
    if (l->spooled_for.len == 0 || str_is(l->spooled_for, topic))
        return 0;
    return err_set(err, ERR_INVALID,
                   "it was spooled for topic %.*s, not %s: export each topic by itself, with -t",
                   (int)l->spooled_for.len, l->spooled_for.p, topic);
}

/* A line without a time is a new message. A dead letter was stored long after its sender wrote it. */
static int64_t written_ms(const struct jsonl *l)
{
    const struct json *root = json_root(l->doc);
    struct str stored_in = json_get_str(root, "storedIn");
    bool has_failed = str_starts(stored_in, DLQ_PREFIX) || str_starts(stored_in, RETRY_PREFIX);
    return json_get_i64(root, has_failed ? "bornTimestamp" : "storeTimestamp",
                        json_get_i64(root, "spooledTimestamp", INT64_MAX));
}

int transfer_read(struct str text, const char *topic, const struct overwrite_guard *guard, struct jsonl *out,
                  struct err *err)
{
    int rc = jsonl_read(text, out, err);
    rc = rc != 0 ? rc : check_topic(topic, out, err);
    return rc != 0 ? rc : overwrite_guard_check(guard, &out->m, written_ms(out), err);
}

static int take_line(void *import, struct str text, struct err *err)
{
    struct import *im = import;
    if (!im->has_warned && !jsonstr_is_utf8(text)) {
        report_notice("%s, line %" PRId64 " is not UTF-8: such bytes are sent as they are", im->file.path,
                      im->file.line);
        im->has_warned = true;
    }
    struct jsonl line;
    int rc = transfer_read(text, admin_value(im->a, 't'), &im->guard, &line, err);
    if (rc == 0 && im->batch.producer)
        rc = send_line(im, &line, err);
    jsonl_release(&line);
    return rc;
}

#define AFTER_FAILED_LINE "it may be stored, those before it are; -l goes on"

static int explain_failed_send(const struct import *im, struct err *err)
{
    const struct line_batch *b = &im->batch;
    if (b->first_failed == b->last_failed)
        return err_set(err, ERR_IO, "%s, line %" PRId64 " (" AFTER_FAILED_LINE "): %s", im->file.path,
                       b->first_failed, b->cause.text);
    return err_set(err, ERR_IO,
                   "%s, lines %" PRId64 " to %" PRId64
                   " (all or none of them are stored, those before them are; -l goes on): %s",
                   im->file.path, b->first_failed, b->last_failed, b->cause.text);
}

static int send_file(struct import *im, struct err *err)
{
    lmq_client *client = NULL;
    int rc = admin_start_producer(im->a, CLIENT_PLAIN, &client, &im->batch.producer, err);
    rc = rc != 0 ? rc : input_read(&im->file, AFTER_FAILED_LINE, take_line, im, err);
    if (!line_batch_flush(&im->batch)) /* The lines before one that cannot be read are sent too. */
        rc = explain_failed_send(im, err);
    lmq_producer_free(im->batch.producer);
    lmq_client_free(client);
    return rc;
}

/* The file is read twice, so that one wrong line does not leave half of it sent. */
static int import_messages(struct admin *a, struct err *err)
{
    struct import im = {.a = a, .batch.a = a};
    if (input_open(a, &im.file, err) != 0)
        return err->code;
    int rc = site_route(a->site, admin_value(a, 't'), &im.route, err);
    if (rc == 0 && route_write_queues(im.route) == 0)
        rc = err_set(err, ERR_NO_PERMISSION, "topic %s has no queue to write to", admin_value(a, 't'));
    if (rc == 0 && is_for_retries(&im))
        rc = check_retries_are_read(&im, err);
    struct err ignored; /* Sends to a group that does not answer fail by themselves. */
    if (rc == 0)
        (void)!static_layout_load(a->site, im.route, admin_value(a, 't'), &im.layout, &ignored);
    if (rc == 0 && !admin_has(a, 'O'))
        rc = overwrite_guard_open(&im.guard, a->site, admin_value(a, 't'), err);
    rc = rc != 0 ? rc : input_read(&im.file, "nothing was sent", take_line, &im, err);
    if (rc == 0 && !a->dry_run)
        rc = send_file(&im, err);
    if (rc == 0)
        transfer_report_count(a, im.file.messages, "messages", a->dry_run ? "importable" : "imported");
    fclose(im.file.stream);
    static_layout_release(&im.layout);
    overwrite_guard_close(&im.guard);
    free(im.route);
    return rc;
}

static const struct admin_verb import_messages_verb = {
    "importMessages",
    "Send the messages of an exported file, with new ids, in queue order",
    import_messages,
    VERB_CHANGES | VERB_PLANS | VERB_NAMESRV,
    {{'t', "topic", OPT_REQUIRED, "topic name"},
     INPUT_OPTION,
     {'l', "firstLine", OPT_VALUE, "begin with this line (1)"},
     {'O', "overwrite", OPT_FLAG, "replace newer values in a compacted topic"}}};

const struct admin_subject transfer_verbs = {"Messages in files",
                                             {&export_messages_verb, &import_messages_verb}};
