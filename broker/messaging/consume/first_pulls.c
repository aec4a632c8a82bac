/* first_pulls.c - remembers the topic that a connection first pulled from; see first_pulls.h. */
#include "broker/messaging/consume/first_pulls.h"

#include "broker/state/base/hash.h"
#include "common/base/mem.h"
#include "common/base/table_sparse.h"

#define ROWS_MAX 100000u /* Limits the table to about 9 MB. */

struct first_pull {
    uint64_t key;
    uint32_t topic_uid;
    UT_hash_handle hh;
};

static uint64_t key_of(const struct pending *request, struct str group, const struct topic *topic)
{
    uint64_t key = digest_u64(digest_u64(DIGEST_SEED, pending_client(request)), group.len);
    return digest_bytes(digest_bytes(key, group.p, group.len), topic->name, strlen(topic->name));
}

static struct first_pull *find(const struct first_pulls *table, uint64_t key)
{
    struct first_pull *row;
    HASH_FIND(hh, table->rows, &key, sizeof key, row);
    return row;
}

void first_pulls_note(struct first_pulls *table, const struct pending *request, struct str group,
                      const struct topic *topic)
{
    uint64_t key = key_of(request, group, topic);
    struct first_pull *row = find(table, key);
    if (row && !row->hh.next)
        return;
    uint32_t topic_uid = row ? row->topic_uid : topic->uid;
    if (!row && HASH_COUNT(table->rows) >= ROWS_MAX)
        row = table->rows;
    if (row)
        HASH_DEL(table->rows, row);
    else
        row = mem_new(1, sizeof *row);
    *row = (struct first_pull){.key = key, .topic_uid = topic_uid};
    HASH_ADD(hh, table->rows, key, sizeof key, row);
}

bool first_pulls_precede(const struct first_pulls *table, const struct pending *request, struct str group,
                         const struct topic *topic)
{
    const struct first_pull *row = find(table, key_of(request, group, topic));
    return row && row->topic_uid != topic->uid;
}

void first_pulls_release(struct first_pulls *table)
{
    HASH_FREE_ALL(table->rows);
}
