/* client_id.c - the short form of a long client id; see client_id.h. */
#include "broker/pipeline/clients/client_id.h"

#include <stdio.h>

#include "common/auth/sha256.h"

#define KEPT_BYTES 200u /* This much of a long id's beginning stays readable. */
#define HASH_BYTES 16u  /* This much of the hash follows it, in hexadecimal. */
_Static_assert(KEPT_BYTES + 1 + 2 * HASH_BYTES <= CLIENT_ID_MAX, "the short form fits");

bool client_id_shorten(struct str id, char short_id[CLIENT_ID_MAX + 1])
{
    if (id.len == 0 || id.len > CLIENT_ID_FULL_MAX || memchr(id.p, 0, id.len))
        return false;
    if (id.len <= CLIENT_ID_MAX)
        return str_copy(id, short_id, CLIENT_ID_MAX + 1);
    struct sha256 sha;
    uint8_t hash[SHA256_BYTES];
    sha256_begin(&sha);
    sha256_add(&sha, id.p, id.len);
    sha256_end(&sha, hash);
    size_t len = KEPT_BYTES;
    while (len > 0 && ((uint8_t)id.p[len] & 0xC0) == 0x80) /* The cut must not split a UTF-8 character. */
        len--;
    memcpy(short_id, id.p, len);
    short_id[len++] = '~';
    for (size_t i = 0; i < HASH_BYTES; i++)
        snprintf(short_id + len + 2 * i, 3, "%02x", hash[i]);
    return true;
}
