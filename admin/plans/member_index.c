/* member_index.c - sorts the members of an object, and searches them by bisection; see member_index.h. */
#include "admin/plans/member_index.h"

#include <string.h>
#include <sys/param.h>

#include "common/base/mem.h"

int member_compare(const void *x, const void *y)
{
    struct str a = (*(const struct json *const *)x)->key, b = (*(const struct json *const *)y)->key;
    int order = a.len > 0 && b.len > 0 ? memcmp(a.p, b.p, MIN(a.len, b.len)) : 0;
    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

struct member_index member_index_of(const struct json *first)
{
    size_t count = 0;
    for (const struct json *member = first; member; member = member->next)
        count++;
    struct member_index index = {.sorted = mem_new(count + 1, sizeof(const struct json *))};
    for (const struct json *member = first; member; member = member->next)
        index.sorted[index.count++] = member;
    qsort(index.sorted, index.count, sizeof(const struct json *), member_compare);
    return index;
}

const struct json *member_index_get(const struct member_index *index, const char *name)
{
    const struct json *wanted = &(struct json){.key = str_of(name)};
    const struct json *const *found =
        bsearch(&wanted, index->sorted, index->count, sizeof(const struct json *), member_compare);
    return found ? *found : NULL;
}
