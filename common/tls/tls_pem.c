/* tls_pem.c - see tls_pem.h. */
#include "common/tls/tls_pem.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/text/secret.h"
#include "common/tls/tls_authorities.h"

#define TLS_SECURITY_LEVEL  2           /* OpenSSL's: no RSA below 2048 bits, no signatures with SHA-1 */
#define TLS_CHAIN_MAX_BYTES (32 * 1024) /* of the certificates that a peer shows */
#define TLS_CHAIN_DEPTH_MAX 6           /* intermediate certificates */
#define TLS_GROUPS          "X25519:P-256:P-384:P-521"

/* In the order in which a server prefers them. */
static const struct suite {
    const char *name;     /* IANA's, and Java's */
    const char *name_1_2; /* OpenSSL's, for a suite of TLS 1.2 */
} suites[] = {
    {"TLS_AES_128_GCM_SHA256", NULL},
    {"TLS_AES_256_GCM_SHA384", NULL},
    {"TLS_CHACHA20_POLY1305_SHA256", NULL},
    {"TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256", "ECDHE-ECDSA-AES128-GCM-SHA256"},
    {"TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256", "ECDHE-RSA-AES128-GCM-SHA256"},
    {"TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384", "ECDHE-ECDSA-AES256-GCM-SHA384"},
    {"TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384", "ECDHE-RSA-AES256-GCM-SHA384"},
    {"TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-ECDSA-CHACHA20-POLY1305"},
    {"TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256", "ECDHE-RSA-CHACHA20-POLY1305"},
};
#define SUITES               (sizeof suites / sizeof suites[0])
#define SUITE_LIST_MAX_BYTES 256

static int refuse(struct err *err, const char *where, const char *what)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    return err_set(err, ERR_INVALID, "%s: %s (%s)", where, what, reason ? reason : "no reason given");
}

/* ---- protocols and ciphers ---- */

/* Take the first name off a list with commas or blanks; false at its end. */
static bool next_name(const char **list, struct str *name)
{
    *list += strspn(*list, ", ");
    *name = (struct str){*list, strcspn(*list, ", ")};
    *list += name->len;
    return name->len > 0;
}

static int choose_protocols(const char *list, bool *v1_2, bool *v1_3, struct err *err)
{
    *v1_2 = *v1_3 = !list;
    for (struct str name; list && next_name(&list, &name);) {
        if (str_is(name, "TLSv1.2"))
            *v1_2 = true;
        else if (str_is(name, "TLSv1.3"))
            *v1_3 = true;
        else
            return err_set(err, ERR_INVALID, "tls.protocols: %.*s is not allowed; allowed: TLSv1.2, TLSv1.3",
                           (int)name.len, name.p);
    }
    return 0;
}

static int choose_suites(const char *list, bool chosen[SUITES], struct err *err)
{
    for (size_t i = 0; i < SUITES; i++)
        chosen[i] = !list;
    for (struct str name; list && next_name(&list, &name);) {
        size_t i = 0;
        while (i < SUITES && !str_is(name, suites[i].name))
            i++;
        if (i == SUITES)
            return err_set(err, ERR_INVALID,
                           "tls.ciphers: %.*s is not allowed; docs/security/tls.md lists what is",
                           (int)name.len, name.p);
        chosen[i] = true;
    }
    return 0;
}

static void append_name(char list[SUITE_LIST_MAX_BYTES], const char *name)
{
    size_t len = strlen(list);
    snprintf(list + len, SUITE_LIST_MAX_BYTES - len, "%s%s", len > 0 ? ":" : "", name);
}

/* A version for which no suite is left is not spoken. */
static int set_protocols(SSL_CTX *ctx, const struct tls_options *o, struct err *err)
{
    bool v1_2, v1_3, chosen[SUITES];
    if (choose_protocols(o->protocols, &v1_2, &v1_3, err) != 0 || choose_suites(o->ciphers, chosen, err) != 0)
        return ERR_INVALID;
    char list_1_2[SUITE_LIST_MAX_BYTES] = "", list_1_3[SUITE_LIST_MAX_BYTES] = "";
    for (size_t i = 0; i < SUITES; i++) {
        if (chosen[i] && v1_2 && suites[i].name_1_2)
            append_name(list_1_2, suites[i].name_1_2);
        if (chosen[i] && v1_3 && !suites[i].name_1_2)
            append_name(list_1_3, suites[i].name);
    }
    if (!*list_1_2 && !*list_1_3)
        return err_set(err, ERR_INVALID, "tls.protocols and tls.ciphers leave no cipher suite");
    if (!SSL_CTX_set_min_proto_version(ctx, *list_1_2 ? TLS1_2_VERSION : TLS1_3_VERSION) ||
        !SSL_CTX_set_max_proto_version(ctx, *list_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION) ||
        (*list_1_2 && !SSL_CTX_set_cipher_list(ctx, list_1_2)) || !SSL_CTX_set_ciphersuites(ctx, list_1_3) ||
        !SSL_CTX_set1_groups_list(ctx, TLS_GROUPS))
        return refuse(err, "OpenSSL", "it lacks a protocol or cipher that we need");
    return 0;
}

static void set_rules(SSL_CTX *ctx)
{
    if (SSL_CTX_get_security_level(ctx) < TLS_SECURITY_LEVEL)
        SSL_CTX_set_security_level(ctx, TLS_SECURITY_LEVEL);
    SSL_CTX_set_options(ctx, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_NO_TICKET |
                                 SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
    SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(ctx, 0);
    /* An idle connection holds no buffers, and we show the chain that is in the file. */
    SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_max_cert_list(ctx, TLS_CHAIN_MAX_BYTES);
    SSL_CTX_set_verify_depth(ctx, TLS_CHAIN_DEPTH_MAX);
    /* As in Java, every certificate in the file of authorities is trusted, also an intermediate one. */
    X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ctx), X509_V_FLAG_PARTIAL_CHAIN);
}

static int select_http2(SSL *ssl, const uint8_t **out, uint8_t *out_len, const uint8_t *offered, unsigned len,
                        void *arg)
{
    (void)ssl, (void)arg;
    for (struct rd names = rd_of(offered, len); rd_left(&names) > 0;) {
        struct str name = rd_str(&names, rd_u8(&names));
        if (str_is(name, "h2")) {
            *out = (const uint8_t *)name.p;
            *out_len = (uint8_t)name.len;
            return SSL_TLSEXT_ERR_OK;
        }
    }
    return SSL_TLSEXT_ERR_ALERT_FATAL;
}

/* ---- certificates and the key ---- */

static BIO *reader_of(const struct buf *text)
{
    BIO *in = BIO_new_mem_buf(text->data, (int)text->len);
    ENSURE(in);
    return in;
}

/* Without this function OpenSSL would ask for the password at the terminal. */
static int give_password(char *dst, int size, int writing, void *password)
{
    (void)writing;
    size_t len = password ? strlen(password) : 0;
    if (len == 0 || len > (size_t)size)
        return -1;
    memcpy(dst, password, len);
    return (int)len;
}

/* All certificates in `text`, at least one. NULL also when the last one is cut off: the file is half written. */
static STACK_OF(X509) * read_certificates(const struct buf *text)
{
    STACK_OF(X509) *all = sk_X509_new_null();
    ENSURE(all);
    BIO *in = reader_of(text);
    for (X509 *cert; (cert = PEM_read_bio_X509(in, NULL, give_password, NULL));)
        ENSURE(sk_X509_push(all, cert) > 0);
    BIO_free(in);
    if (sk_X509_num(all) == 0 || ERR_GET_REASON(ERR_peek_last_error()) != PEM_R_NO_START_LINE) {
        sk_X509_pop_free(all, X509_free);
        return NULL;
    }
    ERR_clear_error();
    return all;
}

static uint64_t seconds_of(const ASN1_TIME *when)
{
    struct tm tm;
    time_t seconds = ASN1_TIME_to_tm(when, &tm) ? timegm(&tm) : 0;
    return seconds > 0 ? (uint64_t)seconds : 0;
}

static int use_chain(SSL_CTX *ctx, const char *path, const struct buf *text, struct tls_dates *dates,
                     struct err *err)
{
    STACK_OF(X509) *chain = read_certificates(text);
    if (!chain)
        return refuse(err, path, "no whole certificate in PEM");
    int rc = 0;
    for (int i = 0; rc == 0 && i < sk_X509_num(chain); i++) {
        X509 *cert = sk_X509_value(chain, i);
        if (!(i == 0 ? SSL_CTX_use_certificate(ctx, cert) : SSL_CTX_add1_chain_cert(ctx, cert)))
            rc = refuse(err, path, "a certificate cannot be used");
        uint64_t from_s = seconds_of(X509_get0_notBefore(cert)),
                 until_s = seconds_of(X509_get0_notAfter(cert));
        if (from_s > dates->valid_from_s)
            dates->valid_from_s = from_s;
        if (until_s < dates->valid_until_s)
            dates->valid_until_s = until_s;
    }
    sk_X509_pop_free(chain, X509_free);
    return rc;
}

static int use_key(SSL_CTX *ctx, const struct tls_options *o, const struct buf *text, struct err *err)
{
    if (!o->self_signed)
        secret_held();
    BIO *in = reader_of(text);
    EVP_PKEY *key = PEM_read_bio_PrivateKey(in, NULL, give_password, (void *)o->key_password);
    BIO_free(in);
    if (!key && memmem(text->data, text->len, "ENCRYPTED", strlen("ENCRYPTED")))
        return err_set(err, ERR_INVALID, "%s: the key is encrypted, and keyPassword is %s", o->key_path,
                       o->key_password ? "not its password" : "not set");
    if (!key)
        return refuse(err, o->key_path, "no whole private key in PEM");
    bool fits =
        X509_check_private_key(SSL_CTX_get0_certificate(ctx), key) && SSL_CTX_use_PrivateKey(ctx, key);
    EVP_PKEY_free(key);
    return fits ? 0 : err_set(err, ERR_INVALID, "%s is not the key of %s", o->key_path, o->cert_path);
}

static int use_authorities(SSL_CTX *ctx, const char *path, const struct buf *text, struct tls_dates *dates,
                           struct err *err)
{
    STACK_OF(X509) *all = read_certificates(text);
    if (!all)
        return refuse(err, path, "no whole certificate in PEM");
    int rc = 0;
    for (int i = 0; rc == 0 && i < sk_X509_num(all); i++) {
        X509 *cert = sk_X509_value(all, i);
        if (!X509_STORE_add_cert(SSL_CTX_get_cert_store(ctx), cert))
            rc = refuse(err, path, "a certificate cannot be used");
        uint64_t until_s = seconds_of(X509_get0_notAfter(cert));
        if (until_s > dates->trust_until_s)
            dates->trust_until_s = until_s;
    }
    sk_X509_pop_free(all, X509_free);
    return rc;
}

static int verify_mode(const struct tls_options *o)
{
    if (!o->server)
        return o->any_certificate ? SSL_VERIFY_NONE : SSL_VERIFY_PEER;
    if (o->client_auth == TLS_CLIENT_AUTH_REQUIRE)
        return SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
    return o->client_auth == TLS_CLIENT_AUTH_OPTIONAL ? SSL_VERIFY_PEER : SSL_VERIFY_NONE;
}

static bool use_system_authorities(SSL_CTX *ctx)
{
    const char *bundle = tls_authorities_file();
    return bundle ? SSL_CTX_load_verify_file(ctx, bundle) : SSL_CTX_set_default_verify_file(ctx);
}

static int set_trust(SSL_CTX *ctx, const struct tls_options *o, const struct buf *text,
                     struct tls_dates *dates, struct err *err)
{
    SSL_CTX_set_verify(ctx, verify_mode(o), NULL);
    if (text)
        return use_authorities(ctx, o->trust_path, text, dates, err);
    /* The system's one file, not its directory: OpenSSL would search that in a handshake, on a loop. */
    if (!o->server && !o->any_certificate && !use_system_authorities(ctx))
        return refuse(err, "the system's authorities", "they cannot be read");
    return 0;
}

int tls_pem_context(const struct tls_options *o, const struct tls_pem *pem, SSL_CTX **out,
                    struct tls_dates *dates, struct err *err)
{
    *dates = (struct tls_dates){.valid_until_s = UINT64_MAX};
    ERR_clear_error();
    SSL_CTX *ctx = SSL_CTX_new(o->server ? TLS_server_method() : TLS_client_method());
    int rc = ctx ? set_protocols(ctx, o, err) : refuse(err, "OpenSSL", "it cannot be started");
    if (rc == 0)
        set_rules(ctx);
    if (rc == 0 && o->http2)
        SSL_CTX_set_alpn_select_cb(ctx, select_http2, NULL);
    if (rc == 0 && pem->cert)
        rc = use_chain(ctx, o->cert_path, pem->cert, dates, err);
    if (rc == 0 && pem->cert)
        rc = use_key(ctx, o, pem->key, err);
    if (rc == 0)
        rc = set_trust(ctx, o, pem->trust, dates, err);
    ERR_clear_error();
    if (rc == 0)
        *out = ctx;
    else
        SSL_CTX_free(ctx);
    return rc;
}
