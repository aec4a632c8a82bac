/*
 * directory_store.c - objects as files below a directory that several machines may share.
 *
 * A put writes a temporary file in the root, and renames it into its folder. So a crash leaves files in one place
 * only, where a later put finds them. The root is opened by each call and never made: a share that is not mounted is
 * an error, and not an empty store.
 */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/rng.h"
#include "common/files/folders.h"
#include "common/objects/backend.h"
#include "common/objects/names.h"

#define TEMPORARY_PREFIX  "~put-" /* no object has a tilde, so listings leave these out */
#define ABANDONED_AFTER_S 3600
#define SWEEP_INTERVAL_MS (10u * 60 * 1000)
#define RENAME_ATTEMPTS   1000
#define CHUNK_BYTES       (4u << 20)   /* between two looks at `cancelled` */
#define COMPARED_BYTES    (128u << 10) /* at once, so that they stay in the processor's cache */
#define OPEN_FOLDER       (O_RDONLY | O_DIRECTORY | O_CLOEXEC)

struct directory_store {
    struct object_store base;
    char *root;
    _Atomic uint64_t next_sweep_ms;
};

static struct directory_store *directory_of(struct object_store *s)
{
    return (struct directory_store *)s;
}

static bool is_absent(int error)
{
    return error == ENOENT || error == ENOTDIR;
}

/* An error for errno. */
static int failed(const char *step, struct err *err)
{
    int error = errno;
    if (error == ECANCELED)
        return err_set(err, ERR_CLOSED, "cancelled");
    bool refused = error == EACCES || error == EPERM || error == EROFS;
    return err_set(err, refused ? ERR_NO_PERMISSION : ERR_IO, "%s: %s", step, strerror(error));
}

/* Returns the open root, or an error. */
static int begin_request(struct object_store *s, enum object_request kind, struct err *err)
{
    const char *path = directory_of(s)->root;
    metric_add(&s->stats.requests[kind], 1);
    int root = open(path, OPEN_FOLDER);
    if (root >= 0)
        return root;
    metric_add(&s->stats.failures, 1);
    if (is_absent(errno))
        return err_set(err, ERR_INVALID, "the directory %s does not exist; make it, or mount its file system",
                       path);
    return failed(path, err);
}

static int end_request(struct object_store *s, int root, int rc)
{
    close(root);
    if (rc != 0 && rc != ERR_NOT_FOUND)
        metric_add(&s->stats.failures, 1);
    return rc;
}

/* How much of `left` to transfer next. 0, with errno set, if the store is cancelled. */
static size_t next_chunk(struct object_store *s, size_t left)
{
    if (!atomic_load(&s->cancelled))
        return left < CHUNK_BYTES ? left : CHUNK_BYTES;
    errno = ECANCELED;
    return 0;
}

/* ---- Folders ---- */

struct path {
    char text[OBJECT_NAME_MAX + 1];
};

static struct path path_of(const char *name)
{
    struct path p;
    snprintf(p.text, sizeof p.text, "%s", name);
    return p;
}

/* Goes to the enclosing folder. False if that is the root. */
static bool path_up(struct path *p)
{
    char *slash = strrchr(p->text, '/');
    if (slash)
        *slash = 0;
    return slash != NULL;
}

static bool make_folders(const char *root_path, const char *name)
{
    char path[PATH_MAX];
    for (const char *slash = strchr(name, '/'); slash; slash = strchr(slash + 1, '/')) {
        snprintf(path, sizeof path, "%s/%.*s", root_path, (int)(slash - name), name);
        if (folder_make(path, 0770) != 0)
            return false;
    }
    return true;
}

/* The kernel refuses to remove a folder into which a put has just renamed its file. */
static void remove_empty_folders(int root, const char *name)
{
    struct path p = path_of(name);
    while (path_up(&p))
        if (unlinkat(root, p.text, AT_REMOVEDIR) != 0 && errno != ENOENT)
            return;
}

static int sync_folder(int root, const char *folder, struct err *err)
{
    int fd = openat(root, folder, OPEN_FOLDER);
    if (fd < 0) /* If it is gone, the new object has been deleted already. */
        return errno == ENOENT ? 0 : failed("opening its folder", err);
    /* EINVAL: this file system has no sync for directories. */
    int rc = fsync(fd) == 0 || errno == EINVAL ? 0 : failed("syncing its folder", err);
    close(fd);
    return rc;
}

/* All of them, because the put that has made one may not have synced it yet. */
static int sync_folders(int root, const char *name, struct err *err)
{
    int rc = 0;
    for (struct path p = path_of(name); rc == 0 && path_up(&p);)
        rc = sync_folder(root, p.text, err);
    return rc != 0 ? rc : sync_folder(root, ".", err);
}

/* NULL with errno on failure. */
static DIR *open_listing(int root, const char *folder)
{
    int fd = openat(root, *folder ? folder : ".", OPEN_FOLDER);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (fd >= 0 && !dir)
        close(fd);
    return dir;
}

/* ---- Writing ---- */

/* Now and then removes what crashed puts have left. The time is that of a new file, since a file server has a clock
 * of its own. A put that is still alive and loses its file fails at the rename. */
static void sweep(struct directory_store *d, int root, int new_file)
{
    uint64_t now_ms = clock_mono_ms();
    if (now_ms < atomic_load(&d->next_sweep_ms))
        return;
    atomic_store(&d->next_sweep_ms, now_ms + SWEEP_INTERVAL_MS);
    struct stat fresh, st;
    DIR *dir = fstat(new_file, &fresh) == 0 ? open_listing(root, "") : NULL;
    if (!dir)
        return;
    for (const struct dirent *e; (e = readdir(dir));)
        if (str_starts(str_of(e->d_name), TEMPORARY_PREFIX) && fstatat(root, e->d_name, &st, 0) == 0 &&
            st.st_mtime < fresh.st_mtime - ABANDONED_AFTER_S)
            unlinkat(root, e->d_name, 0);
    closedir(dir);
}

static int write_all(struct object_store *s, int fd, struct str data, struct err *err)
{
    for (size_t done = 0; done < data.len;) {
        size_t chunk = next_chunk(s, data.len - done);
        ssize_t n = chunk ? write(fd, data.p + done, chunk) : -1;
        if (n < 0 && errno != EINTR)
            return failed("writing", err);
        done += n > 0 ? (size_t)n : 0;
    }
    return fsync(fd) == 0 ? 0 : failed("syncing", err);
}

static int write_temporary(struct object_store *s, int root, const char *temporary, struct str data,
                           struct err *err)
{
    int fd = openat(root, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0660);
    if (fd < 0)
        return failed("creating a file", err);
    sweep(directory_of(s), root, fd);
    int rc = write_all(s, fd, data, err);
    if (close(fd) != 0 && rc == 0)
        rc = failed("closing", err);
    return rc;
}

/* The folder usually exists. Once made, a delete may remove it before the rename, and then it is made again. */
static int move_into_place(struct object_store *s, int root, const char *temporary, const char *name,
                           struct err *err)
{
    for (int attempt = 0; attempt < RENAME_ATTEMPTS; attempt++) {
        bool has_folder = attempt == 0 || make_folders(directory_of(s)->root, name);
        if (has_folder && renameat(root, temporary, root, name) == 0)
            return 0;
        if ((errno != ENOENT && errno != ESTALE) || faccessat(root, temporary, F_OK, 0) != 0)
            break;
    }
    int rc = failed("moving it into its folder", err);
    remove_empty_folders(root, name);
    return rc;
}

static int directory_put(struct object_store *s, const char *name, struct str data, bool is_read_back,
                         struct err *err)
{
    (void)is_read_back;
    int root = begin_request(s, OBJECT_PUT, err);
    if (root < 0)
        return root;
    char temporary[sizeof TEMPORARY_PREFIX + 16];
    snprintf(temporary, sizeof temporary, TEMPORARY_PREFIX "%016" PRIx64, rng_entropy());
    int rc = write_temporary(s, root, temporary, data, err);
    if (rc == 0)
        rc = move_into_place(s, root, temporary, name, err);
    if (rc == 0)
        rc = sync_folders(root, name, err);
    if (rc == 0)
        metric_add(&s->stats.put_bytes, data.len);
    else
        unlinkat(root, temporary, 0);
    return end_request(s, root, rc);
}

static int directory_remove(struct object_store *s, const char *name, struct err *err)
{
    int root = begin_request(s, OBJECT_DELETE, err);
    if (root < 0)
        return root;
    if (unlinkat(root, name, 0) != 0 && !is_absent(errno) && errno != EISDIR)
        return end_request(s, root, failed("unlinking", err));
    remove_empty_folders(root, name);
    return end_request(s, root, 0);
}

/* ---- Reading ---- */

/* Returns the open file, or an error. */
static int open_object(int root, const char *name, uint64_t *size, struct err *err)
{
    int fd = openat(root, name, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a stray FIFO must not block */
    if (fd < 0)
        return is_absent(errno) ? err_set(err, ERR_NOT_FOUND, "no such object") : failed("opening", err);
    struct stat st;
    int rc = fstat(fd, &st) == 0 ? 0 : failed("opening", err);
    if (rc == 0 && S_ISREG(st.st_mode)) {
        *size = (uint64_t)st.st_size;
        return fd;
    }
    close(fd);
    return rc != 0 ? rc : err_set(err, ERR_NOT_FOUND, "no such object");
}

static int read_all(struct object_store *s, int fd, uint64_t offset, uint32_t len, struct buf **out,
                    struct err *err)
{
    struct buf *b = buf_new(len);
    while (b->len < len) {
        size_t chunk = next_chunk(s, len - b->len);
        ssize_t n = chunk ? pread(fd, b->data + b->len, chunk, (off_t)(offset + b->len)) : -1;
        if (n > 0) {
            b->len += (uint32_t)n;
        } else if (n == 0 || errno != EINTR) {
            int rc = n == 0 ? err_set(err, ERR_DAMAGED, "the file has shrunk") : failed("reading", err);
            buf_unref(b);
            return rc;
        }
    }
    metric_add(&s->stats.get_bytes, len);
    *out = b;
    return 0;
}

/* With `whole`, `len` is a limit. */
static int read_object(struct object_store *s, const char *name, bool whole, uint64_t offset, uint32_t len,
                       struct buf **out, struct err *err)
{
    int root = begin_request(s, OBJECT_GET, err);
    if (root < 0)
        return root;
    uint64_t size = 0;
    int rc, fd = open_object(root, name, &size, err);
    if (fd < 0)
        return end_request(s, root, fd);
    if (whole && size > len)
        rc = err_set(err, ERR_TOO_LARGE, "the object has more than %u bytes", len);
    else if (!whole && size < offset + len)
        rc = err_set(err, ERR_DAMAGED, "the object ends before byte %" PRIu64, offset + len);
    else
        rc = read_all(s, fd, offset, whole ? (uint32_t)size : len, out, err);
    close(fd);
    return end_request(s, root, rc);
}

static int directory_read(struct object_store *s, const char *name, uint64_t offset, uint32_t len,
                          struct buf **out, struct err *err)
{
    return read_object(s, name, false, offset, len, out, err);
}

static int directory_get(struct object_store *s, const char *name, uint32_t max_bytes, struct buf **out,
                         struct err *err)
{
    return read_object(s, name, true, 0, max_bytes, out, err);
}

static int compare_all(struct object_store *s, int fd, struct str expected, struct err *err)
{
    int rc = 0;
    for (size_t at = 0; rc == 0 && at < expected.len; at += COMPARED_BYTES) {
        struct str piece = {expected.p + at, MIN(COMPARED_BYTES, expected.len - at)};
        struct buf *got = NULL;
        rc = read_all(s, fd, at, (uint32_t)piece.len, &got, err);
        if (rc == 0 && !str_eq(buf_str(got), piece))
            rc = err_set(err, ERR_DAMAGED, "the object has other bytes than expected");
        buf_unref(got);
    }
    return rc;
}

static int directory_compare(struct object_store *s, const char *name, struct str expected,
                             enum read_style style, struct err *err)
{
    int root = begin_request(s, OBJECT_GET, err);
    if (root < 0)
        return root;
    uint64_t size = 0;
    int fd = open_object(root, name, &size, err);
    if (fd < 0)
        return end_request(s, root, fd);
    int rc = style == READ_WHOLE && size > expected.len
                 ? err_set(err, ERR_TOO_LARGE, "the object has more than %zu bytes", expected.len)
                 : compare_all(s, fd, expected, err);
    close(fd);
    return end_request(s, root, rc);
}

static int read_entries(struct object_store *s, DIR *dir, struct object_listing *page, struct err *err)
{
    int folder = dirfd(dir);
    ENSURE(folder >= 0);
    while (!atomic_load(&s->cancelled)) {
        errno = 0;
        const struct dirent *e = readdir(dir);
        if (!e)
            return errno == 0 || errno == ENOENT ? 0 : failed("reading the folder", err);
        struct str part = str_of(e->d_name);
        struct stat st;
        if (!object_part_is_valid(part))
            continue;
        if (fstatat(folder, e->d_name, &st, 0) != 0) {
            if (errno != ENOENT) /* else deleted meanwhile */
                return failed(e->d_name, err);
        } else if (S_ISREG(st.st_mode) || S_ISDIR(st.st_mode)) {
            object_listing_add(page, part, S_ISDIR(st.st_mode), (uint64_t)st.st_size);
        }
    }
    return err_set(err, ERR_CLOSED, "cancelled");
}

/* A directory has no order, so it is all one page. */
static int directory_list(struct object_store *s, const char *folder, struct object_listing *page,
                          struct err *err)
{
    int root = begin_request(s, OBJECT_LIST, err);
    if (root < 0)
        return root;
    DIR *dir = open_listing(root, folder);
    if (!dir)
        return end_request(s, root, is_absent(errno) ? 0 : failed("opening the folder", err));
    int rc = read_entries(s, dir, page, err);
    closedir(dir);
    return end_request(s, root, rc);
}

static int directory_check(struct object_store *s, struct err *err)
{
    int root = begin_request(s, OBJECT_LIST, err);
    if (root < 0)
        return root;
    bool is_writable = faccessat(root, ".", W_OK, 0) == 0;
    return end_request(s, root, is_writable ? 0 : failed(directory_of(s)->root, err));
}

static void directory_close(struct object_store *s)
{
    free(directory_of(s)->root);
    free(s);
}

int directory_store_open(const char *path, struct object_store **out, struct err *err)
{
    static const struct object_backend backend = {
        .put = directory_put,
        .read = directory_read,
        .get = directory_get,
        .compare = directory_compare,
        .remove = directory_remove,
        .list = directory_list,
        .close = directory_close,
        .check = directory_check,
    };
    if (path[strspn(path, "/")] == 0)
        return err_set(err, ERR_INVALID, "the URL names no directory: write file:///path");
    if (strlen(path) + sizeof "/" + OBJECT_NAME_MAX > PATH_MAX)
        return err_set(err, ERR_INVALID, "the directory's path is too long");
    struct directory_store *d = mem_new(1, sizeof *d);
    d->base.backend = &backend;
    d->root = mem_copy(path, strlen(path));
    *out = &d->base;
    return 0;
}
