/* relays.c - see relays.h. */
#include "admin/plans/relays.h"

#include "admin/drain.h"
#include "common/base/mem.h"

/* A drain_order with room for its texts. */
struct order {
    struct drain_order o;
    char texts[5][DRAIN_NAME_SIZE];
};

/* Each action has a kind of its own, which tells write_relay what to order. */
struct relay_kind {
    struct step_kind kind;
    const char *action;
};

static int read_order(const struct plan *p, const char *action, struct order *out, struct err *err)
{
    struct drain_order *o = &out->o;
    *o = (struct drain_order){.action = action, .rate = -1, .dry_run = true};
    bool starts = strcmp(action, "start") == 0;
    const struct {
        const char *key, **text;
        bool is_needed;
    } texts[] = {{"target", &o->target, true},
                 {"topic", &o->source, true},
                 {"group", &o->group, false},
                 {"readers", &o->readers, false},
                 {"key", &o->key, false}};
    for (size_t i = 0; i < (starts ? sizeof texts / sizeof texts[0] : 1); i++) {
        char *room = out->texts[i];
        if (!str_copy(json_get_str(p->args, texts[i].key), room, DRAIN_NAME_SIZE) ||
            (texts[i].is_needed && !*room))
            return err_set(err, ERR_INVALID, "%s: a name of 1 to %u bytes is wanted", texts[i].key,
                           DRAIN_NAME_SIZE - 1);
        *texts[i].text = *room ? room : NULL;
    }
    int rc = json_get(p->args, "rate") ? plan_number(p, "rate", 0, INT32_MAX, &o->rate, err) : 0;
    return rc != 0 || !starts ? rc : plan_number(p, "queues", 1, ROUTE_QUEUES_MAX, &o->queues, err);
}

static int read_relay(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    (void)count;
    struct remoting_out q = request_of(DRAIN_LIST);
    struct json_doc *doc;
    int rc = plan_ask_json(p, s->broker, &q, STR(""), &doc, err);
    for (const struct json *relay = doc ? json_root(doc)->first : NULL; relay; relay = relay->next)
        if (str_is(json_get_str(relay, "target"), s->topic))
            value_set_text(&s->now, json_get_str(relay, "phase"));
    json_free(doc);
    return rc;
}

static int write_relay(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    (void)count;
    struct order order;
    int rc = read_order(p, ((const struct relay_kind *)s->kind)->action, &order, err);
    if (rc != 0)
        return rc;
    struct remoting_out q;
    drain_request(&q, &order.o, false);
    return plan_tell(p, s->broker, &q, STR(""), NULL, err);
}

#define RELAY {.name = "relay", .read = read_relay, .write = write_relay}
static const struct relay_kind starting = {RELAY, "start"}, pausing = {RELAY, "pause"},
                               resuming = {RELAY, "resume"}, folding = {RELAY, "fold"},
                               cancelling = {RELAY, "cancel"};

static void add_step(struct plan *p, const struct relay_kind *k, const struct drain_view *v)
{
    struct step *s = plan_add(p, &k->kind, v->broker, str_of(v->target), STR(""));
    if (k != &cancelling)
        value_set_text(&s->after, str_of(v->phase));
    if (k == &starting || k == &resuming)
        s->messages = v->left;
    if (k == &starting && v->clients > 0)
        plan_warn(p, "heldAtSwitch");
    if (k == &starting && v->group[0])
        plan_warn(p, "readTarget");
}

static int preview(struct plan *p, const struct relay_kind *k, struct err *err)
{
    struct site site = p->context.site;
    struct order order;
    struct route *route = NULL;
    struct drain_views views = {0};
    int rc = read_order(p, k->action, &order, err);
    rc = rc != 0 ? rc : site_route(site, k == &starting ? order.o.source : order.o.target, &route, err);
    rc = rc != 0 ? rc : drain_change(site, route, &order.o, &views, err);
    for (uint32_t i = 0; i < views.count; i++)
        add_step(p, k, &views.at[i]);
    drain_views_release(&views);
    free(route);
    return rc != 0 ? rc : plan_read(p, 0, err);
}

int preview_relay_topic(struct plan *p, struct err *err)
{
    return preview(p, &starting, err);
}

int preview_pause_relay(struct plan *p, struct err *err)
{
    return preview(p, &pausing, err);
}

int preview_resume_relay(struct plan *p, struct err *err)
{
    return preview(p, &resuming, err);
}

int preview_fold_relay(struct plan *p, struct err *err)
{
    return preview(p, &folding, err);
}

int preview_cancel_relay(struct plan *p, struct err *err)
{
    return preview(p, &cancelling, err);
}
