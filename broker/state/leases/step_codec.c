/*
 * step_codec.c - the bytes of a lease step in the log, and the hash that stands for a FIFO key there.
 */
#include "broker/state/base/hash.h"
#include "broker/state/leases/leases.h"

void lease_step_encode(const struct lease_step *step, uint8_t out[LEASE_STEP_BYTES])
{
    bool is_new = step->kind == LEASE_TAKE || step->kind == LEASE_DEFER;
    ENSURE(step->queue_id < QUEUES_MAX);
    out[0] = step->kind;
    put_le32(out + 1, step->queue_id | (uint32_t)step->receiver << 16);
    put_le32(out + 5, step->count);
    put_le32(out + 9, step->invisible_ms);
    put_le64(out + 13, step->offset);
    put_le64(out + 21, step->pop_ms);
    put_le64(out + 29, is_new ? step->key : step->new_pop_ms);
    put_le64(out + 37, step->attempt_id);
}

struct lease_step lease_step_decode(const uint8_t in[LEASE_STEP_BYTES])
{
    bool is_new = in[0] == LEASE_TAKE || in[0] == LEASE_DEFER;
    return (struct lease_step){
        .kind = in[0],
        .queue_id = get_le32(in + 1) & UINT16_MAX,
        .receiver = (uint16_t)(get_le32(in + 1) >> 16),
        .count = get_le32(in + 5),
        .invisible_ms = get_le32(in + 9),
        .offset = get_le64(in + 13),
        .pop_ms = get_le64(in + 21),
        .key = is_new ? get_le64(in + 29) : 0,
        .new_pop_ms = is_new ? 0 : get_le64(in + 29),
        .attempt_id = get_le64(in + 37),
    };
}

uint64_t lease_key(struct str message_group)
{
    uint64_t hash = digest_bytes(DIGEST_SEED, message_group.p, message_group.len);
    return hash ? hash : 1;
}
