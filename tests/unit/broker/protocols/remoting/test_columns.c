/*
 * test_columns.c - the effect and routing columns of requests.def, against each other and against the codes' names.
 * With a wrong effect a dry run makes its change. With a wrong routing a write is repeated after it was stored.
 */
#include "broker/protocols/remoting/handlers.h"
#include "tests/unit/broker/process/rig.h"

#define ROWS_END     (handler_rows + handler_row_count)
#define IS_IN(codes) is_in(row->code, codes, sizeof(codes) / sizeof((codes)[0]))

static bool is_in(int32_t code, const int32_t *codes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (codes[i] == code)
            return true;
    return false;
}

static bool is_named_as_a_read(const char *name)
{
    static const char *const verbs[] = {"GET_", "QUERY_", "VIEW_", "SEARCH_", "PULL_", "AUTH_LIST_"};
    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++)
        if (strstr(name, verbs[i]))
            return true;
    return false;
}

START_TEST(the_effect_fits_the_name)
{
    static const int32_t other_reads[] = {
        CHECK_CLIENT_CONFIG, WATCH_LEADER,          STATS_CHANGES,      MESSAGE_FACTS,    MESSAGE_RECENT,
        TRANSACTION_LIST,    TRANSACTION_STATUS,    DRAIN_LIST,         RESIZE_PLAN,      RAFT_STATUS,
        ABSENT_BROKERS,      JUDGE_REQUEST,         PRODUCER_MEMBERS,   CONSUMERS_THERE,  ACCOUNTS_CHANGED_AT,
        PEEK_MESSAGE,        NOTIFICATION,          POLLING_INFO,       MIGRATION_STATUS, MIGRATION_PENDING,
        STATIC_BACKLOG,      STATIC_PASS_END,       RETIREMENT_STATUS,  PARKED_LIST,      PREVIEW_DELETION,
        CATALOGUE_STATUS,    CATALOGUE_DIFFERENCES, RETENTION_SETTINGS, ORDERED_BACKLOG,  STATIC_FIND_REPEAT,
        PARKED_OF_TOPIC,     USER_CONNECTIONS,      REDELIVERY_CHECK,   LETTER_STATES};
    static const int32_t changes_anyway[] = {UPDATE_AND_GET_GROUP_FORBIDDEN, QUERY_DATA_VERSION,
                                             FORGET_BROKER};
    for (const struct dispatch_row *row = handler_rows; row < ROWS_END; row++) {
        bool reads = IS_IN(other_reads) || (is_named_as_a_read(row->name) && !IS_IN(changes_anyway));
        enum request_effect expected = reads                                    ? EFFECT_READS
                                       : str_starts(str_of(row->name), "SEND_") ? EFFECT_SENDS
                                                                                : EFFECT_CHANGES;
        ck_assert_msg(request_code_effect(row->code) == expected, "%s", row->name);
    }
    ck_assert_int_eq(request_code_effect(31999), EFFECT_CHANGES); /* It has no row. */
}
END_TEST

START_TEST(a_change_is_routed_as_a_write)
{
    /* Their handlers propose no log entry of their own, or must pass the writes of their connection. */
    static const int32_t without_entry[] = {UPDATE_CONSUMER_OFFSET,
                                            HEART_BEAT,
                                            UNREGISTER_CLIENT,
                                            POP_MESSAGE,
                                            POP_LITE_MESSAGE,
                                            TRIGGER_LITE_DISPATCH,
                                            ACK_MESSAGE,
                                            BATCH_ACK_MESSAGE,
                                            CHANGE_MESSAGE_INVISIBLETIME,
                                            CLEAN_EXPIRED_CONSUMEQUEUE,
                                            CLEAN_UNUSED_TOPIC,
                                            DELETE_EXPIRED_COMMITLOG,
                                            CONSUME_MESSAGE_DIRECTLY,
                                            RAFT_TRANSFER,
                                            DRAIN_REPLICA,
                                            RAFT_MEMBERS,
                                            RAFT_SWITCH_SITE,
                                            RAFT_PROMOTE_SITE,
                                            BACKUP,
                                            BACKUP_EXPORT,
                                            UPDATE_AND_CREATE_STATIC_TOPIC,
                                            STATIC_RELEASE,
                                            STATIC_SYNC,
                                            CATALOGUE_EXCHANGE,
                                            CATALOGUE_SHARE,
                                            CLUSTER_JOIN,
                                            STATIC_APPEND};
    for (const struct dispatch_row *row = handler_rows; row < ROWS_END; row++) {
        if (!row->fn)
            continue;
        enum request_effect effect = request_code_effect(row->code);
        bool writes = effect != EFFECT_READS && !IS_IN(without_entry);
        ck_assert_msg(((row->flags & ROW_WRITE) != 0) == writes, "%s", row->name);
        ck_assert_msg(((row->flags & ROW_SEND) != 0) == (effect == EFFECT_SENDS), "%s", row->name);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("columns");
    TCase *tc = add_case(suite, "columns", NULL, NULL);
    tcase_add_test(tc, the_effect_fits_the_name);
    tcase_add_test(tc, a_change_is_routed_as_a_write);
    return run_suite(suite);
}
