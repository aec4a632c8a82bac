/* difference.c - see difference.h. Both texts are walked side by side, without a tree; equal parts cost a memcmp. */
#include "console/http/difference.h"

#include "common/base/jsonstr.h"

#define DEPTH_MAX 8u /* what lies deeper is sent whole */

/* A member of an object, or an element of an array. */
struct member {
    struct str key; /* with its quotes; empty in an array */
    int64_t index;
    struct str value;
    struct str rest; /* the members behind it */
    const struct member *parent;
};

static bool is_container(struct str value)
{
    return value.len >= 2 && (value.p[0] == '{' || value.p[0] == '[');
}

static struct member before_first(struct str container, const struct member *parent)
{
    return (struct member){
        .index = -1, .rest = str_trim((struct str){container.p + 1, container.len - 2}), .parent = parent};
}

/* Takes off `rest` what stands before the first `mark` outside strings and brackets. */
static struct str take_until(struct str *rest, char mark)
{
    const char *p = rest->p, *end = p + rest->len;
    bool escaped = false;
    for (int64_t depth = 0; p < end && (depth > 0 || *p != mark); p++) {
        depth += (*p == '{' || *p == '[') - (*p == '}' || *p == ']');
        if (*p == '"' && !(p = jsonstr_end(p + 1, end, &escaped)))
            p = end - 1;
    }
    struct str taken = {rest->p, (size_t)(p - rest->p)};
    p += p < end;
    *rest = (struct str){p, (size_t)(end - p)};
    return str_trim(taken);
}

static bool step(struct member *m, struct str container)
{
    if (m->rest.len == 0)
        return false;
    m->index++;
    if (container.p[0] == '{')
        m->key = take_until(&m->rest, ':');
    m->value = take_until(&m->rest, ',');
    return true;
}

static bool same_shape(struct str was, struct str is)
{
    if (!is_container(was) || !is_container(is) || was.p[0] != is.p[0])
        return false;
    struct member a = before_first(was, NULL), b = before_first(is, NULL);
    while (step(&a, was))
        if (!step(&b, is) || !str_eq(a.key, b.key))
            return false;
    return !step(&b, is);
}

static void write_way(struct jw *w, const struct member *m)
{
    if (m->parent)
        write_way(w, m->parent);
    if (m->key.len > 0)
        jw_raw(w, m->key);
    else
        jw_i64(w, m->index);
}

static void write_change(struct jw *w, const struct member *m)
{
    jw_array(w);
    jw_array(w);
    write_way(w, m);
    jw_end_array(w);
    jw_raw(w, m->value);
    jw_end_array(w);
}

/* A row of numbers is a curve. When it moves on, all its points change: one by one they would be ten times as long. */
static bool is_flat_array(struct str value)
{
    return value.len > 1 && value.p[0] == '[' && value.p[1] != '{' && value.p[1] != '[';
}

static void compare(struct jw *w, struct str was, struct str is, const struct member *parent, uint32_t depth)
{
    struct member a = before_first(was, parent), b = before_first(is, parent);
    while (step(&a, was) && step(&b, is)) {
        if (str_eq(a.value, b.value))
            continue;
        if (depth < DEPTH_MAX && !is_flat_array(b.value) && same_shape(a.value, b.value))
            compare(w, a.value, b.value, &b, depth + 1);
        else
            write_change(w, &b);
    }
}

bool difference_write(struct jw *w, struct str was, struct str is)
{
    if (!same_shape(was, is))
        return false;
    jw_array(w);
    compare(w, was, is, NULL, 1);
    jw_end_array(w);
    return true;
}
