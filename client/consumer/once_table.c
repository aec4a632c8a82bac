/*
 * once_table.c - see once_table.h. Each key has two rows, one to find it and one to find the oldest:
 *
 *   'k' key        ->  time, checksum
 *   't' time key   ->  time, checksum
 *
 * LMDB's locks are those of fcntl(2), which a process loses when it closes any descriptor of the lock file. So a
 * process opens a directory once, and its consumers share that.
 */
#include "client/consumer/once_table.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <lmdb.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/queue.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/crc.h"
#include "common/base/mem.h"
#include "common/files/folders.h"
#include "common/files/format_version.h"
#include "common/files/lmdb_lock_file.h"
#include "common/files/lmdb_pages.h"

#define TABLE_FORMAT   1u
#define TIME_BYTES     8u
#define VALUE_BYTES    (TIME_BYTES + 4u)
#define SPARE_BYTES    (UINT64_C(256) << 20) /* of the file: LMDB writes copies of the pages that change */
#define FILE_MAX_BYTES (UINT64_C(1) << 40)

struct once_table {
    char *dir;
    dev_t device; /* with `inode` the directory, however its path is spelt */
    ino_t inode;
    pid_t process;  /* a child of fork(2) must not use what its parent has opened */
    uint32_t users; /* in this process */
    int users_fd;   /* each process that has the table open holds a shared lock on it */
    uint64_t max_bytes;
    MDB_env *env;
    MDB_dbi dbi;
    LIST_ENTRY(once_table) link;
};

static pthread_mutex_t tables_mutex = PTHREAD_MUTEX_INITIALIZER; /* guards the list, and `users` */
static LIST_HEAD(, once_table) tables;

/* `rc`: of LMDB, or an errno. */
static int failed(const char *dir, const char *what, int rc, struct err *err)
{
    return err_set(err, ERR_IO, "cannot %s the idempotence table: %.180s: %s", what, dir, mdb_strerror(rc));
}

/* ---- rows ---- */

struct row_key {
    MDB_val val;
    uint8_t bytes[1 + TIME_BYTES + ONCE_KEY_MAX_BYTES];
};

static MDB_val *by_key(struct row_key *r, struct str key)
{
    r->bytes[0] = 'k';
    memcpy(r->bytes + 1, key.p, key.len);
    r->val = (MDB_val){1 + key.len, r->bytes};
    return &r->val;
}

static MDB_val *by_time(struct row_key *r, uint64_t time_ms, struct str key)
{
    r->bytes[0] = 't';
    put_be64(r->bytes + 1, time_ms);
    memcpy(r->bytes + 1 + TIME_BYTES, key.p, key.len);
    r->val = (MDB_val){1 + TIME_BYTES + key.len, r->bytes};
    return &r->val;
}

static struct str str_of_val(const MDB_val *v)
{
    return (struct str){v->mv_data, v->mv_size};
}

static uint32_t checksum(struct str key, const void *time)
{
    return crc32c(crc32c(0, key.p, key.len), time, TIME_BYTES);
}

static bool is_good_row(struct str key, struct str value)
{
    return value.len == VALUE_BYTES &&
           get_be32((const uint8_t *)value.p + TIME_BYTES) == checksum(key, value.p);
}

static int read_time(const MDB_val *key, const MDB_val *value, uint64_t *time_ms)
{
    if (!is_good_row(str_of_val(key), str_of_val(value)))
        return MDB_CORRUPTED;
    *time_ms = get_be64(value->mv_data);
    return 0;
}

static int get_row(const struct once_table *t, MDB_txn *txn, MDB_val *key, uint64_t *time_ms)
{
    MDB_val value;
    int rc = mdb_get(txn, t->dbi, key, &value);
    return rc != 0 ? rc : read_time(key, &value, time_ms);
}

static int put_row(const struct once_table *t, MDB_txn *txn, MDB_val *key, uint64_t time_ms)
{
    uint8_t value[VALUE_BYTES];
    put_be64(value, time_ms);
    put_be32(value + TIME_BYTES, checksum(str_of_val(key), value));
    return mdb_put(txn, t->dbi, key, &(MDB_val){sizeof value, value}, 0);
}

static bool is_expired(const struct once_batch *b, uint64_t time_ms)
{
    return time_ms + b->expiry_ms <= b->now_ms;
}

/* ---- reading ---- */

int once_table_find(struct once_table *t, struct once_batch *b, struct err *err)
{
    MDB_txn *txn = NULL;
    int rc = mdb_txn_begin(t->env, NULL, MDB_RDONLY, &txn);
    for (uint32_t i = 0; rc == 0 && i < b->count; i++) {
        struct row_key r;
        uint64_t time_ms;
        rc = get_row(t, txn, by_key(&r, b->keys[i]), &time_ms);
        b->found[i] = rc == 0 && !is_expired(b, time_ms);
        rc = rc == MDB_NOTFOUND ? 0 : rc;
    }
    mdb_txn_abort(txn);
    return rc == 0 ? 0 : failed(t->dir, "read", rc, err);
}

/* ---- writing ---- */

/* The key may be there already: it has expired, or another process has finished it, too. */
static int add_key(const struct once_table *t, MDB_txn *txn, struct str key, uint64_t now_ms)
{
    struct row_key r;
    uint64_t before_ms;
    int rc = get_row(t, txn, by_key(&r, key), &before_ms);
    if (rc == 0)
        rc = mdb_del(txn, t->dbi, by_time(&r, before_ms, key), NULL);
    if (rc == 0 || rc == MDB_NOTFOUND)
        rc = put_row(t, txn, by_key(&r, key), now_ms);
    return rc != 0 ? rc : put_row(t, txn, by_time(&r, now_ms, key), now_ms);
}

/* MDB_NOTFOUND: there is none, or it may stay. */
static int remove_oldest(const struct once_table *t, MDB_txn *txn, MDB_cursor *cursor, struct once_batch *b)
{
    MDB_val row = {1, "t"}, value;
    MDB_stat stat;
    uint64_t time_ms;
    int rc = mdb_cursor_get(cursor, &row, &value, MDB_SET_RANGE);
    if (rc != 0 || (rc = read_time(&row, &value, &time_ms)) != 0 || (rc = mdb_stat(txn, t->dbi, &stat)) != 0)
        return rc;
    if (row.mv_size <= 1 + TIME_BYTES || row.mv_size > 1 + TIME_BYTES + ONCE_KEY_MAX_BYTES)
        return MDB_CORRUPTED;
    bool full = (stat.ms_branch_pages + stat.ms_leaf_pages) * stat.ms_psize > t->max_bytes;
    if (!full && !is_expired(b, time_ms))
        return MDB_NOTFOUND;
    b->evicted += !is_expired(b, time_ms);
    struct row_key r; /* a copy: `row` points into a page that is about to change */
    by_key(&r, (struct str){(const char *)row.mv_data + 1 + TIME_BYTES, row.mv_size - 1 - TIME_BYTES});
    rc = mdb_cursor_del(cursor, 0);
    return rc != 0 ? rc : mdb_del(txn, t->dbi, &r.val, NULL);
}

static int sweep(const struct once_table *t, MDB_txn *txn, struct once_batch *b)
{
    MDB_cursor *cursor = NULL;
    int rc = mdb_cursor_open(txn, t->dbi, &cursor);
    for (uint32_t n = 0; rc == 0 && n < ONCE_SWEEP_MAX; n++)
        rc = remove_oldest(t, txn, cursor, b);
    mdb_cursor_close(cursor);
    b->more = rc == 0;
    return rc == MDB_NOTFOUND ? 0 : rc;
}

int once_table_write(struct once_table *t, struct once_batch *b, struct err *err)
{
    MDB_txn *txn = NULL;
    MDB_stat stat;
    b->evicted = 0;
    /* A process that was killed while it read would keep all pages of that moment from being used again. */
    int rc = mdb_reader_check(t->env, NULL);
    if (rc == 0 && (rc = mdb_txn_begin(t->env, NULL, 0, &txn)) == 0)
        rc = sweep(t, txn, b);
    for (uint32_t i = 0; rc == 0 && i < b->count; i++)
        rc = add_key(t, txn, b->keys[i], b->now_ms);
    if (rc == 0 && (rc = mdb_stat(txn, t->dbi, &stat)) == 0) {
        b->kept = stat.ms_entries / 2;
        rc = mdb_txn_commit(txn); /* writes nothing when nothing has changed */
    } else {
        mdb_txn_abort(txn);
    }
    return rc == 0 ? 0 : failed(t->dir, "write", rc, err);
}

/* ---- opening ---- */

static void *read_pages(void *fd, uint64_t offset, size_t len)
{
    void *bytes = mem_resize(NULL, len, 1);
    if (pread(*(int *)fd, bytes, len, (off_t)offset) == (ssize_t)len)
        return bytes;
    free(bytes);
    return NULL;
}

static int check_file(const char *dir, int dir_fd, struct err *err)
{
    int fd = openat(dir_fd, "data.mdb", O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? 0 : failed(dir, "open", errno, err);
    struct lmdb_walk walk = {
        .read = read_pages, .arg = &fd, .is_good = is_good_row, .bytes_max = FILE_MAX_BYTES};
    bool sound = lseek(fd, 0, SEEK_END) == 0 || lmdb_pages_are_sound(&walk);
    close(fd);
    if (sound && walk.bad_record == 0)
        return 0;
    return err_set(err, ERR_DAMAGED,
                   "%.160s/data.mdb is damaged at or near page %" PRIu64
                   "; without this file the consumer starts, and takes all messages for new",
                   dir, sound ? walk.bad_record : walk.at);
}

static int lock_file(int fd, int how)
{
    while (flock(fd, how) != 0)
        if (errno != EINTR)
            return errno;
    return 0;
}

/* The file `users` has the version of the whole folder. An empty one is new, or older than versions, and gets ours. */
static int check_format(const struct once_table *t, struct err *err)
{
    char text[64];
    ssize_t len = pread(t->users_fd, text, sizeof text, 0);
    if (len < 0)
        return failed(t->dir, "read", errno, err);
    if (len == 0) /* If this fails, as on a full disk, the empty file says the same. */
        (void)dprintf(t->users_fd, FORMAT_VERSION_LINE, TABLE_FORMAT);
    int rc = format_version_check_text((struct str){text, (size_t)len}, TABLE_FORMAT, err);
    return rc == 0 ? 0 : err_set(err, rc, "%.160s: %s", t->dir, err->text);
}

/* Only a process that is alone checks the file. Others would write to it meanwhile, and one of them has checked it. */
static int join_users(struct once_table *t, int dir_fd, struct err *err)
{
    t->users_fd = openat(dir_fd, "users", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (t->users_fd < 0)
        return failed(t->dir, "open", errno, err);
    if (check_format(t, err) != 0)
        return err->code;
    if (lock_file(t->users_fd, LOCK_EX | LOCK_NB) == 0 && check_file(t->dir, dir_fd, err) != 0)
        return err->code;
    int rc = lock_file(t->users_fd, LOCK_SH);
    return rc == 0 ? 0 : failed(t->dir, "lock", rc, err);
}

static int open_env(struct once_table *t, int dir_fd, struct err *err)
{
    struct stat file;
    uint64_t map_bytes = t->max_bytes + SPARE_BYTES;
    /* When the limit was lowered, the file may be larger. Removing keys needs room, too. */
    if (fstatat(dir_fd, "data.mdb", &file, 0) == 0 && (uint64_t)file.st_size > map_bytes)
        map_bytes = (uint64_t)file.st_size + SPARE_BYTES;
    MDB_txn *txn = NULL;
    lmdb_lock_file_prepare(t->dir, 0600, false);
    int rc = mdb_env_create(&t->env);
    if (rc == 0 && (rc = mdb_env_set_mapsize(t->env, map_bytes)) == 0 &&
        (rc = mdb_env_open(t->env, t->dir, MDB_NOTLS | MDB_NORDAHEAD, 0600)) == 0 &&
        (rc = mdb_txn_begin(t->env, NULL, MDB_RDONLY, &txn)) == 0)
        rc = mdb_dbi_open(txn, NULL, 0, &t->dbi);
    if (rc == 0) /* A handle outlives its transaction only if that is committed. */
        rc = mdb_txn_commit(txn);
    else
        mdb_txn_abort(txn);
    if (rc == 0 && fsync(dir_fd) != 0) /* the name of a new file */
        rc = errno;
    return rc == 0 ? 0 : failed(t->dir, "open", rc, err);
}

static void table_free(struct once_table *t)
{
    mdb_env_close(t->env);
    if (t->users_fd >= 0)
        close(t->users_fd);
    free(t->dir);
    free(t);
}

/* [tables_mutex] */
static int find_or_open(const char *dir, int dir_fd, uint64_t max_bytes, struct once_table **out,
                        struct err *err)
{
    struct stat id;
    if (fstat(dir_fd, &id) != 0)
        return failed(dir, "open", errno, err);
    LIST_FOREACH(*out, &tables, link)
        if ((*out)->device == id.st_dev && (*out)->inode == id.st_ino && (*out)->process == getpid())
            return 0;
    int rc = lock_file(dir_fd, LOCK_EX); /* one process opens at a time */
    if (rc != 0)
        return failed(dir, "lock", rc, err);
    struct once_table *t = mem_new(1, sizeof *t);
    *t = (struct once_table){.dir = mem_copy(dir, strlen(dir)),
                             .device = id.st_dev,
                             .inode = id.st_ino,
                             .process = getpid(),
                             .users_fd = -1,
                             .max_bytes = max_bytes};
    if ((rc = join_users(t, dir_fd, err)) == 0 && (rc = open_env(t, dir_fd, err)) == 0) {
        LIST_INSERT_HEAD(&tables, t, link);
        *out = t;
    } else {
        table_free(t);
    }
    (void)lock_file(dir_fd, LOCK_UN);
    return rc;
}

int once_table_open(const char *dir, uint64_t max_bytes, struct once_table **out, struct err *err)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/", dir);
    if (folders_make(path, err) != 0)
        return ERR_IO;
    int dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir_fd < 0)
        return failed(dir, "open", errno, err);
    pthread_mutex_lock(&tables_mutex);
    int rc = find_or_open(dir, dir_fd, max_bytes, out, err);
    if (rc == 0)
        (*out)->users++;
    pthread_mutex_unlock(&tables_mutex);
    close(dir_fd);
    return rc;
}

void once_table_close(struct once_table *t)
{
    pthread_mutex_lock(&tables_mutex);
    if (--t->users == 0) {
        LIST_REMOVE(t, link);
        table_free(t);
    }
    pthread_mutex_unlock(&tables_mutex);
}
