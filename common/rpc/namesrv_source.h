/*
 * namesrv_source.h - one place where the addresses of nameservers can be read:
 *
 *     file:/etc/ledgermq/nameservers     a text file
 *     dns:ns.example.com:9876            all addresses of the name, each with this port
 *     http://example.com:8080/nsaddr     the body of a GET, as RocketMQ's address server gives it
 *
 * File and body hold host:port, separated by semicolons, commas, blanks or line ends; # begins a comment. Of a name
 * with both kinds of address only the IPv4 ones count, as in resolve.h: the others are the same servers once more.
 *
 * Reading waits, so no loop thread may do it. Used by namesrv_list.c.
 */
#ifndef COMMON_NAMESRV_SOURCE_H
#define COMMON_NAMESRV_SOURCE_H

#include "common/net/addr.h"

#define NAMESRV_SOURCE_MAX       512u   /* bytes of its name, with the NUL */
#define NAMESRV_ANSWER_MAX_BYTES 32768u /* of a file, or of an HTTP answer with its head */
#define NAMESRV_HTTP_TIMEOUT_MS  3000u  /* from connecting to the last byte */

enum namesrv_source_kind { NAMESRV_FILE, NAMESRV_DNS, NAMESRV_HTTP };

struct namesrv_source {
    enum namesrv_source_kind kind;
    char name[NAMESRV_SOURCE_MAX]; /* as it was written */
    uint32_t path_at;              /* where in `name` the path of the file or URL begins */
    char host[ADDR_HOST_MAX];
    uint16_t port;
};

/* ERR_INVALID: `word` has none of the three forms. */
int namesrv_source_parse(struct str word, struct namesrv_source *out, struct err *err) MUSTCHECK;
/* At least one address, or an error. An answer with one wrong word is wrong as a whole. The error's text never quotes
 * the answer: it is shown on HTTP ports, and a mistyped path may name a file with secrets. */
int namesrv_source_read(const struct namesrv_source *s, struct addresses *out, struct err *err) MUSTCHECK;

#endif
