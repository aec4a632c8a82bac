/*
 * site.h - questions to a broker group or to the nameservers, whichever of their addresses answers.
 *
 * Any response code but 0 is an error with the address and the server's words: ERR_NO_ROUTE for "no such topic",
 * ERR_NOT_FOUND for "no such group", "no such key" and "not online", ERR_UNSUPPORTED for an unknown request,
 * ERR_INVALID for "invalid parameter", else ERR_IO. After an error there is no answer to release.
 */
#ifndef CLIENT_ADMIN_SITE_H
#define CLIENT_ADMIN_SITE_H

#include "admin/ask.h"
#include "common/protocol/codes.h"

#define SITE_NODES_MAX 4000000u         /* of the JSON in one answer */
#define TOOLS_GROUP    "TOOLS_CONSUMER" /* the consumer group of tools that read */
#define SITE_TOPIC_MAX 300u             /* bytes with the NUL: %RETRY% and the longest name of a group fit */
#define NO_NAMESRV     "no nameserver: give -n host:port or set NAMESRV_ADDR"

/* The handle of an installation: its nameservers, and our connections. Both are lent. It is not called "cluster",
 * because one set of nameservers can serve several of what RocketMQ calls so. */
struct site {
    struct asker *asker;
    const struct addresses *namesrv;
};

/* The ERR_* that the head of this file names for a refusal; `otherwise` takes the place of ERR_IO. */
int site_error_of(int32_t response_code, int otherwise);

/* `answer` may be NULL, also for site_ask_group, if only yes or no matters. */
int site_ask_address(struct site site, const char *address, struct remoting_out *q, struct str body,
                     struct answer *answer, struct err *err) MUSTCHECK;
/* Any replica of a group answers for its leader: the leader is asked, and the others when it cannot be reached. */
int site_ask_group(struct site site, const struct route_broker *b, struct remoting_out *q, struct str body,
                   struct answer *answer, struct err *err) MUSTCHECK;
/* As site_ask_group, but a refusal is an answer, too. *address is who gave it; `address` may be NULL. */
int site_reach_group(struct site site, const struct route_broker *b, struct remoting_out *q, struct str body,
                     struct answer *answer, const char **address, struct err *err) MUSTCHECK;
/* The first nameserver that has an answer. */
int site_ask_namesrv(struct site site, struct remoting_out *q, struct answer *answer,
                     struct err *err) MUSTCHECK;

/* The same with the body parsed. json_free(*out); it is NULL after an error. */
int site_address_json(struct site site, const char *address, struct remoting_out *q, struct json_doc **out,
                      struct err *err) MUSTCHECK;
int site_group_json(struct site site, const struct route_broker *b, struct remoting_out *q,
                    struct json_doc **out, struct err *err) MUSTCHECK;
int site_namesrv_json(struct site site, struct remoting_out *q, struct json_doc **out,
                      struct err *err) MUSTCHECK;
/* The body of an answer as JSON; the answer is released. */
int site_parse(struct answer *answer, struct json_doc **out, struct err *err) MUSTCHECK;
/* The same for a body of Java properties, as servers tell their settings. It becomes one object of texts. */
int site_parse_settings(struct answer *answer, struct json_doc **out, struct err *err) MUSTCHECK;
/* The first element of the array or object `key` of an answer; NULL if there is none, or no answer. */
const struct json *site_first(const struct json_doc *doc, const char *key);

/* For the requests that are answered with the field "offset". *offset is untouched after an error. */
int site_ask_offset(struct site site, const struct route_broker *b, struct remoting_out *q, int64_t *offset,
                    struct err *err) MUSTCHECK;
/* Returns a group without a name that has this one replica. */
struct route_broker site_group_at(const char *address);
/* A topic's route from the first nameserver that answers. ERR_NO_ROUTE if that has none. free(*out). */
int site_route(struct site site, const char *topic, struct route **out, struct err *err) MUSTCHECK;
/* All broker groups, by name. free(*out). */
int site_brokers(struct site site, struct route **out, struct err *err) MUSTCHECK;
/* Copies the name of a group. If only its address is known, the nameservers are asked. */
int site_broker_name(struct site site, const struct route_broker *b, char name[ROUTE_NAME_MAX],
                     struct err *err) MUSTCHECK;

#endif
