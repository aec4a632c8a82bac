/*
 * messages.h - the API of /messages. All its steps run on a worker.
 *
 * Bytes of a body leave the console in this file only, each time behind request_sees_bodies. A search in
 * bodies needs that right too, because a viewer could guess a body with it, letter by letter.
 */
#ifndef CONSOLE_API_MESSAGES_MESSAGES_H
#define CONSOLE_API_MESSAGES_MESSAGES_H

#include "admin/messages/browse.h"
#include "console/http/request.h"

request_step messages_search, messages_get, messages_body, messages_life;

/* ---- for dead_letters.c ---- */

/* request_site with a shorter timeout for each question, so that a frozen replica leaves time to ask the next. */
struct site messages_site(const struct api_request *rq);
/* Adds members of its own to a row. */
typedef void messages_extra(void *arg, struct jw *w, const char *broker, const struct stored *m);
/* Reply with a page of messages, as the query says. `topic` and `extra` may be NULL. */
void messages_reply_page(struct api_request *rq, const char *topic, messages_extra *extra, void *arg);
/* The member "missing". */
void messages_put_missing(struct jw *w, const struct missing *missing);

#endif
