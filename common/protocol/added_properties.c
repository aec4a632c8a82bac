/* added_properties.c - the table of what brokers and client libraries add to a message; see added_properties.h. */
#include "common/protocol/added_properties.h"

#define NAME(text) {text, sizeof(text) - 1}

static const struct {
    struct str name;
    enum added_kind kind;
} added[] = {
    {NAME("ARRIVE_TIME"), ADDED_NOTE},
    {NAME("BORN_TIMESTAMP"), ADDED_NOTE},
    {NAME("BUYER_ID"), ADDED_NOTE},
    {NAME("CORRECTION_FLAG"), ADDED_NOTE},
    {NAME("DUP_INFO"), ADDED_NOTE},
    {NAME("EXTEND_UNIQ_INFO"), ADDED_NOTE},
    {NAME("INSTANCE_ID"), ADDED_NOTE},
    {NAME("MAX_OFFSET"), ADDED_NOTE},
    {NAME("MAX_RECONSUME_TIMES"), ADDED_NOTE},
    {NAME("MIN_OFFSET"), ADDED_NOTE},
    {NAME("MQ2_FLAG"), ADDED_NOTE},
    {NAME("ORIGIN_MESSAGE_ID"), ADDED_NOTE},
    {NAME("PROPERTY_FORWARD_QUEUE_ID"), ADDED_NOTE},
    {NAME("PUSH_REPLY_TIME"), ADDED_NOTE},
    {NAME("RECONSUME_TIME"), ADDED_NOTE},
    {NAME("REDIRECT"), ADDED_NOTE},
    {NAME("RETRY_TOPIC"), ADDED_NOTE},
    {NAME("TIMER_DELAY_LEVEL"), ADDED_NOTE},
    {NAME("TIMER_DEL_UNIQKEY"), ADDED_NOTE},
    {NAME("TRANSFER_FLAG"), ADDED_NOTE},
    {NAME("UNIQ_KEY"), ADDED_NOTE},
    {NAME("1ST_POP_TIME"), ADDED_STALE},
    {NAME("CLUSTER"), ADDED_STALE},
    {NAME("CONSUME_START_TIME"), ADDED_STALE},
    {NAME("DLQ_ORIGIN_MESSAGE_ID"), ADDED_STALE},
    {NAME("DLQ_ORIGIN_TOPIC"), ADDED_STALE},
    {NAME("INNER_BASE"), ADDED_STALE},
    {NAME("INNER_MULTI_QUEUE_OFFSET"), ADDED_STALE},
    {NAME("INNER_NUM"), ADDED_STALE},
    {NAME("LMQ_DEDUP_SCOPE"), ADDED_STALE},
    {NAME("LMQ_REDELIVERY"), ADDED_STALE},
    {NAME("LMQ_RESENT_FROM"), ADDED_STALE},
    {NAME("LMQ_RESTORED_FROM"), ADDED_STALE},
    {NAME("MSG_REGION"), ADDED_STALE},
    {NAME("POP_CK"), ADDED_STALE},
    {NAME("POP_CK_OFFSET"), ADDED_STALE},
    {NAME("REAL_QID"), ADDED_STALE},
    {NAME("REAL_TOPIC"), ADDED_STALE},
    {NAME("TIMER_DEQUEUE_MS"), ADDED_STALE},
    {NAME("TIMER_ENQUEUE_MS"), ADDED_STALE},
    {NAME("TIMER_OUT_MS"), ADDED_STALE},
    {NAME("TIMER_ROLL_TIMES"), ADDED_STALE},
    {NAME("TRACE_ON"), ADDED_STALE},
    {NAME("TRANSACTION_CHECK_TIMES"), ADDED_STALE},
    {NAME("TRANSACTION_GIVEN_UP"), ADDED_STALE},
    {NAME("TRANSACTION_LAST_ANSWER"), ADDED_STALE},
    {NAME("TRAN_PREPARED_QUEUE_OFFSET"), ADDED_STALE},
    {NAME("__BORNHOST"), ADDED_STALE},
    {NAME("__CRC32#"), ADDED_STALE},
    {NAME("__transactionId__"), ADDED_STALE},
    {NAME("PGROUP"), ADDED_TRANSACTION},
    {NAME("TRAN_MSG"), ADDED_TRANSACTION},
    {NAME("DELAY"), ADDED_DELAY_LEVEL},
    {NAME("TIMER_DELAY_SEC"), ADDED_DELAY_SECONDS},
    {NAME("TIMER_DELAY_MS"), ADDED_DELAY_MS},
    {NAME("TIMER_DELIVER_MS"), ADDED_DELIVERY_TIME},
    {NAME("LMQ_DURABILITY"), ADDED_DURABILITY},
};

enum added_kind added_kind_of(struct str name)
{
    for (size_t i = 0; i < sizeof added / sizeof added[0]; i++)
        if (str_eq(name, added[i].name))
            return added[i].kind;
    return ADDED_NONE;
}

/* Apply depends on this list, so a change needs a new feature level. */
bool added_varies_between_attempts(struct str name)
{
    static const char *const names[] = {
        "CLUSTER",       "MSG_REGION",   "TRACE_ON",         "REAL_TOPIC",
        "REAL_QID",      "TIMER_OUT_MS", "TIMER_ENQUEUE_MS", "REPLY_TO_CLIENT",
        "TRACE_CONTEXT", "traceparent",  "tracestate",       "uber-trace-id",
        "sw8",           "sw8-x",        "LMQ_RESENT_FROM",  "LMQ_DEDUP_SCOPE"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (str_is(name, names[i]))
            return true;
    return false;
}
