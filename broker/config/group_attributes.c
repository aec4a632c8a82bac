/* group_attributes.c - checks the attributes of a consumer group; see group_attributes.h. */
#include "broker/config/group_attributes.h"

#include "broker/state/base/names.h"
#include "common/base/log.h"
#include "common/json/json_fields.h"
#include "common/protocol/lite.h"

#define STORED_NODES_MAX 10000u
#define NOTICE_EVERY_MS  60000u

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

static bool is_in_range(struct str value, int64_t min, int64_t max)
{
    int64_t number;
    return str_to_i64(value, &number) && number >= min && number <= max;
}

/* Each check says why a value is refused, or returns NULL. */

static const char *check_topic(struct str value)
{
    return topic_name_ok(value) ? NULL : TOPIC_NAME_RULE;
}

static const char *check_model(struct str value)
{
    return str_is(value, "Shared") || str_is(value, "Exclusive") ? NULL : "must be Shared or Exclusive";
}

static const char *check_bool(struct str value)
{
    return str_is(value, "true") || str_is(value, "false") ? NULL : "must be true or false";
}

static const char *check_present(struct str value)
{
    return value.len > 0 ? NULL : "needs a value";
}

static const char *check_quota(struct str value)
{
    return is_in_range(value, -1, INT64_MAX) ? NULL : "must be a number, or -1 for no limit";
}

static const char *check_events(struct str value)
{
    if (!is_in_range(value, 10, INT64_MAX))
        return "must be 10 or more";
    LOG_WARN_EVERY(NOTICE_EVERY_MS, "attribute without effect here",
                   "key=%s reason=\"no client's events are dropped\"", ATTR_LITE_MAX_EVENTS);
    return NULL;
}

static const char *check_factor(struct str value)
{
    return is_in_range(value, 0, 100) ? NULL : "must be 0 to 100";
}

/* RocketMQ 5's SubscriptionGroupAttributes. */
static const struct attribute {
    const char *name;
    const char *(*check)(struct str value);
} known[] = {
    {ATTR_LITE_BIND_TOPIC, check_topic},     {ATTR_LITE_MODEL, check_model},
    {ATTR_LITE_QUOTA, check_quota},          {ATTR_LITE_WILDCARD, check_present},
    {ATTR_LITE_RESET_EXCLUSIVE, check_bool}, {ATTR_LITE_RESET_UNSUBSCRIBE, check_bool},
    {ATTR_LITE_MAX_EVENTS, check_events},    {"priority.factor", check_factor},
};

static const struct attribute *find_known(struct str name)
{
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (str_is(name, known[i].name))
            return &known[i];
    return NULL;
}

static int check_attribute(const struct json *attribute, struct err *err)
{
    struct str name = name_of(attribute);
    const struct attribute *a = find_known(name);
    const char *why = a ? a->check(json_str(attribute)) : "unsupported key";
    return why ? err_set(err, ERR_INVALID, "attribute \"%.*s\": %s", (int)name.len, name.p, why) : 0;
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
