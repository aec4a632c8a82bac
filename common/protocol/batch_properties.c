/* batch_properties.c - chooses the header's properties that a batch's messages get; see batch_properties.h. */
#include "common/protocol/batch_properties.h"

#include "common/protocol/added_properties.h"
#include "common/protocol/codes.h"
#include "common/protocol/lite.h"

_Static_assert(BATCH_PROPERTIES_MAX <= 64, "a uint64_t has a bit for each");

static bool is_system_property(struct str name)
{
    static const char *const names[] = {"TAGS",
                                        "KEYS",
                                        "WAIT",
                                        "ORIGIN_GROUP",
                                        "CHECK_IMMUNITY_TIME_IN_SECONDS",
                                        PROP_DISPATCH,
                                        PROP_PRIORITY,
                                        PROP_CORRELATION_ID,
                                        PROP_REPLY_TO_CLIENT,
                                        PROP_REQUEST_TTL,
                                        PROP_MESSAGE_TYPE};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (str_is(name, names[i]))
            return true;
    return str_starts(name, "__") || str_starts(name, "LMQ_") || added_kind_of(name) != ADDED_NONE;
}

/* Our gRPC listener and RocketMQ's proxy put the first message's properties into the header. */
static bool is_copy_of_first(struct str header, struct str body)
{
    struct rd left = rd_of(body.p, body.len);
    struct str properties, first_body, id = message_property(header, PROP_UNIQ_KEY);
    return id.len > 0 && batch_next(&left, &properties, &first_body) &&
           str_eq(id, message_property(properties, PROP_UNIQ_KEY));
}

/* Returns b->count if there is no such property. */
static uint32_t index_of(const struct batch_properties *b, struct str name)
{
    uint32_t i = 0;
    while (i < b->count && !str_eq(b->names[i], name))
        i++;
    return i;
}

static size_t message_count(struct str body)
{
    size_t count = 0;
    struct str properties, part;
    for (struct rd left = rd_of(body.p, body.len); batch_next(&left, &properties, &part);)
        count++;
    return count;
}

int batch_properties_read(struct batch_properties *out, struct str header, struct str body, struct err *err)
{
    out->count = 0;
    out->bytes = 0;
    if (is_copy_of_first(header, body))
        return 0;
    for (struct str name, value; props_next(&header, &name, &value);) {
        if (name.len == 0 || value.len == 0 || is_system_property(name) || index_of(out, name) < out->count)
            continue;
        if (out->count == BATCH_PROPERTIES_MAX)
            return err_set(err, ERR_TOO_LARGE, "the batch itself has over %u properties",
                           BATCH_PROPERTIES_MAX);
        out->names[out->count] = name;
        out->values[out->count++] = value;
        out->bytes += name.len + value.len + 2;
    }
    size_t count = out->count > 0 ? message_count(body) : 0;
    if (count * out->bytes > BATCH_PROPERTIES_BYTES_MAX)
        return err_set(err, ERR_TOO_LARGE,
                       "the batch's own properties of %zu bytes, in each of %zu messages, are over %u bytes",
                       out->bytes, count, BATCH_PROPERTIES_BYTES_MAX);
    return 0;
}

bool batch_properties_add(const struct batch_properties *inherited, struct str *properties, uint8_t *text)
{
    if (inherited->count == 0)
        return true;
    uint64_t is_own = 0;
    for (struct str left = *properties, name, value; props_next(&left, &name, &value);) {
        uint32_t i = index_of(inherited, name);
        if (i < inherited->count && value.len > 0)
            is_own |= UINT64_C(1) << i;
    }
    struct wr w = wr_of(text, MESSAGE_PROPERTIES_MAX);
    wr_bytes(&w, properties->p, properties->len);
    if (properties->len > 0 && properties->p[properties->len - 1] != 2)
        wr_u8(&w, 2); /* 4.9 clients leave the last separator out. */
    for (uint32_t i = 0; i < inherited->count; i++) {
        if (is_own >> i & 1)
            continue;
        wr_bytes(&w, inherited->names[i].p, inherited->names[i].len);
        wr_u8(&w, 1);
        wr_bytes(&w, inherited->values[i].p, inherited->values[i].len);
        wr_u8(&w, 2);
    }
    *properties = (struct str){(const char *)text, (size_t)(w.p - text)};
    return !w.full;
}
