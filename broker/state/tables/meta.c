/*
 * meta.c - the single record of facts about the whole state: its level (levels.h), the next topic uid, the clock,
 * and the data versions by which nameservers and clients notice that the topics or the groups changed.
 *
 * The state has one clock: the greatest time that any command carried. It never goes back, and everything that ends
 * by time (queue locks) is compared with it. So a new leader whose own clock is behind cannot make a lock look
 * older or younger than it is. What a leader does when the state's clock is ahead of its own:
 * broker/pipeline/request/stamp.c.
 */
#include <inttypes.h>

#include "broker/state/base/orderly.h"
#include "broker/state/internal.h"
#include "common/base/log.h"

void level_set(struct state *s, uint32_t level)
{
    s->level = level;
    s->limits = level_limits(level);
    if (level >= LEVEL_SEARCH)
        keys_open(s);
}

void peer_groups_exempt_topics(struct state *s)
{
    if (s->level < LEVEL_READERS || s->peer_groups.exempt_uid == state_last_topic_uid(s))
        return;
    s->peer_groups.exempt_uid = state_last_topic_uid(s);
    uint8_t fields[4];
    put_le32(fields, s->peer_groups.exempt_uid);
    struct key key = key_named(PEER_GROUPS_LETTER, STR(""));
    delta_put(&s->delta, &key, fields, sizeof fields);
}

static void meta_put(struct state *s)
{
    const struct data_version *v[] = {&s->topics_version, &s->groups_version};
    uint8_t fields[4 + 4 + 8 + 2 * 24];
    struct wr w = wr_of(fields, sizeof fields);
    wr_le32(&w, s->level);
    wr_le32(&w, s->next_uid);
    wr_le64(&w, s->clock_ms);
    for (size_t i = 0; i < sizeof v / sizeof v[0]; i++) {
        wr_le64(&w, v[i]->state_version);
        wr_le64(&w, v[i]->timestamp_ms);
        wr_le64(&w, v[i]->counter);
    }
    ENSURE(!w.full);
    struct key key = key_named(meta_table.letter, STR(""));
    delta_put(&s->delta, &key, fields, (size_t)(w.p - fields));
}

void clock_advance(struct state *s, ProtobufCMessage *command)
{
    const uint64_t *now_ms = command_time(command);
    if (!now_ms || *now_ms <= s->clock_ms)
        return;
    s->clock_ms = *now_ms;
    meta_put(s);
}

uint64_t state_clock_ms(const struct state *s)
{
    return s->clock_ms;
}

static void apply_level(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__Level *cmd = (const Ledgermq__Command__Level *)msg;
    if (cmd->level > LEVEL_NEWEST)
        fatal("this program is too old for its log: from entry %" PRIu64
              " on the rules of level %u hold, and it knows those up to level %u; " LEVEL_WAY_OUT,
              e->index, cmd->level, LEVEL_NEWEST);
    if (cmd->level <= s->level)
        return; /* proposed twice */
    LOG_INFO("rules of a new level hold", "index=%" PRIu64 " level=%u before=%u", e->index, cmd->level,
             s->level);
    bool knew_readers = s->level >= LEVEL_READERS, knew_claims = s->level >= LEVEL_OWED;
    if (s->level < LEVEL_RETENTION && cmd->level >= LEVEL_RETENTION)
        retention_table_begin(s, e->body_pos);
    level_set(s, cmd->level);
    s->changes.catalogue = true;
    if (!knew_readers)
        peer_groups_exempt_topics(s);
    if (!knew_claims) {
        tables_adopt_offsets(s);
        orderly_publish(s, orderly_list(s), true);
    }
    meta_put(s);
}

const struct limits *state_limits(const struct state *s)
{
    return s->limits;
}

uint32_t state_level(const struct state *s)
{
    return s->level;
}

void version_bump(struct state *s, struct data_version *v, const struct entry *e)
{
    v->state_version = e->term;
    v->timestamp_ms = s->clock_ms;
    v->counter++;
    meta_put(s);
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct data_version *v[] = {&s->topics_version, &s->groups_version};
    uint32_t level = rd_le32(value);
    if (level > LEVEL_NEWEST) {
        s->level = level; /* for the message; what follows may have another form */
        return ERR_VERSION;
    }
    if (level < LEVEL_FIRST)
        return ERR_DAMAGED;
    level_set(s, level);
    s->next_uid = rd_le32(value);
    s->clock_ms = rd_le64(value);
    for (size_t i = 0; i < sizeof v / sizeof v[0]; i++) {
        v[i]->state_version = rd_le64(value);
        v[i]->timestamp_ms = rd_le64(value);
        v[i]->counter = rd_le64(value);
    }
    return rd_left(key) > 0 || value->bad || rd_left(value) > 0 ? ERR_DAMAGED : 0;
}

static uint64_t digest(const struct state *s)
{
    const struct data_version *t = &s->topics_version, *g = &s->groups_version;
    const uint64_t parts[] = {s->level,         s->next_uid,     s->clock_ms,
                              t->state_version, t->timestamp_ms, t->counter,
                              g->state_version, g->timestamp_ms, g->counter};
    return digest_bytes(DIGEST_SEED, parts, sizeof parts);
}

struct data_version state_topics_version(const struct state *s)
{
    return s->topics_version;
}

struct data_version state_groups_version(const struct state *s)
{
    return s->groups_version;
}

const struct table meta_table = {
    .letter = 'm',
    .name = "meta",
    .commands = {{CMD_LEVEL, 0, COMMAND(level), false, apply_level}},
    .load = load,
    .digest = digest,
};
