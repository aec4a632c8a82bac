/*
 * client_handle.h - how a server reaches one of its clients, whichever protocol the client speaks.
 *
 * The listener that accepts a client makes its handle. A handle may be copied and kept: after the client has gone,
 * every function here does nothing. A handle of all zeros stands for no client, as in a request that another replica
 * has forwarded. Loop thread.
 */
#ifndef COMMON_CLIENT_HANDLE_H
#define COMMON_CLIENT_HANDLE_H

#include "common/base/buf.h"
#include "common/runtime/loop.h"

/* What a listener implements. Each function is described at its wrapper below. */
struct client_ops {
    /* Returns the listener's record of the client, which the other functions get, or NULL if the client has gone. */
    void *(*find)(void *listener, uint64_t id);
    void (*notify)(void *client, struct buf *frame);
    size_t (*backlog)(void *client);
    void (*pause)(void *client, bool paused);
    void (*close)(void *client);
    const char *(*tls_names)(void *client);
    void (*prioritize)(void *client); /* It may be NULL. */
};

struct client_handle {
    const struct client_ops *ops;
    void *listener;
    uint64_t id; /* It is above 0 and below 2^63, and no other client of this process ever has it. */
};

/* Returns the handle of the remoting connection with this conn_id. */
struct client_handle client_handle_of_conn(struct loop *loop, uint64_t id);

bool client_handle_is_open(const struct client_handle *h);
/* Sends the client a request of the server, and takes over the reference to its remoting frame. */
void client_handle_notify(const struct client_handle *h, struct buf *frame);
/* Returns how many bytes were sent to the client that it has not read yet. */
size_t client_handle_backlog(const struct client_handle *h);
/* Stops or resumes the reading of the client's requests. */
void client_handle_pause(const struct client_handle *h, bool paused);
/* Lets the client's next requests pass those of others, if its listener can: see conn_prioritize. */
void client_handle_prioritize(const struct client_handle *h);
/* Disconnects the client after its backlog is written. The listener reports the close later, never inside this call. */
void client_handle_close(const struct client_handle *h);
/* Returns the names in the client's verified certificate, "" if it has none, or NULL if it does not use TLS. */
const char *client_handle_tls_names(const struct client_handle *h);

#endif
