/* cutover.c - keeps the note in step with the group, and ends the fences that it lists. */
#include "tools/mqmigrate/cutover/cutover.h"

#include "common/base/escape.h"
#include "tools/mqmigrate/cutover/rocketmq.h"

#define ROCKETMQ_TIMEOUT_MS 3000u

int cutover_open(struct cutover *c, const struct options *o, struct err *err)
{
    *c = (struct cutover){0};
    session_open(&c->rocketmq, o->source_credentials);
    session_open(&c->plain, NULL);
    asker_wait_for(c->rocketmq.site.asker, ROCKETMQ_TIMEOUT_MS);
    int rc = target_open(o->group, o->group_credentials, &c->target, err);
    rc = rc != 0 ? rc : cutover_load(c, err);
    memcpy(c->printed_step, c->note.step, sizeof c->printed_step);
    return rc;
}

void cutover_close(struct cutover *c)
{
    target_close(c->target);
    session_close(&c->plain);
    session_close(&c->rocketmq);
}

int cutover_load(struct cutover *c, struct err *err)
{
    int rc = target_status(c->target, &c->status, err);
    return rc != 0 ? rc : note_parse(c->status.note, &c->note, err);
}

int cutover_claim(struct cutover *c, struct err *err)
{
    int rc = target_claim(c->target, c->status.source, err);
    return rc != 0 ? rc : cutover_load(c, err);
}

int cutover_save(struct cutover *c, struct err *err)
{
    struct bld text = bld_of(MIGRATION_NOTE_MAX);
    note_write(&c->note, &text);
    int rc = 0;
    if (text.full)
        rc = err_set(err, ERR_TOO_LARGE, "the addresses of the switch need more than %u bytes",
                     MIGRATION_NOTE_MAX);
    else if (!str_is(buf_str(text.b), c->status.note))
        rc = target_set_note(c->target, buf_str(text.b), err);
    if (rc == 0)
        str_copy(buf_str(text.b), c->status.note, sizeof c->status.note);
    bld_drop(&text);
    return rc;
}

int cutover_set_phase(struct cutover *c, enum migration_phase phase, struct err *err)
{
    int rc = target_set_phase(c->target, phase, err);
    if (rc == 0)
        c->status.phase = phase;
    return rc;
}

void cutover_report(struct cutover *c, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(c->note.step, sizeof c->note.step, format, args);
    va_end(args);
    cutover_print_step(c);
}

void cutover_print_step(struct cutover *c)
{
    if (strcmp(c->note.step, c->printed_step) != 0)
        escape_printf("%s\n", c->note.step);
    memcpy(c->printed_step, c->note.step, sizeof c->printed_step);
}

bool cutover_has_follower(struct cutover *c)
{
    /* The second attempt reaches the successor of a worker that has just died. */
    for (int attempt = 0; attempt < 2 && c->note.proxy[0]; attempt++) {
        struct remoting_out request;
        remoting_request(&request, REMOTING_JSON, MIGRATION_STATUS, 0, false);
        struct answer answer;
        struct err err;
        if (site_ask_address(c->plain.site, c->note.proxy, &request, STR(""), &answer, &err) != 0)
            continue;
        bool is_ours = str_is(answer_body(&answer), c->status.broker_name);
        answer_release(&answer);
        return is_ours;
    }
    return false;
}

int cutover_lift_fences(struct cutover *c, struct err *err)
{
    ENSURE(c->status.phase != MIGRATION_FENCED && c->status.phase != MIGRATION_COMMITTED);
    int rc = 0;
    for (uint32_t i = 0; i < c->note.replica_count; i++) {
        struct note_replica *r = &c->note.replicas[i];
        struct err why;
        if (r->is_fenced && rocketmq_accept_from(c->rocketmq.site, r->address, r->accept_from_ms, &why) != 0)
            rc = err_set(err, ERR_IO, "%s may still refuse sends: %s", r->address, why.text);
        else
            r->is_fenced = false;
    }
    return rc;
}

int cutover_retire_replicas(struct cutover *c, struct err *err)
{
    ENSURE(c->status.phase == MIGRATION_COMMITTED);
    int rc = 0;
    for (uint32_t i = 0; i < c->note.replica_count; i++) {
        struct note_replica *r = &c->note.replicas[i];
        struct err why;
        if (r->is_fenced && rocketmq_retire(c->rocketmq.site, r->address, i, &why) != 0)
            rc = err_set(err, ERR_IO, "%s refuses sends but may still register, so keep it stopped: %s",
                         r->address, why.text);
        else
            r->is_fenced = false;
    }
    return rc;
}
