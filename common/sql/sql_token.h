/* sql_token.h - cuts a condition into words, numbers, strings and signs. For sql_compile.c only. */
#ifndef BROKER_FRONT_SQL_TOKEN_H
#define BROKER_FRONT_SQL_TOKEN_H

#include "common/base/bytes.h"

enum sql_token_kind {
    TOKEN_END,
    TOKEN_NAME,     /* of a property: letters, digits, _ and $ */
    TOKEN_KEYWORD,  /* in any case */
    TOKEN_WHOLE,    /* 7, 7L */
    TOKEN_REAL,     /* 7., .5, 7e3 */
    TOKEN_STRING,   /* with its quotes: 'it''s' */
    TOKEN_UNCLOSED, /* a string or comment without an end */
    TOKEN_SIGN      /* <>, <=, >=, or any other single byte */
};

struct sql_token {
    enum sql_token_kind kind;
    struct str text;
};

/* The first token of a text that ends with a NUL, behind blanks and comments. From `last_line` on, -- begins no
 * comment, since RocketMQ wants a line end behind one: `a = --5` has two signs. */
struct sql_token sql_token_at(const char *text, const char *last_line);
/* Is it this keyword, given in capitals, or this sign? */
bool sql_token_is(struct sql_token t, const char *word);

#endif
