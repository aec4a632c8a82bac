/* queue_key.c - see queue_key.h. */
#include "common/protocol/queue_key.h"

#include "common/json/json_put.h"

#define KEY_NODES_MAX 16u

static bool read_members(const struct json *queue, struct queue_key *out)
{
    int64_t id = json_get_i64(queue, "queueId", -1);
    if (id < 0 || id > INT32_MAX)
        return false;
    out->id = (int32_t)id;
    return str_copy(json_get_str(queue, "topic"), out->topic, sizeof out->topic) &&
           str_copy(json_get_str(queue, "brokerName"), out->broker, sizeof out->broker);
}

bool queue_key_read(const struct json *row, struct queue_key *out)
{
    if (row->key.len == 0)
        return read_members(row, out);
    struct json_doc *key;
    struct err err;
    bool read = json_parse(row->key, KEY_NODES_MAX, &key, &err) == 0 && read_members(json_root(key), out);
    json_free(key);
    return read;
}

void queue_key_members(struct jw *w, struct str topic, struct str broker, uint32_t id)
{
    jw_put_str(w, "brokerName", broker);
    jw_put_i64(w, "queueId", id);
    jw_put_str(w, "topic", topic);
}

void queue_key_write(struct jw *w, struct str topic, struct str broker, uint32_t id)
{
    jw_key_object(w);
    queue_key_members(w, topic, broker, id);
    jw_end_key_object(w);
}
