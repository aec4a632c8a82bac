/* master.c - asks a running broker about its settings, its role and its log. */
#include "tools/mqmigrate/live/master.h"

#include <inttypes.h>
#include <poll.h>
#include <sys/param.h>

#include "admin/status.h"
#include "client/base/denial.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "tools/mqmigrate/base/refusals.h"

#define HA_STATUS_REQUEST 907
#define INDEX_WAIT_MS     30000u /* Limits the wait for the consume queues. */
#define BEGIN_AGE_MAX_MS  30000u
#define INDEX_POLL_MS     5
#define SAMPLE_WAIT_MS    10000u /* Limits the wait for a new broker's first statistics. */
#define SAMPLE_POLL_MS    100
#define START_OVER        "; abort the migration, and start again with an empty group"

int master_check_response(const struct master *m, const struct remoting_cmd *response, struct err *err)
{
    if (response->code == RC_SUCCESS)
        return 0;
    struct str remark = response->remark.p ? response->remark : STR("");
    /* RocketMQ 4 reports a denial as a system error with the name of the exception. */
    if (response->code == RC_NO_PERMISSION || denial_in(response->code, remark) != 0 ||
        str_starts(remark, "org.apache.rocketmq.acl."))
        return err_set(err, ERR_NO_PERMISSION, "%s denies access; %s must have an administrator's key: %.*s",
                       m->address, m->is_ledgermq ? "--accessKeyFile" : "--sourceAccessKeyFile",
                       (int)remark.len, remark.p);
    int rc = response->code == RC_SYSTEM_BUSY ? ERR_BUSY : site_error_of(response->code, ERR_IO);
    return err_set(err, rc, "%s answered %d: %.*s", m->address, response->code, (int)remark.len, remark.p);
}

int master_parse(const struct master *m, const struct remoting_cmd *response, struct json_doc **out,
                 struct err *err)
{
    *out = NULL;
    int rc = master_check_response(m, response, err);
    if (rc == 0 && json_parse(response->body, SITE_NODES_MAX, out, err) != 0)
        return err_set(err, ERR_MALFORMED, "%s sent a response that is not JSON: %s", m->address, err->text);
    return rc;
}

struct destination {
    struct master *master;
    void *out;
};

static int take_json(void *arg, uint32_t i, const struct remoting_cmd *response, struct err *err)
{
    (void)i;
    const struct destination *to = arg;
    return master_parse(to->master, response, to->out, err);
}

int master_json(struct master *m, const struct remoting_out *request, struct json_doc **out, struct err *err)
{
    *out = NULL;
    return batch_run_one(&m->session, m->address, request, take_json, &(struct destination){m, (void *)out},
                         err);
}

static int take_settings(void *arg, uint32_t i, const struct remoting_cmd *response, struct err *err)
{
    (void)i;
    const struct destination *to = arg;
    int rc = master_check_response(to->master, response, err);
    if (rc != 0)
        return rc;
    to->master->version = response->version;
    struct master_settings *s = to->out;
    s->text = mem_copy(response->body.p, response->body.len);
    uint32_t capacity = 0;
    for (char *left = s->text, *line; (line = strsep(&left, "\r\n"));) {
        char *equals = strchr(line, '=');
        if (!equals)
            continue;
        *equals = '\0';
        s->keys = (const char **)mem_grow((void *)s->keys, s->count, &capacity, sizeof *s->keys);
        s->keys[s->count++] = line;
    }
    return 0;
}

static int read_settings(struct master *m, struct master_settings *out, struct err *err)
{
    struct remoting_out request;
    remoting_request(&request, REMOTING_JSON, GET_BROKER_CONFIG, 0, false);
    *out = (struct master_settings){0};
    return batch_run_one(&m->session, m->address, &request, take_settings, &(struct destination){m, out},
                         err);
}

static void free_settings(struct master_settings *s)
{
    free(s->text);
    free((void *)s->keys);
}

static struct str find_setting(const struct master_settings *s, const char *key)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (strcmp(s->keys[i], key) == 0)
            return str_of(s->keys[i] + strlen(key) + 1);
    return str_of(NULL);
}

const char *master_setting(const struct master *m, const char *key)
{
    return find_setting(&m->settings, key).p;
}

bool master_setting_is(const struct master *m, const char *key, const char *value)
{
    return str_is(find_setting(&m->settings, key), value);
}

int64_t master_number(const struct master *m, const char *key, int64_t otherwise)
{
    int64_t number;
    return str_to_i64(find_setting(&m->settings, key), &number) ? number : otherwise;
}

uint64_t master_file_bytes(const struct master *m)
{
    /* Early versions misspell the name. */
    return (uint32_t)master_number(m, "mappedFileSizeCommitLog",
                                   master_number(m, "mapedFileSizeCommitLog", 0));
}

static int check_version(const struct master *m, struct err *err)
{
    if (m->is_ledgermq || (m->version >= VERSION_4_5_0 && m->version <= VERSION_5_9_9))
        return 0;
    return refuse(err, REFUSAL_VERSION, "%s runs a RocketMQ %s (version code %d)", m->address,
                  m->version < VERSION_4_5_0 ? "before 4.5.0" : "after 5.x", m->version);
}

int master_open(struct master *m, const char *address, struct credentials *credentials, struct err *err)
{
    *m = (struct master){0};
    session_open(&m->session, credentials);
    uint16_t port;
    if (!str_copy(str_of(address), m->address, sizeof m->address) ||
        addr_split(str_of(address), m->host, sizeof m->host, &port) != 0)
        return err_set(err, ERR_INVALID, "\"%s\" is not an address (host:port)", address);
    int rc = read_settings(m, &m->settings, err);
    if (rc == ERR_UNSUPPORTED || (rc == 0 && !master_setting(m, "brokerName")))
        return err_set(err, ERR_INVALID, "%s is not a broker; it may be a nameserver or a proxy", address);
    m->is_ledgermq = master_setting(m, "dLegerElectionMinMs") != NULL;
    m->mode = master_setting_is(m, "enableDLegerCommitLog", "true")  ? SOURCE_DLEDGER
              : master_setting_is(m, "enableControllerMode", "true") ? SOURCE_CONTROLLER
                                                                     : SOURCE_MASTER_SLAVE;
    return rc != 0 ? rc : check_version(m, err);
}

void master_close(struct master *m)
{
    if (m->index)
        m->free_index(m->index);
    free_settings(&m->settings);
    session_close(&m->session);
}

static int is_slave(const struct master *m, struct err *err)
{
    return refuse(err, REFUSAL_NOT_MASTER, "%s is a slave of %s", m->address,
                  master_setting(m, "brokerName"));
}

int master_check_role(struct master *m, struct err *err)
{
    struct master_settings now;
    int rc = read_settings(m, &now, err);
    const char *name = master_setting(m, "brokerName");
    if (rc == 0 && !str_is(find_setting(&now, "brokerName"), name))
        rc = err_set(err, ERR_FOREIGN, "%s is no longer a broker of %s", m->address, name);
    /* A DLedger member has the id -1 and the role of its file until the first election. */
    if (rc == 0 && !m->may_be_slave &&
        (str_is(find_setting(&now, "brokerRole"), "SLAVE") || !str_is(find_setting(&now, "brokerId"), "0")))
        rc = is_slave(m, err);
    free_settings(&now);
    return rc;
}

/* Returns an upper bound of a rounded size such as "3.6 KiB". */
static uint64_t parse_size(struct str text)
{
    static const char units[] = "KMGT";
    uint64_t whole = 0;
    for (size_t i = 0; i < MIN(text.len, 4) && text.p[i] >= '0' && text.p[i] <= '9'; i++)
        whole = whole * 10 + (uint64_t)(text.p[i] - '0');
    const char *unit = text.len > 3 ? memchr(units, text.p[text.len - 3], sizeof units - 1) : NULL;
    return unit ? (whole + 1) << 10 * (unit - units + 1) : whole;
}

/* RocketMQ gives -1 for what does not exist yet. */
static uint64_t get_unsigned(const struct json *object, const char *key)
{
    int64_t number = json_get_i64(object, key, 0);
    return number > 0 ? (uint64_t)number : 0;
}

/* A broker that has just started throws an exception until it has sampled its statistics once. */
static int read_runtime_info(struct master *m, struct json_doc **doc, struct err *err)
{
    for (uint64_t end_ms = clock_mono_ms() + SAMPLE_WAIT_MS;; poll(NULL, 0, SAMPLE_POLL_MS)) {
        struct remoting_out request;
        remoting_request(&request, REMOTING_JSON, GET_BROKER_RUNTIME_INFO, 0, false);
        int rc = master_json(m, &request, doc, err);
        if (rc != ERR_IO || !strstr(err->text, "NoSuchElementException") || clock_mono_ms() >= end_ms)
            return rc;
    }
}

int master_log(struct master *m, struct master_log *out, struct err *err)
{
    struct json_doc *doc;
    int rc = read_runtime_info(m, &doc, err);
    /* RocketMQ 5 misreads the store time of its oldest record in these two cases. */
    if (rc == ERR_IO && strstr(err->text, "IndexOutOfBoundsException"))
        rc = refuse(err, REFUSAL_NO_REPLICATION,
                    "%s fails to report its log's range until its old files have expired: it was upgraded in "
                    "place to DLedger, or its oldest message came over IPv6",
                    m->address);
    struct runtime_info info;
    runtime_info_read(doc, &info);
    *out = (struct master_log){
        .begin = (uint64_t)MAX(info.log_begin, 0),
        .end = (uint64_t)MAX(info.log_end, 0),
        .unindexed_bytes = (uint64_t)MAX(info.unindexed_bytes, 0),
        .unflushed_bytes = parse_size(info.unflushed_size),
        .boot_ms = (uint64_t)MAX(info.started_ms, 0),
    };
    if (rc == 0 && info.log_end < (int64_t)out->begin)
        rc = err_set(err, ERR_MALFORMED, "%s reports no valid commitLogMaxOffset", m->address);
    /* Negative values are valid: an empty log begins at -1, and the index can pass an end read before it. */
    static const char *const needed[] = {"commitLogMinOffset", "dispatchBehindBytes", "bootTimestamp"};
    for (size_t i = 0; rc == 0 && i < sizeof needed / sizeof *needed; i++)
        if (!json_get(info.table, needed[i]))
            rc = err_set(err, ERR_MALFORMED, "%s reports no %s", m->address, needed[i]);
    json_free(doc);
    if (rc == 0) {
        m->log_begin = out->begin;
        m->log_read_ms = clock_mono_ms();
    }
    return rc;
}

int master_range(struct master *m, struct master_log *out, struct err *err)
{
    if (m->version < VERSION_5_0_0 || m->mode == SOURCE_DLEDGER ||
        clock_mono_ms() - m->log_read_ms > BEGIN_AGE_MAX_MS)
        return master_log(m, out, err);
    struct remoting_out request;
    remoting_request(&request, REMOTING_JSON, HA_STATUS_REQUEST, 0, false);
    struct json_doc *doc;
    int rc = master_json(m, &request, &doc, err);
    const struct json *status = doc ? json_root(doc) : NULL;
    *out =
        (struct master_log){.begin = m->log_begin, .end = get_unsigned(status, "masterCommitLogMaxOffset")};
    bool has_end = json_get_bool(status, "master", false);
    json_free(doc);
    /* A slave has no such end, and a master that has been made one fails to answer. */
    return has_end || rc == ERR_CLOSED || rc == ERR_TIMEOUT ? rc : master_log(m, out, err);
}

int master_check_position(const struct master *m, const struct master_log *log, uint64_t position,
                          struct err *err)
{
    if (position < log->begin)
        return err_set(err, ERR_LOST,
                       "the log of %s has expired up to position %" PRIu64
                       ", but was read only up to %" PRIu64 START_OVER " and a higher fileReservedTime",
                       m->address, log->begin, position);
    if (position <= log->end)
        return 0;
    /* DLedger never cuts committed entries, but a new leader needs a moment to learn which these are. */
    if (m->mode == SOURCE_DLEDGER)
        return err_set(err, ERR_BUSY, "%s has not yet committed its log up to position %" PRIu64, m->address,
                       position);
    return err_set(err, ERR_LOST,
                   "the log of %s has been cut: it ends at position %" PRIu64
                   ", but was read up to %" PRIu64 START_OVER,
                   m->address, log->end, position);
}

int master_has_diverged(const struct master *m, uint64_t position, struct err *err)
{
    return err_set(err, ERR_LOST,
                   "the log of %s has been cut and written again: it no longer has the record that was "
                   "read at position %" PRIu64 START_OVER,
                   m->address, position);
}

/* The confirm offset in the replication frames does not serve: without allAckInSyncStateSet it is the master's own
 * end, which an election can cut, and with it the last records are confirmed only by a heartbeat, seconds later. */
int master_confirmed(struct master *m, uint64_t *position, struct err *err)
{
    struct remoting_out request;
    remoting_request(&request, REMOTING_JSON, HA_STATUS_REQUEST, 0, false);
    struct json_doc *doc;
    int rc = master_json(m, &request, &doc, err);
    if (rc != 0)
        return rc;
    const struct json *status = json_root(doc);
    uint64_t lowest = get_unsigned(status, "masterCommitLogMaxOffset"), connected = 0;
    for (const struct json *slave = json_first(status, "haConnectionInfo"); slave; slave = slave->next) {
        if (json_get_bool(slave, "inSync", false)) {
            lowest = MIN(lowest, get_unsigned(slave, "slaveAckOffset"));
            connected++;
        }
    }
    *position = connected >= get_unsigned(status, "inSyncSlaveNums") ? lowest : 0;
    rc = json_get_bool(status, "master", false) ? 0 : is_slave(m, err);
    json_free(doc);
    return rc;
}

/* RocketMQ 5 indexes only what is confirmed or flushed, if its settings ask for that, and counts the unindexed bytes
 * back from there. This finds a lower bound of that position. */
static int find_indexable(struct master *m, const struct master_log *log, uint64_t *position, struct err *err)
{
    *position = log->end;
    if (m->mode == SOURCE_CONTROLLER && master_setting_is(m, "allAckInSyncStateSet", "true") &&
        !master_setting_is(m, "brokerRole", "SLAVE"))
        return master_confirmed(m, position, err);
    if (m->mode == SOURCE_MASTER_SLAVE && master_setting_is(m, "flushDiskType", "SYNC_FLUSH"))
        *position -= MIN(log->unflushed_bytes, log->end);
    return 0;
}

int master_await_index(struct master *m, uint64_t *position, struct err *err)
{
    struct master_log log;
    bool needs_unflushed = master_setting_is(m, "flushDiskType", "SYNC_FLUSH");
    int rc = needs_unflushed ? master_log(m, &log, err) : master_range(m, &log, err);
    *position = m->indexed_end = log.end;
    for (uint64_t end_ms = clock_mono_ms() + INDEX_WAIT_MS; rc == 0; poll(NULL, 0, INDEX_POLL_MS)) {
        uint64_t indexable;
        rc = find_indexable(m, &log, &indexable, err);
        rc = rc != 0 ? rc : master_log(m, &log, err);
        if (rc == 0 && indexable >= *position + log.unindexed_bytes)
            return 0;
        if (rc == 0 && clock_mono_ms() > end_ms)
            return err_set(err, ERR_BUSY, "the consume queues of %s are more than %u s behind its commit log",
                           m->address, INDEX_WAIT_MS / 1000);
    }
    return rc;
}
