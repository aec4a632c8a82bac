/* doors.c - see doors.h. */
#include "tools/mqspool/doors.h"

#include <limits.h>
#include <stdio.h>

#include "common/base/cut.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/files/format_version.h"
#include "common/files/whole_file.h"
#include "common/runtime/descriptors.h"

/* Of `ports` and the keys beside it. Version 1 is not written, because the release that brought it refuses comments. */
#define FILE_FORMAT     1u
#define FILE_NAME       "ports"
#define DOORS_MAX       (1 + CLIENT_GROUPS_MAX)
#define FILE_MAX_BYTES  (DOORS_MAX * (ROUTE_NAME_MAX + 8))
#define PORTS_TRIED_MAX 512u /* behind listenPort; other programs may have some */
#define MIB             (1024u * 1024)

struct doors {
    struct job job; /* first */
    struct mqspool *m;
    const struct conn_ops *ops;
    struct door at[DOORS_MAX]; /* the first is listenPort */
    uint32_t count;
    uint32_t saved, saving; /* so many are on disk, and will be when the job is done */
    struct buf *text;       /* the job's; NULL: none runs */
    int rc;                 /* the job's */
    struct err err;
    char path[PATH_MAX];
};

static int open_door(struct doors *d, struct str broker, uint16_t port, struct err *err)
{
    const struct settings *s = d->m->settings;
    const struct conn_limits limits = {.frame_max_bytes = REMOTING_FRAME_MAX_BYTES,
                                       .frame_min_bytes = 8,
                                       .out_max_bytes = 128 * MIB,
                                       .idle_ms = 120000, /* as a broker's */
                                       .conns_max = (uint32_t)s->conns_max,
                                       .all_max_bytes = (uint64_t)s->conns_max_bytes};
    if (d->count == DOORS_MAX)
        return err_set(err, ERR_BUSY, "more than %u broker groups", CLIENT_GROUPS_MAX);
    struct door *door = &d->at[d->count];
    *door = (struct door){.m = d->m, .port = port};
    ENSURE(str_copy(broker, door->broker, sizeof door->broker));
    int rc =
        listener_open(d->m->client->loop, s->listen_host, port, d->ops, &limits, door, &door->listener, err);
    d->count += rc == 0;
    return rc;
}

/* ---- the file ---- */

static int open_listed(struct doors *d, struct str text, struct err *err)
{
    if (format_version_check_text(text, FILE_FORMAT, err) != 0)
        return err->code;
    for (uint32_t number = 1; text.len > 0; number++) {
        struct str name = str_cut(&text, '\n');
        int64_t port;
        if (!str_to_i64(str_cut(&name, ' '), &port) || port < 1 || port > UINT16_MAX || name.len == 0 ||
            name.len >= ROUTE_NAME_MAX || memchr(name.p, '\0', name.len))
            return err_set(err, ERR_DAMAGED, "line %u is not \"port brokerName\"", number);
        int rc = open_door(d, name, (uint16_t)port, err);
        if (rc != 0)
            return rc;
    }
    return 0;
}

static int read_file(struct doors *d, struct err *err)
{
    struct buf *text;
    int rc = whole_file_read(d->path, FILE_MAX_BYTES, &text, err);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    rc = open_listed(d, buf_str(text), err);
    buf_unref(text);
    return rc;
}

/* On the worker. */
static void write_file(struct job *job)
{
    struct doors *d = (struct doors *)job;
    d->rc = whole_file_replace(d->path, d->text, 0666, &d->err);
}

static void on_written(struct job *job)
{
    struct doors *d = (struct doors *)job;
    buf_unref(d->text);
    d->text = NULL;
    if (d->rc == 0)
        d->saved = d->saving;
    else
        LOG_WARN_EVERY(10000, "ports not saved", "file=%s cause=\"%s\"", d->path, d->err.text);
}

static void save(struct doors *d)
{
    if (d->text)
        return;
    struct bld text = bld_of(FILE_MAX_BYTES + 1);
    for (uint32_t i = 1; i < d->count; i++)
        bld_fmt(&text, "%u %s\n", d->at[i].port, d->at[i].broker);
    d->text = bld_take(&text);
    d->saving = d->count;
    d->job = (struct job){.run = write_file, .done = on_written};
    ENSURE(worker_submit(d->m->worker, &d->job) == 0);
}

/* ---- ports ---- */

static int open_new(struct doors *d, const char *broker, struct err *err)
{
    if (strchr(broker, '\n'))
        return err_set(err, ERR_INVALID, "its name has a line break");
    int rc = ERR_LOCKED; /* which our own ports give, too */
    for (uint32_t i = 1; rc == ERR_LOCKED && i <= PORTS_TRIED_MAX; i++)
        rc = open_door(d, str_of(broker), (uint16_t)(d->at[0].port + i), err);
    if (rc == 0)
        LOG_INFO("port opened", "broker=%s port=%u", broker, d->at[d->count - 1].port);
    return rc;
}

int doors_port(struct doors *d, const char *broker, uint16_t *port, struct err *err)
{
    uint32_t i = 1;
    while (i < d->count && strcmp(d->at[i].broker, broker) != 0)
        i++;
    int rc = i < d->count ? 0 : open_new(d, broker, err);
    if (rc != 0)
        return err_set(err, rc, "no port for broker %s: %s", broker, err->text);
    *port = d->at[i].port;
    if (i < d->saved)
        return 0;
    err_set(err, ERR_AGAIN, "the port of broker %s is not on disk yet: %s", broker,
            !d->text && d->rc != 0 ? d->err.text : "the disk is slow");
    save(d); /* after that, since the worker writes d->err */
    return ERR_AGAIN;
}

uint32_t doors_connections(const struct doors *d)
{
    uint32_t sum = 0;
    for (uint32_t i = 0; i < d->count; i++)
        sum += listener_conns(d->at[i].listener);
    return sum;
}

/* ---- life ---- */

int doors_open(struct mqspool *m, const struct conn_ops *ops, struct err *err)
{
    struct doors *d = m->doors = mem_new(1, sizeof *d);
    d->m = m;
    d->ops = ops;
    descriptors_set_proxy();
    snprintf(d->path, sizeof d->path, "%s/" FILE_NAME, m->settings->data_dir);
    int rc = open_door(d, STR(""), (uint16_t)m->settings->listen_port, err);
    if (rc == 0 && (rc = read_file(d, err)) != 0)
        err_set(err, rc, "%.200s: %s", d->path, err->text);
    d->saved = d->count;
    return rc;
}

void doors_pause(struct doors *d)
{
    for (uint32_t i = 0; i < d->count; i++)
        listener_pause(d->at[i].listener);
}

void doors_close(struct doors *d)
{
    for (uint32_t i = 0; i < d->count; i++)
        listener_close(d->at[i].listener);
}

void doors_free(struct doors *d)
{
    if (d)
        buf_unref(d->text);
    free(d);
}
