/*
 * fuzz_client_answer.c - whatever brokers and nameservers answer, a program can read, copy and free its messages, and
 * routes are within their limits.
 *
 * The first byte chooses: the body of a pull; one well-formed message with a sysFlag of two bytes, so with any method
 * of compression, and the rest as its body or its properties; a route.
 */
#include <stdlib.h>

#include "client/message/message.h"
#include "client/route/route.h"
#include "common/protocol/codes.h"
#include "tests/unit/client/stored.h"

#define MESSAGES_MAX 64

static size_t read_properties(const lmq_message *m)
{
    const char *name, *value;
    size_t bytes = 0, i = 0;
    for (; (name = lmq_message_property_at(m, i, &value)) && i < MESSAGES_MAX; i++) {
        bytes += strlen(name) + strlen(value);
        bytes += strlen(lmq_message_property(m, name));
    }
    return bytes;
}

static size_t read_message(const lmq_message *m)
{
    size_t size, sum = 0;
    const uint8_t *body = lmq_message_body(m, &size);
    for (size_t i = 0; i < size; i += 997)
        sum += body[i];
    sum += size > 0 ? body[size - 1] : 0;
    sum += strlen(lmq_message_topic(m)) + strlen(lmq_message_tag(m)) + strlen(lmq_message_keys(m));
    sum += strlen(lmq_message_id(m)) + strlen(lmq_message_offset_id(m)) + strlen(lmq_message_broker(m));
    return sum + read_properties(m) + lmq_message_is_raw(m);
}

/* It can be changed by its own texts, and sent. */
static void copy_message(const lmq_message *m)
{
    lmq_message *copy = lmq_message_copy(m);
    if (!copy)
        return;
    ENSURE(str_eq(message_body(copy), message_body(m)));
    const char *value, *name = lmq_message_property_at(copy, 0, &value);
    ENSURE(lmq_message_property(copy, "RETRY_TOPIC")[0] == '\0');
    if (name)
        (void)lmq_message_set_property(copy, value, name);
    lmq_message *again = lmq_message_copy(copy);
    ENSURE(read_message(copy) == read_message(again));
    lmq_message_free(copy);
    lmq_message_free(again);
}

static void try_pull(const uint8_t *data, size_t size)
{
    struct buf *bytes = buf_copy(data, size);
    struct rd left = rd_of(bytes->data, bytes->len);
    struct stored s;
    lmq_message *messages[MESSAGES_MAX];
    uint32_t count = 0;
    while (rd_left(&left) > 0 && count < MESSAGES_MAX) {
        const uint8_t *at = left.p;
        if (stored_next(&left, &s, NULL) == 0)
            messages[count++] = message_from_stored(bytes, &s, "b");
        else if (left.p == at)
            break;
    }
    buf_unref(bytes);
    for (uint32_t i = 0; i < count; i++) {
        lmq_message *held = lmq_message_keep(messages[i]), *again = message_again(messages[i]);
        copy_message(again);
        lmq_message_free(held);
        ENSURE(read_message(again) == read_message(again));
        lmq_message_free(again);
    }
}

static void try_message(const uint8_t *data, size_t size, bool rest_is_body)
{
    struct rd r = rd_of(data, size);
    int32_t sys_flag = rd_be16(&r) & ~0x30; /* with addresses of 4 bytes */
    struct str rest = rd_str(&r, rd_left(&r)), other = STR("TAGS\001a\002RETRY_TOPIC\001T\002");
    struct str body = rest_is_body ? rest : STR("hello"), properties = rest_is_body ? other : rest;
    if (r.bad || properties.len > UINT16_MAX)
        return;
    size_t room = body.len + properties.len + 256;
    uint8_t *message = malloc(room);
    ENSURE(message);
    size_t len = make_stored(message, room, STR(RETRY_PREFIX "g"), sys_flag, body.p, body.len, properties);
    try_pull(message, len);
    free(message);
}

static void try_route(const uint8_t *data, size_t size)
{
    struct route *r;
    if (route_parse((struct str){(const char *)data, size}, &r, NULL) != 0)
        return;
    uint32_t write = route_write_queues(r), read = route_read_queues(r);
    ENSURE(r->broker_count <= ROUTE_BROKERS_MAX);
    for (uint32_t i = 0; i < write; i += write / 8 + 1)
        ENSURE(route_write_queue(r, i).id < ROUTE_QUEUES_MAX);
    for (uint32_t i = 0; i < read; i += read / 8 + 1)
        ENSURE(route_find(r, route_read_queue(r, i).broker->name));
    for (uint32_t i = 0; i < r->broker_count; i++)
        ENSURE(route_leader(&r->brokers[i]) < (int)r->brokers[i].replica_count);
    free(r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    if (data[0] % 4 == 0)
        try_pull(data + 1, size - 1);
    else if (data[0] % 4 == 3)
        try_route(data + 1, size - 1);
    else
        try_message(data + 1, size - 1, data[0] % 4 == 1);
    return 0;
}
