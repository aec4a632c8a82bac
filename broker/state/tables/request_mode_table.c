/*
 * request_mode_table.c - changes, stores and loads request modes. A mode is deleted with its topic and with its group.
 */
#include "broker/state/internal.h"
#include "broker/state/tables/request_mode_records.h"
#include "common/protocol/catalogue.h"

static struct key mode_key(const struct mode_rec *rec)
{
    return key_of_group(request_modes_table.letter, rec->mode.topic->uid, 0, rec->mode.group);
}

static void drop(struct state *s, struct mode_rec *rec)
{
    struct key key = mode_key(rec);
    delta_delete(&s->delta, &key);
    sorted_remove(&s->request_modes, rec->name);
    sorted_remove(&topics_find_uid(s, rec->mode.topic->uid)->modes, rec->name);
    catalogue_note(s, OBJECT_TOPIC, str_of(rec->mode.topic->name));
    free(rec);
}

void request_modes_drop(struct state *s, struct str group, const struct topic *t)
{
    struct mode_rec *rec = mode_rec_find(s, group, t);
    if (rec)
        drop(s, rec);
}

void request_modes_put(struct state *s, const struct request_mode *mode)
{
    struct mode_rec *rec = mode_rec_find(s, mode->group, mode->topic);
    if (!rec && s->request_modes.count >= REQUEST_MODES_MAX) {
        refuse(s, RC_SYSTEM_ERROR, "%u pairs of group and topic have a request mode, and no more fit",
               REQUEST_MODES_MAX);
        return;
    }
    if (!rec)
        rec = mode_rec_add(s, mode->group, mode->topic);
    rec->mode.pop = mode->pop;
    rec->mode.share_queues = mode->share_queues;
    uint8_t fields[5] = {rec->mode.pop};
    put_le32(fields + 1, (uint32_t)mode->share_queues);
    struct key key = mode_key(rec);
    delta_put(&s->delta, &key, fields, sizeof fields);
    catalogue_note(s, OBJECT_TOPIC, str_of(mode->topic->name));
}

static void apply_put(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__RequestModePut *put = (const Ledgermq__Command__RequestModePut *)msg;
    const struct topic *t = state_topic(s, str_of(put->topic));
    struct str group = str_of(put->group);
    if (!t || !state_group(s, group)) {
        refuse(s, t ? RC_SUBSCRIPTION_GROUP_NOT_EXIST : RC_TOPIC_NOT_EXIST, "%s %s does not exist",
               t ? "group" : "topic", t ? put->group : put->topic);
        return;
    }
    request_modes_put(s, &(struct request_mode){t, group, put->pop, put->share_queues});
}

static void drop_topic(struct state *s, struct topic_rec *t)
{
    for (uint32_t i = s->request_modes.count; i-- > 0;)
        if (mode_rec_at(s, i)->mode.topic == &t->t)
            drop(s, mode_rec_at(s, i));
}

static void drop_group(struct state *s, struct str group, bool clean_offsets)
{
    (void)clean_offsets;
    for (uint32_t i = s->request_modes.count; i-- > 0;)
        if (str_eq(mode_rec_at(s, i)->mode.group, group))
            drop(s, mode_rec_at(s, i));
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    const struct topic *t = state_topic_by_uid(s, rd_be32(key));
    uint32_t queue_id = rd_be16(key);
    struct str group = rd_str(key, rd_left(key));
    uint8_t pop = rd_u8(value);
    uint32_t share_queues = rd_le32(value);
    if (!t || queue_id != 0 || !group_name_ok(group) || pop > 1 || value->bad || rd_left(value) > 0)
        return ERR_DAMAGED;
    struct mode_rec *rec = mode_rec_add(s, group, t);
    rec->mode.pop = pop;
    rec->mode.share_queues = (int32_t)share_queues;
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t h = DIGEST_SEED;
    for (uint32_t i = 0; i < s->request_modes.count; i++) {
        const struct mode_rec *rec = mode_rec_at(s, i);
        h = digest_bytes(h, rec->name, strlen(rec->name));
        h = digest_u64(digest_u64(h, rec->mode.pop), (uint32_t)rec->mode.share_queues);
    }
    return h;
}

static void release(struct state *s)
{
    for (uint32_t i = 0; i < s->request_modes.count; i++)
        free(mode_rec_at(s, i));
    sorted_release(&s->request_modes);
}

const struct table request_modes_table = {
    .letter = 'z',
    .name = "request modes",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_REQUEST_MODE_PUT, LEVEL_POP, COMMAND(request_mode_put), false, apply_put}},
    .load = load,
    .digest = digest,
    .release = release,
    .drop_topic = drop_topic,
    .drop_group = drop_group,
};
