/*
 * group_address.h - this replica's part in keeping the group address alive (docs/operate/group-address.md).
 *
 *   groupAddressMode   this replica takes connections to the group address
 *   shared             on a port that all replicas listen on (shared_port.h), once it has caught up
 *   floating           while it leads, on an IP address that it adds to its machine (floating_ip.h)
 *   external           on its own port, when a load balancer finds group_address_refusal to be NULL
 *
 * register.h tells the nameservers of the address. Without groupAddress there is no struct group_address, and every
 * function accepts NULL. Loop thread.
 */
#ifndef BROKER_GROUP_ADDRESS_H
#define BROKER_GROUP_ADDRESS_H

#include "broker/pipeline/context/context.h"
#include "common/net/conn.h"
#include "common/protocol/broker_ids.h"

struct group_address;
struct address_clients;
struct go_polls;

/* Connections get `ops`, `limits`, and the front as their user. The errors name the setting and the cause; *out is to
 * be closed and freed after them, too. */
int group_address_open(struct front *f, struct address_clients *address_clients, struct go_polls *go_polls,
                       const struct conn_ops *ops, const struct conn_limits *limits,
                       struct group_address **out, struct err *err) MUSTCHECK;
/* Closes its connections, and takes a floating address off the machine. Run the loop once before group_address_free. */
void group_address_close(struct group_address *g);
void group_address_free(struct group_address *g);

/* The role or the leader has changed. */
void group_address_on_changed(struct group_address *g);
/* Why new connections to the group address should not come here, or NULL. A floating address is on the leader only. */
const char *group_address_refusal(const struct group_address *g);
/* Why this replica does not do its part now, or NULL. A follower has no part in a floating address. */
const char *group_address_trouble(const struct group_address *g);
uint32_t group_address_conns(const struct group_address *g);

/* ---- a planned stop (stop.h), in this order ---- */

/* Have new connections go to the other replicas. The open ones are still served. */
void group_address_leave(struct group_address *g);
/* New connections may still arrive, because a load balancer or the next leader needs more time. */
bool group_address_is_leaving(const struct group_address *g);
/* As listener_pause, listener_waiting_bytes and listener_disconnect. */
void group_address_pause(struct group_address *g);
size_t group_address_waiting_bytes(const struct group_address *g);
void group_address_disconnect(struct group_address *g);

#endif
