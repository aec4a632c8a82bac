/*
 * jsonl.h - a stored message as people and files get it: its body inflated, and all of it as one line of JSON that
 * loses no byte (docs/internals/formats/message-lines.md). No I/O.
 */
#ifndef CLIENT_ADMIN_JSONL_H
#define CLIENT_ADMIN_JSONL_H

#include "admin/messages/charset.h"
#include "client/message/wire.h"
#include "common/json/json.h"

#define JSONL_MAX_BYTES (2 * REMOTING_FRAME_MAX_BYTES + (1u << 20))
#define HOST_TEXT_MAX   64u

struct plain_body {
    struct str bytes;  /* as its sender gave them; with a flaw, as they are stored */
    const char *flaw;  /* NULL, "damaged", "unknownCompression", or "tooLarge": it inflates beyond 15 MiB */
    struct buf *owned; /* for buf_unref */
};
struct plain_body stored_body(const struct stored *m);
/* The same, but decoded if it is valid in the charset. */
struct plain_body stored_text(const struct stored *m, struct charset *charset);

void stored_offset_id(const struct stored *m, char id[OFFSET_ID_MAX + 1]);
/* Returns the id that the sender gave the message, or else `offset_id`, which is always written. */
struct str stored_id(const struct stored *m, char offset_id[OFFSET_ID_MAX + 1]);
void stored_host(const uint8_t *ip, uint32_t ip_len, uint32_t port, char text[HOST_TEXT_MAX]);
/* Its topic; of a retry or dead letter, the one to which it was sent first, which is empty if it does not say. */
struct str stored_first_topic(const struct stored *m);
/* Returns true for the topics in which messages wait for their time or their transaction. */
bool topic_is_for_waiting(struct str topic);
/* Like stored_first_topic, but it looks through those topics too: the result is the topic that the sender named. */
struct str stored_named_topic(const struct stored *m);

/* Members of an object: ids, place, times. */
void jsonl_put_head(struct jw *w, const char *broker, const struct stored *m);
void jsonl_put_properties(struct jw *w, const struct stored *m, struct charset *charset);
/* The member `key`Base64. */
void jsonl_put_base64(struct jw *w, const char *key, struct str bytes);
/* The member `key` with text, and `key`Base64 unless that text has the very same bytes. */
void jsonl_put_bytes(struct jw *w, const char *key, struct str bytes, struct charset *charset);
/* The whole object, without a newline. */
void jsonl_write(struct jw *w, const char *broker, const struct stored *m, struct charset *charset);
/* The same with the logical queue of a static topic, unless that is -1. */
void jsonl_write_logical(struct jw *w, const char *broker, const struct stored *m, struct charset *charset,
                         int64_t logical_id);
/* Only the members, for a caller that adds its own. */
void jsonl_put_message(struct jw *w, const char *broker, const struct stored *m, struct charset *charset,
                       int64_t logical_id);
/* Opens the object of a line whose members the caller writes, and puts the format version. */
void jsonl_begin(struct jw *w);

struct jsonl {
    struct stored m; /* properties, body, flag and queue_id; the rest is zero */
    struct str broker;
    int64_t logical_id;     /* It is negative unless the message is from a static topic. */
    struct str spooled_for; /* the topic, of a message out of a local spool; else empty */
    /* private */
    struct json_doc *doc;
    struct buf *properties, *body;
};
bool jsonl_is_blank_or_comment(struct str line);
/* ERR_MALFORMED or ERR_INVALID say what is wrong. Call jsonl_release in any case. */
int jsonl_read(struct str text, struct jsonl *out, struct err *err) MUSTCHECK;
/* ERR_INVALID names an unknown member of a line that was read. A line with a format version may have any. */
int jsonl_check_members(const struct jsonl *l, struct err *err) MUSTCHECK;
void jsonl_release(struct jsonl *l);

#endif
