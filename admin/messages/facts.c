/* facts.c - see facts.h. */
#include "admin/messages/facts.h"

#include "admin/messages/find.h"
#include "admin/messages/jsonl.h"
#include "admin/operations.h"
#include "common/json/json_put.h"

#define GROUPS_MAX      200u /* each is one more question */
#define FACTS_MAX_BYTES (1u << 20)

static void put_group(struct site site, const struct route_broker *b, const struct stored *m,
                      struct str group, struct jw *w)
{
    struct remoting_out q = request_with(QUERY_CONSUMER_OFFSET, "consumerGroup", group);
    remoting_put_str(&q, "topic", m->topic);
    remoting_put_i64(&q, "queueId", m->queue_id);
    request_physical(&q);
    remoting_put_bool(&q, "setZeroIfNotFound", false);
    int64_t offset;
    struct err err;
    jw_object(w);
    jw_put_str(w, "group", group);
    if (site_ask_offset(site, b, &q, &offset, &err) == 0)
        jw_put_i64(w, "offset", offset);
    jw_end_object(w);
}

static int put_groups(struct site site, const struct route_broker *b, const struct stored *m, struct jw *w,
                      struct err *err)
{
    struct json_doc *doc;
    struct remoting_out q = request_with(QUERY_TOPIC_CONSUME_BY_WHO, "topic", m->topic);
    int rc = site_group_json(site, b, &q, &doc, err);
    const struct json *group = site_first(doc, "groupList");
    jw_put_array(w, "groups");
    for (uint32_t n = 0; group && n < GROUPS_MAX; group = group->next, n++)
        put_group(site, b, m, json_str(group), w);
    jw_end_array(w);
    jw_put_bool(w, "more", group);
    json_free(doc);
    return rc;
}

static void put_message(const struct route_broker *b, const struct stored *m, struct jw *w)
{
    char id[OFFSET_ID_MAX + 1], host[HOST_TEXT_MAX];
    struct str name = stored_id(m, id);
    stored_host(m->born_ip, m->born_ip_len, m->born_port, host);
    jw_put_str(w, "msgId", name);
    jw_put_cstr(w, "offsetMsgId", id);
    jw_put_cstr(w, "broker", b->name);
    jw_put_str(w, "topic", m->topic);
    jw_put_i64(w, "queueId", m->queue_id);
    jw_put_i64(w, "queueOffset", m->queue_offset);
    jw_put_i64(w, "position", m->physical_offset);
    jw_put_i64(w, "reconsumeTimes", m->reconsume_times);
    jw_put_cstr(w, "bornHost", host);
    jw_put_i64(w, "storeTime", m->store_ms);
    jw_put_str(w, "realTopic", message_property(m->properties, PROP_REAL_TOPIC));
    jw_put_str(w, "retryTopic", message_property(m->properties, PROP_RETRY_TOPIC));
}

int facts_gather(struct site site, const struct route_broker *b, int64_t position, struct json_doc **out,
                 struct err *err)
{
    struct answer answer;
    struct stored m;
    *out = NULL;
    int rc = find_at(site, b, (uint64_t)position, &answer, &m, err);
    if (rc != 0)
        return rc;
    struct bld text = bld_of(FACTS_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_object(&w);
    put_message(b, &m, &w);
    rc = put_groups(site, b, &m, &w, err);
    jw_end_object(&w);
    answer_release(&answer);
    if (rc == 0)
        rc = site_parse(&(struct answer){.body = bld_take(&text)}, out, err);
    bld_drop(&text);
    return rc;
}
