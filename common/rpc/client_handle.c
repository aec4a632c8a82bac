/* client_handle.c - calls a client's listener through its handle, and implements that for remoting connections. */
#include "common/rpc/client_handle.h"

#include "common/net/conn.h"

static void *find_client(const struct client_handle *h)
{
    return h->ops ? h->ops->find(h->listener, h->id) : NULL;
}

bool client_handle_is_open(const struct client_handle *h)
{
    return find_client(h) != NULL;
}

void client_handle_notify(const struct client_handle *h, struct buf *frame)
{
    void *client = find_client(h);
    if (client)
        h->ops->notify(client, frame);
    else
        buf_unref(frame);
}

size_t client_handle_backlog(const struct client_handle *h)
{
    void *client = find_client(h);
    return client ? h->ops->backlog(client) : 0;
}

void client_handle_pause(const struct client_handle *h, bool paused)
{
    void *client = find_client(h);
    if (client)
        h->ops->pause(client, paused);
}

void client_handle_prioritize(const struct client_handle *h)
{
    void *client = find_client(h);
    if (client && h->ops->prioritize)
        h->ops->prioritize(client);
}

void client_handle_close(const struct client_handle *h)
{
    void *client = find_client(h);
    if (client)
        h->ops->close(client);
}

const char *client_handle_tls_names(const struct client_handle *h)
{
    void *client = find_client(h);
    return client ? h->ops->tls_names(client) : NULL;
}

/* ---- remoting connections ---- */

static void *find_conn(void *loop, uint64_t id)
{
    return conn_by_id(loop, id);
}

static void notify_conn(void *conn, struct buf *frame)
{
    conn_write_buf(conn, frame);
}

static size_t backlog_of_conn(void *conn)
{
    return conn_waiting_bytes(conn);
}

static void pause_conn(void *conn, bool paused)
{
    conn_pause(conn, paused);
}

static void close_conn(void *conn)
{
    conn_close_after_write(conn);
}

static const char *tls_names_of_conn(void *conn)
{
    return conn_is_tls(conn) ? conn_peer_names(conn) : NULL;
}

static void prioritize_conn(void *conn)
{
    conn_prioritize(conn);
}

struct client_handle client_handle_of_conn(struct loop *loop, uint64_t id)
{
    static const struct client_ops ops = {find_conn,  notify_conn,       backlog_of_conn, pause_conn,
                                          close_conn, tls_names_of_conn, prioritize_conn};
    return (struct client_handle){&ops, loop, id};
}
