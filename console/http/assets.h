/* assets.h - the files of console/web, dygraphs and openapi.yaml, which console/embed.sh has put into the program. */
#ifndef CONSOLE_HTTP_ASSETS_H
#define CONSOLE_HTTP_ASSETS_H

#include "common/http/http_server.h"

struct asset {
    const char *path; /* "/parts/api.js" */
    const uint8_t *gzip;
    size_t gzip_len;
};
extern const struct asset assets[]; /* ends with a zeroed row */

/* Replies with the file at `path`, from `web_dir` if that is not NULL and has it. False: there is no such file. */
bool assets_reply(struct http_exchange *x, const char *web_dir, struct str path);
/* The path ends like that of a file: in .js, for example. */
bool assets_is_file_name(struct str path);
/* http_reply with 200 and an ETag, or with 304 when the client has these bytes. */
void assets_reply_tagged(struct http_exchange *x, const char *type, struct buf *body);

#endif
