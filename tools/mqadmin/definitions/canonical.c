/* canonical.c - reads settings by the model's rows. An error never quotes a value, which might be a password. */
#include "tools/mqadmin/definitions/canonical.h"

#include "admin/plans/value.h"
#include "admin/share.h"
#include "common/base/cut.h"
#include "common/base/escape.h"
#include "common/base/mem.h"
#include "common/text/nearest.h"

#define KEY_SIZE   64u /* Limits a key in an error. */
#define TYPO_EDITS 2u  /* A key that is so near to a known one is taken for a slip of the finger. */

/* Says which keys an object may have. */
struct scope {
    enum model_kind kind;
    enum model_id parent;
    const char *other_keys;
};

static struct str text_of(const struct json *node)
{
    return node->type == JSON_BOOL ? str_of(node->boolean ? "true" : "false") : node->text;
}

char *canonical_default(const struct model_row *row)
{
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    char *value = NULL;
    if (model_has_members(row) || row->type == MODEL_ROLE_NAMES)
        value_set(&value, row->parent ? NULL : model_has_members(row) ? "{}" : "[]");
    if (row->usual) {
        model_write(&w, row, str_of(row->usual));
        value_take(&value, &text);
    }
    return value;
}

/* ---- values; each function returns false for a wrong one ---- */

static bool write_single(struct jw *w, const struct model_row *row, const struct json *node)
{
    char spelt[MODEL_TEXT_SIZE];
    bool is_valid = model_check(row, text_of(node), spelt, NULL) == 0;
    if (is_valid)
        model_write(w, row, str_of(spelt));
    return is_valid;
}

static bool write_numbers(struct jw *w, const struct model_row *row, const struct json *list)
{
    bool is_valid = list->type == JSON_ARRAY;
    jw_array(w);
    for (const struct json *item = list->first; item && is_valid; item = item->next)
        is_valid = write_single(w, row, item);
    jw_end_array(w);
    return is_valid;
}

static bool write_roles(struct jw *w, const struct model_row *row, const struct json *list)
{
    bool is_valid = list->type == JSON_ARRAY && json_count(list) <= row->max;
    struct share_names names = {0};
    for (const struct json *item = list->first; item && is_valid; item = item->next) {
        is_valid = model_is_name(MODEL_ROLE, item->text);
        share_names_append(&names, item->text);
    }
    share_names_sort(&names);
    jw_array(w);
    for (uint32_t i = 0; i < names.count; i++)
        jw_cstr(w, names.at[i]);
    jw_end_array(w);
    share_names_clear(&names);
    return is_valid;
}

/* ---- errors ---- */

/* `row` is NULL for an entry's whole settings. */
static int refuse_value(const struct canonical_reader *r, const struct model_row *row,
                        const struct json *node)
{
    char form[MODEL_TEXT_SIZE];
    if (r->mode == CANONICAL_MINIMAL)
        return ERR_INVALID;
    return tree_refuse(r->tree, node, r->err, "%s must be %s", row ? row->name : "this",
                       row ? model_form(row, false, form) : "keys with values");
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

static void offer_rows(const struct canonical_reader *r, const struct scope *in, const char *key,
                       struct nearest *nearest, char best[2 * KEY_SIZE])
{
    const struct model_row *abbreviated = NULL;
    for (const struct model_row *row = model_rows(in->kind); row; row = model_next(row)) {
        bool is_here = row->parent == in->parent;
        if ((row->flags & MODEL_INTERNAL) ||
            (!is_here && (!row->parent || model_row(row->parent)->parent != in->parent)))
            continue;
        if (nearest_offer(nearest, row->name))
            snprintf(best, 2 * KEY_SIZE, "%s%s%s", row->name, is_here ? "" : ", under ",
                     is_here ? "" : model_name(row->parent));
        if (row->plain && nearest_offer(nearest, row->plain)) {
            bool is_taken = r->takes_plain_names && !in->parent;
            snprintf(best, 2 * KEY_SIZE, "%s%s%s", is_taken ? row->plain : row->name,
                     is_taken || is_here ? "" : ", under ",
                     is_taken || is_here ? "" : model_name(row->parent));
        }
        if (is_here && abbreviates(key, row->name))
            abbreviated = row;
    }
    if (abbreviated && nearest->distance > TYPO_EDITS)
        snprintf(best, 2 * KEY_SIZE, "%s", abbreviated->name);
}

static int refuse_key(const struct canonical_reader *r, const struct scope *in, const struct json *member)
{
    if (r->mode == CANONICAL_MINIMAL)
        return ERR_INVALID;
    char key[KEY_SIZE], other[KEY_SIZE], best[2 * KEY_SIZE] = "";
    snprintf(key, sizeof key, "%.*s", (int)member->key.len, member->key.p);
    key[strcspn(key, ":= ")] = '\0'; /* After a slip, YAML takes the value for a part of the key. */
    if (model_word_index("password, secretKey", str_of(key), NULL) >= 0)
        return tree_refuse(r->tree, member, r->err,
                           "a password does not belong in this file: use passwordFile or passwordEnv");
    struct nearest nearest = nearest_to(str_of(key));
    nearest.distance = KEY_SIZE;
    for (struct str rest = str_of(in->other_keys); rest.len > 0;)
        if (str_copy(str_trim(str_cut(&rest, ',')), other, sizeof other) && nearest_offer(&nearest, other))
            snprintf(best, sizeof best, "%s", other);
    offer_rows(r, in, key, &nearest, best);
    return tree_refuse(r->tree, member, r->err, "unknown key \"%s%s\"; the nearest is %s", key,
                       strlen(key) < member->key.len ? "..." : "", best);
}

/* ---- objects ---- */

/* NOLINTBEGIN(misc-no-recursion): the model's tables limit the depth. */

static int read_object(const struct canonical_reader *r, const struct scope *in, const struct json *object,
                       char **value);

static int read_setting(const struct canonical_reader *r, const struct model_row *row,
                        const struct json *node, char **value)
{
    if (model_has_members(row))
        return read_object(r, &(struct scope){row->kind, row->id, ""}, node, value);
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    bool is_valid = row->type == MODEL_NUMBERS      ? write_numbers(&w, row, node)
                    : row->type == MODEL_ROLE_NAMES ? write_roles(&w, row, node)
                                                    : write_single(&w, row, node);
    is_valid = is_valid && value_take(value, &text);
    bld_drop(&text);
    return is_valid ? 0 : refuse_value(r, row, node);
}

static int write_member(const struct canonical_reader *r, const struct scope *in, const struct json *member,
                        struct jw *w)
{
    const struct model_row *row = model_member(in->kind, in->parent, member->key);
    bool is_known = row && !(row->flags & MODEL_INTERNAL);
    char *value = NULL, *usual = is_known && r->mode == CANONICAL_MINIMAL ? canonical_default(row) : NULL;
    int rc = is_known ? read_setting(r, row, member, &value) : refuse_key(r, in, member);
    if (rc != 0 && r->mode == CANONICAL_EXPORTED)
        escape_fprintf(stderr, "mqadmin: %s (passed on as it is)\n", r->err->text);
    if (r->mode == CANONICAL_EXPORTED &&
        (rc != 0 || (model_is_attribute(row) && member->type == JSON_STRING))) {
        jw_key_str(w, member->key);
        jw_node(w, member);
    } else if (is_known && value && !value_equal(value, usual)) {
        value_put(w, row->name, value);
    }
    free(value);
    free(usual);
    return r->mode == CANONICAL_STRICT ? rc : 0;
}

static bool is_read_elsewhere(const struct canonical_reader *r, const struct scope *in, struct str key)
{
    struct str other;
    return (model_word_index(in->other_keys, key, &other) >= 0 && str_eq(other, key)) ||
           (r->takes_plain_names && !in->parent && model_find_plain(in->kind, key));
}

static int read_object(const struct canonical_reader *r, const struct scope *in, const struct json *object,
                       char **value)
{
    if (object->type != JSON_OBJECT)
        return refuse_value(r, in->parent ? model_row(in->parent) : NULL, object);
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    int rc = 0;
    jw_object(&w);
    for (const struct json *m = object->first; m && rc == 0; m = m->next)
        if (!is_read_elsewhere(r, in, m->key))
            rc = write_member(r, in, m, &w);
    jw_end_object(&w);
    if (!value_take(value, &text) && rc == 0 && r->tree)
        return tree_refuse(r->tree, object, r->err, "more than %u bytes of settings", VALUE_MAX_BYTES);
    struct json_doc *unsorted = value_parse(*value);
    value_set_node(value, json_root(unsorted));
    json_free(unsorted);
    return rc;
}

/* NOLINTEND(misc-no-recursion) */

int canonical_settings(const struct canonical_reader *r, enum model_kind kind, const char *other_keys,
                       const struct json *object, char **value)
{
    return read_object(r, &(struct scope){kind, ROW_NONE, other_keys}, object, value);
}

int canonical_add_plain(const struct canonical_reader *r, enum model_kind kind, const struct json *object,
                        char **value)
{
    for (const struct model_row *row = model_rows(kind); row; row = model_next(row)) {
        const struct json *node = row->plain ? json_get(object, row->plain) : NULL;
        char spelt[MODEL_TEXT_SIZE];
        if (node && model_check_plain(row, text_of(node), spelt, r->err) != 0)
            return tree_refuse(r->tree, node, r->err, "%s", r->err->text);
        if (node && !value_add_row(value, row, str_of(spelt)))
            return tree_refuse(r->tree, node, r->err,
                               "%s sets %s a second time: give only one of the two names", row->plain,
                               row->name);
    }
    return 0;
}

char *canonical_minimal(enum model_kind kind, const char *value)
{
    struct json_doc *doc = value_parse(value);
    char *minimal = NULL;
    (void)!canonical_settings(&(struct canonical_reader){.mode = CANONICAL_MINIMAL}, kind, "", json_root(doc),
                              &minimal);
    json_free(doc);
    return minimal;
}

int canonical_check_keys(const struct tree *tree, const struct json *object, const char *keys,
                         struct err *err)
{
    char *none = NULL;
    struct canonical_reader r = {.mode = CANONICAL_STRICT, .tree = tree, .err = err};
    int rc = canonical_settings(&r, MODEL_ROLE, keys, object, &none); /* A role has no rows. */
    free(none);
    return rc;
}
