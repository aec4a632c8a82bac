/*
 * command.c - what can be done with any command by protobuf-c's description of its fields, without a function for each:
 * its bytes, its time, whether a newer program wrote it, and its text for the log.
 *
 *   topic={name="orders" read_queues=4 write_queues=4 perm=6} now_ms=1700000000000
 *   commits=[{group="g" topic_uid=7 offset=12} and 1023 more]
 *
 * Names in commands come from clients, so nothing in them may flood the log or break its lines: strings are cut,
 * bytes that are not plain text are escaped, and of a list only the first item is shown. The work is bounded by the
 * size of the text. Fields that are zero, false or empty are left out.
 */
#include "broker/state/base/command.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/base/bytes.h"
#include "common/base/ensure.h"
#include "proto/command.pb-c.h"

#define STRING_SHOWN_MAX 127u

struct buf *command_pack(const ProtobufCMessage *command, uint32_t head)
{
    size_t len = protobuf_c_message_get_packed_size(command);
    struct buf *b = buf_new(head + len);
    protobuf_c_message_pack(command, b->data + head);
    b->len = (uint32_t)(head + len);
    return b;
}

struct buf *command_pack_carrying(const ProtobufCMessage *command, uint32_t head, size_t len,
                                  uint8_t **messages)
{
    size_t command_len = protobuf_c_message_get_packed_size(command);
    struct buf *b = buf_new(head + CARRYING_HEAD + command_len + len);
    put_le32(b->data + head, (uint32_t)command_len);
    protobuf_c_message_pack(command, b->data + head + CARRYING_HEAD);
    *messages = b->data + head + CARRYING_HEAD + command_len;
    b->len = (uint32_t)(head + CARRYING_HEAD + command_len + len);
    return b;
}

uint64_t *command_time(ProtobufCMessage *command)
{
    const ProtobufCFieldDescriptor *field =
        protobuf_c_message_descriptor_get_field_by_name(command->descriptor, "now_ms");
    if (!field)
        return NULL;
    ENSURE(field->type == PROTOBUF_C_TYPE_UINT64);
    return (uint64_t *)(void *)((uint8_t *)command + field->offset);
}

bool command_known(const ProtobufCMessage *command)
{
    const uint8_t *base = (const uint8_t *)command;
    if (command->n_unknown_fields > 0)
        return false;
    for (unsigned i = 0; i < command->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &command->descriptor->fields[i];
        if (field->type != PROTOBUF_C_TYPE_MESSAGE)
            continue;
        /* One message or none, or an array of pointers to them. */
        const ProtobufCMessage *const *items = (const void *)(base + field->offset);
        size_t count = *items != NULL;
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            count = *(const size_t *)(const void *)(base + field->quantifier_offset);
            items = *(const ProtobufCMessage *const *const *)(const void *)items;
        }
        for (size_t n = 0; n < count; n++)
            if (!command_known(items[n]))
                return false;
    }
    return true;
}

struct text {
    char *p;
    size_t left; /* with the final NUL, so 1 when full */
};

static void put(struct text *t, const char *fmt, ...) PRINTF_LIKE(2, 3);
static void put(struct text *t, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    size_t n = (size_t)vsnprintf(t->p, t->left, fmt, args);
    va_end(args);
    if (n >= t->left)
        n = t->left - 1;
    t->p += n;
    t->left -= n;
}

static void put_string(struct text *t, const char *s)
{
    put(t, "\"");
    for (size_t i = 0; s[i] && i < STRING_SHOWN_MAX; i++) {
        uint8_t c = (uint8_t)s[i];
        put(t, c >= ' ' && c < 0x7F && c != '"' && c != '\\' ? "%c" : "\\x%02x", c);
    }
    put(t, strlen(s) > STRING_SHOWN_MAX ? "...\"" : "\"");
}

static void put_message(struct text *t, const ProtobufCMessage *msg);

static void put_value(struct text *t, const ProtobufCFieldDescriptor *field, const void *value)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_STRING:
        put_string(t, *(const char *const *)value);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        put(t, "%zu bytes", ((const ProtobufCBinaryData *)value)->len);
        break;
    case PROTOBUF_C_TYPE_MESSAGE:
        put(t, "{");
        put_message(t, *(const ProtobufCMessage *const *)value);
        put(t, "}");
        break;
    case PROTOBUF_C_TYPE_BOOL:
        put(t, "%s", *(const protobuf_c_boolean *)value ? "true" : "false");
        break;
    case PROTOBUF_C_TYPE_UINT32:
        put(t, "%" PRIu32, *(const uint32_t *)value);
        break;
    case PROTOBUF_C_TYPE_UINT64:
        put(t, "%" PRIu64, *(const uint64_t *)value);
        break;
    case PROTOBUF_C_TYPE_INT32:
        put(t, "%" PRId32, *(const int32_t *)value);
        break;
    case PROTOBUF_C_TYPE_INT64:
        put(t, "%" PRId64, *(const int64_t *)value);
        break;
    default: /* no command has one of these yet */
        put(t, "?");
    }
}

static bool is_zero(const ProtobufCFieldDescriptor *field, const void *value)
{
    const void *const *pointer = value;
    switch (field->type) {
    case PROTOBUF_C_TYPE_STRING:
        return !*pointer || *(const char *)*pointer == '\0';
    case PROTOBUF_C_TYPE_MESSAGE:
        return !*pointer;
    case PROTOBUF_C_TYPE_BYTES:
        return ((const ProtobufCBinaryData *)value)->len == 0;
    case PROTOBUF_C_TYPE_UINT64:
    case PROTOBUF_C_TYPE_INT64:
        return *(const uint64_t *)value == 0;
    default: /* all others have 4 bytes, or are not shown */
        return *(const uint32_t *)value == 0;
    }
}

/* Is this field of a `oneof` the one that is set? Of other fields: yes. */
static bool is_chosen(const ProtobufCFieldDescriptor *field, const uint8_t *base)
{
    return !(field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) ||
           *(const uint32_t *)(const void *)(base + field->quantifier_offset) == field->id;
}

static void put_message(struct text *t, const ProtobufCMessage *msg)
{
    const uint8_t *base = (const uint8_t *)msg;
    const char *gap = "";
    for (unsigned i = 0; i < msg->descriptor->n_fields && t->left > 1; i++) {
        const ProtobufCFieldDescriptor *field = &msg->descriptor->fields[i];
        const void *value = base + field->offset;
        if (field->label == PROTOBUF_C_LABEL_REPEATED) {
            size_t count = *(const size_t *)(const void *)(base + field->quantifier_offset);
            if (count == 0)
                continue;
            put(t, "%s%s=[", gap, field->name);
            put_value(t, field, *(const void *const *)value);
            if (count > 1)
                put(t, " and %zu more", count - 1);
            put(t, "]");
        } else if (is_chosen(field, base) && !is_zero(field, value)) {
            put(t, "%s%s=", gap, field->name);
            put_value(t, field, value);
        } else {
            continue;
        }
        gap = " ";
    }
}

void command_text(const ProtobufCMessage *command, char *out, size_t out_size)
{
    struct text t = {out, out_size};
    *out = '\0';
    put_message(&t, command);
}
