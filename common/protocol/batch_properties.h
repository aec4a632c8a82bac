/*
 * batch_properties.h - the properties that the messages of a batch inherit from the request's header.
 *
 * A send hook, such as a tracing agent's, sees a batch as one message, so what it adds travels in the header. Only an
 * application's properties are inherited: those of brokers and clients would change a message's id, route or time. A
 * message's own value wins. Pure.
 */
#ifndef COMMON_PROTOCOL_BATCH_PROPERTIES_H
#define COMMON_PROTOCOL_BATCH_PROPERTIES_H

#include "common/base/err.h"
#include "common/protocol/message.h"

/* These limit the inherited properties of one batch, and their bytes in all its messages together. */
#define BATCH_PROPERTIES_MAX       64u
#define BATCH_PROPERTIES_BYTES_MAX (8u << 20)

/* The strings are lent by the header. */
struct batch_properties {
    uint32_t count;
    size_t bytes; /* with separators */
    struct str names[BATCH_PROPERTIES_MAX], values[BATCH_PROPERTIES_MAX];
};

/* Finds what the messages in `body`, an uncompressed batch, inherit from the properties in `header`. Returns
 * ERR_TOO_LARGE if that is over a limit above. */
int batch_properties_read(struct batch_properties *out, struct str header, struct str body,
                          struct err *err) MUSTCHECK;
/* Adds the inherited properties to a message's own, which then lie in `text`, of MESSAGE_PROPERTIES_MAX bytes. Returns
 * false if they do not fit. */
bool batch_properties_add(const struct batch_properties *inherited, struct str *properties, uint8_t *text);

#endif
