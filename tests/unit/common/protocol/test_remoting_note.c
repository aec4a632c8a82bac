/* test_remoting_note.c - a note gives back what decoding gives, after frame and note have been moved. */
#include <check.h>

#include "common/base/mem.h"
#include "common/protocol/remoting_note.h"

static uint32_t note[2048];

static struct buf *json_frame(const char *header, const char *body)
{
    struct bld w = bld_of(1u << 20);
    uint8_t *head = bld_room(&w, 8);
    put_be32(head, (uint32_t)(4 + strlen(header) + strlen(body)));
    put_be32(head + 4, (uint32_t)strlen(header));
    bld_fmt(&w, "%s%s", header, body);
    return bld_take(&w);
}

static void expect_same_text(struct str a, struct str b)
{
    ck_assert(!a.p == !b.p);
    ck_assert(str_eq(a, b));
}

/* Returns the length of the note. */
static size_t expect_same_command(struct buf *frame)
{
    struct remoting_cmd decoded = {0}, noted = {0};
    struct buf *original = buf_copy(frame->data, frame->len);
    size_t len = remoting_note_write(original->data, original->len, note, sizeof note);
    ck_assert_uint_gt(len, 0);
    void *moved = mem_copy(note, len);
    memset(note, 0, sizeof note);
    memset(original->data, 0, original->len);
    remoting_note_read(frame->data, frame->len, moved, &noted);

    ck_assert_int_eq(remoting_decode(frame->data, frame->len, &decoded, NULL), 0);
    ck_assert(noted.form == decoded.form && noted.code == decoded.code && noted.version == decoded.version);
    ck_assert(noted.opaque == decoded.opaque && noted.flag == decoded.flag &&
              noted.language == decoded.language);
    expect_same_text(noted.remark, decoded.remark);
    expect_same_text(noted.body, decoded.body);
    ck_assert_uint_eq(noted.field_count, decoded.field_count);
    for (uint32_t i = 0; i < decoded.field_count; i++) {
        expect_same_text(noted.fields[i].key, decoded.fields[i].key);
        expect_same_text(noted.fields[i].value, decoded.fields[i].value);
    }
    remoting_release(&decoded);
    buf_unref(original);
    free(moved);
    return len;
}

START_TEST(test_json)
{
    static const char *const rows[][2] = {
        {"{}", ""},
        {"{\"remark\":\"\",\"extFields\":{\"\":\"\"}}", "body"},
        {"{\"code\":310,\"version\":7,\"opaque\":-5,\"flag\":2,\"language\":\"GO\",\"remark\":\"a\\nb\","
         "\"extFields\":{\"b\":\"orders\",\"i\":\"KEYS\\u0001k\\u0002\",\"\\u0065\":3,\"n\":null}}",
         "x"},
    };
    struct buf *frame = json_frame(rows[_i][0], rows[_i][1]);
    expect_same_command(frame);
    buf_unref(frame);
}
END_TEST

START_TEST(test_binary_with_all_fields)
{
    struct remoting_out out;
    struct buf *frame;
    remoting_request(&out, REMOTING_BINARY, 11, 99, true);
    for (int i = 0; i < REMOTING_FIELDS_MAX; i++)
        remoting_put_i64(&out, "key", i);
    ck_assert_int_eq(remoting_encode(&out, NULL, 0, &frame), 0);
    expect_same_command(frame);
    buf_unref(frame);
}
END_TEST

START_TEST(test_no_note_where_it_does_not_fit)
{
    struct buf *frame = json_frame("{\"extFields\":{\"a\":\"1\\n2\",\"b\":\"3\\n4\"}}", "");
    size_t len = expect_same_command(frame);
    for (size_t cap = 0; cap <= len; cap++) {
        memset(note, 0xEE, sizeof note);
        ck_assert_uint_eq(remoting_note_write(frame->data, frame->len, note, cap), cap == len ? len : 0);
        ck_assert_uint_eq(((uint8_t *)note)[cap], 0xEE);
    }
    buf_unref(frame);
}
END_TEST

START_TEST(test_no_note_of_a_malformed_frame)
{
    struct buf *frame = json_frame("{\"remark\":\"a\\nb\",\"code\":", "");
    ck_assert_uint_eq(remoting_note_write(frame->data, frame->len, note, sizeof note), 0);
    buf_unref(frame);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("remoting_note");
    TCase *tc = tcase_create("remoting_note");
    tcase_add_loop_test(tc, test_json, 0, 3);
    tcase_add_test(tc, test_binary_with_all_fields);
    tcase_add_test(tc, test_no_note_where_it_does_not_fit);
    tcase_add_test(tc, test_no_note_of_a_malformed_frame);
    suite_add_tcase(s, tc);
    SRunner *runner = srunner_create(s);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed > 0;
}
