/* test_introducer.c - which answers of the nameserver make the leader look at a topic again. The test stands in for
 * the registrar, the connections and the clock. */
#include <time.h>

#include "broker/registration/introducer.h"
#include "common/rpc/caller.h"
#include "tests/unit/broker/front/rig.h"

static const struct answer {
    int failed;
    int32_t code;
    const char *body;
    bool comes_again;
} answers[] = {{0, RC_SUCCESS, "[{\"brokerName\":\"broker-b\"}]", true},
               {0, RC_SUCCESS, "[]", false},
               {0, RC_SUCCESS, "no JSON", false},
               {0, RC_SYSTEM_ERROR, "", false}, /* as RocketMQ's nameserver, and so is the next */
               {ERR_TIMEOUT, 0, "", false}};

static const struct answer
    *about_first; /* to ABSENT_BROKERS; of the topic Last a broker group is always absent */
static uint32_t looks_at_first, looks_at_last;
static uint64_t skipped_ms;

uint64_t clock_mono_ms(void)
{
    return clock_mono_us() / 1000;
}

uint64_t clock_mono_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000 + skipped_ms * 1000;
}

uint64_t clock_wall_ms(void)
{
    return UINT64_C(1700000000000) + clock_mono_ms();
}

uint64_t clock_month_start_ms(uint64_t wall_ms, int months_later, bool utc)
{
    (void)months_later, (void)utc;
    return wall_ms;
}

void clock_text(uint64_t wall_ms, char text[CLOCK_TEXT_SIZE])
{
    snprintf(text, CLOCK_TEXT_SIZE, "%llu", (unsigned long long)wall_ms);
}

uint32_t clock_hour(void)
{
    return 12;
}

bool registrar_has_list(const struct registrar *r)
{
    (void)r;
    return true;
}

const char *registrar_nameserver(const struct registrar *r)
{
    (void)r;
    return "127.0.0.1:9876";
}

bool routing_knows_other_groups(const struct routing *r)
{
    (void)r;
    return false;
}

struct caller *caller_new(struct loop *loop, const char *host, uint16_t port, uint32_t connect_ms,
                          const struct caller_ops *ops, void *user)
{
    (void)loop, (void)host, (void)port, (void)connect_ms, (void)ops, (void)user;
    return malloc(1);
}

void caller_free(struct caller *c)
{
    free(c);
}

const char *caller_address(const struct caller *c)
{
    (void)c;
    return registrar_nameserver(NULL);
}

void caller_send(struct caller *c, struct remoting_out *out, const void *body, size_t body_len,
                 uint32_t timeout_ms, caller_fn fn, void *arg)
{
    (void)c, (void)timeout_ms;
    struct buf *frame;
    struct remoting_cmd question = {0};
    struct err err;
    ck_assert_int_eq(remoting_encode(out, body, body_len, &frame), 0);
    ck_assert_int_eq(remoting_decode(frame->data, frame->len, &question, &err), 0);
    bool first = str_is(remoting_str(&question, "topic"), "First");
    bool last = str_is(remoting_str(&question, "topic"), "Last");
    if (question.code == ABSENT_BROKERS) {
        const struct answer *a = first ? about_first : &answers[last ? 0 : 1];
        fn(arg, a->failed,
           a->failed ? NULL : &(struct remoting_cmd){.code = a->code, .body = str_of(a->body)});
    } else {
        looks_at_first += first;
        looks_at_last += last;
        fn(arg, 0, &(struct remoting_cmd){.code = RC_TOPIC_NOT_EXIST});
    }
    remoting_release(&question);
    buf_unref(frame);
}

/* A round begins at the first topic that needs one. Asking in vain would go on for as long as a topic is empty. */
START_TEST(only_an_absent_broker_group_is_a_reason_to_ask_again)
{
    about_first = &answers[_i];
    looks_at_first = looks_at_last = 0;
    rig_ask(1, UPDATE_AND_CREATE_TOPIC, "topic", "First", "readQueueNums", "1", "writeQueueNums", "1");
    rig_settle();
    rig_ask(2, UPDATE_AND_CREATE_TOPIC, "topic", "Last", "readQueueNums", "1", "writeQueueNums", "1");
    rig_settle();
    rig_expect(1, RC_SUCCESS);
    rig_expect(2, RC_SUCCESS);
    struct introducer *in = introducer_new(&rig.f, NULL, NULL);
    for (uint32_t round = 1; round <= 3; round++) {
        rig_until(looks_at_last == round);
        ck_assert_uint_eq(looks_at_first, about_first->comes_again ? round : 1);
        skipped_ms += 10000; /* more than the pause between rounds */
    }
    introducer_free(in);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("broker/registration/introducer");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_checked_fixture(t, rig_begin, rig_end);
    tcase_add_loop_test(t, only_an_absent_broker_group_is_a_reason_to_ask_again, 0,
                        sizeof answers / sizeof answers[0]);
    suite_add_tcase(s, t);
    return rig_main(s);
}
