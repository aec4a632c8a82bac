/* tls_stream.c - see tls_stream.h. */
#include "common/tls/tls_stream.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>

#include "common/base/mem.h"

#define TLS_RECORD_BYTES    SSL3_RT_MAX_PLAIN_LENGTH
#define TLS_RECORD_VECTORS  32
#define TLS_NAMES_MAX_BYTES 8192u
/* Messages of the handshake protocol in one read, after the handshake. A change of keys is 27 bytes for the peer and
 * work for us, so thousands at once would stall the loop. */
#define TLS_LATE_MESSAGES_MAX 32u

struct tls_stream {
    SSL *ssl;
    struct outq *wire;
    struct str in; /* from the wire, not yet taken by OpenSSL; in the caller's memory or in `kept` */
    char *kept;    /* our copy of the input that a call left over; NULL: there is none */
    size_t kept_bytes;
    uint32_t late_messages;
    uint64_t key_bytes; /* sent with the present key */
    int end;            /* 0, ERR_CLOSED or ERR_IO */
    const char *cause;
    bool established; /* the handshake has succeeded */
};

/* ---- the wire, as OpenSSL sees it ---- */

static void drop_input(struct tls_stream *s)
{
    free(s->kept);
    s->kept = NULL;
    s->kept_bytes = 0;
    s->in = (struct str){NULL, 0};
}

/* Copy the input that OpenSSL has not taken, because the caller will read another connection into the same memory.
 * Mostly nothing is left, and nothing is allocated. */
static void keep_input(struct tls_stream *s)
{
    if (s->in.len == 0 || s->kept)
        return;
    s->in.p = s->kept = mem_copy(s->in.p, s->in.len);
    s->kept_bytes = s->in.len;
}

static int wire_read(BIO *bio, char *dst, size_t size, size_t *n)
{
    struct tls_stream *s = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (s->in.len == 0) {
        BIO_set_retry_read(bio);
        return 0;
    }
    *n = s->in.len < size ? s->in.len : size;
    memcpy(dst, s->in.p, *n);
    s->in = (struct str){s->in.p + *n, s->in.len - *n};
    if (s->in.len == 0)
        drop_input(s);
    return 1;
}

static int wire_write(BIO *bio, const char *data, size_t len, size_t *n)
{
    struct tls_stream *s = BIO_get_data(bio);
    outq_copy(s->wire, data, len);
    *n = len;
    return 1;
}

static long wire_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio, (void)number, (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

static BIO_METHOD *wire_method;

static void make_wire_method(void)
{
    wire_method = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "ledgermq");
    ENSURE(wire_method);
    BIO_meth_set_read_ex(wire_method, wire_read);
    BIO_meth_set_write_ex(wire_method, wire_write);
    BIO_meth_set_ctrl(wire_method, wire_control);
}

void tls_stream_feed(struct tls_stream *s, const uint8_t *bytes, size_t n)
{
    ENSURE(s->in.len == 0 && n <= TLS_STREAM_IN_BYTES);
    if (s->end == 0)
        s->in = (struct str){(const char *)bytes, n};
    s->late_messages = 0;
}

bool tls_stream_has_input(const struct tls_stream *s)
{
    return s->in.len > 0 || s->end != 0 || SSL_pending(s->ssl) > 0;
}

size_t tls_stream_held_bytes(const struct tls_stream *s)
{
    return s->kept_bytes + (SSL_has_pending(s->ssl) ? TLS_RECORD_BYTES : 0);
}

/* ---- failures ---- */

/* What others left on this thread would count as our failure. Looking costs far less than clearing. */
static void forget_errors(void)
{
    if (ERR_peek_error() != 0)
        ERR_clear_error();
}

static int fail(struct tls_stream *s, const char *cause)
{
    drop_input(s);
    s->cause = cause;
    return s->end = ERR_IO;
}

/* OpenSSL's words, but for those that an operator could not act on. */
static const char *words_for(const struct tls_stream *s, unsigned long error)
{
    switch (ERR_GET_LIB(error) == ERR_LIB_SSL ? ERR_GET_REASON(error) : 0) {
    case SSL_R_CERTIFICATE_VERIFY_FAILED:
        return X509_verify_cert_error_string(SSL_get_verify_result(s->ssl));
    case SSL_R_BAD_RECORD_TYPE:
    case SSL_R_WRONG_VERSION_NUMBER:
        return s->established ? "bytes that are no TLS record" : "the peer does not speak TLS";
    case SSL_R_UNSUPPORTED_PROTOCOL:
    case SSL_R_VERSION_TOO_LOW:
    case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION:
        return "no version of TLS in common";
    case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE:
        return "the peer has shown no certificate";
    case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED:
        return "the peer demands a certificate";
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA:
        return "the peer does not trust the authority of our certificate";
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
        return "the peer says that our certificate has expired";
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
        return "the peer does not accept our certificate";
    default:
        return ERR_reason_error_string(error) ? ERR_reason_error_string(error) : "TLS has failed";
    }
}

/* The last one that says what went wrong. From 3.2 on, OpenSSL follows it with one that only says where. */
static unsigned long take_errors(void)
{
    unsigned long last = 0;
    for (unsigned long error; (error = ERR_get_error()) != 0;) {
#ifdef SSL_R_RECORD_LAYER_FAILURE
        if (last != 0 && ERR_GET_LIB(error) == ERR_LIB_SSL &&
            ERR_GET_REASON(error) == SSL_R_RECORD_LAYER_FAILURE)
            continue;
#endif
        last = error;
    }
    return last;
}

/* What became of a call that returned `result` and did not succeed. */
static int outcome(struct tls_stream *s, int result)
{
    int kind = SSL_get_error(s->ssl, result);
    if (s->end != 0)
        return s->end;
    if (kind == SSL_ERROR_WANT_READ)
        return ERR_AGAIN;
    if (kind == SSL_ERROR_ZERO_RETURN)
        return s->end = ERR_CLOSED;
    return fail(s, words_for(s, take_errors()));
}

static void on_late_message(int sent, int version, int type, const void *data, size_t len, SSL *ssl,
                            void *arg)
{
    (void)version, (void)data, (void)len, (void)ssl;
    struct tls_stream *s = arg;
    if (!sent && type == SSL3_RT_HANDSHAKE && ++s->late_messages > TLS_LATE_MESSAGES_MAX)
        (void)fail(s, "too many handshake messages after the handshake");
}

/* ---- life and handshake ---- */

static bool expect_host(SSL *ssl, const char *host, bool verify)
{
    uint8_t ip[sizeof(struct in6_addr)];
    X509_VERIFY_PARAM *param = SSL_get0_param(ssl);
    if (inet_pton(AF_INET, host, ip) == 1 || inet_pton(AF_INET6, host, ip) == 1)
        return !verify || X509_VERIFY_PARAM_set1_ip_asc(param, host);
    X509_VERIFY_PARAM_set_hostflags(param, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS |
                                               X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
    /* To OpenSSL an empty name means "any", and one that begins with a dot "any below". */
    return *host != '\0' && *host != '.' && SSL_set_tlsext_host_name(ssl, host) &&
           (!verify || X509_VERIFY_PARAM_set1_host(param, host, 0));
}

struct tls_stream *tls_stream_new(struct tls *tls, const char *host, struct outq *wire)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_wire_method);
    const struct tls_options *options = tls_options_of(tls);
    ENSURE(options->server == !host);
    struct tls_stream *s = mem_new(1, sizeof *s);
    s->wire = wire;
    SSL_CTX *ctx = tls_context(tls);
    s->ssl = SSL_new(ctx);
    SSL_CTX_free(ctx);
    BIO *bio = BIO_new(wire_method);
    if (!s->ssl || !bio)
        fatal("out of memory: a TLS connection");
    BIO_set_data(bio, s);
    BIO_set_init(bio, 1);
    SSL_set_bio(s->ssl, bio, bio);
    if (!host) {
        SSL_set_accept_state(s->ssl);
        return s;
    }
    SSL_set_connect_state(s->ssl);
    if (!expect_host(s->ssl, options->server_name ? options->server_name : host, !options->any_name))
        (void)fail(s, "no certificate can have this host name");
    return s;
}

void tls_stream_free(struct tls_stream *s)
{
    if (!s)
        return;
    SSL_free(s->ssl);
    free(s->kept);
    free(s);
}

int tls_stream_shake(struct tls_stream *s)
{
    if (s->end != 0)
        return ERR_IO;
    forget_errors();
    int result = SSL_do_handshake(s->ssl);
    keep_input(s);
    if (result != 1) {
        int rc = outcome(s, result);
        return rc == ERR_CLOSED ? fail(s, "the peer gave up in the TLS handshake") : rc;
    }
    s->established = true;
    SSL_set_msg_callback(s->ssl, on_late_message);
    SSL_set_msg_callback_arg(s->ssl, s);
    return 0;
}

/* A name with a blank or a NUL in it is left out: it could be read as another name, or as two. */
static void append_name(struct bld *w, const char *kind, struct str name)
{
    for (size_t i = 0; i < name.len; i++)
        if (name.p[i] <= ' ' || name.p[i] > '~')
            return;
    bld_fmt(w, "%s%s:%.*s", w->b ? " " : "", kind, (int)name.len, name.p);
}

static void append_general_name(struct bld *w, const GENERAL_NAME *name)
{
    int type;
    const ASN1_STRING *value = GENERAL_NAME_get0_value(name, &type);
    if (type != GEN_DNS && type != GEN_URI && type != GEN_IPADD)
        return;
    struct str bytes = {(const char *)ASN1_STRING_get0_data(value), (size_t)ASN1_STRING_length(value)};
    char ip[INET6_ADDRSTRLEN];
    if (type != GEN_IPADD)
        append_name(w, type == GEN_DNS ? "DNS" : "URI", bytes);
    else if (bytes.len == sizeof(struct in_addr) || bytes.len == sizeof(struct in6_addr))
        append_name(w, "IP",
                    str_of(inet_ntop(bytes.len == sizeof(struct in_addr) ? AF_INET : AF_INET6, bytes.p, ip,
                                     sizeof ip)));
}

char *tls_stream_peer_names(const struct tls_stream *s)
{
    const X509 *cert = SSL_get0_peer_certificate(s->ssl);
    if (!cert || !(SSL_get_verify_mode(s->ssl) & SSL_VERIFY_PEER) ||
        SSL_get_verify_result(s->ssl) != X509_V_OK)
        return NULL;
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    struct bld w = bld_of(TLS_NAMES_MAX_BYTES);
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        append_general_name(&w, sk_GENERAL_NAME_value(names, i));
    GENERAL_NAMES_free(names);
    char *text = w.b && !w.full ? mem_copy(w.b->data, w.b->len) : NULL;
    bld_drop(&w);
    return text;
}

/* ---- data ---- */

int tls_stream_read(struct tls_stream *s, uint8_t *dst, size_t room, size_t *n)
{
    *n = 0;
    forget_errors();
    while (*n < room && s->end == 0 && tls_stream_has_input(s)) {
        size_t got;
        if (SSL_read_ex(s->ssl, dst + *n, room - *n, &got))
            *n += got;
        else
            (void)outcome(s, 0);
    }
    keep_input(s);
    if (*n > 0)
        return 0;
    return s->end != 0 ? s->end : ERR_AGAIN;
}

/* The bytes of the next record: where they are if they lie together, else gathered in `spare`. */
static struct iovec next_record(const struct outq *plain, uint8_t spare[TLS_RECORD_BYTES])
{
    struct iovec parts[TLS_RECORD_VECTORS];
    size_t sum, len = 0;
    int count = outq_vectors(plain, parts, TLS_RECORD_VECTORS, &sum);
    if (parts[0].iov_len >= TLS_RECORD_BYTES)
        return (struct iovec){parts[0].iov_base, TLS_RECORD_BYTES};
    if (count == 1)
        return parts[0];
    for (int i = 0; i < count && len < TLS_RECORD_BYTES; i++) {
        size_t n = parts[i].iov_len < TLS_RECORD_BYTES - len ? parts[i].iov_len : TLS_RECORD_BYTES - len;
        memcpy(spare + len, parts[i].iov_base, n);
        len += n;
    }
    return (struct iovec){spare, len};
}

static void count_for_key(struct tls_stream *s, size_t len)
{
    s->key_bytes += len;
    if (s->key_bytes >= TLS_STREAM_KEY_BYTES && SSL_version(s->ssl) == TLS1_3_VERSION &&
        SSL_key_update(s->ssl, SSL_KEY_UPDATE_NOT_REQUESTED))
        s->key_bytes = 0;
}

int tls_stream_write(struct tls_stream *s, struct outq *plain, size_t max_bytes)
{
    uint8_t spare[TLS_RECORD_BYTES];
    while (s->end != ERR_IO && plain->bytes > 0 && s->wire->bytes < max_bytes) {
        forget_errors();
        struct iovec record = next_record(plain, spare);
        count_for_key(s, record.iov_len);
        size_t n;
        if (SSL_write_ex(s->ssl, record.iov_base, record.iov_len, &n))
            outq_written(plain, n);
        else if (outcome(s, 0) != ERR_IO) /* the peer has stopped in the middle of a handshake message */
            return fail(s, "TLS cannot write any more");
    }
    return s->end == ERR_IO ? ERR_IO : 0;
}

void tls_stream_goodbye(struct tls_stream *s)
{
    if (s->end == ERR_IO || !SSL_is_init_finished(s->ssl) || (SSL_get_shutdown(s->ssl) & SSL_SENT_SHUTDOWN))
        return;
    (void)SSL_shutdown(s->ssl);
    ERR_clear_error();
}

const char *tls_stream_cause(const struct tls_stream *s)
{
    return s->cause;
}
