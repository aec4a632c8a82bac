/*
 * white_list.c - see white_list.h.
 *
 * A pattern becomes two ordinary addresses, with the lowest and with the highest value of each part. The system reads
 * those, so that none of the forms of IPv6 has to be known here.
 */
#include "broker/pipeline/access/white_list.h"

#include "common/base/mem.h"

#define TEXT_SIZE  96u /* of one address or range */
#define IPV6_PARTS 8u

struct address_range {
    union addr low, high;
};

/* Takes the text up to the separator off *rest. After the last piece rest->p is NULL. */
static struct str take_until(struct str *rest, char separator)
{
    struct str piece = *rest;
    const char *at = memchr(rest->p, separator, rest->len);
    piece.len = at ? (size_t)(at - piece.p) : piece.len;
    *rest = at ? (struct str){at + 1, rest->len - piece.len - 1} : (struct str){NULL, 0};
    return piece;
}

static bool has_byte(struct str text, char byte)
{
    return memchr(text.p, byte, text.len);
}

/* ---- comparing ---- */

/* A byte of IPv4, or 16 bits of IPv6. */
static uint32_t part_of(const union addr *a, uint32_t i)
{
    if (a->any.sa_family == AF_INET)
        return ((const uint8_t *)&a->v4.sin_addr)[i];
    return (uint32_t)a->v6.sin6_addr.s6_addr[2 * i] << 8 | a->v6.sin6_addr.s6_addr[2 * i + 1];
}

static bool range_has(const struct address_range *r, const union addr *a)
{
    if (a->any.sa_family != r->low.any.sa_family || a->any.sa_family != r->high.any.sa_family)
        return false;
    for (uint32_t i = 0; i < (a->any.sa_family == AF_INET ? 4 : IPV6_PARTS); i++)
        if (part_of(a, i) < part_of(&r->low, i) || part_of(a, i) > part_of(&r->high, i))
            return false;
    return true;
}

bool white_list_has(const struct white_list *list, const union addr *peer)
{
    union addr plain = *peer;
    addr_unmap(&plain);
    for (uint32_t i = 0; i < list->count; i++)
        if (range_has(&list->ranges[i], &plain))
            return true;
    return list->has_everybody;
}

/* ---- reading ---- */

static void write_bound(struct wr *w, struct str part, bool is_v6, bool high)
{
    if (str_is(part, "*")) {
        part = !high ? STR("0") : is_v6 ? STR("ffff") : STR("255");
    } else if (has_byte(part, '-')) {
        struct str low = take_until(&part, '-');
        part = low.len == 0 || part.len == 0 ? STR("?") : high ? part : low;
    }
    wr_bytes(w, part.p, part.len);
}

/* The lowest or the highest address of a pattern. */
static bool read_bound(struct str pattern, bool high, union addr *out)
{
    char text[TEXT_SIZE] = "";
    struct wr w = wr_of(text, sizeof text - 1);
    bool is_v6 = has_byte(pattern, ':'), is_open = false;
    char separator = is_v6 ? ':' : '.';
    uint32_t count = 0;
    for (struct str rest = pattern; rest.p; count++) {
        struct str part = take_until(&rest, separator);
        is_open = has_byte(part, '*') || has_byte(part, '-');
        if (is_open && count == 0)
            return false;
        wr_bytes(&w, &separator, count > 0);
        write_bound(&w, part, is_v6, high);
    }
    for (; is_v6 && is_open && !strstr(text, "::") && count < IPV6_PARTS; count++) {
        wr_u8(&w, ':');
        write_bound(&w, STR("*"), true, high);
    }
    if (w.full || !addr_numeric(text, 0, out))
        return false;
    addr_unmap(out);
    return true;
}

static int refuse(struct err *err)
{
    return err_set(err, ERR_INVALID,
                   "not of a form like 10.0.0.7, 10.0.*.*, 10.0.0.1-9, 10.0.0.{7,9} or 2001:db8::*");
}

static int add_range(struct white_list *list, struct str head, struct str tail, struct err *err)
{
    char text[TEXT_SIZE];
    if (tail.len == 0 || head.len + tail.len >= sizeof text)
        return refuse(err);
    memcpy(text, head.p, head.len);
    memcpy(text + head.len, tail.p, tail.len);
    struct str pattern = {text, head.len + tail.len};
    struct address_range r;
    if (!read_bound(pattern, false, &r.low) || !read_bound(pattern, true, &r.high) || !range_has(&r, &r.low))
        return refuse(err);
    if (list->count == WHITE_LIST_MAX)
        return err_set(err, ERR_TOO_LARGE, "more than %u addresses and ranges", WHITE_LIST_MAX);
    list->ranges = mem_grow(list->ranges, list->count, &list->cap, sizeof *list->ranges);
    list->ranges[list->count++] = r;
    return 0;
}

int white_list_add(struct white_list *list, struct str pattern, struct err *err)
{
    struct str rest = str_trim(pattern), head = STR("");
    if (rest.len == 0)
        return 0;
    if (str_is(rest, "*") || str_is(rest, "*.*.*.*") || str_is(rest, "*:*:*:*:*:*:*:*")) {
        list->has_everybody = true;
        return 0;
    }
    if (has_byte(rest, '\0'))
        return refuse(err);
    if (rest.p[rest.len - 1] == '}') {
        rest.len--;
        head = take_until(&rest, '{');
        if (!rest.p || head.len == 0 || !strchr(".:", head.p[head.len - 1]))
            return refuse(err);
    }
    int rc = 0;
    while (rc == 0 && rest.p)
        rc = add_range(list, head, str_trim(take_until(&rest, ',')), err);
    return rc;
}

void white_list_release(struct white_list *list)
{
    free(list->ranges);
    *list = (struct white_list){0};
}
