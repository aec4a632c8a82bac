/* sql_token.c - see sql_token.h. */
#include "common/sql/sql_token.h"

#include <ctype.h>
#include <strings.h>

static const char *const keywords[] = {"AND", "BETWEEN", "CONTAINS", "ENDSWITH", "FALSE",      "IN",
                                       "IS",  "NOT",     "NULL",     "OR",       "STARTSWITH", "TRUE"};

static struct sql_token token(enum sql_token_kind kind, const char *begin, const char *end)
{
    return (struct sql_token){kind, {begin, (size_t)(end - begin)}};
}

static bool begins(const char *p, const char pair[2])
{
    return p[0] == pair[0] && p[1] == pair[1];
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

static bool is_letter(char c)
{
    return isalpha((unsigned char)c) || c == '_' || c == '$';
}

static const char *skip_digits(const char *p)
{
    while (is_digit(*p))
        p++;
    return p;
}

static const char *skip_blanks(const char *p, const char *last_line)
{
    for (;;) {
        const char *end;
        p += strspn(p, " \t\n\r\f");
        if (begins(p, "--") && p < last_line)
            p += strcspn(p, "\n\r");
        else if (begins(p, "/*") && (end = strstr(p + 2, "*/")))
            p = end + 2;
        else
            return p;
    }
}

static struct sql_token word_at(const char *begin)
{
    const char *p = begin;
    while (is_letter(*p) || is_digit(*p))
        p++;
    struct sql_token t = token(TOKEN_NAME, begin, p);
    for (size_t i = 0; i < sizeof keywords / sizeof keywords[0]; i++)
        if (sql_token_is(t, keywords[i]))
            t.kind = TOKEN_KEYWORD;
    return t;
}

static struct sql_token number_at(const char *begin)
{
    const char *point = skip_digits(begin), *p = *point == '.' ? skip_digits(point + 1) : point;
    if (*p == 'e' || *p == 'E') {
        const char *exponent = p + 1 + (p[1] == '+' || p[1] == '-');
        if (is_digit(*exponent))
            p = skip_digits(exponent);
    }
    if (p > point)
        return token(TOKEN_REAL, begin, p);
    /* RocketMQ reads 010 as 0, so it must not pass for ten here. */
    return token(TOKEN_WHOLE, begin, *begin == '0' ? begin + 1 : p + (*p == 'l' || *p == 'L'));
}

static struct sql_token string_at(const char *begin)
{
    const char *quote = strchr(begin + 1, '\'');
    while (quote && quote[1] == '\'')
        quote = strchr(quote + 2, '\'');
    return quote ? token(TOKEN_STRING, begin, quote + 1) : token(TOKEN_UNCLOSED, begin, begin + 1);
}

struct sql_token sql_token_at(const char *text, const char *last_line)
{
    const char *p = skip_blanks(text, last_line);
    if (*p == '\0')
        return token(TOKEN_END, p, p);
    if (is_letter(*p))
        return word_at(p);
    if (is_digit(*p) || (*p == '.' && is_digit(p[1])))
        return number_at(p);
    if (*p == '\'')
        return string_at(p);
    if (begins(p, "/*"))
        return token(TOKEN_UNCLOSED, p, p + 2);
    return token(TOKEN_SIGN, p, p + 1 + (begins(p, "<>") || begins(p, "<=") || begins(p, ">=")));
}

bool sql_token_is(struct sql_token t, const char *word)
{
    return toupper((unsigned char)*t.text.p) == *word && t.text.len == strlen(word) &&
           strncasecmp(t.text.p, word, t.text.len) == 0;
}
