/* entry.c - see entry.h. */
#include "broker/messaging/produce/entry.h"

#include "broker/messaging/transaction/transactions.h"
#include "broker/pipeline/context/context.h"
#include "broker/pipeline/request/new_message.h"
#include "common/base/clock.h"
#include "proto/command.pb-c.h"

struct buf *entry_of_message(const struct message *m)
{
    size_t size = m->properties.p ? message_size(m) : 0;
    return size > 0 ? new_message_entry(&(struct new_message){m, NULL, size}) : NULL;
}

/* A command with the message behind it. */
static struct buf *carry(const struct front *f, ProtobufCMessage *command, const struct message *m)
{
    size_t size = m->properties.p ? message_size(m) : 0;
    uint8_t *room;
    if (size == 0)
        return NULL;
    struct buf *b = propose_pack_carrying(f->proposals, command, size, &room);
    message_encode(m, room);
    return b;
}

struct buf *entry_of_delayed(const struct front *f, const struct message *m, const struct delay *delay)
{
    Ledgermq__Command__MessageLater later = LEDGERMQ__COMMAND__MESSAGE_LATER__INIT;
    uint8_t properties[MESSAGE_PROPERTIES_MAX];
    struct message parked = *m;
    if (!m->properties.p)
        return NULL;
    later.due_ms = delay->due_ms;
    park_message(&parked, delay, properties);
    return carry(f, &later.base, &parked);
}

struct buf *entry_of_half(const struct front *f, const struct message *m, struct str group)
{
    Ledgermq__Command__HalfPut half = LEDGERMQ__COMMAND__HALF_PUT__INIT;
    uint8_t properties[MESSAGE_PROPERTIES_MAX];
    char name[GROUP_NAME_MAX + 1];
    struct message parked = *m;
    if (!m->properties.p || !str_copy(group, name, sizeof name))
        return NULL;
    half.group = name;
    half.due_ms = check_first_ms(f, m->properties, clock_wall_ms());
    park_half(&parked, group, properties);
    return carry(f, &half.base, &parked);
}

struct str entry_messages(uint32_t kind, const uint8_t *body, size_t len)
{
    uint32_t skip = command_is_messages(kind) ? 0 : CARRYING_HEAD + get_le32(body);
    return (struct str){(const char *)body + skip, len - skip};
}

uint64_t entry_due_ms(const uint8_t *body)
{
    Ledgermq__Command__MessageLater *m =
        ledgermq__command__message_later__unpack(NULL, get_le32(body), body + CARRYING_HEAD);
    ENSURE(m);
    uint64_t due_ms = m->due_ms;
    ledgermq__command__message_later__free_unpacked(m, NULL);
    return due_ms;
}
