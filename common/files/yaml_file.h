/*
 * yaml_file.h - a YAML text as libyaml's tree, within limits, and ways to look at its nodes.
 *
 * An alias is a second reference to a node, never a copy, and may form a circle: walk the tree to a fixed depth only.
 * The text holds secrets, so messages name file and line and quote nothing. Any thread.
 */
#ifndef COMMON_YAML_FILE_H
#define COMMON_YAML_FILE_H

#include <yaml.h>

#include "common/base/bytes.h"
#include "common/base/err.h"

#define YAML_DEPTH_MAX   8u
#define YAML_ALIASES_MAX 1000u /* anchors and aliases together */
#define YAML_KEYS_MAX    32u   /* of one mapping */

struct yaml_file {
    const char *name; /* lent */
    yaml_document_t document;
    struct err *err; /* of all that is done with it */
    uint32_t warnings;
    bool is_quiet; /* no warning is logged */
};

/* The text comes from user_file.h; its comments need not be UTF-8.
 * ERR_MALFORMED or ERR_TOO_LARGE; nothing is to be released then. */
int yaml_file_read(struct yaml_file *f, const char *name, struct str text, struct err *err) MUSTCHECK;
void yaml_file_release(struct yaml_file *f);

/* All below take NULL for a node that is missing or null, and give NULL for one. */
const yaml_node_t *yaml_file_root(struct yaml_file *f);
/* Finds the values of the keys in `names`; other keys get a warning. Fails if it is no mapping, or has a key twice. */
int yaml_file_members(struct yaml_file *f, const yaml_node_t *mapping, const char *const *names,
                      uint32_t count, const yaml_node_t **values) MUSTCHECK;
/* These two fail if the node is of another type; `what` names it for the message. The text is lent by the file. */
int yaml_file_text(struct yaml_file *f, const yaml_node_t *node, const char *what,
                   struct str *text) MUSTCHECK;
int yaml_file_count(struct yaml_file *f, const yaml_node_t *list, const char *what, size_t *count) MUSTCHECK;
const yaml_node_t *yaml_file_item(struct yaml_file *f, const yaml_node_t *list, size_t place);

/* "name:line: ...", about a node that is not NULL. The first returns ERR_INVALID, the second logs. */
int yaml_file_fail(struct yaml_file *f, const yaml_node_t *node, const char *fmt, ...) PRINTF_LIKE(3, 4);
void yaml_file_warn(struct yaml_file *f, const yaml_node_t *node, const char *event);

#endif
