/* claims.c - see claims.h. */
#include "broker/messaging/pop/claims.h"

#include "common/base/mem.h"
#include "common/base/table.h"

enum claim_kind { CLAIM_LEASE, CLAIM_KEY, CLAIM_RENEWAL };

struct claim_name {
    uint64_t value; /* It is an offset or a FIFO key. */
    uint32_t queue_id, kind;
};

struct claim {
    struct claim_name name;
    uint32_t steps;
    UT_hash_handle hh;
};

static struct claim *find(const struct claims *claims, struct claim_name name)
{
    struct claim *claim;
    HASH_FIND(hh, claims->items, &name, sizeof name, claim);
    return claim;
}

static void add_item(struct claims *claims, struct claim_name name)
{
    struct claim *claim = find(claims, name);
    if (!claim) {
        claim = mem_new(1, sizeof *claim);
        claim->name = name;
        HASH_ADD(hh, claims->items, name, sizeof name, claim);
    }
    claim->steps++;
}

static void remove_item(struct claims *claims, struct claim_name name)
{
    struct claim *claim = find(claims, name);
    if (claim && --claim->steps == 0) {
        HASH_DEL(claims->items, claim);
        free(claim);
    }
}

static bool adds_leases(const struct lease_step *step)
{
    return step->kind == LEASE_TAKE || step->kind == LEASE_DEFER;
}

static bool moves_cursor(const struct lease_step *step)
{
    return adds_leases(step) || step->kind == LEASE_START || step->kind == LEASE_SKIP ||
           step->kind == LEASE_DROP;
}

/* Returns false if the step claims neither a lease nor a key. */
static bool name_of(const struct lease_step *step, struct claim_name *name)
{
    if (moves_cursor(step))
        *name = (struct claim_name){step->key, step->queue_id, CLAIM_KEY};
    else
        *name = (struct claim_name){step->offset, step->queue_id, CLAIM_LEASE};
    return !moves_cursor(step) || step->key != 0;
}

static void add_to_cursor(struct claims *claims, const struct lease_step *step)
{
    if (step->queue_id >= claims->cursor_count) {
        uint32_t count = (step->queue_id + 1) * 2;
        claims->cursors = mem_resize(claims->cursors, count, sizeof *claims->cursors);
        memset(claims->cursors + claims->cursor_count, 0,
               (count - claims->cursor_count) * sizeof *claims->cursors);
        claims->cursor_count = count;
    }
    struct cursor_claim *claim = &claims->cursors[step->queue_id];
    claim->cursor = step->offset + step->count;
    claim->steps++;
    claim->leases += adds_leases(step) ? step->count : 0;
}

void claims_add(struct claims *claims, const struct lease_step *step)
{
    if (moves_cursor(step))
        add_to_cursor(claims, step);
    struct claim_name name;
    if (name_of(step, &name))
        add_item(claims, name);
}

void claims_remove(struct claims *claims, const struct lease_step *step, bool succeeded)
{
    if (moves_cursor(step)) {
        struct cursor_claim *cursor = &claims->cursors[step->queue_id];
        cursor->steps--;
        cursor->leases -= adds_leases(step) ? step->count : 0;
        cursor->failed = cursor->steps > 0 && (cursor->failed || !succeeded);
    }
    struct claim_name name;
    if (name_of(step, &name))
        remove_item(claims, name);
}

void claims_add_renewal(struct claims *claims, uint32_t queue_id, uint64_t offset)
{
    add_item(claims, (struct claim_name){offset, queue_id, CLAIM_RENEWAL});
}

void claims_remove_renewal(struct claims *claims, uint32_t queue_id, uint64_t offset)
{
    remove_item(claims, (struct claim_name){offset, queue_id, CLAIM_RENEWAL});
}

bool claims_have_renewal(const struct claims *claims, uint32_t queue_id, uint64_t offset)
{
    return find(claims, (struct claim_name){offset, queue_id, CLAIM_RENEWAL}) != NULL;
}

struct cursor_claim claims_cursor(const struct claims *claims, uint32_t queue_id)
{
    return queue_id < claims->cursor_count ? claims->cursors[queue_id] : (struct cursor_claim){0};
}

bool claims_have_lease(const struct claims *claims, uint32_t queue_id, uint64_t offset)
{
    return find(claims, (struct claim_name){offset, queue_id, CLAIM_LEASE}) != NULL;
}

bool claims_have_key(const struct claims *claims, uint32_t queue_id, uint64_t key)
{
    return find(claims, (struct claim_name){key, queue_id, CLAIM_KEY}) != NULL;
}

void claims_release(struct claims *claims)
{
    ENSURE(!claims->items);
    free(claims->cursors);
}
