/*
 * java_tables.c - the group's admin responses have RocketMQ's own JSON, so they become its files. The topics of waiting
 * messages and all progress in them are left out: RocketMQ creates them, and begins at their first message.
 */
#include "tools/mqmigrate/export/java_tables.h"

#include "common/base/cut.h"
#include "common/base/escape.h"
#include "common/json/json_put.h"
#include "common/model/model.h"

#define TABLE_BYTES_MAX (1u << 30) /* Limits the file of one table. */

struct member {
    const struct json_doc *doc;
    const char *name;
    bool is_by_topic; /* Its keys are TOPIC or TOPIC@GROUP. */
};

/* Here BatchCQ is a label. RocketMQ would look for batch queues, and the export has ordinary ones. */
static void put_row(struct jw *json, const struct json *row)
{
    const struct json *attributes = json_get(row, "attributes");
    const struct model_row *queue_type = model_row(ROW_QUEUE_TYPE);
    if (!str_is(model_get_str(attributes, ROW_QUEUE_TYPE), "BatchCQ")) {
        jw_node(json, row);
        return;
    }
    jw_object(json);
    for (const struct json *n = row->first; n; n = n->next) {
        if (n != attributes) {
            jw_key_str(json, n->key);
            jw_node(json, n);
        }
    }
    jw_put_object(json, "attributes");
    for (const struct json *n = attributes->first; n; n = n->next) {
        jw_key_str(json, n->key);
        jw_str(json, str_is(n->key, queue_type->name) ? str_of(queue_type->usual) : json_str(n));
    }
    jw_end_object(json);
    jw_end_object(json);
}

static void put_member(struct jw *json, const struct member *member)
{
    jw_put_object(json, member->name);
    for (const struct json *row = site_first(member->doc, member->name); row; row = row->next) {
        struct str key = row->key;
        if (member->is_by_topic && group_reader_is_waiting_topic(str_cut(&key, '@')))
            continue;
        jw_key_str(json, row->key);
        put_row(json, row);
    }
    jw_end_object(json);
}

static int write_table(struct store_writer *w, const char *name, const struct member *members, size_t count,
                       struct err *err)
{
    struct bld text = bld_of(TABLE_BYTES_MAX);
    struct jw json = jw_of(&text);
    jw_object(&json);
    for (size_t i = 0; i < count; i++)
        put_member(&json, &members[i]);
    jw_end_object(&json);
    int rc = text.full
                 ? err_set(err, ERR_TOO_LARGE, "%s would have more than %u bytes", name, TABLE_BYTES_MAX)
                 : store_writer_file(w, name, buf_str(text.b), err);
    bld_drop(&text);
    return rc;
}

static int copy_table(struct target *t, int32_t code, const char *member, struct store_writer *w,
                      const char *name, struct err *err)
{
    struct json_doc *doc;
    int rc = group_reader_json(t, code, &doc, err);
    rc = rc != 0 ? rc : write_table(w, name, &(struct member){doc, member, true}, 1, err);
    json_free(doc);
    return rc;
}

int java_tables_write_offsets(struct target *t, struct store_writer *w, struct err *err)
{
    return copy_table(t, GET_ALL_CONSUMER_OFFSET, "offsetTable", w, "config/consumerOffset.json", err);
}

static int write_groups(struct target *t, struct store_writer *w, struct err *err)
{
    struct json_doc *groups = NULL, *first_page = NULL;
    int rc = group_reader_list(t, GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &groups, err);
    rc = rc != 0 ? rc : group_reader_json(t, GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &first_page, err);
    struct member members[] = {{groups, "subscriptionGroupTable", false},
                               {first_page, "forbiddenTable", false}};
    rc = rc != 0 ? rc : write_table(w, "config/subscriptionGroup.json", members, 2, err);
    if (rc == 0 && site_first(first_page, "forbiddenTable"))
        puts("Some groups are forbidden to read topics (forbiddenTable), which RocketMQ 4.9 ignores.");
    json_free(groups);
    json_free(first_page);
    return rc;
}

static void report_attribute(const struct json_doc *topics, const char *attribute)
{
    uint32_t count = 0;
    struct str example = STR("");
    for (const struct json *row = site_first(topics, "topicConfigTable"); row; row = row->next)
        if (json_get(json_get(row, "attributes"), attribute) && count++ == 0)
            example = row->key;
    if (count > 0)
        escape_printf("RocketMQ ignores the attribute %s. Topics with it: %u, such as %.*s.\n", attribute,
                      count, (int)example.len, example.p);
}

int java_tables_write_definitions(struct target *t, const struct json_doc *topics, struct store_writer *w,
                                  struct err *err)
{
    for (const struct model_row *row = model_rows(MODEL_TOPIC); row; row = model_next(row))
        if (model_is_attribute(row) && (row->flags & MODEL_OURS))
            report_attribute(topics, row->name);
    int rc = write_table(w, "config/topics.json", &(struct member){topics, "topicConfigTable", true}, 1, err);
    rc = rc != 0 ? rc : write_groups(t, w, err);
    if (rc != 0)
        return rc;
    return copy_table(t, GET_ALL_MESSAGE_REQUEST_MODE, "messageRequestModeMap", w,
                      "config/messageRequestMode.json", err);
}
