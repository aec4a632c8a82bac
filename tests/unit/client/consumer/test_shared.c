/* test_shared.c - a shared (POP) consumer against mock brokers that lease the messages of one queue each. */
#include "common/protocol/pop.h"
#include "tests/lib/check_run.h"
#include "tests/unit/client/two_brokers.h"

#define OFFSETS 64

/* What a broker has seen of one message. */
struct lease_log {
    atomic_int acks, renewals, releases, back_offs, retries, delay_ms;
    atomic_bool stale;           /* Its handle is refused. */
    atomic_bool ignores_renewal; /* Its next renewal gets no response. */
};

static struct pop_broker {
    atomic_int stored, next, pops, long_polls, batches;
    atomic_bool polls_end_at_once;
    struct lease_log of[OFFSETS];
} pop_brokers[2], *const a = &pop_brokers[0], *const b = &pop_brokers[1];
static atomic_int pop_code;       /* Pops are answered with this code, unless it is 0. */
static atomic_int lost_batches;   /* So many batches lose their connection. */
static atomic_bool renewals_fail; /* Renewals are answered with an error. */
static atomic_int max_attempts, confirmed, unconfirmed, troubles;
static atomic_bool asked_for_order;
static lmq_error last_trouble; /* It is written once, before `troubles` is counted. */

static uint64_t pop_time_of(const struct pop_broker *p)
{
    return 1000 + (uint64_t)(p - pop_brokers);
}

static int32_t answer_pop(struct pop_broker *p, const struct remoting_cmd *cmd, struct remoting_out *out,
                          struct buf **body)
{
    atomic_fetch_add(&p->pops, 1);
    atomic_store(&max_attempts, (int)remoting_i64_or(cmd, FIELD_MAX_ATTEMPTS, 0));
    atomic_store(&asked_for_order, remoting_bool_or(cmd, "order", false));
    int64_t count = remoting_i64_or(cmd, "maxMsgNums", 0);
    ENSURE(count >= 1 && count <= 32 && remoting_i64_or(cmd, "pollTime", -1) == 0);
    if (pop_code != 0 || p->next == p->stored)
        return pop_code != 0 ? pop_code : RC_POLLING_TIMEOUT;
    struct bld text = bld_of(10000);
    for (; count > 0 && p->next < p->stored; count--, p->next++)
        if (put_message)
            put_message(&text, p->next);
        else
            put_stored_of_key(&text, p->next, p->next % 2);
    *body = bld_take(&text);
    remoting_put_i64(out, "popTime", (int64_t)pop_time_of(p));
    remoting_put_i64(out, "restNum", p->stored - p->next);
    return 0;
}

static struct lease_log *log_of(struct pop_broker *p, const struct pop_handle *h)
{
    ENSURE(str_is(h->broker, p == a ? "a" : "b") && h->queue_id == 2 && h->pop_time_ms == pop_time_of(p));
    ENSURE(h->offset < (uint64_t)p->next);
    return &p->of[h->offset];
}

static int32_t answer_batch(struct pop_broker *p, const struct remoting_cmd *cmd, struct remoting_out *out)
{
    static struct pop_batch_ack acks[POP_BATCH_ACKS_MAX];
    if (lost_batches > 0) {
        lost_batches--;
        /* The responses to earlier pops must arrive, because the mock's leases never expire. */
        conn_close_after_write(brokers[p - pop_brokers].conn);
        return MOCK_SILENT;
    }
    struct json_doc *doc;
    struct err err;
    uint32_t count, refused = 0;
    ENSURE(json_parse(cmd->body, 10000, &doc, &err) == 0);
    ENSURE(pop_batch_read(json_root(doc), acks, &count, &err) == 0);
    for (uint32_t i = 0; i < count; i++) {
        struct lease_log *l = log_of(p, &acks[i].handle);
        refused += l->stale;
        l->acks += !l->stale;
    }
    json_free(doc);
    p->batches++;
    remoting_put_i64(out, FIELD_REFUSED, refused);
    return 0;
}

static int32_t answer_single(struct pop_broker *p, const struct remoting_cmd *cmd)
{
    struct pop_handle handle;
    struct err err;
    ENSURE(pop_handle_parse(remoting_str(cmd, "extraInfo"), &handle, &err) == 0);
    struct lease_log *l = log_of(p, &handle);
    if (l->stale)
        return RC_NO_MESSAGE;
    if (cmd->code == ACK_MESSAGE) {
        l->acks++;
    } else if (remoting_bool_or(cmd, FIELD_KEEP_HANDLE, false)) {
        l->renewals++;
        if (atomic_exchange(&l->ignores_renewal, false))
            return MOCK_SILENT;
        return renewals_fail ? RC_SYSTEM_ERROR : 0;
    } else if (remoting_bool_or(cmd, FIELD_SUSPEND, false)) {
        l->releases++;
    } else if (remoting_bool_or(cmd, FIELD_BACK_OFF, false)) {
        l->back_offs++;
    } else {
        l->delay_ms = (int)remoting_i64_or(cmd, "invisibleTime", -1);
        l->retries++;
    }
    return 0;
}

static int32_t pop_script(struct mock *m, struct remoting_out *out, struct buf **body)
{
    struct pop_broker *p = &pop_brokers[m - brokers];
    hold(m->cmd.code);
    switch (m->cmd.code) {
    case POP_MESSAGE:
        return answer_pop(p, &m->cmd, out, body);
    case NOTIFICATION:
        p->long_polls++;
        return p->next < p->stored || p->polls_end_at_once ? 0 : MOCK_SILENT;
    case BATCH_ACK_MESSAGE:
        return answer_batch(p, &m->cmd, out);
    case ACK_MESSAGE:
    case CHANGE_MESSAGE_INVISIBLETIME:
        return answer_single(p, &m->cmd);
    default:
        ENSURE(m->cmd.code != PULL_MESSAGE && m->cmd.code != GET_CONSUMER_LIST_BY_GROUP);
        return 0;
    }
}

static void use_pop_brokers(void)
{
    brokers[0].script = brokers[1].script = pop_script;
    snprintf(route, sizeof route,
             "{\"brokerDatas\":[{\"brokerAddrs\":{\"0\":\"%s\"},\"brokerName\":\"a\",\"cluster\":\"c\"},"
             "{\"brokerAddrs\":{\"0\":\"%s\"},\"brokerName\":\"b\",\"cluster\":\"c\"}],\"queueDatas\":["
             "{\"brokerName\":\"a\",\"perm\":6,\"readQueueNums\":1,\"writeQueueNums\":1},"
             "{\"brokerName\":\"b\",\"perm\":6,\"readQueueNums\":1,\"writeQueueNums\":1}]}",
             brokers[0].address, brokers[1].address);
}

static void on_ack(void *arg, const lmq_message *m, const lmq_error *why)
{
    (void)arg;
    struct lease_log *l = &(strcmp(lmq_message_broker(m), "a") == 0 ? a : b)->of[lmq_message_queue_offset(m)];
    ENSURE(why ? why->status == LMQ_NOT_FOUND && l->stale : l->acks > 0);
    atomic_fetch_add(why ? &unconfirmed : &confirmed, 1);
}

static void on_trouble(void *arg, const lmq_error *trouble)
{
    (void)arg;
    if (troubles == 0)
        last_trouble = *trouble;
    troubles++;
}

/* Replaces the fixture's consumer by a shared one. `name` is a setting, or NULL. */
static void make_shared(const char *tags, const char *name, const char *value)
{
    free_client();
    at_mocks(use_pop_brokers);
    lmq_options *o = options();
    set(o, "answerTimeoutMillis", "30000");
    if (name)
        set(o, name, value);
    lmq_options_on_error(o, on_trouble, NULL);
    make_client(o);
    lmq_options_free(o);
    ck_assert_int_eq(lmq_consumer_new(client, "g", LMQ_SHARED, &consumer, &error), LMQ_OK);
    ck_assert_int_eq(lmq_consumer_subscribe(consumer, "T", tags, &error), LMQ_OK);
    ck_assert_int_eq(lmq_consumer_on_ack(consumer, on_ack, NULL), LMQ_OK);
}

static void start_polling(int messages)
{
    b->stored = messages;
    ck_assert_int_eq(lmq_consumer_start_polling(consumer, &error), LMQ_OK);
}

static lmq_token take(int offset)
{
    lmq_message *m = NULL;
    size_t count;
    ck_assert_int_eq(lmq_consumer_poll(consumer, WAIT_MS, &m, 1, &count, &error), LMQ_OK);
    ck_assert_uint_eq(count, 1);
    ck_assert_int_eq(lmq_message_queue_offset(m), offset);
    lmq_token token = lmq_message_token(m);
    lmq_message_free(m);
    return token;
}

static size_t poll_now(void)
{
    lmq_message *m = NULL;
    size_t count;
    ck_assert_int_eq(lmq_consumer_poll(consumer, 0, &m, 1, &count, &error), LMQ_OK);
    lmq_message_free(m);
    return count;
}

static void finish(lmq_token token)
{
    ck_assert_int_eq(lmq_consumer_finish(consumer, token, LMQ_CONSUMED, &error), LMQ_OK);
}

static void close_consumer(void)
{
    lmq_consumer_free(consumer);
    consumer = NULL;
}

START_TEST(test_messages_of_two_groups_are_acknowledged_once_though_a_connection_is_lost)
{
    make_shared("*", "maxReconsumeTimes", "2");
    a->stored = b->stored = 30;
    lost_batches = 1;
    ck_assert_int_eq(lmq_consumer_start(consumer, on_message, NULL, &error), LMQ_OK);
    WAIT_UNTIL(confirmed == 60 && a->long_polls > 0 && b->long_polls > 0);
    close_consumer();
    for (int i = 0; i < 30; i++)
        ck_assert(a->of[i].acks == 1 && b->of[i].acks == 1);
    ck_assert(seen_count == 60 && lost_batches == 0 && max_attempts == 3 && !asked_for_order);
}
END_TEST

START_TEST(test_commit_waits_for_the_broker_and_acknowledgements_gather_meanwhile)
{
    make_shared("*", NULL, NULL);
    start_polling(6);
    lmq_token tokens[6];
    for (int i = 0; i < 6; i++)
        tokens[i] = take(i);
    held_request = BATCH_ACK_MESSAGE;
    for (int i = 0; i < 6; i++) {
        finish(tokens[i]);
        ck_assert_int_eq(lmq_consumer_commit(consumer, 1, &error), LMQ_TIMEOUT);
    }
    ck_assert_int_eq(confirmed, 0);
    held_request = 0;
    ck_assert_int_eq(lmq_consumer_commit(consumer, WAIT_MS, &error), LMQ_OK);
    ck_assert_int_eq(confirmed, 6);
    ck_assert_int_le(b->batches, 3);
}
END_TEST

START_TEST(test_a_stale_handle_fails_its_own_acknowledgement_only)
{
    make_shared("*", NULL, NULL);
    start_polling(3);
    lmq_token tokens[3];
    for (int i = 0; i < 3; i++)
        tokens[i] = take(i);
    b->of[1].stale = true;
    for (int i = 0; i < 3; i++)
        finish(tokens[i]);
    ck_assert_int_eq(lmq_consumer_commit(consumer, WAIT_MS, &error), LMQ_IO);
    ck_assert(confirmed == 2 && unconfirmed == 1);
    ck_assert_int_eq(lmq_consumer_commit(consumer, WAIT_MS, &error), LMQ_OK);
}
END_TEST

START_TEST(test_a_retry_has_its_delay_or_the_groups)
{
    make_shared("*", NULL, NULL);
    start_polling(2);
    ck_assert_int_eq(lmq_consumer_retry(consumer, take(0), 1234, &error), LMQ_OK);
    ck_assert_int_eq(lmq_consumer_finish(consumer, take(1), LMQ_RETRY_LATER, &error), LMQ_OK);
    ck_assert_int_eq(lmq_consumer_commit(consumer, WAIT_MS, &error), LMQ_OK);
    ck_assert(b->of[0].retries == 1 && b->of[0].delay_ms == 1234 && b->of[1].back_offs == 1);
    ck_assert(confirmed == 0 && b->batches == 0 && max_attempts == 0);
}
END_TEST

static void *free_consumer(void *arg)
{
    lmq_consumer_free(arg);
    return NULL;
}

START_TEST(test_a_lease_is_renewed_while_a_listener_runs_even_during_the_close)
{
    make_shared("*", "popInvisibleTime", "100");
    b->stored = 1;
    held = true;
    ck_assert_int_eq(lmq_consumer_start(consumer, on_message, NULL, &error), LMQ_OK);
    WAIT_UNTIL(running == 1 && b->of[0].renewals >= 1);
    pthread_t closer;
    ck_assert_int_eq(pthread_create(&closer, NULL, free_consumer, consumer), 0);
    int renewals = b->of[0].renewals;
    WAIT_UNTIL(b->of[0].renewals >= renewals + 3);
    held = false;
    pthread_join(closer, NULL);
    consumer = NULL;
    ck_assert_int_eq(confirmed, 1);
}
END_TEST

START_TEST(test_a_message_is_not_given_while_its_lease_is_in_doubt)
{
    make_shared("*", "popInvisibleTime", "100");
    renewals_fail = true;
    start_polling(2);
    WAIT_UNTIL(b->of[0].renewals >= 3);
    ck_assert_uint_eq(poll_now(), 0);
    b->of[0].stale = _i == 1;
    renewals_fail = false;
    finish(take(_i));
}
END_TEST

/* A renewal that arrived after the retry would replace the retry's delay. */
START_TEST(test_a_retry_waits_for_a_renewal_in_flight)
{
    make_shared("*", "popInvisibleTime", "100");
    start_polling(3);
    lmq_token tokens[3];
    for (int i = 0; i < 3; i++)
        tokens[i] = take(i);
    b->of[0].ignores_renewal = true;
    WAIT_UNTIL(!b->of[0].ignores_renewal);
    for (int i = 0; i < 2; i++)
        ck_assert_int_eq(lmq_consumer_retry(consumer, tokens[i], 1234, &error), LMQ_OK);
    WAIT_UNTIL(b->of[1].retries == 1);
    ck_assert_int_eq(b->of[0].retries, 0);
    lost_batches = 1; /* The renewal is sent again on the next connection, and is answered there. */
    finish(tokens[2]);
    WAIT_UNTIL(b->of[0].retries == 1 && confirmed == 1);
}
END_TEST

START_TEST(test_closing_gives_everything_back)
{
    make_shared("*", NULL, NULL);
    start_polling(OFFSETS);
    (void)take(0);
    WAIT_UNTIL(b->next == 2);
    close_consumer();
    ck_assert_int_eq(b->next, 2); /* A program that polls one message at a time has one more waiting. */
    ck_assert(b->of[0].retries == 1 && b->of[0].delay_ms == 0 && b->of[0].releases == 0);
    ck_assert(b->of[1].retries == 0 && b->of[1].releases == 1);
}
END_TEST

START_TEST(test_a_pause_gives_back_what_waits_and_what_is_on_its_way)
{
    make_shared("*", NULL, NULL);
    held_request = _i == 0 ? POP_MESSAGE : 0;
    start_polling(2);
    lmq_consumer_counters n;
    WAIT_UNTIL(_i == 0 ? holding : (lmq_consumer_count(consumer, &n), n.lag == 2));
    ck_assert_int_eq(lmq_consumer_pause(consumer, NULL, &error), LMQ_OK);
    held_request = 0;
    WAIT_UNTIL(b->of[0].releases == 1);
    ck_assert_uint_eq(poll_now(), 0);
    ck_assert_int_eq(lmq_consumer_resume(consumer, NULL, &error), LMQ_OK);
    finish(take(1));
}
END_TEST

START_TEST(test_no_more_is_leased_than_the_threshold)
{
    make_shared("*", "pullThresholdForQueue", "3");
    b->stored = 10;
    held = true;
    ck_assert_int_eq(lmq_consumer_start(consumer, on_message, NULL, &error), LMQ_OK);
    WAIT_UNTIL(running == 3);
    ck_assert_int_eq(b->next, 3);
    held = false;
    WAIT_UNTIL(confirmed == 10);
    ck_assert_int_eq(most_running, 3);
}
END_TEST

START_TEST(test_no_more_is_leased_once_the_bytes_are_at_their_threshold)
{
    make_shared("*", "pullThresholdSizeForQueue", "1024");
    a->polls_end_at_once = true;
    b->stored = OFFSETS;
    held = true;
    ck_assert_int_eq(lmq_consumer_start(consumer, on_message, NULL, &error), LMQ_OK);
    WAIT_UNTIL(running == 20); /* The first pop asks for one message for each thread. */
    int rounds = a->pops + 3;  /* Each round of the empty source takes a tick. */
    WAIT_UNTIL(a->pops >= rounds);
    ck_assert_int_eq(b->pops, 1);
    held = false;
    WAIT_UNTIL(confirmed == OFFSETS);
}
END_TEST

/* Even offsets have one key and odd ones another. */
static lmq_consume fail_first_message(void *arg, const lmq_message *m)
{
    (void)on_message(arg, m);
    return lmq_message_queue_offset(m) == 0 ? LMQ_RETRY_LATER : LMQ_CONSUMED;
}

START_TEST(test_a_failed_fifo_message_takes_the_rest_of_its_key_back_to_the_broker)
{
    make_shared("*", NULL, NULL);
    b->stored = 6;
    ck_assert_int_eq(lmq_consumer_start_orderly(consumer, fail_first_message, NULL, &error), LMQ_OK);
    WAIT_UNTIL(confirmed == 3 && b->of[0].retries == 1 && b->of[2].releases == 1 && b->of[4].releases == 1);
    ck_assert(asked_for_order && seen_count == 4 && b->of[0].delay_ms == 1000);
    for (int i = 0, next_odd = 1; i < 4; i++) {
        ck_assert(seen[i] == 0 || seen[i] == next_odd);
        next_odd += seen[i] == 0 ? 0 : 2;
    }
}
END_TEST

static lmq_consume hold_first_message(void *arg, const lmq_message *m)
{
    return lmq_message_queue_offset(m) == 0 ? on_message(arg, m) : LMQ_CONSUMED;
}

/* The listener stays in message 0. Its lease outlasts the test, so no renewal is due. */
static void start_stuck_at_first_message(void)
{
    make_shared("*", "popInvisibleTime", "600000");
    b->polls_end_at_once = held = true;
    b->stored = 1;
    ck_assert_int_eq(lmq_consumer_start_orderly(consumer, hold_first_message, NULL, &error), LMQ_OK);
    WAIT_UNTIL(running == 1);
}

START_TEST(test_a_key_goes_on_when_its_message_is_skipped_while_the_listener_has_it)
{
    start_stuck_at_first_message();
    b->of[0].stale = true;
    b->stored = 5;
    WAIT_UNTIL(b->of[2].acks == 1 && b->of[4].acks == 1);
    ck_assert_int_eq(running, 1);
    held = false;
    close_consumer();
    ck_assert(confirmed == 4 && unconfirmed == 0 && seen_count == 1);
}
END_TEST

START_TEST(test_a_key_waits_for_its_message_while_the_broker_renews_the_lease)
{
    start_stuck_at_first_message();
    b->stored = 3;
    WAIT_UNTIL(b->of[0].renewals == 1);
    b->stored = 4; /* The acknowledgement of this other key's message follows the renewal's response. */
    WAIT_UNTIL(b->of[3].acks == 1);
    ck_assert_int_eq(b->of[2].acks, 0);
    held = false;
    WAIT_UNTIL(confirmed == 4);
}
END_TEST

/* "Aa" and "BB" have the same hash. */
static void put_tagged(struct bld *to, int64_t offset)
{
    put_stored_with(to, offset, str_of(offset == 0 ? "TAGS\001BB\002" : "TAGS\001Aa\002"));
}

START_TEST(test_a_message_with_another_tag_is_acknowledged_unseen)
{
    make_shared("Aa", NULL, NULL);
    put_message = put_tagged;
    start_polling(2);
    finish(take(1));
    close_consumer();
    ck_assert(b->of[0].acks == 1 && b->of[1].acks == 1 && confirmed == 1);
}
END_TEST

START_TEST(test_a_broker_without_pop_is_reported)
{
    make_shared("*", NULL, NULL);
    pop_code = RC_NOT_SUPPORTED;
    start_polling(1);
    WAIT_UNTIL(troubles > 0);
    ck_assert_int_eq(last_trouble.status, LMQ_REFUSED);
    ck_assert_ptr_nonnull(strstr(last_trouble.text, "needs POP of LedgerMQ 0.3"));
    pop_code = 0; /* The broker has been upgraded. */
    finish(take(0));
}
END_TEST

START_TEST(test_calls_about_queues_are_refused)
{
    ck_assert_int_eq(lmq_consumer_on_ack(consumer, on_ack, NULL), LMQ_INVALID);
    make_shared("*", NULL, NULL);
    lmq_queue queue = {"T", "b", 0};
    ck_assert_int_eq(lmq_consumer_assign(consumer, &queue, 1, &error), LMQ_INVALID);
    ck_assert_int_eq(lmq_consumer_on_queue(consumer, NULL, NULL), LMQ_INVALID);
    ck_assert_int_eq(lmq_consumer_set_once(consumer, LMQ_ONCE_BY_ID, &error), LMQ_INVALID);
    start_polling(0);
    ck_assert_int_eq(lmq_consumer_on_ack(consumer, NULL, NULL), LMQ_INVALID);
    ck_assert_int_eq(lmq_consumer_seek(consumer, &queue, 0, &error), LMQ_INVALID);
    ck_assert_int_eq(lmq_consumer_pause(consumer, &queue, &error), LMQ_INVALID);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("shared");
    TCase *t = add_case(s, "shared", setup, teardown);
    tcase_add_test(t, test_messages_of_two_groups_are_acknowledged_once_though_a_connection_is_lost);
    tcase_add_test(t, test_commit_waits_for_the_broker_and_acknowledgements_gather_meanwhile);
    tcase_add_test(t, test_a_stale_handle_fails_its_own_acknowledgement_only);
    tcase_add_test(t, test_a_retry_has_its_delay_or_the_groups);
    tcase_add_test(t, test_a_lease_is_renewed_while_a_listener_runs_even_during_the_close);
    tcase_add_loop_test(t, test_a_message_is_not_given_while_its_lease_is_in_doubt, 0, 2);
    tcase_add_test(t, test_a_retry_waits_for_a_renewal_in_flight);
    tcase_add_test(t, test_closing_gives_everything_back);
    tcase_add_loop_test(t, test_a_pause_gives_back_what_waits_and_what_is_on_its_way, 0, 2);
    tcase_add_test(t, test_no_more_is_leased_than_the_threshold);
    tcase_add_test(t, test_no_more_is_leased_once_the_bytes_are_at_their_threshold);
    tcase_add_test(t, test_a_failed_fifo_message_takes_the_rest_of_its_key_back_to_the_broker);
    tcase_add_test(t, test_a_key_goes_on_when_its_message_is_skipped_while_the_listener_has_it);
    tcase_add_test(t, test_a_key_waits_for_its_message_while_the_broker_renews_the_lease);
    tcase_add_test(t, test_a_message_with_another_tag_is_acknowledged_unseen);
    tcase_add_test(t, test_a_broker_without_pop_is_reported);
    tcase_add_test(t, test_calls_about_queues_are_refused);
    return run_suite(s);
}
