/* bundle.c - runs the doctor, and then asks each server that has answered it for its settings and diagnostics. */
#include "admin/support/bundle.h"

#include <stdlib.h>

#include "admin/doctor/doctor.h"
#include "admin/support/redact.h"
#include "common/base/clock.h"
#include "common/diagnostics.h"
#include "common/json/json_put.h"

/* A text is empty where it is unknown or does not apply. */
struct server {
    const char *program, *broker, *replica, *address;
};

static void put_redacted(struct jw *w, const char *key, const struct json *node)
{
    if (!node)
        return;
    jw_key(w, key);
    redact_node(w, node);
}

bool bundle_put_diagnostics(struct jw *w, struct str json)
{
    static const char *const keys[] = {"version", "commit", "metrics", "log"};
    struct json_doc *doc;
    if (json_parse(json, SITE_NODES_MAX, &doc, NULL) != 0)
        return false;
    bool has_log = json_get(json_root(doc), "log");
    for (size_t i = 0; has_log && i < sizeof keys / sizeof keys[0]; i++)
        put_redacted(w, keys[i], json_get(json_root(doc), keys[i]));
    json_free(doc);
    return has_log;
}

/* ---- one server ---- */

static void begin_server(struct jw *w, struct server s)
{
    jw_object(w);
    jw_put_cstr(w, "program", s.program);
    jw_put_cstr(w, "broker", s.broker);
    jw_put_cstr(w, "replica", s.replica);
    jw_put_cstr(w, "address", s.address);
}

/* `cause` is empty if nothing is missing. */
static void end_server(const struct bundle *b, struct server s, const char *state, const char *cause)
{
    jw_put_cstr(b->w, "state", state);
    jw_key(b->w, "cause");
    redact_text(b->w, str_of(cause));
    jw_end_object(b->w);
    if (!cause[0] || !b->on_gap)
        return;
    char name[DOCTOR_TEXT_MAX];
    snprintf(name, sizeof name, "%s%s%s", s.broker[0] ? s.broker : s.program,
             s.replica[0] || s.address[0] ? " " : "", s.replica[0] ? s.replica : s.address);
    b->on_gap(name, cause);
}

/* ERR_UNSUPPORTED means that the server has no diagnostics. */
static int put_answers(const struct bundle *b, const char *address, int32_t code, struct err *err)
{
    struct answer answer;
    struct remoting_out q = request_of(code);
    int rc = site_ask_address(b->site, address, &q, STR(""), &answer, err);
    if (rc != 0)
        return rc;
    jw_key(b->w, "settings");
    redact_settings(b->w, answer_body(&answer));
    answer_release(&answer);

    remoting_put_bool(&q, DIAGNOSTICS_FIELD, true);
    rc = site_ask_address(b->site, address, &q, STR(""), &answer, err);
    if (rc != 0)
        return rc;
    if (!bundle_put_diagnostics(b->w, answer_body(&answer)))
        rc = err_set(err, ERR_UNSUPPORTED, "its release does not serve its log and metrics");
    answer_release(&answer);
    return rc;
}

static void write_server(const struct bundle *b, struct server s, const struct server_facts *facts,
                         int32_t code)
{
    begin_server(b->w, s);
    if (buf_str(b->w->out->b).len > b->max_bytes) {
        end_server(b, s, "omitted", "the bundle is full: use mqadmin supportBundle, for one cluster");
        return;
    }
    put_redacted(b->w, "status", json_root(facts->status.doc));
    put_redacted(b->w, "runtime", facts->info.table);
    if (facts->contact != CONTACT_ANSWERED) {
        end_server(b, s, facts->contact == CONTACT_DENIED ? "refused" : "down", facts->cause.text);
        return;
    }
    struct err err;
    int rc = put_answers(b, s.address, code, &err);
    if (rc == 0)
        end_server(b, s, "complete", "");
    else if (rc == ERR_UNSUPPORTED)
        end_server(b, s, "old", err.text);
    else
        end_server(b, s, rc == ERR_CLOSED || rc == ERR_TIMEOUT ? "down" : "refused", err.text);
    asker_close(b->site.asker, s.address);
}

/* ---- all servers ---- */

static void write_unregistered(const struct bundle *b, const char *broker, const char *replica)
{
    struct server s = {"mqbroker", broker, replica, ""};
    begin_server(b->w, s);
    end_server(b, s, "down", "these nameservers know no address at which it answers");
}

static bool has_answered(const struct group_facts *g, const char *id)
{
    for (uint32_t i = 0; i < g->route.replica_count; i++)
        if (strcmp(g->replicas[i].status.self, id) == 0)
            return true;
    return false;
}

/* A replica that is down soon leaves the routes, but the others still list it as a member. */
static void write_group(const struct bundle *b, const struct group_facts *g)
{
    const struct replica_status *first = NULL;
    for (const struct server_facts *r = g->replicas; r < g->replicas + g->route.replica_count; r++) {
        write_server(b, (struct server){"mqbroker", g->route.name, r->status.self, r->address}, r,
                     GET_BROKER_CONFIG);
        first = first || r->status.member_count == 0 ? first : &r->status;
    }
    for (uint32_t i = 0; first && i < first->member_count; i++)
        if (!has_answered(g, first->members[i].id))
            write_unregistered(b, g->route.name, first->members[i].id);
}

/* A broker can serve in the place of a nameserver. */
static bool is_broker(struct site site, const struct server_facts *s)
{
    if (s->contact != CONTACT_ANSWERED || s->info.doc)
        return false;
    struct remoting_out q = request_of(GET_NAMESRV_CONFIG);
    struct err err;
    return site_ask_address(site, s->address, &q, STR(""), NULL, &err) == ERR_UNSUPPORTED;
}

static void put_servers(const struct bundle *b, const struct doctor_facts *facts)
{
    jw_put_array(b->w, "servers");
    for (const struct server_facts *s = facts->nameservers; s < facts->nameservers + facts->nameserver_count;
         s++)
        if (!is_broker(b->site, s))
            write_server(b, (struct server){"mqnamesrv", "", "", s->address}, s, GET_NAMESRV_CONFIG);
    for (uint32_t i = 0; i < facts->group_count; i++)
        write_group(b, &facts->groups[i]);
    for (uint32_t i = 0; i < facts->absent_count; i++)
        write_unregistered(b, facts->absent[i].broker, "");
    jw_end_array(b->w);
}

static void put_doctor(const struct bundle *b, const struct doctor_facts *facts)
{
    struct doctor_report report = doctor_examine(facts, DOCTOR_BACKUP_HOURS);
    struct bld text = bld_of(b->max_bytes);
    struct jw w = jw_of(&text);
    doctor_report_write(&report, &w);
    struct json_doc *doc = NULL;
    if (json_parse(buf_str(text.b), SITE_NODES_MAX, &doc, NULL) == 0)
        put_redacted(b->w, "doctor", json_root(doc));
    json_free(doc);
    bld_drop(&text);
    free(report.findings);
}

int bundle_put_cluster(const struct bundle *b, struct err *err)
{
    struct doctor_facts facts;
    int rc = doctor_facts_collect(b->site, b->cluster, &facts, err);
    if (rc != 0)
        return rc;
    jw_put_u64(b->w, "madeAt", clock_wall_ms());
    jw_put_cstr(b->w, "madeBy", LEDGERMQ_VERSION);
    put_doctor(b, &facts);
    put_servers(b, &facts);
    doctor_facts_release(&facts);
    return 0;
}
