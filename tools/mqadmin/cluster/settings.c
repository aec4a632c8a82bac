/* settings.c - show, change and export the settings of brokers and nameservers. They travel as Java properties. */
#include <stdlib.h>

#include "common/config/conf.h"
#include "common/json/json_put.h"
#include "tools/mqadmin/cli/each.h"
#include "tools/mqadmin/cli/files.h"

#define KEY_WIDTH 50
#define SETTING_OPTIONS \
    {'k', "key", OPT_REQUIRED, "name of the setting"}, {'v', "value", OPT_REQUIRED, "its new value"}

/* ---- showing ---- */

static int put_setting(void *w, uint32_t line, struct str key, struct str value)
{
    (void)line;
    jw_key_str(w, key);
    jw_str(w, value);
    return 0;
}

/* As one object of texts. */
static int load_settings(struct admin *a, const char *address, int32_t code, struct json_doc **out,
                         struct err *err)
{
    struct remoting_out q;
    remoting_request(&q, REMOTING_JSON, code, 0, false);
    struct answer r;
    int rc = ask_ok(a->asker, address, &q, NULL, 0, &r, err);
    if (rc != 0)
        return rc;
    struct admin_out o;
    admin_out_begin(&o);
    jw_object(&o.w);
    conf_each_property(answer_body(&r), put_setting, &o.w);
    jw_end_object(&o.w);
    rc = json_parse(admin_out_text(&o), SITE_NODES_MAX, out, err);
    bld_drop(&o.text);
    answer_release(&r);
    return rc;
}

static int show_settings(struct admin *a, const char *role, const char *address, int32_t code,
                         struct err *err)
{
    static const struct column columns[] = {{NULL, "address", 0}, {NULL, "settings", 0}, {0}};
    struct json_doc *doc;
    int rc = load_settings(a, address, code, &doc, err);
    if (rc != 0)
        return rc;
    report_table(a, NULL, columns);
    report_text(a, address);
    report_node(a, json_root(doc));
    report_note(a, "============%s%s============\n", role, address);
    report_members(a, "", KEY_WIDTH, "=  ", json_root(doc));
    report_note(a, "\n");
    json_free(doc);
    return 0;
}

static int show_replica(struct admin *a, const struct route_broker *b, const struct route_replica *r,
                        struct err *err)
{
    char role[sizeof r->address + 32] = "Master: ";
    if (r->id != 0)
        snprintf(role, sizeof role,
                 "My Master: %s=====Slave: ", route_leader(b) == 0 ? b->replicas[0].address : "NO_MASTER");
    return show_settings(a, admin_has(a, 'b') ? "" : role, r->address, GET_BROKER_CONFIG, err);
}

static int get_broker_config(struct admin *a, struct err *err)
{
    return each_replica(a, show_replica, err);
}

static const struct admin_verb get_broker_config_verb = {"getBrokerConfig",
                                                         "Show the settings of each replica",
                                                         get_broker_config,
                                                         VERB_READS | VERB_OF_CLUSTER,
                                                         {TARGET_OPTIONS}};

static int get_namesrv_config(struct admin *a, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; i < a->namesrv.count; i++)
        if (show_settings(a, "", a->namesrv.at[i], GET_NAMESRV_CONFIG, err) != 0)
            rc = err->code;
    return rc;
}

static const struct admin_verb get_namesrv_config_verb = {"getNamesrvConfig",
                                                          "Show the settings of each nameserver",
                                                          get_namesrv_config,
                                                          VERB_READS | VERB_NAMESRV,
                                                          {{0}}};

/* ---- changing ---- */

/* Escaped, so that a line break in a value does not begin a second setting. */
static void write_escaped(struct bld *to, const char *text, const char *special)
{
    for (; *text; text++)
        bld_fmt(to, strchr(special, *text) ? "\\u%04x" : "%c", *text);
}

static struct str write_setting(const struct admin *a, struct admin_out *o)
{
    admin_out_begin(o);
    write_escaped(&o->text, admin_value(a, 'k'), "\\\r\n\t\f =:#!");
    bld_str(&o->text, STR("="));
    write_escaped(&o->text, admin_value(a, 'v'), "\\\r\n");
    return admin_out_text(o);
}

static int update_broker_config(struct admin *a, struct err *err)
{
    struct remoting_out q;
    remoting_request(&q, REMOTING_JSON, UPDATE_BROKER_CONFIG, 0, false);
    struct admin_out body;
    struct errand errand = {&q, write_setting(a, &body), "update broker config success, ", ""};
    int rc = each_target(a, each_tell, &errand, err);
    bld_drop(&body.text);
    return rc;
}

static const struct admin_verb update_broker_config_verb = {
    "updateBrokerConfig",
    "Change a setting of running broker groups",
    update_broker_config,
    VERB_CHANGES | VERB_OF_CLUSTER,
    {TARGET_OPTIONS,
     SETTING_OPTIONS,
     {'a', "updateAllBroker", OPT_UNUSED, NO_EFFECT "the change reaches all replicas through the log"}}};

static int update_namesrv_config(struct admin *a, struct err *err)
{
    struct remoting_out q;
    remoting_request(&q, REMOTING_JSON, UPDATE_NAMESRV_CONFIG, 0, false);
    struct admin_out body;
    int rc = admin_tell_namesrvs(a, &q, write_setting(a, &body), err);
    bld_drop(&body.text);
    if (rc != 0)
        return rc;
    report_done(a, a->namesrv_text, "update name server config success![%s]", a->namesrv_text);
    report_note(a, "%s : %s\n", admin_value(a, 'k'), admin_value(a, 'v'));
    return 0;
}

static const struct admin_verb update_namesrv_config_verb = {"updateNamesrvConfig",
                                                             "Change a setting of running nameservers",
                                                             update_namesrv_config,
                                                             VERB_CHANGES | VERB_NAMESRV,
                                                             {SETTING_OPTIONS}};

/* ---- exportConfigs ---- */

struct configs {
    struct admin_out file;
    uint32_t groups, replicas;
};

static int add_group(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    struct configs *c = arg;
    struct json_doc *doc;
    int rc = load_settings(a, b->replicas[0].address, GET_BROKER_CONFIG, &doc, err);
    if (rc != 0)
        return rc;
    admin_put_node(&c->file.w, b->name, json_root(doc));
    c->groups++;
    c->replicas += b->replica_count;
    json_free(doc);
    return 0;
}

static int export_configs(struct admin *a, struct err *err)
{
    struct configs c = {0};
    struct jw *w = &c.file.w;
    admin_out_begin(&c.file);
    jw_object(w);
    jw_put_object(w, "brokerConfigs");
    int rc = each_target(a, add_group, &c, err);
    jw_end_object(w);
    jw_put_object(w, "clusterScale");
    jw_put_i64(w, "namesrvSize", a->namesrv.count);
    jw_put_i64(w, "masterBrokerSize", c.groups);
    jw_put_i64(w, "slaveBrokerSize", c.replicas - c.groups);
    jw_end_object(w);
    jw_end_object(w);
    rc = rc != 0 ? rc : files_export(a, "configs.json", &c.file, err);
    bld_drop(&c.file.text);
    return rc;
}

static const struct admin_verb export_configs_verb = {
    "exportConfigs",
    "Write the settings of all leaders to configs.json",
    export_configs,
    VERB_READS | VERB_NAMESRV | VERB_OF_CLUSTER,
    {{'c', "clusterName", OPT_REQUIRED, "cluster name"}, EXPORT_OPTION}};

const struct admin_subject settings_verbs = {"Settings",
                                             {&get_broker_config_verb, &get_namesrv_config_verb,
                                              &update_broker_config_verb, &update_namesrv_config_verb,
                                              &export_configs_verb}};
