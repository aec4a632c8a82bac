/*
 * request_modes.c - see request_modes.h. A mode is deleted with its topic and with its group.
 */
#include "broker/state/tables/request_modes.h"

#include <stdio.h>

#include "broker/state/internal.h"

#define MODE_NAME_SIZE (GROUP_NAME_MAX + TOPIC_NAME_MAX + sizeof "@")

struct mode_rec {
    char name[MODE_NAME_SIZE]; /* "group@topic"; it comes first, see sorted.h. */
    struct request_mode mode;
};

/* Returns the record that begins with this name, or NULL for NULL. */
static struct mode_rec *record_of(void *name)
{
    return name;
}

static struct mode_rec *mode_at(const struct state *s, uint32_t place)
{
    return record_of(s->request_modes.names[place]);
}

static struct str mode_name(struct str group, const struct topic *t, char name[MODE_NAME_SIZE])
{
    snprintf(name, MODE_NAME_SIZE, "%.*s@%s", (int)group.len, group.p, t->name);
    return str_of(name);
}

static struct mode_rec *find(const struct state *s, struct str group, const struct topic *t)
{
    char name[MODE_NAME_SIZE];
    if (s->request_modes.count == 0 || !group_name_ok(group))
        return NULL;
    return record_of(sorted_find(&s->request_modes, mode_name(group, t, name)));
}

static struct key mode_key(const struct mode_rec *rec)
{
    return key_of_group(request_modes_table.letter, rec->mode.topic->uid, 0, rec->mode.group);
}

static struct mode_rec *add(struct state *s, struct str group, const struct topic *t)
{
    struct mode_rec *rec = mem_new(1, sizeof *rec);
    rec->mode.group = (struct str){mode_name(group, t, rec->name).p, group.len};
    rec->mode.topic = t;
    sorted_add(&s->request_modes, rec->name);
    return rec;
}

static void drop(struct state *s, struct mode_rec *rec)
{
    struct key key = mode_key(rec);
    delta_delete(&s->delta, &key);
    sorted_remove(&s->request_modes, rec->name);
    free(rec);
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
    struct mode_rec *rec = find(s, group, t);
    if (!rec && s->request_modes.count >= REQUEST_MODES_MAX) {
        refuse(s, RC_SYSTEM_ERROR, "%u pairs of group and topic have a request mode, and no more fit",
               REQUEST_MODES_MAX);
        return;
    }
    if (!rec)
        rec = add(s, group, t);
    rec->mode.pop = put->pop;
    rec->mode.share_queues = put->share_queues;
    uint8_t fields[5] = {rec->mode.pop};
    put_le32(fields + 1, (uint32_t)put->share_queues);
    struct key key = mode_key(rec);
    delta_put(&s->delta, &key, fields, sizeof fields);
}

static void drop_topic(struct state *s, struct topic_rec *t)
{
    for (uint32_t i = s->request_modes.count; i-- > 0;)
        if (mode_at(s, i)->mode.topic == &t->t)
            drop(s, mode_at(s, i));
}

static void drop_group(struct state *s, struct str group, bool clean_offsets)
{
    (void)clean_offsets;
    for (uint32_t i = s->request_modes.count; i-- > 0;)
        if (str_eq(mode_at(s, i)->mode.group, group))
            drop(s, mode_at(s, i));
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
    struct mode_rec *rec = add(s, group, t);
    rec->mode.pop = pop;
    rec->mode.share_queues = (int32_t)share_queues;
    return 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t h = DIGEST_SEED;
    for (uint32_t i = 0; i < s->request_modes.count; i++) {
        const struct mode_rec *rec = mode_at(s, i);
        h = digest_bytes(h, rec->name, strlen(rec->name));
        h = digest_u64(digest_u64(h, rec->mode.pop), (uint32_t)rec->mode.share_queues);
    }
    return h;
}

static void release(struct state *s)
{
    for (uint32_t i = 0; i < s->request_modes.count; i++)
        free(mode_at(s, i));
    sorted_release(&s->request_modes);
}

const struct table request_modes_table = {
    .letter = 'z',
    .name = "request modes",
    .commands = {{CMD_REQUEST_MODE_PUT, LEVEL_POP, COMMAND(request_mode_put), false, apply_put}},
    .load = load,
    .digest = digest,
    .release = release,
    .drop_topic = drop_topic,
    .drop_group = drop_group,
};

const struct request_mode *state_request_mode(const struct state *s, struct str group, const struct topic *t)
{
    const struct mode_rec *rec = find(s, group, t);
    return rec ? &rec->mode : NULL;
}

const struct request_mode *state_request_mode_at(const struct state *s, uint32_t place)
{
    return place < s->request_modes.count ? &mode_at(s, place)->mode : NULL;
}
