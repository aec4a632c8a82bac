/* http_doubt.c - see http_doubt.h. The rules are RFC 9112, sections 3.2, 5.1 and 6.3, without their options. */
#include "common/http/http_doubt.h"

#include <event2/http.h>
#include <event2/keyvalq_struct.h>
#include <stdbool.h>
#include <string.h>

#define DIGITS     "0123456789"
#define NAME_CHARS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz!#$%&'*+-.^_`|~" DIGITS

static bool is_made_of(const char *text, const char *chars)
{
    return text[0] != '\0' && text[strspn(text, chars)] == '\0';
}

static bool is_path(const char *target)
{
    for (const char *p = target; *p != '\0'; p++)
        if ((unsigned char)*p <= ' ' || *p == 0x7f)
            return false;
    return target[0] == '/';
}

static bool is_named(const struct evkeyval *header, const char *name)
{
    return evutil_ascii_strcasecmp(header->key, name) == 0;
}

const char *http_doubt(struct evhttp_request *req)
{
    if (!is_path(evhttp_request_get_uri(req)))
        return "the target must be a path, without blanks or control characters";
    bool is_post = evhttp_request_get_command(req) == EVHTTP_REQ_POST;
    unsigned hosts = 0, lengths = 0;
    for (const struct evkeyval *h = evhttp_request_get_input_headers(req)->tqh_first; h;
         h = h->next.tqe_next) {
        if (!is_made_of(h->key, NAME_CHARS))
            return "the name of a header has a character that is not allowed";
        /* Also alone: an unpatched libevent 2.1 adds the trailer of a chunked body to the headers. */
        if (is_named(h, "Transfer-Encoding"))
            return "Transfer-Encoding is not supported: send Content-Length";
        if (is_named(h, "Host") && ++hosts > 1)
            return "there is more than one Host";
        if (!is_named(h, "Content-Length"))
            continue;
        if (++lengths > 1 || !is_made_of(h->value, DIGITS))
            return "Content-Length must be one number";
        if (!is_post && strcmp(h->value, "0") != 0)
            return "only POST may have a body";
    }
    return NULL;
}
