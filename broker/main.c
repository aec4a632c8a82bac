/*
 * main.c - mqbroker: options, settings, run.
 */
#include <signal.h>

#include "broker/broker.h"
#include "broker/check.h"
#include "broker/config/container.h"
#include "broker/privacy.h"
#include "common/base/log.h"
#include "common/base/rng.h"
#include "common/daemon.h"
#include "common/http/startup_probes.h"
#include "common/runtime/loop.h"

static const char usage[] =
    "usage: mqbroker [-c broker.conf] [-n host:port;host:port] [-D key=value]... [-p] [-h] [-v]\n"
    "  -c FILE   settings, RocketMQ's properties syntax and spellings\n"
    "  -n LIST   nameservers (overrides namesrvAddr; NAMESRV_ADDR in the environment is used when neither is "
    "given)\n"
    "  -D K=V    one setting, over the file, -n and variables such as MQBROKER_LISTEN_PORT\n"
    "  -p        print every setting with value, default and meaning, check them, and end\n"
    "  -h, --help, -v, --version\n";

static void on_stop_signal(void *loop)
{
    loop_stop(loop);
}

static void wait_for_stop_signal(void)
{
    struct loop *loop = loop_new();
    loop_on_signal(loop, SIGTERM, on_stop_signal, loop);
    loop_on_signal(loop, SIGINT, on_stop_signal, loop);
    LOG_INFO("idle until it is stopped", "exitWhenRemoved=false");
    loop_run(loop);
    loop_free(loop);
}

/* Frees the previous broker, if there is one, and makes the next. Both can take long. */
static int recover(struct conf *conf, struct damage *damage, struct broker **broker, struct err *err)
{
    const struct settings *s = conf->settings;
    struct startup_probes *probes = startup_probes_start(s->http_host, (uint16_t)s->http_port, &s->tls);
    if (*broker)
        broker_free(*broker);
    int rc = broker_new(conf, damage, rng_entropy(), broker, err);
    startup_probes_stop(probes);
    return rc;
}

static int run(struct conf *conf)
{
    struct damage damage = {0};
    struct broker *broker = NULL;
    struct err err = {0};
    if (check_replication_mode(conf, &err) != 0)
        return daemon_fail("mqbroker", conf, &err);
    privacy_begin(conf->settings);
    while (recover(conf, &damage, &broker, &err) == 0) {
        int rc = broker_run(broker, &err);
        enum broker_next next = broker_next(broker);
        if (rc == 0 && next == BROKER_RESTART)
            continue;
        broker_free(broker);
        if (rc != 0)
            break;
        if (next == BROKER_IDLE)
            wait_for_stop_signal();
        return 0;
    }
    return daemon_fail("mqbroker", conf, &err);
}

static const struct daemon program = {.name = "mqbroker",
                                      .usage = usage,
                                      .env_prefix = BROKER_ENV_PREFIX,
                                      .namesrv_key = "namesrvAddr",
                                      .complete = container_resolve_self_id,
                                      .memory_plan = container_memory_plan};

int main(int argc, char **argv)
{
    struct settings settings = {0};
    struct conf conf;
    conf_init(&conf, settings_rows, settings_row_count, &settings);
    conf.check = check_settings;
    int status = daemon_start(&program, argc, argv, &conf);
    if (status == DAEMON_GO_ON)
        status = run(&conf);
    conf_release(&conf);
    return status;
}
