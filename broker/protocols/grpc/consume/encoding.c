/* encoding.c - turns the parts of a response into its messages; see encoding.h. */
#include "broker/protocols/grpc/consume/encoding.h"

#include "common/grpc/grpc_wire.h"
#include "common/protocol/compress.h"

/* delivery_write reserves more than it uses. This much spare room usually avoids a reallocation. */
#define SPARE_BYTES 4096u

struct buf *encoding_write_messages(const struct str *parts, size_t count)
{
    struct encoding_head head;
    memcpy(&head, parts[PART_HEAD].p, sizeof head);
    head.handle.broker = parts[PART_BROKER];
    struct pop_shared_words shared;
    pop_handle_format_shared(&head.handle, &shared);
    struct bld out = {buf_new(head.bytes + SPARE_BYTES), DELIVERY_ENCODED_MAX, false};
    const int *inflate_rc = head.inflate_rcs;
    for (const struct str *part = parts + PART_MESSAGES; part < parts + count; part += 2, inflate_rc++) {
        struct rd bytes = rd_of(part->p, part->len);
        struct stored stored;
        struct err err;
        if (stored_next(&bytes, &stored, &err) != 0) /* Its lease expires, like that of a lost response. */
            continue;
        char handle[POP_HANDLE_MAX];
        encoding_point_handle(&head.handle, head.is_lite, stored.queue_id, (uint64_t)stored.queue_offset);
        size_t handle_len = pop_handle_format_with(&shared, head.handle.queue_id, head.handle.offset, handle);
        bool is_inflated = stored.sys_flag & SYS_COMPRESSED && *inflate_rc == 0;
        struct delivery delivery = {.topic_namespace = parts[PART_NAMESPACE],
                                    .topic = parts[PART_TOPIC],
                                    .receipt_handle = {handle, handle_len},
                                    .body = is_inflated ? part[1] : stored.body,
                                    .inflate_rc = *inflate_rc,
                                    .crc_form = head.crc_form};
        uint32_t at = out.b->len;
        ENSURE(bld_room(&out, GRPC_PREFIX_BYTES));
        delivery_write(&out, &stored, &delivery);
        grpc_put_prefix(out.b->data + at, out.b->len - at - GRPC_PREFIX_BYTES);
    }
    return bld_take(&out);
}
