/*
 * inventory.h - the objects that the store should have, and which of them it does not return.
 *
 * A listing only makes an object suspect. It counts as lost when two reads of it have failed, each followed by a
 * good read of the marker, so a store that is away or answers nonsense loses nothing. One thread at a time; the
 * functions with an `err` block.
 */
#ifndef BROKER_ARCHIVE_UPKEEP_INVENTORY_H
#define BROKER_ARCHIVE_UPKEEP_INVENTORY_H

#include "dledger/archive/vault.h"

/* Manifests come before parts, because they name them. */
enum item_kind { ITEM_MANIFEST, ITEM_PART, ITEM_CHUNK, ITEM_DATA, ITEM_KINDS };
enum item_fault { FAULT_NONE, FAULT_MISSING, FAULT_DAMAGED };

struct item {
    struct sized_name name; /* first; the size of a part is that of its contents */
    uint64_t origin;
    uint64_t fault; /* enum item_fault */
    union {
        uint64_t catalog_row; /* of an object with messages */
        uint64_t log_begin;   /* of a manifest; UINT64_MAX until it has been read */
    };
};

/* What was asked of the store. */
struct store_cost {
    uint64_t requests, bytes;
};

struct archive_inventory {
    struct vault *vault;
    const char *group;
    uint64_t origin;
    struct archive_writers writers; /* of the origin. The owner sets them. */
    uint64_t second_writer;         /* A listing has had this writer's object, which is left out; or 0. */
    struct rows catalog;            /* of struct archive_object */
    struct rows items[ITEM_KINDS];  /* of struct item, sorted by name */
    /* The reading of each kind goes on behind these. Zero: it begins again. */
    struct item cursors[ITEM_KINDS];
    struct store_cost cost; /* The owner takes it out. */
};

void archive_inventory_init(struct archive_inventory *inv, struct vault *vault, const char *group,
                            uint64_t origin);
void archive_inventory_release(struct archive_inventory *inv);
enum folder archive_inventory_folder(enum item_kind kind);
struct object_name archive_inventory_name(const struct archive_inventory *inv, enum item_kind kind,
                                          const struct item *item);
/* Returns the index of the first row whose name is not before this one, or the count. The rows are sorted, and begin
 * with a struct sized_name. */
uint32_t archive_inventory_seek(const struct rows *rows, const struct sized_name *name);
/* Returns the row with this name, or NULL. */
void *archive_inventory_find(const struct rows *rows, const struct sized_name *name);
/* Forgets the snapshots before this entry, which the collector deletes. */
void archive_inventory_forget_snapshots(struct archive_inventory *inv, dl_index_t before);
/* Makes the items of inv->catalog, after that has been replaced. They keep their faults. */
void archive_inventory_index_catalog(struct archive_inventory *inv);

/* Reads all of an item as a consumer or a restore does, and sets its fault. An error is one of the whole store. */
int archive_inventory_read(struct archive_inventory *inv, enum item_kind kind, struct item *item,
                           struct err *err) MUSTCHECK;
/* These three list the store, and read what is suspect. Only a listing can name chunks, so one that it leaves out is
 * forgotten, unless the call `adds` to the last listing. */
int archive_inventory_list_snapshots(struct archive_inventory *inv, struct err *err) MUSTCHECK;
int archive_inventory_list_chunks(struct archive_inventory *inv, bool adds, struct err *err) MUSTCHECK;
int archive_inventory_list_data(struct archive_inventory *inv, struct err *err) MUSTCHECK;

#endif
