/*
 * checkpoint_lmdb.c - the checkpoint in production: one directory with an LMDB environment and index files.
 *
 *   lock              flock()ed by the process that has the directory; LMDB alone would let a second one in
 *   data.mdb lock.mdb LMDB; one unnamed table
 *   index/            full index blocks, see block_file.h
 *
 * Keys of the state begin with a letter (record.h). Two more belong to this file:
 *   "\0identity"  format u32, replica u32, group name
 *   "\0place"     in the log: index u64, term u64, end position u64, checksum u32
 * Numbers are little-endian, and the CRC32C follows, as in all records. A write is one transaction with full sync.
 * The index blocks that it names are on disk before.
 */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <lmdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/state/base/levels.h"
#include "broker/state/base/record.h"
#include "broker/state/checkpoint/block_file.h"
#include "broker/state/checkpoint/checkpoint.h"
#include "broker/state/checkpoint/file_map.h"
#include "broker/state/checkpoint/lmdb_check.h"
#include "broker/state/checkpoint/lmdb_crash.h"
#include "broker/state/checkpoint/lmdb_snapshot.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/files/folders.h"
#include "common/files/lmdb_lock_file.h"

#define CHECKPOINT_FORMAT 3u
#define FIRST_FORMAT      1u /* Of the first release. No release wrote format 2. */
#define GROUP_BYTES_MAX   255u
#define PLACE_BYTES       28u
#define SCRUB_TRIES       3

static const char key_identity[] = "\0identity";
static const char key_place[] = "\0place";
#define OWN_KEY(k) ((struct str){(k), sizeof(k) - 1})

struct lmdb {
    char *dir;
    int lock_fd;
    MDB_env *env;
    MDB_dbi dbi;
    struct file_map map;
    struct block_files blocks;
    atomic_bool damaged; /* a write might crash liblmdb, or spread the damage */
};

static int code_of(int mdb_rc)
{
    switch (mdb_rc) {
    case 0:
        return 0;
    case MDB_NOTFOUND:
        return ERR_NOT_FOUND;
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
    case MDB_INVALID:
    case MDB_PANIC:
        return ERR_DAMAGED;
    case MDB_VERSION_MISMATCH:
        return ERR_VERSION;
    case MDB_MAP_FULL:
    case ENOSPC:
    case EDQUOT:
        return ERR_NO_SPACE;
    default:
        return ERR_IO;
    }
}

static int failed(struct lmdb *l, const char *what, int mdb_rc)
{
    LOG_ERROR("checkpoint failed", "dir=%s call=%s error=\"%s\"", l->dir, what, mdb_strerror(mdb_rc));
    if (code_of(mdb_rc) == ERR_DAMAGED)
        atomic_store(&l->damaged, true);
    return code_of(mdb_rc);
}

static MDB_val val_of(struct str s)
{
    return (MDB_val){s.len, (void *)s.p};
}

static struct str str_of_val(MDB_val v)
{
    return (struct str){v.mv_data, v.mv_size};
}

/* ---- writing ---- */

static int put_own(struct lmdb *l, MDB_txn *txn, struct str key, uint8_t *fields, size_t len)
{
    put_le32(fields + len, record_crc(key.p, key.len, fields, len));
    MDB_val k = val_of(key), v = {len + RECORD_CRC_BYTES, fields};
    return mdb_put(txn, l->dbi, &k, &v, 0);
}

static int put_all(struct lmdb *l, MDB_txn *txn, const struct checkpoint_batch *batch)
{
    for (uint32_t i = 0; i < batch->put_count; i++) {
        MDB_val k = val_of(batch->puts[i].key), v = val_of(batch->puts[i].value);
        int rc = v.mv_data ? mdb_put(txn, l->dbi, &k, &v, 0) : mdb_del(txn, l->dbi, &k, NULL);
        if (rc && !(rc == MDB_NOTFOUND && !v.mv_data)) /* made and deleted since the last write */
            return rc;
    }
    uint8_t fields[PLACE_BYTES + RECORD_CRC_BYTES];
    put_le64(fields, batch->place.index);
    put_le64(fields + 8, batch->place.term);
    put_le64(fields + 16, batch->place.end);
    put_le32(fields + 24, batch->place.crc);
    return put_own(l, txn, OWN_KEY(key_place), fields, PLACE_BYTES);
}

/* When the disk has room for only some of its pages, the write is short, and liblmdb calls that EIO. A disk that really
 * fails has set errno, too. */
static int txn_commit(MDB_txn *txn)
{
    errno = 0;
    int rc = mdb_txn_commit(txn);
    return rc == EIO && errno == 0 ? ENOSPC : rc;
}

static int commit(struct lmdb *l, const struct checkpoint_batch *batch)
{
    MDB_txn *txn;
    int rc = mdb_txn_begin(l->env, NULL, 0, &txn);
    if (rc)
        return rc;
    rc = put_all(l, txn, batch);
    if (rc) {
        mdb_txn_abort(txn);
        return rc;
    }
    return txn_commit(txn);
}

static int lmdb_write(void *impl, const struct checkpoint_batch *batch)
{
    struct lmdb *l = impl;
    int rc = atomic_load(&l->damaged) ? ERR_DAMAGED
                                      : block_files_write(&l->blocks, batch->blocks, batch->block_count);
    if (rc)
        return rc;
    lmdb_crash_watch(l->dir);
    int mdb_rc = commit(l, batch);
    lmdb_crash_unwatch();
    file_map_release_pages(l->map);
    if (mdb_rc == 0)
        block_files_forget(&l->blocks, batch->first_slot);
    return mdb_rc ? failed(l, "commit", mdb_rc) : 0;
}

/* Delete at most *left pairs whose key begins with the prefix. MDB_NOTFOUND: there are no more of them. */
static int remove_some(MDB_cursor *cursor, struct str prefix, uint32_t *left)
{
    MDB_val k = val_of(prefix), v;
    int rc = mdb_cursor_get(cursor, &k, &v, MDB_SET_RANGE);
    for (; rc == 0; rc = mdb_cursor_get(cursor, &k, &v, MDB_NEXT)) {
        if (k.mv_size < prefix.len || memcmp(k.mv_data, prefix.p, prefix.len) != 0)
            return MDB_NOTFOUND;
        if (*left == 0)
            return 0;
        rc = mdb_cursor_del(cursor, 0);
        if (rc)
            return rc;
        --*left;
    }
    return rc;
}

static int remove_in(struct lmdb *l, MDB_txn *txn, const struct str *prefixes, uint32_t count, uint32_t max,
                     uint32_t *gone)
{
    MDB_cursor *cursor;
    int rc = mdb_cursor_open(txn, l->dbi, &cursor);
    if (rc)
        return rc;
    for (*gone = 0; *gone < count; ++*gone) {
        rc = remove_some(cursor, prefixes[*gone], &max);
        if (rc != MDB_NOTFOUND)
            break;
        rc = 0;
    }
    mdb_cursor_close(cursor);
    return rc;
}

static int lmdb_remove(void *impl, const struct str *prefixes, uint32_t count, uint32_t max, uint32_t *gone)
{
    struct lmdb *l = impl;
    if (atomic_load(&l->damaged))
        return ERR_DAMAGED;
    MDB_txn *txn;
    lmdb_crash_watch(l->dir);
    int rc = mdb_txn_begin(l->env, NULL, 0, &txn);
    if (rc == 0) {
        rc = remove_in(l, txn, prefixes, count, max, gone);
        if (rc == 0)
            rc = txn_commit(txn);
        else
            mdb_txn_abort(txn);
    }
    lmdb_crash_unwatch();
    return rc ? failed(l, "remove", rc) : 0;
}

/* ---- reading ---- */

static int read_begin(struct lmdb *l, MDB_txn **txn)
{
    lmdb_crash_watch(l->dir);
    int rc = mdb_txn_begin(l->env, NULL, MDB_RDONLY, txn);
    lmdb_crash_unwatch();
    return rc ? failed(l, "begin", rc) : 0;
}

static int get_value(struct lmdb *l, struct str key, struct bld *value)
{
    MDB_txn *txn;
    int rc = read_begin(l, &txn);
    if (rc)
        return rc;
    MDB_val k = val_of(key), v;
    int mdb_rc = mdb_get(txn, l->dbi, &k, &v);
    if (mdb_rc == 0) {
        bld_bytes(value, v.mv_data, v.mv_size);
        rc = value->full ? ERR_TOO_LARGE : 0;
    } else {
        rc = mdb_rc == MDB_NOTFOUND ? ERR_NOT_FOUND : failed(l, "get", mdb_rc);
    }
    mdb_txn_abort(txn);
    return rc;
}

/* Fields of one of our own records into `fields` (size bytes). ERR_NOT_FOUND, ERR_DAMAGED. */
static int get_own(struct lmdb *l, struct str key, uint8_t *fields, size_t size, size_t *len)
{
    struct bld b = bld_of(size + RECORD_CRC_BYTES);
    int rc = get_value(l, key, &b);
    struct rd r = rd_of(NULL, 0);
    if (rc == ERR_TOO_LARGE)
        rc = ERR_DAMAGED;
    if (rc == 0)
        rc = b.b ? record_open(key, (struct str){(const char *)b.b->data, b.b->len}, &r) : ERR_DAMAGED;
    if (rc == 0) {
        *len = rd_left(&r);
        memcpy(fields, r.p, *len);
    }
    bld_drop(&b);
    return rc;
}

static int lmdb_place(void *impl, struct dl_place *place)
{
    uint8_t fields[PLACE_BYTES];
    size_t len;
    *place = (struct dl_place){0};
    int rc = get_own(impl, OWN_KEY(key_place), fields, sizeof fields, &len);
    if (rc == ERR_NOT_FOUND)
        return 0;
    if (rc == 0 && len != sizeof fields)
        rc = ERR_DAMAGED;
    if (rc == 0)
        *place = (struct dl_place){get_le64(fields), get_le64(fields + 8), get_le64(fields + 16),
                                   get_le32(fields + 24)};
    return rc;
}

static int lmdb_scan(void *impl, struct str prefix, int (*fn)(void *arg, struct str key, struct str value),
                     void *arg)
{
    struct lmdb *l = impl;
    MDB_txn *txn;
    MDB_cursor *cursor;
    int rc = read_begin(l, &txn);
    if (rc)
        return rc;
    int mdb_rc = mdb_cursor_open(txn, l->dbi, &cursor);
    if (mdb_rc) {
        mdb_txn_abort(txn);
        return failed(l, "cursor", mdb_rc);
    }
    MDB_val k = val_of(prefix), v;
    mdb_rc = mdb_cursor_get(cursor, &k, &v, MDB_SET_RANGE);
    while (mdb_rc == 0 && rc == 0) {
        if (k.mv_size < prefix.len || memcmp(k.mv_data, prefix.p, prefix.len) != 0)
            break;
        rc = fn(arg, str_of_val(k), str_of_val(v));
        mdb_rc = mdb_cursor_get(cursor, &k, &v, MDB_NEXT);
    }
    mdb_cursor_close(cursor);
    mdb_txn_abort(txn);
    if (rc)
        return rc;
    return mdb_rc && mdb_rc != MDB_NOTFOUND ? failed(l, "scan", mdb_rc) : 0;
}

static int lmdb_read_block(void *impl, uint32_t slot, uint8_t *data)
{
    struct lmdb *l = impl;
    return block_files_read(&l->blocks, slot, data);
}

static uint32_t lmdb_next_slot(void *impl)
{
    const struct lmdb *l = impl;
    return l->blocks.next_slot;
}

static int lmdb_scrub_block(void *impl, uint32_t slot, bool mend, uint8_t *data)
{
    struct lmdb *l = impl;
    return block_files_scrub(&l->blocks, slot, mend, data);
}

/* The read transaction keeps writers from reusing pages, but not from rewriting the two meta pages. A check may see one
 * of those half written, so only an error that shows in every try counts as damage. */
static int lmdb_scrub(void *impl, struct checkpoint_scrub *scrub, struct err *err)
{
    struct lmdb *l = impl;
    if (atomic_load(&l->damaged))
        return err_set(err, ERR_DAMAGED, "%s/data.mdb: is damaged", l->dir);
    for (int i = 0; i < SCRUB_TRIES; i++) {
        MDB_txn *txn;
        int began = read_begin(l, &txn), rc = lmdb_check(l->dir, scrub, err);
        if (began == 0)
            mdb_txn_abort(txn);
        if (rc != ERR_DAMAGED && rc != ERR_MALFORMED)
            return rc;
    }
    atomic_store(&l->damaged, true);
    return ERR_DAMAGED;
}

/* ---- opening ---- */

static void lmdb_close(void *impl)
{
    struct lmdb *l = impl;
    if (l->env)
        mdb_env_close(l->env);
    block_files_close(&l->blocks);
    if (l->lock_fd >= 0)
        close(l->lock_fd);
    free(l->dir);
    free(l);
}

static int lock_take(struct lmdb *l, struct err *err)
{
    char path[4096];
    snprintf(path, sizeof path, "%s/lock", l->dir);
    l->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
    if (l->lock_fd < 0)
        return err_set(err, ERR_IO, "%s: cannot be opened: %s", path, strerror(errno));
    if (flock(l->lock_fd, LOCK_EX | LOCK_NB) == 0)
        return 0;
    if (errno == EWOULDBLOCK)
        return err_set(err, ERR_LOCKED, "%s: another process has this directory", l->dir);
    return err_set(err, ERR_IO, "%s: cannot be locked: %s", path, strerror(errno));
}

/* How many pages from `first` on hold nothing, by LMDB's list of free pages: numbers behind their count. */
static size_t free_pages(const struct lmdb *l, size_t first)
{
    MDB_txn *txn;
    MDB_cursor *cursor;
    MDB_val k, v;
    size_t found = 0;
    if (mdb_txn_begin(l->env, NULL, MDB_RDONLY, &txn) != 0)
        return 0;
    if (mdb_cursor_open(txn, 0, &cursor) == 0) { /* 0 is that list */
        while (mdb_cursor_get(cursor, &k, &v, MDB_NEXT) == 0) {
            for (size_t at = sizeof(size_t); at + sizeof(size_t) <= v.mv_size; at += sizeof(size_t)) {
                size_t page;
                memcpy(&page, (const char *)v.mv_data + at, sizeof page);
                found += page >= first;
            }
        }
        mdb_cursor_close(cursor);
    }
    mdb_txn_abort(txn);
    return found;
}

/* A file that was cut short would end the process with SIGBUS when its map is read. But one that is whole may be
 * short, too: LMDB does not write pages that one transaction takes and gives back. So all that is missing must be free.
 * The list of free pages may be missing itself: only a file of full length can be asked. */
static bool file_has_pages(const struct lmdb *l, size_t pages)
{
    MDB_stat stat;
    struct stat file;
    mdb_filehandle_t fd;
    if (mdb_env_stat(l->env, &stat) != 0 || mdb_env_get_fd(l->env, &fd) != 0 || fstat(fd, &file) != 0)
        return false;
    size_t there = (size_t)file.st_size / stat.ms_psize;
    if (there >= pages)
        return true;
    if (ftruncate(fd, (off_t)(pages * stat.ms_psize)) != 0)
        return false;
    if (free_pages(l, there) == pages - there)
        return true;
    if (ftruncate(fd, file.st_size) != 0)
        LOG_WARN("checkpoint was cut short and cannot be left so", "dir=%s", l->dir);
    return false;
}

static int env_open(struct lmdb *l, struct err *err)
{
    MDB_txn *txn;
    lmdb_lock_file_prepare(l->dir, 0644, true);
    int rc = mdb_env_create(&l->env);
    if (rc == 0)
        rc = mdb_env_set_mapsize(l->env, CHECKPOINT_BYTES_MAX);
    /* NOTLS: reads may come from any thread. NORDAHEAD: the pages around the one that is read are of other queues. */
    if (rc == 0)
        rc = mdb_env_open(l->env, l->dir, MDB_NOTLS | MDB_NORDAHEAD, 0644);
    if (rc)
        return err_set(err, code_of(rc), "%s: LMDB cannot open it: %s%s", l->dir, mdb_strerror(rc),
                       rc == ENOMEM ? " (it reserves 64 GiB of addresses, not of memory: see ulimit -v)"
                                    : "");
    MDB_envinfo info;
    /* A killed process may have left pages that only the kernel's cache has. We are about to rely on them. */
    rc = mdb_env_sync(l->env, 1);
    if (rc == 0)
        rc = mdb_env_info(l->env, &info);
    if (rc == 0 && !file_has_pages(l, info.me_last_pgno + 1))
        return err_set(err, ERR_DAMAGED, "%s/data.mdb: shorter than its %zu pages", l->dir,
                       info.me_last_pgno + 1);
    if (rc == 0)
        rc = mdb_txn_begin(l->env, NULL, 0, &txn);
    if (rc == 0) {
        rc = mdb_dbi_open(txn, NULL, 0, &l->dbi);
        if (rc == 0)
            rc = txn_commit(txn);
        else
            mdb_txn_abort(txn);
    }
    return rc ? err_set(err, code_of(rc), "%s: LMDB: %s", l->dir, mdb_strerror(rc)) : 0;
}

static int identity_write(struct lmdb *l, struct str group, dl_peer_t self, struct err *err)
{
    uint8_t fields[8 + GROUP_BYTES_MAX + RECORD_CRC_BYTES];
    put_le32(fields, CHECKPOINT_FORMAT);
    put_le32(fields + 4, self);
    memcpy(fields + 8, group.p, group.len);
    MDB_txn *txn;
    int rc = mdb_txn_begin(l->env, NULL, 0, &txn);
    if (rc == 0) {
        rc = put_own(l, txn, OWN_KEY(key_identity), fields, 8 + group.len);
        if (rc == 0)
            rc = txn_commit(txn);
        else
            mdb_txn_abort(txn);
    }
    return rc ? err_set(err, code_of(rc), "%s: writing the identity: %s", l->dir, mdb_strerror(rc)) : 0;
}

static int identity_check(struct lmdb *l, struct str group, dl_peer_t self, struct err *err)
{
    uint8_t fields[8 + GROUP_BYTES_MAX];
    size_t len;
    int rc = get_own(l, OWN_KEY(key_identity), fields, sizeof fields, &len);
    if (rc == ERR_NOT_FOUND)
        return identity_write(l, group, self, err);
    if (rc == 0 && len < 8)
        rc = ERR_DAMAGED;
    if (rc)
        return err_set(err, rc, "%s: identity record: %s", l->dir, err_text(rc));
    uint32_t format = get_le32(fields);
    uint32_t replica = get_le32(fields + 4);
    struct str name = {(const char *)fields + 8, len - 8};
    if (format == FIRST_FORMAT)
        return err_set(err, ERR_UNSUPPORTED, "%s: format %u, which a broker migrates when it starts", l->dir,
                       format);
    if (format != CHECKPOINT_FORMAT)
        return err_set(err, ERR_VERSION, "%s: format %u, this program knows %u only; %s", l->dir, format,
                       CHECKPOINT_FORMAT, format < CHECKPOINT_FORMAT ? "no release wrote it" : LEVEL_WAY_OUT);
    if (replica == DL_NOBODY && str_eq(name, group)) /* a copy, see lmdb_copy */
        return identity_write(l, group, self, err);
    if (!str_eq(name, group) || replica != self)
        return err_set(err, ERR_FOREIGN, "%s: belongs to replica n%u of group %.*s, not to n%u of %.*s",
                       l->dir, replica - 1, (int)name.len, name.p, self - 1, (int)group.len, group.p);
    return 0;
}

/* Make the copy nobody's, and see how far it goes. */
static int finish_copy(const struct lmdb *from, struct lmdb *copy, struct dl_place *place, struct err *err)
{
    uint8_t fields[8 + GROUP_BYTES_MAX];
    size_t len;
    int rc = lmdb_check(copy->dir, NULL, err); /* damage must not travel to another replica */
    rc = rc != 0 ? rc : env_open(copy, err);
    if (rc)
        return rc;
    rc = get_own(copy, OWN_KEY(key_identity), fields, sizeof fields, &len);
    if (rc == 0 && len >= 8)
        rc = identity_write(copy, (struct str){(const char *)fields + 8, len - 8}, DL_NOBODY, err);
    if (rc == 0)
        rc = lmdb_place(copy, place);
    return rc ? err_set(err, rc, "%s: copy of %s: %s", copy->dir, from->dir, err_text(rc)) : 0;
}

static int lmdb_copy(void *impl, const char *dir, void (*on_fixed)(void *arg), void *arg,
                     struct dl_place *place, struct err *err)
{
    const struct lmdb *l = impl;
    char path[4096], lock[4096];
    snprintf(path, sizeof path, "%s", dir);
    snprintf(lock, sizeof lock, "%s/lock.mdb", dir);
    lmdb_crash_watch(l->dir);
    int mdb_rc = lmdb_snapshot_write(l->env, dir, on_fixed, arg);
    lmdb_crash_unwatch();
    if (mdb_rc)
        return err_set(err, code_of(mdb_rc), "%s: copy of %s: %s", dir, l->dir, mdb_strerror(mdb_rc));
    struct lmdb copy = {.dir = path, .lock_fd = -1};
    int rc = finish_copy(l, &copy, place, err);
    if (copy.env)
        mdb_env_close(copy.env);
    unlink(lock);
    return rc;
}

static void find_map(struct lmdb *l)
{
    MDB_txn *txn;
    MDB_val k = val_of(OWN_KEY(key_identity)), v;
    if (read_begin(l, &txn) != 0)
        return;
    if (mdb_get(txn, l->dbi, &k, &v) == 0)
        l->map = file_map_around(v.mv_data);
    mdb_txn_abort(txn);
}

static int open_all(struct lmdb *l, struct str group, dl_peer_t self, struct err *err)
{
    char index_dir[4096];
    if (folder_make(l->dir, 0755) != 0)
        return err_set(err, ERR_IO, "%s: cannot be made: %s", l->dir, strerror(errno));
    int rc = lock_take(l, err);
    if (rc == 0)
        rc = env_open(l, err);
    if (rc == 0)
        rc = identity_check(l, group, self, err);
    if (rc)
        return rc;
    find_map(l);
    snprintf(index_dir, sizeof index_dir, "%s/index", l->dir);
    rc = block_files_open(&l->blocks, index_dir, err);
    if (rc)
        return rc;
    /* The names made above must outlive a power cut before anything relies on them. */
    int fd = open(l->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fsync(fd) != 0)
        rc = err_set(err, ERR_IO, "%s: cannot be synced: %s", l->dir, strerror(errno));
    if (fd >= 0)
        close(fd);
    return rc;
}

int checkpoint_lmdb_open(const char *dir, const char *group, dl_peer_t self, struct checkpoint *out,
                         struct err *err)
{
    if (strlen(group) > GROUP_BYTES_MAX)
        return err_set(err, ERR_INVALID, "group name %s is longer than %u bytes", group, GROUP_BYTES_MAX);
    if (strlen(dir) > 4000)
        return err_set(err, ERR_INVALID, "the path of the checkpoint is longer than 4000 bytes");
    struct lmdb *l = mem_new(1, sizeof *l);
    l->dir = mem_copy(dir, strlen(dir));
    l->lock_fd = -1;
    l->blocks = (struct block_files){.dir_fd = -1, .fd = -1};
    int rc = open_all(l, str_of(group), self, err);
    if (rc) {
        lmdb_close(l);
        return rc;
    }
    *out = (struct checkpoint){
        .impl = l,
        .write = lmdb_write,
        .remove = lmdb_remove,
        .place = lmdb_place,
        .scan = lmdb_scan,
        .read_block = lmdb_read_block,
        .copy = lmdb_copy,
        .scrub = lmdb_scrub,
        .scrub_block = lmdb_scrub_block,
        .next_slot = lmdb_next_slot,
        .close = lmdb_close,
    };
    return 0;
}
