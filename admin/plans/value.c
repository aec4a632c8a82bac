/* value.c - see value.h. */
#include "admin/plans/value.h"

#include "admin/plans/member_index.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"

#define MEMBERS_MAX 1024u /* of one object */

/* Returns the new count. A member takes the place of an earlier one with its name. */
static uint32_t add_members(const struct json **members, uint32_t count, const struct json *object)
{
    for (const struct json *m = object && object->type == JSON_OBJECT ? object->first : NULL; m;
         m = m->next) {
        uint32_t at = 0;
        while (at < count && !str_eq(members[at]->key, m->key))
            at++;
        members[at] = m;
        count += at == count;
    }
    return count;
}

static bool write_sorted(struct jw *w, const struct json *base, const struct json *changes)
{
    uint32_t most = json_count(base) + json_count(changes);
    if (most > MEMBERS_MAX)
        return false;
    const struct json **members = mem_new(most, sizeof members[0]);
    uint32_t count = add_members(members, add_members(members, 0, base), changes);
    qsort(members, count, sizeof members[0], member_compare);
    bool fits = true;
    jw_object(w);
    for (uint32_t i = 0; i < count && fits; i++) {
        jw_key_str(w, members[i]->key);
        if (members[i]->type == JSON_OBJECT)
            fits = write_sorted(w, members[i], NULL);
        else
            jw_node(w, members[i]);
    }
    jw_end_object(w);
    free(members);
    return fits;
}

void value_set(char **value, const char *json)
{
    char *copy = json ? mem_copy(json, strlen(json)) : NULL;
    free(*value);
    *value = copy;
}

bool value_take(char **value, struct bld *json)
{
    bool fits = !json->full;
    free(*value);
    *value = fits && json->b ? mem_copy(json->b->data, json->b->len) : NULL;
    bld_drop(json);
    return fits;
}

void value_set_number(char **value, int64_t number)
{
    char text[I64_TEXT_MAX + 1] = "";
    i64_text(number, text);
    value_set(value, number < 0 ? NULL : text);
}

bool value_set_text(char **value, struct str text)
{
    struct bld json = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&json);
    if (text.len > 0)
        jw_str(&w, text);
    return value_take(value, &json);
}

bool value_set_merged(char **value, const struct json *base, const struct json *changes)
{
    struct bld json = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&json);
    if (!write_sorted(&w, base, changes))
        json.full = true;
    return value_take(value, &json);
}

bool value_set_node(char **value, const struct json *node)
{
    if (node && node->type == JSON_OBJECT)
        return value_set_merged(value, node, NULL);
    struct bld json = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&json);
    if (node && node->type != JSON_NULL)
        jw_node(&w, node);
    return value_take(value, &json);
}

bool value_add_row(char **settings, const struct model_row *row, struct str text)
{
    struct json_doc *had = value_parse(*settings);
    bool is_new = !model_node(row, json_root(had));
    struct json member = {.type = text.len > 0 ? model_json_type(row) : JSON_NULL,
                          .key = str_of(row->name),
                          .text = text,
                          .boolean = str_is(text, "true")};
    struct json holder = {.type = JSON_OBJECT, .first = &member};
    char *attributes = NULL;
    if (is_new && row->parent) {
        value_set_merged(&attributes, model_node(model_row(row->parent), json_root(had)), &holder);
        value_set_member(settings, str_of(model_name(row->parent)), attributes);
    } else if (is_new) {
        value_set_merged(settings, json_root(had), &holder);
    }
    free(attributes);
    json_free(had);
    return is_new;
}

int64_t value_number(const char *value)
{
    int64_t number;
    return str_to_i64(str_of(value), &number) ? number : -1;
}

int64_t value_member(const char *value, const char *key)
{
    if (!value || !strstr(value, key)) /* Large plans mostly ask for what is not there. */
        return 0;
    struct json_doc *doc = value_parse(value);
    int64_t number = json_get_i64(json_root(doc), key, 0);
    json_free(doc);
    return number;
}

bool value_member_is(const char *value, const char *key, const char *word)
{
    struct json_doc *doc = value_parse(value);
    bool is = str_is(json_get_str(json_root(doc), key), word);
    json_free(doc);
    return is;
}

bool value_equal(const char *a, const char *b)
{
    return str_is(str_of(a), b);
}

struct json_doc *value_parse(const char *value)
{
    struct json_doc *doc;
    struct err err;
    return json_parse(str_of(value ? value : "null"), VALUE_MAX_BYTES, &doc, &err) == 0 ? doc
                                                                                        : value_parse(NULL);
}

void value_put(struct jw *w, const char *key, const char *value)
{
    jw_key(w, key);
    jw_raw(w, str_of(value ? value : "null"));
}

void value_put_count(struct jw *w, const char *key, int64_t count)
{
    if (count < 0)
        value_put(w, key, NULL);
    else
        jw_put_i64(w, key, count);
}

struct str value_text(const struct bld *b)
{
    return buf_str(b->b);
}

void value_set_member(char **object, struct str key, const char *value)
{
    struct json_doc *doc = value_parse(*object);
    struct bld text = bld_of(4 * VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_object(&w);
    for (const struct json *m = json_root(doc)->first; m; m = m->next) {
        if (!str_eq(m->key, key)) {
            jw_key_str(&w, m->key);
            jw_node(&w, m);
        }
    }
    if (value) {
        jw_key_str(&w, key);
        jw_raw(&w, str_of(value));
    }
    jw_end_object(&w);
    value_take(object, &text);
    json_free(doc);
}
