#include "broker/pipeline/filter/filter.h"

#include <string.h>

#include "common/base/mem.h"

struct tag {
    int32_t hash;
    struct str text; /* in filter.text */
};

struct filter {
    uint32_t owners;
    struct sql *sql; /* or else tags: */
    char *text;      /* all tags, as they were given */
    size_t text_len;
    uint32_t count;
    struct tag tags[]; /* by ascending hash */
};

struct str filter_next_tag(struct str *tags)
{
    const char *bar = memmem(tags->p, tags->len, "||", 2);
    struct str tag = {tags->p, bar ? (size_t)(bar - tags->p) : tags->len};
    *tags = bar ? (struct str){bar + 2, tags->len - tag.len - 2} : (struct str){NULL, 0};
    return str_trim(tag);
}

static uint32_t count_tags(struct str tags)
{
    uint32_t count = 0;
    while (tags.len > 0)
        count += filter_next_tag(&tags).len > 0;
    return count;
}

static int by_hash(const void *a, const void *b)
{
    int32_t x = ((const struct tag *)a)->hash, y = ((const struct tag *)b)->hash;
    return (x > y) - (x < y);
}

struct filter *filter_of_tags(struct str tags)
{
    uint32_t count = str_is(tags, "*") ? 0 : count_tags(tags);
    if (count == 0)
        return NULL;
    struct filter *f = mem_new(1, sizeof *f + count * sizeof f->tags[0]);
    f->owners = 1;
    f->text = mem_new(tags.len, 1);
    f->text_len = tags.len;
    memcpy(f->text, tags.p, tags.len);
    for (struct str left = {f->text, f->text_len}; left.len > 0;) {
        struct str tag = filter_next_tag(&left);
        if (tag.len > 0)
            f->tags[f->count++] = (struct tag){message_tag_hash(tag), tag};
    }
    qsort(f->tags, f->count, sizeof f->tags[0], by_hash);
    return f;
}

struct filter *filter_of_sql(struct sql *sql)
{
    struct filter *f = mem_new(1, sizeof *f);
    f->owners = 1;
    f->sql = sql;
    return f;
}

struct filter *filter_union(struct filter *const *filters, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        if (!filters[i] || filters[i]->sql)
            return NULL;
    struct bld tags = bld_of(UINT32_MAX / 2);
    for (uint32_t i = 0; i < count; i++) {
        bld_bytes(&tags, filters[i]->text, filters[i]->text_len);
        bld_str(&tags, STR(" || "));
    }
    struct filter *all = tags.full ? NULL : filter_of_tags(buf_str(tags.b));
    bld_drop(&tags);
    return all;
}

bool filter_equals(const struct filter *a, const struct filter *b)
{
    if (!a || !b || a->sql || b->sql)
        return a == b;
    return str_eq((struct str){a->text, a->text_len}, (struct str){b->text, b->text_len});
}

struct filter *filter_share(struct filter *f)
{
    f->owners++;
    return f;
}

void filter_free(struct filter *f)
{
    if (!f || --f->owners > 0)
        return;
    sql_free(f->sql);
    free(f->text);
    free(f);
}

size_t filter_size(const struct filter *f)
{
    return !f ? 0 : sizeof *f + (f->sql ? sql_size(f->sql) : f->count * sizeof f->tags[0] + f->text_len);
}

const struct sql *filter_sql(const struct filter *f)
{
    return f ? f->sql : NULL;
}

uint32_t filter_tag_count(const struct filter *f)
{
    return f->count;
}

int32_t filter_tag_hash(const struct filter *f, uint32_t index)
{
    return f->tags[index].hash;
}

/* The first tag with this hash, or with a greater one; f->count when there is none. */
static uint32_t place_of(const struct filter *f, int32_t hash)
{
    uint32_t low = 0, high = f->count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (f->tags[middle].hash < hash)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

bool filter_row(const struct filter *f, const struct index_row *row)
{
    if (!f || f->sql)
        return true;
    uint32_t place = place_of(f, row->tag_hash);
    return place < f->count && f->tags[place].hash == row->tag_hash;
}

bool filter_message(const struct filter *f, const struct message *m)
{
    if (!f)
        return true;
    struct str tag = message_property(m->properties, "TAGS");
    int32_t hash = message_tag_hash(tag);
    for (uint32_t i = place_of(f, hash); i < f->count && f->tags[i].hash == hash; i++) {
        if (f->tags[i].text.len == tag.len && memcmp(f->tags[i].text.p, tag.p, tag.len) == 0)
            return true;
    }
    return false;
}
