/* receipts.c - applies, stores and loads the receipts for messages that have passed through an outbox. */
#include "broker/state/static/receipts.h"

#include "broker/state/internal.h"

struct receipt_row {
    struct receipt receipt; /* first */
    UT_hash_handle hh;
};

bool receipt_id_make(struct receipt_id *id, bool is_outgoing, struct str peer, int64_t lane)
{
    *id = (struct receipt_id){.is_outgoing = is_outgoing, .lane = (uint8_t)lane};
    return lane >= 0 && lane < OUTBOX_QUEUES && peer.len > 0 && !memchr(peer.p, '\0', peer.len) &&
           str_copy(peer, id->peer, sizeof id->peer);
}

static struct str bytes_of(const struct receipt_id *id)
{
    return (struct str){(const char *)id, offsetof(struct receipt_id, peer) + strlen(id->peer)};
}

static struct receipt_row *find_row(const struct state *s, const struct receipt_id *id)
{
    struct receipt_row *row;
    HASH_FIND(hh, s->receipts, id, sizeof *id, row);
    return row;
}

/* Returns false if the table is full. */
static bool put_row(struct state *s, const struct receipt *receipt)
{
    struct receipt_row *row = find_row(s, &receipt->id);
    if (row) {
        row->receipt = *receipt;
    } else if (HASH_COUNT(s->receipts) < RECEIPTS_MAX) {
        row = mem_copy(&(struct receipt_row){.receipt = *receipt}, sizeof *row);
        HASH_ADD(hh, s->receipts, receipt.id, sizeof receipt->id, row);
    }
    return row != NULL;
}

static void apply_receipt(struct state *s, const struct entry *e, const ProtobufCMessage *msg)
{
    (void)e;
    const Ledgermq__Command__OutboxReceipt *m = (const Ledgermq__Command__OutboxReceipt *)msg;
    struct receipt receipt = {.epoch = m->epoch, .offset = m->offset};
    if (!receipt_id_make(&receipt.id, m->is_outgoing, str_of(m->peer), m->lane) || !put_row(s, &receipt)) {
        refuse(s, RC_INVALID_PARAMETER, "a receipt needs a broker group and a lane below %u, and %u fit",
               OUTBOX_QUEUES, RECEIPTS_MAX);
        return;
    }
    uint8_t fields[16];
    put_le64(fields, receipt.epoch);
    put_le64(fields + 8, receipt.offset);
    struct key key = key_named(receipts_table.letter, bytes_of(&receipt.id));
    delta_put(&s->delta, &key, fields, sizeof fields);
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    struct receipt receipt = {.epoch = rd_le64(value)};
    receipt.offset = rd_le64(value);
    uint8_t is_outgoing = rd_u8(key), lane = rd_u8(key);
    bool is_valid = is_outgoing <= 1 && !value->bad && rd_left(value) == 0 &&
                    receipt_id_make(&receipt.id, is_outgoing, rd_str(key, rd_left(key)), lane);
    return is_valid && put_row(s, &receipt) ? 0 : ERR_DAMAGED;
}

static uint64_t digest(const struct state *s)
{
    uint64_t sum = 0;
    for (const struct receipt *r = NULL; (r = state_receipt_after(s, r));) {
        struct str id = bytes_of(&r->id);
        sum += digest_u64(digest_u64(digest_bytes(DIGEST_SEED, id.p, id.len), r->epoch), r->offset);
    }
    return sum;
}

static void release(struct state *s)
{
    HASH_FREE_ALL(s->receipts);
}

const struct table receipts_table = {
    .letter = 'X',
    .name = "outbox receipts",
    /* NOLINTNEXTLINE(bugprone-invalid-enum-default-initialization): kind 0 marks an unused row. */
    .commands = {{CMD_OUTBOX_RECEIPT, LEVEL_CATALOGUE, COMMAND(outbox_receipt), false, apply_receipt}},
    .load = load,
    .digest = digest,
    .release = release,
};

const struct receipt *state_receipt(const struct state *s, const struct receipt_id *id)
{
    return (const struct receipt *)find_row(s, id);
}

const struct receipt *state_receipt_after(const struct state *s, const struct receipt *previous_or_null)
{
    const struct receipt_row *row = (const struct receipt_row *)previous_or_null;
    return row ? row->hh.next : (const void *)s->receipts;
}
