/* pop.c - the codecs of receipt handles and batch acks; see pop.h. */
#include "common/protocol/pop.h"

#include <sys/param.h>

#include "common/base/cut.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"

#define BROKER_NAME_BYTES_MAX 255u
#define SAFE_DIGITS           18u /* A number of so many digits fits into an int64_t. */
#define WRITTEN_BITS_BYTES \
    48u /* The writer begins a new element for an offset beyond so many bytes of bits. */

/* The words of a handle. Only RocketMQ's proxy appends the message's position. */
enum { START, POP_TIME, INVISIBLE, REVIVE_QID, RETRY, BROKER, QUEUE, OFFSET, POSITION, WORDS };

/* Java's bit sets use the standard alphabet, and common/text/base64.h has the one for URLs. */
static const char alphabet[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static size_t put_number(char *text, size_t len, uint64_t number)
{
    if (number <= 9)
        text[len++] = (char)('0' + number);
    else
        len += i64_text((int64_t)number, text + len);
    text[len] = ' ';
    return len + 1;
}

void pop_handle_format_shared(const struct pop_handle *handle, struct pop_shared_words *shared)
{
    char *text = shared->text;
    size_t len = put_number(text, 0, handle->pop_time_ms);
    len = put_number(text, len, handle->invisible_ms);
    len = put_number(text, len, handle->fifo ? POP_FIFO_REVIVE_QID : 0);
    len = put_number(text, len, handle->of_retry_topic);
    size_t name_len = MIN(handle->broker.len, BROKER_NAME_BYTES_MAX);
    if (name_len > 0)
        memcpy(text + len, handle->broker.p, name_len);
    text[len + name_len] = ' ';
    shared->len = len + name_len + 1;
}

size_t pop_handle_format_with(const struct pop_shared_words *shared, uint32_t queue_id, uint64_t offset,
                              char text[POP_HANDLE_MAX])
{
    size_t offset_len = put_number(text, 0, offset) - 1;
    memcpy(text + offset_len + 1, shared->text, shared->len);
    size_t len = put_number(text, offset_len + 1 + shared->len, queue_id);
    memcpy(text + len, text, offset_len);
    text[len + offset_len] = '\0';
    return len + offset_len;
}

size_t pop_handle_format(const struct pop_handle *handle, char text[POP_HANDLE_MAX])
{
    struct pop_shared_words shared;
    pop_handle_format_shared(handle, &shared);
    return pop_handle_format_with(&shared, handle->queue_id, handle->offset, text);
}

/* Takes the next word of a handle, and returns false unless it is a number. Every ack has seven of them, and one pass
 * over plain digits costs half as much as cutting and converting. */
__attribute__((always_inline)) static inline bool cut_number(struct str *text, int64_t *number)
{
    const char *at = text->p, *end = at + text->len;
    uint64_t value = 0;
    for (unsigned digit; at < end && (digit = (unsigned char)*at - (unsigned)'0') <= 9; at++)
        value = value * 10 + digit;
    if ((size_t)(at - text->p) - 1 >= SAFE_DIGITS || (at < end && *at != ' '))
        return str_to_i64(str_cut(text, ' '), number);
    at += at < end;
    *text = (struct str){at, (size_t)(end - at)};
    *number = (int64_t)value;
    return true;
}

int pop_handle_parse(struct str text, struct pop_handle *handle, struct err *err)
{
    int64_t numbers[WORDS] = {0};
    struct str broker = {0};
    uint32_t count = 0;
    if (text.len >= POP_HANDLE_MAX)
        return err_set(err, ERR_INVALID, "the receipt handle is malformed: it has over %u bytes",
                       POP_HANDLE_MAX - 1);
#pragma GCC unroll 9
    for (; count < WORDS && text.len > 0; count++) {
        if (count == BROKER)
            broker = str_cut(&text, ' ');
        else if (!cut_number(&text, &numbers[count]) || (numbers[count] < 0 && count != POSITION))
            return err_set(err, ERR_INVALID,
                           "the receipt handle is malformed: word %u is not a number of 0 or more",
                           count + 1);
    }
    if (count <= OFFSET || text.len > 0)
        return err_set(err, ERR_INVALID, "the receipt handle is malformed: it must have 8 or 9 words");
    if (broker.len == 0 || broker.len > BROKER_NAME_BYTES_MAX || numbers[QUEUE] > INT32_MAX)
        return err_set(err, ERR_INVALID, "the receipt handle is malformed: it names no broker or no queue");
    *handle = (struct pop_handle){.broker = broker,
                                  .queue_id = (uint32_t)numbers[QUEUE],
                                  .offset = (uint64_t)numbers[OFFSET],
                                  .pop_time_ms = (uint64_t)numbers[POP_TIME],
                                  .invisible_ms = (uint64_t)numbers[INVISIBLE],
                                  .fifo = numbers[REVIVE_QID] == POP_FIFO_REVIVE_QID,
                                  .of_retry_topic = numbers[RETRY] != 0,
                                  .is_from_proxy = count == WORDS,
                                  .in_namespace = numbers[REVIVE_QID] == POP_NAMESPACE_REVIVE_QID};
    return 0;
}

/* Returns the consumer group's namespace with its separator, or an empty string. */
static struct str namespace_of(const struct remoting_cmd *cmd)
{
    struct str group = remoting_str(cmd, "consumerGroup");
    const char *separator = group.len > 0 ? memchr(group.p, '%', group.len) : NULL;
    return separator && separator != group.p ? (struct str){group.p, (size_t)(separator - group.p) + 1}
                                             : STR("");
}

/* Returns where a namespace begins in the topic's name, as in %DLQ%shop%billing. */
static size_t namespace_offset(struct str topic)
{
    return str_starts(topic, DLQ_PREFIX) ? strlen(DLQ_PREFIX) : 0;
}

bool pop_is_in_namespace(const struct remoting_cmd *cmd)
{
    struct str space = namespace_of(cmd), topic = remoting_str(cmd, "topic");
    size_t at = namespace_offset(topic);
    return space.len > 0 && topic.len > at + space.len && memcmp(topic.p + at, space.p, space.len) == 0;
}

struct str pop_acked_topic(const struct remoting_cmd *cmd, char name[POP_TOPIC_MAX])
{
    struct str space = namespace_of(cmd), topic = remoting_str(cmd, "topic");
    struct pop_handle handle = {0};
    if (space.len == 0 || topic.len == 0 || space.len + topic.len > POP_TOPIC_MAX ||
        pop_is_in_namespace(cmd) || pop_handle_parse(remoting_str(cmd, "extraInfo"), &handle, NULL) != 0 ||
        !handle.in_namespace)
        return topic;
    size_t at = namespace_offset(topic);
    memcpy(name, topic.p, at);
    memcpy(name + at, space.p, space.len);
    memcpy(name + at + space.len, topic.p + at, topic.len - at);
    return (struct str){name, space.len + topic.len};
}

/* Writes whole groups of three bytes, so that no padding is needed: zeros at the end of a bit set mean nothing. */
static void put_bits(struct jw *w, const uint8_t *bits, size_t len)
{
    char text[WRITTEN_BITS_BYTES / 3 * 4];
    size_t chars = 0;
    for (size_t i = 0; i < len; i += 3) {
        uint32_t group = (uint32_t)bits[i] << 16 | (uint32_t)bits[i + 1] << 8 | bits[i + 2];
        for (int shift = 18; shift >= 0; shift -= 6)
            text[chars++] = alphabet[group >> shift & 63];
    }
    jw_put_str(w, "b", (struct str){text, chars});
}

/* Writes one element for the first handle and those that can follow it, and returns how many it covers. */
static uint32_t write_element(struct jw *w, struct str group, struct str topic,
                              const struct pop_handle *first, uint32_t count)
{
    uint8_t bits[WRITTEN_BITS_BYTES] = {0};
    size_t len = 0;
    uint32_t covered = 0;
    for (; covered < count; covered++) {
        const struct pop_handle *h = &first[covered];
        uint64_t bit = h->offset - first->offset;
        if (h->queue_id != first->queue_id || h->pop_time_ms != first->pop_time_ms || bit >= sizeof bits * 8)
            break;
        bits[bit / 8] |= (uint8_t)(1u << bit % 8);
        len = MAX(len, bit / 8 + 1);
    }
    jw_object(w);
    jw_put_str(w, "c", group);
    jw_put_str(w, "t", topic);
    jw_put_cstr(w, "r", "0");
    jw_put_u64(w, "so", first->offset);
    jw_put_u64(w, "q", first->queue_id);
    jw_put_i64(w, "rq", first->fifo ? POP_FIFO_REVIVE_QID : 0);
    jw_put_u64(w, "pt", first->pop_time_ms);
    jw_put_u64(w, "it", first->invisible_ms);
    put_bits(w, bits, len);
    jw_end_object(w);
    return covered;
}

void pop_batch_write(struct bld *body, struct str group, struct str topic, const struct pop_handle *handles,
                     uint32_t count)
{
    struct jw w = jw_of(body);
    jw_object(&w);
    jw_put_str(&w, "brokerName", handles[0].broker);
    jw_put_array(&w, "acks");
    for (uint32_t i = 0; i < count;)
        i += write_element(&w, group, topic, handles + i, count - i);
    jw_end_array(&w);
    jw_end_object(&w);
}

/* Appends a copy of `start` for each bit that is set. Bit 0 is the lowest of the first byte, and is start's offset. */
static int read_bits(struct str text, const struct pop_batch_ack *start, struct pop_batch_ack *acks,
                     uint32_t *count, struct err *err)
{
    while (text.len > 0 && text.p[text.len - 1] == '=')
        text.len--;
    uint32_t buffer = 0, buffered = 0;
    uint64_t offset = start->handle.offset;
    for (size_t i = 0; i < text.len; i++) {
        const char *digit = memchr(alphabet, text.p[i], sizeof alphabet - 1);
        if (!digit)
            return err_set(err, ERR_INVALID, "the bit set b of a batch ack is not Base64");
        buffer = (buffer & 0xFF) << 6 | (uint32_t)(digit - alphabet);
        buffered += 6;
        if (buffered < 8)
            continue;
        buffered -= 8;
        for (uint32_t byte = buffer >> buffered & 0xFF; byte != 0; byte &= byte - 1) {
            if (*count == POP_BATCH_ACKS_MAX)
                return err_set(err, ERR_INVALID, "a batch ack may name at most %u messages",
                               POP_BATCH_ACKS_MAX);
            acks[*count] = *start;
            acks[(*count)++].handle.offset = offset + (uint64_t)__builtin_ctz(byte);
        }
        offset += 8;
    }
    return 0;
}

int pop_batch_read(const struct json *body, struct pop_batch_ack *acks, uint32_t *count, struct err *err)
{
    struct str broker = json_get_str(body, "brokerName");
    const struct json *list = json_get(body, "acks");
    *count = 0;
    if (list && list->type != JSON_ARRAY && list->type != JSON_NULL)
        return err_set(err, ERR_INVALID, "acks must be an array");
    for (const struct json *e = list ? list->first : NULL; e; e = e->next) {
        int64_t offset = json_get_i64(e, "so", -1), queue_id = json_get_i64(e, "q", -1);
        int64_t pop_time_ms = json_get_i64(e, "pt", -1);
        struct pop_batch_ack start = {.group = json_get_str(e, "c"),
                                      .topic = json_get_str(e, "t"),
                                      .handle = {.broker = broker,
                                                 .queue_id = (uint32_t)queue_id,
                                                 .offset = (uint64_t)offset,
                                                 .pop_time_ms = (uint64_t)pop_time_ms}};
        if (start.group.len == 0 || start.topic.len == 0 || offset < 0 || pop_time_ms < 0 || queue_id < 0 ||
            queue_id > INT32_MAX)
            return err_set(err, ERR_INVALID,
                           "each element of acks needs the names c and t, and so, q and pt of 0 or more");
        struct str retry = json_get_str(e, "r");
        start.handle.of_retry_topic = retry.len > 0 && !str_is(retry, "0");
        int rc = read_bits(json_get_str(e, "b"), &start, acks, count, err);
        if (rc)
            return rc;
    }
    return 0;
}
