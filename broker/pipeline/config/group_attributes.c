/* group_attributes.c - checks the attributes of a consumer group; see group_attributes.h. */
#include "broker/pipeline/config/group_attributes.h"

#include "broker/state/base/names.h"
#include "common/base/log.h"
#include "common/json/json_fields.h"
#include "common/model/model.h"

#define STORED_NODES_MAX 10000u
#define NOTICE_EVERY_MS  60000u

/* Apply reads only true and false, and must do so on every release. So other spellings are replaced before the log. */
static void list_fields(struct json_field fields[MODEL_ROW_END])
{
    for (const struct model_row *row = model_rows(MODEL_GROUP); row; row = model_next(row))
        if (!row->parent && (row->type == MODEL_SWITCH || row->type == MODEL_NUMBER))
            *fields++ = (struct json_field){row->name, row->type == MODEL_SWITCH ? JSON_BOOL : JSON_NUMBER};
    *fields = (struct json_field){0};
}

static bool is_removal(const struct json *attribute)
{
    return str_starts(attribute->key, "-");
}

static struct str name_of(const struct json *attribute)
{
    struct str key = attribute->key;
    return str_starts(key, "+") ? (struct str){key.p + 1, key.len - 1} : key;
}

static bool is_stored(const struct json *attribute, const struct json *stored)
{
    for (const struct json *n = stored ? stored->first : NULL; n; n = n->next)
        if (str_eq(name_of(n), name_of(attribute)))
            return str_eq(json_str(n), json_str(attribute));
    return false;
}

static const struct model_row *find_known(struct str name)
{
    return model_member(MODEL_GROUP, ROW_GROUP_ATTRIBUTES, name);
}

static int check_value(const struct model_row *row, struct str value, struct err *err)
{
    if (!row)
        return err_set(err, ERR_INVALID, "unsupported key");
    if (row->type == MODEL_TOPIC_NAME) /* Brokers also take the longer names of their own topics. */
        return topic_name_ok(value) ? 0 : err_set(err, ERR_INVALID, "%s", TOPIC_NAME_RULE);
    int rc = model_check_exact(row, value, err);
    if (rc == 0 && (row->flags & MODEL_NO_EFFECT))
        LOG_WARN_EVERY(NOTICE_EVERY_MS, "attribute without effect here", "key=%s reason=\"%s\"", row->name,
                       row->help);
    return rc;
}

static int check_attribute(const struct json *attribute, struct err *err)
{
    struct str name = name_of(attribute);
    int rc = check_value(find_known(name), json_str(attribute), err);
    return rc == 0 ? 0 : err_set(err, rc, "attribute \"%.*s\": %s", (int)name.len, name.p, err->text);
}

/* Returns the attributes in a stored configuration, or NULL. The caller frees *doc. */
static const struct json *stored_attributes(const char *stored, struct json_doc **doc)
{
    *doc = NULL;
    if (!stored || json_parse(str_of(stored), STORED_NODES_MAX, doc, NULL) != 0)
        return NULL;
    return json_get(json_root(*doc), "attributes");
}

int group_attributes_check(const struct json *config, const char *stored, struct err *err)
{
    struct str name = json_get_str(config, "groupName");
    struct json_field fields[MODEL_ROW_END];
    list_fields(fields);
    if (json_fields_check(config, fields, err) != 0)
        return err_set(err, ERR_INVALID, "%.*s: %s", (int)name.len, name.p, err->text);
    const struct json *attributes = json_get(config, "attributes");
    if (attributes && attributes->type != JSON_OBJECT && attributes->type != JSON_NULL)
        return err_set(err, ERR_INVALID, "attributes must be a JSON object");
    if (!attributes || !attributes->first)
        return 0;
    struct json_doc *doc;
    const struct json *had = stored_attributes(stored, &doc);
    int rc = 0;
    for (const struct json *n = attributes->first; n && rc == 0; n = n->next)
        if (!is_removal(n) && !is_stored(n, had))
            rc = check_attribute(n, err);
    json_free(doc);
    return rc;
}

static bool is_mentioned(const struct json *changes, struct str name)
{
    for (const struct json *n = changes ? changes->first : NULL; n; n = n->next)
        if (str_eq(is_removal(n) ? (struct str){n->key.p + 1, n->key.len - 1} : name_of(n), name))
            return true;
    return false;
}

static bool is_kept(const struct json *stored, const struct json *changes)
{
    return find_known(stored->key) && !is_mentioned(changes, stored->key);
}

static void write_attributes(struct jw *w, const struct json *changes, const struct json *had)
{
    jw_object(w);
    for (const struct json *n = changes ? changes->first : NULL; n; n = n->next) {
        if (!is_removal(n)) {
            jw_key_str(w, find_known(name_of(n)) ? name_of(n) : n->key);
            jw_node(w, n);
        }
    }
    for (const struct json *n = had ? had->first : NULL; n; n = n->next) {
        if (is_kept(n, changes)) {
            jw_key_str(w, n->key);
            jw_node(w, n);
        }
    }
    jw_end_object(w);
}

void group_attributes_write_config(struct jw *w, const struct json *config, const char *stored)
{
    struct json_doc *doc;
    const struct json *had = stored_attributes(stored, &doc);
    struct json_field fields[MODEL_ROW_END];
    list_fields(fields);
    bool keeps_any = false;
    for (const struct json *n = had ? had->first : NULL; n; n = n->next)
        keeps_any = keeps_any || is_kept(n, NULL);
    jw_object(w);
    for (const struct json *n = config->first; n; n = n->next) {
        jw_key_str(w, n->key);
        if (str_is(n->key, "attributes") && (n->type == JSON_OBJECT || keeps_any)) {
            write_attributes(w, n, had);
            keeps_any = false;
        } else {
            json_fields_write(w, n, fields);
        }
    }
    if (keeps_any) {
        jw_key(w, "attributes");
        write_attributes(w, NULL, had);
    }
    jw_end_object(w);
    json_free(doc);
}

void group_attributes_write_only(struct jw *w, const struct json *config, const char *stored)
{
    struct json_doc *doc;
    const struct json *had = stored_attributes(stored, &doc);
    jw_object(w);
    for (const struct json *n = (doc ? json_root(doc) : config)->first; n; n = n->next) {
        if (!str_is(n->key, "attributes")) {
            jw_key_str(w, n->key);
            jw_node(w, n);
        }
    }
    jw_key(w, "attributes");
    write_attributes(w, json_get(config, "attributes"), had);
    jw_end_object(w);
    json_free(doc);
}
