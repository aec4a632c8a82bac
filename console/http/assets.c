/* assets.c - see assets.h. */
#include "console/http/assets.h"

#include <libdeflate.h>
#include <limits.h>
#include <stdio.h>

#include "common/base/crc.h"

#define FILE_MAX_BYTES (4u * 1024 * 1024)

static const struct {
    const char *ending, *type;
} kinds[] = {
    {".html", "text/html; charset=utf-8"}, {".js", "text/javascript; charset=utf-8"},
    {".css", "text/css; charset=utf-8"},   {".svg", "image/svg+xml"},
    {".yaml", "application/yaml"},
};

static const char *type_of(struct str path)
{
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        size_t len = strlen(kinds[i].ending);
        if (path.len > len && memcmp(path.p + path.len - len, kinds[i].ending, len) == 0)
            return kinds[i].type;
    }
    return NULL;
}

bool assets_is_file_name(struct str path)
{
    return type_of(path);
}

/* This waits for the disk on the loop's thread: webDir is for a developer's machine. */
static struct buf *from_folder(const char *dir, struct str path)
{
    if (!dir || path.p[0] != '/' || memmem(path.p, path.len, "..", 2))
        return NULL;
    char name[PATH_MAX];
    bool fits = snprintf(name, sizeof name, "%s%.*s", dir, (int)path.len, path.p) < (int)sizeof name;
    FILE *file = fits ? fopen(name, "re") : NULL;
    if (!file)
        return NULL;
    struct buf *body = buf_new(FILE_MAX_BYTES);
    body->len = (uint32_t)fread(body->data, 1, FILE_MAX_BYTES, file);
    fclose(file);
    return body;
}

/* gzip's last four bytes are the length of what it holds. */
static struct buf *unpack(const struct asset *a)
{
    uint32_t len = get_le32(a->gzip + a->gzip_len - 4);
    struct buf *body = buf_new(len);
    struct libdeflate_decompressor *d = libdeflate_alloc_decompressor();
    ENSURE(d &&
           libdeflate_gzip_decompress(d, a->gzip, a->gzip_len, body->data, len, NULL) == LIBDEFLATE_SUCCESS);
    libdeflate_free_decompressor(d);
    body->len = len;
    return body;
}

static struct buf *from_program(struct http_exchange *x, struct str path)
{
    const struct asset *a = assets;
    while (a->path && !str_is(path, a->path))
        a++;
    if (!a->path)
        return NULL;
    http_add_header(x, "Vary", "Accept-Encoding");
    struct str accepted = http_header(x, "Accept-Encoding");
    if (!accepted.p || !strstr(accepted.p, "gzip"))
        return unpack(a);
    http_add_header(x, "Content-Encoding", "gzip");
    return buf_copy(a->gzip, a->gzip_len);
}

bool assets_reply(struct http_exchange *x, const char *web_dir, struct str path)
{
    if (!assets_is_file_name(path))
        return false;
    struct buf *body = from_folder(web_dir, path);
    if (!body && !(body = from_program(x, path)))
        return false;
    /* The browser may keep it, but asks each time: there may be a new version. */
    http_add_header(x, "Cache-Control", "no-cache");
    assets_reply_tagged(x, type_of(path), body);
    return true;
}

void assets_reply_tagged(struct http_exchange *x, const char *type, struct buf *body)
{
    char tag[24];
    snprintf(tag, sizeof tag, "\"%08x-%x\"", crc32c(0, body->data, body->len), body->len);
    http_add_header(x, "ETag", tag);
    struct str known = http_header(x, "If-None-Match");
    if (known.p && strstr(known.p, tag)) {
        buf_unref(body);
        http_reply(x, 304, type, NULL);
    } else {
        http_reply(x, 200, type, body);
    }
}
