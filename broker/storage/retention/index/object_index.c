/* object_index.c - reads each message of an object once, for its checks and keys; see object_index.h. */
#include "broker/storage/retention/index/object_index.h"

#include <inttypes.h>
#include <sys/param.h>

#include "broker/state/base/compact.h"
#include "broker/state/index/keys.h"
#include "broker/state/migration/migration.h"

struct ordered_message {
    uint64_t position, index;
};

static bool read_message(const uint8_t *data, const struct message_row *row, struct message *m)
{
    bool is_good = row->size >= COMPACT_FIXED_BYTES && compact_is(data)
                       ? compact_check(data, row->size, m) == 0
                       : message_decode(data, row->size, true, m) == 0 && m->total_size == row->size;
    return is_good && (uint32_t)m->queue_id == archive_queue_id(row->queue);
}

/* These are the keys that the log's index has (broker/state/index/keys.c). */
static void add_keys(struct object_draft *draft, const struct message_row *row, const struct message *m,
                     dl_pos_t to)
{
    struct message_labels labels = message_labels(m->properties);
    uint32_t uid = archive_topic_uid(row->queue);
    struct str key;
    if (labels.id.len > 0)
        rows_add(&draft->keys, &(struct key_row){object_key_hash(uid, labels.id), to - row->position});
    for (uint32_t count = 1; count < m->full_size / KEY_BYTES_PER_ROW && message_next_key(&labels.keys, &key);
         count++)
        rows_add(&draft->keys, &(struct key_row){object_key_hash(uid, key), to - row->position});
}

static void add_source_position(struct object_draft *draft, const struct message_row *row,
                                struct archive_object *o)
{
    uint64_t position = POSITION_IMPORTED + message_source_position(object_draft_message(draft, row));
    rows_add(&draft->positions, &(struct position_row){position, row->queue, row->offset});
    o->imported_from = o->imported_to > 0 ? MIN(o->imported_from, position) : position;
    o->imported_to = MAX(o->imported_to, position + 1);
}

/* Goes from the newest message to the oldest, which is the order that equal keys must have. */
static bool index_messages(struct object_draft *draft, const struct rows *order, struct archive_object *o,
                           dl_pos_t *damaged)
{
    for (uint32_t i = order->count; i-- > 0;) {
        const struct ordered_message *next = rows_at(order, i);
        const struct message_row *row = rows_at(&draft->messages, (uint32_t)next->index);
        const uint8_t *data = object_draft_message(draft, row);
        struct message m;
        *damaged = row->position;
        if (!read_message(data, row, &m))
            return false;
        add_keys(draft, row, &m, o->to);
        rows_add(&draft->positions, &(struct position_row){row->position, row->queue, row->offset});
        if (!compact_is(data) && message_is_imported(data))
            add_source_position(draft, row, o);
    }
    rows_sort(&draft->keys);
    rows_sort(&draft->positions);
    return true;
}

int object_index(struct object_draft *draft, struct archive_object *o, dl_pos_t *damaged, struct err *err)
{
    struct rows order = ROWS_OF(struct ordered_message);
    for (uint32_t i = 0; i < draft->messages.count; i++)
        rows_add(&order, &(struct ordered_message){
                             ((const struct message_row *)rows_at(&draft->messages, i))->position, i});
    rows_sort(&order);
    bool is_good = index_messages(draft, &order, o, damaged);
    rows_release(&order);
    if (!is_good)
        return err_set(err, ERR_MALFORMED, "the message at position %" PRIu64 " is damaged", *damaged);
    return 0;
}
