/*
 * bare_tls.h - the least that a client must do to finish a TLS 1.3 handshake (RFC 8446), for storm.c alone.
 *
 * THIS PROTECTS NOTHING. All clients use one X25519 key, and none looks at the server's certificate, its signature or
 * its Finished message. The server cannot know that, and does all of its work for each: a new key, the key exchange, a
 * signature. OpenSSL 3.0 as a client costs more than the server does, mostly to parse the certificate, and on one
 * machine the storm would measure that.
 *
 * Each function wants whole records. On the loopback device, a short write arrives in one piece.
 */
#ifndef BENCH_BARE_TLS_H
#define BENCH_BARE_TLS_H

#include <openssl/evp.h>
#include <openssl/params.h>
#include <string.h>

#include "common/base/buf.h"
#include "common/base/ensure.h"

enum { HASH_BYTES = 32, SHARE_BYTES = 32, KEY_BYTES = 16, IV_BYTES = 12, TAG_BYTES = 16, HEAD_BYTES = 5 };
enum { RECORD_CIPHER_CHANGE = 20, RECORD_HANDSHAKE = 22, RECORD_DATA = 23, MESSAGE_FINISHED = 20 };

#define ZEROS_8  "\0\0\0\0\0\0\0\0"
#define ZEROS_32 ZEROS_8 ZEROS_8 ZEROS_8 ZEROS_8
#define HELLO                                                                                  \
    "\x16\x03\x01\x00\x70"                     /* a record */                                  \
    "\x01\x00\x00\x6c\x03\x03" ZEROS_32 "\x00" /* ClientHello, its random bytes, no session */ \
    "\x00\x02\x13\x01\x01\x00\x00\x41"         /* AES-128-GCM, no compression; extensions: */  \
    "\x00\x2b\x00\x03\x02\x03\x04"             /* TLS 1.3 */                                   \
    "\x00\x0a\x00\x04\x00\x02\x00\x1d"         /* X25519 */                                    \
    "\x00\x0d\x00\x04\x00\x02\x04\x03"         /* ECDSA on P-256 */                            \
    "\x00\x33\x00\x26\x00\x24\x00\x1d\x00\x20" /* our key share, which follows */

/* Of one direction. */
struct bare_keys {
    uint8_t secret[HASH_BYTES], key[HASH_BYTES], iv[HASH_BYTES];
    uint32_t records; /* so far */
};

struct bare_tls {
    struct bare_keys in, out;
};

static struct {
    uint8_t hello[sizeof HELLO - 1 + SHARE_BYTES];
    EVP_PKEY *peer;
    EVP_PKEY_CTX *exchange;
    EVP_MD_CTX *transcript, *copy;
    EVP_MAC_CTX *hmac;
    EVP_CIPHER_CTX *cipher;
    uint8_t empty_hash[HASH_BYTES];
} bare;

static void bare_start(void)
{
    EVP_PKEY *own = EVP_PKEY_Q_keygen(NULL, NULL, "X25519");
    size_t len = SHARE_BYTES;
    memcpy(bare.hello, HELLO, sizeof HELLO - 1);
    ENSURE(own && EVP_PKEY_get_raw_public_key(own, bare.hello + sizeof HELLO - 1, &len));
    bare.peer = EVP_PKEY_dup(own);
    bare.exchange = EVP_PKEY_CTX_new(own, NULL);
    bare.transcript = EVP_MD_CTX_new();
    bare.copy = EVP_MD_CTX_new();
    bare.hmac = EVP_MAC_CTX_new(EVP_MAC_fetch(NULL, "HMAC", NULL));
    bare.cipher = EVP_CIPHER_CTX_new();
    char digest[] = "SHA256";
    OSSL_PARAM params[] = {OSSL_PARAM_construct_utf8_string("digest", digest, 0), OSSL_PARAM_END};
    ENSURE(EVP_PKEY_derive_init(bare.exchange) == 1 && EVP_MAC_CTX_set_params(bare.hmac, params) &&
           EVP_CipherInit(bare.cipher, EVP_aes_128_gcm(), NULL, NULL, 1) &&
           EVP_DigestInit(bare.transcript, EVP_MD_fetch(NULL, digest, NULL)) &&
           EVP_DigestFinal_ex(bare.transcript, bare.empty_hash, NULL));
}

/* ---- keys (RFC 8446, 7.1) ---- */

static void hmac(const uint8_t *key, const void *data, size_t len, uint8_t *out)
{
    ENSURE(EVP_MAC_init(bare.hmac, key, HASH_BYTES, NULL) && EVP_MAC_update(bare.hmac, data, len) &&
           EVP_MAC_final(bare.hmac, out, &len, HASH_BYTES));
}

/* HKDF-Expand-Label. It writes HASH_BYTES, of which the first `len` count. `hash` may be NULL. */
static void expand(const uint8_t *secret, const char *label, const uint8_t *hash, uint16_t len, uint8_t *out)
{
    uint8_t info[64];
    struct wr w = wr_of(info, sizeof info);
    wr_be16(&w, len);
    wr_u8(&w, (uint8_t)strlen(label));
    wr_bytes(&w, label, strlen(label));
    wr_u8(&w, hash ? HASH_BYTES : 0);
    if (hash)
        wr_bytes(&w, hash, HASH_BYTES);
    wr_u8(&w, 1);
    hmac(secret, info, (size_t)(w.p - info), out);
}

/* From the early secret to that of the handshake, and from that to the master secret. */
static void next_secret(uint8_t *secret, const void *input)
{
    uint8_t salt[HASH_BYTES];
    expand(secret, "tls13 derived", bare.empty_hash, HASH_BYTES, salt);
    hmac(salt, input, HASH_BYTES, secret);
}

static void hash_transcript(uint8_t *hash)
{
    ENSURE(EVP_MD_CTX_copy_ex(bare.copy, bare.transcript) && EVP_DigestFinal_ex(bare.copy, hash, NULL));
}

static void make_keys(struct bare_keys *k, const uint8_t *secret, const char *label)
{
    uint8_t hash[HASH_BYTES];
    hash_transcript(hash);
    expand(secret, label, hash, HASH_BYTES, k->secret);
    expand(k->secret, "tls13 key", NULL, KEY_BYTES, k->key);
    expand(k->secret, "tls13 iv", NULL, IV_BYTES, k->iv);
    k->records = 0;
}

/* ---- records (RFC 8446, 5.2) ---- */

/* In place: the `len` bytes behind the head of `record`. The tag stands behind them. */
static void crypt_record(struct bare_keys *k, uint8_t *record, int len, bool seals)
{
    uint8_t iv[IV_BYTES], *text = record + HEAD_BYTES, *tag = text + len;
    int n;
    memcpy(iv, k->iv, sizeof iv);
    put_be32(iv + IV_BYTES - 4, get_be32(iv + IV_BYTES - 4) ^ k->records++);
    ENSURE(EVP_CipherInit_ex(bare.cipher, NULL, NULL, k->key, iv, seals) &&
           EVP_CipherUpdate(bare.cipher, NULL, &n, record, HEAD_BYTES) &&
           EVP_CipherUpdate(bare.cipher, text, &n, text, len) &&
           (seals || EVP_CIPHER_CTX_ctrl(bare.cipher, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, tag)) &&
           EVP_CipherFinal_ex(bare.cipher, tag, &n) &&
           (!seals || EVP_CIPHER_CTX_ctrl(bare.cipher, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, tag)));
}

static void bare_seal(struct bare_tls *t, uint8_t type, const void *data, size_t len, struct wr *w)
{
    uint8_t *record = w->p;
    wr_bytes(w, "\x17\x03\x03", 3);
    wr_be16(w, (uint16_t)(len + 1 + TAG_BYTES));
    wr_bytes(w, data, len);
    wr_u8(w, type);
    wr_bytes(w, ZEROS_32, TAG_BYTES);
    ENSURE(!w->full);
    crypt_record(&t->out, record, (int)len + 1, true);
}

/* What the record at *at holds, decrypted in place if need be; *at moves behind it. */
static struct str bare_open(struct bare_tls *t, uint8_t **at, const uint8_t *end, uint8_t *type)
{
    uint8_t *record = *at;
    ENSURE(end - record >= HEAD_BYTES);
    int len = record[3] << 8 | record[4];
    ENSURE(end - record >= HEAD_BYTES + len);
    *at += HEAD_BYTES + len;
    *type = record[0];
    if (*type == RECORD_DATA) {
        ENSURE(len > TAG_BYTES);
        crypt_record(&t->in, record, len - TAG_BYTES, false);
        len -= TAG_BYTES + 1;
        *type = record[HEAD_BYTES + len];
    }
    return (struct str){(const char *)record + HEAD_BYTES, (size_t)len};
}

/* ---- the handshake ---- */

/* Takes all that the server has answered to bare.hello, and writes our Finished. */
static void bare_finish(struct bare_tls *t, uint8_t *at, const uint8_t *end, struct wr *w)
{
    uint8_t type, shared[SHARE_BYTES], secret[HASH_BYTES], hash[HASH_BYTES], key[HASH_BYTES];
    size_t len = sizeof shared;
    struct str message = bare_open(t, &at, end, &type);
    /* OpenSSL puts its key share last into the ServerHello. */
    ENSURE(type == RECORD_HANDSHAKE && message.len > SHARE_BYTES &&
           EVP_PKEY_set1_encoded_public_key(bare.peer, at - SHARE_BYTES, SHARE_BYTES) == 1 &&
           EVP_PKEY_derive_set_peer_ex(bare.exchange, bare.peer, 0) == 1 &&
           EVP_PKEY_derive(bare.exchange, shared, &len) == 1);
    ENSURE(EVP_DigestInit_ex(bare.transcript, NULL, NULL) &&
           EVP_DigestUpdate(bare.transcript, bare.hello + HEAD_BYTES, sizeof bare.hello - HEAD_BYTES) &&
           EVP_DigestUpdate(bare.transcript, message.p, message.len));
    hmac((const uint8_t *)ZEROS_32, ZEROS_32, HASH_BYTES, secret);
    next_secret(secret, shared);
    make_keys(&t->in, secret, "tls13 s hs traffic");
    make_keys(&t->out, secret, "tls13 c hs traffic");
    while (message.p[0] != MESSAGE_FINISHED) {
        message = bare_open(t, &at, end, &type);
        ENSURE(type == RECORD_CIPHER_CHANGE || EVP_DigestUpdate(bare.transcript, message.p, message.len));
    }

    uint8_t finished[4 + HASH_BYTES] = {MESSAGE_FINISHED, 0, 0, HASH_BYTES};
    hash_transcript(hash);
    expand(t->out.secret, "tls13 finished", NULL, HASH_BYTES, key);
    hmac(key, hash, sizeof hash, finished + 4);
    bare_seal(t, RECORD_HANDSHAKE, finished, sizeof finished, w);
    next_secret(secret, ZEROS_32);
    make_keys(&t->in, secret, "tls13 s ap traffic");
    make_keys(&t->out, secret, "tls13 c ap traffic");
}

#endif
