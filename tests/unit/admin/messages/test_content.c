/* Conditions on what a message contains: what they find, what they pass over, and what is refused. */
#include <stdio.h>
#include <stdlib.h>

#include "admin/messages/content.h"
#include "common/base/mem.h"
#include "common/protocol/compress.h"
#include "tests/lib/check_run.h"

#define COUNT(rows)   (int)(sizeof(rows) / sizeof((rows)[0]))
#define P(key, value) key "\1" value "\2"
#define ZHANG_SAN_GBK "\xD5\xC5\xC8\xFD"

static struct content *compile(struct content_query query)
{
    struct content *c;
    struct err err = {0};
    ck_assert_msg(content_compile(&query, &c, &err) == 0, "%s", err.text);
    return c;
}

static const char *verdict_of(struct content_query query, struct stored m)
{
    struct content *c = compile(query);
    enum content_verdict verdict = content_match(c, &m, NULL);
    ck_assert_int_eq(content_match(c, &m, NULL), verdict);
    content_free(c);
    return content_verdict_key(verdict);
}

static const char *text_in(const char *text, struct stored m)
{
    return verdict_of((struct content_query){.text = text}, m);
}

static const char *field_in(const char *field, struct str body)
{
    return verdict_of((struct content_query){.field = field}, (struct stored){.body = body});
}

/* Each row has a text, a body, properties and the verdict. */
static const char *const texts[][4] = {
    {"A-1042", "order a-1042 was paid", "", "match"},
    {"a-1042", "A-1042", "", "match"},
    {"A-1042", "A-104", "", "noMatch"},
    {"az", "12345678901234AZ", "", "match"},
    {"`", "@@@@@@@@@", "", "noMatch"},
    {"{", "[[[[[[[[[", "", "noMatch"},
    {"a.c", "abc", "", "noMatch"},
    {"x", "", "", "noMatch"},
    {"张三", "收件人张三", "", "match"},
    {"张三", "{\"to\":\"\\u5f20\\u4E09\"}", "", "match"},
    {"a/b", "{\"url\":\"a\\/b\"}", "", "match"},
    {"C:\\new", "C:\\new\\x", "", "match"},
    {"张三", "to " ZHANG_SAN_GBK, "", "undecodable"},
    {"cafe", "caf\xE9 ", "", "noMatch"},
    {"café", "caf\xE9 ", "", "undecodable"},
    {"ann", "x", P("buyer", "Mary-Ann"), "match"},
    {"张三", "x", P("buyer", "\\u5f20\\u4e09"), "match"},
    {"buyer", "x", P("buyer", "Ann"), "noMatch"},
    {"104", "x", P("KEYS", "k A-1042"), "match"},
    {"pai", "x", P("TAGS", "paid"), "match"},
    {"0001", "x", P("UNIQ_KEY", "7F0000010A"), "noMatch"},
    {"7f0000010a", "x", P("UNIQ_KEY", "7F0000010A"), "match"},
};

START_TEST(a_text)
{
    const char *const *row = texts[_i];
    ck_assert_str_eq(text_in(row[0], (struct stored){.body = str_of(row[1]), .properties = str_of(row[2])}),
                     row[3]);
}
END_TEST

START_TEST(a_text_is_found_at_each_position)
{
    for (size_t size = _i; size < 40; size++)
        for (size_t at = 0; at + _i <= size; at++) {
            char *body = memset(mem_new(size, 1), '.', size), text[16] = "";
            memcpy(body + at, "Abc-DEF-ghi", _i);
            memcpy(text, "aBC-def-GHi", _i);
            ck_assert_str_eq(text_in(text, (struct stored){.body = {body, size}}), "match");
            free(body);
        }
}
END_TEST

static const char order[] =
    "{\"order\":{\"id\":7,\"no\":\"0042\",\"sum\":19.90,\"big\":9007199254740993,\"paid\":true,\"note\":null,"
    "\"ten\":10,\"by\":\"Ann \\u5f20\",\"none\":\"\"},\"items\":[{\"sku\":\"A1\"},{\"sku\":\"B=2\"}],"
    "\"tags\":[\"x\",[\"y\"]],\"empty\":[],\"http.code\":404}";

static const char *const fields[][2] = {
    {"order.id=7", "match"},
    {"$.order.id == 7.0", "match"},
    {".order.id=\"7\"", "match"},
    {"order.id=70", "noMatch"},
    {"order.id=", "noMatch"},
    {"order.none=", "match"},
    {"order.absent=5", "noField"},
    {"order.no=0042", "match"},
    {"order.no=42", "noMatch"},
    {"order.sum=19.9", "match"},
    {"order.ten=1", "noMatch"},
    {"order.big=9007199254740993", "match"},
    {"order.big=9007199254740992", "noMatch"},
    {"order.paid=true", "match"},
    {"order.paid=false", "noMatch"},
    {"order.note=null", "match"},
    {"order.by=Ann 张", "match"},
    {"order.by=ann 张", "noMatch"},
    {"order=7", "noMatch"},
    {"id=7", "noField"},
    {"id=555", "noField"},
    {"sku=Z9", "noField"},
    {"items.id=555", "noField"},
    {"items.sku=Z9", "noMatch"},
    {"items[2].sku=Z9", "noField"},
    {"order.id.id=555", "noField"},
    {"orderid=7", "noField"},
    {"order.id.x=7", "noField"},
    {"order[0].id=7", "noField"},
    {"items.sku=B=2", "match"},
    {"items[*].sku=A1", "match"},
    {"items[].sku=C", "noMatch"},
    {"items[1].sku=B=2", "match"},
    {"items[1].sku=A1", "noMatch"},
    {"items[2].sku=A1", "noField"},
    {"tags=y", "match"},
    {"tags[1][0]=y", "match"},
    {"empty=1", "noMatch"},
    {"http.code=404", "match"},
};

START_TEST(a_field)
{
    ck_assert_str_eq(field_in(fields[_i][0], str_of(order)), fields[_i][1]);
    /* A body without a backslash may be ruled out before it is parsed. */
    char plain[2 * sizeof order + 4];
    const char *escape = strchr(order, '\\');
    snprintf(plain, sizeof plain, "%.*s张%s", (int)(escape - order), order, escape + strlen("\\u5f20"));
    ck_assert_str_eq(field_in(fields[_i][0], str_of(plain)), fields[_i][1]);
}
END_TEST

START_TEST(json_as_senders_write_it)
{
    ck_assert_str_eq(field_in("a=1", STR("\xEF\xBB\xBF{\"a\":1}\r\n")), "match");
    ck_assert_str_eq(field_in("a=2", STR("[{\"a\":1},{\"a\":2}]")), "match");
    ck_assert_str_eq(field_in("b.n=1", STR("{\"a\":{\"n\":1},\"b\":{\"$ref\":\"$.a\"}}")), "match");
    ck_assert_str_eq(field_in("n=1", STR("{\"a\":\"caf\xE9\",\"n\":1}")), "match");
    ck_assert_str_eq(field_in("a=café", STR("{\"a\":\"caf\xE9\"}")), "undecodable");
    ck_assert_str_eq(field_in("a=1", STR("a=1")), "noJson");
    ck_assert_str_eq(field_in("a=1", STR("{\"a\":1")), "noJson");
    ck_assert_str_eq(field_in("a=1", STR("{\"a\":1}\0")), "binary");
}
END_TEST

START_TEST(only_a_body_in_brackets_that_surely_lacks_the_value_is_not_parsed)
{
    ck_assert_str_eq(field_in("a=1", STR("{\"id\":\"x11111111111111111111\",\"a\":1}")), "match");
    ck_assert_str_eq(field_in("a=1", STR("{\"a\":x1,,}")), "noMatch");
    ck_assert_str_eq(field_in("a=1", (struct str){"{\"a\":,,}1 ", 8}), "noMatch");
    ck_assert_str_eq(field_in("a=1", STR("{\"a\":2")), "noJson");
    ck_assert_str_eq(field_in("a=1", STR("\"a\":2}")), "noJson");
}
END_TEST

static const char *field_in_array(size_t elements)
{
    char *text = mem_new(2 * elements + 1, 1);
    for (size_t i = 0; i < elements; i++) {
        text[2 * i] = i == 0 ? '[' : ',';
        text[2 * i + 1] = '1';
    }
    text[2 * elements] = ']';
    const char *verdict = field_in("[]=1", (struct str){text, 2 * elements + 1});
    free(text);
    return verdict;
}

START_TEST(json_has_a_limit)
{
    ck_assert_str_eq(field_in_array(CONTENT_JSON_VALUES_MAX - 1), "match");
    ck_assert_str_eq(field_in_array(CONTENT_JSON_VALUES_MAX), "huge");
    struct bld doubling = bld_of(4096);
    bld_fmt(&doubling, "[1");
    for (int i = 0; i < 12; i++)
        bld_fmt(&doubling, ",[{\"$ref\":\"$[%d]\"},{\"$ref\":\"$[%d]\"}]", i, i);
    bld_fmt(&doubling, "]");
    ck_assert_str_eq(field_in("a=1", buf_str(doubling.b)), "huge");
    bld_drop(&doubling);
}
END_TEST

/* The body is all "a", but for its last byte. The text is the worst case of a naive search. */
static const char *text_in_compressed(const char *method, size_t size, size_t bytes_lost)
{
    char *plain = memset(mem_new(size, 1), 'a', size), text[CONTENT_QUERY_MAX_BYTES + 1] = "";
    memset(text, 'a', CONTENT_QUERY_MAX_BYTES);
    plain[size - 1] = text[CONTENT_QUERY_MAX_BYTES - 1] = 'b';
    uint8_t *packed;
    struct stored m = {0};
    ck_assert_int_eq(body_deflate(method, plain, size, &packed, &m.body.len, &m.sys_flag), 0);
    m.body = (struct str){(const char *)packed, m.body.len - bytes_lost};
    const char *verdict = text_in(text, m);
    free(packed);
    free(plain);
    return verdict;
}

START_TEST(compressed_bodies)
{
    static const char *const methods[] = {"ZLIB", "LZ4", "ZSTD"};
    for (int i = 0; i < COUNT(methods); i++) {
        ck_assert_str_eq(text_in_compressed(methods[i], 10000, 0), "match");
        ck_assert_str_eq(text_in_compressed(methods[i], 10000, 5), "undecodable");
    }
    ck_assert_str_eq(text_in_compressed("LZ4", MESSAGE_BODY_MAX, 0), "match");
    ck_assert_str_eq(text_in_compressed("LZ4", MESSAGE_BODY_MAX + 1, 0), "huge");
}
END_TEST

START_TEST(a_body_that_is_passed_over_leaves_its_properties)
{
    struct stored m = {.body = STR("\0Ann Bob"), .properties = STR(P("buyer", "Ann"))};
    ck_assert_str_eq(text_in("Ann", m), "match");
    ck_assert_str_eq(text_in("Bob", m), "binary");
    ck_assert_str_eq(verdict_of((struct content_query){.sql = "buyer = 'Ann'"}, m), "match");
    ck_assert_str_eq(text_in("Bob", (struct stored){.body = STR("Bob"), .damaged = true}), "undecodable");
}
END_TEST

START_TEST(all_parts_must_hold)
{
    struct stored m = {.body = str_of(order), .properties = STR(P("amount", "50"))};
    struct content_query query = {_i == 1 ? "Bob" : "ann", _i == 2 ? "order.id=8" : "order.id=7",
                                  _i == 3 ? "amount > 50" : "amount >= 50"};
    ck_assert_str_eq(verdict_of(query, m), _i == 0 ? "match" : "noMatch");
}
END_TEST

static void expect_refusal(struct content_query query, const char *part)
{
    struct content *c;
    struct err err;
    ck_assert_int_eq(content_compile(&query, &c, &err), ERR_INVALID);
    ck_assert_ptr_null(c);
    ck_assert_msg(strstr(err.text, part), "%s", err.text);
}

START_TEST(wrong_queries)
{
    static const char *const wrong[] = {"id",     "=7",    "a!=7",   "a>=7", "a.=7",
                                        "a..b=7", "a[0=7", "a[x]=7", "$.=7", "a[-1]=7"};
    for (int i = 0; i < COUNT(wrong); i++)
        expect_refusal((struct content_query){.field = wrong[i]}, "is not PATH=VALUE");
    expect_refusal((struct content_query){.text = ""}, "the text has 0 bytes");
    expect_refusal((struct content_query){.text = "\xFF"}, "not in UTF-8");
    expect_refusal((struct content_query){.text = "x", .sql = "a ="}, "is expected at the end");
    char text[CONTENT_QUERY_MAX_BYTES + 2] = "";
    expect_refusal((struct content_query){.text = memset(text, 'a', sizeof text - 1)}, "4097 bytes");
    ck_assert_ptr_null(compile((struct content_query){0}));
}
END_TEST

static void expect_excerpt(struct content_query query, const char *body, const char *expected)
{
    struct content *c = compile(query);
    struct excerpt e = content_excerpt(c, str_of(body), 10);
    char shown[32];
    snprintf(shown, sizeof shown, "%s%.*s%s", e.is_cut_before ? "<" : "", (int)e.text.len, e.text.p,
             e.is_cut_after ? ">" : "");
    ck_assert_str_eq(shown, expected);
    content_free(c);
}

START_TEST(excerpts)
{
    expect_excerpt((struct content_query){0}, "一二三四", "一二三>");
    expect_excerpt((struct content_query){.text = "89"}, "0123456789", "0123456789");
    expect_excerpt((struct content_query){.text = "KL"}, "abcdefghijklmnopqrst", "<ghijklmnop>");
    expect_excerpt((struct content_query){.field = "a=t"}, "abcdefghijklmnopqrst", "<pqrst");
    expect_excerpt((struct content_query){.text = "x"}, "一二三四x五六", "<三四x五>");
    expect_excerpt((struct content_query){.text = "三"}, "a\\u5f20\\u4e09", "a张三");
    /* Neither the bytes behind a body nor a run of bytes that are no characters shorten an excerpt further. */
    ck_assert_uint_eq(content_excerpt(NULL, (struct str){"ab\x80", 2}, 10).text.len, 2);
    ck_assert_uint_eq(content_excerpt(NULL, STR("a\x80\x80\x80\x80\x80\x80\x80"), 6).text.len, 3);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("content");
    TCase *t = add_case(s, "content", NULL, NULL);
    tcase_add_loop_test(t, a_text, 0, COUNT(texts));
    tcase_add_loop_test(t, a_text_is_found_at_each_position, 1, 12);
    tcase_add_loop_test(t, a_field, 0, COUNT(fields));
    tcase_add_test(t, json_as_senders_write_it);
    tcase_add_test(t, only_a_body_in_brackets_that_surely_lacks_the_value_is_not_parsed);
    tcase_add_test(t, json_has_a_limit);
    tcase_add_test(t, compressed_bodies);
    tcase_add_test(t, a_body_that_is_passed_over_leaves_its_properties);
    tcase_add_loop_test(t, all_parts_must_hold, 0, 4);
    tcase_add_test(t, wrong_queries);
    tcase_add_test(t, excerpts);
    return run_suite(s);
}
