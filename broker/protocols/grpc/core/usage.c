/* usage.c - counts the unfinished calls of sessions and their bytes; see usage.h. */
#include "broker/protocols/grpc/core/usage.h"

#include "broker/pipeline/config/settings.h"
#include "broker/protocols/grpc/core/session_table.h"

/* These two limit a connection's unfinished calls. They include cancelled ones, which the transport has forgotten. */
#define CONN_CALLS_MAX 4096u
#define CONN_BYTES_MAX (64u << 20)
#define CONN_SMALL_BYTES \
    (64u << 10) /* A connection may hold this much when connectionsMaxBytes is used up. */

void usage_free_if_unused(struct session *session)
{
    if (!session->closed || session->calls > 0)
        return;
    struct sessions *sessions = session->gateway->sessions;
    LIST_REMOVE(session, client_link);
    if (LIST_EMPTY(&session->client->sessions)) {
        HASH_DEL(sessions->clients, session->client);
        free(session->client);
    }
    for (uint32_t i = 0; i < session->topic_count; i++)
        free(session->topics[i]);
    free((void *)session->topics);
    free(session);
}

void usage_free_conn_if_unused(struct session_conn *conn)
{
    if (conn->closed && conn->calls == 0)
        free(conn);
}

int usage_check(const struct sessions *sessions, const struct session_conn *conn, size_t bytes,
                struct err *err)
{
    size_t held_bytes = bytes + conn->held_bytes;
    if (held_bytes > CONN_BYTES_MAX || conn->calls >= CONN_CALLS_MAX)
        return err_set(err, ERR_BUSY, "a connection may have %u calls or %u bytes of requests in progress",
                       CONN_CALLS_MAX, CONN_BYTES_MAX);
    int64_t max_bytes = sessions->gateway->front->settings->conns_max_bytes;
    if (held_bytes > CONN_SMALL_BYTES && sessions->held_bytes > (uint64_t)max_bytes)
        return err_set(err, ERR_BUSY, "connectionsMaxBytes (%lld) of requests are in progress",
                       (long long)max_bytes);
    return 0;
}

void usage_add(struct session *session, struct session_conn *conn, size_t bytes)
{
    session->calls++;
    conn->is_multiplexed |= conn->calls > 0;
    conn->calls++;
    conn->held_bytes += bytes;
    session->gateway->sessions->held_bytes += bytes;
}

bool usage_resize(struct sessions *sessions, struct session_conn *conn, size_t old_bytes, size_t new_bytes)
{
    if (new_bytes > old_bytes && usage_check(sessions, conn, new_bytes - old_bytes, NULL) != 0)
        return false;
    conn->held_bytes += new_bytes - old_bytes;
    sessions->held_bytes = sessions->held_bytes + new_bytes - old_bytes;
    return true;
}

void usage_release(struct session *session, struct session_conn *conn, size_t bytes)
{
    session->calls--;
    conn->calls--;
    conn->held_bytes -= bytes;
    session->gateway->sessions->held_bytes -= bytes;
    usage_free_conn_if_unused(conn);
    usage_free_if_unused(session);
}
