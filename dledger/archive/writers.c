/* writers.c - compares the writer and the place in an object's name with the table of an origin's writers. */
#include "dledger/archive/writers.h"

/* Returns the index of the writer's row, or the count. */
static uint64_t find(const struct archive_writers *writers, uint64_t id)
{
    uint64_t i = 0;
    while (i < writers->count && writers->rows[i].id != id)
        i++;
    return i;
}

bool writers_account_for(const struct archive_writers *writers, enum folder folder, const void *name)
{
    ENSURE(folder == FOLDER_DATA || folder == FOLDER_LOG || folder == FOLDER_SNAPSHOTS ||
           folder == FOLDER_STATE);
    uint64_t id = layout_writer_of(folder, name), row = find(writers, id);
    bool is_known = row < writers->count;
    if (writers->count == 0)
        return id == 0;
    if (!is_known && id != 0 && !writers->has_forgotten)
        return false;
    const struct archive_writer *successor = &writers->rows[is_known ? row + 1 : 0];
    if (folder == FOLDER_DATA)
        return is_known || ((const struct data_name *)name)->term <= successor->term;
    dl_index_t index = folder == FOLDER_LOG ? ((const struct chunk_name *)name)->last
                                            : ((const struct snapshot_name *)name)->index;
    if (folder == FOLDER_STATE && index == 0)
        return false; /* It is a notice. */
    /* A leader may be deposed while it copies its state, and then uploads parts with later entries. */
    if (folder == FOLDER_STATE && (is_known || id == 0))
        return true;
    return (is_known && row + 1 == writers->count) || index < successor->since;
}

uint64_t writers_filter(const struct archive_writers *writers, uint64_t origin, enum folder folder,
                        struct rows *names)
{
    uint64_t second_writer = 0;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < names->count; i++) {
        const void *name = rows_at(names, i);
        if (writers_account_for(writers, folder, name))
            memmove(rows_at(names, kept++), name, names->columns * sizeof(uint64_t));
        else
            second_writer = writer_public_id(layout_writer_of(folder, name), origin);
    }
    names->count = kept;
    return second_writer;
}
