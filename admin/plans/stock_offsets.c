/* stock_offsets.c - see stock_offsets.h. */
#include "admin/plans/stock_offsets.h"

#include "admin/operations.h"
#include "admin/plans/brokers.h"

static struct remoting_out *about_queue(struct remoting_out *q, int32_t code, const struct step *s)
{
    *q = request_with(code, "topic", str_of(s->topic));
    remoting_put_i64(q, "queueId", s->queue_id);
    request_physical(q);
    return q;
}

/* -1: there is none. */
static int ask_offset(struct plan *p, const struct step *s, struct remoting_out *q, int64_t *out,
                      struct err *err)
{
    struct answer answer;
    int rc = plan_ask(p, s->broker, q, STR(""), &answer, err);
    *out = answer_i64(&answer, "offset", -1);
    answer_release(&answer);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int ask_committed(struct plan *p, const struct step *s, struct str group, int64_t *out,
                         struct err *err)
{
    struct remoting_out q;
    remoting_put_str(about_queue(&q, QUERY_CONSUMER_OFFSET, s), "consumerGroup", group);
    remoting_put_bool(&q, "setZeroIfNotFound", false);
    return ask_offset(p, s, &q, out, err);
}

int stock_offsets_read(struct plan *p, struct step *s, struct err *err)
{
    struct remoting_out q;
    int64_t committed = -1;
    int rc = ask_offset(p, s, about_queue(&q, GET_MIN_OFFSET, s), &s->min, err);
    rc = rc != 0 ? rc : ask_offset(p, s, about_queue(&q, GET_MAX_OFFSET, s), &s->max, err);
    rc = rc != 0 ? rc : ask_committed(p, s, str_of(s->group), &committed, err);
    value_set_number(&s->now, committed);
    plan_warn(p, "queueByQueue");
    return rc;
}

static int find_target(struct plan *p, const struct move *m, const struct step *s, int64_t *out,
                       struct err *err)
{
    if (m->source.len > 0)
        return ask_committed(p, s, m->source, out, err);
    *out = m->offset >= 0 ? m->offset : s->max;
    if (*out < s->min || *out > s->max)
        return err_set(err, ERR_INVALID, "offset %lld is outside queue %lld of topic %s, %lld to %lld",
                       (long long)*out, (long long)s->queue_id, s->topic, (long long)s->min,
                       (long long)s->max);
    if (m->offset >= 0 || m->time_ms < 0)
        return 0;
    struct remoting_out q;
    remoting_put_i64(about_queue(&q, SEARCH_OFFSET_BY_TIMESTAMP, s), "timestamp", m->time_ms);
    return ask_offset(p, s, &q, out, err);
}

int stock_offsets_plan(struct plan *p, const struct move *m, struct step *s, struct err *err)
{
    int64_t after = -1;
    int rc = stock_offsets_read(p, s, err);
    rc = rc != 0 ? rc : find_target(p, m, s, &after, err);
    int64_t before = value_number(s->now);
    int64_t stands_at = before >= 0 ? before : s->min;
    if (m->only_back && stands_at < after)
        after = stands_at;
    value_set_number(&s->before, before);
    value_set_number(&s->after, after < 0 ? before : after);
    return rc;
}

/* A running consumer writes its own offset back within seconds, unless the broker overrules it. */
int stock_offsets_check(struct plan *p, const struct step *s, bool *online, struct err *err)
{
    struct remoting_out q = request_with(GET_CONSUMER_CONNECTION_LIST, "consumerGroup", str_of(s->group));
    int rc = plan_ask(p, s->broker, &q, STR(""), NULL, err);
    *online = rc == 0;
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    plan_warn(p, "clientsOnline");
    char overrules[BROKER_SETTING_SIZE];
    rc = brokers_ask_setting(p, s->broker, "useServerSideResetOffset", overrules, err);
    if (rc == 0 && strcmp(overrules, "true") != 0)
        rc =
            err_set(err, ERR_UNSUPPORTED, "%s lacks useServerSideResetOffset: stop the consumers of %s first",
                    s->broker, s->group);
    return rc;
}

int stock_offsets_write(struct plan *p, const struct step *s, struct err *err)
{
    if (!s->after)
        return !s->before ? 0 : err_set(err, ERR_UNSUPPORTED, "%s cannot forget a single offset", s->broker);
    bool online;
    if (stock_offsets_check(p, s, &online, err) != 0)
        return err->code = ERR_UNSUPPORTED; /* whatever the cause, nothing was written */
    struct remoting_out q;
    if (online) {
        remoting_put_str(about_queue(&q, INVOKE_BROKER_TO_RESET_OFFSET, s), "group", str_of(s->group));
        remoting_put_i64(&q, "offset", value_number(s->after));
        remoting_put_i64(&q, "timestamp", -1);
        remoting_put_bool(&q, "isForce", true);
    } else {
        remoting_put_str(about_queue(&q, UPDATE_CONSUMER_OFFSET, s), "consumerGroup", str_of(s->group));
        remoting_put_i64(&q, "commitOffset", value_number(s->after));
    }
    return plan_tell(p, s->broker, &q, STR(""), NULL, err);
}
