/*
 * value.h - what a thing is before and after a step: a JSON text from malloc, or NULL for "there is none". Members of
 * objects are sorted, so values that mean the same are the same text. Pure.
 */
#ifndef CLIENT_ADMIN_PLANS_VALUE_H
#define CLIENT_ADMIN_PLANS_VALUE_H

#include "common/json/json.h"
#include "common/model/model.h"
#include "common/protocol/attribute_names.h"

#define VALUE_MAX_BYTES (64u << 10)

/* Each of these frees what *value was. */
void value_set(char **value, const char *json);
void value_set_number(char **value, int64_t number); /* negative: none */
/* False: it would be longer than VALUE_MAX_BYTES, and is none. */
bool value_set_text(char **value, struct str text); /* as a JSON string; empty: none */
bool value_set_node(char **value, const struct json *node);
/* The members of both objects; of two with one name, that of `changes`. Either may be NULL. */
bool value_set_merged(char **value, const struct json *base, const struct json *changes);
bool value_take(char **value, struct bld *json);
/* Replaces one member of an object, and puts it last. NULL removes it. */
void value_set_member(char **object, struct str key, const char *value);
/* Sets one row at the top of some settings, or among their attributes, to a checked value. Empty: JSON's null. Returns
 * false, and changes nothing, if the settings have the row already. */
bool value_add_row(char **settings, const struct model_row *row, struct str text);

int64_t value_number(const char *value);                  /* -1: none, or no number */
int64_t value_member(const char *value, const char *key); /* a number or switch of an object; 0: none */
bool value_member_is(const char *value, const char *key, const char *word);
bool value_equal(const char *a, const char *b);
struct json_doc *value_parse(const char *value); /* never NULL: none is JSON's null. json_free */
void value_put(struct jw *w, const char *key, const char *value);
void value_put_count(struct jw *w, const char *key, int64_t count); /* negative: null */
/* What a builder holds, lent; empty if it was too much. */
struct str value_text(const struct bld *b);

#endif
