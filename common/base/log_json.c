/*
 * log_json.c - see log_json.h.
 *
 * A value may hold a client's text, which can look like a further field. So the fields have an object of their own,
 * where they cannot replace the level or the message, and a key that has been used does not begin a field again.
 */
#include "common/base/log_json.h"

#include <ctype.h>
#include <stdio.h>

#define KEY_MAX    48u
#define TEXT_LIMIT (LOG_JSON_SIZE - 2 * KEY_MAX) /* The rest is room for one key and the closing brackets. */

struct writer {
    char *line;
    size_t len;
    size_t fields_at;
};

static void put(struct writer *w, struct str text)
{
    memcpy(w->line + w->len, text.p, text.len);
    w->len += text.len;
}

static void put_string(struct writer *w, struct str text, size_t limit)
{
    put(w, STR("\""));
    for (size_t i = 0; i < text.len; i++) {
        bool continues_character = ((unsigned char)text.p[i] & 0xc0) == 0x80;
        if (w->len >= limit && !continues_character)
            break;
        if (text.p[i] == '"' || text.p[i] == '\\')
            put(w, STR("\\"));
        w->line[w->len++] = text.p[i];
    }
    put(w, STR("\""));
}

/* Returns the length of the key if "key=" stands at `p` and the line does not have that key yet, and otherwise 0. */
static size_t new_key_len(const struct writer *w, const char *p)
{
    size_t len = 0;
    while (len < KEY_MAX && (isalnum((unsigned char)p[len]) || p[len] == '_'))
        len++;
    if (p[len] != '=')
        return 0;
    char quoted[KEY_MAX + sizeof "\"\":"];
    snprintf(quoted, sizeof quoted, "\"%.*s\":", (int)len, p);
    return memmem(w->line + w->fields_at, w->len - w->fields_at, quoted, strlen(quoted)) ? 0 : len;
}

/* A value ends before the next key. One that begins with a quote must also end with one. */
static struct str take_value(const struct writer *w, const char **rest)
{
    const char *begin = *rest, *end = begin;
    bool is_quoted = *begin == '"';
    while (*end != '\0' && !(*end == ' ' && (!is_quoted || end[-1] == '"') && new_key_len(w, end + 1) > 0))
        end++;
    *rest = end + (*end == ' ');
    size_t len = (size_t)(end - begin);
    return is_quoted && len >= 2 && end[-1] == '"' ? (struct str){begin + 1, len - 2}
                                                   : (struct str){begin, len};
}

static void put_fields(struct writer *w, const char *rest)
{
    w->fields_at = w->len;
    while (*rest != '\0' && w->len < TEXT_LIMIT) {
        size_t len = new_key_len(w, rest);
        put(w, w->len > w->fields_at ? STR(",") : STR(""));
        put_string(w, len > 0 ? (struct str){rest, len} : STR("detail"), LOG_JSON_SIZE);
        put(w, STR(":"));
        rest += len > 0 ? len + 1 : 0;
        put_string(w, take_value(w, &rest), TEXT_LIMIT);
    }
}

size_t log_json_format(const char *time, struct str level, struct str message, const char *fields,
                       char line[LOG_JSON_SIZE])
{
    struct writer w = {.line = line};
    put(&w, STR("{\"time\":"));
    put_string(&w, str_of(time), TEXT_LIMIT);
    put(&w, STR(",\"level\":"));
    put_string(&w, level, TEXT_LIMIT);
    put(&w, STR(",\"message\":"));
    put_string(&w, message, TEXT_LIMIT);
    put(&w, STR(",\"fields\":{"));
    put_fields(&w, fields);
    put(&w, STR("}}\n"));
    line[w.len] = '\0';
    return w.len;
}
