/* life.c - see life.h. */
#include "tools/mqspool/life.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include "client/base/handover.h"
#include "common/base/mem.h"
#include "common/files/folders.h"
#include "common/http/http.h"
#include "common/http/startup_probes.h"
#include "tools/mqspool/absent.h"
#include "tools/mqspool/doors.h"
#include "tools/mqspool/health.h"
#include "tools/mqspool/passage.h"
#include "tools/mqspool/requests.h"
#include "tools/mqspool/routes.h"
#include "tools/mqspool/seen.h"
#include "tools/mqspool/sends.h"

#define PRODUCER_GROUP "mqspool" /* in its heartbeats; a message names the group of its application */

static int lock_directory(struct mqspool *m, struct err *err)
{
    const char *dir = m->settings->data_dir;
    if (folder_make(dir, 0700) != 0 || (m->dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0)
        return err_set(err, ERR_IO, "dataDir %s: %s", dir, strerror(errno));
    if (flock(m->dir_fd, LOCK_EX | LOCK_NB) != 0)
        return err_set(err, ERR_LOCKED, "dataDir %s is in use by another mqspool", dir);
    return 0;
}

static int start_library(struct mqspool *m, struct err *err)
{
    lmq_options *options = lmq_options_new();
    lmq_error error;
    int rc = settings_to_options(m->settings, options, err);
    if (rc == 0 && (lmq_client_new(options, &m->client, &error) != LMQ_OK ||
                    lmq_producer_new(m->client, PRODUCER_GROUP, &m->producer, &error) != LMQ_OK))
        rc = err_set(err, ERR_INVALID, "%s", error.text);
    lmq_options_free(options);
    return rc != 0 ? rc : settings_check_credentials(m->settings, m->client->credentials, err);
}

/* ---- on the library's thread ---- */

struct opening {
    struct mqspool *m;
    struct err *err;
    int rc;
};

static void open_ports(void *arg)
{
    struct opening *o = arg;
    o->m->started_ms = loop_now_ms(o->m->client->loop);
    absent_begin(o->m);
    o->rc = doors_open(o->m, requests_init(o->m), o->err);
    o->rc = o->rc != 0 ? o->rc : health_open(o->m, o->err);
}

static void take_no_more(void *arg)
{
    struct mqspool *m = arg;
    m->ending = true;
    http_close(m->http);
    doors_pause(m->doors);
    routes_end(m);
    sends_end(m);
    passages_end(m);
}

static void write_last_keys(void *arg)
{
    key_log_stop(arg);
}

static void do_nothing(void *arg)
{
    (void)arg;
}

static void close_ports(void *arg)
{
    struct mqspool *m = arg;
    doors_close(m->doors);
}

/* ---- on the main thread ---- */

static int recover(struct mqspool *m, struct err *err)
{
    const struct settings *s = m->settings;
    const struct tls_settings tls = settings_https(s);
    struct startup_probes *probes = startup_probes_start(s->http_host, (uint16_t)s->http_port, &tls);
    int rc = start_library(m, err);
    if (rc == 0) {
        m->worker = worker_new(m->client->loop, "files", 1);
        m->key_log = key_log_new(m->dir_fd, (uint32_t)s->keys_kept, m->client->loop, m->worker);
        m->seen = seen_open(m->key_log, (uint32_t)s->keys_kept);
    }
    startup_probes_stop(probes);
    return rc;
}

int life_begin(const struct settings *settings, struct mqspool **out, struct err *err)
{
    struct mqspool *m = mem_new(1, sizeof *m);
    *m = (struct mqspool){.settings = settings, .dir_fd = -1};
    TAILQ_INIT(&m->askings);
    TAILQ_INIT(&m->withheld);
    TAILQ_INIT(&m->passages);
    struct opening o = {m, err, settings_check(settings, err)};
    o.rc = o.rc != 0 ? o.rc : lock_directory(m, err);
    o.rc = o.rc != 0 ? o.rc : recover(m, err);
    if (o.rc == 0)
        client_run(m->client, open_ports, &o);
    if (o.rc != 0)
        life_end(m);
    else
        *out = m;
    return o.rc;
}

void life_end(struct mqspool *m)
{
    if (m->doors)
        client_run(m->client, take_no_more, m);
    lmq_producer_free(m->producer); /* waits until every send is stored or spooled */
    if (m->key_log)
        client_run(m->client, write_last_keys, m->key_log);
    worker_free(m->worker); /* It finishes the writes for which responses wait. */
    if (m->doors) {
        /* Responses leave at the end of a turn, so close in the next. */
        client_run(m->client, do_nothing, NULL);
        client_run(m->client, close_ports, m);
    }
    lmq_client_free(m->client);
    seen_close(m->seen);
    key_log_free(m->key_log);
    free(m->absent);
    doors_free(m->doors);
    dispatch_release(&m->dispatch);
    if (m->dir_fd >= 0)
        close(m->dir_fd);
    free(m);
}
