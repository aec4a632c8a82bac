/* unknown_names.c - asks whether the topic and the group of a command line exist; see unknown_names.h. */
#include "tools/mqadmin/cli/unknown_names.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/listing.h"
#include "common/protocol/lite.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/report.h"

static bool lacks_topic(struct site site, const char *topic)
{
    struct route *route = NULL;
    struct err ignored;
    int rc = site_route(site, topic, &route, &ignored);
    free(route);
    return rc == ERR_NO_ROUTE && !str_starts(str_of(topic), LIGHT_PREFIX); /* A light queue has no route. */
}

/* It reads the lists, because asking for one group's settings makes RocketMQ create the group. */
static bool lacks_group(struct site site, const char *group)
{
    char dead_letters[SITE_TOPIC_MAX]; /* They can outlive their group, whose name is then no slip. */
    snprintf(dead_letters, sizeof dead_letters, "%s%s", DLQ_PREFIX, group);
    struct route *all = NULL;
    struct err ignored;
    bool lacks =
        lacks_topic(site, dead_letters) && site_brokers(site, &all, &ignored) == 0 && all->broker_count > 0;
    for (uint32_t i = 0; lacks && i < all->broker_count; i++) {
        struct json_doc *doc;
        lacks =
            listing_of_group(site, &all->brokers[i], GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &doc, &ignored) == 0 &&
            !json_get(json_get(json_root(doc), "subscriptionGroupTable"), group);
        json_free(doc);
    }
    free(all);
    return lacks;
}

void unknown_names_note(struct admin *a)
{
    if (admin_has(a, 't') && lacks_topic(a->site, admin_value(a, 't')))
        report_notice("no running broker has the topic %s; mqadmin topic list shows the names",
                      admin_value(a, 't'));
    if (admin_has(a, 'g') && lacks_group(a->site, admin_value(a, 'g')))
        report_notice("no running broker has the group %s; mqadmin group list shows the names",
                      admin_value(a, 'g'));
}
