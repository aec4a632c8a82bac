/* dry_run.c - see dry_run.h. */
#include "tools/mqadmin/cli/dry_run.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "tools/mqadmin/cli/report.h"

/* Only our own codes can be trusted with this field: a RocketMQ broker would ignore it and make the change. */
static bool asks_for_plan(const struct remoting_out *q)
{
    for (uint32_t i = 0; q->code >= RAFT_STATUS && i < q->field_count; i++)
        if (str_is(q->fields[i].key, "dryRun"))
            return str_is(q->fields[i].value, "true");
    return false;
}

static void hold(struct jw *w, const char *address, const struct remoting_out *q, struct str body)
{
    jw_object(w);
    jw_put_cstr(w, "to", address);
    jw_put_cstr(w, "request", request_code_name(q->code));
    jw_key(w, "fields");
    jw_object(w);
    for (uint32_t i = 0; i < q->field_count; i++) {
        jw_key_str(w, q->fields[i].key);
        jw_str(w, q->fields[i].value);
    }
    jw_end_object(w);
    jw_key(w, "body");
    bool has_password = q->code == AUTH_CREATE_USER || q->code == AUTH_UPDATE_USER;
    jw_str(w, has_password ? STR("(not shown: it may have a password)") : body);
    jw_end_object(w);
}

bool dry_run_passes(struct admin *a, const char *address, const struct remoting_out *q, struct str body)
{
    if (request_code_effect(q->code) == EFFECT_READS || asks_for_plan(q))
        return true;
    ENSURE(a->verb->flags & VERB_CHANGES);
    if (a->held)
        hold(&a->held->w, address, q, body);
    return !a->dry_run;
}

static bool on_request(void *a, const char *address, const struct remoting_out *q, struct str body)
{
    return dry_run_passes(a, address, q, body);
}

/* ---- running ---- */

static int run(struct admin *a, int (*fn)(struct admin *, struct err *), struct err *err)
{
    report_begin(a);
    int rc = fn(a, err);
    if (!report_end(a, rc != 0))
        return err_set(err, ERR_TOO_LARGE, "more than %u MiB of JSON: ask for less", ADMIN_OUT_MAX >> 20);
    return rc;
}

/* The verb takes its requests for granted and prints "success", which nobody must read. */
static int run_unheard(struct admin *a, struct err *err)
{
    int heard = dup(STDOUT_FILENO), nowhere = open("/dev/null", O_WRONLY);
    if (heard < 0 || nowhere < 0 || dup2(nowhere, STDOUT_FILENO) < 0)
        fatal("cannot turn the output to /dev/null: %s", strerror(errno));
    int rc = run(a, a->verb->run, err);
    fflush(stdout);
    dup2(heard, STDOUT_FILENO);
    close(heard);
    close(nowhere);
    return rc;
}

static int report_held(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"#Would Send To", "to", -22},
                                            {"#Request", "request", -36},
                                            {"#Fields", "fields", -7},
                                            {"#Body", "body", 0},
                                            {0}};
    jw_end_array(&a->held->w);
    struct answer held = {.body = bld_take(&a->held->text)};
    struct json_doc *doc;
    if (site_parse(&held, &doc, err) != 0)
        return err_set(err, ERR_TOO_LARGE, "too many requests to list them; nothing was changed");
    report_table(a, "wouldSend", columns);
    for (const struct json *request = json_root(doc)->first; request; request = request->next)
        report_row(a, request);
    report_note(a, "dry run: nothing was changed\n");
    json_free(doc);
    return 0;
}

int dry_run_or_run(struct admin *a, struct err *err)
{
    asker_filter(a->site.asker, on_request, a);
    if (!a->dry_run || (a->verb->flags & VERB_PLANS))
        return run(a, a->verb->run, err);
    struct admin_out held;
    admin_out_begin(&held);
    jw_array(&held.w);
    a->held = &held;
    int rc = run_unheard(a, err);
    rc = rc != 0 ? rc : run(a, report_held, err);
    a->held = NULL;
    bld_drop(&held.text);
    return rc;
}
