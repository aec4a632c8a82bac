/* yaml_file.c - see yaml_file.h. */
#include "common/files/yaml_file.h"

#include <stdarg.h>

#include "common/base/cut.h"
#include "common/base/jsonstr.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/text/secret.h"

#define WARNINGS_MAX 50u /* of one file */

/* libyaml refuses bytes that are not UTF-8 even in a comment. So they are replaced by this, U+FFFD, and the file is
 * refused only if one of them ends up in a key or value. */
#define REPLACEMENT "\xef\xbf\xbd"
#define NOT_UTF8    "invalid UTF-8: save the file as UTF-8"

/* ---- reading ---- */

static void begin_parser(yaml_parser_t *parser, struct str text)
{
    if (!yaml_parser_initialize(parser))
        fatal("out of memory for a YAML parser");
    yaml_parser_set_input_string(parser, (const unsigned char *)(text.p ? text.p : ""), text.len);
}

static int refuse(struct yaml_file *f, int rc, size_t line, const char *why)
{
    return err_set(f->err, rc, "%s:%zu: %s", f->name, line + 1, why);
}

static struct str line_at(struct str text, size_t number)
{
    for (; number > 0; number--)
        str_cut(&text, '\n');
    return str_cut(&text, '\n');
}

static bool has_before_comment(struct str line, const char *bytes)
{
    line = str_cut(&line, '#');
    return line.len > 0 && memmem(line.p, line.len, bytes, strlen(bytes));
}

/* What cannot be seen in an editor, and libyaml does not name. */
static const char *invisible_cause(struct str line)
{
    while (str_starts(line, " "))
        str_cut(&line, ' ');
    if (str_starts(line, "\t"))
        return "YAML is indented with spaces, not with tabs";
    return has_before_comment(line, "\xc2\xa0") ? "a no-break space is no space in YAML" : NULL;
}

static int refuse_syntax(struct yaml_file *f, const yaml_parser_t *parser, struct str text)
{
    size_t line = parser->problem_mark.line;
    if (parser->error == YAML_READER_ERROR) /* it has an offset instead of a mark */
        for (size_t i = 0; i < parser->problem_offset && i < text.len; i++)
            line += text.p[i] == '\n';
    if (parser->context && has_before_comment(line_at(text, parser->context_mark.line), REPLACEMENT))
        return refuse(f, ERR_MALFORMED, parser->context_mark.line, NOT_UTF8);
    const char *cause = invisible_cause(line_at(text, line));
    if (cause && parser->problem)
        return err_set(f->err, ERR_MALFORMED, "%s:%zu: %s (%s)", f->name, line + 1, parser->problem, cause);
    return refuse(f, ERR_MALFORMED, line, parser->problem ? parser->problem : "out of memory");
}

struct tally {
    uint32_t depth, aliases;
};

/* Why the token is one too many, or NULL. */
static const char *count_token(struct tally *t, yaml_token_type_t type)
{
    switch (type) {
    case YAML_BLOCK_SEQUENCE_START_TOKEN:
    case YAML_BLOCK_MAPPING_START_TOKEN:
    case YAML_FLOW_SEQUENCE_START_TOKEN:
    case YAML_FLOW_MAPPING_START_TOKEN:
        return ++t->depth > YAML_DEPTH_MAX ? "nested too deeply" : NULL;
    case YAML_BLOCK_END_TOKEN:
    case YAML_FLOW_SEQUENCE_END_TOKEN:
    case YAML_FLOW_MAPPING_END_TOKEN:
        t->depth -= t->depth > 0;
        return NULL;
    case YAML_ANCHOR_TOKEN:
    case YAML_ALIAS_TOKEN:
    case YAML_TAG_DIRECTIVE_TOKEN:
        return ++t->aliases > YAML_ALIASES_MAX ? "too many anchors and aliases" : NULL;
    default:
        return NULL;
    }
}

/* Before the tree is built: libyaml's time grows with the square of the depth, and of the number of anchors. */
static int check_limits(struct yaml_file *f, struct str text)
{
    yaml_parser_t parser;
    begin_parser(&parser, text);
    struct tally tally = {0};
    int rc = 0;
    for (bool ended = false; rc == 0 && !ended;) {
        yaml_token_t token;
        if (!yaml_parser_scan(&parser, &token)) {
            rc = refuse_syntax(f, &parser, text);
            break;
        }
        const char *excess = count_token(&tally, token.type);
        if (excess)
            rc = refuse(f, ERR_TOO_LARGE, token.start_mark.line, excess);
        ended = token.type == YAML_STREAM_END_TOKEN;
        yaml_token_delete(&token);
    }
    yaml_parser_delete(&parser);
    return rc;
}

static int expect_end(struct yaml_file *f, yaml_parser_t *parser, struct str text)
{
    yaml_document_t next;
    if (!yaml_parser_load(parser, &next))
        return refuse_syntax(f, parser, text);
    int rc = yaml_document_get_root_node(&next)
                 ? refuse(f, ERR_MALFORMED, next.start_mark.line, "a second document")
                 : 0;
    yaml_document_delete(&next);
    return rc;
}

static int load(struct yaml_file *f, struct str text)
{
    int rc = check_limits(f, text);
    if (rc != 0)
        return rc;
    yaml_parser_t parser;
    begin_parser(&parser, text);
    if (!yaml_parser_load(&parser, &f->document))
        rc = refuse_syntax(f, &parser, text);
    else if ((rc = expect_end(f, &parser, text)) != 0)
        yaml_file_release(f);
    yaml_parser_delete(&parser);
    return rc;
}

static int check_no_replacement(struct yaml_file *f)
{
    for (const yaml_node_t *n = f->document.nodes.start; n != f->document.nodes.top; n++)
        if (n->type == YAML_SCALAR_NODE && strstr((const char *)n->data.scalar.value, REPLACEMENT))
            return refuse(f, ERR_MALFORMED, n->start_mark.line, NOT_UTF8);
    return 0;
}

static int load_other_encoding(struct yaml_file *f, struct str text)
{
    size_t size = text.len * strlen(REPLACEMENT) + 2; /* The last line gains a newline, and a NUL follows. */
    char *copy = mem_new(size, 1);
    struct wr w = wr_of(copy, size);
    while (text.len > 0) {
        struct str line = str_cut(&text, '\n');
        bool is_utf8 = jsonstr_is_utf8(line);
        for (size_t i = 0; i < line.len; i++) {
            struct str put =
                is_utf8 || (uint8_t)line.p[i] < 0x80 ? (struct str){line.p + i, 1} : STR(REPLACEMENT);
            wr_bytes(&w, put.p, put.len);
        }
        wr_u8(&w, '\n');
    }
    int rc = load(f, (struct str){copy, (size_t)((char *)w.p - copy)});
    if (rc == 0 && (rc = check_no_replacement(f)) != 0)
        yaml_file_release(f);
    secret_free(copy);
    return rc;
}

int yaml_file_read(struct yaml_file *f, const char *name, struct str text, struct err *err)
{
    *f = (struct yaml_file){.name = name, .err = err};
    return jsonstr_is_utf8(text) ? load(f, text) : load_other_encoding(f, text);
}

void yaml_file_release(struct yaml_file *f)
{
    for (yaml_node_t *n = f->document.nodes.start; n != f->document.nodes.top; n++)
        if (n->type == YAML_SCALAR_NODE)
            explicit_bzero(n->data.scalar.value, n->data.scalar.length);
    yaml_document_delete(&f->document);
}

/* ---- nodes ---- */

static struct str text_of(const yaml_node_t *n)
{
    return n->type == YAML_SCALAR_NODE
               ? (struct str){(const char *)n->data.scalar.value, n->data.scalar.length}
               : STR("");
}

static const yaml_node_t *unless_null(const yaml_node_t *n)
{
    if (!n || n->type != YAML_SCALAR_NODE || n->data.scalar.style != YAML_PLAIN_SCALAR_STYLE)
        return n;
    struct str text = text_of(n);
    return text.len == 0 || str_is(text, "~") || str_is(text, "null") ? NULL : n;
}

const yaml_node_t *yaml_file_root(struct yaml_file *f)
{
    return unless_null(yaml_document_get_root_node(&f->document));
}

int yaml_file_members(struct yaml_file *f, const yaml_node_t *mapping, const char *const *names,
                      uint32_t count, const yaml_node_t **values)
{
    ENSURE(count <= YAML_KEYS_MAX);
    memset(values, 0, count * sizeof *values);
    if (!mapping)
        return 0;
    if (mapping->type != YAML_MAPPING_NODE)
        return yaml_file_fail(f, mapping, "keys with values are expected here, such as \"%s: ...\"",
                              names[0]);
    const yaml_node_pair_t *pair = mapping->data.mapping.pairs.start, *end = mapping->data.mapping.pairs.top;
    if ((size_t)(end - pair) > YAML_KEYS_MAX)
        return yaml_file_fail(f, mapping, "more than %u keys", YAML_KEYS_MAX);
    for (bool seen[YAML_KEYS_MAX] = {0}; pair < end; pair++) {
        const yaml_node_t *key = yaml_document_get_node(&f->document, pair->key);
        if (str_is(text_of(key), "<<"))
            return yaml_file_fail(f, key, "merging with << is not supported");
        uint32_t i = 0;
        while (i < count && !str_is(text_of(key), names[i]))
            i++;
        if (i == count) {
            yaml_file_warn(f, key, "an unknown key is ignored");
            continue;
        }
        if (seen[i])
            return yaml_file_fail(f, key, "%s is there twice", names[i]);
        seen[i] = true;
        values[i] = unless_null(yaml_document_get_node(&f->document, pair->value));
    }
    return 0;
}

int yaml_file_text(struct yaml_file *f, const yaml_node_t *node, const char *what, struct str *text)
{
    *text = node ? text_of(node) : STR("");
    return node && node->type != YAML_SCALAR_NODE ? yaml_file_fail(f, node, "%s: a text is expected", what)
                                                  : 0;
}

int yaml_file_count(struct yaml_file *f, const yaml_node_t *list, const char *what, size_t *count)
{
    *count = 0;
    if (list && list->type != YAML_SEQUENCE_NODE)
        return yaml_file_fail(f, list, "%s: a list is expected", what);
    if (list)
        *count = (size_t)(list->data.sequence.items.top - list->data.sequence.items.start);
    return 0;
}

const yaml_node_t *yaml_file_item(struct yaml_file *f, const yaml_node_t *list, size_t place)
{
    return unless_null(yaml_document_get_node(&f->document, list->data.sequence.items.start[place]));
}

/* ---- messages ---- */

int yaml_file_fail(struct yaml_file *f, const yaml_node_t *node, const char *fmt, ...)
{
    char why[ERR_TEXT_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(why, sizeof why, fmt, args);
    va_end(args);
    return refuse(f, ERR_INVALID, node->start_mark.line, why);
}

void yaml_file_warn(struct yaml_file *f, const yaml_node_t *node, const char *event)
{
    if (!f->is_quiet && f->warnings++ < WARNINGS_MAX)
        LOG_WARN(event, "file=%s line=%zu", f->name, node->start_mark.line + 1);
}
