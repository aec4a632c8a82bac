/* tls_settings.c - see tls_settings.h. */
#include "common/tls/tls_settings.h"

#include "common/base/log.h"

static bool is_set(const char *text)
{
    return text && *text;
}

enum tls_mode tls_server_mode(const struct tls_settings *s)
{
    bool has_files = is_set(s->server.cert_path) || is_set(s->server.key_path);
    return s->mode == TLS_PERMISSIVE && !has_files ? TLS_DISABLED : (enum tls_mode)s->mode;
}

static struct tls_options options_of(const struct tls_settings *s, const char *use,
                                     const struct tls_files *files)
{
    return (struct tls_options){
        .use = use,
        .cert_path = files->cert_path,
        .key_path = files->key_path,
        .key_password = files->key_password,
        .trust_path = files->trust_path,
        .protocols = s->protocols,
        .ciphers = s->ciphers,
        .reload_ms = (uint32_t)s->reload_ms,
    };
}

struct tls_options tls_server_options(const struct tls_settings *s)
{
    struct tls_options o = options_of(s, "server", &s->server);
    o.server = true;
    o.permissive = s->mode == TLS_PERMISSIVE;
    o.client_auth = (enum tls_client_auth)s->client_auth;
    return o;
}

struct tls_options tls_client_options(const struct tls_settings *s)
{
    struct tls_options o = options_of(s, "client", &s->client);
    o.server_name = s->server_name;
    o.any_name = !s->verify_hostname;
    o.any_certificate = !s->auth_server;
    return o;
}

static int refuse_test_mode(struct err *err)
{
    return err_set(err, ERR_INVALID,
                   "tls.test.mode.enable=true is not allowed: it would encrypt without verifying anybody. "
                   "deploy/tls.sh makes real certificates in one command");
}

int tls_server_new(const struct tls_settings *s, struct tls **out, struct err *err)
{
    *out = NULL;
    if (s->test_mode)
        return refuse_test_mode(err);
    if (s->mode == TLS_DISABLED)
        return 0;
    /* An operator who demands client certificates but forgets the server's must not get a plain port. tls_new
     * says what is missing. */
    if (tls_server_mode(s) == TLS_DISABLED && s->client_auth == TLS_CLIENT_AUTH_NONE)
        return 0;
    if (s->mode == TLS_PERMISSIVE && s->client_auth == TLS_CLIENT_AUTH_REQUIRE)
        LOG_WARN("clients without a certificate can still come without TLS", "%s=permissive",
                 "tls.server.mode");
    if (s->client_auth != TLS_CLIENT_AUTH_NONE && !s->auth_client)
        return err_set(err, ERR_INVALID,
                       "tls.server.authClient=false is not allowed when tls.server.need.client.auth asks for "
                       "certificates: anybody can make one that is not verified");
    struct tls_options o = tls_server_options(s);
    return tls_new(&o, out, err);
}

int tls_client_new(const struct tls_settings *s, struct tls **out, struct err *err)
{
    *out = NULL;
    if (s->test_mode)
        return refuse_test_mode(err);
    if (!s->enable)
        return 0;
    if (!s->auth_server)
        LOG_WARN("servers are not verified, anybody on the way can pose as one", "%s=false",
                 "tls.client.authServer");
    struct tls_options o = tls_client_options(s);
    return tls_new(&o, out, err);
}
