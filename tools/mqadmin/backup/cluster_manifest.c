/* cluster_manifest.c - writes the list of a cluster's backup, and checks the directory against it. */
#include "tools/mqadmin/backup/cluster_manifest.h"

#include "common/base/crc.h"
#include "common/files/whole_file.h"
#include "common/json/json_put.h"
#include "common/runtime/progress.h"
#include "dledger/snapshot/reader.h"
#include "tools/mqadmin/cli/report.h"

#define MANIFEST_FILE      "cluster.json"
#define MANIFEST_VERSION   1
#define MANIFEST_NODES_MAX 100000u

int cluster_manifest_save(const char *dir, const struct route *groups, const uint32_t *snapshot_ids,
                          int64_t table_crc, struct err *err)
{
    struct bld text = bld_of(ADMIN_BODY_MAX);
    struct jw w = jw_of(&text);
    jw_object(&w);
    jw_put_i64(&w, "version", MANIFEST_VERSION);
    jw_put_i64(&w, "table", table_crc);
    jw_put_object(&w, "groups");
    for (uint32_t i = 0; i < groups->broker_count; i++)
        jw_put_i64(&w, groups->brokers[i].name, snapshot_ids[i]);
    jw_end_object(&w);
    jw_end_object(&w);
    ENSURE(!text.full);
    char path[FILES_PATH_MAX];
    struct err why;
    path_join(path, dir, MANIFEST_FILE);
    int rc = whole_file_replace(path, text.b, 0600, &why);
    bld_drop(&text);
    return rc != 0 ? err_set(err, rc, "%s: %s", path, why.text) : 0;
}

bool cluster_manifest_exists(const char *dir)
{
    if (strlen(dir) >= FILES_PATH_MAX / 2 || strcmp(dir, "-") == 0)
        return false;
    char path[FILES_PATH_MAX];
    path_join(path, dir, MANIFEST_FILE);
    return file_exists(path);
}

static int read_file(const char *dir, const char *name, struct buf **bytes, struct err *err)
{
    char path[FILES_PATH_MAX];
    struct err why;
    path_join(path, dir, name);
    int rc = whole_file_read(path, ADMIN_BODY_MAX, bytes, &why);
    return rc != 0 ? err_set(err, rc == ERR_IO ? rc : ERR_DAMAGED, "%s: %s", path, why.text) : 0;
}

static int verify_table(const char *dir, int64_t crc, struct err *err)
{
    struct buf *table = NULL;
    int rc = read_file(dir, CLUSTER_TABLE_FILE, &table, err);
    if (rc == 0 && crc32c(0, table->data, table->len) != crc)
        rc = err_set(err, ERR_DAMAGED, "%s/" CLUSTER_TABLE_FILE " has a wrong checksum", dir);
    buf_unref(table);
    return rc;
}

static int verify_group(const char *dir, const struct json *group, uint64_t *bytes, struct err *err)
{
    char name[ROUTE_NAME_MAX], path[FILES_PATH_MAX];
    int64_t id;
    if (!str_copy(group->key, name, sizeof name) || !name[0] || name[0] == '.' || strchr(name, '/') ||
        !str_to_i64(json_str(group), &id))
        return err_set(err, ERR_DAMAGED, "%s/" MANIFEST_FILE " lists an invalid group", dir);
    path_join(path, dir, name);
    if (!file_exists(path))
        return err_set(err, ERR_DAMAGED, "%s lacks broker group %s", dir, name);
    struct snapshot_reader *r = NULL;
    struct progress progress = progress_of("verifying");
    int rc = snapshot_reader_open(path, &r, err);
    if (rc == 0 && snapshot_reader_manifest(r)->id != id)
        rc = err_set(err, ERR_DAMAGED, "%s belongs to another backup or group", path);
    rc = rc != 0 ? rc : snapshot_reader_verify(r, progress_show, &progress, err);
    progress_end(&progress);
    if (rc == 0)
        *bytes += snapshot_bytes(snapshot_reader_manifest(r));
    snapshot_reader_close(r);
    return rc;
}

static int verify_parts(struct admin *a, const char *dir, const struct json *manifest, struct err *err)
{
    int64_t version = json_get_i64(manifest, "version", 0), table_crc = json_get_i64(manifest, "table", 0);
    const struct json *groups = json_get(manifest, "groups");
    if (version > MANIFEST_VERSION)
        return err_set(err, ERR_VERSION, "%s/" MANIFEST_FILE " needs a newer mqadmin", dir);
    if (version != MANIFEST_VERSION || !groups || groups->type != JSON_OBJECT || !groups->first)
        return err_set(err, ERR_DAMAGED, "%s/" MANIFEST_FILE " lacks its version or its groups", dir);
    uint64_t bytes = 0;
    int rc = table_crc == -1 ? 0 : verify_table(dir, table_crc, err);
    for (const struct json *group = groups->first; group && rc == 0; group = group->next)
        rc = verify_group(dir, group, &bytes, err);
    if (rc != 0)
        return rc;
    report_labelled(a, "Backup: ", "path", dir);
    report_counted(a, "Groups: ", "groups", json_count(groups));
    report_counted(a, "Bytes:  ", "bytes", bytes);
    report_note(a, "The backup is complete, and every file has its checksum.\n");
    return 0;
}

int cluster_manifest_verify(struct admin *a, const char *dir, struct err *err)
{
    struct buf *text = NULL;
    struct json_doc *doc = NULL;
    struct err why;
    int rc = read_file(dir, MANIFEST_FILE, &text, err);
    if (rc == 0 && json_parse(buf_str(text), MANIFEST_NODES_MAX, &doc, &why) != 0)
        rc = err_set(err, ERR_DAMAGED, "%s/" MANIFEST_FILE ": %s", dir, why.text);
    rc = rc != 0 ? rc : verify_parts(a, dir, json_root(doc), err);
    json_free(doc);
    buf_unref(text);
    return rc;
}
