/*
 * recall.h - the handle by which a sender may take back a message that is not delivered yet.
 *
 * RocketMQ's RecallMessageHandle, base64 of "v1 TOPIC BROKER DUE ID", and one word more: the message's position in the
 * log. Clients read the broker's name out of it, and only the broker the rest.
 */
#ifndef BROKER_FRONT_RECALL_H
#define BROKER_FRONT_RECALL_H

#include "broker/state/state.h"
#include "common/text/base64.h"

#define RECALL_ID_MAX     64u /* a message whose id is longer, or has blanks, has none in its handle */
#define RECALL_TEXT_MAX   (TOPIC_NAME_MAX + RECALL_ID_MAX + 192u)
#define RECALL_HANDLE_MAX (BASE64_CHARS(RECALL_TEXT_MAX) + 1u)

struct recall_handle {
    struct str topic, broker;
    struct str id;  /* UNIQ_KEY, which its sender gave it; may be empty */
    struct due row; /* due_ms and position */
};

void recall_handle_write(const struct recall_handle *h, char out[RECALL_HANDLE_MAX]);
/* ERR_INVALID: this is no handle. ERR_UNSUPPORTED: it is RocketMQ's, which lacks the position. Its words are lent by
 * `text`. */
int recall_handle_read(struct str handle, char text[RECALL_TEXT_MAX], struct recall_handle *out) MUSTCHECK;

#endif
