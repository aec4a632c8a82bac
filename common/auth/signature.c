/*
 * signature.c - see signature.h.
 *
 * HMAC (RFC 2104) is put together here from OpenSSL's SHA-1: a key is the two states of the hash after the padded
 * secret, and each request starts from copies of them. OpenSSL 3 calls its SHA1_* functions deprecated, but their
 * successor EVP_MAC allocates for each message and cannot share a key between threads.
 */
#define OPENSSL_SUPPRESS_DEPRECATED
#include "common/auth/signature.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/sha.h>
#include <sys/param.h>

#include "common/protocol/codes.h"
#include "common/protocol/message.h"

#define ACCESS_KEY "AccessKey"
#define TOKEN      "SecurityToken"
#define SIGNATURE  "Signature"

#define SIGNER_FIELDS  3u /* those above */
#define NAME_SHOWN_MAX 64 /* bytes of a field's name in an error */

_Static_assert(sizeof(SHA_CTX) == sizeof((struct signature_key *)0)->inner, "a key holds two SHA_CTX");

/* ---- HMAC-SHA1 ---- */

static void begin_hash(void *state, const uint8_t secret[SHA_CBLOCK], uint8_t pad)
{
    uint8_t block[SHA_CBLOCK];
    for (size_t i = 0; i < sizeof block; i++)
        block[i] = secret[i] ^ pad;
    SHA_CTX sha;
    SHA1_Init(&sha);
    SHA1_Update(&sha, block, sizeof block);
    memcpy(state, &sha, sizeof sha);
    OPENSSL_cleanse(block, sizeof block);
    OPENSSL_cleanse(&sha, sizeof sha);
}

void signature_key_init(struct signature_key *key, struct str secret)
{
    uint8_t block[SHA_CBLOCK] = {0};
    if (secret.len > sizeof block) {
        SHA_CTX sha;
        SHA1_Init(&sha);
        SHA1_Update(&sha, secret.p, secret.len);
        SHA1_Final(block, &sha);
        OPENSSL_cleanse(&sha, sizeof sha);
    } else if (secret.len > 0) {
        memcpy(block, secret.p, secret.len);
    }
    begin_hash(key->inner, block, 0x36);
    begin_hash(key->outer, block, 0x5c);
    OPENSSL_cleanse(block, sizeof block);
}

static void end_hash(const struct signature_key *key, SHA_CTX *sha, uint8_t digest[SHA_DIGEST_LENGTH])
{
    SHA1_Final(digest, sha);
    memcpy(sha, key->outer, sizeof *sha);
    SHA1_Update(sha, digest, SHA_DIGEST_LENGTH);
    SHA1_Final(digest, sha);
}

void signature_key_wipe(struct signature_key *key)
{
    OPENSSL_cleanse(key, sizeof *key);
}

/* ---- what is signed ---- */

/* Fields that some clients send but do not sign; bits. */
enum unsigned_fields {
    /* Java before 4.9.4 signs only the fields of the request's header class, and this one is added beside them. */
    UNSIGNED_UNIQUE_KEY = 1,
    UNSIGNED_ZONE = 2,  /* Java 5 adds them after it has signed */
    UNSIGNED_TOKEN = 4, /* Go forgets it */
};

static unsigned unsigned_bit_of(struct str name)
{
    if (str_eq(name, STR("_UNIQUE_KEY_QUERY")))
        return UNSIGNED_UNIQUE_KEY;
    if (str_eq(name, STR("__ZONE_NAME")) || str_eq(name, STR("__ZONE_MODE")))
        return UNSIGNED_ZONE;
    return str_eq(name, STR(TOKEN)) ? UNSIGNED_TOKEN : 0;
}

struct sorted {
    const struct remoting_field *at[REMOTING_FIELDS_MAX];
    uint32_t count;
};

static int compare_names(struct str a, struct str b)
{
    for (size_t i = 0; i < a.len && i < b.len; i++)
        if (a.p[i] != b.p[i])
            return (uint8_t)a.p[i] - (uint8_t)b.p[i];
    return (a.len > b.len) - (a.len < b.len);
}

/* Keeps one field for each name: in a binary header, Java writes each field of a signed send or pull twice, and signs
 * it once. Returns a field whose name also occurs with another value, or NULL. */
static const struct remoting_field *sort(const struct remoting_field *fields, uint32_t count,
                                         struct sorted *s)
{
    const struct remoting_field *conflict = NULL;
    s->count = 0;
    for (const struct remoting_field *f = fields; f < fields + count; f++) {
        uint32_t at = s->count;
        int order = -1;
        while (at > 0 && (order = compare_names(s->at[at - 1]->key, f->key)) > 0)
            at--;
        if (order != 0) {
            for (uint32_t i = s->count++; i > at; i--)
                s->at[i] = s->at[i - 1];
            s->at[at] = f;
        } else if (!str_eq(s->at[at - 1]->value, f->value)) {
            conflict = f;
        }
    }
    return conflict;
}

static void compute(const struct signature_key *key, const struct sorted *s, unsigned left_out,
                    struct str body, char text[SIGNATURE_CHARS + 1])
{
    SHA_CTX sha;
    memcpy(&sha, key->inner, sizeof sha);
    for (uint32_t i = 0; i < s->count; i++) {
        const struct remoting_field *f = s->at[i];
        if (!str_eq(f->key, STR(SIGNATURE)) && !(left_out && left_out & unsigned_bit_of(f->key)))
            SHA1_Update(&sha, f->value.p, f->value.len);
    }
    SHA1_Update(&sha, body.p, body.len);
    uint8_t digest[SHA_DIGEST_LENGTH];
    end_hash(key, &sha, digest);
    EVP_EncodeBlock((uint8_t *)text, digest, sizeof digest);
}

/* ---- checking ---- */

struct str signature_access_key(const struct remoting_cmd *cmd)
{
    return remoting_str(cmd, ACCESS_KEY);
}

/* Each bit doubles the number of tries, which a stranger could use to make us hash a large body again and again. So a
 * bit is granted only to the kind of request that needs it. */
static unsigned may_be_unsigned(const struct remoting_cmd *cmd)
{
    unsigned present = 0;
    for (uint32_t i = 0; i < cmd->field_count; i++)
        present |= unsigned_bit_of(cmd->fields[i].key);
    unsigned granted = cmd->language == LANG_GO ? UNSIGNED_TOKEN : UNSIGNED_ZONE;
    if (cmd->code == QUERY_MESSAGE && cmd->body.len == 0)
        granted |= UNSIGNED_UNIQUE_KEY;
    return present & granted;
}

int signature_verify(const struct signature_key *key, const struct remoting_cmd *cmd, struct err *err)
{
    struct sorted sorted;
    const struct remoting_field *conflict = sort(cmd->fields, cmd->field_count, &sorted);
    if (conflict)
        return err_set(err, ERR_MALFORMED, "the request has two different fields named \"%.*s\"",
                       (int)MIN(conflict->key.len, NAME_SHOWN_MAX), conflict->key.p);
    struct str given = remoting_str(cmd, SIGNATURE);
    if (given.len == 0)
        return err_set(err, ERR_NO_PERMISSION, "the request has no signature");
    unsigned optional = may_be_unsigned(cmd);
    for (unsigned left_out = optional + 1; given.len == SIGNATURE_CHARS && left_out-- > 0;) {
        if (left_out & ~optional)
            continue;
        char right[SIGNATURE_CHARS + 1];
        compute(key, &sorted, left_out, cmd->body, right);
        if (CRYPTO_memcmp(right, given.p, SIGNATURE_CHARS) == 0)
            return ERR_OK;
    }
    return err_set(err, ERR_NO_PERMISSION, "the signature does not fit");
}

/* Only a date may be signed so. Else the signed text of a remoting request could be passed off as one. */
static bool is_date(struct str text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.p[i] == '\0' || !strchr("0123456789TZ:+-. ", text.p[i]))
            return false;
    return text.len > 0;
}

bool signature_fits_date(const struct signature_key *key, const struct remoting_cmd *cmd)
{
    struct str date = remoting_str(cmd, SIGNATURE_DATE_FIELD), hex = remoting_str(cmd, SIGNATURE);
    uint8_t given[SHA_DIGEST_LENGTH], right[SHA_DIGEST_LENGTH];
    if (!is_date(date) || hex.len != 2 * sizeof given || !message_id_bytes(hex, given))
        return false;
    SHA_CTX sha;
    memcpy(&sha, key->inner, sizeof sha);
    SHA1_Update(&sha, date.p, date.len);
    end_hash(key, &sha, right);
    return CRYPTO_memcmp(right, given, sizeof right) == 0;
}

/* ---- signing ---- */

void signature_put(const struct signer *signer, struct remoting_out *out, struct str body,
                   char text[SIGNATURE_CHARS + 1])
{
    remoting_put_str(out, ACCESS_KEY, signer->access_key);
    if (signer->token.len > 0)
        remoting_put_str(out, TOKEN, signer->token);
    struct sorted sorted;
    sort(out->fields, out->field_count, &sorted);
    compute(&signer->key, &sorted, 0, body, text);
    remoting_put_str(out, SIGNATURE, (struct str){text, SIGNATURE_CHARS});
}

static bool is_kept(const struct remoting_field *f, enum remoting_form form)
{
    return (f->value.len > 0 || form == REMOTING_JSON) && !str_eq(f->key, STR(ACCESS_KEY)) &&
           !str_eq(f->key, STR(TOKEN)) && !str_eq(f->key, STR(SIGNATURE));
}

/* `out` has everything but its fields. */
static int encode(const struct signer *signer, struct remoting_out *out, const struct remoting_field *fields,
                  uint32_t count, struct str body, struct buf **frame)
{
    *frame = NULL;
    for (uint32_t i = 0; i < count; i++)
        if (is_kept(&fields[i], out->form))
            out->fields[out->field_count++] = fields[i];
    if (out->field_count > REMOTING_FIELDS_MAX - SIGNER_FIELDS)
        return ERR_TOO_LARGE;
    char text[SIGNATURE_CHARS + 1];
    signature_put(signer, out, body, text);
    return remoting_encode(out, body.p, body.len, frame);
}

int signature_encode(const struct signer *signer, const struct remoting_out *out, struct str body,
                     struct buf **frame)
{
    struct remoting_out copy;
    remoting_request(&copy, out->form, out->code, out->opaque, false);
    copy.version = out->version;
    copy.flag = out->flag;
    copy.language = out->language;
    copy.remark = out->remark;
    return encode(signer, &copy, out->fields, out->field_count, body, frame);
}

int signature_encode_again(const struct signer *signer, const struct buf *frame, struct buf **signed_frame)
{
    struct remoting_cmd cmd = {0};
    *signed_frame = NULL;
    int rc = remoting_decode(frame->data, frame->len, &cmd, NULL);
    if (rc == 0) {
        struct remoting_out copy;
        remoting_request(&copy, cmd.form, cmd.code, cmd.opaque, false);
        copy.version = cmd.version;
        copy.flag = cmd.flag;
        copy.language = cmd.language;
        copy.remark = cmd.remark;
        rc = encode(signer, &copy, cmd.fields, cmd.field_count, cmd.body, signed_frame);
    }
    remoting_release(&cmd);
    return rc;
}
