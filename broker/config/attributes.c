/* attributes.c - see attributes.h. */
#include "broker/config/attributes.h"

#include "broker/state/state.h"
#include "common/base/cut.h"
#include "common/base/log.h"
#include "common/json/json_put.h"
#include "common/protocol/lite.h"
#include "common/protocol/retirement.h"
#include "common/protocol/static_mapping.h"

#define NODES_MAX       10000u
#define NOTICE_EVERY_MS 60000u

/* Each check says why a value is refused, or returns NULL. */

static const char *check_durability(struct str value)
{
    return durability_named(value) == DURABILITY_UNSET ? DURABILITY_RULE : NULL;
}

static const char *check_deduplicate(struct str value)
{
    return str_is(value, "true") || str_is(value, "false") ? NULL : "must be true or false";
}

static const char *check_trace(struct str value)
{
    return topic_trace_percent(value) < 0 ? "must be true, false, or 0% to 100%" : NULL;
}

/* BatchCQ only chooses the format of RocketMQ's index. Its producers and consumers see the same messages without it. */
static const char *check_queue_type(struct str value)
{
    if (!str_is(value, "BatchCQ"))
        return str_is(value, "SimpleCQ") ? NULL : "must be SimpleCQ or BatchCQ";
    LOG_WARN_EVERY(NOTICE_EVERY_MS, "attribute without effect here", "key=queue.type reason=\"%s\"",
                   "every topic takes batches, and indexes each of their messages");
    return NULL;
}

static const char *check_cleanup_policy(struct str value)
{
    return str_is(value, "DELETE") || str_is(value, "COMPACTION") ? NULL : "must be DELETE or COMPACTION";
}

static const char *check_message_type(struct str value)
{
    static const char *const types[] = {"UNSPECIFIED", "NORMAL",   "FIFO", "DELAY",
                                        "TRANSACTION", "PRIORITY", "LITE", "MIXED"};
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++)
        if (str_is(value, types[i]))
            return NULL;
    return "must be NORMAL, FIFO, DELAY, TRANSACTION, PRIORITY, LITE, MIXED or UNSPECIFIED";
}

static const char *check_reserve_time(struct str value)
{
    return topic_reserve_minutes(value) == RESERVE_INVALID
               ? "must be a number of hours, a number with m, h or d, forever, or -1 for the broker's default"
               : NULL;
}

static const char *check_lite_expiration(struct str value)
{
    int64_t minutes;
    bool is_valid = str_to_i64(value, &minutes) && minutes >= -1 && minutes <= LITE_EXPIRATION_MAX;
    return is_valid ? NULL : "must be 1 to 43200 minutes, or 0 or -1 for never";
}

static const char *check_paused_for(struct str value)
{
    return value.len <= STATIC_NAME_MAX ? NULL : "must be the name of a broker group";
}

/* Ours, and those of RocketMQ 5's TopicAttributes. Others are refused: a misspelt "+durability=strict" must not leave
 * the topic with the group's default, which may be weaker. */
static const struct {
    const char *name;
    const char *(*check)(struct str value);
} keys[] = {
    {"durability", check_durability},
    {"deduplicate", check_deduplicate},
    {"trace", check_trace},
    {ATTR_PAUSED_FOR, check_paused_for},
    {"queue.type", check_queue_type},
    {"cleanup.policy", check_cleanup_policy},
    {"message.type", check_message_type},
    {"reserve.time", check_reserve_time},
    {ATTR_LITE_EXPIRATION, check_lite_expiration},
};
#define KEYS (sizeof keys / sizeof keys[0])

/* Of each key; empty: the topic does not have it. */
struct values {
    struct str of[KEYS];
};

/* Why the change is refused, or NULL. A value that the topic has already is not checked: earlier releases stored any,
 * and tools send back what they have read. */
static const char *change(struct values *v, char sign, struct str key, struct str value)
{
    if (sign != (value.len > 0 ? '+' : '-'))
        return "must be +key=value or -key";
    for (size_t i = 0; i < KEYS; i++) {
        if (str_is(key, keys[i].name)) {
            const char *fault = sign == '+' && !str_eq(value, v->of[i]) ? keys[i].check(value) : NULL;
            v->of[i] = value;
            return fault;
        }
    }
    return sign == '+' ? "unsupported key" : NULL;
}

/* `sign` holds for a name that does not begin with one. */
static int change_named(struct values *v, char sign, struct str name, struct str value, struct err *err)
{
    bool has_sign = str_starts(name, "+") || str_starts(name, "-");
    const char *fault = has_sign ? change(v, name.p[0], (struct str){name.p + 1, name.len - 1}, value)
                                 : change(v, sign, name, value);
    if (!fault)
        return 0;
    return err_set(err, ERR_INVALID, "attribute \"%.*s=%.*s\": %s", (int)name.len, name.p, (int)value.len,
                   value.len > 0 ? value.p : "", fault);
}

static int change_all(struct values *v, struct str text, const struct json *map, struct err *err)
{
    if (map && map->type != JSON_OBJECT && map->type != JSON_NULL)
        return err_set(err, ERR_INVALID, "attributes must be a JSON object");
    int rc = 0;
    while (rc == 0 && text.len > 0) {
        struct str item = str_cut(&text, ',');
        struct str name = str_cut(&item, '=');
        rc = change_named(v, '\0', name, item, err);
    }
    /* `mqadmin exportMetadata` writes keys without a sign. */
    for (const struct json *n = map ? map->first : NULL; rc == 0 && n; n = n->next)
        rc = change_named(v, '+', n->key, json_str(n), err);
    return rc;
}

static int write_json(const struct values *v, char out[ATTRIBUTES_JSON_SIZE], struct err *err)
{
    struct bld json = bld_of(ATTRIBUTES_JSON_SIZE - 1);
    struct jw w = jw_of(&json);
    jw_object(&w);
    for (size_t i = 0; i < KEYS; i++) {
        if (v->of[i].len > 0) {
            jw_put_str(&w, keys[i].name, v->of[i]);
        }
    }
    jw_end_object(&w);
    if (json.full) {
        bld_drop(&json);
        return err_set(err, ERR_INVALID, "more than %u bytes of attributes", ATTRIBUTES_JSON_SIZE - 1);
    }
    struct buf *b = bld_take(&json);
    struct str text = {(const char *)b->data, b->len};
    ENSURE(str_copy(str_is(text, "{}") ? STR("") : text, out, ATTRIBUTES_JSON_SIZE));
    buf_unref(b);
    return 0;
}

static struct str value_of(const struct json_doc *doc, const char *key, const char *usual)
{
    struct str value = json_get_str(doc ? json_root(doc) : NULL, key);
    return value.len > 0 ? value : str_of(usual);
}

const char *attributes_retention_fault(const char *before, const char *after, bool has_archive)
{
    struct json_doc *old = NULL, *new = NULL;
    (void)!json_parse(str_of(before), NODES_MAX, &old, NULL);
    (void)!json_parse(str_of(after), NODES_MAX, &new, NULL);
    struct str policy = value_of(new, "cleanup.policy", "DELETE"), time = value_of(new, "reserve.time", "-1");
    bool has_new_policy =
        str_is(policy, "COMPACTION") && !str_eq(policy, value_of(old, "cleanup.policy", "DELETE"));
    const char *fault = NULL;
    bool ends_compaction = has_archive && !str_is(policy, "COMPACTION") &&
                           str_is(value_of(old, "cleanup.policy", ""), "COMPACTION");
    if ((has_new_policy && before) || ends_compaction)
        fault = "cleanup.policy can be chosen only when a topic is created";
    else if (has_new_policy && !has_archive)
        fault = "cleanup.policy=COMPACTION needs an archive: set archiveUrl";
    else if (!has_archive && !str_is(time, "-1") && !str_eq(time, value_of(old, "reserve.time", "-1")))
        fault = "reserve.time needs an archive (archiveUrl): without one, all topics have fileReservedTime";
    json_free(old);
    json_free(new);
    return fault;
}

int attributes_change(const char *before, struct str text, const struct json *map,
                      char after[ATTRIBUTES_JSON_SIZE], struct err *err)
{
    struct json_doc *doc = NULL;
    const struct json *had = json_parse(str_of(before), NODES_MAX, &doc, NULL) == 0 ? json_root(doc) : NULL;
    struct values v;
    for (size_t i = 0; i < KEYS; i++)
        v.of[i] = json_get_str(had, keys[i].name);
    int rc = change_all(&v, text, map, err);
    if (rc == 0)
        rc = write_json(&v, after, err);
    json_free(doc);
    return rc;
}
