/* quotas.c - joins the brokers' lists of quotas; see quotas.h. */
#include "console/api/quotas.h"

#include "common/model/model.h"
#include "common/protocol/quota.h"
#include "console/api/fanout.h"

static void write_row(struct jw *w, const char *broker, const struct json *quota)
{
    jw_object(w);
    jw_put_cstr(w, "broker", broker);
    jw_put_str(w, "subject", json_get_str(quota, "subject"));
    for (enum quota_limit i = 0; i < QUOTA_LIMITS; i++)
        jw_put_i64(w, model_quota_name(i), json_get_i64(quota, model_quota_name(i), 0));
    jw_put_bool(w, "exists", json_get_bool(quota, "exists", true));
    jw_put_i64(w, "connected", json_get_i64(quota, "connected", 0));
    jw_put_i64(w, "refusedSends", json_get_i64(quota, "refusedSends", 0));
    jw_end_object(w);
}

void quotas_list(struct api_request *rq)
{
    struct fanout *fanout = rq->carried;
    struct remoting_out request = request_of(GET_QUOTAS);
    fanout_ask(fanout, rq, &request);
    struct jw *w = reply_rows(rq);
    for (const struct target *t = fanout->targets; t < fanout->targets + fanout->count; t++)
        for (const struct json *quota = site_first(t->answer, "quotas"); quota; quota = quota->next)
            write_row(w, t->broker.name, quota);
    fanout_end_rows(w, fanout);
}
