/* identity.c - applies the commands of the cluster's id, and keeps them in one record of the checkpoint. */
#include "broker/state/catalogue/identity.h"

#include <inttypes.h>
#include <sys/param.h>

#include "broker/state/catalogue/private.h"
#include "broker/state/internal.h"
#include "common/base/log.h"

#define RECORD_BYTES_MAX (4 * sizeof(uint64_t) + 2 + IDENTITY_NAMESERVERS_MAX * sizeof(uint32_t))

static size_t encode(const struct cluster_identity *t, uint8_t fields[RECORD_BYTES_MAX])
{
    struct wr w = wr_of(fields, RECORD_BYTES_MAX);
    wr_le64(&w, t->id);
    wr_le64(&w, t->chosen_ms);
    wr_le64(&w, t->confirmed_epoch);
    wr_le64(&w, t->other_epoch);
    wr_u8(&w, t->is_newcomer);
    wr_u8(&w, t->is_id_provisional);
    for (uint32_t i = 0; i < t->nameserver_count; i++)
        wr_le32(&w, t->nameservers[i]);
    return (size_t)(w.p - fields);
}

/* ---- commands ---- */

static void apply_id(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__ClusterIdPut *m = (const Ledgermq__Command__ClusterIdPut *)msg;
    if (m->id == 0) {
        refuse(s, RC_INVALID_PARAMETER, "a cluster's id is not 0");
        return;
    }
    if (m->replaces != s->identity.id)
        return; /* Another decision came first. */
    LOG_INFO("the cluster has an id", "clusterId=%016" PRIx64 " before=%016" PRIx64, m->id, m->replaces);
    s->identity.id = m->id;
    s->identity.chosen_ms = m->chosen_ms;
    s->identity.is_unsaved = s->changes.catalogue = true;
    if (s->catalogue && m->dropped_shards > 0)
        catalogue_restart(s, MIN(m->dropped_shards, CATALOGUE_SHARDS), m->nonce, m->is_new);
    s->identity.is_id_provisional = state_catalogue_is_unconfirmed(s);
    catalogue_note_member(s);
}

static void apply_confirm(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    uint64_t author = ((const Ledgermq__Command__HistoryConfirm *)msg)->own_author;
    if (author != state_catalogue_author(s))
        return;
    s->identity.confirmed_epoch = author_epoch(author);
    s->identity.is_newcomer = s->identity.is_id_provisional = false;
    s->identity.is_unsaved = s->changes.catalogue = true;
}

static void add_nameserver(struct cluster_identity *t, uint32_t checksum)
{
    if (t->nameserver_count == IDENTITY_NAMESERVERS_MAX)
        memmove(t->nameservers, t->nameservers + 1, --t->nameserver_count * sizeof *t->nameservers);
    t->nameservers[t->nameserver_count++] = checksum;
}

static void apply_nameservers(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__NameserversAdd *m = (const Ledgermq__Command__NameserversAdd *)msg;
    bool has_moved = m->has_moved && m->n_checksums > 0 && !state_identity_has_nameserver(s, m->checksums[0]);
    for (size_t i = 0; i < m->n_checksums; i++)
        if (!state_identity_has_nameserver(s, m->checksums[i]))
            add_nameserver(&s->identity, m->checksums[i]);
    s->identity.is_unsaved = s->changes.catalogue = true;
    if (has_moved && s->catalogue && author_epoch(state_catalogue_author(s)) == s->identity.confirmed_epoch)
        catalogue_begin_history(s);
}

/* ---- the checkpoint ---- */

static void flush(struct state *s)
{
    if (!s->identity.is_unsaved)
        return;
    ENSURE(s->level >= LEVEL_IDENTITY);
    uint8_t fields[RECORD_BYTES_MAX];
    struct key key = key_named(identity_table.letter, STR(""));
    delta_put(&s->delta, &key, fields, encode(&s->identity, fields));
    s->identity.is_unsaved = false;
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct cluster_identity *t = &s->identity;
    t->id = rd_le64(value);
    t->chosen_ms = rd_le64(value);
    t->confirmed_epoch = rd_le64(value);
    t->other_epoch = rd_le64(value);
    t->is_newcomer = rd_u8(value);
    t->is_id_provisional = rd_u8(value);
    while (!value->bad && rd_left(value) > 0 && t->nameserver_count < IDENTITY_NAMESERVERS_MAX)
        t->nameservers[t->nameserver_count++] = rd_le32(value);
    return rd_left(key) > 0 || value->bad || rd_left(value) > 0 ? ERR_DAMAGED : 0;
}

static uint64_t digest(const struct state *s)
{
    uint8_t fields[RECORD_BYTES_MAX];
    return s->level < LEVEL_IDENTITY ? 0 : digest_bytes(DIGEST_SEED, fields, encode(&s->identity, fields));
}

const struct table identity_table = {
    .letter = 'I',
    .name = "cluster's id",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_CLUSTER_ID_PUT, LEVEL_IDENTITY, COMMAND(cluster_id_put), false, apply_id},
                 {CMD_HISTORY_CONFIRM, LEVEL_IDENTITY, COMMAND(history_confirm), false, apply_confirm},
                 {CMD_NAMESERVERS_ADD, LEVEL_IDENTITY, COMMAND(nameservers_add), false, apply_nameservers}},
    .load = load,
    .digest = digest,
    .flush = flush,
};

/* ---- reading ---- */

const struct cluster_identity *state_identity(const struct state *s)
{
    return &s->identity;
}

bool state_identity_has_nameserver(const struct state *s, uint32_t checksum)
{
    for (uint32_t i = 0; i < s->identity.nameserver_count; i++)
        if (s->identity.nameservers[i] == checksum)
            return true;
    return false;
}

uint64_t state_catalogue_author(const struct state *s)
{
    return s->catalogue ? s->catalogue->own_author : 0;
}

bool state_catalogue_is_unconfirmed(const struct state *s)
{
    return s->level >= LEVEL_IDENTITY &&
           (s->identity.is_newcomer ||
            author_epoch(state_catalogue_author(s)) != s->identity.confirmed_epoch);
}
