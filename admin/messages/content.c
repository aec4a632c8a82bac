/* content.c - compiles a condition on what a message contains, and matches messages with it; see content.h. */
#include "admin/messages/content.h"

#include <ctype.h>
#include <sys/param.h>

#include "admin/messages/jsonl.h"
#include "common/base/cut.h"
#include "common/base/jsonstr.h"
#include "common/base/mem.h"
#include "common/protocol/reserved_properties.h"
#include "common/sql/sql.h"

#define UTF8_BOM        "\xEF\xBB\xBF"
#define VALUE_TRIES_MAX 16 /* Limits the places at which a value is looked for without parsing. */
#define FIELD_EXAMPLE   "such as order.id=7 or items[0].sku=A1"

/* Memory that is used again for each message. */
struct scratch {
    char *bytes;
    size_t size;
};

struct content {
    char *field;            /* It holds `path` and `value`, and is NULL if no field is asked for. */
    struct str path, value; /* The path has no leading "$." */
    struct str needle;      /* It is the text, or else the field's value, in lower case. It is owned. */
    bool has_text, is_needle_ascii, is_field_ascii;
    struct sql *sql;
    struct sql_machine *machine;
    struct scratch unescaped, folded;
};

const char *content_verdict_key(enum content_verdict verdict)
{
    static const char *const keys[CONTENT_VERDICTS] = {"match", "noMatch", "noField",    "binary",
                                                       "huge",  "noJson",  "undecodable"};
    return keys[verdict];
}

static char *reserve(struct scratch *s, size_t size)
{
    if (!s->bytes || size >= s->size) {
        free(s->bytes);
        s->size = size + 1;
        s->bytes = mem_resize(NULL, s->size, 1);
    }
    return s->bytes;
}

static struct str skip(struct str s, size_t count)
{
    return (struct str){s.p + count, s.len - count};
}

static bool has_byte(struct str s, char byte)
{
    return s.p && memchr(s.p, byte, s.len);
}

/* ---- text ---- */

/* Copies the text with A to Z in lower case, eight bytes at a time. */
static void fold_case(struct str text, char *to)
{
    const uint64_t ones = JSONSTR_ONES, high_bits = ones * 0x80;
    size_t at = 0;
    for (; at + 8 <= text.len; at += 8) {
        uint64_t word = get_le64(text.p + at), low = word & ~high_bits;
        uint64_t capitals = (low + ones * (0x80 - 'A')) & ~(low + ones * (0x7F - 'Z')) & ~word & high_bits;
        put_le64(to + at, word | capitals >> 2);
    }
    for (; at < text.len; at++)
        to[at] = (char)(text.p[at] >= 'A' && text.p[at] <= 'Z' ? text.p[at] + ('a' - 'A') : text.p[at]);
}

/* Most texts lack the needle. This rules them out by three of its bytes, at eight positions at a time. */
static bool may_contain(struct str text, struct str needle)
{
    const uint64_t ones = JSONSTR_ONES, lower = ones * 0x20;
    if (text.len < needle.len + 7)
        return text.len >= needle.len;
    size_t last = needle.len - 1, middle = last / 2, end = text.len - last - 8;
    uint64_t wanted[] = {ones * (uint8_t)needle.p[0], ones * (uint8_t)needle.p[middle],
                         ones * (uint8_t)needle.p[last]};
    for (size_t at = 0;; at = MIN(at + 8, end)) {
        const char *p = text.p + at;
        uint64_t difference =
            (get_le64(p) ^ wanted[0]) | (get_le64(p + middle) ^ wanted[1]) | (get_le64(p + last) ^ wanted[2]);
        if (jsonstr_word_has(difference & ~lower, 0))
            return true;
        if (at == end)
            return false;
    }
}

/* Returns the needle's first byte in the text, or NULL. memmem is linear in glibc and musl. */
static const char *find_literally(struct content *c, struct str text)
{
    if (!may_contain(text, c->needle))
        return NULL;
    char *folded = reserve(&c->folded, text.len);
    fold_case(text, folded);
    const char *at = memmem(folded, text.len, c->needle.p, c->needle.len);
    return at ? text.p + (at - folded) : NULL;
}

/* Python and PHP write JSON in ASCII, with \uXXXX. If the needle is found there, *text becomes the unescaped text. */
static const char *find(struct content *c, struct str *text)
{
    const char *at = find_literally(c, *text);
    if (at || !has_byte(*text, '\\'))
        return at;
    char *first = reserve(&c->unescaped, text->len);
    const char *end = jsonstr_unescape(text->p, text->p + text->len, first);
    struct str unescaped = {first, end ? (size_t)(end - first) : 0};
    at = find_literally(c, unescaped);
    if (at)
        *text = unescaped;
    return at;
}

/* ASCII is the same in UTF-8, GBK and Latin-1, so such a needle is found although no charset was named. */
static enum content_verdict match_text(struct content *c, struct str text)
{
    bool is_readable = c->is_needle_ascii || jsonstr_is_utf8(text);
    return find(c, &text) ? CONTENT_MATCH : is_readable ? CONTENT_NO_MATCH : CONTENT_UNDECODABLE;
}

/* Reserved properties match only as a whole, or a short number would be found by chance in their ids and times. */
static bool properties_have_text(struct content *c, struct str properties)
{
    if (!has_byte(properties, '\\') && !find_literally(c, properties))
        return false;
    for (struct str name, value; props_next(&properties, &name, &value);)
        if (match_text(c, value) == CONTENT_MATCH &&
            (value.len == c->needle.len || !properties_is_reserved(name) || str_is(name, "TAGS") ||
             str_is(name, "KEYS")))
            return true;
    return false;
}

/* ---- a field ---- */

/* Numbers are compared as text, because a double cannot tell long ids apart. This makes 19.90 the same as 19.9. */
static struct str trim_fraction(struct str number)
{
    if (!has_byte(number, '.') || has_byte(number, 'e') || has_byte(number, 'E'))
        return number;
    while (number.p[number.len - 1] == '0')
        number.len--;
    number.len -= number.p[number.len - 1] == '.';
    return number;
}

static bool has_value(const struct json *node, struct str value)
{
    switch (node->type) {
    case JSON_STRING:
        return str_eq(node->text, value);
    case JSON_NUMBER:
        return str_eq(trim_fraction(node->text), trim_fraction(value));
    case JSON_BOOL:
        return str_is(value, node->boolean ? "true" : "false");
    case JSON_NULL:
        return str_is(value, "null");
    default:
        return false;
    }
}

/* Takes "[N]", "[*]" or "[]" off the path. *index is -1 for any element. Returns false if it is none of these. */
static bool take_index(struct str *path, int64_t *index)
{
    if (!has_byte(*path, ']'))
        return false;
    *path = skip(*path, 1);
    struct str digits = str_cut(path, ']');
    *index = -1;
    return digits.len == 0 || str_is(digits, "*") || (str_to_i64(digits, index) && *index >= 0);
}

/* Takes a member's name off the path. The name may have dots of its own. */
static bool take_name(struct str *path, struct str name)
{
    struct str rest = str_starts(*path, ".") ? skip(*path, 1) : *path;
    if (name.len == 0 || name.len > rest.len || memcmp(rest.p, name.p, name.len) != 0)
        return false;
    *path = skip(rest, name.len);
    return path->len == 0 || path->p[0] == '.' || path->p[0] == '[';
}

/* Visits each node once at most. The parser has limited the depth. */
// NOLINTNEXTLINE(misc-no-recursion)
static enum content_verdict match_node(const struct json *node, struct str path, struct str value)
{
    if (path.len == 0 && node->type != JSON_ARRAY)
        return has_value(node, value) ? CONTENT_MATCH : CONTENT_NO_MATCH;
    enum content_verdict best = path.len == 0 ? CONTENT_NO_MATCH : CONTENT_NO_FIELD;
    int64_t wanted = -1, index = 0;
    if (node->type == JSON_ARRAY && str_starts(path, "[") && !take_index(&path, &wanted))
        return best;
    for (const struct json *child = node->first; child && best != CONTENT_MATCH; child = child->next) {
        struct str rest = path;
        if (node->type == JSON_ARRAY ? wanted < 0 || wanted == index++ : take_name(&rest, child->key)) {
            enum content_verdict verdict = match_node(child, rest, value);
            best = MIN(best, verdict);
        }
    }
    return best;
}

/* Returns true if the value is only in the middle of words, at the beginning of longer numbers, or nowhere. */
static bool lacks_value(struct str json, struct str value)
{
    const char *at = json.p, *end = json.p + json.len;
    for (int tries = 0; tries < VALUE_TRIES_MAX; tries++) {
        at = memmem(at + 1, (size_t)(end - at - 1), value.p, value.len);
        if (!at)
            return true;
        const char *next = at + value.len;
        if (!isalnum((unsigned char)at[-1]) && !(next < end && *next >= '1' && *next <= '9'))
            return false;
    }
    return false;
}

static const char *skip_space(const char *at, const char *end)
{
    while (at < end && isspace((unsigned char)*at))
        at++;
    return at;
}

/* `at` is the brace of an object without escapes. Returns where the value of its member begins, or NULL. */
static const char *find_member(const char *at, const char *end, struct str name)
{
    for (size_t depth = 0; at < end; at++) {
        if (*at == '{' || *at == '[') {
            depth++;
        } else if ((*at == '}' || *at == ']') && --depth == 0) {
            return NULL;
        } else if (*at == '"') {
            const char *first = at + 1;
            at = memchr(first, '"', (size_t)(end - first));
            if (!at)
                return NULL;
            const char *colon = skip_space(at + 1, end);
            if (depth == 1 && colon < end && *colon == ':' &&
                str_eq((struct str){first, (size_t)(at - first)}, name))
                return skip_space(colon + 1, end);
        }
    }
    return NULL;
}

/* Follows a path through objects and the first elements of arrays. False leaves open whether the field is there. */
static bool surely_has_field(struct str json, struct str path)
{
    const char *at = json.p, *end = json.p + json.len;
    if (has_byte(path, '['))
        return false;
    for (path = skip(path, str_starts(path, ".")); at && path.len > 0;) {
        while (at < end && *at == '[')
            at = skip_space(at + 1, end);
        at = at < end && *at == '{' ? find_member(at, end, str_cut(&path, '.')) : NULL;
    }
    return at;
}

/* Returns true if the body looks like JSON and has the field, but not its value. That saves parsing it. */
static bool is_ruled_out(const struct content *c, struct str body)
{
    struct str json = str_trim(body);
    return json.len >= 2 && strchr("{[", json.p[0]) && strchr("}]", json.p[json.len - 1]) &&
           c->value.len > 0 && !has_byte(json, '\\') && lacks_value(json, trim_fraction(c->value)) &&
           surely_has_field(json, c->path);
}

static enum content_verdict match_field(struct content *c, struct str body)
{
    bool is_readable = c->is_field_ascii || jsonstr_is_utf8(body);
    if (is_readable && is_ruled_out(c, body))
        return CONTENT_NO_MATCH;
    if (str_starts(body, UTF8_BOM))
        body = skip(body, strlen(UTF8_BOM));
    /* The limit grows with the body, or fastjson's references could make much work of a few bytes. */
    uint32_t values_max = (uint32_t)MIN(body.len + 1, CONTENT_JSON_VALUES_MAX);
    struct json_doc *doc;
    struct err why;
    int rc = json_parse(body, values_max, &doc, &why);
    if (rc != 0)
        return rc == ERR_TOO_LARGE ? CONTENT_HUGE : CONTENT_NO_JSON;
    enum content_verdict verdict = match_node(json_root(doc), c->path, c->value);
    json_free(doc);
    return verdict == CONTENT_MATCH || is_readable ? verdict : CONTENT_UNDECODABLE;
}

/* ---- a message ---- */

static enum content_verdict match_body(struct content *c, const struct plain_body *body, bool needs_text)
{
    if (body->flaw)
        return strcmp(body->flaw, "tooLarge") == 0 ? CONTENT_HUGE : CONTENT_UNDECODABLE;
    if (has_byte(body->bytes, '\0'))
        return CONTENT_BINARY;
    enum content_verdict verdict = c->field ? match_field(c, body->bytes) : CONTENT_MATCH;
    return verdict == CONTENT_MATCH && needs_text ? match_text(c, body->bytes) : verdict;
}

enum content_verdict content_match(struct content *c, const struct stored *m, struct charset *charset)
{
    if (c->sql && sql_judge(c->machine, m->properties, &(int64_t){INT64_MAX}) != SQL_PASSES)
        return CONTENT_NO_MATCH;
    bool needs_text = c->has_text && !properties_have_text(c, m->properties);
    if (!needs_text && !c->field)
        return CONTENT_MATCH;
    struct plain_body body = stored_text(m, charset);
    enum content_verdict verdict = match_body(c, &body, needs_text);
    buf_unref(body.owned);
    return verdict;
}

/* Moves a position back to the first byte of its character. */
static size_t character_start(struct str text, size_t at)
{
    for (int steps = 0; steps < 3 && at > 0 && at < text.len && (text.p[at] & 0xC0) == 0x80; steps++)
        at--;
    return at;
}

struct excerpt content_excerpt(struct content *c, struct str body, size_t max_bytes)
{
    size_t from = 0;
    const char *at = c && c->needle.len > 0 ? find(c, &body) : NULL;
    if (at && (size_t)(at - body.p) + c->needle.len > max_bytes) {
        size_t position = (size_t)(at - body.p), before = (max_bytes - MIN(c->needle.len, max_bytes)) / 2;
        from = character_start(body, position - MIN(position, before));
    }
    size_t to = character_start(body, MIN(from + max_bytes, body.len));
    return (struct excerpt){{body.p + from, MAX(to, from) - from}, from > 0, to < body.len};
}

/* ---- compiling ---- */

static int read_part(const char *what, const char *typed, struct str *out, struct err *err)
{
    *out = str_of(typed);
    if (out->len == 0 || out->len > CONTENT_QUERY_MAX_BYTES)
        return err_set(err, ERR_INVALID, "the %s has %zu bytes; 1 to %u are allowed", what, out->len,
                       CONTENT_QUERY_MAX_BYTES);
    return jsonstr_is_utf8(*out) ? 0 : err_set(err, ERR_INVALID, "the %s is not in UTF-8", what);
}

static bool is_ascii(struct str text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.p[i] & 0x80)
            return false;
    return true;
}

static void set_needle(struct content *c, struct str text)
{
    char *folded = mem_new(text.len + 1, 1);
    fold_case(text, folded);
    free((char *)c->needle.p);
    c->needle = (struct str){folded, text.len};
}

static bool is_path(struct str path)
{
    if (path.len == 0 || strchr(".!<>~", path.p[path.len - 1]) || memmem(path.p, path.len, "..", 2))
        return false;
    while (path.len > 0) {
        int64_t index;
        if (path.p[0] != '[')
            path = skip(path, 1);
        else if (!take_index(&path, &index))
            return false;
    }
    return true;
}

static struct str unquote(struct str text)
{
    bool is_quoted = text.len >= 2 && strchr("\"'", text.p[0]) && text.p[text.len - 1] == text.p[0];
    return is_quoted ? (struct str){text.p + 1, text.len - 2} : text;
}

static int compile_field(struct content *c, const char *typed, struct err *err)
{
    struct str text;
    int rc = read_part("field", typed, &text, err);
    if (rc != 0)
        return rc;
    c->field = mem_copy(text.p, text.len);
    struct str rest = {c->field, text.len}, path = str_trim(str_cut(&rest, '='));
    c->path = str_starts(path, "$.") || str_starts(path, "$[") ? skip(path, 1) : path;
    if (!has_byte(text, '=') || !is_path(c->path))
        return err_set(err, ERR_INVALID, "the field \"%.80s\" is not PATH=VALUE, " FIELD_EXAMPLE, typed);
    c->value = unquote(str_trim(str_starts(rest, "=") ? skip(rest, 1) : rest));
    c->is_field_ascii = is_ascii(text);
    set_needle(c, c->value);
    return 0;
}

static int compile_text(struct content *c, const char *typed, struct err *err)
{
    struct str text;
    int rc = read_part("text", typed, &text, err);
    if (rc == 0) {
        set_needle(c, text);
        c->has_text = true;
        c->is_needle_ascii = is_ascii(text);
    }
    return rc;
}

static int compile_sql(struct content *c, const char *typed, struct err *err)
{
    struct str text;
    struct err why;
    int rc = read_part("SQL condition", typed, &text, err);
    if (rc != 0)
        return rc;
    if (sql_compile(text, &c->sql, &why) != 0)
        return err_set(err, ERR_INVALID, "the SQL condition is wrong: %s", why.text);
    c->machine = sql_machine_new(c->sql);
    return 0;
}

int content_compile(const struct content_query *query, struct content **out, struct err *err)
{
    *out = NULL;
    if (!query->text && !query->field && !query->sql)
        return 0;
    struct content *c = mem_new(1, sizeof *c);
    int rc = query->field ? compile_field(c, query->field, err) : 0;
    if (rc == 0 && query->text)
        rc = compile_text(c, query->text, err);
    if (rc == 0 && query->sql)
        rc = compile_sql(c, query->sql, err);
    if (rc == 0)
        *out = c;
    else
        content_free(c);
    return rc;
}

void content_free(struct content *c)
{
    if (!c)
        return;
    free(c->machine);
    sql_free(c->sql);
    free(c->field);
    free((char *)c->needle.p);
    free(c->unescaped.bytes);
    free(c->folded.bytes);
    free(c);
}
