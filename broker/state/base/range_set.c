/* range_set.c - see range_set.h. */
#include "broker/state/base/range_set.h"

#include <sys/param.h>

#include "broker/state/base/hash.h"
#include "common/base/ensure.h"

struct range_node {
    struct disposition range;
    struct range_node *left, *right;
    uint64_t sums[RANGE_COUNTED_KINDS]; /* The offsets of each kind in this subtree. */
};

static uint64_t priority(const struct range_node *node)
{
    return digest_u64(digest_u64(DIGEST_SEED, node->range.first), 0);
}

static uint64_t sum_of(const struct range_node *node, uint8_t kind)
{
    return node ? node->sums[kind] : 0;
}

static struct range_node *recount(struct range_node *node)
{
    for (uint8_t kind = 0; kind < RANGE_COUNTED_KINDS; kind++)
        node->sums[kind] = sum_of(node->left, kind) + sum_of(node->right, kind) +
                           (node->range.kind == kind ? node->range.end - node->range.first : 0);
    return node;
}

/* NOLINTBEGIN(misc-no-recursion): the depth is logarithmic. */

/* All of `left` lies before all of `right`. */
static struct range_node *join(struct range_node *left, struct range_node *right)
{
    if (!left || !right)
        return left ? left : right;
    if (priority(left) > priority(right)) {
        left->right = join(left->right, right);
        return recount(left);
    }
    right->left = join(left, right->left);
    return recount(right);
}

/* Divides a tree into the ranges that begin before `offset`, and the others. */
static void split(struct range_node *node, uint64_t offset, struct range_node **left,
                  struct range_node **right)
{
    if (!node) {
        *left = *right = nullptr;
    } else if (node->range.first < offset) {
        split(node->right, offset, &node->right, right);
        *left = recount(node);
    } else {
        split(node->left, offset, left, &node->left);
        *right = recount(node);
    }
}

static struct range_node *without(struct range_node *node, uint64_t first)
{
    ENSURE(node);
    if (first == node->range.first) {
        struct range_node *rest = join(node->left, node->right);
        free(node);
        return rest;
    }
    struct range_node **child = first < node->range.first ? &node->left : &node->right;
    *child = without(*child, first);
    return recount(node);
}

static uint32_t free_tree(struct range_node *node)
{
    if (!node)
        return 0;
    uint32_t count = free_tree(node->left) + free_tree(node->right) + 1;
    free(node);
    return count;
}

/* NOLINTEND(misc-no-recursion) */

void range_set_add(struct range_set *set, const struct disposition *range)
{
    const struct disposition *next = range_set_from(set, range->first);
    ENSURE(range->first < range->end && (!next || next->first >= range->end));
    struct range_node *node = mem_new(1, sizeof *node), *left, *right;
    node->range = *range;
    split(set->root, range->first, &left, &right);
    set->root = join(join(left, recount(node)), right);
}

void range_set_remove(struct range_set *set, uint64_t first)
{
    set->root = without(set->root, first);
}

const struct disposition *range_set_from(const struct range_set *set, uint64_t offset)
{
    const struct disposition *found = nullptr;
    for (const struct range_node *node = set->root; node;) {
        bool ends_behind = node->range.end > offset;
        found = ends_behind ? &node->range : found;
        node = ends_behind ? node->left : node->right;
    }
    return found;
}

uint64_t range_set_count(const struct range_set *set, uint8_t kind, uint64_t end)
{
    ENSURE(kind < RANGE_COUNTED_KINDS);
    uint64_t count = 0;
    for (const struct range_node *node = set->root; node;) {
        bool begins_below = node->range.first < end;
        if (begins_below)
            count += sum_of(node->left, kind) +
                     (node->range.kind == kind ? MIN(node->range.end, end) - node->range.first : 0);
        node = begins_below ? node->right : node->left;
    }
    return count;
}

uint32_t range_set_clear(struct range_set *set)
{
    uint32_t count = free_tree(set->root);
    set->root = nullptr;
    return count;
}
