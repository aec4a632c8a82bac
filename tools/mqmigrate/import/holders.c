/* holders.c - sums unread messages by group and topic, and prints them for plan; see holders.h. */
#include "tools/mqmigrate/import/holders.h"

#include <inttypes.h>

#include "common/base/escape.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/protocol/internal_names.h"
#include "tools/mqmigrate/import/job.h"

struct holder_row {
    UT_hash_handle hh;
    uint64_t unread;
    bool is_behind;
    char names[]; /* The key: the group and the topic, each with its NUL. */
};

static const char *topic_of(const struct holder_row *row)
{
    return row->names + strlen(row->names) + 1;
}

void holders_add(struct holders *h, struct str group, struct str topic, uint64_t unread, bool is_behind)
{
    ENSURE(topic.len > 0);
    if (internal_group(group))
        return;
    size_t key_len = group.len + topic.len + 2;
    struct holder_row *added = mem_new(1, sizeof *added + key_len), *row;
    snprintf(added->names, key_len, "%.*s%c%.*s", TEXT_OF(group), '\0', TEXT_OF(topic));
    HASH_FIND(hh, h->table, added->names, key_len, row);
    if (row) {
        free(added);
    } else {
        row = added;
        HASH_ADD_KEYPTR(hh, h->table, row->names, key_len, row);
    }
    row->unread += unread;
    row->is_behind |= is_behind;
}

static int compare_rows(const struct holder_row *a, const struct holder_row *b)
{
    if (a->unread != b->unread)
        return a->unread < b->unread ? 1 : -1;
    int order = strcmp(a->names, b->names);
    return order != 0 ? order : strcmp(topic_of(a), topic_of(b));
}

void holders_print(struct holders *h, FILE *out)
{
    HASH_SORT(h->table, compare_rows);
    if (!h->table || h->table->unread == 0)
        return;
    fputs("Unread messages, which LedgerMQ keeps until they are consumed or given up:\n", out);
    for (const struct holder_row *row = h->table; row && row->unread > 0; row = row->hh.next)
        escape_fprintf(out, "  %12" PRIu64 " of %s%s%s%s\n", row->unread, topic_of(row),
                       row->names[0] ? " for group " : "", row->names,
                       row->is_behind ? ", which has missed expired ones, and is owed nothing while absent"
                                      : "");
    fputs("Delete the groups and dead letters that nobody needs, before or after the migration.\n", out);
}

void holders_release(struct holders *h)
{
    FREE_TABLE(h->table);
}
