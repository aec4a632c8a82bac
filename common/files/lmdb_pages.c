/*
 * lmdb_pages.c - see lmdb_pages.h.
 *
 * The file (LMDB's data format 1, in the machine's byte order): two meta pages are written by turns, and the newer one
 * names the roots of two B+trees, the lists of free pages and the records. A page has a head, then the offsets of its
 * nodes, which fill it from the end. A node has a key and, in a branch, the number of a page; in a leaf a value, or the
 * number of the first of the overflow pages that hold it.
 *
 * Sound means: all lies within its page, keys ascend, each tree has as many pairs as it says, and no page is used
 * twice, or used and free.
 */
#include "common/files/lmdb_pages.h"

#include "common/base/mem.h"

#define MAGIC           0xBEEFC0DEu
#define FORMAT          1u
#define META_PAGES      2u
#define PAGE_BYTES_MAX  32768u
#define DEPTH_MAX       32u
#define KEY_BYTES_MAX   511u
#define NO_PAGE         UINT64_MAX
#define NUMBERS_AS_KEYS 8u /* a tree's flag */
#define VALUE_OVERFLOWS 1u /* a node's flag */

enum { BRANCH = 1, LEAF = 2, OVERFLOW = 4, META = 8 };

struct page {
    uint64_t number;
    uint16_t unused, kind;
    union {
        struct {
            uint16_t offsets_end, nodes_begin;
        };
        uint32_t overflow_pages;
    };
};

struct node {
    uint32_t number; /* bytes of the value; in a branch the page */
    uint16_t flags, key_bytes;
};

struct tree {
    uint32_t page_bytes; /* in the first tree only */
    uint16_t flags, depth;
    uint64_t page_counts[3], pairs, root;
};

struct meta_page {
    struct page page;
    uint32_t magic, format;
    uint64_t unused[2];
    struct tree free, records;
    uint64_t last_page, transaction;
};

struct check {
    struct lmdb_walk *walk;
    struct meta_page meta;
    uint32_t page_bytes;
    uint8_t *taken; /* a bit for each page */
    /* Of the tree that is being walked: */
    bool is_free_list;
    uint64_t pairs;
    uint8_t key[KEY_BYTES_MAX]; /* the greatest so far */
    size_t key_bytes;
    bool key_of_branch;
};

static uint64_t number_at(const void *bytes)
{
    uint64_t number;
    memcpy(&number, bytes, sizeof number);
    return number;
}

static bool take(struct check *c, uint64_t page)
{
    if (page < META_PAGES || page > c->meta.last_page || (c->taken[page / 8] >> page % 8 & 1))
        return false;
    c->taken[page / 8] |= (uint8_t)(1u << page % 8);
    return true;
}

/* Malloced; NULL unless it is that page, of that kind. */
static struct page *read_pages(struct check *c, uint64_t first, uint64_t count, uint16_t kind)
{
    c->walk->at = first;
    struct page *page = c->walk->read(c->walk->arg, first * c->page_bytes, count * c->page_bytes);
    if (page && page->number == first && page->kind == kind)
        return page;
    free(page);
    return NULL;
}

/* A branch's key may be the same as the first one below it. */
static bool key_ascends(struct check *c, struct str key, bool of_branch)
{
    uint8_t number[8];
    if (key.len > KEY_BYTES_MAX || (c->is_free_list && key.len != sizeof number))
        return false;
    if (c->is_free_list) {
        put_be64(number, number_at(key.p));
        key.p = (const char *)number;
    }
    int order = memcmp(key.p, c->key, key.len < c->key_bytes ? key.len : c->key_bytes);
    order = order != 0 ? order : (int)key.len - (int)c->key_bytes;
    bool good = order > 0 || (order == 0 && c->key_of_branch);
    memcpy(c->key, key.p, key.len);
    c->key_bytes = key.len;
    c->key_of_branch = of_branch;
    return good;
}

/* A list of free pages is their count, then their numbers. */
static bool check_pair(struct check *c, struct str key, struct str value)
{
    c->pairs++;
    if (!c->is_free_list) {
        if (!c->walk->is_good(key, value))
            c->walk->bad_record = c->walk->at;
        return true;
    }
    bool good = value.len >= 8 && number_at(value.p) < value.len / 8;
    for (uint64_t i = 1; good && i <= number_at(value.p); i++)
        good = take(c, number_at(value.p + 8 * i));
    return good;
}

static bool check_overflow(struct check *c, struct str key, uint64_t first, uint32_t bytes)
{
    uint64_t count = (sizeof(struct page) + bytes + c->page_bytes - 1) / c->page_bytes;
    if (!take(c, first) || first + count - 1 > c->meta.last_page)
        return false;
    struct page *page = read_pages(c, first, count, OVERFLOW);
    bool good = page && page->overflow_pages >= count;
    for (uint32_t i = 1; good && i < page->overflow_pages; i++)
        good = take(c, first + i);
    good = good && check_pair(c, key, (struct str){(const char *)(page + 1), bytes});
    free(page);
    return good;
}

static bool check_page(struct check *c, uint64_t number, uint32_t depth);

/* Node `i` of a page, and all below it. Returns the bytes that it takes in the page; 0: it is damaged. */
static size_t check_node(struct check *c, const struct page *page, uint32_t i, uint32_t depth)
{
    struct node node;
    size_t at = ((const uint16_t *)(page + 1))[i];
    if (at < page->nodes_begin || at + sizeof node > c->page_bytes)
        return 0;
    memcpy(&node, (const char *)page + at, sizeof node);
    bool overflows = page->kind == LEAF && node.flags == VALUE_OVERFLOWS;
    size_t bytes = sizeof node + node.key_bytes + (page->kind == BRANCH ? 0 : overflows ? 8 : node.number);
    if (at + bytes > c->page_bytes || (node.flags != 0 && !overflows))
        return 0;
    struct str key = {(const char *)page + at + sizeof node, node.key_bytes};
    bool has_key = page->kind == LEAF || i > 0;
    if (has_key && !key_ascends(c, key, page->kind == BRANCH))
        return 0;
    bool good = page->kind == BRANCH ? check_page(c, node.number, depth - 1)
                : overflows          ? check_overflow(c, key, number_at(key.p + key.len), node.number)
                                     : check_pair(c, key, (struct str){key.p + key.len, node.number});
    return good ? bytes + bytes % 2 : 0;
}

static bool check_page(struct check *c, uint64_t number, uint32_t depth)
{
    struct page *page = take(c, number) ? read_pages(c, number, 1, depth > 1 ? BRANCH : LEAF) : NULL;
    bool good = page && page->offsets_end > sizeof *page && page->offsets_end % 2 == 0 &&
                page->offsets_end <= page->nodes_begin && page->nodes_begin <= c->page_bytes;
    size_t used = 0;
    for (uint32_t i = 0; good && i < (page->offsets_end - sizeof *page) / 2; i++) {
        c->walk->at = number;
        size_t bytes = check_node(c, page, i, depth);
        used += bytes;
        good = bytes > 0;
    }
    good = good && page->nodes_begin + used <= c->page_bytes;
    free(page);
    return good;
}

static bool check_tree(struct check *c, const struct tree *tree)
{
    c->is_free_list = tree == &c->meta.free;
    c->pairs = c->key_bytes = 0;
    if (tree->root == NO_PAGE)
        return tree->pairs == 0 && tree->depth == 0;
    return tree->depth >= 1 && tree->depth <= DEPTH_MAX && check_page(c, tree->root, tree->depth) &&
           c->pairs == tree->pairs;
}

static bool read_meta(struct check *c, uint64_t number, struct meta_page *meta)
{
    struct page *page = read_pages(c, number, 1, META);
    if (!page)
        return false;
    memcpy(meta, page, sizeof *meta);
    free(page);
    c->page_bytes = meta->free.page_bytes;
    return meta->magic == MAGIC && meta->format == FORMAT && meta->free.flags == NUMBERS_AS_KEYS &&
           meta->records.flags == 0 && meta->last_page >= META_PAGES - 1 &&
           meta->last_page < c->walk->bytes_max / LMDB_BLOCK_BYTES && c->page_bytes > 0 &&
           c->page_bytes <= PAGE_BYTES_MAX && c->page_bytes % LMDB_BLOCK_BYTES == 0;
}

/* Transaction n writes page n % 2. */
static bool check_file(struct check *c)
{
    struct meta_page metas[META_PAGES];
    if (!read_meta(c, 0, &metas[0]) || !read_meta(c, 1, &metas[1]) ||
        metas[0].free.page_bytes != c->page_bytes)
        return false;
    unsigned newer = metas[1].transaction > metas[0].transaction;
    c->meta = metas[newer];
    if (c->meta.transaction % 2 != newer || c->meta.transaction - metas[!newer].transaction > 1)
        return false;
    c->taken = mem_new(c->meta.last_page / 8 + 1, 1);
    bool good = check_tree(c, &c->meta.records) && check_tree(c, &c->meta.free);
    free(c->taken);
    return good;
}

bool lmdb_pages_are_sound(struct lmdb_walk *walk)
{
    return check_file(&(struct check){.walk = walk, .page_bytes = LMDB_BLOCK_BYTES});
}
