/* keys.c - see keys.h. A key is there as long as one of its messages is unfinished, so there are never more keys than
 * messages in memory. */
#include "client/consumer/keys.h"

#include "common/base/mem.h"
#include "common/base/table.h"

struct key {
    UT_hash_handle hh;
    struct item *first;
    struct item_list behind; /* by offset */
    char text[];
};

static struct key *add_key(struct key **keys, const char *text, size_t len)
{
    struct key *k = mem_new(1, sizeof *k + len + 1);
    TAILQ_INIT(&k->behind);
    memcpy(k->text, text, len); /* its first message may be gone before the others */
    HASH_ADD_KEYPTR(hh, *keys, k->text, len, k);
    return k;
}

bool keys_enter(struct key **keys, struct item *i)
{
    const char *text = lmq_message_sharding_key(i->message);
    size_t len = strlen(text);
    HASH_FIND(hh, *keys, text, len, i->key);
    if (!i->key) {
        i->key = add_key(keys, text, len);
        i->key->first = i;
        return true;
    }
    i->state = ITEM_BEHIND;
    TAILQ_INSERT_TAIL(&i->key->behind, i, place);
    return false;
}

struct item *keys_first(struct key *keys, const struct lmq_message *m)
{
    const char *text = lmq_message_sharding_key(m);
    struct key *k;
    HASH_FIND(hh, keys, text, strlen(text), k);
    return k ? k->first : NULL;
}

struct item *keys_leave(struct key **keys, struct item *i)
{
    struct key *k = i->key;
    struct item *next = TAILQ_FIRST(&k->behind);
    i->key = NULL;
    if (next) {
        TAILQ_REMOVE(&k->behind, next, place);
        next->state = ITEM_IDLE;
        k->first = next;
    } else {
        HASH_DELETE(hh, *keys, k);
        free(k);
    }
    return next;
}

void keys_remove(struct item *i)
{
    TAILQ_REMOVE(&i->key->behind, i, place);
    i->state = ITEM_IDLE;
    i->key = NULL;
}

void keys_take_back(struct key *keys)
{
    struct item *i;
    for (struct key *k = keys; k; k = k->hh.next) {
        while ((i = TAILQ_FIRST(&k->behind))) {
            TAILQ_REMOVE(&k->behind, i, place);
            i->state = ITEM_IDLE;
            i->key = NULL;
        }
    }
}

void keys_withdraw(struct key *key, struct item_list *to)
{
    struct item *i;
    TAILQ_FOREACH(i, &key->behind, place) {
        i->state = ITEM_IDLE;
        i->key = NULL;
    }
    TAILQ_CONCAT(to, &key->behind, place);
}

void keys_clear(struct key **keys)
{
    struct key *k, *next;
    HASH_ITER(hh, *keys, k, next) {
        HASH_DELETE(hh, *keys, k);
        free(k);
    }
}
