/*
 * json_fields.h - checks the switches and numbers of an object that people may have written, such as a consumer group's
 * settings. json.h's lookups give the default for a value that they cannot read; after this check there is none.
 * Pure; any thread.
 */
#ifndef COMMON_JSON_FIELDS_H
#define COMMON_JSON_FIELDS_H

#include "common/json/json.h"

/* A list ends with a NULL name. */
struct json_field {
    const char *name;
    /* JSON_BOOL, or JSON_NUMBER for a whole number of 32 bits, which may stand in quotes */
    enum json_type type;
};

/* ERR_INVALID names the member: its value is not of its type, or its name differs from a field's only in case, _ or -,
 * so that it would be ignored. Null counts as absent. Members that are no fields may be anything. */
int json_fields_check(const struct json *object, const struct json_field *fields, struct err *err) MUSTCHECK;
/* A switch as fastjson reads it: true, 1, "true", "1", "T", "Y" and their opposites, in any case. Else `def`. */
bool json_fields_bool(const struct json *node, bool def);
/* Writes the value of a checked member: a switch as true or false, a number in digits, and all else as it is. */
void json_fields_write(struct jw *w, const struct json *member, const struct json_field *fields);

#endif
