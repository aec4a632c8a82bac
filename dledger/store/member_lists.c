/*
 * member_lists.c - which list of members holds at which entry. Loop thread, and recovery.
 *
 * A start reads only the entries behind the known commit point, and retention forgets old ones. So the list that holds
 * at that point is saved with it in the file `hard` (hard.c), and a later list stays in the log until it is there.
 */
#include <string.h>

#include "common/base/mem.h"
#include "dledger/store/internal.h"

static void push(struct member_lists *lists, const struct dl_members *members)
{
    lists->all = mem_resize(lists->all, lists->count + 1, sizeof *lists->all);
    lists->all[lists->count++] = *members;
}

void member_lists_start(struct dl_store *s)
{
    const struct dl_members *saved = &s->meta.slot.members;
    push(&s->lists, saved->index > 0 ? saved : &s->opts.members);
    s->lists.saved = saved->index;
}

void member_lists_add(struct dl_store *s, const struct record_head *head, const uint8_t *record)
{
    struct dl_members members;
    bool good = record_members(record, head, &members);
    ENSURE(good); /* ours, or dl_records_check or segment_scan has seen it */
    push(&s->lists, &members);
}

void member_lists_cut(struct dl_store *s, dl_index_t from)
{
    while (s->lists.count > 1 && dl_store_members(s)->index >= from)
        s->lists.count--;
}

dl_index_t member_lists_first_unsaved(const struct dl_store *s)
{
    for (uint32_t i = 0; i < s->lists.count; i++)
        if (s->lists.all[i].index > s->lists.saved)
            return s->lists.all[i].index;
    return UINT64_MAX;
}

void member_lists_trim(struct dl_store *s, dl_index_t begin)
{
    struct member_lists *lists = &s->lists;
    while (lists->count > 1 && lists->all[1].index < begin)
        memmove(lists->all, lists->all + 1, --lists->count * sizeof *lists->all);
}

const struct dl_members *dl_store_members(const struct dl_store *s)
{
    return &s->lists.all[s->lists.count - 1];
}

const struct dl_members *dl_store_members_at(const struct dl_store *s, dl_index_t index)
{
    for (uint32_t i = s->lists.count; i-- > 0;)
        if (s->lists.all[i].index <= index)
            return &s->lists.all[i];
    return NULL;
}

const struct dl_members *dl_store_members_committed(const struct dl_store *s)
{
    return dl_store_members_at(s, s->log.commit > s->hard.hint.index ? s->log.commit : s->hard.hint.index);
}
