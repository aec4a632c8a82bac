/*
 * tls_settings.h - RocketMQ's settings of TLS, the same in all our daemons.
 *
 * A daemon has a `struct tls_settings` in its `struct settings` and TLS_SETTINGS_ROWS(that field) in its table. So the
 * keys may stand in its own file, behind -D, or in the file that tls.config.file names, which daemon_start reads.
 */
#ifndef COMMON_TLS_SETTINGS_H
#define COMMON_TLS_SETTINGS_H

#include "common/config/conf.h"
#include "common/tls/tls.h"

enum tls_mode { TLS_DISABLED, TLS_PERMISSIVE, TLS_ENFORCING };
enum http_tls_mode { HTTP_TLS_AUTO, HTTP_TLS_DISABLED, HTTP_TLS_PERMISSIVE, HTTP_TLS_ENFORCING };

struct tls_files {
    char *cert_path, *key_path, *key_password, *trust_path;
};

struct tls_settings {
    char *config_file;
    int64_t mode;        /* enum tls_mode, as it was set: see tls_server_mode */
    int64_t http_mode;   /* enum http_tls_mode */
    int64_t client_auth; /* enum tls_client_auth */
    struct tls_files server, client;
    bool enable; /* this process calls others with TLS */
    bool auth_client, auth_server, verify_hostname, test_mode;
    char *server_name, *protocols, *ciphers;
    int64_t reload_ms;
};

#define TLS_CONFIG_FILE_KEY "tls.config.file"

/* clang-format off */
#define TLS_SETTINGS_ROWS(at) \
    CONF_STRING_ROW(TLS_CONFIG_FILE_KEY, at.config_file, NULL, \
                    "a file with more of these settings, RocketMQ's tls.properties; variables and -D win"), \
    {"tls.server.mode", CONF_ENUM, CONF_AT(at.mode), "permissive", 0, 0, "disabled|permissive|enforcing", NULL, \
     "permissive serves TLS and plain connections on one port; without a certificate it means disabled"}, \
    {"tls.http.mode", CONF_ENUM, CONF_AT(at.http_mode), "auto", 0, 0, "auto|disabled|permissive|enforcing", NULL, \
     "TLS mode of the HTTP port; auto follows tls.server.mode, but also answers health probes without TLS"}, \
    CONF_STRING_ROW("tls.server.certPath", at.server.cert_path, NULL, \
                    "this server's certificate, then the intermediate ones (PEM)"), \
    CONF_STRING_ROW("tls.server.keyPath", at.server.key_path, NULL, "its private key (PEM)"), \
    CONF_SECRET_ROW("tls.server.keyPassword", at.server.key_password, "password of an encrypted key"), \
    {"tls.server.need.client.auth", CONF_ENUM, CONF_AT(at.client_auth), "none", 0, 0, "none|optional|require", \
     "RocketMQ reads any other word as none", "whether clients are asked for a certificate"}, \
    CONF_STRING_ROW("tls.server.trustCertPath", at.server.trust_path, NULL, \
                    "the authorities whose client certificates are accepted (PEM)"), \
    CONF_BOOL_ROW("tls.server.authClient", at.auth_client, "true", \
                  "client certificates are always verified: false is refused if clients are asked for one"), \
    CONF_BOOL_ROW("tls.enable", at.enable, "false", "this process calls nameservers and brokers with TLS"), \
    CONF_STRING_ROW("tls.client.trustCertPath", at.client.trust_path, NULL, \
                    "the authorities whose server certificates are accepted (PEM); unset: the system's"), \
    CONF_STRING_ROW("tls.client.certPath", at.client.cert_path, NULL, \
                    "the certificate that this process shows when it calls (PEM)"), \
    CONF_STRING_ROW("tls.client.keyPath", at.client.key_path, NULL, "its private key (PEM)"), \
    CONF_SECRET_ROW("tls.client.keyPassword", at.client.key_password, "password of an encrypted key"), \
    CONF_BOOL_ROW("tls.client.authServer", at.auth_server, "true", \
                  "verify the certificates of servers; with false, anybody on the way can pose as one"), \
    CONF_BOOL_ROW("tls.client.verifyHostname", at.verify_hostname, "true", \
                  "a server's certificate must name the host or address that was called"), \
    CONF_WORDS_ROW("tls.client.serverName", at.server_name, NULL, \
                    "the name to verify instead, for servers behind a tunnel or a load balancer"), \
    CONF_WORDS_ROW("tls.protocols", at.protocols, NULL, "TLSv1.2 or TLSv1.3; unset: both"), \
    CONF_WORDS_ROW("tls.ciphers", at.ciphers, NULL, \
                    "some of the cipher suites in docs/security/tls.md, with commas between them; unset: all"), \
    CONF_INT_ROW("tls.reloadIntervalMs", at.reload_ms, "1000", 0, 86400000, "ms", \
                 "how often certificates, keys and authorities are read again; 0: never"), \
    CONF_BOOL_ROW("tls.test.mode.enable", at.test_mode, "false", \
                  "true is refused: in RocketMQ it means a made-up certificate and no verification")
/* clang-format on */

/* The mode that is in force: permissive without a certificate is disabled. */
enum tls_mode tls_server_mode(const struct tls_settings *s);

/* For a caller that changes something before tls_new. The texts are those of `s`. */
struct tls_options tls_server_options(const struct tls_settings *s);
struct tls_options tls_client_options(const struct tls_settings *s);

/* tls_new with these options. *out is NULL when that side is off: the mode is disabled, or tls.enable is false.
 * ERR_INVALID also for settings that contradict each other. */
int tls_server_new(const struct tls_settings *s, struct tls **out, struct err *err) MUSTCHECK;
int tls_client_new(const struct tls_settings *s, struct tls **out, struct err *err) MUSTCHECK;

#endif
