/*
 * message.h - a message as RocketMQ stores it, byte by byte (MessageDecoder.java, CommitLog.java).
 *
 * Big-endian, without padding. A host is an IPv4 address and its port, 8 bytes; 20 with IPv6.
 *
 *    0  totalSize                      48  bornHost
 *    4  magic (V1, V2)                 56  storeTimestamp
 *    8  CRC-32 of the body             64  storeHost
 *   12  queueId                        72  reconsumeTimes
 *   16  flag                           76  preparedTransactionOffset
 *   20  queueOffset                    84  bodyLength, body
 *   28  position (physicalOffset)          topicLength (1 byte, 2 in V2), topic
 *   36  sysFlag                            propertiesLength (2 bytes), properties
 *   40  bornTimestamp
 *
 * In the log queueOffset and position are 0: they are not known before the entry is applied. They are written into the
 * copy that goes to a consumer (message_patch). From level 4 on, the log keeps a seal in the place of the position:
 * four bytes 0xFF and the CRC32C of all but these two fields and the body. RocketMQ's own checksum covers the body
 * only, and a pull reads the message without the record around it, so a key that has rotted would be served.
 *
 * A message that was imported from RocketMQ has its source position in the place of queueOffset. Its seal begins with
 * 0xFE, and covers that field too. A copy of it is sealed like any other message.
 *
 * Apply refuses any layout but this and the broker's compact one, so a new one needs a level of its own (levels.h).
 *
 * Pure functions; any thread.
 */
#ifndef COMMON_MESSAGE_H
#define COMMON_MESSAGE_H

#include <netinet/in.h>

#include "common/base/buf.h"
#include "common/base/err.h"

#define MESSAGE_MAGIC_V1        0xDAA320A7u
#define MESSAGE_MAGIC_V2        0xDAA320ABu
#define MESSAGE_BODY_MAX        (15u * 1024 * 1024) /* With its header it fits a frame of RocketMQ, 16 MiB. */
#define MESSAGE_PROPERTIES_MAX  32767u
#define MESSAGE_FIXED_BYTES     91u         /* without body, topic, properties; V1, IPv4 */
#define MESSAGE_CRC_MASK        0x7FFFFFFFu /* body_crc is the CRC-32 without its top bit. */
#define MESSAGE_QUEUE_OFFSET_AT 20u
#define MESSAGE_POSITION_AT     28u
#define MESSAGE_ID_CHARS        32u /* offsetMsgId of an IPv4 store host */
#define OFFSET_ID_MAX           56u /* of an IPv6 one */

/* Bits of sysFlag that are LedgerMQ's own; RocketMQ's clients and brokers pass over them (repeats.c). */
#define MESSAGE_ONCE  0x10000 /* it may be sent twice, and is to be stored once */
#define MESSAGE_AGAIN 0x20000 /* it may have been sent before */
/* From LEVEL_READERS on, a message with this bit repeats only one with the same body. */
#define MESSAGE_BY_BODY 0x100000

struct message {
    uint32_t total_size;
    uint32_t full_size; /* The size that consumers get. It exceeds total_size only for a compact message. */
    uint32_t body_crc;
    int32_t queue_id, flag, sys_flag, reconsume_times;
    uint64_t queue_offset, position, prepared_offset;
    uint64_t born_ms, store_ms;
    struct sockaddr_in born, store;     /* IPv4; zeros when an IPv6 host was decoded */
    struct str body, topic, properties; /* lent */
};

/* The bytes that message_encode needs; 0 when the topic is over 255 bytes, or properties or body are over their limit.
 */
size_t message_size(const struct message *m);
/* Write it to dst, message_size bytes. total_size and body_crc are computed. */
void message_encode(const struct message *m, uint8_t *dst);
/* The same with the body_crc that it has. */
void message_write(const struct message *m, uint8_t *dst);
/* The same as message_encode, with its seal. */
void message_encode_sealed(const struct message *m, uint8_t *dst);
/* Seal messages that stand back to back. */
void messages_seal(uint8_t *data, size_t len);
/* Seals one well-formed message as an imported one. Its queue offset is overwritten with its position. */
void message_seal_imported(uint8_t *data, size_t len);
/* Both read a message as the log has it, before message_patch. Only an imported one has a source position. */
static inline bool message_is_imported(const uint8_t *data)
{
    return data[MESSAGE_POSITION_AT] == 0xFE;
}
static inline uint64_t message_source_position(const uint8_t *data)
{
    return get_be64(data + MESSAGE_QUEUE_OFFSET_AT);
}
/* Read the message at the beginning of data, which may be any bytes; total_size says how far it goes. With check_crc
 * the checksum of its body and its seal are compared, too. ERR_MALFORMED. */
int message_decode(const uint8_t *data, size_t len, bool check_crc, struct message *m) MUSTCHECK;
/* The two comparisons of check_crc, for a message that was decoded from `data` without. */
bool message_seal_holds(const uint8_t *data, const struct message *m);
bool message_body_is_intact(const struct message *m);
/* Put queue offset and position into an encoded message. */
void message_patch(uint8_t *data, uint64_t queue_offset, uint64_t position);
/* The value of one property; the text is: key 0x01 value 0x02, and so on. {NULL, 0} when there is none. */
struct str message_property_named(struct str properties, struct str key);
/* Inline, so that the compiler counts the letters of a constant key. */
static inline struct str message_property(struct str properties, const char *key)
{
    return message_property_named(properties, str_of(key));
}
/* The properties by which a message is indexed, found in one pass. */
struct message_labels {
    struct str tag, keys, id; /* TAGS, KEYS, UNIQ_KEY */
};
struct message_labels message_labels(struct str properties);
/* Append one property; empty keys and values, and those with separators in them, give ERR_INVALID. */
int props_put(struct wr *w, struct str key, struct str value) MUSTCHECK;
/* Step through; false at the end. */
bool props_next(struct str *left, struct str *key, struct str *value);
/* Take the next key out of KEYS, where blanks separate them. False: there is no more. */
bool message_next_key(struct str *keys, struct str *key);
/* Returns true if `wanted` is one of the keys in such a text. */
bool message_has_key(struct str keys, const char *wanted);
/* What Java's String.hashCode gives for this UTF-8 text; consumers filter by it. */
int32_t message_tag_hash(struct str tag);
/* offsetMsgId: IP, port and position in upper-case hexadecimal. out has MESSAGE_ID_CHARS + 1 bytes. */
void message_id_format(const struct sockaddr_in *store, uint64_t position, char *out);
int message_id_parse(struct str id, struct sockaddr_in *store, uint64_t *position) MUSTCHECK;
/* The same for an `ip` of 4 or 16 bytes. out has OFFSET_ID_MAX + 1 bytes. */
void offset_id_format(const uint8_t *ip, uint32_t ip_len, uint32_t port, uint64_t offset, char *out);
/* The bytes that the digits of an id stand for, id.len / 2 of them. False: it has another character. */
bool message_id_bytes(struct str id, uint8_t *bytes);
/* Writes the lowest `digits` hexadecimal digits of v, in upper case and without a NUL. */
static inline void hex_put(char *out, uint64_t v, uint32_t digits)
{
    for (uint32_t i = digits; i-- > 0; v >>= 4)
        out[i] = "0123456789ABCDEF"[v & 15];
}

/* Append one message to the body of a batch. */
#define BATCH_PART_BYTES 22u /* besides its properties and body */
void batch_write(struct wr *w, int32_t flag, struct str properties, struct str message_body);
void batch_put(struct bld *body, int32_t flag, struct str properties, struct str message_body);
/* Take one off again, without looking at its size field; false at the end. */
bool batch_next(struct rd *left, struct str *properties, struct str *message_body);
/* Take the next message out of the body of a batch (request 320). Only its flag, body and properties are set.
 * ERR_MALFORMED. */
int message_batch_next(struct rd *left, struct message *m) MUSTCHECK;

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

#endif
