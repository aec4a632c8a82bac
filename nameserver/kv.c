/* kv.c - one array sorted by namespace, then key, so that a namespace is a range of it. */
#include "nameserver/kv.h"

#include <stdlib.h>

#include "common/base/mem.h"
#include "common/files/format_version.h"
#include "common/json/json_put.h"

#define KV_FORMAT    1u
#define KV_NODES_MAX (2 * KV_ENTRIES_MAX + 16)

struct entry {
    struct str ns, key, value; /* in text[] */
    char *text;                /* one allocation for all three */
};
struct kv {
    struct entry *entries;
    uint32_t count, cap;
    size_t text_bytes;
};

struct kv *kv_new(void)
{
    return mem_new(1, sizeof(struct kv));
}

void kv_free(struct kv *kv)
{
    if (!kv)
        return;
    for (uint32_t i = 0; i < kv->count; i++)
        free(kv->entries[i].text);
    free(kv->entries);
    free(kv);
}

static int compare(struct str a, struct str b)
{
    size_t len = a.len < b.len ? a.len : b.len;
    int order = len > 0 ? memcmp(a.p, b.p, len) : 0;
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

/* Position of the first entry that does not sort before (ns, key). */
static uint32_t position(const struct kv *kv, struct str ns, struct str key)
{
    uint32_t low = 0, high = kv->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        int order = compare(kv->entries[middle].ns, ns);
        if (order == 0)
            order = compare(kv->entries[middle].key, key);
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct entry *find(const struct kv *kv, struct str ns, struct str key)
{
    uint32_t at = position(kv, ns, key);
    bool found = at < kv->count && str_eq(kv->entries[at].ns, ns) && str_eq(kv->entries[at].key, key);
    return found ? &kv->entries[at] : NULL;
}

static size_t entry_bytes(const struct entry *e)
{
    return e->ns.len + e->key.len + e->value.len;
}

static struct str append(char **at, struct str s)
{
    struct str copy = {*at, s.len};
    if (s.len > 0)
        memcpy(*at, s.p, s.len);
    *at += s.len;
    return copy;
}

static struct entry entry_of(struct str ns, struct str key, struct str value)
{
    struct entry e = {.text = mem_resize(NULL, ns.len + key.len + value.len, 1)};
    char *at = e.text;
    e.ns = append(&at, ns);
    e.key = append(&at, key);
    e.value = append(&at, value);
    return e;
}

struct str kv_get(const struct kv *kv, struct str ns, struct str key)
{
    const struct entry *e = find(kv, ns, key);
    return e ? e->value : (struct str){NULL, 0};
}

static bool name_ok(struct str s)
{
    return s.len > 0 && s.len <= KV_NAME_MAX && !memchr(s.p, '\0', s.len);
}

int kv_put(struct kv *kv, struct str ns, struct str key, struct str value, struct err *err)
{
    struct entry *old = find(kv, ns, key);
    uint32_t at = position(kv, ns, key);
    size_t bytes = kv->text_bytes + ns.len + key.len + value.len - (old ? entry_bytes(old) : 0);
    if (!name_ok(ns) || !name_ok(key))
        return err_set(err, ERR_INVALID, "namespace and key must be 1 to %u bytes", KV_NAME_MAX);
    if (value.len > KV_VALUE_MAX)
        return err_set(err, ERR_TOO_LARGE, "a value has %zu bytes; at most %u are allowed", value.len,
                       KV_VALUE_MAX);
    if (bytes > KV_TEXT_MAX_BYTES || (!old && kv->count == KV_ENTRIES_MAX))
        return err_set(err, ERR_TOO_LARGE, "the key-value table is full: at most %u entries and %u bytes",
                       KV_ENTRIES_MAX, KV_TEXT_MAX_BYTES);
    struct entry new = entry_of(ns, key, value);
    kv->text_bytes = bytes;
    if (old) {
        free(old->text);
        *old = new;
        return 0;
    }
    kv->entries = mem_grow(kv->entries, kv->count, &kv->cap, sizeof *kv->entries);
    memmove(&kv->entries[at + 1], &kv->entries[at], (kv->count - at) * sizeof *kv->entries);
    kv->entries[at] = new;
    kv->count++;
    return 0;
}

void kv_delete(struct kv *kv, struct str ns, struct str key)
{
    struct entry *e = find(kv, ns, key);
    if (!e)
        return;
    kv->text_bytes -= entry_bytes(e);
    free(e->text);
    kv->count--;
    memmove(e, e + 1, (size_t)(&kv->entries[kv->count] - e) * sizeof *e);
}

uint32_t kv_count(const struct kv *kv)
{
    return kv->count;
}

struct kv *kv_copy(const struct kv *kv)
{
    struct kv *copy = kv_new();
    copy->cap = copy->count = kv->count;
    copy->text_bytes = kv->text_bytes;
    copy->entries = mem_resize(NULL, kv->count, sizeof *copy->entries);
    for (uint32_t i = 0; i < kv->count; i++)
        copy->entries[i] = entry_of(kv->entries[i].ns, kv->entries[i].key, kv->entries[i].value);
    return copy;
}

/* ---- JSON ---- */

/* Write the keys of `ns`, whose first entry is at `at`, as an object. Returns the position behind them. */
static uint32_t namespace_object(const struct kv *kv, uint32_t at, struct str ns, struct jw *w)
{
    jw_object(w);
    for (; at < kv->count && str_eq(kv->entries[at].ns, ns); at++) {
        jw_key_str(w, kv->entries[at].key);
        jw_str(w, kv->entries[at].value);
    }
    jw_end_object(w);
    return at;
}

uint32_t kv_namespace_json(const struct kv *kv, struct str ns, struct bld *out)
{
    uint32_t begin = position(kv, ns, (struct str){NULL, 0});
    struct jw w = jw_of(out);
    jw_object(&w);
    jw_key(&w, "table");
    uint32_t end = namespace_object(kv, begin, ns, &w);
    jw_end_object(&w);
    return end - begin;
}

void kv_json(const struct kv *kv, struct bld *out)
{
    struct jw w = jw_of(out);
    jw_object(&w);
    jw_put_i64(&w, FORMAT_VERSION_KEY, KV_FORMAT);
    jw_put_object(&w, "configTable");
    for (uint32_t at = 0; at < kv->count;) {
        jw_key_str(&w, kv->entries[at].ns);
        at = namespace_object(kv, at, kv->entries[at].ns, &w);
    }
    jw_end_object(&w);
    jw_end_object(&w);
}

static int read_namespaces(struct kv *kv, const struct json *table, struct err *err)
{
    int rc = 0;
    for (const struct json *ns = table->first; rc == 0 && ns; ns = ns->next) {
        if (ns->type != JSON_OBJECT)
            return err_set(err, ERR_MALFORMED, "namespace %.*s is not an object", (int)ns->key.len,
                           ns->key.p);
        for (const struct json *i = ns->first; rc == 0 && i; i = i->next) {
            if (i->type != JSON_STRING && i->type != JSON_NUMBER)
                return err_set(err, ERR_MALFORMED, "value of %.*s is not a text", (int)i->key.len, i->key.p);
            rc = kv_put(kv, ns->key, i->key, json_str(i), err);
        }
    }
    return rc;
}

int kv_parse(struct str text, struct kv **out, struct err *err)
{
    *out = NULL;
    struct json_doc *doc;
    int rc = json_parse_file(text, KV_NODES_MAX, &doc, err);
    if (rc != 0)
        return rc;
    const struct json *table = json_get(json_root(doc), "configTable");
    rc = format_version_check_json(json_root(doc), KV_FORMAT, err);
    if (rc == 0 && (!table || table->type != JSON_OBJECT))
        rc = err_set(err, ERR_MALFORMED, "there is no object configTable");
    if (rc == 0) {
        *out = kv_new();
        rc = read_namespaces(*out, table, err);
    }
    if (rc != 0) {
        kv_free(*out);
        *out = NULL;
    }
    json_free(doc);
    return rc;
}
