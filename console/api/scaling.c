/* scaling.c - answers /cluster/scaling; see scaling.h. */
#include "console/api/scaling.h"

#include <stdlib.h>

#include "admin/scaling/inventory.h"
#include "admin/scaling/retire.h"
#include "admin/static_layout.h"
#include "common/json/json_put.h"
#include "console/plans/proposal.h"

static int put_queues(struct site site, const struct inventory *at, struct jw *w, struct err *err)
{
    int64_t owned = 0, arriving = 0;
    int rc = 0;
    for (const struct json *t = json_first(at->status, "topics"); t && rc == 0; t = t->next) {
        char topic[SITE_TOPIC_MAX];
        struct json_doc *doc = NULL;
        if (json_get_bool(t, "static", false) && str_copy(t->key, topic, sizeof topic))
            rc = static_config_load(site, at->group, topic, &doc, err);
        const struct json *mapping = doc ? json_get(json_root(doc), "mappingDetail") : NULL;
        for (const struct json *chain = json_first(mapping, "hostedQueues"); chain; chain = chain->next) {
            const struct json *last = chain->first;
            while (last && last->next)
                last = last->next;
            if (str_is(json_get_str(last, "bname"), at->group->name))
                ++*(json_get_i64(last, "logicOffset", 0) >= 0 ? &owned : &arriving);
        }
        json_free(doc);
    }
    jw_put_i64(w, "staticQueues", owned);
    jw_put_i64(w, "arriving", arriving);
    return rc;
}

/* It previews the next plan, and applies nothing. */
static int put_outlook(struct site site, const struct inventory *at, struct jw *w, struct err *err)
{
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw args = jw_of(&text);
    struct plan *p;
    jw_object(&args);
    jw_put_cstr(&args, "broker", at->group->name);
    jw_end_object(&args);
    int rc = plan_make(&(struct plan_context){.site = site, .steps_max = PROPOSAL_STEPS_MAX},
                       at->phase == RETIREMENT_CANCELLING ? preview_cancel_retirement : preview_retire_group,
                       value_text(&text), &p, err);
    if (rc == 0) {
        jw_put_i64(w, "nextSteps", p->count);
        value_put(w, "outlook", p->outlook);
    }
    plan_free(p);
    bld_drop(&text);
    return rc;
}

static void write_group(struct site site, const struct route_broker *b, struct jw *w)
{
    struct inventory at;
    struct err err;
    int rc = inventory_load(site, b, INVENTORY_STATIC, &at, &err);
    jw_object(w);
    jw_put_cstr(w, "broker", b->name);
    if (rc == 0 && at.status) {
        jw_put_cstr(w, "phase", retirement_phase_name(at.phase));
        rc = put_queues(site, &at, w, &err);
    }
    if (rc == 0 && at.phase != RETIREMENT_ACTIVE && at.phase != RETIREMENT_RETIRED)
        rc = put_outlook(site, &at, w, &err);
    if (rc != 0)
        jw_put_cstr(w, "error", err.text);
    jw_end_object(w);
    inventory_release(&at);
}

void scaling_get(struct api_request *rq)
{
    struct route *groups;
    struct err err;
    if (site_brokers(request_site(rq), &groups, &err) != 0) {
        reply_error(rq, &err);
        return;
    }
    struct jw *w = reply_rows(rq);
    for (uint32_t i = 0; i < groups->broker_count; i++)
        write_group(request_site(rq), &groups->brokers[i], w);
    jw_end_array(w);
    jw_end_object(w);
    free(groups);
}
