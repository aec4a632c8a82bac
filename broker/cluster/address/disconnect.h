/*
 * disconnect.h - ends the connections of remoting clients so that their unanswered requests fail at once.
 *
 * RocketMQ's Java client fails such requests only when it closes the connection itself. After a reset it usually does,
 * but not if another of its threads uses the connection first. A send then waits for its timeout, and is not retried.
 * The client always closes a connection on which a frame is too long, so it is sent the length of such a frame.
 * Loop thread.
 */
#ifndef BROKER_ADDRESS_DISCONNECT_H
#define BROKER_ADDRESS_DISCONNECT_H

#include <sys/queue.h>

#include "common/net/conn.h"
#include "common/protocol/remoting.h"

/* The open connections, whose conn_data belongs to this module. A zeroed list is empty. */
LIST_HEAD(disconnect_list, disconnect_entry);

/* These three are called from the conn_ops of the same names. */
void disconnect_on_open(struct disconnect_list *list, struct conn *conn);
void disconnect_on_frame(const struct conn *conn, const struct remoting_cmd *cmd);
void disconnect_on_close(const struct conn *conn);

/* Makes Java clients close their connections, and closes all others. Returns true if there is a Java client, which
 * needs a moment before its connection may be reset. No response can be sent afterwards. */
bool disconnect_all(const struct disconnect_list *list);

#endif
