/* report.c - see report.h. */
#include "broker/cluster/routing/report.h"

#include "broker/pipeline/clients/forms.h"
#include "broker/pipeline/replica/replica_drain.h"
#include "broker/pipeline/request/gate.h"
#include "common/json/json_put.h"

void question_write(struct jw *w, const struct question *q)
{
    if (q->topic.len > 0)
        jw_put_str(w, "topic", q->topic);
    if (q->wants_names)
        jw_put_str(w, "namesAfter", q->after);
    if (q->greets)
        jw_put_i64(w, "digest", q->digest);
    if (q->forget.len > 0)
        jw_put_str(w, "forget", q->forget);
}

struct question question_read(const struct json *object)
{
    return (struct question){.topic = json_get_str(object, "topic"),
                             .wants_names = json_get(object, "namesAfter"),
                             .after = json_get_str(object, "namesAfter"),
                             .greets = json_get(object, "digest"),
                             .digest = (uint32_t)json_get_i64(object, "digest", 0),
                             .forget = json_get_str(object, "forget")};
}

static void write_standbys(struct jw *w, const struct dl_members *members)
{
    jw_put_array(w, "standbys");
    for (uint32_t i = 0; i < members->count; i++)
        if (members->standby[i])
            jw_i64(w, members->id[i]);
    jw_end_array(w);
}

static void write_role(struct jw *w, const struct front *f, struct replica_drain *replica_drain)
{
    const struct gate_role *role = gate_role(f->gate);
    struct dl_node_status status;
    dl_node_status(f->node, &status);
    bool follows = role->leader != DL_NOBODY && role->leader != f->self && !status.replaying;
    jw_put_u64(w, "term", role->superseded ? 0 : role->term);
    if (f->settings->zone)
        jw_put_cstr(w, "zone", f->settings->zone);
    jw_put_u64(w, "applied", status.applied);
    jw_put_bool(w, "leads", role->serving);
    jw_put_bool(w, "current", role->serving || follows);
    if (replica_drain_is_withdrawn(replica_drain))
        jw_put_bool(w, "drained", true);
    write_standbys(w, f->members);
    if (!gate_can_read(f->gate))
        return;
    jw_put_array(w, "members");
    for (uint32_t i = 0; i < f->members->count; i++)
        jw_i64(w, f->members->id[i]);
    jw_end_array(w);
}

static void write_names(struct jw *w, const struct state *state, struct str after)
{
    const struct topic *topics[REPORT_NAMES_MAX];
    uint32_t count = state_topics_after(state, after, topics, REPORT_NAMES_MAX);
    jw_put_array(w, "names");
    for (uint32_t i = 0; i < count; i++)
        jw_cstr(w, topics[i]->name);
    jw_end_array(w);
}

void report_write(const struct front *f, struct replica_drain *replica_drain, const struct roster *roster,
                  const struct question *q, struct bld *out)
{
    struct jw w = jw_of(out);
    jw_object(&w);
    jw_key(&w, "card");
    card_write(&w, &roster->self);
    if (f->settings->group_address) {
        jw_put_cstr(&w, "groupAddress", f->settings->group_address);
        jw_put_str(&w, "groupListeners", str_of(settings_group_listeners(f->settings)));
    }
    write_role(&w, f, replica_drain);
    const struct topic *t = q->topic.len > 0 ? state_topic(f->state, q->topic) : NULL;
    if (t) {
        jw_key(&w, "queues");
        front_topic_config_json(&w, t, front_route_mask(f));
    }
    if (t && t->static_topic) {
        jw_key(&w, "mapping");
        static_mapping_write(&t->static_topic->mapping, STATIC_FORM_INFO, &w);
    }
    if (q->wants_names)
        write_names(&w, f->state, q->after);
    if (q->greets && q->digest != roster_digest(roster)) {
        jw_key(&w, "others");
        roster_write_up(roster, &w);
    }
    jw_end_object(&w);
}

int report_read(struct str text, struct report *report, struct err *err)
{
    struct json_doc *doc;
    int rc = json_parse(text, ROSTER_NODES_MAX, &doc, err);
    if (rc != 0)
        return rc;
    const struct json *root = json_root(doc);
    *report = (struct report){.doc = doc,
                              .group_address = json_get_str(root, "groupAddress"),
                              .group_listeners = json_get_str(root, "groupListeners"),
                              .zone = json_get_str(root, "zone"),
                              .term = json_get_i64(root, "term", 0),
                              .applied = json_get_i64(root, "applied", 0),
                              .leads = json_get_bool(root, "leads", false),
                              .current = json_get_bool(root, "current", false),
                              .drained = json_get_bool(root, "drained", false),
                              .queues = json_get(root, "queues"),
                              .mapping = json_get(root, "mapping"),
                              .names = json_first(root, "names"),
                              .others = json_first(root, "others"),
                              .standbys = json_first(root, "standbys"),
                              .members = json_first(root, "members")};
    rc = card_read(json_get(root, "card"), &report->card, err);
    if (rc != 0)
        json_free(doc);
    return rc;
}
