/* base.c - see base.h. */
#include "dledger/archive/base.h"

#include <fcntl.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/crc.h"

#define PART_BYTES         (8u << 20)
#define MANIFEST_MAX_BYTES (512u << 20)

/* A manifest is a row of these, the lineage and the catalog in the form of rows.h, and then the snapshot's own. */
struct manifest_head {
    uint64_t has_adopted, catalog_index, log_begin;
    struct archive_fence fence;
};

void base_release(struct base *b)
{
    snapshot_release(&b->snapshot);
    rows_release(&b->catalog);
}

static struct object_name part_name(struct vault *v, const struct base *b, uint32_t file, uint64_t at)
{
    return layout_name(vault_layout(v), b->lineage.origins[0], FOLDER_STATE,
                       &(struct part_name){b->name, file, at / PART_BYTES});
}

/* ---- writing ---- */

int base_put_files(struct vault *v, const struct base *b, const char *dir, struct err *err)
{
    struct buf *part = buf_new(PART_BYTES);
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < b->snapshot.count; i++) {
        const struct snapshot_file *file = &b->snapshot.files[i];
        char path[FILES_PATH_MAX];
        uint32_t crc = 0;
        path_join(path, dir, file->path);
        for (uint64_t at = 0; rc == 0 && at < file->size; at += part->len) {
            part->len = (uint32_t)MIN(PART_BYTES, file->size - at);
            rc = file_read_at(path, at, part->data, part->len, err);
            crc = crc32c(crc, part->data, part->len);
            rc = rc != 0
                     ? rc
                     : vault_put_block(v, part_name(v, b, i, at).text, (struct str[]){buf_str(part)}, 1, err);
        }
        rc = rc != 0 ? rc : snapshot_compare_file(file, path, file->size, crc, err);
    }
    buf_unref(part);
    return rc;
}

int base_put_manifest(struct vault *v, const struct base *b, const char *dir, struct err *err)
{
    struct buf *text;
    int rc = snapshot_read(dir, SNAPSHOT_MANIFEST, &text, err);
    if (rc != 0)
        return rc;
    struct rows head = ROWS_OF(struct manifest_head), origins = ROWS_OF(uint64_t);
    rows_add(&head, &(struct manifest_head){b->has_adopted, b->catalog_index, b->log_begin, b->fence});
    for (uint32_t i = 0; i < b->lineage.count; i++)
        rows_add(&origins, &b->lineage.origins[i]);
    struct bld tables = bld_of(MANIFEST_MAX_BYTES);
    rows_encode(&head, 0, head.count, &tables);
    rows_encode(&origins, 0, origins.count, &tables);
    rows_encode(&b->catalog, 0, b->catalog.count, &tables);
    ENSURE(!tables.full);
    struct object_name name = layout_name(vault_layout(v), b->lineage.origins[0], FOLDER_SNAPSHOTS, &b->name);
    rc = vault_put_block(v, name.text, (struct str[]){buf_str(tables.b), buf_str(text)}, 2, err);
    bld_drop(&tables);
    rows_release(&origins);
    rows_release(&head);
    buf_unref(text);
    return rc;
}

/* ---- reading ---- */

int base_decode(struct str contents, struct base *out, struct err *err)
{
    struct rd in = rd_of(contents.p, contents.len);
    struct rows heads = ROWS_OF(struct manifest_head), origins = ROWS_OF(uint64_t);
    *out = (struct base){.catalog = ROWS_OF(struct archive_object)};
    bool is_good = rows_decode(&in, &heads) == 0 && heads.count == 1 && rows_decode(&in, &origins) == 0 &&
                   origins.count >= 1 && origins.count <= 1 + ARCHIVE_ANCESTORS_MAX &&
                   rows_decode(&in, &out->catalog) == 0;
    if (is_good) {
        const struct manifest_head *head = rows_at(&heads, 0);
        out->has_adopted = head->has_adopted;
        out->catalog_index = head->catalog_index;
        out->log_begin = head->log_begin;
        out->fence = head->fence;
        out->lineage.count = origins.count;
        memcpy(out->lineage.origins, origins.values, origins.count * sizeof(uint64_t));
    }
    rows_release(&heads);
    rows_release(&origins);
    return is_good ? snapshot_parse(rd_str(&in, rd_left(&in)), &out->snapshot, err)
                   : err_set(err, ERR_DAMAGED, "is malformed");
}

int base_get(struct vault *v, uint64_t origin, const struct snapshot_name *name, struct base *out,
             struct err *err)
{
    struct object_name path = layout_name(vault_layout(v), origin, FOLDER_SNAPSHOTS, name);
    struct buf *bytes;
    struct str contents;
    *out = (struct base){0};
    int rc = vault_read_block(v, path.text, (struct extent){0}, &bytes, &contents, err);
    if (rc != 0)
        return rc;
    rc = base_decode(contents, out, err);
    buf_unref(bytes);
    out->name = *name;
    return rc != 0 ? err_set(err, rc, "%s: %s", path.text, err->text) : 0;
}

int base_open_log(const struct base *b, struct shipped_log *log, struct err *err)
{
    struct record_head head = {0};
    int rc = shipped_log_open(log, b->log_begin, err);
    if (rc != 0)
        return rc;
    rc = shipped_log_head(log, b->name.index, &head, err);
    if (rc != 0 || head.crc == b->snapshot.place.crc)
        return rc == ERR_DAMAGED ? 0 : rc;
    return err_set(
        err, ERR_DAMAGED, "%s: is of another history than the log",
        layout_name(vault_layout(log->vault), b->lineage.origins[0], FOLDER_SNAPSHOTS, &b->name).text);
}

struct rows base_parts(const struct base *b)
{
    struct rows parts = ROWS_OF(struct sized_name);
    for (uint32_t i = 0; i < b->snapshot.count; i++)
        for (uint64_t at = 0, size = b->snapshot.files[i].size; at < size; at += PART_BYTES)
            rows_add(&parts, &(struct sized_name){
                                 {b->name.index, b->name.made_ms, b->name.writer, i, at / PART_BYTES},
                                 MIN(PART_BYTES, size - at)});
    return parts;
}

/* `fd` is negative if the file is only compared. */
static int get_file(struct vault *v, const struct base *b, uint32_t number, int fd, struct err *err)
{
    const struct snapshot_file *file = &b->snapshot.files[number];
    uint64_t size = 0;
    uint32_t crc = 0;
    int rc = 0;
    for (uint64_t at = 0; rc == 0 && at < file->size; at += PART_BYTES) {
        struct buf *bytes;
        struct str part;
        rc = vault_read_block(v, part_name(v, b, number, at).text, (struct extent){0}, &bytes, &part, err);
        if (rc != 0)
            return rc;
        size += part.len;
        crc = crc32c(crc, part.p, part.len);
        rc = fd < 0 ? 0 : file_write(fd, file->path, part.p, part.len, err);
        buf_unref(bytes);
    }
    return rc != 0 ? rc : snapshot_compare_file(file, part_name(v, b, number, 0).text, size, crc, err);
}

static int save_file(struct vault *v, const struct base *b, uint32_t number, const char *dir, struct err *err)
{
    char path[FILES_PATH_MAX];
    path_join(path, dir, b->snapshot.files[number].path);
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0)
        return file_failed(path, "cannot be made", err);
    int rc = get_file(v, b, number, fd, err);
    if (rc == 0 && fsync(fd) != 0)
        rc = file_failed(path, "cannot be synced", err);
    close(fd);
    return rc;
}

int base_get_files(struct vault *v, const struct base *b, const char *dir, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < b->snapshot.count; i++)
        rc = dir ? save_file(v, b, i, dir, err) : get_file(v, b, i, -1, err);
    return rc;
}
