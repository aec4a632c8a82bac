/*
 * canonical.h - gives settings one spelling, so that those which mean the same are the same text. The results are
 * values of admin/plans/value.h, which the caller frees. Any thread.
 */
#ifndef TOOLS_MQADMIN_DEFINITIONS_CANONICAL_H
#define TOOLS_MQADMIN_DEFINITIONS_CANONICAL_H

#include "common/model/model.h"
#include "tools/mqadmin/definitions/tree.h"

/* A mode says what becomes of a setting that is unknown or invalid. */
enum canonical_mode {
    CANONICAL_STRICT,   /* It is refused. */
    CANONICAL_EXPORTED, /* It stays, with a warning on standard error, because some broker has stored it. */
    CANONICAL_MINIMAL,  /* It is left out, and so is a setting that has its default. */
};

struct canonical_reader {
    enum canonical_mode mode;
    const struct tree *tree; /* It has the nodes that are read. CANONICAL_MINIMAL needs none. */
    struct err *err;
    bool takes_plain_names; /* at the top of the object */
};

/* Sets *value from the members of `object`, except those in `other_keys` ("a, b"). Errors name the line. */
int canonical_settings(const struct canonical_reader *r, enum model_kind kind, const char *other_keys,
                       const struct json *object, char **value) MUSTCHECK;
/* Adds the members that have plain names, such as retention, which canonical_settings has passed over. */
int canonical_add_plain(const struct canonical_reader *r, enum model_kind kind, const struct json *object,
                        char **value) MUSTCHECK;
/* Returns the known settings of a value that differ from their defaults, or NULL for NULL. */
char *canonical_minimal(enum model_kind kind, const char *value);
/* Returns the row's default, or NULL if it has none. */
char *canonical_default(const struct model_row *row);
/* Refuses anything but an object whose keys are among `keys` ("a, b"), and names the nearest of them. */
int canonical_check_keys(const struct tree *tree, const struct json *object, const char *keys,
                         struct err *err) MUSTCHECK;

#endif
