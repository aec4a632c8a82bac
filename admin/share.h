/* share.h - makes what one broker group has, or has deleted, the whole cluster's (CATALOGUE_SHARE). */
#ifndef ADMIN_SHARE_H
#define ADMIN_SHARE_H

#include "admin/site.h"
#include "common/protocol/catalogue.h"

/* A small set of texts, which it owns. It begins zeroed. */
struct share_names {
    char **at;
    uint32_t count, cap;
};

/* Adds the prefix and the name as one text, unless the set has that. */
void share_names_add(struct share_names *names, const char *prefix, struct str name);
/* Replaces what `to` has. */
void share_names_copy(struct share_names *to, const struct share_names *from);
bool share_names_has(const struct share_names *names, const char *name);
/* A long list is faster so: append all names, and then sort them, which drops the repeats. */
void share_names_append(struct share_names *names, struct str name);
void share_names_sort(struct share_names *names);
void share_names_clear(struct share_names *names);

struct share_object {
    const char *prefix, *name; /* such as OBJECT_TOPIC and "orders" */
    struct share_names fields; /* Without any, the object is deleted. */
};

/* `source` must have made the changes already. Any number of objects may be given, and they go in their order.
 * Adds the members that will get them later to `following`, which may be NULL.
 * ERR_UNSUPPORTED means that the group has no catalogue, or that this cannot carry the change. */
int share_send(struct site site, const struct route_broker *source, const struct share_object *objects,
               uint32_t count, struct share_names *following, struct err *err) MUSTCHECK;

#endif
