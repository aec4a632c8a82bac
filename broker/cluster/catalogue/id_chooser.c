/*
 * id_chooser.c - asks the nameservers for the cluster's running and absent groups, and then proposes a random id.
 *
 * A nameserver that has just started may not list every group yet. So all are asked, and each that answers must be
 * past its start and list this group. Of two groups that begin to ask, the later then sees the earlier.
 */
#include "broker/cluster/catalogue/id_chooser.h"

#include "broker/cluster/catalogue/identity.h"
#include "broker/cluster/catalogue/links.h"
#include "broker/cluster/catalogue/membership.h"
#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/creation/route_lookup.h"
#include "broker/pipeline/replica/nameservers.h"
#include "broker/pipeline/request/gate.h"
#include "broker/pipeline/request/standby.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/rng.h"
#include "common/net/addr.h"
#include "common/protocol/codes.h"

#define ABSENT_NODES_MAX 100000u
/* After this time only the usual nameserver is asked. The exchange cannot reach a group that only another one lists. */
#define ASK_ALL_MS 30000u

struct id_chooser {
    const struct front *f;
    struct route_lookup *route_lookup;
    const struct peers *peers;
    struct links *links;          /* for the list of groups, which a group without a catalogue needs too */
    struct addresses nameservers; /* of this attempt; none stands for the usual one */
    uint32_t asked, answered;     /* of those */
    uint64_t ask_all_until_ms;    /* 0 until a nameserver knows this group */
    bool is_busy, lacks_answer;
};

static bool can_propose(const struct front *f)
{
    return !f->stopped && gate_can_write(f->gate) && !standby_is_on(f->settings, f->state);
}

static void on_recorded(void *arg, int err, const struct dl_entry *e, const struct state_result *r)
{
    (void)err, (void)e, (void)r;
    ((struct id_chooser *)arg)->is_busy = false;
}

static void choose(struct id_chooser *c)
{
    c->is_busy = !c->lacks_answer && can_propose(c->f) && identity_id(c->f) == 0;
    uint64_t id = rng_entropy();
    if (c->is_busy)
        identity_propose(c->f, id != 0 ? id : 1, clock_wall_ms(), 0, on_recorded, c);
}

static bool is_member(const struct front *f, struct str name)
{
    return str_is(name, f->settings->broker_name) ||
           (membership_is_started(f) && catalogue_member(state_catalogue(f->state), name));
}

static void ask_next(struct id_chooser *c);

static void end_nameserver(struct id_chooser *c)
{
    if (++c->asked < c->nameservers.count && !c->lacks_answer && !c->f->stopped) {
        ask_next(c);
        return;
    }
    c->lacks_answer |= c->answered == 0;
    choose(c);
}

/* RocketMQ's nameservers refuse the question, or leave it unanswered. */
static void on_absent(void *arg, int err, const struct remoting_cmd *response)
{
    struct id_chooser *c = arg;
    struct json_doc *doc = NULL;
    if (err == 0 && response->code == RC_SUCCESS &&
        json_parse(response->body, ABSENT_NODES_MAX, &doc, NULL) == 0)
        for (const struct json *group = json_root(doc)->first; group; group = group->next)
            c->lacks_answer |= !is_member(c->f, json_get_str(group, "brokerName"));
    json_free(doc);
    end_nameserver(c);
}

static void check_listed(void *arg, const char *name)
{
    struct id_chooser *c = arg;
    const struct peer_status *peer = peers_status(c->peers, name);
    bool was_pulled = peer && peer->has_answered && peer->failure.code != ERR_NO_ROUTE;
    c->lacks_answer |= !was_pulled && !is_member(c->f, str_of(name));
}

static void on_list(void *arg, bool is_fresh)
{
    struct id_chooser *c = arg;
    if (is_fresh) {
        c->answered++;
        c->lacks_answer =
            links_is_list_early(c->links) ||
            (c->nameservers.count > 0 && !links_is_listed(c->links, c->f->settings->broker_name));
        links_visit_cluster(c->links, check_listed, c);
    }
    if (is_fresh && !c->lacks_answer)
        route_lookup_absent(c->route_lookup, on_absent, c);
    else
        end_nameserver(c);
}

static void ask_next(struct id_chooser *c)
{
    route_lookup_pin(c->route_lookup, c->nameservers.count > 0 ? c->nameservers.at[c->asked] : NULL);
    links_refresh(c->links, 0, on_list, c);
}

static void begin_attempt(struct id_chooser *c)
{
    const struct front *f = c->f;
    uint64_t now_ms = loop_now_ms(f->loop);
    c->is_busy = true;
    c->asked = c->answered = c->nameservers.count = 0;
    if (nameservers_to_ask(f->nameservers) && c->ask_all_until_ms == 0)
        c->ask_all_until_ms = now_ms + ASK_ALL_MS;
    if (nameservers_to_ask(f->nameservers) && now_ms < c->ask_all_until_ms)
        nameservers_list(f->nameservers, &c->nameservers);
    ask_next(c);
}

static bool has_nameservers(const struct front *f)
{
    struct buf *nameservers = settings_nameservers(f->settings);
    bool has = nameservers->data[0] != '\0';
    buf_unref(nameservers);
    return has;
}

void id_chooser_look(struct id_chooser *c, bool has_searched)
{
    const struct front *f = c->f;
    if (c->is_busy)
        return;
    if (!can_propose(f) || identity_id(f) != 0)
        route_lookup_stop(c->route_lookup);
    if (!can_propose(f))
        return;
    if (identity_follows_setting(f)) {
        c->is_busy = true;
        identity_propose(f, identity_id(f), 0, 0, on_recorded, c);
        return;
    }
    if (identity_id(f) != 0 || (!has_searched && !membership_obstacle(f)))
        return;
    struct group_claim own = identity_claim(f);
    c->lacks_answer = false;
    if (relation_predates_ids(&own) || !has_nameservers(f)) {
        choose(c);
    } else if (nameservers_to_ask(f->nameservers) ||
               membership_is_started(f)) { /* A broker may answer instead. */
        begin_attempt(c);
    }
}

struct id_chooser *id_chooser_new(const struct front *f, const struct peers *peers)
{
    struct id_chooser *c = mem_new(1, sizeof *c);
    c->f = f;
    c->route_lookup = route_lookup_new(f);
    c->peers = peers;
    c->links = links_new(f, c->route_lookup, LINKS_TO_ANY);
    return c;
}

void id_chooser_stop(struct id_chooser *c)
{
    links_stop(c->links);
    route_lookup_stop(c->route_lookup);
}

void id_chooser_free(struct id_chooser *c)
{
    links_free(c->links);
    route_lookup_free(c->route_lookup);
    free(c);
}
