/* scrapes.c - see scrapes.h. */
#include "broker/protocols/monitor/scrapes.h"

#include "broker/pipeline/request/gate.h"

static void finish(struct scrape *scrape)
{
    inventory_free(scrape->inventory);
    scrape->inventory = NULL;
    http_finish(&scrape->answer);
}

static bool next_piece(void *arg)
{
    struct scrape *scrape = arg;
    if (inventory_next(scrape->inventory, &scrape->answer.body))
        return true;
    finish(scrape);
    return false;
}

static struct scrape *free_place(struct scrapes *s)
{
    for (uint32_t i = 0; i < SCRAPES_MAX; i++)
        if (!s->all[i].inventory)
            return &s->all[i];
    return NULL;
}

void scrapes_begin(struct scrapes *s, const struct front *f, struct flows *flows, struct throttle *throttle,
                   struct slots *slots, struct lite *lite, const struct group_progress *group_progress,
                   enum inventory_page page, const struct http_query *query, struct http_answer *answer)
{
    struct str topic = http_param(query, "topic"), group = http_param(query, "group");
    struct scrape *scrape = free_place(s);
    answer->type = "text/plain; version=0.0.4; charset=utf-8";
    if (topic.len > 0 && !topic_name_ok(topic)) {
        http_refuse(answer, 400, TOPIC_NAME_RULE);
    } else if (group.len > 0 && !group_name_ok(group)) {
        http_refuse(answer, 400, GROUP_NAME_RULE);
    } else if (!scrape) {
        http_refuse(answer, 503, "too many are asking for metrics at this moment");
    } else if (gate_role(f->gate)->serving) {
        *scrape = (struct scrape){
            .inventory = inventory_new(f, flows, throttle, slots, lite, group_progress, page, topic, group),
            .work = {.next = next_piece, .arg = scrape},
            .answer = http_postpone(answer)};
        pieces_start(f->pieces, &scrape->work);
    }
}

void scrapes_release(struct scrapes *s, const struct front *f)
{
    for (struct scrape *scrape = s->all; scrape < s->all + SCRAPES_MAX; scrape++) {
        if (!scrape->inventory)
            continue;
        pieces_stop(f->pieces, &scrape->work);
        http_refuse(&scrape->answer, 503, "the broker stops");
        finish(scrape);
    }
}
