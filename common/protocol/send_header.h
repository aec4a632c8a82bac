/* send_header.h - the header of a send, which the broker and mqspool must read alike. Pure. */
#ifndef COMMON_SEND_HEADER_H
#define COMMON_SEND_HEADER_H

#include "common/protocol/codes.h"
#include "common/protocol/remoting.h"

/* Limits the bytes of a new message's properties. The stored format takes 32,767; the rest is for what the broker adds,
 * and for what broker and consumer add when the message is retried. */
#define NEW_PROPERTIES_MAX 31744u

/* Returns true if the fields have their full names. In the other send requests each name is one letter. */
static inline bool send_has_long_names(const struct remoting_cmd *cmd)
{
    return cmd->code == SEND_MESSAGE || cmd->code == SEND_REPLY_MESSAGE;
}

/* The strings are those of the command. */
struct send_header {
    struct str group, topic, properties;
    struct str template_topic; /* A missing topic is created from it, with at most `queues` queues. */
    int32_t queues, queue_id;  /* Without a queue_id, which then is -1, the broker chooses. */
    int32_t sys_flag, flag, reconsume_times;
    int64_t born_ms;
    struct str max_tries; /* Only consumers have this field. Its `p` is NULL if it is absent. */
    bool is_batch;        /* The body is a batch. */
};

/* Reads the fields in one pass. Returns NULL, or the name of a field that must be a number and is none; the other
 * members are filled even then. */
const char *send_header_read(const struct remoting_cmd *cmd, struct send_header *header);
/* Adds the fields of one message to an existing topic, under their short names. */
void send_header_put(struct remoting_out *out, const struct send_header *header);

#endif
