/* missing.c - see missing.h. */
#include "admin/missing.h"

#include "admin/absent.h"

bool missing_has(const struct missing *m, const char *broker)
{
    for (uint32_t i = 0; i < m->count; i++)
        if (strcmp(m->at[i].broker, broker) == 0)
            return true;
    return false;
}

void missing_add(struct missing *m, const char *broker, const struct err *why)
{
    if (m->count == MISSING_MAX || missing_has(m, broker))
        return;
    (void)str_copy(str_of(broker), m->at[m->count].broker, ROUTE_NAME_MAX);
    m->at[m->count++].why = *why;
}

int missing_error(const struct missing *m, struct err *err)
{
    return m->count == 0
               ? 0
               : err_set(err, ERR_IO, "broker %s is missing: %s", m->at[0].broker, m->at[0].why.text);
}

void missing_add_absent(struct missing *m, struct site site, const char *topic)
{
    struct json_doc *doc;
    struct err err;
    if (absent_list(site, NULL, topic, &doc, &err) != 0 || !doc)
        return;
    for (const struct json *group = json_root(doc)->first; group; group = group->next) {
        char name[ROUTE_NAME_MAX];
        if (str_copy(json_get_str(group, "brokerName"), name, sizeof name))
            missing_add(m, name, &(struct err){ERR_IO, "the whole broker group is down"});
    }
    json_free(doc);
}
