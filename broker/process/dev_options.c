/* dev_options.c - the preset of --dev, and the options that adjust it; see dev_options.h. */
#include "broker/process/dev_options.h"

#include <stdlib.h>

#include "broker/pipeline/config/settings.h"
#include "common/text/option.h"

static const struct {
    const char *key, *value;
} preset[] = {
    /* A store refuses another group's name, so --data cannot open that of a real broker. */
    {"brokerName", "dev-broker"},
    {"listenHost", "127.0.0.1"},
    {"listenPort", "9876"},
    {"grpcServerPort", "8081"},
    {"fastPortEnable", "false"},
    {"httpHost", "127.0.0.1"},
    {"traceTopicEnable", "true"},
    /* This holds only for consumers that ask the broker for their queues, which they do in order to pop. */
    {"defaultMessageRequestMode", "POP"},
    {"logLevel", "warn"},
    {"serverSelectorThreads", "-1"},
    /* The first send waits until a segment is filled with zeros. */
    {"mappedFileSizeCommitLog", "4m"},
    /* Its archive (dev.c) must fit a small container's memory. */
    {"archiveObjectBytes", "4m"},
    {"archiveCacheBytes", "8m"},
    /* Other programs fill a laptop's disk, so its percentage must neither refuse nor delete messages. */
    {"diskSpaceWarningFreeBytes", "0"},
    {"diskSpaceCleanForciblyRatio", "100"},
    {"cleanFileForciblyEnable", "false"},
};

static void set_preset(const struct dev_options *options, struct conf *conf)
{
    struct settings *s = conf->settings;
    s->dev = true;
    for (size_t i = 0; i < sizeof preset / sizeof preset[0]; i++)
        conf_replace(conf, preset[i].key, str_of(preset[i].value));
    /* The image's health check needs the HTTP port. Elsewhere it would only collide with that of a second broker. */
    if (!options->host || options->port)
        s->http_port = 0;
    /* A developer's shell may name a real cluster, whose producers would then be routed here. */
    unsetenv("NAMESRV_ADDR");
}

/* Returns where the option's value belongs, or NULL if it is none of ours. */
static const char **value_of(struct dev_options *options, struct str name)
{
    if (str_is(name, "--port"))
        return &options->port;
    if (str_is(name, "--grpc-port"))
        return &options->grpc_port;
    if (str_is(name, "--host"))
        return &options->host;
    return str_is(name, "--data") ? &options->data : NULL;
}

int dev_options_take(int *argc, char **argv, struct dev_options *out, struct conf *conf, struct err *err)
{
    *out = (struct dev_options){0};
    struct str taken = {0};
    int kept = 1;
    for (int i = 1; i < *argc; i++) {
        struct str name = {argv[i], strcspn(argv[i], "=")};
        const char **value = value_of(out, name);
        if (value) {
            const char *text = name.p[name.len] == '=' ? name.p + name.len + 1 : argv[++i];
            if (!text || *text == '\0' || *text == '-')
                return err_set(err, ERR_INVALID, "no value behind option \"%.*s\"", (int)name.len, name.p);
            option_set(value, text, "mqbroker", name);
            taken = name;
        } else if (strcmp(argv[i], "--dev") == 0) {
            out->is_on = true;
        } else {
            argv[kept++] = argv[i];
        }
    }
    argv[kept] = NULL;
    *argc = kept;
    if (out->is_on)
        set_preset(out, conf);
    else if (taken.len > 0)
        return err_set(err, ERR_INVALID, "%.*s needs --dev", (int)taken.len, taken.p);
    return 0;
}

static int set_text(struct conf *conf, const char *option, const char *key, const char *text, struct err *err)
{
    return text ? conf_set(conf, option, str_of(key), str_of(text), err) : 0;
}

static int set_port(struct conf *conf, const char *option, const char *key, const char *text, bool *picks,
                    struct err *err)
{
    if (!text)
        return 0;
    int64_t port;
    if (!str_to_i64(str_of(text), &port) || port < 0 || port > UINT16_MAX)
        return err_set(err, ERR_INVALID, "%s: \"%.80s\" is not a port from 1 to 65535, or 0 for a free one",
                       option, text);
    *picks = port == 0;
    return *picks ? 0 : set_text(conf, option, key, text, err);
}

static int refuse_cluster(const struct conf *conf, struct err *err)
{
    static const char *const keys[] = {"namesrvAddr", "dLegerPeers", "groupAddress", "advertisedListeners",
                                       "routeListeners"};
    const struct settings *s = conf->settings;
    const char *key = s->namesrv_by_server ? "fetchNamesrvAddrByAddressServer" : NULL;
    for (size_t i = 0; !key && i < sizeof keys / sizeof keys[0]; i++)
        key = conf_given(conf, keys[i]).len > 0 ? keys[i] : NULL;
    return key ? err_set(err, ERR_INVALID, "%s: a --dev broker runs alone; remove this setting, or --dev",
                         key)
               : 0;
}

int dev_options_apply(struct dev_options *options, struct conf *conf, struct err *err)
{
    int rc = refuse_cluster(conf, err);
    rc = rc != 0 ? rc : set_text(conf, "--host", "listenHost", options->host, err);
    rc = rc != 0 ? rc : set_text(conf, "--data", "storePathRootDir", options->data, err);
    rc = rc != 0 ? rc : set_port(conf, "--port", "listenPort", options->port, &options->picks_port, err);
    if (rc != 0)
        return rc;
    options->picks_grpc_port = options->picks_port && conf_given(conf, "grpcServerPort").len == 0;
    return set_port(conf, "--grpc-port", "grpcServerPort", options->grpc_port, &options->picks_grpc_port,
                    err);
}
