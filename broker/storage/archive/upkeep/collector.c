/* collector.c - see collector.h. */
#include "broker/storage/archive/upkeep/collector.h"

#include "broker/storage/archive/upkeep/restorable.h"
#include "dledger/archive/base.h"
#include "dledger/archive/writers.h"

struct sweep {
    const struct layout *layout;
    struct archive_inventory *inventory;
    const struct base *horizon;
    struct rows catalog; /* of struct catalog_row, sorted */
    struct rows series;  /* of struct series_begin, sorted */
    struct rows own_keys;
    dl_term_t idle_term;
    uint64_t origin; /* whose folder is being swept */
};

struct catalog_row {
    uint64_t serial, term, series, origin;
};

struct series_begin {
    uint64_t series, from;
};

static bool is_own(const struct sweep *s)
{
    return s->origin == s->horizon->lineage.origins[0];
}

static bool is_in_catalog(const struct sweep *s, const struct data_name *name)
{
    const struct catalog_row wanted = {name->serial, name->term, name->series, s->origin};
    for (uint32_t i = rows_lower_bound(&s->catalog, name->serial, 0); i < s->catalog.count; i++) {
        const struct catalog_row *row = rows_at(&s->catalog, i);
        if (row->serial != name->serial || memcmp(row, &wanted, sizeof wanted) == 0)
            return row->serial == name->serial;
    }
    return false;
}

/* Objects expire from the beginning of their series. Any other that has left the catalog was rewritten. */
static bool has_expired(const struct sweep *s, const struct data_name *name)
{
    const struct series_begin *begin = rows_find(&s->series, name->series);
    return !begin || (name->from < begin->from && name->series != SERIES_COMPACTED);
}

static bool is_garbage(const struct sweep *s, enum folder folder, const void *name)
{
    const struct data_name *data = name;
    switch (folder) {
    case FOLDER_DATA:
        return (!is_own(s) || fence_covers(s->horizon->fence, data->term, data->serial)) &&
               !is_in_catalog(s, data) && (data->term >= s->idle_term || has_expired(s, data));
    case FOLDER_LOG:
        return !is_own(s) || ((const struct chunk_name *)name)->end <= s->horizon->log_begin;
    case FOLDER_KEYS:
        return rows_find(&s->own_keys, ((const struct key_name *)name)->id) != NULL;
    default: /* The name of a part begins with that of its snapshot. */
        return !is_own(s) || ((const struct snapshot_name *)name)->index < s->horizon->name.index;
    }
}

static int sweep_folder(const struct sweep *s, enum folder folder, struct err *err)
{
    struct rows names;
    int rc = layout_list(s->layout, s->origin, folder, &names, err);
    struct archive_inventory *inv = s->inventory;
    if (is_own(s) && inv->second_writer == 0)
        inv->second_writer = writers_filter(&inv->writers, s->origin, folder, &names);
    for (uint32_t i = 0; rc == 0 && inv->second_writer == 0 && i < names.count; i++)
        if (is_garbage(s, folder, rows_at(&names, i)))
            rc = layout_delete(s->layout, s->origin, folder, rows_at(&names, i), err);
    rows_release(&names);
    return rc;
}

/* Manifests go first, so that none is left without what it names. An ancestor's keys go once they have been copied. */
static int sweep_origin(struct sweep *s, uint64_t origin, struct err *err)
{
    static const enum folder folders[] = {FOLDER_SNAPSHOTS, FOLDER_STATE, FOLDER_LOG, FOLDER_DATA};
    int rc = 0;
    s->origin = origin;
    for (size_t i = 0; rc == 0 && i < sizeof folders / sizeof folders[0]; i++)
        rc = sweep_folder(s, folders[i], err);
    if (rc != 0 || is_own(s))
        return rc;
    rc = sweep_folder(s, FOLDER_KEYS, err);
    rc = rc != 0 ? rc : sweep_folder(s, FOLDER_GUARD, err);
    rc = rc != 0 ? rc : sweep_folder(s, FOLDER_SCRUB, err);
    return rc != 0 ? rc : sweep_folder(s, FOLDER_MARKER, err);
}

static int sweep_all(const struct collector *c, struct archive_inventory *inv, const struct base *horizon,
                     bool with_ancestors, struct err *err)
{
    const struct layout *layout = vault_layout(inv->vault);
    struct sweep s = {layout,
                      inv,
                      horizon,
                      .catalog = ROWS_OF(struct catalog_row),
                      .series = ROWS_OF(struct series_begin),
                      .idle_term = c->idle_term};
    for (uint32_t i = 0; i < horizon->catalog.count; i++) {
        const struct archive_object *o = rows_at(&horizon->catalog, i);
        rows_add(&s.catalog, &(struct catalog_row){o->serial, o->term, o->series, o->origin});
        const struct series_begin *last = rows_last(&s.series);
        if (!last || last->series != o->series) /* The catalog has each series in the order of the log. */
            rows_add(&s.series, &(struct series_begin){o->series, o->from});
    }
    rows_sort(&s.catalog);
    rows_sort(&s.series);
    int rc = with_ancestors ? layout_list(layout, c->lineage.origins[0], FOLDER_KEYS, &s.own_keys, err) : 0;
    for (uint32_t i = 0; rc == 0 && i < (with_ancestors ? c->lineage.count : 1); i++)
        rc = sweep_origin(&s, c->lineage.origins[i], err);
    rows_release(&s.own_keys);
    rows_release(&s.series);
    rows_release(&s.catalog);
    return rc;
}

/* Returns false if no snapshot is old enough. One that a wrong clock has dated in the future holds up nothing. */
static bool find_horizon(const struct collector *c, const struct rows *snapshots,
                         struct snapshot_name *horizon)
{
    bool is_found = false;
    for (uint32_t i = 0; i < snapshots->count; i++) {
        const struct snapshot_name *name = rows_at(snapshots, i);
        if (name->made_ms > c->now_ms)
            continue;
        if (name->made_ms > c->window_begin_ms || name->index > c->window_begin_index ||
            name->index > c->standbys_have)
            break;
        *horizon = *name;
        is_found = true;
    }
    return is_found;
}

/* The horizon's files take the place of all older ones, so they are read in full first. */
static int check_horizon(struct archive_inventory *inv, const struct snapshot_name *name, struct err *err)
{
    int rc = archive_inventory_list_snapshots(inv, err);
    rc = rc != 0 ? rc : archive_inventory_list_chunks(inv, false, err);
    const struct rows *parts = &inv->items[ITEM_PART];
    uint32_t end = rows_lower_bound(parts, name->index, name->made_ms + 1);
    for (uint32_t i = rows_lower_bound(parts, name->index, name->made_ms); rc == 0 && i < end; i++)
        rc = archive_inventory_read(inv, ITEM_PART, rows_at(parts, i), err);
    return rc;
}

int collector_run(struct collector *c, struct archive_inventory *inv, struct err *err)
{
    struct vault *v = inv->vault;
    struct rows snapshots;
    struct snapshot_name name;
    int rc = layout_list(vault_layout(v), c->lineage.origins[0], FOLDER_SNAPSHOTS, &snapshots, err);
    bool is_due = rc == 0 && find_horizon(c, &snapshots, &name) &&
                  (name.index != c->horizon.index || c->adopts != c->has_cleared_ancestors);
    rows_release(&snapshots);
    if (!is_due)
        return rc;
    rc = check_horizon(inv, &name, err);
    if (rc != 0 || inv->second_writer != 0 || !restorable_has_snapshot(inv, &name))
        return rc;
    archive_inventory_forget_snapshots(inv, name.index);
    struct base horizon;
    rc = base_get(v, c->lineage.origins[0], &name, &horizon, err);
    rc = rc != 0 ? rc : sweep_all(c, inv, &horizon, c->adopts, err);
    base_release(&horizon);
    if (rc == 0 && inv->second_writer == 0 && c->idle_term == 0)
        rc = vault_delete_retired_keys(v, &name, err);
    if (rc == 0) {
        c->horizon = name;
        c->has_cleared_ancestors = c->adopts;
    }
    return rc;
}
