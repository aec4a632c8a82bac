/*
 * mqspool.h - what the parts of mqspool share. README.md has the drawing.
 *
 * mqspool has no loop of its own. It listens on the loop of one lmq_client, so a send goes from the application's
 * connection to the library without a change of thread. Unless a header says otherwise, everything here belongs to
 * that thread.
 */
#ifndef TOOLS_MQSPOOL_MQSPOOL_H
#define TOOLS_MQSPOOL_MQSPOOL_H

#include "client/state/producer.h"
#include "common/rpc/dispatch.h"
#include "common/runtime/worker.h"
#include "tools/mqspool/settings.h"

/* The broker in the route of a topic about which nothing is known. Its address is listenPort. */
#define STAND_IN_BROKER "mqspool-stand-in"

struct counters {
    uint64_t forwarded, refused, repeated; /* sends */
    uint64_t passed, unanswered;           /* other requests */
    uint64_t stand_in_routes;
};

struct mqspool {
    const struct settings *settings;
    int dir_fd; /* dataDir, locked */
    struct lmq_client *client;
    struct lmq_producer *producer;
    struct worker *worker; /* writes the files of doors.c and key_log.c */
    struct dispatch dispatch;
    struct doors *doors;
    struct absent *absent;
    struct seen *seen;
    struct key_log *key_log;
    struct http *http;
    TAILQ_HEAD(, asking) askings; /* for routes */
    uint32_t asking_count;
    TAILQ_HEAD(, taken) withheld; /* These sends are spooled, and will be answered soon. */
    TAILQ_HEAD(, passage) passages;
    uint64_t passing_bytes; /* of the requests that all passages hold */
    uint64_t send_bytes;    /* It counts the sends of all connections that are not yet stored or spooled. */
    uint64_t started_ms;
    bool ending;
    struct counters counters;
};

/* One connection of an application; its conn_data. It lives until that has closed and all its sends have ended. */
struct guest {
    struct mqspool *m;
    struct conn *conn;       /* NULL: closed */
    const char *broker;      /* the group whose port it came to; NULL: listenPort */
    struct passage *passage; /* NULL until the first request passes through */
    uint32_t sends;          /* without an answer */
    uint32_t awaiting_keys;  /* So many of those wait only for their key's write. */
    uint64_t send_bytes;
    bool paused;
};

#endif
