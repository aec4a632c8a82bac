/*
 * outcomes.c - how transactions were decided: for a sender that says so again, since it did not hear our answer, and
 * for one that has changed its mind, which is too late.
 *
 * Two bits for each half message, by its offset in the queue of half messages: 0, or an enum half_outcome. They lie in
 * blocks of 1,024. A block is forgotten
 *
 *   - when `kept` decisions (transactionOutcomesKept of the leader) have followed its newest one, unless it has a
 *     transaction that was given up: an operator may want to resume that. Decisions are counted from level 4 on;
 *   - in any case when the block OUTCOME_BLOCKS behind it is begun, 16 million half messages later. That is 4 MiB.
 */
#include "broker/state/internal.h"

#define BLOCK_BYTES    256u
#define BLOCK_OUTCOMES (BLOCK_BYTES * 4u)

struct outcome_block {
    uint64_t number;
    uint64_t decided; /* `decided` of struct outcomes after the newest decision in this block */
    uint8_t bits[BLOCK_BYTES];
};

static struct outcome_block **place_of(struct state *s, uint64_t number)
{
    return &s->outcomes.blocks[number % OUTCOME_BLOCKS];
}

static enum half_outcome block_get(const struct outcome_block *b, uint32_t at)
{
    return (enum half_outcome)(b->bits[at / 4] >> at % 4 * 2 & 3);
}

static void block_put(struct state *s, const struct outcome_block *b)
{
    uint8_t fields[BLOCK_BYTES + 8];
    memcpy(fields, b->bits, BLOCK_BYTES);
    put_le64(fields + BLOCK_BYTES, b->decided);
    struct key key = key_of_position(outcomes_table.letter, b->number);
    /* Programs of level 3 must be able to read what is written at their level. */
    delta_put(&s->delta, &key, fields, b->decided > 0 ? sizeof fields : BLOCK_BYTES);
}

static void block_forget(struct state *s, struct outcome_block **place)
{
    if (!*place)
        return;
    struct key key = key_of_position(outcomes_table.letter, (*place)->number);
    delta_delete(&s->delta, &key);
    free(*place);
    *place = NULL;
}

static bool has_given_up(const struct outcome_block *b)
{
    for (uint32_t i = 0; i < BLOCK_BYTES; i++)
        if (b->bits[i] & b->bits[i] >> 1 & 0x55)
            return true;
    return false;
}
_Static_assert(HALF_GIVEN_UP == 3, "has_given_up() looks for two bits that are set");

static bool is_expired(const struct outcomes *o, const struct outcome_block *b)
{
    return o->decided - b->decided >= o->kept;
}

/* Each decision looks at one place, round and round. The newest block stays: a start learns `end` from it. */
static void sweep(struct state *s)
{
    const struct outcomes *o = &s->outcomes;
    struct outcome_block **place = place_of(s, o->decided);
    if (*place && is_expired(o, *place) && (*place)->number + 1 < o->end && !has_given_up(*place))
        block_forget(s, place);
}

void outcome_set(struct state *s, uint64_t queue_offset, enum half_outcome outcome)
{
    struct outcomes *o = &s->outcomes;
    uint64_t number = queue_offset / BLOCK_OUTCOMES;
    uint32_t at = (uint32_t)(queue_offset % BLOCK_OUTCOMES);
    if (number > o->end + OUTCOME_BLOCKS) /* An imported queue may begin anywhere; one round clears all. */
        o->end = number - OUTCOME_BLOCKS;
    for (; o->end <= number; o->end++)
        block_forget(s, place_of(s, o->end));
    if (number + OUTCOME_BLOCKS < o->end)
        return; /* undecided for so long that 16 million others came since */
    struct outcome_block **place = place_of(s, number);
    if (!*place)
        *place = mem_new(1, sizeof **place);
    if (s->level >= LEVEL_MEMBERS && outcome != HALF_UNKNOWN)
        o->decided++;
    struct outcome_block *b = *place;
    uint8_t others = (uint8_t)(b->bits[at / 4] & ~(3u << at % 4 * 2));
    b->bits[at / 4] = (uint8_t)(others | outcome << at % 4 * 2);
    b->number = number;
    b->decided = o->decided;
    block_put(s, b);
    sweep(s);
}

enum half_outcome state_outcome(const struct state *s, uint64_t queue_offset)
{
    uint64_t number = queue_offset / BLOCK_OUTCOMES;
    const struct outcome_block *b = s->outcomes.blocks[number % OUTCOME_BLOCKS];
    if (!b || b->number != number)
        return HALF_UNKNOWN;
    enum half_outcome outcome = block_get(b, (uint32_t)(queue_offset % BLOCK_OUTCOMES));
    return outcome == HALF_GIVEN_UP || !is_expired(&s->outcomes, b) ? outcome : HALF_UNKNOWN;
}

uint32_t state_outcomes_kept(const struct state *s)
{
    return s->outcomes.kept;
}

/* ---- the table ---- */

static void apply_kept(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    const Ledgermq__Command__OutcomesKept *cmd = (const Ledgermq__Command__OutcomesKept *)msg;
    (void)e;
    if (cmd->decisions == 0 || cmd->decisions > OUTCOMES_KEPT_MAX) {
        refuse(s, RC_INVALID_PARAMETER, "1 to %u outcomes can be kept, not %u", OUTCOMES_KEPT_MAX,
               cmd->decisions);
        return;
    }
    s->outcomes.kept = cmd->decisions;
    uint8_t fields[4];
    put_le32(fields, cmd->decisions);
    struct key key = key_named(outcomes_table.letter, STR(""));
    delta_put(&s->delta, &key, fields, sizeof fields);
}

static int load_block(struct state *s, uint64_t number, struct rd *value)
{
    struct outcomes *o = &s->outcomes;
    const uint8_t *bits = rd_take(value, BLOCK_BYTES);
    if (!bits || number < o->end || *place_of(s, number))
        return ERR_DAMAGED;
    struct outcome_block *b = *place_of(s, number) = mem_new(1, sizeof *b);
    b->number = number;
    b->decided = rd_left(value) > 0 ? rd_le64(value) : 0;
    memcpy(b->bits, bits, BLOCK_BYTES);
    o->end = number + 1; /* they come in ascending order */
    if (b->decided > o->decided)
        o->decided = b->decided;
    return 0;
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    int rc = 0;
    if (rd_left(key) == 0)
        s->outcomes.kept = rd_le32(value);
    else
        rc = load_block(s, rd_be64(key), value);
    return key->bad || rd_left(key) > 0 || value->bad || rd_left(value) > 0 ? ERR_DAMAGED : rc;
}

static uint64_t digest(const struct state *s)
{
    const struct outcomes *o = &s->outcomes;
    uint64_t h = digest_u64(digest_u64(digest_u64(DIGEST_SEED, o->end), o->decided), o->kept);
    for (uint32_t i = 0; i < OUTCOME_BLOCKS && i < o->end; i++)
        if (o->blocks[i])
            h = digest_bytes(h, o->blocks[i], sizeof *o->blocks[i]);
    return h;
}

static void release(struct state *s)
{
    for (uint32_t i = 0; i < OUTCOME_BLOCKS && i < s->outcomes.end; i++)
        free(s->outcomes.blocks[i]);
}

const struct table outcomes_table = {
    .letter = 'e',
    .name = "outcomes of transactions",
    .commands = {{CMD_OUTCOMES_KEPT, LEVEL_MEMBERS, COMMAND(outcomes_kept), false, apply_kept}},
    .load = load,
    .digest = digest,
    .release = release,
};
