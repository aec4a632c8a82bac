/* test_life.c - a delivery proves that a group's filter passed a message only if the broker knew that filter. */
#include <stdio.h>

#include "admin/messages/life.h"
#include "tests/lib/check_run.h"

#define FILTERED_PULL   "{group:\"g\",given:true}"
#define UNFILTERED_PULL "{group:\"g\",given:true,lacksFilter:true}"
#define LEFT_OUT_PULL   "{group:\"g\",given:false}"

/* In each case the offset of group g has passed the message, and no operator has moved it. */
static const struct {
    const char *pulls, *filter, *state, *reason;
} cases[] = {
    {UNFILTERED_PULL, "filter:\"rejects\"", "filtered", "rejected"},
    {UNFILTERED_PULL, "matches:false", "filtered", "otherTags"},
    {UNFILTERED_PULL, "filter:\"unknown\"", "passed", "otherFilter"},
    {UNFILTERED_PULL, "matches:true", "finished", "committed"},
    {UNFILTERED_PULL "," LEFT_OUT_PULL, "matches:true", "filtered", "leftOut"},
    {UNFILTERED_PULL ",{group:\"other\",given:true}", "filter:\"rejects\"", "filtered", "rejected"},
    {UNFILTERED_PULL "," FILTERED_PULL, "filter:\"unknown\"", "finished", "committed"},
    {FILTERED_PULL, "matches:false", "finished", "committed"},
};

static struct json_doc *parse(const char *text)
{
    struct json_doc *doc;
    struct err err;
    ck_assert_int_eq(json_parse(str_of(text), 100, &doc, &err), 0);
    return doc;
}

START_TEST(a_message_that_the_client_filtered_out_is_not_finished)
{
    char facts_text[256], recent_text[256];
    snprintf(facts_text, sizeof facts_text,
             "{topic:\"T\",broker:\"a\",storeTime:5,queueOffset:0,reconsumeTimes:0,"
             "groups:[{group:\"g\",offset:1,disposition:\"consumed\",%s}]}",
             cases[_i].filter);
    snprintf(recent_text, sizeof recent_text, "{pulls:[%s]}", cases[_i].pulls);
    struct json_doc *facts = parse(facts_text), *recent = parse(recent_text);
    struct life life = {};
    life_add_copy(&life, json_root(facts), (const struct json *[]){json_root(recent)}, 1);
    life_conclude(&life, true);
    ck_assert_str_eq(life.groups[0].name, "g");
    ck_assert_str_eq(life.groups[0].state, cases[_i].state);
    ck_assert_str_eq(life.groups[0].reason, cases[_i].reason);
    life_release(&life);
    json_free(facts);
    json_free(recent);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("life");
    TCase *tc = add_case(suite, "filters", nullptr, nullptr);
    tcase_add_loop_test(tc, a_message_that_the_client_filtered_out_is_not_finished, 0,
                        sizeof cases / sizeof cases[0]);
    return run_suite(suite);
}
