/* attributes.c - see attributes.h. */
#include "broker/pipeline/config/attributes.h"

#include "broker/state/base/levels.h"
#include "common/base/cut.h"
#include "common/base/log.h"
#include "common/json/json_put.h"
#include "common/model/model.h"

#define NODES_MAX       10000u
#define NOTICE_EVERY_MS 60000u

/* By the row of each attribute; empty: the topic does not have it. */
struct values {
    struct str of[MODEL_ROW_END];
};

/* The texts are lent by the result, which the caller frees. */
static struct json_doc *read_values(const char *json, struct values *v)
{
    struct json_doc *doc = NULL;
    const struct json *root = json_parse(str_of(json), NODES_MAX, &doc, NULL) == 0 ? json_root(doc) : NULL;
    *v = (struct values){0};
    for (const struct model_row *row = model_rows(MODEL_TOPIC); row; row = model_next(row))
        if (model_is_attribute(row))
            v->of[row->id] = json_get_str(root, row->name);
    return doc;
}

/* An unknown key is refused: a misspelt "+durability=strict" must not leave the topic with the group's default, which
 * may be weaker. A value that the topic has already is not checked: earlier releases stored any, and tools send back
 * what they have read. */
static int change(struct values *v, char sign, struct str key, struct str value, struct err *err)
{
    const struct model_row *row = model_member(MODEL_TOPIC, ROW_TOPIC_ATTRIBUTES, key);
    if (sign != (value.len > 0 ? '+' : '-'))
        return err_set(err, ERR_INVALID, "must be +key=value or -key");
    if (!row)
        return sign == '+' ? err_set(err, ERR_INVALID, "unsupported key") : 0;
    bool is_new = sign == '+' && !str_eq(value, v->of[row->id]);
    if (is_new && model_check_exact(row, value, err) != 0)
        return ERR_INVALID;
    if (is_new && (row->flags & MODEL_NO_EFFECT) && !str_is(value, row->usual))
        LOG_WARN_EVERY(NOTICE_EVERY_MS, "attribute without effect here", "key=%s reason=\"%s\"", row->name,
                       row->help);
    v->of[row->id] = value;
    return 0;
}

/* `sign` holds for a name that does not begin with one. */
static int change_named(struct values *v, char sign, struct str name, struct str value, struct err *err)
{
    struct err fault;
    bool has_sign = str_starts(name, "+") || str_starts(name, "-");
    int rc = has_sign ? change(v, name.p[0], (struct str){name.p + 1, name.len - 1}, value, &fault)
                      : change(v, sign, name, value, &fault);
    if (rc == 0)
        return 0;
    return err_set(err, rc, "attribute \"%.*s=%.*s\": %s", (int)name.len, name.p, (int)value.len,
                   value.len > 0 ? value.p : "", fault.text);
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

/* Stored attributes keep their places, so that a request that changes none of them gives the same text. */
static int write_json(const struct values *v, const struct json_doc *stored, char out[ATTRIBUTES_JSON_SIZE],
                      struct err *err)
{
    struct bld json = bld_of(ATTRIBUTES_JSON_SIZE - 1);
    struct jw w = jw_of(&json);
    const struct json *had = stored ? json_root(stored) : NULL;
    jw_object(&w);
    for (const struct json *n = had ? had->first : NULL; n; n = n->next) {
        const struct model_row *row = model_member(MODEL_TOPIC, ROW_TOPIC_ATTRIBUTES, n->key);
        if (row && v->of[row->id].len > 0 && json_get(had, row->name) == n)
            jw_put_str(&w, row->name, v->of[row->id]);
    }
    for (const struct model_row *row = model_rows(MODEL_TOPIC); row; row = model_next(row))
        if (v->of[row->id].len > 0 && !json_get(had, row->name))
            jw_put_str(&w, row->name, v->of[row->id]);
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

int attributes_change(const char *before, struct str text, const struct json *map,
                      char after[ATTRIBUTES_JSON_SIZE], struct err *err)
{
    struct values v;
    struct json_doc *doc = read_values(before, &v);
    int rc = change_all(&v, text, map, err);
    if (rc == 0)
        rc = write_json(&v, doc, after, err);
    json_free(doc);
    return rc;
}

/* ---- what the topic and the group allow ---- */

/* A wrong value that an earlier release has stored counts as the default. */
static struct str in_force(const struct model_row *row, const struct values *v)
{
    struct str value = v->of[row->id];
    return value.len > 0 && model_check_exact(row, value, NULL) == 0 ? value : str_of(row->usual);
}

static int check_change(const struct model_row *row, const struct values *before, const struct values *after,
                        uint32_t level, bool has_archive, struct err *err)
{
    struct str value = in_force(row, after);
    if (str_eq(value, before ? in_force(row, before) : str_of(row->usual)))
        return 0;
    bool lacks_archive = !has_archive && ((row->flags & MODEL_NEEDS_ARCHIVE) ||
                                          (row->id == ROW_RESERVE_TIME && level < LEVEL_OWED));
    if (lacks_archive && str_is(value, row->usual)) /* The old value had no effect. */
        return 0;
    if (before && (row->flags & MODEL_FIXED))
        return err_set(err, ERR_INVALID, "%s can be chosen only when a topic is created", row->name);
    if (lacks_archive && row->type == MODEL_RETENTION_TIME)
        return err_set(err, ERR_INVALID, "%s needs an archive (archiveUrl) below feature level %u", row->name,
                       LEVEL_OWED);
    if (lacks_archive)
        return err_set(err, ERR_INVALID, "%s=%.*s needs an archive: set archiveUrl", row->name,
                       (int)value.len, value.p);
    return 0;
}

int attributes_check(const char *before, const char *after, uint32_t level, bool has_archive, struct err *err)
{
    struct values had, gets;
    struct json_doc *old = read_values(before, &had), *new = read_values(after, &gets);
    int rc = 0;
    for (const struct model_row *row = model_rows(MODEL_TOPIC); row && rc == 0; row = model_next(row)) {
        if (gets.of[row->id].len > 0 && level < row->level)
            rc = err_set(err, ERR_INVALID, "%s: not every broker of the group runs a version that knows it",
                         row->name);
        else
            rc = check_change(row, before ? &had : NULL, &gets, level, has_archive, err);
    }
    json_free(old);
    json_free(new);
    return rc;
}

void attributes_inherit(const char *agreed, uint32_t level, bool has_archive, char out[ATTRIBUTES_JSON_SIZE])
{
    struct values v;
    struct json_doc *doc = read_values(agreed, &v);
    for (const struct model_row *row = model_rows(MODEL_TOPIC); row; row = model_next(row))
        if (check_change(row, NULL, &v, level, has_archive, NULL) != 0)
            v.of[row->id] = STR("");
    if (write_json(&v, doc, out, NULL) != 0)
        *out = '\0';
    json_free(doc);
}
