/* verify_archive.c - see verify_archive.h. */
#include "tools/mqadmin/backup/verify_archive.h"

#include <inttypes.h>

#include "common/base/escape.h"
#include "dledger/archive/origins.h"
#include "dledger/archive/verify.h"
#include "tools/mqadmin/cli/report.h"

struct checking {
    struct admin *a;
    struct object_store *store;
    struct err *err;
    uint64_t origin_count, fault_count;
};

static void report_origin(struct admin *a, const char *group, const struct origin_row *row,
                          const struct verification *v)
{
    report_text(a, group);
    report_fmt(a, "%016" PRIx64, origin_row_id(row));
    report_time(a, (int64_t)row->oldest_ms);
    report_time(a, (int64_t)row->newest_ms);
    const uint64_t counts[] = {v->last_index, v->snapshots, v->chunks,
                               v->objects,    v->messages,  v->fault_count};
    for (size_t i = 0; i < sizeof counts / sizeof counts[0]; i++)
        report_i64(a, (int64_t)counts[i]);
}

static int check_origin(struct checking *c, struct vault *vault, const char *group,
                        const struct origin_row *row)
{
    struct verification v;
    int rc = verify_origin(vault, group, row->origin, row->branch, &v, c->err);
    for (uint32_t i = 0; i < v.fault_count; i++)
        report_notice("verifyBackup: %s", v.faults[i].text);
    if (rc == ERR_DAMAGED) {
        report_notice("verifyBackup: %s", c->err->text);
        v.fault_count++;
        rc = 0;
    }
    if (rc == 0)
        report_origin(c->a, group, row, &v);
    c->origin_count++;
    c->fault_count += v.fault_count;
    verification_release(&v);
    return rc;
}

/* An origin that was adopted is being deleted. */
static int check_group(void *arg, const char *folder, uint64_t size)
{
    (void)size;
    struct checking *c = arg;
    char group[ARCHIVE_GROUP_MAX + 1];
    if (!layout_group_of(folder, group) || !admin_allows(c->a, 'g', group))
        return 0;
    struct vault *vault = vault_new(c->store, group, admin_value(c->a, 'k'));
    struct rows origins;
    int rc = origins_find(vault, &origins, c->err);
    uint64_t count_before = c->origin_count;
    for (uint32_t i = 0; rc == 0 && i < origins.count; i++) {
        const struct origin_row *row = rows_at(&origins, i);
        if (row->is_abandoned)
            report_notice("verifyBackup: origin %016" PRIx64
                          " of %s is not checked: it has no snapshot, and a newer backup exists",
                          row->origin, group);
        else if (!row->is_adopted)
            rc = check_origin(c, vault, group, row);
    }
    if (rc == 0 && c->origin_count > count_before + 1)
        escape_fprintf(
            stderr, "mqadmin: verifyBackup: %s has %" PRIu64 " histories, so a restore may need --origin\n",
            group, c->origin_count - count_before);
    rows_release(&origins);
    vault_free(vault);
    return rc;
}

static int open_store(const struct admin *a, struct object_store **out, struct err *err)
{
    const char *style = admin_value(a, 'A');
    struct object_store_options options = {.url = admin_value(a, 'i'),
                                           .endpoint = admin_value(a, 'e'),
                                           .region = admin_value(a, 'r'),
                                           .ca_file = admin_value(a, 'C'),
                                           .credentials_file = admin_value(a, 'f'),
                                           .credentials_command = admin_value(a, 'x')};
    if (style && strcmp(style, "path") != 0 && strcmp(style, "virtual-host") != 0)
        return err_set(err, ERR_INVALID, "--archiveAddressing is path or virtual-host");
    if (style)
        options.addressing = strcmp(style, "path") == 0 ? ADDRESSING_PATH : ADDRESSING_VIRTUAL_HOST;
    return object_store_open(&options, out, err);
}

int verify_archive(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"#Group", "group", -16},
                                            {"#Origin", "origin", -16},
                                            {"#From", "restorableFrom", -23},
                                            {"#Until", "restorableUntil", -23},
                                            {"#LastEntry", "lastIndex", 10},
                                            {"#Snapshots", "snapshots", 10},
                                            {"#Chunks", "chunks", 7},
                                            {"#Objects", "objects", 8},
                                            {NULL, "messages", 0},
                                            {"#Damaged", "damaged", 8},
                                            {0}};
    struct checking c = {.a = a, .err = err};
    int rc = open_store(a, &c.store, err);
    if (rc != 0)
        return rc;
    report_table(a, "origins", columns);
    rc = object_store_list(c.store, "", check_group, &c, err);
    object_store_close(c.store);
    if (rc != 0)
        return rc;
    if (c.origin_count == 0)
        return err_set(err, ERR_DAMAGED, "%s has no backup%s%s", admin_value(a, 'i'),
                       admin_has(a, 'g') ? " of group " : "", admin_has(a, 'g') ? admin_value(a, 'g') : "");
    if (c.fault_count > 0)
        return err_set(err, ERR_DAMAGED, "missing or damaged objects: %" PRIu64, c.fault_count);
    report_note(a, "The archive is complete, and every object has its checksums.\n");
    return 0;
}
