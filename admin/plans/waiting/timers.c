/* timers.c - cancels timers with their recall handles; see timers.h. */
#include "admin/plans/timers.h"

#include "admin/messages/find.h"
#include "admin/messages/waiting.h"
#include "common/base/clock.h"

/* The broker answers a repeated recall like the first, so a lost answer is asked for again. */
static int write_timer(struct plan *p, const struct step *s, struct err *err)
{
    struct json_doc *row = value_parse(s->before);
    struct remoting_out q = request_with(TIMER_CANCEL, "topic", str_of(s->topic));
    remoting_put_str(&q, "recallHandle", json_get_str(json_root(row), "recallHandle"));
    remoting_put_str(&q, "msgId", json_get_str(json_root(row), "msgId"));
    int rc = plan_tell_repeatable(p, s->broker, &q, err);
    json_free(row);
    return rc;
}

/* One message that comes too late must not keep the later ones from being cancelled. */
static int write_timers(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    for (struct step *s = run; s < run + count; s++) {
        int rc = write_timer(p, s, err);
        if (rc == 0) {
            s->result = STEP_DONE;
        } else if (rc == ERR_INVALID) {
            s->result = STEP_REFUSED;
            value_set(&s->remark, err->text);
        } else {
            plan_stop_at(s + 1, run + count);
            return rc;
        }
    }
    return 0;
}

static const struct step_kind timer_kind = {.name = "timer", .run_max = UINT32_MAX, .write = write_timers};

static int add_step(void *plan, const char *broker, const struct json *row, struct err *err)
{
    struct step *s = plan_add(plan, &timer_kind, broker, json_get_str(row, "topic"), STR(""));
    step_set_subject(s, json_get_str(row, "offsetMsgId"));
    s->messages = 1;
    return value_set_node(&s->before, row)
               ? 0
               : err_set(err, ERR_TOO_LARGE, "the keys of %s are too long", s->subject);
}

static int explain_absence(struct plan *p, const struct waiting_query *query, struct err *err)
{
    for (uint32_t i = 0; query->id && i < p->cluster->broker_count; i++) {
        struct found_copy copy;
        char time[CLOCK_TEXT_SIZE];
        if (find_copy(p->context.site, &p->cluster->brokers[i], query->topic,
                      &(struct wanted_copy){.name = query->id}, &copy, err) != 0)
            continue;
        clock_text((uint64_t)copy.store_ms, time);
        return err_set(err, ERR_NOT_FOUND, "too late: the message was delivered to topic %s at %s",
                       query->topic, time);
    }
    return err_set(err, ERR_NOT_FOUND,
                   "no message of topic %s waits with the %s %s: it was delivered, cancelled or never sent",
                   query->topic, query->id ? "id" : "key", query->id ? query->id : query->key);
}

int preview_cancel_timers(struct plan *p, struct err *err)
{
    char topic[PLAN_NAME_MAX + 1], name[PLAN_NAME_MAX + 1];
    bool has_id = json_get(p->args, "id");
    if (has_id == (json_get(p->args, "key") != NULL))
        return err_set(err, ERR_INVALID, "give either an id or a key");
    if (plan_copy_name(p, "topic", topic, err) != 0 ||
        plan_copy_name(p, has_id ? "id" : "key", name, err) != 0 || plan_narrow_cluster(p, err) != 0)
        return err->code;
    if (str_starts(str_of(topic), RETRY_PREFIX))
        return err_set(err, ERR_INVALID,
                       "a retry is owed to its consumer group: set the message aside with group skip");
    struct waiting_query query = {
        .kind = WAITING_TIMERS, .topic = topic, .id = has_id ? name : NULL, .key = has_id ? NULL : name};
    int rc = waiting_search_groups(p->context.site, p->cluster, &query, add_step, p, err);
    return rc != 0 || p->count > 0 ? rc : explain_absence(p, &query, err);
}
