/*
 * wire.h - requests and messages <-> bytes as RocketMQ clients write them; no I/O.
 *
 * A message's properties are one text: key 0x01 value 0x02 ... A unique id is 32 hex digits: IPv4 address, process, a
 * number per start, milliseconds since the month began, counter. Any thread,
 * except that a `struct uniq` belongs to one.
 */
#ifndef CLIENT_WIRE_H
#define CLIENT_WIRE_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "common/protocol/remoting.h"

#define UNIQ_CHARS      32u
#define OFFSET_ID_CHARS 32u /* of a broker with an IPv4 address */
#define OFFSET_ID_MAX   56u /* with an IPv6 address */
#define PROPERTIES_MAX  32767u
/* Limits a body that a program sends, after it has raised maxMessageSize. BODY_MAX is what every broker takes. */
#define LARGE_BODY_MAX       (15u * 1024 * 1024)
#define BODY_MAX             (4u * 1024 * 1024)
#define EXPRESSION_MAX       32768u /* of a subscription */
#define BATCH_MAX            4096u
#define DEFAULT_TOPIC        "TBW102"
#define DEFAULT_TOPIC_QUEUES 4

#define SYS_COMPRESSED       0x1
#define SYS_ONCE             0x10000 /* for LedgerMQ: it may come twice, and is to be stored once ... */
#define SYS_AGAIN            0x20000 /* ... and this may be the second one */
#define SYS_COMPRESSION_MASK 0x700   /* the method: compress.c */

struct uniq {
    char head[20]; /* of address, process, start: 20 digits */
    uint64_t month_ms;
    uint64_t next_month_ms;
    uint32_t counter;
};
/* `seed`: any number that differs between generators of one process. */
void uniq_init(struct uniq *u, uint64_t seed);
/* UNIQ_CHARS digits to `out`, no NUL. wall_ms: now. */
void uniq_make(struct uniq *u, uint64_t wall_ms, char *out);

/* "address and physical offset" ids as brokers give them. ERR_INVALID when the text is none. */
int offset_id_parse(struct str text, char *address, size_t address_size, uint64_t *offset) MUSTCHECK;
/* ip: 4 or 16 bytes. */
void offset_id_format(const uint8_t *ip, uint32_t ip_len, uint32_t port, uint64_t offset,
                      char out[OFFSET_ID_MAX + 1]);

/* Append one property; empty keys and values, and those with separators in them, give ERR_INVALID. */
int props_put(struct wr *w, struct str key, struct str value) MUSTCHECK;
/* Value of `key`, {NULL,0} when there is none. */
struct str props_get(struct str properties, const char *key);
/* Step through; false at the end. */
bool props_next(struct str *left, struct str *key, struct str *value);

struct send_fields {
    struct str group, topic, properties;
    int32_t queue_id, sys_flag, flag, reconsume_times;
    uint64_t born_ms;
    bool batch; /* body is a batch: code 320 */
    bool reply; /* to a request: code 325 */
    bool oneway;
    bool must_exist; /* a broker that does not have the topic shall not create it */
};
/* A send request (310; 320 for a batch, 325 for a reply) with its body copied behind. ERR_TOO_LARGE. */
int wire_send(const struct send_fields *f, const void *body, size_t body_len, struct buf **frame) MUSTCHECK;
/* The same request, not yet encoded. Texts are lent until it is. */
void wire_send_head(struct remoting_out *out, const struct send_fields *f);
/* The answer to a send says that the broker has it. */
bool wire_is_stored(int32_t code);
/* Any request without a body, or with a copied one. */
int wire_request(struct remoting_out *out, const void *body, size_t body_len, struct buf **frame) MUSTCHECK;

/* Begin a request about one queue. `group`: whose offset is meant, or NULL. */
void wire_about_queue(struct remoting_out *out, int32_t code, const char *group, const char *topic,
                      int64_t queue_id);
struct pull_fields {
    const char *group, *topic;
    const char *expression; /* "*" or "a || b", or ... */
    bool sql;               /* ... a condition */
    int64_t queue_id, offset;
    int64_t version;  /* of the subscription */
    uint32_t max;     /* messages */
    uint32_t wait_ms; /* for which the broker holds the request when it has none */
};
/* Ask for messages (11). Texts are lent until the request is encoded. */
void wire_pull(struct remoting_out *out, const struct pull_fields *f);
/* The broker has looked into the queue, though it may have found nothing. Other codes are refusals. */
bool wire_is_pulled(int32_t code);

/* Append one message to the body of a batch. */
#define BATCH_PART_BYTES 22u /* besides its properties and body */
void batch_write(struct wr *w, int32_t flag, struct str properties, struct str message_body);
void batch_put(struct bld *body, int32_t flag, struct str properties, struct str message_body);
/* Take one off again; false at the end. */
bool batch_next(struct rd *left, struct str *properties, struct str *message_body);

/* A message as brokers store and deliver it (docs/internals/formats/state.md names the fields). Views into the
 * bytes. */
struct stored {
    struct str topic, properties, body; /* body as stored, maybe compressed */
    int32_t queue_id, flag, sys_flag, reconsume_times;
    int64_t queue_offset, physical_offset;
    int64_t born_ms, store_ms, prepared_offset;
    const uint8_t *born_ip, *store_ip; /* 4 or 16 bytes */
    uint32_t born_ip_len, store_ip_len, born_port, store_port;
    uint32_t body_crc, size;
    bool damaged; /* the body does not fit its CRC; all else is good */
};
/* The next message in `left`, which moves on. ERR_MALFORMED: there is none. */
int stored_next(struct rd *left, struct stored *m, struct err *err) MUSTCHECK;

/* Java's String.hashCode of UTF-8 text: broker and consumers compare tags by it. */
int32_t java_hash(struct str s);

#endif
