/* member_index.h - finds the members of a large JSON object by name. json_get goes through all of them each time. */
#ifndef CLIENT_ADMIN_PLANS_MEMBER_INDEX_H
#define CLIENT_ADMIN_PLANS_MEMBER_INDEX_H

#include <stdlib.h>

#include "common/json/json.h"

struct member_index {
    const struct json **sorted; /* The caller frees it. The members stay those of their document. */
    size_t count;
};

/* Orders two `const struct json *` by their names, for qsort. */
int member_compare(const void *x, const void *y);

/* `first` is the object's first member, or NULL. */
struct member_index member_index_of(const struct json *first);
/* Returns NULL if no member has this name. */
const struct json *member_index_get(const struct member_index *index, const char *name);

#endif
