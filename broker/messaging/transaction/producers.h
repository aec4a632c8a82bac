/*
 * producers.h - how the sender of a half message is recognized among the members of its producer group.
 *
 * A half message stores digests of its sender's address and client id, in the field prepared_offset, which only a
 * decided message needs otherwise. So any later leader can recognize the sender: by its address while the connection
 * lasts, and by its id after it has reconnected. A half message of an earlier release has only its born host.
 * Loop thread.
 */
#ifndef BROKER_TRANSACTION_PRODUCERS_H
#define BROKER_TRANSACTION_PRODUCERS_H

#include "broker/pipeline/clients/clients.h"
#include "common/protocol/message.h"

/* One connection of a producer. Each member is 0 if it is not known. */
struct producer_identity {
    uint32_t address, client_id; /* digests */
    uint32_t host;               /* an IPv4 address */
};

/* What a half message says of its sender. */
struct sender {
    struct producer_identity identity;
    bool is_marked;     /* The broker that stored the message has recorded its sender. */
    bool was_forwarded; /* It was connected to another replica than the leader. */
};

/* A connection that can get a check-back. */
struct producer {
    struct producer_identity identity;
    struct client_handle handle; /* At another replica, only its id is set, or not even that. */
    uint64_t replica_id;         /* It is 0 for a connection to this replica; see elsewhere.h. */
};

/* Initialize it with zeros, and free `items`. */
struct producer_list {
    struct producer *items;
    uint32_t count, cap;
};

/* Returns the connection on which a request has come, also to another replica. */
struct producer_identity producers_identify(const struct clients *clients, const struct pending *request);
/* Returns the value of prepared_offset for the half message that `send` brings. */
uint64_t producers_mark(const struct clients *clients, const struct pending *send);
struct sender producers_read_mark(const struct message *half);
/* Returns true for RocketMQ's proxy, which sends on other connections than those that take its check-backs. */
bool producers_is_proxy(const struct producer_identity *identity);

void producers_add(struct producer_list *list, struct producer producer);
/* Adds the connections that the members of `g`, which may be NULL, have to this replica. */
void producers_add_local(struct producer_list *list, const struct client_group *g);

#endif
