/*
 * conf.h - settings from a table that prints its own documentation.
 *
 * A program declares one row per setting: RocketMQ's spelling where it exists, kind, bounds, default,
 * meaning, where to store it. Input is Java properties text (`key=value` or `key: value`, `#` and `!`
 * comments, `\` line continuation, blanks trimmed), i.e. RocketMQ's broker.conf / namesrv.conf as they are.
 * Unknown keys are a warning that names the nearest known key; keys that exist in RocketMQ but have no effect
 * here are rows of kind CONF_IGNORED and are said so; a bad value is an error that names file, line, key,
 * value and the allowed range. conf_file.c says what a file may hold beyond that: units, and comments behind values.
 *
 * A password or key is a row of kind CONF_SECRET. No function here gives its value out or quotes it in a message, no
 * request can change it, and daemon.h refuses it on the command line. The program reads it from its field.
 */
#ifndef COMMON_CONF_H
#define COMMON_CONF_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "common/base/bytes.h"
#include "common/base/err.h"

enum conf_kind {
    CONF_STRING, /* char *, owned by conf */
    CONF_WORDS,  /* the same for names and addresses, in which " #" can only begin a comment */
    CONF_SECRET, /* char *, owned and wiped by conf; NULL when unset or empty */
    CONF_INT,    /* int64_t */
    CONF_BOOL,   /* bool */
    CONF_SIZE,   /* int64_t: bytes; 4k, 4m and 4g are understood */
    CONF_ENUM,   /* int64_t: which of `choices`, from 0 on */
    CONF_IGNORED /* known in RocketMQ, without effect here */
};

struct conf_row {
    const char *key;
    enum conf_kind kind;
    size_t offset;       /* of its field in the program's settings struct */
    const char *def;     /* default as text; NULL for CONF_STRING means unset */
    int64_t min, max;    /* CONF_INT, CONF_SIZE: inclusive */
    const char *choices; /* CONF_ENUM: "A|B|C" */
    const char *unit;    /* "ms", "bytes", ... or NULL; CONF_ENUM: a remark on a refused word */
    const char *meaning; /* one line */
};

/* Rows of a table whose program keeps its settings in a `struct settings`. */
#define CONF_AT(field) offsetof(struct settings, field)
#define CONF_STRING_ROW(key, field, def, meaning) \
    {key, CONF_STRING, CONF_AT(field), def, 0, 0, NULL, NULL, meaning}
#define CONF_WORDS_ROW(key, field, def, meaning) \
    {key, CONF_WORDS, CONF_AT(field), def, 0, 0, NULL, NULL, meaning}
#define CONF_SECRET_ROW(key, field, meaning) \
    {key, CONF_SECRET, CONF_AT(field), NULL, 0, 0, NULL, NULL, meaning}
#define CONF_INT_ROW(key, field, def, min, max, unit, meaning) \
    {key, CONF_INT, CONF_AT(field), def, min, max, NULL, unit, meaning}
#define CONF_SIZE_ROW(key, field, def, min, max, meaning) \
    {key, CONF_SIZE, CONF_AT(field), def, min, max, NULL, "bytes", meaning}
#define CONF_BOOL_ROW(key, field, def, meaning) \
    {key, CONF_BOOL, CONF_AT(field), def, 0, 0, NULL, NULL, meaning}
#define CONF_IGNORED_ROW(key, meaning) {key, CONF_IGNORED, 0, NULL, 0, 0, NULL, NULL, meaning}

/* How a row was last set. Both are NULL while it has its default. */
struct conf_origin {
    char *where; /* "broker.conf:12", "$MQBROKER_LISTEN_PORT" or "-D" */
    char *text;  /* the value as it was given; NULL for a secret */
};

struct conf {
    const struct conf_row *rows;
    uint32_t count;
    void *settings;              /* the program's struct */
    struct conf_origin *origins; /* per row; owned */
    /* For daemon.h's -p: the checks of a start that no single row can make. It changes no file. May be NULL. */
    int (*check)(struct conf *c, struct err *err);
};

/* Bind table and struct and fill in all defaults. `settings` must outlive. */
void conf_init(struct conf *c, const struct conf_row *rows, uint32_t count, void *settings);
void conf_release(struct conf *c); /* frees the strings it stored */
/* Read a whole file / one text (`name` for messages). Stops at the first bad value.
 * Unknown keys are logged as warnings. */
int conf_read_file(struct conf *c, const char *path, struct err *err) MUSTCHECK;
int conf_read_text(struct conf *c, const char *name, struct str text, struct err *err) MUSTCHECK;
/* Reads the environment variables that begin with `prefix`, such as MQBROKER_LISTEN_PORT, with the checks and warnings
 * of a file. Secrets are then removed from the environment, so that no child inherits them. Before threads start. */
int conf_read_environment(struct conf *c, const char *prefix, struct err *err) MUSTCHECK;
/* Reads only the variable of `key`, if there is one. It is for settings that affect how the others are read. */
int conf_read_variable(struct conf *c, const char *prefix, const char *key, struct err *err) MUSTCHECK;
/* Returns the name of the variable from which the row has its value, or NULL. Lent. */
const char *conf_variable_of(const struct conf *c, const struct conf_row *row);
/* Replaces a value with a valid one that the program has derived from it. Its origin stays. */
void conf_replace(struct conf *c, const char *key, struct str value);
/* One value from the command line: a number may have a unit, as in a file. */
int conf_set_typed(struct conf *c, const char *where, struct str key, struct str value,
                   struct err *err) MUSTCHECK;
/* One value in its plain spelling, which every release reads alike. */
int conf_set(struct conf *c, const char *where, struct str key, struct str value, struct err *err) MUSTCHECK;
/* For changes by request, where a warning would not be seen. ERR_INVALID: the key is unknown, or has no effect.
 * ERR_NO_PERMISSION: it is a secret. */
int conf_check_key(const struct conf *c, struct str key, struct err *err) MUSTCHECK;
const struct conf_row *conf_row_of(const struct conf *c, struct str key); /* NULL: there is none */
/* Returns the known key that was probably meant, or NULL when none is near. */
const char *conf_nearest_key(const struct conf *c, struct str key);
bool conf_is_secret(const struct conf *c, struct str key);
/* The value that was given for a key of the table, also for one without effect. Lent; empty if there was none. */
struct str conf_given(const struct conf *c, const char *key);
/* File and line, or variable, of the setting that an error is about, or NULL. Such an error begins with a key; if
 * neither has set that one, the next key that it names counts. Or the word before its first colon or comma is a
 * setting's path. Lent. */
const char *conf_locate(const struct conf *c, const struct err *err);
/* The value of a key of the table that is no secret, as conf_set takes it; one reference for the caller. */
struct buf *conf_value(const struct conf *c, struct str key);
/* `-p`: every setting as `key=value` below a comment with default, range and meaning. It is a valid file of settings:
 * what is unset or secret is a comment, `#key=`. */
void conf_print(const struct conf *c, FILE *out);
/* One properties text of all settings but the secrets, `key=value\n` (GET_BROKER_CONFIG, GET_NAMESRV_CONFIG). */
struct buf *conf_properties(const struct conf *c);
/* Split properties text: calls fn per pair in order; stops at nonzero and returns it. Used for
 * UPDATE_*_CONFIG too. */
int conf_each_property(struct str text, int (*fn)(void *arg, uint32_t line, struct str key, struct str value),
                       void *arg);

struct conf_property {
    uint32_t line;
    struct str key, value;
    /* in the value: the first # that follows a blank and has no backslash; else value.len */
    size_t comment_at;
    bool comment_goes_on; /* behind that #, a backslash has joined the next line */
    bool ends_in_blank;   /* It is not part of `value`, but Java would keep it. */
};
/* The same with what it takes to tell a comment behind a value. */
int conf_each_line(struct str text, int (*fn)(void *arg, const struct conf_property *p), void *arg);
/* Sets one value as a line of a file would. */
int conf_set_property(struct conf *c, const char *where, const struct conf_property *p,
                      struct err *err) MUSTCHECK;

#endif
