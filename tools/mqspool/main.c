/*
 * main.c - mqspool: options, settings, run. All the work is done on the client library's thread; this one only waits
 * for the signal to end.
 */
#include <limits.h>
#include <signal.h>
#include <sys/stat.h>

#include "common/base/log.h"
#include "common/daemon.h"
#include "common/http/http_server.h"
#include "common/rpc/namesrv_list.h"
#include "common/systemd.h"
#include "tools/mqspool/life.h"

#define UNIQUE_KEY_BYTES 16 /* seen.c has two generations of digests, in tables that are half full. */

static const char usage[] =
    "usage: mqspool [-c spool.conf] [-n host:port] [-D key=value]... [-p] [-h] [-v]\n"
    "  -c FILE   settings, in properties syntax\n"
    "  -n LIST   nameservers of the cluster, host:port;host:port\n"
    "  -D K=V    one setting, over the file and variables such as MQSPOOL_LISTEN_PORT\n"
    "  -p        print every setting with value, default and meaning, check them, and end\n"
    "  -h, --help, -v, --version\n";

static int check_client(const struct settings *s, struct err *err)
{
    lmq_options *options = lmq_options_new();
    struct credentials *credentials = NULL;
    int rc = settings_to_options(s, options, err);
    if (rc == 0 && options->namesrv[0] == '\0' && options->brokers[0] == '\0')
        rc = err_set(err, ERR_INVALID, "namesrvAddr: no address");
    if (rc == 0 && namesrv_list_check(options->namesrv, err) != 0)
        rc = err_set(err, ERR_INVALID, "namesrvAddr: %s", err->text);
    rc = rc != 0 ? rc : login_open(&options->login, &credentials, err);
    rc = rc != 0 ? rc : settings_check_credentials(s, credentials, err);
    credentials_free(credentials);
    lmq_options_free(options);
    return rc;
}

static bool has_file(const char *dir, const char *name, struct stat *st)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    return stat(path, st) == 0;
}

/* mqspool appends to its file `keys` and later deletes it, and the format does not show who wrote it. */
static int check_data_dir(const char *dir, struct err *err)
{
    struct stat st;
    if (!dir || has_file(dir, "spool", &st) || has_file(dir, "ports", &st) ||
        has_file(dir, "keys.scope", &st))
        return 0;
    const char *name = has_file(dir, "keys", &st)       ? "keys"
                       : has_file(dir, "keys.old", &st) ? "keys.old"
                                                        : NULL;
    if (!name || !S_ISREG(st.st_mode) || st.st_size == 0)
        return 0;
    return err_set(err, ERR_FOREIGN,
                   "dataDir: has no spool, and a new one would replace %.200s/%s. Name a new or empty folder",
                   dir, name);
}

static int check(struct conf *conf, struct err *err)
{
    const struct settings *s = conf->settings;
    const struct daemon_port ports[] = {{"listenPort", "listenHost", s->listen_host, s->listen_port},
                                        {"httpPort", "httpHost", s->http_host, s->http_port}};
    const struct tls_settings https = settings_https(s);
    int rc = settings_check(s, err);
    rc = rc != 0 ? rc : daemon_check_directory("dataDir", s->data_dir, err);
    rc = rc != 0 ? rc : check_data_dir(s->data_dir, err);
    rc = rc != 0 ? rc : check_client(s, err);
    rc = rc != 0 ? rc : daemon_check_ports(ports, sizeof ports / sizeof ports[0], NULL, NULL, err);
    return rc == 0 && s->http_port != 0 ? http_check_tls(&https, err) : rc;
}

static int run(const struct conf *conf)
{
    const struct settings *settings = conf->settings;
    sigset_t ending;
    sigemptyset(&ending);
    sigaddset(&ending, SIGTERM);
    sigaddset(&ending, SIGINT);
    ENSURE(pthread_sigmask(SIG_BLOCK, &ending, NULL) == 0);
    struct mqspool *m;
    struct err err;
    if (check_data_dir(settings->data_dir, &err) != 0 || life_begin(settings, &m, &err) != 0)
        return daemon_fail("mqspool", conf, &err);
    daemon_warn_if_relative("dataDir", settings->data_dir);
    LOG_INFO("mqspool started", "host=%s port=%lld dir=%s", settings->listen_host,
             (long long)settings->listen_port, settings->data_dir);
    systemd_ready("running");
    int signo;
    ENSURE(sigwait(&ending, &signo) == 0);
    life_end(m);
    LOG_INFO("mqspool stopped", "signal=%d", signo);
    return 0;
}

static struct memory_plan memory_plan(const struct conf *conf)
{
    const struct settings *s = conf->settings;
    return (struct memory_plan){.start_mib = 8,
                                .reserved_mib = 16 + (s->keys_kept * UNIQUE_KEY_BYTES >> 20),
                                .reserved_by = "uniqueKeysKept",
                                .budgets = {{"connectionsMaxBytes", 30, 32}}};
}

static const struct daemon program = {.name = "mqspool",
                                      .usage = usage,
                                      .env_prefix = "MQSPOOL_",
                                      .namesrv_key = "namesrvAddr",
                                      .memory_plan = memory_plan};

int main(int argc, char **argv)
{
    struct settings settings = {0};
    struct conf conf;
    conf_init(&conf, settings_rows, settings_row_count, &settings);
    conf.check = check;
    int status = daemon_start(&program, argc, argv, &conf);
    if (status == DAEMON_GO_ON)
        status = run(&conf);
    conf_release(&conf);
    return status;
}
