/* letter_entry.c - builds an entry that carries a dead letter; see letter_entry.h. */
#include "broker/messaging/consume/letter_entry.h"

#include <stdio.h>
#include <sys/param.h>

#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/message/retry.h"
#include "common/base/clock.h"
#include "common/protocol/codes.h"
#include "common/protocol/lite.h"

struct buf *letter_entry_pack(const struct front *f, ProtobufCMessage *command, struct str group,
                              const struct message *original, uint32_t attempts)
{
    char topic[TOPIC_NAME_MAX + 1];
    uint8_t properties[MESSAGE_PROPERTIES_MAX];
    snprintf(topic, sizeof topic, "%s%.*s", DLQ_PREFIX, (int)group.len, group.p);
    struct message m = *original;
    m.topic = str_of(topic);
    m.queue_id = 0;
    m.reconsume_times = (int32_t)MIN((int64_t)MAX(original->reconsume_times, 0) + attempts, INT32_MAX);
    m.sys_flag &= ~(MESSAGE_ONCE | MESSAGE_AGAIN); /* The copy has the original's id, and is no repetition. */
    m.store_ms = clock_wall_ms();
    m.store = f->store_host;
    m.properties = retry_properties(&f->store_host, original, true, properties);
    if (!m.properties.p) /* There is no room for its origin. */
        m.properties = original->properties;
    m.sys_flag &= ~SYS_DISPATCH; /* It belongs to no light queue. */
    front_want_dead_letter_topic(f, topic);
    uint8_t *room;
    struct buf *entry = propose_pack_carrying(f->proposals, command, message_size(&m), &room);
    message_encode(&m, room);
    return entry;
}
