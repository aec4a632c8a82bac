/*
 * ha_client.c - the connection to a master's replication port.
 *
 * A master sends records before it has flushed them, so after a crash its log can be shorter, and can then grow again.
 * Therefore a new connection reads the last delivered record once more, and goes on only if it is unchanged.
 */
#include "tools/mqmigrate/live/ha_client.h"

#include <errno.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/crc.h"
#include "common/base/mem.h"
#include "common/net/resolve.h"
#include "tools/mqmigrate/base/refusals.h"
#include "tools/mqmigrate/live/ha_stream.h"

#define READ_BYTES      (256u << 10)
#define CONNECT_S       3
#define REPORT_MS       1000u /* By default a master hangs up after 20 s without a report. */
#define IDLE_CHECK_MS   2000u
#define CONFIRM_POLL_MS 10u
#define HEARTBEATS_LOST 4 /* A connection is dead when so many are missing. */
#define LEARNER_FLAG    1u
#define LEARNER_ID      1000000u /* A Controller counts its brokers from 1. */

struct ha_client {
    struct master *master;
    uint64_t *position;
    uint16_t port;
    uint64_t file_bytes, silence_max_ms;
    bool is_controller;
    bool is_copy; /* The reader acknowledges what it has stored. */
    uint64_t acknowledged;
    bool has_last;
    uint64_t last_position; /* Of the last message that was delivered. */
    uint32_t last_crc;

    /* These belong to one connection. */
    int fd;
    struct ha_stream stream;
    bool has_asked;
    uint64_t reported, confirmed;
    uint64_t reported_ms, heard_ms, checked_ms;
    char input[READ_BYTES];
};

int ha_client_open(struct master *master, uint64_t *position, struct ha_client **out, struct err *err)
{
    int64_t port = master_number(master, "haListenPort", 0);
    if (port < 1 || port > UINT16_MAX)
        return err_set(err, ERR_MALFORMED, "%s has no valid haListenPort", master->address);
    if (master->mode == SOURCE_CONTROLLER && master->version < VERSION_5_1_1)
        return refuse(
            err, REFUSAL_NO_REPLICATION,
            "%s runs the Controller mode of RocketMQ 5.0.0 or 5.1.0, which can be followed from 5.1.1 on",
            master->address);
    if (master_setting_is(master, "duplicationEnable", "true"))
        return refuse(err, REFUSAL_NO_REPLICATION, "%s has duplicationEnable=true, so it does not replicate",
                      master->address);
    struct ha_client *c = *out = mem_new(1, sizeof *c);
    c->master = master;
    c->position = position;
    c->port = (uint16_t)port;
    c->file_bytes = master_file_bytes(master);
    c->silence_max_ms = HEARTBEATS_LOST * (uint64_t)master_number(master, "haSendHeartbeatInterval", 5000);
    c->is_controller = master->mode == SOURCE_CONTROLLER;
    c->fd = -1;
    return 0;
}

static void disconnect(struct ha_client *c)
{
    if (c->fd >= 0)
        close(c->fd);
    c->fd = -1;
}

void ha_client_reset(struct ha_client *c)
{
    disconnect(c);
    c->has_last = false;
}

void ha_client_close(struct ha_client *c)
{
    disconnect(c);
    ha_stream_free(&c->stream);
    free(c);
}

static int fail_to_reach(const struct ha_client *c, const char *reason, struct err *err)
{
    return err_set(err, ERR_CLOSED, "cannot replicate from port %u (haListenPort) of %s: %s", c->port,
                   c->master->host, reason);
}

/* After a failure, the next read finds the connection closed. */
static void send_frame(struct ha_client *c, const uint8_t *frame, size_t len)
{
    if (send(c->fd, frame, len, MSG_NOSIGNAL | MSG_DONTWAIT) != (ssize_t)len)
        shutdown(c->fd, SHUT_RDWR);
}

static void send_report(struct ha_client *c, uint64_t position)
{
    uint8_t frame[12];
    put_be32(frame, HA_TRANSFER);
    put_be64(frame + 4, position);
    size_t unused = c->is_controller ? 0 : 4;
    send_frame(c, frame + unused, sizeof frame - unused);
    c->reported = position;
    c->reported_ms = clock_mono_ms();
}

static void report_if_due(struct ha_client *c)
{
    if (c->fd < 0 || c->stream.awaits_handshake)
        return;
    if (!c->has_asked)
        send_report(c, c->stream.received);
    c->has_asked = true;
    /* A learner cannot be elected, so its copy must never stand in for that of a slave. */
    uint64_t copied =
        c->is_controller ? 0 : MIN(c->acknowledged, MIN(c->stream.position, c->stream.received));
    /* Of reports that arrive together a master reads only the last, so the first must have taken effect. */
    if (c->stream.is_flowing && (copied > c->reported || clock_mono_ms() - c->reported_ms >= REPORT_MS))
        send_report(c, copied);
}

void ha_client_acknowledge(struct ha_client *c, uint64_t position)
{
    c->is_copy = true;
    c->acknowledged = position;
    report_if_due(c);
}

static bool has_registered_slave(struct master *m)
{
    struct addresses namesrv;
    struct remoting_out request;
    remoting_request(&request, REMOTING_JSON, GET_BROKER_CLUSTER_INFO, 0, false);
    struct json_doc *doc;
    struct err ignored;
    if (addresses_parse(master_setting(m, "namesrvAddr"), &namesrv, &ignored) != 0 ||
        site_namesrv_json((struct site){m->session.site.asker, &namesrv}, &request, &doc, &ignored) != 0)
        return false;
    const struct json *group =
        json_get(json_get(json_root(doc), "brokerAddrTable"), master_setting(m, "brokerName"));
    bool found = json_count(json_get(group, "brokerAddrs")) > 1;
    json_free(doc);
    return found;
}

/* A SYNC_MASTER of RocketMQ 4 answers at once while nobody is connected, and else waits for a report. */
static int check_sends_are_safe(const struct ha_client *c, struct err *err)
{
    struct master *m = c->master;
    if (c->is_copy || m->version >= VERSION_5_0_0 || !master_setting_is(m, "brokerRole", "SYNC_MASTER") ||
        has_registered_slave(m))
        return 0;
    return refuse(err, REFUSAL_SYNC_MASTER,
                  "%s is a SYNC_MASTER, and its nameservers show no slave: reading its log would "
                  "make its sends time out",
                  m->address);
}

static int dial(struct ha_client *c, struct err *err)
{
    union addr address;
    if (resolve_now(c->master->host, c->port, &address) != 0)
        return fail_to_reach(c, "the host name is unknown", err);
    struct timeval timeout = {.tv_sec = CONNECT_S};
    int on = 1;
    c->fd = socket(address.any.sa_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (c->fd < 0 || setsockopt(c->fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) != 0 ||
        setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
        connect(c->fd, &address.any, addr_len(&address)) != 0)
        return fail_to_reach(c, strerror(errno == EINPROGRESS ? ETIMEDOUT : errno), err);
    if (c->is_controller) {
        uint8_t handshake[16];
        put_be32(handshake, HA_HANDSHAKE);
        put_be32(handshake + 4, LEARNER_FLAG);
        put_be64(handshake + 8, LEARNER_ID);
        send_frame(c, handshake, sizeof handshake);
    }
    return 0;
}

static int start_replication(struct ha_client *c, struct err *err)
{
    struct master_log log;
    int rc = master_check_role(c->master, err);
    rc = rc != 0 ? rc : check_sends_are_safe(c, err);
    rc = rc != 0 ? rc : master_log(c->master, &log, err);
    rc = rc != 0 ? rc : master_check_position(c->master, &log, *c->position, err);
    rc = rc != 0 ? rc : dial(c, err);
    if (rc != 0)
        return rc;
    uint64_t first = c->has_last && c->last_position >= log.begin ? c->last_position : *c->position;
    ha_stream_free(&c->stream);
    ha_stream_init(&c->stream, c->is_controller, c->file_bytes, MAX(log.begin, MIN(c->acknowledged, first)),
                   first);
    c->has_asked = false;
    c->confirmed = c->is_controller ? *c->position : UINT64_MAX;
    c->heard_ms = c->checked_ms = clock_mono_ms();
    return 0;
}

/* A master whose log has expired under the reader sends heartbeats for ever. */
static int check_idle(struct ha_client *c, struct err *err)
{
    uint64_t now_ms = clock_mono_ms();
    if (now_ms - c->heard_ms > c->silence_max_ms)
        return fail_to_reach(c, "the master sends no heartbeats", err);
    if (now_ms - c->checked_ms < IDLE_CHECK_MS)
        return 0;
    c->checked_ms = now_ms;
    struct master_log log;
    int rc = master_range(c->master, &log, err);
    if (rc == 0 && (c->stream.received < log.begin || *c->position > log.end))
        disconnect(c);
    return rc;
}

/* ERR_AGAIN: nothing has come. */
static int receive(struct ha_client *c, uint32_t wait_ms, struct err *err)
{
    report_if_due(c);
    poll(&(struct pollfd){.fd = c->fd, .events = POLLIN}, 1, (int)MIN(wait_ms, REPORT_MS));
    ssize_t len = recv(c->fd, c->input, sizeof c->input, MSG_DONTWAIT);
    if (len > 0) {
        c->heard_ms = clock_mono_ms();
        return ha_stream_feed(&c->stream, (struct str){c->input, (size_t)len}, err);
    }
    if (len < 0 && errno == EAGAIN) {
        int rc = check_idle(c, err);
        return rc != 0 ? rc : ERR_AGAIN;
    }
    if (!c->stream.is_flowing)
        return fail_to_reach(c, len < 0 ? strerror(errno) : "the master has closed the connection", err);
    disconnect(c);
    return ERR_AGAIN;
}

/* ERR_AGAIN: an in-sync slave still lacks the log before `end`. */
static int await_confirmation(struct ha_client *c, uint64_t end, uint32_t wait_ms, struct err *err)
{
    int rc = master_confirmed(c->master, &c->confirmed, err);
    if (rc != 0)
        return rc;
    /* A master that has restarted or stepped down in between has confirmed another log than the one received. */
    bool is_confirmed = c->confirmed >= end;
    report_if_due(c);
    if (poll(&(struct pollfd){.fd = c->fd, .events = POLLRDHUP}, 1,
             is_confirmed ? 0 : (int)MIN(wait_ms, CONFIRM_POLL_MS)) > 0)
        disconnect(c);
    return is_confirmed && c->fd >= 0 ? 0 : ERR_AGAIN;
}

static uint32_t crc_of(const struct record *record)
{
    return crc32c(0, record->content.bytes.p, record->content.bytes.len);
}

/* Before the reader's position there may be only the last delivered message, and a filler. */
static bool is_unchanged(const struct ha_client *c, const struct record *record)
{
    if (c->stream.position != c->last_position)
        return record->kind == RECORD_FILLER;
    return record->kind == RECORD_MESSAGE && crc_of(record) == c->last_crc;
}

/* Makes one step towards the next message, and sets *is_found if `out` has it. ERR_AGAIN: it had to wait in vain. */
static int step(struct ha_client *c, uint32_t wait_ms, struct source_record *out, bool *is_found,
                struct err *err)
{
    if (c->fd < 0)
        return start_replication(c, err);
    struct record record;
    uint64_t at = c->stream.position;
    bool is_repeated = at < *c->position;
    int rc = ha_stream_peek(&c->stream, &record, err);
    if (rc == 0 && record.kind == RECORD_SHORT)
        return receive(c, wait_ms, err);
    if (is_repeated && (rc != 0 || !is_unchanged(c, &record)))
        return master_has_diverged(c->master, at, err);
    if (rc != 0)
        return rc;
    if (at + record.size > c->confirmed)
        return await_confirmation(c, at + record.size, wait_ms, err);
    ha_stream_skip(&c->stream, &record);
    *c->position = MAX(*c->position, c->stream.position);
    if (!is_repeated && record.kind == RECORD_MESSAGE) {
        *is_found = c->has_last = true;
        c->last_position = at;
        c->last_crc = crc_of(&record);
        *out = record.content;
    }
    return 0;
}

int ha_client_next(struct ha_client *c, uint32_t wait_ms, struct source_record *out, struct err *err)
{
    for (uint64_t end_ms = clock_mono_ms() + wait_ms;;) {
        bool is_found = false;
        int rc = step(c, wait_ms, out, &is_found, err);
        if (is_found)
            return 0;
        if (rc != 0 && rc != ERR_AGAIN) {
            disconnect(c);
            return rc;
        }
        uint64_t now_ms = clock_mono_ms();
        wait_ms = now_ms < end_ms ? (uint32_t)(end_ms - now_ms) : 0;
        if (rc == ERR_AGAIN && wait_ms == 0)
            return err_set(err, rc, "%s has sent no new record", c->master->address);
    }
}
