/* retention.c - asks each member for its settings, and lists the retention settings whose values differ. */
#include "admin/retention.h"

#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/model/model.h"
#include "common/protocol/catalogue_status.h"

struct member_settings {
    const char *name;
    struct json_doc *doc;
};

static bool is_current(const struct json_doc *status, const char *name)
{
    for (const struct json *g = site_first(status, "groups"); g; g = g->next)
        if (str_is(json_get_str(g, "name"), name))
            return json_get_bool(g, "member", false) &&
                   str_is(json_get_str(g, "state"), MEMBER_STATE_CURRENT);
    return false;
}

static struct str value_of(const struct member_settings *m, const char *setting)
{
    if (strcmp(setting, SETTING_ARCHIVE) != 0)
        return json_get_str(json_root(m->doc), setting);
    return json_get_str(json_root(m->doc), "archiveUrl").len > 0 ? STR("true") : STR("false");
}

/* Returns the first member that has the value of member `i`. */
static uint32_t first_alike(const struct member_settings *members, uint32_t i, const char *setting)
{
    uint32_t first = 0;
    while (!str_eq(value_of(&members[first], setting), value_of(&members[i], setting)))
        first++;
    return first;
}

static void write_row(struct jw *w, const struct member_settings *members, uint32_t count,
                      const char *setting)
{
    bool differs = false;
    for (uint32_t i = 0; i < count; i++)
        differs |= first_alike(members, i, setting) > 0;
    if (!differs)
        return;
    jw_object(w);
    jw_put_cstr(w, "object", OBJECT_RETENTION);
    jw_put_cstr(w, "setting", setting);
    jw_put_array(w, "values");
    for (uint32_t i = 0; i < count; i++) {
        if (first_alike(members, i, setting) != i)
            continue;
        jw_object(w);
        jw_put_str(w, "value", value_of(&members[i], setting));
        jw_put_array(w, "members");
        for (uint32_t k = i; k < count; k++)
            if (first_alike(members, k, setting) == i)
                jw_cstr(w, members[k].name);
        jw_end_array(w);
        jw_end_object(w);
    }
    jw_end_array(w);
    jw_end_object(w);
}

/* Every release with a catalogue has all of these settings. The caller frees *out, also after an error. */
static int load_settings(struct site site, const struct route_broker *b, struct json_doc **out,
                         struct err *err)
{
    struct answer answer;
    struct remoting_out q = request_of(GET_BROKER_CONFIG);
    int rc = site_ask_group(site, b, &q, STR(""), &answer, err);
    rc = rc != 0 ? rc : site_parse_settings(&answer, out, err);
    for (const struct model_row *row = model_rows(MODEL_RETENTION); rc == 0 && row; row = model_next(row))
        if (!json_get(json_root(*out), row->name))
            rc = err_set(err, ERR_MALFORMED, "the settings of broker group %s lack %s", b->name, row->name);
    return rc;
}

int retention_write_differences(struct site site, const struct json_doc *status, struct jw *w,
                                struct err *err)
{
    struct route *groups;
    int rc = site_brokers(site, &groups, err);
    if (rc != 0)
        return rc;
    struct member_settings *members = mem_new(groups->broker_count, sizeof *members);
    uint32_t count = 0;
    for (const struct route_broker *b = groups->brokers;
         rc == 0 && b < groups->brokers + groups->broker_count; b++) {
        if (!is_current(status, b->name))
            continue;
        members[count].name = b->name;
        rc = load_settings(site, b, &members[count++].doc, err);
    }
    for (const struct model_row *row = model_rows(MODEL_RETENTION); rc == 0 && row; row = model_next(row))
        write_row(w, members, count, row->name);
    if (rc == 0)
        write_row(w, members, count, SETTING_ARCHIVE);
    for (uint32_t i = 0; i < count; i++)
        json_free(members[i].doc);
    free(members);
    free(groups);
    return rc;
}
