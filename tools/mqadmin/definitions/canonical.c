/* canonical.c - reads settings by the tables of schema.c. An error never quotes a value, which might be a password. */
#include "tools/mqadmin/definitions/canonical.h"

#include <strings.h>

#include "admin/plans/reserve_spelling.h"
#include "admin/plans/value.h"
#include "common/base/cut.h"
#include "common/base/escape.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/reserve_time.h"
#include "common/text/nearest.h"
#include "common/text/spelling.h"
#include "common/text/user_file.h"

#define KEY_SIZE     64u /* Limits a key in an error. */
#define TYPO_EDITS   2u  /* A key that is so near to a known one is taken for a slip of the finger. */
#define HOUR_MINUTES INT64_C(60)
#define DAY_MINUTES  (24 * HOUR_MINUTES)

/* Returns the word of "a, b" that is `text` in any case, or an empty one. */
static struct str find_word(const char *words, struct str text)
{
    for (struct str rest = str_of(words); rest.len > 0 && text.len > 0;) {
        struct str word = str_trim(str_cut(&rest, ','));
        if (word.len == text.len && strncasecmp(word.p, text.p, word.len) == 0)
            return word;
    }
    return STR("");
}

/* ---- single values; each function returns false for a wrong one ---- */

static bool write_switch(struct jw *w, struct str text)
{
    enum spelling_switch value = spelling_switch(text);
    jw_bool(w, value != SPELLING_FALSE);
    return value != SPELLING_UNKNOWN;
}

static bool write_number(struct jw *w, const struct setting *s, struct str text)
{
    int64_t number = 0;
    bool is_valid = spelling_number(text, s->unit, &number) && number >= s->min && number <= s->max;
    jw_i64(w, number);
    return is_valid;
}

static bool write_retention(struct jw *w, struct str text)
{
    char spelt[RESERVE_TEXT_SIZE];
    int64_t minutes = topic_reserve_minutes(reserve_time_spell(text, spelt));
    if (minutes == RESERVE_INVALID)
        return false;
    if (minutes == RESERVE_DEFAULT || minutes == RESERVE_FOREVER)
        jw_cstr(w, minutes == RESERVE_DEFAULT ? "-1" : "forever");
    else if (minutes % DAY_MINUTES == 0)
        bld_fmt(w->out, "\"%" PRId64 "d\"", minutes / DAY_MINUTES);
    else if (minutes % HOUR_MINUTES == 0)
        bld_fmt(w->out, "\"%" PRId64 "h\"", minutes / HOUR_MINUTES);
    else
        bld_fmt(w->out, "\"%" PRId64 "m\"", minutes);
    return true;
}

static bool write_share(struct jw *w, struct str text)
{
    int64_t percent;
    if (text.len == 0 || text.p[text.len - 1] != '%')
        return !str_to_i64(text, &percent) && write_switch(w, text);
    jw_str(w, text);
    return str_to_i64((struct str){text.p, text.len - 1}, &percent) && percent >= 0 && percent <= 100;
}

static bool write_numbers(struct jw *w, const struct setting *s, const struct json *list)
{
    bool is_valid = list->type == JSON_ARRAY;
    jw_array(w);
    for (const struct json *item = list->first; item && is_valid; item = item->next)
        is_valid = write_number(w, s, item->text);
    jw_end_array(w);
    return is_valid;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static bool write_roles(struct jw *w, const struct setting *s, const struct json *list)
{
    bool is_valid = list->type == JSON_ARRAY && json_count(list) <= s->max;
    char **names = (char **)mem_new((size_t)s->max, sizeof *names);
    size_t count = 0;
    for (const struct json *item = list->first; item && is_valid; item = item->next) {
        is_valid = schema_is_name(SECTION_ROLES, item->text);
        names[count++] = mem_copy(item->text.p, item->text.len);
    }
    qsort((void *)names, count, sizeof *names, compare_names);
    jw_array(w);
    for (size_t i = 0; i < count; i++) {
        if (i + 1 == count || strcmp(names[i], names[i + 1]) != 0)
            jw_cstr(w, names[i]);
        free(names[i]);
    }
    jw_end_array(w);
    free((void *)names);
    return is_valid;
}

static bool write_value(struct jw *w, const struct setting *s, const struct json *node)
{
    struct str text =
        node->type == JSON_BOOL ? str_of(node->boolean ? "true" : "false") : user_trim(node->text);
    switch (s->type) {
    case SETTING_SWITCH:
        return write_switch(w, text);
    case SETTING_NUMBER:
        return write_number(w, s, text);
    case SETTING_WORD:
        jw_str(w, find_word(s->words, text));
        return find_word(s->words, text).len > 0;
    case SETTING_NAME:
        jw_str(w, text);
        return schema_is_name(SECTION_TOPICS, text);
    case SETTING_RETENTION:
        return write_retention(w, text);
    case SETTING_SHARE:
        return write_share(w, text);
    case SETTING_NUMBERS:
        return write_numbers(w, s, node);
    case SETTING_ROLES:
        return write_roles(w, s, node);
    default:
        return false;
    }
}

/* ---- errors ---- */

static int refuse_value(const struct canonical_reader *r, const struct setting *s, const struct json *node)
{
    static const char *const forms[] = {[SETTING_SWITCH] = "true or false",
                                        [SETTING_WORD] = "one of ",
                                        [SETTING_NAME] = "a name",
                                        [SETTING_RETENTION] = "a time such as 90d, 12h or 30m, or forever",
                                        [SETTING_SHARE] = "true, false, or 0% to 100%",
                                        [SETTING_NUMBERS] = "a list of times, such as [1s, 5s]",
                                        [SETTING_ROLES] = "a list of up to 16 names, such as [billing]",
                                        [SETTING_OBJECT] = "keys with values",
                                        [SETTING_ATTRIBUTES] = "keys with values"};
    if (r->mode == CANONICAL_MINIMAL)
        return ERR_INVALID;
    if (s->type == SETTING_NUMBER)
        return tree_refuse(
            r->tree, node, r->err, "%.*s must be a whole number from %" PRId64 " to %" PRId64 "%s%s",
            (int)node->key.len, node->key.p, s->min, s->max, s->unit ? " " : "", s->unit ? s->unit : "");
    return tree_refuse(r->tree, node, r->err, "%s must be %s%s", s->key, forms[s->type],
                       s->words ? s->words : "");
}

/* A word that was left out, as in consumeOrderly, takes more edits than the way to an unrelated key. */
static bool abbreviates(const char *key, const char *known)
{
    if (2 * strlen(key) <= strlen(known))
        return false;
    for (; *known; known++)
        key += *key == *known;
    return *key == '\0';
}

static int refuse_key(const struct canonical_reader *r, const struct setting *settings,
                      const char *other_keys, const struct json *member)
{
    if (r->mode == CANONICAL_MINIMAL)
        return ERR_INVALID;
    char key[KEY_SIZE], other[KEY_SIZE], best[2 * KEY_SIZE] = "";
    snprintf(key, sizeof key, "%.*s", (int)member->key.len, member->key.p);
    key[strcspn(key, ":= ")] = '\0'; /* After a slip, YAML takes the value for a part of the key. */
    if (find_word("password, secretKey", str_of(key)).len > 0)
        return tree_refuse(r->tree, member, r->err,
                           "a password does not belong in this file: use passwordFile or passwordEnv");
    struct nearest nearest = nearest_to(str_of(key));
    nearest.distance = KEY_SIZE;
    for (struct str rest = str_of(other_keys); rest.len > 0;)
        if (str_copy(str_trim(str_cut(&rest, ',')), other, sizeof other) && nearest_offer(&nearest, other))
            snprintf(best, sizeof best, "%s", other);
    for (const struct setting *s = settings; s->key; s++) {
        if (nearest_offer(&nearest, s->key))
            snprintf(best, sizeof best, "%s", s->key);
        for (const struct setting *inner = s->members; inner && inner->key; inner++)
            if (nearest_offer(&nearest, inner->key))
                snprintf(best, sizeof best, "%s, under %s", inner->key, s->key);
    }
    for (const struct setting *s = settings; s->key; s++)
        if (nearest.distance > TYPO_EDITS && abbreviates(key, s->key))
            snprintf(best, sizeof best, "%s", s->key);
    return tree_refuse(r->tree, member, r->err, "unknown key \"%s%s\"; the nearest is %s", key,
                       strlen(key) < member->key.len ? "..." : "", best);
}

/* ---- objects ---- */

/* NOLINTBEGIN(misc-no-recursion): the tables of schema.c limit the depth. */

static int write_member(const struct canonical_reader *r, const struct setting *parent,
                        const char *other_keys, const struct json *member, struct jw *w)
{
    const struct setting *s = schema_find(parent->members, member->key);
    bool is_attribute = parent->type == SETTING_ATTRIBUTES;
    char *value = NULL;
    int rc = s ? canonical_setting(r, s, member, &value) : refuse_key(r, parent->members, other_keys, member);
    if (value && is_attribute && value[0] != '"')
        value_set_text(&value, str_of(value));
    if (rc != 0 && r->mode == CANONICAL_EXPORTED)
        escape_fprintf(stderr, "mqadmin: %s (passed on as it is)\n", r->err->text);
    if (r->mode == CANONICAL_EXPORTED && (rc != 0 || (is_attribute && member->type == JSON_STRING))) {
        jw_key_str(w, member->key);
        jw_node(w, member);
    } else if (s && value && (r->mode != CANONICAL_MINIMAL || !value_equal(value, s->usual))) {
        value_put(w, s->key, value);
    }
    free(value);
    return r->mode == CANONICAL_STRICT ? rc : 0;
}

static int read_object(const struct canonical_reader *r, const struct setting *s, const char *other_keys,
                       const struct json *object, char **value)
{
    if (object->type != JSON_OBJECT)
        return refuse_value(r, s, object);
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    int rc = 0;
    jw_object(&w);
    for (const struct json *m = object->first; m && rc == 0; m = m->next)
        if (m->key.len == 0 || !str_eq(find_word(other_keys, m->key), m->key))
            rc = write_member(r, s, other_keys, m, &w);
    jw_end_object(&w);
    if (!value_take(value, &text) && rc == 0 && r->tree)
        return tree_refuse(r->tree, object, r->err, "more than %u bytes of settings", VALUE_MAX_BYTES);
    struct json_doc *unsorted = value_parse(*value);
    value_set_node(value, json_root(unsorted));
    json_free(unsorted);
    return rc;
}

int canonical_setting(const struct canonical_reader *r, const struct setting *setting,
                      const struct json *node, char **value)
{
    if (setting->members)
        return read_object(r, setting, "", node, value);
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    bool is_valid = write_value(&w, setting, node) && value_take(value, &text);
    bld_drop(&text);
    return is_valid ? 0 : refuse_value(r, setting, node);
}

/* NOLINTEND(misc-no-recursion) */

int canonical_settings(const struct canonical_reader *r, const struct setting *settings,
                       const char *other_keys, const struct json *object, char **value)
{
    return read_object(r, &(struct setting){"this", SETTING_OBJECT, .members = settings}, other_keys, object,
                       value);
}

char *canonical_minimal(enum section section, const char *value)
{
    struct json_doc *doc = value_parse(value);
    char *minimal = NULL;
    (void)!canonical_settings(&(struct canonical_reader){.mode = CANONICAL_MINIMAL},
                              schemas[section].settings, "", json_root(doc), &minimal);
    json_free(doc);
    return minimal;
}

int canonical_check_keys(const struct tree *tree, const struct json *object, const char *keys,
                         struct err *err)
{
    char *none = NULL;
    int rc = canonical_settings(&(struct canonical_reader){CANONICAL_STRICT, tree, err}, &(struct setting){0},
                                keys, object, &none);
    free(none);
    return rc;
}
