/* peer_groups.c - applies PEER_GROUP_PUT, and stores its outcome in the checkpoint; see peer_groups.h. */
#include <sys/param.h>

#include "broker/state/internal.h"

#define RECORD_BYTES 16u

/* Returns the row, a new one if need be, or NULL if the name is invalid or the table is full. */
static struct peer_group *get_row(struct peer_groups *peers, struct str name)
{
    for (uint32_t i = 0; i < peers->count; i++)
        if (str_is(name, peers->rows[i].name))
            return &peers->rows[i];
    struct peer_group row = {0};
    if (peers->count == PEER_GROUPS_MAX || name.len == 0 || !str_copy(name, row.name, sizeof row.name))
        return NULL;
    peers->rows = mem_grow(peers->rows, peers->count, &peers->capacity, sizeof row);
    peers->rows[peers->count] = row;
    return &peers->rows[peers->count++];
}

static void encode(const struct peer_group *row, uint8_t fields[RECORD_BYTES])
{
    put_le32(fields, row->answered_uid);
    put_le32(fields + 4, row->met_uid);
    put_le64(fields + 8, row->missing_ms);
}

static void apply_put(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__PeerGroupPut *put = (const Ledgermq__Command__PeerGroupPut *)msg;
    struct peer_group *row = get_row(&s->peer_groups, str_of(put->name));
    if (!row) {
        refuse(s, RC_INVALID_PARAMETER, "at most %u broker groups fit, with names of 1 to %u bytes",
               PEER_GROUPS_MAX, PEER_GROUP_NAME_MAX);
        return;
    }
    struct key key = key_named(peer_groups_table.letter, str_of(row->name));
    if (put->removes) {
        *row = s->peer_groups.rows[--s->peer_groups.count];
        delta_delete(&s->delta, &key);
        return;
    }
    row->answered_uid = put->answered_uid;
    row->met_uid = put->met_uid;
    row->missing_ms = put->missing_ms;
    uint8_t fields[RECORD_BYTES];
    encode(row, fields);
    delta_put(&s->delta, &key, fields, sizeof fields);
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    if (rd_left(key) == 0) {
        s->peer_groups.exempt_uid = rd_le32(value);
    } else {
        struct peer_group *row = get_row(&s->peer_groups, rd_str(key, rd_left(key)));
        if (!row)
            return ERR_DAMAGED;
        row->answered_uid = rd_le32(value);
        row->met_uid = rd_le32(value);
        row->missing_ms = rd_le64(value);
    }
    return value->bad || rd_left(value) > 0 ? ERR_DAMAGED : 0;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = s->peer_groups.exempt_uid;
    for (uint32_t i = 0; i < s->peer_groups.count; i++) {
        const struct peer_group *row = &s->peer_groups.rows[i];
        uint8_t fields[RECORD_BYTES];
        encode(row, fields);
        sum += digest_bytes(digest_bytes(DIGEST_SEED, row->name, strlen(row->name)), fields, sizeof fields);
    }
    return sum;
}

static void release(struct state *s)
{
    free(s->peer_groups.rows);
    s->peer_groups = (struct peer_groups){0};
}

const struct table peer_groups_table = {
    .letter = PEER_GROUPS_LETTER,
    .name = "other broker groups",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_PEER_GROUP_PUT, LEVEL_READERS, COMMAND(peer_group_put), false, apply_put}},
    .load = load,
    .digest = digest,
    .release = release,
};

const struct peer_groups *state_peer_groups(const struct state *s)
{
    return &s->peer_groups;
}

bool state_awaits_peer_group(const struct state *s, const struct topic *t)
{
    const struct peer_groups *peers = &s->peer_groups;
    if (!t || t->uid <= peers->exempt_uid)
        return false;
    for (uint32_t i = 0; i < peers->count; i++)
        if (t->uid > MAX(peers->rows[i].answered_uid, peers->rows[i].met_uid))
            return true;
    return false;
}
