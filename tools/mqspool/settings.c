/* settings.c - the table of mqspool's settings, and which options of the library follow from them. */
#include "tools/mqspool/settings.h"

#include <limits.h>
#include <stdarg.h>

#include "client/message/wire.h"
#include "common/base/cut.h"
#include "common/daemon.h"
#include "common/net/addr.h"
#include "common/tls/tls.h"

#define CERTIFICATE_RELOAD_MS 1000

const struct conf_row settings_rows[] = {
    CONF_WORDS_ROW("namesrvAddr", namesrv, NULL, "nameservers of the cluster, host:port;host:port"),
    CONF_STRING_ROW("dataDir", data_dir, NULL,
                    "directory of the spool, the routes and the ports; must be set"),
    CONF_STRING_ROW("accessKeyFile", key_file, NULL,
                    "the key that signs all requests, in place of the application's; read again each second"),
    CONF_STRING_ROW("tlsConfigFile", tls_file, NULL, "a tls.properties: speak TLS to the cluster"),
    CONF_WORDS_ROW("listenHost", listen_host, "127.0.0.1",
                   "numeric address to listen on; routes name it as the address of every broker"),
    CONF_INT_ROW("listenPort", listen_port, "9700", 1, 65000, NULL,
                 "the application's namesrvAddr; each broker group gets one of the ports that follow"),
    CONF_BOOL_ROW(
        "listenBeyondLoopback", beyond_loopback, "false",
        "listenHost may be an address that other machines reach; not with a key or a client certificate"),
    CONF_INT_ROW("httpPort", http_port, "0", 0, 65535, NULL, "port of /livez /readyz /metrics; 0: none"),
    CONF_WORDS_ROW("httpHost", http_host, "127.0.0.1", "address of the HTTP port"),
    {"tls.http.mode", CONF_ENUM, CONF_AT(https.mode), "permissive", 0, 0, "disabled|permissive|enforcing",
     NULL, "TLS mode of the HTTP port; permissive without a certificate means disabled"},
    CONF_STRING_ROW("tls.server.certPath", https.cert_path, NULL, "the certificate of the HTTP port (PEM)"),
    CONF_STRING_ROW("tls.server.keyPath", https.key_path, NULL, "its private key (PEM)"),
    CONF_INT_ROW("spoolAfterMs", spool_after_ms, "1000", 100, 60000, "ms",
                 "a message that no broker has stored by then is spooled; keep it well below the "
                 "application's sendMsgTimeout"),
    CONF_INT_ROW("localSpoolMaxMegabytes", spool_mib, "4096", 1, 1048576, "MiB",
                 "spool size beyond which sends are refused"),
    CONF_INT_ROW(
        "localSpoolMaxAgeSeconds", spool_age_s, "259200", 1, INT32_MAX, "s",
        "age of a broker group's spooled messages beyond which more are refused; nothing is deleted"),
    CONF_INT_ROW("localSpoolReplayRate", replay_rate, "0", 0, 10000000, "messages",
                 "replay rate per second; 0: no limit"),
    CONF_WORDS_ROW("localSpoolGiveUp", given_up, NULL,
                   "broker groups and topics that will never be back, name;name: what waits for them is set "
                   "aside, and such groups leave the routes"),
    CONF_INT_ROW("pollNameServerInterval", poll_ms, "5000", 100, 3600000, "ms",
                 "interval between route refreshes"),
    CONF_SIZE_ROW("maxMessageSize", message_max_bytes, "4m", 1, LARGE_BODY_MAX,
                  "larger bodies are refused; set it as on the brokers, or the spool takes what they refuse"),
    CONF_INT_ROW("uniqueKeysKept", keys_kept, "1000000", 1, 100000000, "messages",
                 "recent sends whose ids are remembered, to tell a retry from a deliberate resend"),
    DAEMON_LOG_FORMAT_ROW(log_format),
    DAEMON_LOG_LEVEL_ROW(log_level),
    CONF_INT_ROW("connectionsMax", conns_max, "1024", 1, 65536, "connections", "to each port at a time"),
    CONF_SIZE_ROW("connectionsMaxBytes", conns_max_bytes, "256m", 32ll << 20, 1ll << 40,
                  "buffers of all connections of a port; forwarded requests may take half as much"),
    CONF_BOOL_ROW("enableReconciliation", reconciliation, "false",
                  "count the application's sends, and report them for mqadmin reconcile"),
    CONF_WORDS_ROW("clientOptions", client_options, NULL,
                   "more settings of the client library, name=value name=value"),
};
const uint32_t settings_row_count = sizeof settings_rows / sizeof settings_rows[0];

static bool is_loopback(const union addr *a)
{
    return a->any.sa_family == AF_INET ? ntohl(a->v4.sin_addr.s_addr) >> 24 == IN_LOOPBACKNET
                                       : IN6_IS_ADDR_LOOPBACK(&a->v6.sin6_addr);
}

static bool is_wildcard(const union addr *a)
{
    return a->any.sa_family == AF_INET ? a->v4.sin_addr.s_addr == INADDR_ANY
                                       : IN6_IS_ADDR_UNSPECIFIED(&a->v6.sin6_addr);
}

int settings_check(const struct settings *s, struct err *err)
{
    union addr a;
    if (!s->data_dir || s->data_dir[0] == '\0')
        return err_set(err, ERR_INVALID, "dataDir is not set: where shall the spool be?");
    if (!s->listen_host || !addr_numeric(s->listen_host, 0, &a) || is_wildcard(&a))
        return err_set(err, ERR_INVALID,
                       "listenHost=%s: one numeric address is wanted, to which clients can connect",
                       s->listen_host ? s->listen_host : "");
    if (!is_loopback(&a) && !s->beyond_loopback)
        return err_set(err, ERR_INVALID,
                       "listenHost=%s is not a loopback address. Whoever reaches it can use the cluster and "
                       "fill this disk; if that is meant, set listenBeyondLoopback=true",
                       s->listen_host);
    return 0;
}

int settings_check_credentials(const struct settings *s, const struct credentials *c, struct err *err)
{
    union addr a;
    const struct tls *tls = credentials_tls(c);
    bool is_somebody = credentials_have_key(c) || (tls && tls_options_of(tls)->cert_path);
    if (!is_somebody || (addr_numeric(s->listen_host, 0, &a) && is_loopback(&a)))
        return 0;
    return err_set(err, ERR_INVALID,
                   "listenHost=%s is not a loopback address, and mqspool has a key or a certificate: whoever "
                   "reached it would act with them. Run one mqspool beside each application",
                   s->listen_host);
}

struct tls_settings settings_https(const struct settings *s)
{
    return (struct tls_settings){.http_mode = HTTP_TLS_DISABLED + s->https.mode,
                                 .server = {.cert_path = s->https.cert_path, .key_path = s->https.key_path},
                                 .reload_ms = CERTIFICATE_RELOAD_MS};
}

static int set(lmq_options *options, struct err *err, const char *name, const char *fmt, ...)
    PRINTF_LIKE(4, 5);
static int set(lmq_options *options, struct err *err, const char *name, const char *fmt, ...)
{
    char value[PATH_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(value, sizeof value, fmt, args);
    va_end(args);
    lmq_error error;
    if (lmq_options_set(options, name, value, &error) != LMQ_OK)
        return err_set(err, ERR_INVALID, "%s", error.text);
    return 0;
}

static int set_more(lmq_options *options, struct str list, struct err *err)
{
    while (list.len > 0) {
        struct str pair = str_cut(&list, ' '), value = pair;
        char name[64];
        if (pair.len == 0)
            continue;
        if (!str_copy(str_cut(&value, '='), name, sizeof name) || value.len == 0)
            return err_set(err, ERR_INVALID, "clientOptions: \"%.*s\" is not name=value", (int)pair.len,
                           pair.p);
        if (strcmp(name, "secretKey") == 0 || strcmp(name, "securityToken") == 0 ||
            strcmp(name, "tlsKeyPassword") == 0)
            return err_set(err, ERR_INVALID,
                           "clientOptions are not kept secret: put %s into accessKeyFile or tlsConfigFile",
                           name);
        if (set(options, err, name, "%.*s", (int)value.len, value.p) != 0)
            return err_set(err, ERR_INVALID, "clientOptions: %s", err->text);
    }
    return 0;
}

int settings_to_options(const struct settings *s, lmq_options *o, struct err *err)
{
    int rc = set(o, err, "namesrvAddr", "%s", s->namesrv ? s->namesrv : "");
    rc = rc != 0 ? rc : set(o, err, "accessKeyFile", "%s", s->key_file ? s->key_file : "");
    rc = rc != 0 ? rc : set(o, err, "tlsConfigFile", "%s", s->tls_file ? s->tls_file : "");
    rc = rc != 0 ? rc : set(o, err, "routeCacheDir", "%s/routes", s->data_dir);
    rc = rc != 0 ? rc : set(o, err, "enableLocalSpool", "true");
    rc = rc != 0 ? rc : set(o, err, "localSpoolDir", "%s/spool", s->data_dir);
    rc = rc != 0 ? rc : set(o, err, "localSpoolMaxMegabytes", "%lld", (long long)s->spool_mib);
    rc = rc != 0 ? rc : set(o, err, "localSpoolMaxAgeSeconds", "%lld", (long long)s->spool_age_s);
    rc = rc != 0 ? rc : set(o, err, "localSpoolReplayRate", "%lld", (long long)s->replay_rate);
    rc = rc != 0 ? rc : set(o, err, "localSpoolGiveUp", "%s", s->given_up ? s->given_up : "");
    rc = rc != 0 ? rc : set(o, err, "sendMsgTimeout", "%lld", (long long)s->spool_after_ms);
    rc = rc != 0 ? rc : set(o, err, "pollNameServerInterval", "%lld", (long long)s->poll_ms);
    rc = rc != 0 ? rc : set(o, err, "enableReconciliation", "%s", s->reconciliation ? "true" : "false");
    rc = rc != 0 ? rc : set(o, err, "maxInFlightMessages", "32768");
    rc = rc != 0 ? rc : set(o, err, "maxInFlightBytes", "200000000");
    return rc != 0 ? rc : set_more(o, str_of(s->client_options), err);
}
