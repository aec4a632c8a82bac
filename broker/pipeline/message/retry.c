/* retry.c - see retry.h. */
#include "broker/pipeline/message/retry.h"

#include <stdio.h>

#include "broker/pipeline/message/parking.h"
#include "broker/state/base/names.h"
#include "common/protocol/codes.h"

/* Clients show a retry to their listener as a message of RETRY_TOPIC. In an ordinary topic that property is its
 * sender's, who could pass his message off as one of a topic to which he may not send. Whoever sends to a retry topic
 * can write anything there, too, so it must be a name. */
static struct str first_topic(const struct message *m)
{
    struct str claimed = message_property(m->properties, PROP_RETRY_TOPIC);
    bool came_back = str_starts(m->topic, RETRY_PREFIX) || str_starts(m->topic, DLQ_PREFIX) ||
                     str_is(m->topic, TOPIC_DELAYED);
    return came_back && topic_name_ok(claimed) ? claimed : m->topic;
}

struct str retry_properties(const struct sockaddr_in *store_host, const struct message *m, bool dead,
                            uint8_t *text)
{
    struct str topic = first_topic(m);
    struct str origin = message_property(m->properties, PROP_ORIGIN_ID);
    char id[MESSAGE_ID_CHARS + 1], more[TOPIC_NAME_MAX + 128];
    message_id_format(store_host, m->position, id);
    if (origin.len == 0)
        origin = str_of(id);
    /* A dead letter that is sent again with its properties is not to wait. The DELAY of others: park_message. */
    int len = snprintf(more, sizeof more, PROP_RETRY_TOPIC "\1%.*s\2" PROP_ORIGIN_ID "\1%.*s\2%s",
                       (int)topic.len, topic.p, (int)(origin.len < 64 ? origin.len : 64), origin.p,
                       dead ? PROP_DELAY "\0010\2" : "");
    ENSURE((size_t)len < sizeof more);
    return properties_with(m->properties,
                           (const char *[]){PROP_RETRY_TOPIC, PROP_ORIGIN_ID, PROP_DELAY, NULL},
                           (struct str){more, (size_t)len}, text);
}
