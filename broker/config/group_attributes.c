/* group_attributes.c - checks the attributes of a consumer group; see group_attributes.h. */
#include "broker/config/group_attributes.h"

#include "common/json/json_fields.h"
#include "common/protocol/unsupported.h"

#define STORED_NODES_MAX 10000u

/* Apply reads only true and false, and must do so on every release. So other spellings are replaced before the log. */
static const struct json_field fields[] = {{"consumeEnable", JSON_BOOL},
                                           {"consumeFromMinEnable", JSON_BOOL},
                                           {"consumeBroadcastEnable", JSON_BOOL},
                                           {"consumeMessageOrderly", JSON_BOOL},
                                           {"notifyConsumerIdsChangedEnable", JSON_BOOL},
                                           {"retryQueueNums", JSON_NUMBER},
                                           {"retryMaxTimes", JSON_NUMBER},
                                           {"brokerId", JSON_NUMBER},
                                           {"whichBrokerWhenConsumeSlowly", JSON_NUMBER},
                                           {"groupSysFlag", JSON_NUMBER},
                                           {"consumeTimeoutMinute", JSON_NUMBER},
                                           {0}};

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

static int refuse(const struct json *attribute, struct err *err)
{
    struct str name = name_of(attribute);
    const char *why = str_starts(name, "lite.")         ? UNSUPPORTED_LITE
                      : str_is(name, "priority.factor") ? UNSUPPORTED_PRIORITY
                                                        : "unsupported key";
    return err_set(err, ERR_INVALID, "attribute \"%.*s\": %s", (int)name.len, name.p, why);
}

int group_attributes_check(const struct json *config, const char *stored, struct err *err)
{
    struct str name = json_get_str(config, "groupName");
    if (json_fields_check(config, fields, err) != 0)
        return err_set(err, ERR_INVALID, "%.*s: %s", (int)name.len, name.p, err->text);
    const struct json *attributes = json_get(config, "attributes");
    if (attributes && attributes->type != JSON_OBJECT && attributes->type != JSON_NULL)
        return err_set(err, ERR_INVALID, "attributes must be a JSON object");
    if (!attributes || !attributes->first)
        return 0;
    struct json_doc *doc = NULL;
    const struct json *had =
        stored && json_parse(str_of(stored), STORED_NODES_MAX, &doc, NULL) == 0 ? json_root(doc) : NULL;
    int rc = 0;
    for (const struct json *n = attributes->first; n && rc == 0; n = n->next)
        if (!is_removal(n) && !is_stored(n, json_get(had, "attributes")))
            rc = refuse(n, err);
    json_free(doc);
    return rc;
}

static void write_attributes(struct jw *w, const struct json *attributes)
{
    jw_object(w);
    for (const struct json *n = attributes->first; n; n = n->next) {
        if (!is_removal(n)) {
            jw_key_str(w, n->key);
            jw_node(w, n);
        }
    }
    jw_end_object(w);
}

void group_attributes_write_config(struct jw *w, const struct json *config)
{
    jw_object(w);
    for (const struct json *n = config->first; n; n = n->next) {
        jw_key_str(w, n->key);
        if (str_is(n->key, "attributes") && n->type == JSON_OBJECT)
            write_attributes(w, n);
        else
            json_fields_write(w, n, fields);
    }
    jw_end_object(w);
}
