/*
 * denial.h - recognises a *denial*: a server refuses the caller, for its key, its rights or its lack of TLS.
 *
 * A denial says nothing against the message, and another broker would say the same. So it is not tried elsewhere, and
 * the spool waits until somebody has put the key right. RocketMQ has no response code for it: 5.x uses that of a
 * read-only topic, 4.9 that of any exception. Only the remark tells. Any thread.
 */
#ifndef CLIENT_DENIAL_H
#define CLIENT_DENIAL_H

#include "common/protocol/remoting.h"

/* ERR_NO_PERMISSION: key or rules. ERR_TLS: the server wants TLS. 0: no denial. `text` contains the remark. */
int denial_in(int32_t code, struct str text);
/* The same of an answer, which may be NULL. */
int denial_of(const struct remoting_cmd *answer);

#endif
