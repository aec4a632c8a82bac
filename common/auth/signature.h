/*
 * signature.h - RocketMQ's signature of a request, the same in ACL 1.0 and 2.0: make it and check it. No I/O.
 *
 *   Signature = Base64(HMAC-SHA1(secret, the values of all other fields in the order of their names, then the body))
 *
 * AccessKey, which names the user, and SecurityToken are among those fields (AclUtils.java of RocketMQ).
 *
 * The signature shows that the sender knows the secret, and no more. It covers neither the request code, nor the names
 * of the fields, nor where one value ends, nor a time: whoever has seen a signed request can send it again, even with
 * another code. Only TLS prevents that.
 *
 * Any thread; a key is only read. Checking allocates nothing, and nothing here initialises OpenSSL.
 */
#ifndef COMMON_SIGNATURE_H
#define COMMON_SIGNATURE_H

#include "common/protocol/remoting.h"

#define SIGNATURE_CHARS 28 /* 20 bytes in Base64 */

/* A secret, prepared for use. It may be copied. It is as good as the secret: wipe it before its memory goes. */
struct signature_key {
    uint32_t inner[24], outer[24]; /* private */
};
void signature_key_init(struct signature_key *key, struct str secret); /* of any length */
void signature_key_wipe(struct signature_key *key);

/* Who the request says it is from. Empty: it is not signed (C++ clients without a key send empty fields). */
struct str signature_access_key(const struct remoting_cmd *cmd);
/* 0 if the request was signed with this key. ERR_NO_PERMISSION: it has no signature, or another one. ERR_MALFORMED: two
 * fields have one name and different values. The text in `err` (may be NULL) can be told to the sender. The comparison
 * takes the same time wherever the difference is; a body is read twice at most. */
int signature_verify(const struct signature_key *key, const struct remoting_cmd *cmd,
                     struct err *err) MUSTCHECK;

/* A gRPC client signs only a date, and in hexadecimal. The request for its call has that date in this field.
 * Whoever has seen such a signature can use it for any call, so it must count only on the gRPC port. */
#define SIGNATURE_DATE_FIELD "lmqSignedDate"
/* Returns true if the request's signature is that of its date with this key. The comparison takes constant time. */
bool signature_fits_date(const struct signature_key *key, const struct remoting_cmd *cmd);

/* Who signs. The texts are lent; an empty token is not sent. */
struct signer {
    struct str access_key, token;
    struct signature_key key;
};
/* remoting_encode with a signature, and with its errors; ERR_TOO_LARGE also without room for three more fields.
 * Somebody else's key and signature in `out` are left out, and so are empty fields of the binary form, which Java reads
 * as null and would sign as "null". In the JSON form values must be UTF-8, or they arrive changed and are refused. */
int signature_encode(const struct signer *signer, const struct remoting_out *out, struct str body,
                     struct buf **frame) MUSTCHECK;
/* Adds AccessKey and Signature to a request that has neither. `text` holds the signature until the
 * request is encoded. */
void signature_put(const struct signer *signer, struct remoting_out *out, struct str body,
                   char text[SIGNATURE_CHARS + 1]);
/* Like signature_encode, for an encoded request; also remoting_decode's errors. `frame` stays as it is. */
int signature_encode_again(const struct signer *signer, const struct buf *frame,
                           struct buf **signed_frame) MUSTCHECK;

#endif
