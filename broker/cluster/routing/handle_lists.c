/*
 * handle_lists.c - the names of all topics (206), or of those of one cluster (224).
 *
 * The list is made a page at a time, so that 50,000 topics hold up no broker. Each group tells its next
 * REPORT_NAMES_MAX names in ascending order. The lowest REPORT_NAMES_MAX of all these are then the next ones of the
 * installation.
 */
#include "broker/cluster/routing/handlers.h"
#include "broker/pipeline/clients/forms.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"

struct listing {
    LIST_ENTRY(listing) link;
    struct desk *desk;
    struct reply_to reply;
    struct timer next;
    struct question question;
    char after[ROUTES_TOPIC_MAX + 1];
    bool of_cluster, whole;
    char cluster[ROUTES_NAME_MAX + 1];
    struct bld body;
    struct jw w;
};

/* The lowest name that any group has left, and moves on behind it. NULL: none has one. */
static const struct json *take_lowest(const struct json **heads, uint32_t count)
{
    const struct json *lowest = NULL;
    for (uint32_t i = 0; i < count; i++)
        if (heads[i] && (!lowest || view_compare_names(heads[i]->text, lowest->text) < 0))
            lowest = heads[i];
    for (uint32_t i = 0; i < count; i++)
        if (heads[i] && str_eq(heads[i]->text, lowest->text))
            heads[i] = heads[i]->next;
    return lowest;
}

/* False: it was the last one. A broker that does not keep the order cannot make this go on for ever: the body fills. */
static bool write_page(struct listing *l, const struct view *view)
{
    const struct json *heads[ROSTER_MAX + 1], *name;
    uint32_t groups = 0, written = 0;
    for (uint32_t i = 0; i < view->count; i++) {
        const struct report *r = &view->reports[i];
        if (view_is_speaker(view, i) && (!l->of_cluster || str_is(r->card.cluster, l->cluster)))
            heads[groups++] = r->names;
    }
    for (; written < REPORT_NAMES_MAX && (name = take_lowest(heads, groups)); written++)
        if (str_copy(name->text, l->after, sizeof l->after))
            jw_str(&l->w, name->text);
        else
            return false;
    return written == REPORT_NAMES_MAX && !l->body.full;
}

static void listing_free(struct listing *l)
{
    LIST_REMOVE(l, link);
    l->desk->errands--;
    timer_release(&l->next);
    bld_drop(&l->body);
    free(l);
}

static void on_page(void *arg, const struct view *view)
{
    struct listing *l = arg;
    if (!view || view->is_meeting) {
        routing_reply_not_ready(&l->reply);
        listing_free(l);
        return;
    }
    l->whole = l->whole && view->whole;
    if (write_page(l, view)) {
        timer_start(&l->next, 0);
        return;
    }
    jw_end_array(&l->w);
    jw_end_object(&l->w);
    routing_reply_body(&l->reply, l->whole, &l->body);
    listing_free(l);
}

static void ask_for_page(void *arg)
{
    struct listing *l = arg;
    l->question = (struct question){.wants_names = true, .after = str_of(l->after)};
    survey_start(&l->desk->contacts, &l->question, on_page, l);
}

void routing_handle_topic_list(struct request *req)
{
    struct desk *desk = req->user;
    if (desk->errands == DESK_ERRANDS_MAX) {
        routing_reply_busy(&req->reply);
        return;
    }
    struct listing *l = mem_new(1, sizeof *l);
    *l = (struct listing){.desk = desk,
                          .reply = req->reply,
                          .of_cluster = req->cmd->code == GET_TOPICS_BY_CLUSTER,
                          .whole = true,
                          .body = bld_of(FRONT_BODY_MAX)};
    if (!str_copy(remoting_str(req->cmd, "cluster"), l->cluster, sizeof l->cluster))
        l->cluster[0] = '\0'; /* no cluster has either name */
    LIST_INSERT_HEAD(&desk->listings, l, link);
    desk->errands++;
    timer_init(&l->next, desk->contacts.lines.loop, ask_for_page, l);
    l->w = jw_of(&l->body);
    jw_object(&l->w);
    jw_put_array(&l->w, "topicList");
    ask_for_page(l);
}

void routing_release_lists(struct desk *desk)
{
    while (!LIST_EMPTY(&desk->listings))
        listing_free(LIST_FIRST(&desk->listings));
}
