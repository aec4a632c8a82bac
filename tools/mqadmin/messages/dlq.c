/* dlq.c - dlq list, export, resend and discard: messages that a consumer group could not handle. */
#include <inttypes.h>

#include "admin/messages/jsonl.h"
#include "admin/messages/overwrite_guard.h"
#include "admin/messages/resend.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "tools/mqadmin/cli/library.h"
#include "tools/mqadmin/messages/redelivery.h"
#include "tools/mqadmin/messages/transfer.h"

#define SHOWN_DEFAULT 100
#define GROUP_OPTION  {'g', "consumerGroup", OPT_REQUIRED | STANDS_ALONE, "consumer group"}

static int open_letters(struct admin *a, struct letters *letters, struct err *err)
{
    struct scan_filter filter;
    int rc = transfer_filter(a, NULL, &filter, err);
    return rc != 0 ? rc : letters_open(letters, a->site, admin_value(a, 'g'), filter, err);
}

/* ---- dlqList, dlqExport ---- */

struct listing {
    struct admin *a;
    struct letters letters;
    int64_t left, exported;
    struct admin_out json;
    struct output output; /* of an export */
};

static const struct column letter_columns[] = {
    {"#OffsetMsgId", NULL, -32}, {"#Topic", NULL, -32}, {"#Tries", NULL, 6}, {"#Stored", NULL, -24},
    {"#Bytes", NULL, 8},         {"#State", NULL, -10}, {"#Keys", NULL, 0},  {0}};

static void report_letter(struct admin *a, const struct stored *m, enum letter_state state,
                          struct charset *charset)
{
    char id[OFFSET_ID_MAX + 1];
    stored_offset_id(m, id);
    struct plain_body body = stored_body(m);
    report_text(a, id);
    report_str(a, stored_first_topic(m));
    report_i64(a, m->reconsume_times);
    report_time(a, m->store_ms);
    report_i64(a, (int64_t)body.bytes.len);
    report_text(a, letter_state_name(state));
    struct str keys = message_property(m->properties, "KEYS");
    struct buf *decoded = charset_decode(charset, &keys);
    report_str(a, keys);
    buf_unref(decoded);
    buf_unref(body.owned);
}

static void write_letter(struct jw *w, const struct listing *l, const struct scan_queue *q,
                         const struct stored *m, enum letter_state state)
{
    jsonl_begin(w);
    jsonl_put_message(w, q->broker->name, m, l->letters.scan.filter.charset, -1);
    jw_put_cstr(w, "state", letter_state_name(state));
    jw_end_object(w);
}

static int list_letter(void *listing, const struct scan_queue *q, const struct stored *m, struct err *err)
{
    struct listing *l = listing;
    if (l->left-- == 0)
        return SCAN_ENOUGH;
    struct letter_range range;
    int rc = letters_state_at(&l->letters, q, m->queue_offset, &range, err);
    if (rc != 0)
        return rc;
    if (l->a->json)
        write_letter(&l->json.w, l, q, m, range.state);
    else
        report_letter(l->a, m, range.state, l->letters.scan.filter.charset);
    return ferror(stdout) ? SCAN_ENOUGH : 0;
}

static int dlq_list(struct admin *a, struct err *err)
{
    struct listing l = {.a = a};
    int rc = admin_number(a, 'c', SHOWN_DEFAULT, 1, INT64_MAX, &l.left, err);
    rc = rc != 0 ? rc : open_letters(a, &l.letters, err);
    if (rc == 0 && !a->json)
        report_table(a, NULL, letter_columns);
    admin_out_begin(&l.json);
    jw_array(&l.json.w);
    rc = rc != 0 ? rc : scan_all(&l.letters.scan, list_letter, &l, err);
    jw_end_array(&l.json.w);
    if (rc == 0 && a->json)
        admin_out_print(&l.json);
    else
        bld_drop(&l.json.text);
    if (rc == 0 && l.left < 0)
        report_cut("dead letters", 'c');
    scan_close(&l.letters.scan);
    return rc;
}

static const struct admin_verb dlq_list_verb = {
    "dlqList",
    "List a consumer group's dead letters, and whether each waits, was resent or was discarded",
    dlq_list,
    VERB_READS | VERB_NAMESRV | VERB_OF_CLUSTER,
    {GROUP_OPTION, FILTER_OPTIONS("dead"), {'c', "messageNumber", OPT_VALUE, "maximum number (100)"}}};

static int export_letter(void *listing, const struct scan_queue *q, const struct stored *m, struct err *err)
{
    struct listing *l = listing;
    struct letter_range range;
    int rc = letters_state_at(&l->letters, q, m->queue_offset, &range, err);
    if (rc != 0)
        return rc;
    admin_out_begin(&l->json);
    write_letter(&l->json.w, l, q, m, range.state);
    output_line(&l->output, admin_out_text(&l->json));
    bld_drop(&l->json.text);
    l->exported++;
    return ferror(l->output.stream) ? SCAN_ENOUGH : 0;
}

static int dlq_export(struct admin *a, struct err *err)
{
    struct listing l = {.a = a};
    int rc = open_letters(a, &l.letters, err);
    rc = rc != 0 ? rc : output_open(a, &l.output, err);
    if (rc == 0) {
        bool is_whole;
        rc = output_close(a, &l.output, scan_all(&l.letters.scan, export_letter, &l, err), &is_whole, err);
        if (is_whole)
            transfer_report_count(a, l.exported, "dead letters", "exported");
    }
    scan_close(&l.letters.scan);
    return rc;
}

static const struct admin_verb dlq_export_verb = {"dlqExport",
                                                  "Write dead letters to a file, one JSON object a line",
                                                  dlq_export,
                                                  VERB_READS | VERB_NAMESRV | VERB_OF_CLUSTER,
                                                  {GROUP_OPTION, FILTER_OPTIONS("dead"), OUTPUT_OPTION}};

/* ---- choosing letters ---- */

static int put_choice(struct admin *a, struct admin_out *args, struct err *err)
{
    const char *ids = admin_value(a, 'i');
    planning_put(a, args, "group", 'g');
    if (strcmp(ids, "all") == 0) {
        struct scan_filter filter;
        if (admin_has(a, 's') && admin_value(a, 's')[0] == '\0')
            return err_set(err, ERR_INVALID, "--tag is empty");
        int rc = transfer_filter(a, NULL, &filter, err);
        planning_put(a, args, "tag", 's');
        planning_put(a, args, "charset", 'E');
        jw_put_i64(&args->w, "from", filter.begin_ms);
        jw_put_i64(&args->w, "to", filter.end_ms);
        return rc;
    }
    if (admin_has_any(a, "sbe"))
        return err_set(err, ERR_INVALID, "--tag, --since and --until go with --all, and not with ids");
    uint32_t count = 0;
    jw_put_array(&args->w, "ids");
    for (struct str id; admin_next_item(&ids, ", ", &id); count++)
        jw_str(&args->w, id);
    jw_end_array(&args->w);
    return count > 0 ? 0 : err_set(err, ERR_INVALID, "--id is empty: give message ids, or --all");
}

/* ---- dlq resend ---- */

struct resending {
    struct redelivering run; /* first */
    struct admin *a;
    char topic[SITE_TOPIC_MAX];
    /* These are for --topic. */
    struct overwrite_guard guard;
    lmq_producer *producer;
};

static void report_copy(void *resending, enum redelivery_outcome outcome, struct str id, struct str copy_id)
{
    const struct resending *r = resending;
    redelivering_tell(resending, outcome, id, copy_id);
    if (outcome != REDELIVERY_STORED)
        return;
    report_str(r->a, id);
    report_text(r->a, r->topic);
    report_str(r->a, copy_id);
}

static int send_to_topic(void *resending, const char *broker, const struct stored *m, struct err *err)
{
    const struct resending *r = resending;
    lmq_message *copy = NULL;
    lmq_send_result sent;
    lmq_error e;
    int rc = overwrite_guard_check(&r->guard, m, m->born_ms, err);
    rc = rc != 0 ? rc : resend_copy(m, broker, r->topic, r->run.hooks.new_body, &copy, err);
    if (rc == 0 && admin_send(r->a, r->producer, copy, &sent, &e) != LMQ_OK)
        rc = admin_failed(&e, err);
    lmq_message_free(copy);
    char id[OFFSET_ID_MAX + 1];
    stored_offset_id(m, id);
    if (rc == 0)
        report_copy(resending, REDELIVERY_STORED, str_of(id), str_of(sent.offset_id));
    else if (rc == ERR_INVALID || rc == ERR_DAMAGED)
        report_notice("passed over: %s", err->text);
    return rc;
}

static int read_new_body(const struct admin *a, char **body, size_t *len, struct err *err)
{
    const char *ids = admin_value(a, 'i');
    struct str id;
    if (!admin_next_item(&ids, ", ", &id) || str_is(id, "all") || admin_next_item(&ids, ", ", &id))
        return err_set(err, ERR_INVALID, "--bodyFile is for one message: name it with --id");
    return files_read_body(admin_value(a, 'f'), body, len, err);
}

static int apply_resend(struct resending *r, struct err *err)
{
    static const struct column columns[] = {{"#Dead Letter", "deadOffsetMsgId", -32},
                                            {"#Topic", "topic", -32},
                                            {"#OffsetMsgId", "offsetMsgId", 0},
                                            {0}};
    struct admin *a = r->a;
    lmq_client *client = NULL;
    int rc =
        admin_has(a, 't') && !admin_has(a, 'O') ? overwrite_guard_open(&r->guard, a->site, r->topic, err) : 0;
    if (rc == 0 && admin_has(a, 't') && !a->dry_run)
        rc = admin_start_producer(a, CLIENT_PLAIN, &client, &r->producer, err);
    if (rc == 0 && !a->dry_run)
        report_table(a, NULL, columns);
    rc = rc != 0 ? rc : redelivering_apply(&r->run, err);
    if (rc == 0 && a->dry_run)
        redelivering_report(&r->run, "dead letter", "resent", "resendable");
    lmq_producer_free(r->producer);
    lmq_client_free(client);
    overwrite_guard_close(&r->guard);
    if (rc == 0 && runner_warns(&r->run.planning.runner, "lettersPassedOver"))
        return err_set(err, ERR_INVALID, "some dead letters were passed over, or have expired meanwhile");
    if (rc == 0 && runner_warns(&r->run.planning.runner, "lettersSettled"))
        return err_set(
            err, ERR_INVALID,
            "dead letters that were resent or discarded before are left out: --again resends them");
    return rc;
}

static int dlq_resend(struct admin *a, struct err *err)
{
    struct resending r = {
        .run = {.hooks = {.tell = report_copy, .send_copy = admin_has(a, 't') ? send_to_topic : NULL},
                .planning.runner.preview = preview_resend_dead_letters},
        .a = a};
    snprintf(r.topic, sizeof r.topic, "%s%s", admin_has(a, 't') ? "" : RETRY_PREFIX,
             admin_value(a, admin_has(a, 't') ? 't' : 'g'));
    char *body = NULL;
    size_t body_len = 0;
    planning_begin(&r.run.planning.args);
    jw_put_bool(&r.run.planning.args.w, "again", admin_has(a, 'R'));
    int rc = put_choice(a, &r.run.planning.args, err);
    if (rc == 0 && admin_has(a, 'f'))
        rc = read_new_body(a, &body, &body_len, err);
    r.run.hooks.new_body = (struct str){body ? body : "", body_len};
    rc = rc != 0 ? rc : redelivering_plan(a, &r.run, err);
    rc = rc != 0 ? rc : apply_resend(&r, err);
    planning_release(&r.run.planning);
    free(body);
    return rc;
}

#define CHOICE_OPTIONS                                                \
    GROUP_OPTION,                                                     \
        {'i', "msgId", OPT_REQUIRED | LIST_COMMAS,                    \
         "message ids or offset ids, with commas; or all that wait"}, \
        {'A', "all", OPT_SHORTCUT, "the same as -i all"}, FILTER_OPTIONS("dead")

static const struct admin_verb dlq_resend_verb = {
    "dlqResend",
    "Redeliver dead letters to their consumer group",
    dlq_resend,
    PLANNING_FLAGS | VERB_OF_CLUSTER,
    {CHOICE_OPTIONS,
     {'R', "again", OPT_FLAG, "with ids: also if they were resent or discarded before"},
     {'t', "topic", OPT_VALUE, "to a topic instead, with new ids, for all groups that read it"},
     {'O', "overwrite", OPT_FLAG, "with -t: replace newer values in a compacted topic"},
     {'f', "bodyFile", OPT_VALUE, "with one id: a file that has another body"}}};

/* ---- dlq discard ---- */

static int dlq_discard(struct admin *a, struct err *err)
{
    struct redelivering r = {.planning.runner.preview = preview_discard_dead_letters};
    planning_begin(&r.planning.args);
    int rc = put_choice(a, &r.planning.args, err);
    rc = rc != 0 ? rc : redelivering_plan(a, &r, err);
    rc = rc != 0 ? rc : redelivering_apply(&r, err);
    if (rc == 0) {
        redelivering_report(&r, "dead letter", "discarded", "discardable");
        if (runner_warns(&r.planning.runner, "lettersSettled"))
            report_notice("dead letters that were resent or discarded before are left as they are");
    }
    planning_release(&r.planning);
    return rc;
}

static const struct admin_verb dlq_discard_verb = {
    "dlqDiscard",
    "Give dead letters up, so that they wait no longer and may expire",
    dlq_discard,
    PLANNING_FLAGS | VERB_OF_CLUSTER | VERB_GIVES_UP,
    {CHOICE_OPTIONS}};

const struct admin_subject dlq_verbs = {
    "Dead letters", {&dlq_list_verb, &dlq_resend_verb, &dlq_discard_verb, &dlq_export_verb}};
