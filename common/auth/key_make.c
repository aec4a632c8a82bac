/* key_make.c - see key_make.h. */
#include "common/auth/key_make.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/rng.h"
#include "common/files/whole_file.h"
#include "common/text/secret.h"

void key_make_secret(struct access_key *key)
{
    snprintf(key->secret, sizeof key->secret, "%016" PRIx64 "%016" PRIx64, rng_entropy(), rng_entropy());
}

static void write_line(struct wr *w, const char *name, const char *value)
{
    wr_bytes(w, name, strlen(name));
    wr_u8(w, '=');
    for (; *value; value++) {
        if (*value == '\\' || *value == '#')
            wr_u8(w, '\\');
        wr_u8(w, (uint8_t)*value);
    }
    wr_u8(w, '\n');
}

int key_make_file(const char *path, const struct access_key *key, struct err *err)
{
    struct buf *text = buf_new(2 * sizeof *key);
    struct wr w = wr_of(text->data, text->cap);
    write_line(&w, "accessKey", key->name);
    write_line(&w, "secretKey", key->secret);
    text->len = (uint32_t)(w.p - text->data);
    struct err cause;
    int rc = whole_file_replace(path, text, 0600, &cause);
    secret_free_buf(text);
    return rc == 0 ? 0 : err_set(err, rc, "key file %.200s: %s", path, cause.text);
}
