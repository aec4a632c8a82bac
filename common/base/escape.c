/* escape.c - escapes control characters for terminals and logs; see escape.h. */
#include "common/base/escape.h"

#include "common/base/jsonstr.h"
#include "common/base/mem.h"

#define ESCAPE_SIZE sizeof "\\u0000"

static bool is_control(uint32_t c)
{
    return c < 0x20 || (c >= 0x7f && c <= 0x9f) || c == 0x61c || c == 0x200e || c == 0x200f ||
           (c >= 0x2028 && c <= 0x202e) || (c >= 0x2066 && c <= 0x2069);
}

/* The length of the first character, or 0 if it is not UTF-8. */
static size_t decode(struct str text, uint32_t *c)
{
    uint8_t lead = (uint8_t)text.p[0];
    size_t len = lead < 0x80 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
    if (len > 1 && (len > text.len || !jsonstr_is_utf8((struct str){text.p, len})))
        return 0;
    *c = len == 1 ? lead : lead & (0x7fU >> len);
    for (size_t i = 1; i < len; i++)
        *c = *c << 6 | ((uint8_t)text.p[i] & 0x3fU);
    return len;
}

/* Takes the first character off a text that is not empty. What is shown for it lies in the text or in `escape`. */
static struct str escape_next(struct str *text, char escape[ESCAPE_SIZE])
{
    uint32_t c = 0;
    size_t len = decode(*text, &c);
    struct str first = {text->p, len > 0 ? len : 1};
    *text = (struct str){text->p + first.len, text->len - first.len};
    if (len == 0)
        snprintf(escape, ESCAPE_SIZE, "\\x%02x", (uint8_t)first.p[0]);
    else if (c == '\n' || c == '\r' || c == '\t')
        snprintf(escape, ESCAPE_SIZE, "\\%c", c == '\n' ? 'n' : c == '\r' ? 'r' : 't');
    else if (is_control(c))
        snprintf(escape, ESCAPE_SIZE, "\\u%04x", (uint16_t)c);
    else
        return first;
    return str_of(escape);
}

/* Takes the printable ASCII off the text's beginning. Most texts have nothing else. */
static struct str take_plain(struct str *text)
{
    struct str plain = {text->p, 0};
    while (plain.len < text->len && plain.p[plain.len] >= ' ' && plain.p[plain.len] <= '~')
        plain.len++;
    if (plain.len > 0)
        *text = (struct str){text->p + plain.len, text->len - plain.len};
    return plain;
}

size_t escape_len(struct str text)
{
    char escape[ESCAPE_SIZE];
    size_t len = take_plain(&text).len;
    while (text.len > 0)
        len += escape_next(&text, escape).len;
    return len;
}

void escape_copy(struct str text, char *dst, size_t size)
{
    char escape[ESCAPE_SIZE];
    struct wr w = wr_of(dst, size - 1);
    while (text.len > 0 && !w.full) {
        struct str shown = escape_next(&text, escape);
        wr_bytes(&w, shown.p, shown.len);
    }
    *w.p = '\0';
}

static void write_next(FILE *to, struct str *text, bool as_it_is)
{
    char escape[ESCAPE_SIZE];
    const char *first = text->p;
    struct str shown = escape_next(text, escape);
    if (as_it_is)
        fputc(*first, to);
    else
        fwrite(shown.p, 1, shown.len, to);
}

void escape_write(FILE *to, struct str text)
{
    struct str plain = take_plain(&text);
    if (plain.len > 0)
        fwrite(plain.p, 1, plain.len, to);
    while (text.len > 0)
        write_next(to, &text, false);
}

static bool is_layout(char c)
{
    return c == '\n' || c == '\t';
}

void escape_write_lines(FILE *to, struct str text)
{
    while (text.len > 0)
        write_next(to, &text, is_layout(text.p[0]));
}

static char *format(size_t *len, const char *fmt, va_list args) PRINTF_LIKE(2, 0);
static char *format(size_t *len, const char *fmt, va_list args)
{
    char *text;
    va_list copy;
    va_copy(copy, args);
    int n = vasprintf(&text, fmt, copy);
    va_end(copy);
    if (n < 0)
        fatal("out of memory for a line of output");
    *len = (size_t)n;
    return text;
}

/* The text is formatted a second time with blanks for the format's line feeds and tabs. Where the two differ, the
 * character is the format's own. */
void escape_vfprintf(FILE *to, const char *fmt, va_list args)
{
    char *flat_fmt = mem_copy(fmt, strlen(fmt));
    for (char *p = flat_fmt; *p != '\0'; p++)
        if (is_layout(*p))
            *p = ' ';
    size_t len, flat_len;
    char *text = format(&len, fmt, args), *flat = format(&flat_len, flat_fmt, args), *whole = NULL;
    ENSURE(len == flat_len);
    FILE *buffer = open_memstream(&whole, &flat_len); /* stderr would write each character by itself */
    ENSURE(buffer);
    for (struct str left = {text, len}; left.len > 0;)
        write_next(buffer, &left, left.p[0] != flat[left.p - text]);
    ENSURE(fclose(buffer) == 0);
    fwrite(whole, 1, flat_len, to);
    free(whole);
    free(flat);
    free(text);
    free(flat_fmt);
}

void escape_fprintf(FILE *to, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    escape_vfprintf(to, fmt, args);
    va_end(args);
}

void escape_printf(const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    escape_vfprintf(stdout, fmt, args);
    va_end(args);
}
