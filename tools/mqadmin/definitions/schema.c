/*
 * schema.c - the tables of settings. They repeat the brokers' rules, so that a file is refused before its first change.
 * tests/fuzz/tools/fuzz_definitions.c checks that brokers take what these tables take.
 */
#include "tools/mqadmin/definitions/schema.h"

#include <ctype.h>

#include "admin/operations.h"
#include "admin/plans/value.h"
#include "common/auth/rules.h"
#include "common/base/cut.h"
#include "common/protocol/lite.h"
#include "common/protocol/quota.h"
#include "common/protocol/static_mapping.h"

/* These are the brokers' limits on names, in bytes. */
#define TOPIC_BYTES 127u
#define GROUP_BYTES 120u

#define LETTERS      " characters out of a-z A-Z 0-9 _ - % |"
#define ACCOUNT_RULE "1 to 128 ASCII characters, without blanks and commas"

static const struct setting topic_attributes[] = {
    {"message.type", SETTING_WORD, "\"UNSPECIFIED\"",
     .words = "NORMAL, FIFO, DELAY, TRANSACTION, PRIORITY, LITE, MIXED, UNSPECIFIED"},
    {"cleanup.policy", SETTING_WORD, "\"DELETE\"", .words = "DELETE, COMPACTION"},
    {"reserve.time", SETTING_RETENTION, .usual = "\"-1\""},
    {"durability", SETTING_WORD, .words = "strict, majority, async"},
    {"deduplicate", SETTING_SWITCH, .usual = "\"false\""},
    {"trace", .type = SETTING_SHARE},
    {"queue.type", SETTING_WORD, "\"SimpleCQ\"", .words = "SimpleCQ, BatchCQ"},
    {ATTR_LITE_EXPIRATION, SETTING_NUMBER, "\"-1\"", .min = -1, .max = LITE_EXPIRATION_MAX,
     .unit = "minutes"},
    {0},
};

/* The numbers of queues have no default, because a change that nobody asked for would move keys. */
static const struct setting topic[] = {
    {"readQueueNums", SETTING_NUMBER, .min = 1, .max = ROUTE_QUEUES_MAX},
    {"writeQueueNums", SETTING_NUMBER, .min = 1, .max = ROUTE_QUEUES_MAX},
    {STATIC_KEY, SETTING_NUMBER, .min = 1, .max = STATIC_QUEUES_MAX},
    {"order", SETTING_SWITCH, .usual = "false"},
    {"perm", SETTING_NUMBER, "6", .max = TOPIC_PERM_ALL},
    {"topicSysFlag", SETTING_NUMBER, "0", .max = INT32_MAX},
    {"attributes", SETTING_ATTRIBUTES, "{}", .members = topic_attributes},
    {0},
};

static const struct setting group_attributes[] = {
    {"priority.factor", SETTING_NUMBER, .max = 100},
    {ATTR_LITE_BIND_TOPIC, .type = SETTING_NAME},
    {ATTR_LITE_MODEL, SETTING_WORD, .words = "Shared, Exclusive"},
    {ATTR_LITE_QUOTA, SETTING_NUMBER, .min = -1, .max = INT64_MAX},
    {ATTR_LITE_WILDCARD, SETTING_WORD, .words = "true"}, /* Brokers take any value for true. */
    {ATTR_LITE_RESET_EXCLUSIVE, .type = SETTING_SWITCH},
    {ATTR_LITE_RESET_UNSUBSCRIBE, .type = SETTING_SWITCH},
    {ATTR_LITE_MAX_EVENTS, SETTING_NUMBER, .min = 10, .max = INT64_MAX},
    {0},
};

static const struct setting exponential_retries[] = {
    {"initial", SETTING_NUMBER, .max = INT64_MAX, .unit = "ms"},
    {"max", SETTING_NUMBER, .max = INT64_MAX, .unit = "ms"},
    {"multiplier", SETTING_NUMBER, .max = INT32_MAX},
    {0},
};

static const struct setting listed_retries[] = {{"next", SETTING_NUMBERS, .max = INT64_MAX, .unit = "ms"},
                                                {0}};

static const struct setting retry_policy[] = {
    {"type", SETTING_WORD, "\"CUSTOMIZED\"", .words = "CUSTOMIZED, EXPONENTIAL"},
    {"exponentialRetryPolicy", SETTING_OBJECT, .members = exponential_retries},
    {"customizedRetryPolicy", SETTING_OBJECT, .members = listed_retries},
    {0},
};

/* The defaults are those of a group that a broker creates for a consumer. */
static const struct setting group[] = {
    {"consumeEnable", SETTING_SWITCH, .usual = "true"},
    {"consumeMessageOrderly", SETTING_SWITCH, .usual = "false"},
    {"consumeBroadcastEnable", SETTING_SWITCH, .usual = "true"},
    {"consumeFromMinEnable", SETTING_SWITCH, .usual = "true"},
    {"notifyConsumerIdsChangedEnable", SETTING_SWITCH, .usual = "true"},
    {"retryMaxTimes", SETTING_NUMBER, "16", .min = -1, .max = INT32_MAX},
    {"retryQueueNums", SETTING_NUMBER, "1", .max = ROUTE_QUEUES_MAX},
    {"consumeTimeoutMinute", SETTING_NUMBER, "15", .max = INT32_MAX, .unit = "minutes"},
    {"brokerId", SETTING_NUMBER, "0", .max = INT32_MAX},
    {"whichBrokerWhenConsumeSlowly", SETTING_NUMBER, "1", .max = INT32_MAX},
    {"groupSysFlag", SETTING_NUMBER, "0", .max = INT32_MAX},
    {"groupRetryPolicy", SETTING_OBJECT, "{}", .members = retry_policy},
    {"attributes", SETTING_ATTRIBUTES, "{}", .members = group_attributes},
    {0},
};

static const struct setting quota[] = {
    {"messagesPerSecond", SETTING_NUMBER, "0", .max = QUOTA_LIMIT_MAX},
    {"bytesPerSecond", SETTING_NUMBER, "0", .max = QUOTA_LIMIT_MAX, .unit = "bytes"},
    {"connections", SETTING_NUMBER, "0", .max = QUOTA_LIMIT_MAX},
    {0},
};

static const struct setting role[] = {{0}};

static const struct setting user[] = {
    {"userType", SETTING_WORD, "\"Normal\"", .words = "Normal, Super"},
    {"userStatus", SETTING_WORD, "\"enable\"", .words = "enable, disable"},
    {"roles", SETTING_ROLES, "[]", .max = ACCOUNT_ROLES_MAX},
    {0},
};

const struct schema schemas[SECTIONS] = {
    {"topics", "topic", topic, "name, brokers, settings, queues", "1 to 127" LETTERS},
    {"groups", "group", group, "name, brokers, settings", "1 to 120" LETTERS},
    {"quotas", "quota", quota, "name, brokers, settings", "the form Topic:NAME or User:NAME"},
    {"roles", "role", role, "name, brokers, rules", ACCOUNT_RULE},
    {"users", "user", user, "name, brokers, rules, passwordFile, passwordEnv", ACCOUNT_RULE},
};

const struct setting *schema_find(const struct setting *settings, struct str key)
{
    while (settings->key && !str_is(key, settings->key))
        settings++;
    return settings->key ? settings : NULL;
}

bool schema_is_name(enum section section, struct str name)
{
    if (section == SECTION_QUOTAS) {
        if (!str_starts(name, QUOTA_TOPIC) && !str_starts(name, QUOTA_USER))
            return false;
        section = str_starts(name, QUOTA_TOPIC) ? SECTION_TOPICS : SECTION_USERS;
        (void)str_cut(&name, ':');
    }
    if (section == SECTION_ROLES || section == SECTION_USERS)
        return account_name_ok(name);
    for (size_t i = 0; i < name.len; i++)
        if (!isalnum((uint8_t)name.p[i]) && (!name.p[i] || !strchr("_-%|", name.p[i])))
            return false;
    return name.len > 0 && name.len <= (section == SECTION_TOPICS ? TOPIC_BYTES : GROUP_BYTES);
}
