/* A body is inflated in bounded steps and once for all readers, and the results take bounded memory. */
#include "broker/pipeline/message/inflater.h"
#include "common/base/mem.h"
#include "tests/lib/check_run.h"

#define BODY_BYTES (1u << 20)
#define STEP_BYTES (64 << 10)

static const char *const methods[] = {"ZLIB", "LZ4", "ZSTD"};
static struct loop *loop;
static struct inflater *inflater;
static struct message messages[3];
static uint32_t steps; /* The last inflate_in_steps has worked in so many calls. */

static void setup(void)
{
    loop = loop_new();
    inflater = inflater_new(loop, 2 * BODY_BYTES + BODY_BYTES / 2);
    char *body = mem_new(BODY_BYTES, 1);
    for (int i = 0; i < 3; i++) {
        uint8_t *packed;
        memset(body, 'a' + i, BODY_BYTES);
        ck_assert_int_eq(
            body_deflate(methods[i], body, BODY_BYTES, &packed, &messages[i].body.len, &messages[i].sys_flag),
            0);
        messages[i].body.p = (const char *)packed;
    }
    free(body);
}

static void teardown(void)
{
    inflater_free(inflater);
    loop_free(loop);
    for (int i = 0; i < 3; i++)
        free((void *)messages[i].body.p);
}

static int inflate_in_steps(int index, size_t max_bytes)
{
    struct inflation *unfinished = NULL;
    struct buf *plain = NULL;
    int rc = ERR_AGAIN;
    for (steps = 0; rc == ERR_AGAIN;) {
        int64_t budget = STEP_BYTES;
        rc = inflater_inflate(inflater, &messages[index], max_bytes, &budget, &unfinished, &plain);
        steps += budget < STEP_BYTES;
    }
    ck_assert(rc == 0 ? plain && plain->len == BODY_BYTES && plain->data[BODY_BYTES - 1] == 'a' + index
                      : !plain);
    buf_unref(plain);
    return rc;
}

START_TEST(the_first_reader_inflates_in_steps_and_the_others_not_at_all)
{
    ck_assert_int_eq(inflate_in_steps(_i, BODY_BYTES), 0);
    ck_assert_uint_ge(steps, BODY_BYTES / STEP_BYTES / 2);
    ck_assert(inflate_in_steps(_i, BODY_BYTES) == 0 && steps == 0);
    ck_assert(inflate_in_steps(_i, BODY_BYTES - 1) == ERR_TOO_LARGE && steps == 0);
}
END_TEST

START_TEST(a_body_that_was_too_large_is_tried_again_only_with_more_room)
{
    ck_assert(inflate_in_steps(0, BODY_BYTES - 1) == ERR_TOO_LARGE && steps > 0);
    ck_assert(inflate_in_steps(0, BODY_BYTES - 1) == ERR_TOO_LARGE && steps == 0);
    ck_assert_int_eq(inflate_in_steps(0, BODY_BYTES), 0);
}
END_TEST

START_TEST(the_same_bytes_with_another_method_are_another_body)
{
    ck_assert_int_eq(inflate_in_steps(1, BODY_BYTES), 0);
    messages[1].sys_flag = SYS_COMPRESSED;
    ck_assert_int_eq(inflate_in_steps(1, BODY_BYTES), ERR_DAMAGED);
}
END_TEST

START_TEST(the_result_that_was_used_longest_ago_makes_room)
{
    static const struct {
        int index;
        bool is_kept;
    } reads[] = {{0, false}, {1, false}, {0, true}, {2, false}, {0, true}, {1, false}};
    for (size_t i = 0; i < sizeof reads / sizeof reads[0]; i++)
        ck_assert(inflate_in_steps(reads[i].index, BODY_BYTES) == 0 && (steps == 0) == reads[i].is_kept);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("inflater");
    TCase *tc = add_case(suite, "inflater", setup, teardown);
    tcase_add_loop_test(tc, the_first_reader_inflates_in_steps_and_the_others_not_at_all, 0, 3);
    tcase_add_test(tc, a_body_that_was_too_large_is_tried_again_only_with_more_room);
    tcase_add_test(tc, the_same_bytes_with_another_method_are_another_body);
    tcase_add_test(tc, the_result_that_was_used_longest_ago_makes_room);
    return run_suite(suite);
}
