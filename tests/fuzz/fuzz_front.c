/*
 * fuzz_front.c - requests about messages that wait, from clients that say anything: decisions about transactions (37),
 * messages given back (36), recall handles (370), and what operators ask. A leader must answer each of them once, and
 * deliver a transaction once, and only when somebody has committed it.
 *
 * The first byte says whether transactions are given up at once. Each request is a byte for its code, and then its
 * fields: a byte that names an earlier message, or a text. Any bytes as a frame: fuzz_remoting.c.
 */
#include <check.h>

#include "common/base/ensure.h"

/* The rig of the unit tests, without their runner. */
#undef ck_assert_msg
#define ck_assert_msg(cond, ...) ENSURE(cond)

#define RIG_ALL_MODULES
#include "broker/messaging/delay/recall.h"
#include "broker/pipeline/replica/level.h"
#include "broker/state/index/keys.h"
#include "broker/storage/retention/move.h"
#include "common/base/log.h"
#include "tests/unit/broker/process/rig.h"

#define REQUESTS_MAX 40
#define KNOWN_MAX    8u
#define TEXT_MAX     300u

static struct known {
    char position[24], queue_offset[24], handle[RECALL_HANDLE_MAX];
} known[KNOWN_MAX];
static uint32_t known_count;
static uint64_t
    committed[REQUESTS_MAX]; /* positions of half messages, as in the requests that were answered with "ok" */
static uint32_t committed_count;

/* Up to `max` bytes without a NUL; their number comes first. */
static const char *any_text(struct rd *in, char out[TEXT_MAX + 1])
{
    size_t len = rd_u8(in);
    struct str s = rd_str(in, len < rd_left(in) ? len : rd_left(in));
    for (size_t i = 0; i < s.len; i++)
        out[i] = s.p[i] ? s.p[i] : ' ';
    out[s.len] = '\0';
    return out;
}

/* That of an earlier message, one beside it, or a text. */
static const char *any_number(struct rd *in, bool offset, char out[TEXT_MAX + 1])
{
    uint8_t n = rd_u8(in);
    const struct known *k = &known[n % KNOWN_MAX];
    int64_t value;
    if (n >= 192)
        return any_text(in, out);
    if (n < 128 || !str_to_i64(str_of(offset ? k->queue_offset : k->position), &value))
        return offset ? k->queue_offset : k->position;
    snprintf(out, TEXT_MAX, "%lld", (long long)value + (int8_t)rd_u8(in));
    return out;
}

/* An offset message id. */
static const char *any_id(struct rd *in, char out[TEXT_MAX + 1])
{
    int64_t position;
    const char *number = any_number(in, false, out);
    if (str_to_i64(str_of(number), &position) && position >= 0)
        message_id_format(&rig.f.store_host, (uint64_t)position, out);
    else
        snprintf(out, TEXT_MAX, "%s", number);
    return out;
}

/* A good one, any text, or any text in the form of one. */
static const char *any_handle(struct rd *in, char out[RECALL_HANDLE_MAX])
{
    char text[TEXT_MAX + 1];
    uint8_t n = rd_u8(in);
    if (n < 128)
        return known[n % KNOWN_MAX].handle;
    any_text(in, text);
    if (n < 192)
        snprintf(out, RECALL_HANDLE_MAX, "%s", text);
    else
        base64_write(text, strlen(text), out);
    return out;
}

/* To queue 0 of topic T: ordinary, delayed, with a timer, of a transaction, or with any properties. */
static void send_message(int32_t opaque, struct rd *in)
{
    static const char *const forms[] = {"KEYS\1a b\2", "DELAY\0012\2", "TIMER_DELAY_SEC\00190\2",
                                        "TRAN_MSG\1true\2", "TRAN_MSG\1true\2TIMER_DELAY_SEC\00190\2"};
    char text[TEXT_MAX + 1];
    uint8_t n = rd_u8(in);
    const char *properties = n < 5 * 40 ? forms[n % 5] : any_text(in, text);
    rig_ask(opaque, SEND_MESSAGE, SEND_FIELDS("T", "0", properties));
    rig_settle();
    struct sockaddr_in store;
    uint64_t position;
    struct known *k = &known[known_count % KNOWN_MAX];
    if (!rig_answered(opaque) || rig_answer(opaque)->code != RC_SUCCESS ||
        message_id_parse(remoting_str(rig_answer(opaque), "msgId"), &store, &position) != 0)
        return;
    known_count++;
    snprintf(k->position, sizeof k->position, "%llu", (unsigned long long)position);
    snprintf(k->queue_offset, sizeof k->queue_offset, "%lld", (long long)rig_number(opaque, "queueOffset"));
    (void)str_copy(remoting_str(rig_answer(opaque), "recallHandle"), k->handle, sizeof k->handle);
}

/* Whatever is asked for, the group's offset stays inside the queue. */
static void move_offsets(int32_t opaque, struct rd *in)
{
    static const int32_t codes[] = {INVOKE_BROKER_TO_RESET_OFFSET, CLONE_GROUP_OFFSET, MOVE_OFFSETS};
    char texts[4][TEXT_MAX + 1];
    uint8_t n = rd_u8(in);
    for (size_t i = 0; i < 4; i++)
        any_text(in, texts[i]);
    rig_consumer("CLUSTERING", "CONSUME_PASSIVELY", "*", 1);
    rig_ask_body(opaque, codes[n % 3], str_of(texts[0]), "group", "g", "destGroup", "h", "srcGroup",
                 n & 4 ? "g" : "", "topic", n & 8 ? "" : "T", "timestamp", texts[1], "queueId", texts[2],
                 "offset", texts[3], NULL);
    rig_settle();
    uint64_t offset;
    ENSURE(state_offset(rig.f.state, STR("g"), STR("T"), 0, &offset) != 0 || offset <= rig_end_of("T", 0));
}

static void ask(int32_t opaque, struct rd *in)
{
    char a[TEXT_MAX + 1], b[TEXT_MAX + 1], c[TEXT_MAX + 1], handle[RECALL_HANDLE_MAX];
    static const char *const decisions[] = {"0", "8", "12"}, *const levels[] = {"-1", "0", "2", "99"};
    uint8_t code = rd_u8(in), n;
    const char *position = "", *queue_offset, *decision = "";
    switch (code % 8) {
    case 0:
        send_message(opaque, in);
        break;
    case 1:
        position = any_number(in, false, a);
        queue_offset = any_number(in, true, b);
        n = rd_u8(in);
        decision = n < 240 ? decisions[n % 3] : any_text(in, c);
        rig_ask(opaque, END_TRANSACTION, "producerGroup", n % 16 ? "p" : "q", "commitLogOffset", position,
                "tranStateTableOffset", queue_offset, "commitOrRollback", decision);
        break;
    case 2:
        position = any_number(in, false, a);
        n = rd_u8(in);
        rig_ask(opaque, CONSUMER_SEND_MSG_BACK, "group", n % 16 ? "g" : "h", "offset", position, "delayLevel",
                n < 240 ? levels[n % 4] : any_text(in, b), "maxReconsumeTimes", any_text(in, c),
                "originTopic", "T", "originMsgId", "x");
        break;
    case 3:
        rig_ask(opaque, RECALL_MESSAGE, "producerGroup", "p", "topic", "T", "recallHandle",
                any_handle(in, handle));
        break;
    case 4:
        rig_ask(opaque, RESUME_CHECK_HALF_MESSAGE, "msgId", any_id(in, a));
        break;
    case 5:
        position = any_number(in, false, a);
        rig_ask(opaque, TRANSACTION_STATUS, "commitLogOffset", position, "tranStateTableOffset",
                any_number(in, true, b));
        break;
    case 6:
        mover_start(rig.m.mover, rig.log_len); /* all that waits lies somewhere else from now on */
        rig_settle();
        return;
    default:
        if (code >= 128)
            move_offsets(opaque, in);
        else
            rig_ask(opaque, VIEW_MESSAGE_BY_ID, "offset", any_number(in, false, a));
    }
    rig_settle();
    ENSURE(rig.answer_count[opaque] == 1);
    int64_t half;
    if (code % 8 == 1 && rig_answer(opaque)->code == RC_SUCCESS && str_to_i64(str_of(decision), &half) &&
        half == 8 && str_to_i64(str_of(position), &half))
        committed[committed_count++] = (uint64_t)half;
}

/* Whatever else its properties are, the last of its keys, or else its id, finds a message. */
static void check_found(const struct message *m, uint64_t position)
{
    struct message_labels labels = message_labels(m->properties);
    struct str key = labels.id, next;
    for (uint32_t i = 1; i < m->total_size / KEY_BYTES_PER_ROW && message_next_key(&labels.keys, &next); i++)
        key = next;
    if (key.len == 0)
        return;
    struct remoting_out out;
    remoting_request(&out, REMOTING_BINARY, QUERY_MESSAGE, 0, false);
    remoting_put_str(&out, "topic", m->topic);
    remoting_put_str(&out, "key", key);
    remoting_put_i64(&out, "maxNum", 1);
    remoting_put_i64(&out, "beginTimestamp", (int64_t)m->store_ms);
    remoting_put_i64(&out, "endTimestamp", (int64_t)m->store_ms);
    remoting_put_i64(&out, FIELD_BEFORE, (int64_t)position + 1);
    rig_again(0);
    rig_send(rig_client(), &out, STR(""));
    rig_until(rig_answered(0));
    ENSURE(rig_answer(0)->code == RC_SUCCESS &&
           get_be64(rig_answer(0)->body.p + MESSAGE_POSITION_AT) == position);
}

/* Each committed message of the queue belongs to a commit of its own. */
static void check_delivered(void)
{
    uint64_t min, max;
    if (state_queue_bounds(rig.f.state, STR("T"), 0, &min, &max) != 0)
        return;
    for (uint64_t offset = min; offset < max; offset++) {
        struct index_row row;
        struct message m;
        uint32_t n, i = 0;
        int rc = state_rows(rig.f.state, STR("T"), 0, offset, 1, &row, &n);
        ENSURE(rc == 0);
        rc = message_decode(rig.log + row.position, row.size, true, &m);
        ENSURE(rc == 0);
        check_found(&m, row.position);
        if ((m.sys_flag & 12) != 8)
            continue;
        while (i < committed_count && committed[i] != m.prepared_offset)
            i++;
        ENSURE(i < committed_count);
        for (; i < committed_count; i++)
            if (committed[i] == m.prepared_offset)
                committed[i] = UINT64_MAX; /* those that repeat it, too */
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rd in = rd_of(data, size);
    log_set_level(LOG_LEVEL_ERROR);
    memset(known, 0, sizeof known);
    known_count = committed_count = 0;
    rig_begin();
    rig.is_one_turn = true;
    if (rd_u8(&in) % 4 == 0) {
        rig.settings.check_max = GIVE_UP_UNASKED;
        rig.settings.check_first_ms = 0;
    }
    rig_settle();
    for (int32_t i = 1; i <= REQUESTS_MAX && rd_left(&in) > 0; i++)
        ask(i, &in);
    check_delivered();
    rig_end();
    return 0;
}
