/* claims.c - see claims.h. */
#include "broker/pipeline/clients/claims.h"

#include "broker/state/state.h"
#include "common/base/mem.h"

struct claim *claims_find(const struct claims *c, struct str topic)
{
    struct claim *claim = NULL;
    if (topic.len > 0)
        HASH_FIND(hh, c->by_topic, topic.p, topic.len, claim);
    return claim;
}

/* NULL: no room. */
static struct claim *claim_new(struct claims *c, struct str topic)
{
    size_t bytes = sizeof(struct claim) + topic.len + 1;
    if (*c->all_bytes + bytes > CLAIMS_MAX_BYTES)
        return NULL;
    *c->all_bytes += bytes;
    struct claim *claim = mem_new(1, bytes);
    memcpy(claim->topic, topic.p, topic.len);
    HASH_ADD_KEYPTR(hh, c->by_topic, claim->topic, topic.len, claim);
    return claim;
}

static void claim_free(struct claims *c, struct claim *claim)
{
    *c->all_bytes -= sizeof *claim + strlen(claim->topic) + 1 + claim->held_count * sizeof *claim->held;
    HASH_DEL(c->by_topic, claim);
    free(claim->held);
    free(claim);
}

void claims_clear(struct claims *c)
{
    while (c->by_topic)
        claim_free(c, c->by_topic);
    c->sticky = false;
}

bool claims_renew(struct claims *c, const struct json *topics)
{
    bool sticky = topics != NULL, changed = false;
    struct claim *claim, *next;
    for (const struct json *t = topics ? topics->first : NULL; t && sticky; t = t->next) {
        if (!topic_name_ok(json_str(t)))
            continue;
        claim = claims_find(c, json_str(t));
        changed |= !claim;
        claim = claim ? claim : claim_new(c, json_str(t));
        if (claim)
            claim->named = true;
        sticky = claim != NULL;
    }
    HASH_ITER(hh, c->by_topic, claim, next) {
        if (claim->named && sticky) {
            claim->named = false;
        } else {
            claim_free(c, claim);
            changed = true;
        }
    }
    changed |= sticky != c->sticky;
    c->sticky = sticky;
    return changed;
}

bool claims_resize(struct claims *c, struct claim *claim, uint32_t count)
{
    uint64_t bytes = *c->all_bytes - claim->held_count * sizeof *claim->held + count * sizeof *claim->held;
    if (bytes > CLAIMS_MAX_BYTES)
        return false;
    *c->all_bytes = bytes;
    free(claim->held);
    claim->held = mem_new(count, sizeof *claim->held);
    claim->held_count = count;
    return true;
}
