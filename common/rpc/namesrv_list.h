/*
 * namesrv_list.h - what the setting namesrvAddr means just now. It names addresses (host:port) and sources of
 * addresses (namesrv_source.h) in any mixture, separated by semicolons, commas or blanks. The list is all of them in
 * that order, each once.
 *
 * Each source has a thread that reads it again and again, so one that hangs holds up neither the others nor a loop.
 * When reading fails, the source keeps its last good addresses: a DNS server that is down must not take the nameservers
 * with it. The log says so, once. Without sources there is no thread.
 *
 * Nobody is called back: users look every NAMESRV_LIST_LOOK_MS whether the edition has changed. Any thread.
 */
#ifndef COMMON_NAMESRV_LIST_H
#define COMMON_NAMESRV_LIST_H

#include "common/net/addr.h"

#define NAMESRV_SOURCES_MAX   4u
#define NAMESRV_FILE_EVERY_MS 1000u /* also of any source that has never answered */
#define NAMESRV_NET_EVERY_MS  5000u /* DNS and HTTP */
#define NAMESRV_FIRST_MS      2000u /* the first edition waits so long for the sources' first answers */
#define NAMESRV_LIST_LOOK_MS  250u

struct namesrv_list;

/* Looks at the spelling only. ERR_INVALID names the wrong word. An empty text, or NULL, is an empty list. */
int namesrv_list_check(const char *text, struct err *err) MUSTCHECK;
/* The same errors, and ERR_IO when there is no thread to be had. Does not wait. */
int namesrv_list_open(const char *text, struct namesrv_list **out, struct err *err) MUSTCHECK;
/* Does not wait for a source: a thread that is reading ends by itself afterwards. NULL is allowed. */
void namesrv_list_close(struct namesrv_list *l);

bool namesrv_list_has_sources(const struct namesrv_list *l);
/* Waits for the first edition, so for NAMESRV_FIRST_MS at most. Not on a loop's thread. */
void namesrv_list_await(struct namesrv_list *l);
/* True: the list is not that of *edition (0 at first), and both *edition and *out are brought up to date. */
bool namesrv_list_news(struct namesrv_list *l, uint32_t *edition, struct addresses *out);
/* Not 0: a source has failed when it was read last, or has not answered yet. `err` names it and the cause. */
int namesrv_list_trouble(struct namesrv_list *l, struct err *err);

#endif
