/* retry.c - see retry.h. */
#include "broker/pipeline/message/retry.h"

#include <stdio.h>
#include <sys/param.h>

#include "broker/pipeline/message/parking.h"
#include "broker/state/base/names.h"
#include "broker/state/state.h"
#include "common/protocol/codes.h"
#include "common/protocol/redelivery.h"

#define ORIGIN_MAX_BYTES 64u /* A longer id is no broker's, and is cut. */

struct str retry_named_topic(const struct state *state, struct str group, struct str properties)
{
    struct str topic = message_property(properties, PROP_RETRY_TOPIC);
    const char *separator = group.len > 0 ? memchr(group.p, '%', group.len) : NULL;
    size_t prefix_len = separator ? (size_t)(separator - group.p) + 1 : 0;
    if (prefix_len == 0 || topic.len == 0 || prefix_len + topic.len > TOPIC_NAME_MAX)
        return topic;
    char name[TOPIC_NAME_MAX];
    memcpy(name, group.p, prefix_len);
    memcpy(name + prefix_len, topic.p, topic.len);
    const struct topic *full = state_topic(state, (struct str){name, prefix_len + topic.len});
    /* A group without a namespace may have the separator in its name, and read the topic with the short name. */
    const struct topic *named = full ? state_topic(state, topic) : NULL;
    if (named && state_has_offsets(state, group, named) && !state_has_offsets(state, group, full))
        return topic;
    return full ? str_of(full->name) : topic;
}

/* Clients show a retry to their listener as a message of RETRY_TOPIC. In an ordinary topic that property is its
 * sender's, who could pass his message off as one of a topic to which he may not send. Whoever sends to a retry topic
 * can write anything there, too, so it must be a name. */
static struct str first_topic(const struct message *m)
{
    bool came_back = str_starts(m->topic, RETRY_PREFIX) || str_starts(m->topic, DLQ_PREFIX) ||
                     str_is(m->topic, TOPIC_DELAYED);
    if (!came_back)
        return m->topic;
    struct str claimed = message_property(m->properties, PROP_RETRY_TOPIC);
    return topic_name_ok(claimed) ? claimed : m->topic;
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
    int len =
        snprintf(more, sizeof more, PROP_RETRY_TOPIC "\1%.*s\2" PROP_ORIGIN_ID "\1%.*s\2%s", (int)topic.len,
                 topic.p, (int)MIN(origin.len, ORIGIN_MAX_BYTES), origin.p, dead ? PROP_DELAY "\0010\2" : "");
    ENSURE((size_t)len < sizeof more);
    return properties_with(m->properties,
                           (const char *[]){PROP_RETRY_TOPIC, PROP_ORIGIN_ID, PROP_DELAY, NULL},
                           (struct str){more, (size_t)len}, text);
}

bool retry_names_topic(const struct message *m)
{
    return !str_eq(first_topic(m), m->topic);
}

struct str retry_redelivered_properties(const struct message *m, const char *offset_id, const char *mark,
                                        uint8_t *text)
{
    struct str topic = first_topic(m);
    /* In an ordinary topic the property is left over from the message of which its sender has made it. */
    struct str origin = str_eq(topic, m->topic) ? STR("") : message_property(m->properties, PROP_ORIGIN_ID);
    if (origin.len == 0)
        origin = str_of(offset_id);
    origin.len = MIN(origin.len, ORIGIN_MAX_BYTES);
    uint8_t more[TOPIC_NAME_MAX + 4 * ORIGIN_MAX_BYTES];
    struct wr w = wr_of(more, sizeof more);
    int rc = props_put(&w, STR(PROP_RETRY_TOPIC), topic);
    rc = rc != 0 ? rc : props_put(&w, STR(PROP_ORIGIN_ID), origin);
    rc = rc != 0 ? rc : props_put(&w, STR(PROP_REDELIVERY), str_of(mark));
    if (rc == 0 && message_property(m->properties, PROP_UNIQ_KEY).len == 0)
        rc = props_put(&w, STR(PROP_UNIQ_KEY), origin);
    if (rc != 0 || w.full)
        return (struct str){NULL, 0};
    return properties_with(
        m->properties, (const char *[]){PROP_RETRY_TOPIC, PROP_ORIGIN_ID, PROP_DELAY, PROP_REDELIVERY, NULL},
        (struct str){(const char *)more, (size_t)(w.p - more)}, text);
}
