/*
 * tls.c - the life of a `struct tls`: reading its files, reading them again, counting.
 *
 * A change is found by a hash of what the files hold, not by their dates: Kubernetes replaces a secret by giving a
 * symbolic link another target, and `cp -p` keeps the date.
 */
#include "common/tls/tls.h"

#include <openssl/evp.h>
#include <openssl/sha.h>
#include <pthread.h>
#include <string.h>
#include <sys/queue.h>

#include "common/base/buf.h"
#include "common/base/clock.h"
#include "common/base/cut.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/runtime/metrics.h"
#include "common/runtime/reloader.h"
#include "common/text/secret.h"
#include "common/text/user_file.h"
#include "common/tls/tls_pem.h"
#include "common/tls/tls_self_signed.h"

#define TLS_FILE_MAX_BYTES (1024u * 1024) /* Debian's file of all public authorities has 220 KiB */
#define TLS_TEXTS          8

struct tls {
    atomic_uint refs;
    struct tls_options options;
    char *texts[TLS_TEXTS]; /* what `options` points to */
    metric_t events[TLS_EVENTS];
    metric_t stale; /* 1: the files hold something that we refused */
    LIST_ENTRY(tls) link;
    struct reloader *reloader; /* or NULL */

    pthread_mutex_t lock; /* for the next two; never held while a file is read */
    SSL_CTX *ctx;
    struct tls_dates dates;

    pthread_mutex_t reload_lock;        /* one tls_reload at a time; for the next two */
    uint8_t hash[SHA256_DIGEST_LENGTH]; /* of the files in use */
    struct err complaint;               /* what was logged last, so that it is logged once */
};

static LIST_HEAD(, tls) all = LIST_HEAD_INITIALIZER(all);
static pthread_mutex_t all_lock = PTHREAD_MUTEX_INITIALIZER;

/* ---- the files ---- */

static int read_file(const char *path, struct buf **out, struct err *err)
{
    struct err cause;
    struct str text;
    if (!path)
        return 0;
    int rc = user_file_read(path, TLS_FILE_MAX_BYTES, &text, &cause);
    if (rc == ERR_MALFORMED)
        return err_set(err, ERR_INVALID, "%s: PEM is wanted, but %s", path, cause.text);
    if (rc != 0)
        return err_set(err, rc, "%s: %s", path, cause.text);
    /* OpenSSL does not see a certificate that is indented, as one copied out of YAML is. */
    *out = buf_new(text.len + 1);
    for (struct str left = text; left.len > 0;) {
        struct str line = user_trim(str_cut(&left, '\n'));
        memcpy((*out)->data + (*out)->len, line.p, line.len);
        (*out)->len += (uint32_t)line.len;
        (*out)->data[(*out)->len++] = '\n';
    }
    user_file_free(text);
    return 0;
}

static int read_files(const struct tls_options *o, struct tls_pem *pem, struct err *err)
{
    int rc = o->self_signed ? tls_self_signed(&pem->cert, &pem->key, err)
                            : read_file(o->cert_path, &pem->cert, err);
    if (rc == 0)
        rc = read_file(o->key_path, &pem->key, err);
    return rc == 0 ? read_file(o->trust_path, &pem->trust, err) : rc;
}

static void release_files(struct tls_pem *pem)
{
    buf_unref(pem->cert);
    secret_free_buf(pem->key);
    buf_unref(pem->trust);
}

static void hash_files(const struct tls_pem *pem, uint8_t hash[SHA256_DIGEST_LENGTH])
{
    const struct buf *files[] = {pem->cert, pem->key, pem->trust};
    uint8_t each[3][SHA256_DIGEST_LENGTH] = {0};
    for (size_t i = 0; i < 3; i++)
        if (files[i])
            ENSURE(SHA256(files[i]->data, files[i]->len, each[i]));
    ENSURE(SHA256((const uint8_t *)each, sizeof each, hash));
}

/* NULL when our certificates are valid now. */
static const char *flaw_of(const struct tls_dates *dates)
{
    uint64_t now_s = clock_wall_ms() / 1000;
    if (now_s > dates->valid_until_s)
        return "a certificate has expired";
    return now_s < dates->valid_from_s ? "a certificate is not yet valid" : NULL;
}

/* A certificate outside its dates never replaces another. At the start there is no other, and clients that do not
 * verify can still be served: then it is a warning. */
static int use_files(struct tls *tls, const struct tls_pem *pem, struct err *err)
{
    SSL_CTX *ctx, *old = tls->ctx;
    struct tls_dates dates;
    int rc = tls_pem_context(&tls->options, pem, &ctx, &dates, err);
    if (rc != 0)
        return rc;
    const char *flaw = flaw_of(&dates);
    if (flaw && old) {
        SSL_CTX_free(ctx);
        return err_set(err, ERR_INVALID, "%s: %s", tls->options.cert_path, flaw);
    }
    if (flaw)
        LOG_WARN("peers will refuse our certificate", "file=%s cause=\"%s\"", tls->options.cert_path, flaw);
    pthread_mutex_lock(&tls->lock);
    tls->ctx = ctx;
    tls->dates = dates;
    pthread_mutex_unlock(&tls->lock);
    SSL_CTX_free(old);
    return 0;
}

/* ERR_EXISTS: the files hold what is in use. */
static int load(struct tls *tls, struct err *err)
{
    struct tls_pem pem = {0};
    uint8_t hash[SHA256_DIGEST_LENGTH];
    int rc = read_files(&tls->options, &pem, err);
    if (rc == 0) {
        hash_files(&pem, hash);
        rc = memcmp(hash, tls->hash, sizeof hash) == 0 ? ERR_EXISTS : use_files(tls, &pem, err);
    }
    if (rc == 0)
        memcpy(tls->hash, hash, sizeof hash);
    release_files(&pem);
    return rc;
}

bool tls_reload(struct tls *tls)
{
    pthread_mutex_lock(&tls->reload_lock);
    struct err err = {0};
    int rc = load(tls, &err);
    bool refused = rc != 0 && rc != ERR_EXISTS;
    metric_set(&tls->stale, refused);
    if (rc == 0) {
        tls_count(tls, TLS_RELOADED);
        LOG_INFO("TLS files read again", "use=%s", tls->options.use);
    } else if (refused && strcmp(err.text, tls->complaint.text) != 0) {
        tls_count(tls, TLS_RELOAD_FAILED);
        LOG_WARN("TLS files refused, the old ones stay in use", "use=%s cause=\"%s\"", tls->options.use,
                 err.text);
    }
    tls->complaint = err;
    pthread_mutex_unlock(&tls->reload_lock);
    return rc == 0;
}

static void reload(void *tls)
{
    (void)tls_reload(tls);
}

/* ---- life ---- */

static void copy_options(struct tls *tls, const struct tls_options *from)
{
    struct tls_options *o = &tls->options;
    *o = *from;
    if (!o->use)
        o->use = o->server ? "server" : "client";
    const char **texts[TLS_TEXTS] = {&o->use,        &o->cert_path, &o->key_path, &o->key_password,
                                     &o->trust_path, &o->protocols, &o->ciphers,  &o->server_name};
    for (size_t i = 0; i < TLS_TEXTS; i++) {
        const char *text = *texts[i];
        *texts[i] = tls->texts[i] = text && *text ? mem_copy(text, strlen(text)) : NULL;
    }
}

static int check_options(const struct tls_options *o, struct err *err)
{
    if (o->server && !o->cert_path && !o->self_signed)
        return err_set(err, ERR_INVALID, "TLS (%s) needs a certificate: certPath is not set", o->use);
    if (!o->cert_path != !o->key_path)
        return err_set(err, ERR_INVALID, "TLS (%s) needs a certificate and its key: %s is not set", o->use,
                       o->cert_path ? "keyPath" : "certPath");
    if (o->server && o->client_auth != TLS_CLIENT_AUTH_NONE && !o->trust_path)
        return err_set(err, ERR_INVALID,
                       "TLS (%s) asks clients for certificates, but trustCertPath is not set", o->use);
    return 0;
}

static void destroy(struct tls *tls)
{
    reloader_free(tls->reloader);
    SSL_CTX_free(tls->ctx);
    for (size_t i = 0; i < TLS_TEXTS; i++)
        secret_free(tls->texts[i]);
    pthread_mutex_destroy(&tls->lock);
    pthread_mutex_destroy(&tls->reload_lock);
    free(tls);
}

int tls_new(const struct tls_options *options, struct tls **out, struct err *err)
{
    *out = NULL;
    /* OpenSSL would free its tables in exit(), while other threads may still be in a handshake. */
    if (!OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, NULL))
        return err_set(err, ERR_IO, "OpenSSL cannot be started");
    struct tls *tls = mem_new(1, sizeof *tls);
    tls->refs = 1;
    copy_options(tls, options);
    pthread_mutex_init(&tls->lock, NULL);
    pthread_mutex_init(&tls->reload_lock, NULL);
    int rc = check_options(&tls->options, err);
    if (rc == 0)
        rc = load(tls, err);
    if (rc == 0 && options->reload_ms > 0 && (tls->options.cert_path || tls->options.trust_path))
        rc = reloader_start("tls-files", options->reload_ms, reload, tls, &tls->reloader, err);
    if (rc != 0) {
        destroy(tls);
        return rc;
    }
    pthread_mutex_lock(&all_lock);
    LIST_INSERT_HEAD(&all, tls, link);
    pthread_mutex_unlock(&all_lock);
    *out = tls;
    return 0;
}

struct tls *tls_ref(struct tls *tls)
{
    if (tls)
        atomic_fetch_add(&tls->refs, 1);
    return tls;
}

void tls_unref(struct tls *tls)
{
    if (!tls || atomic_fetch_sub(&tls->refs, 1) > 1)
        return;
    pthread_mutex_lock(&all_lock);
    LIST_REMOVE(tls, link);
    pthread_mutex_unlock(&all_lock);
    destroy(tls);
}

const struct tls_options *tls_options_of(const struct tls *tls)
{
    return &tls->options;
}

SSL_CTX *tls_context(struct tls *tls)
{
    pthread_mutex_lock(&tls->lock);
    SSL_CTX *ctx = tls->ctx;
    ENSURE(SSL_CTX_up_ref(ctx));
    pthread_mutex_unlock(&tls->lock);
    return ctx;
}

bool tls_names_have(const char *names, const char *name)
{
    while (*names) {
        size_t len = strcspn(names, " ");
        if (str_is((struct str){names, len}, name))
            return true;
        names += len + (names[len] == ' ');
    }
    return false;
}

/* ---- metrics ---- */

void tls_count(struct tls *tls, enum tls_event event)
{
    metric_add(&tls->events[event], 1);
}

uint64_t tls_counted(struct tls *tls, enum tls_event event)
{
    return metric_get(&tls->events[event]);
}

enum { GAUGE_STALE = TLS_EVENTS, GAUGE_EXPIRY, GAUGE_TRUST_EXPIRY, FAMILIES };

static const struct {
    const char *name, *help;
} families[FAMILIES] = {
    [TLS_HANDSHAKE_DONE] = {"ledgermq_tls_handshakes_total", "TLS handshakes that succeeded"},
    [TLS_HANDSHAKE_FAILED] = {"ledgermq_tls_handshakes_failed_total", "TLS handshakes that began and failed"},
    [TLS_PLAIN_SERVED] = {"ledgermq_tls_plain_served_total",
                          "plain connections that a permissive port took; enforcing would refuse them"},
    [TLS_PLAIN_REFUSED] = {"ledgermq_tls_plain_refused_total",
                           "plain connections that an enforcing port refused"},
    [TLS_RELOADED] = {"ledgermq_tls_reloads_total", "times that changed files of TLS were put to use"},
    [TLS_RELOAD_FAILED] = {"ledgermq_tls_reloads_failed_total",
                           "times that changed files of TLS were refused"},
    [GAUGE_STALE] = {"ledgermq_tls_files_refused",
                     "1 while the files of TLS are bad and older ones are in use"},
    [GAUGE_EXPIRY] = {"ledgermq_tls_certificate_expiry_timestamp_seconds",
                      "when the first certificate of our own chain expires"},
    [GAUGE_TRUST_EXPIRY] = {"ledgermq_tls_authority_expiry_timestamp_seconds",
                            "when the last authority in trustCertPath expires"},
};

/* False: this side has no such value. */
static bool value_of(struct tls *tls, int family, uint64_t *out)
{
    if (family <= GAUGE_STALE) {
        *out = metric_get(family == GAUGE_STALE ? &tls->stale : &tls->events[family]);
        return true;
    }
    pthread_mutex_lock(&tls->lock);
    *out = family == GAUGE_EXPIRY ? tls->dates.valid_until_s : tls->dates.trust_until_s;
    pthread_mutex_unlock(&tls->lock);
    return family == GAUGE_EXPIRY ? tls->options.cert_path : tls->options.trust_path;
}

void tls_metrics(struct bld *out, const char *labels)
{
    pthread_mutex_lock(&all_lock);
    for (int family = 0; family < FAMILIES && !LIST_EMPTY(&all); family++) {
        metrics_family(out, families[family].name, families[family].help,
                       family < TLS_EVENTS ? METRIC_COUNTER : METRIC_GAUGE);
        for (struct tls *tls = LIST_FIRST(&all); tls; tls = LIST_NEXT(tls, link)) {
            char use[64];
            snprintf(use, sizeof use, "use=\"%s\"", tls->options.use);
            uint64_t value;
            if (value_of(tls, family, &value))
                metrics_value(out, families[family].name, labels, use, value);
        }
    }
    pthread_mutex_unlock(&all_lock);
}

struct tls_health tls_health(void)
{
    struct tls_health health = {.expires_s = UINT64_MAX};
    pthread_mutex_lock(&all_lock);
    for (struct tls *tls = LIST_FIRST(&all); tls; tls = LIST_NEXT(tls, link)) {
        health.files_are_refused |= metric_get(&tls->stale) != 0;
        uint64_t end_s;
        for (int family = GAUGE_EXPIRY; family <= GAUGE_TRUST_EXPIRY; family++)
            if (value_of(tls, family, &end_s) && end_s < health.expires_s)
                health.expires_s = end_s;
    }
    pthread_mutex_unlock(&all_lock);
    return health;
}
