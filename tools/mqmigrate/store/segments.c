/* segments.c - lists, checks and reads a sequence of RocketMQ's files. */
#include "tools/mqmigrate/store/segments.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/mem.h"

#define NAME_DIGITS 20u

static int add_file(void *arg, const char *directory, const char *name, struct err *err)
{
    struct segments *s = arg;
    if (strlen(name) != NAME_DIGITS || strspn(name, "0123456789") != NAME_DIGITS)
        return 0;
    struct store_path path = store_path("%s/%s", directory, name);
    struct stat status;
    if (stat(path.text, &status) != 0)
        return store_path_error(path.text, err);
    uint64_t position = strtoull(name, NULL, 10);
    if (!S_ISREG(status.st_mode) || status.st_size > INT32_MAX || position > INT64_MAX)
        return err_set(err, ERR_DAMAGED, "%s cannot be a file of RocketMQ, by its kind, size or name",
                       path.text);
    s->files = mem_grow(s->files, s->count, &s->capacity, sizeof *s->files);
    s->files[s->count++] =
        (struct segment){position, (uint64_t)status.st_size, mem_copy(path.text, strlen(path.text))};
    return 0;
}

int segments_add(struct segments *s, const char *directory, struct err *err)
{
    return store_path_list(directory, add_file, s, err);
}

static int compare_positions(const void *left, const void *right)
{
    const struct segment *a = left, *b = right;
    return (a->position > b->position) - (a->position < b->position);
}

static int check_file(const struct segments *s, uint32_t index, struct err *err)
{
    const struct segment *file = &s->files[index];
    if (file->bytes != s->file_bytes)
        return err_set(err, ERR_DAMAGED, "%s has %" PRIu64 " bytes, but other files have %" PRIu64,
                       file->path, file->bytes, s->file_bytes);
    if (file->position % s->file_bytes != 0)
        return err_set(err, ERR_DAMAGED, "the name of %s is no multiple of its size, %" PRIu64 " bytes",
                       file->path, file->bytes);
    if (file->position < s->end)
        return err_set(err, ERR_DAMAGED, "%s and %s have the same position", s->files[index - 1].path,
                       file->path);
    if (file->position > s->end)
        return err_set(err, ERR_DAMAGED, "the file " SEGMENT_NAME " is missing before %s", s->end,
                       file->path);
    return 0;
}

int segments_check(struct segments *s, struct err *err)
{
    if (s->count > 0)
        qsort(s->files, s->count, sizeof *s->files, compare_positions);
    /* A crash can come between the creation of a file and the setting of its size. */
    while (s->count > 0 && s->files[s->count - 1].bytes == 0)
        free(s->files[--s->count].path);
    for (uint32_t i = 0; i < s->count; i++)
        if (s->files[i].bytes > s->file_bytes)
            s->file_bytes = s->files[i].bytes;
    s->begin = s->end = s->count > 0 ? s->files[0].position : 0;
    for (uint32_t i = 0; i < s->count; i++, s->end += s->file_bytes) {
        int rc = check_file(s, i, err);
        if (rc != 0)
            return rc;
    }
    return 0;
}

void segments_release(struct segments *s)
{
    if (s->open)
        close(s->fd);
    for (uint32_t i = 0; i < s->count; i++)
        free(s->files[i].path);
    free(s->files);
    *s = (struct segments){0};
}

const struct segment *segments_find(const struct segments *s, uint64_t position)
{
    ENSURE(position >= s->begin && position < s->end);
    return &s->files[(position - s->begin) / s->file_bytes];
}

static int open_file(struct segments *s, const struct segment *file, struct err *err)
{
    if (s->open == file)
        return 0;
    if (s->open)
        close(s->fd);
    s->fd = open(file->path, O_RDONLY | O_CLOEXEC);
    s->open = s->fd >= 0 ? file : NULL;
    return s->open ? 0 : store_path_error(file->path, err);
}

int segments_read(struct segments *s, uint64_t position, void *dst, size_t len, struct err *err)
{
    const struct segment *file = segments_find(s, position);
    int rc = open_file(s, file, err);
    for (size_t done = 0; rc == 0 && done < len;) {
        ssize_t n = pread(s->fd, (char *)dst + done, len - done, (off_t)(position - file->position + done));
        if (n > 0)
            done += (size_t)n;
        else if (n == 0)
            rc = err_set(err, ERR_IO, "%s became shorter while it was read", file->path);
        else if (errno != EINTR)
            rc = store_path_error(file->path, err);
    }
    return rc;
}

int segments_skip_hole(struct segments *s, uint64_t *position, struct err *err)
{
    const struct segment *file = segments_find(s, *position);
    int rc = open_file(s, file, err);
    if (s->fd < 0)
        return rc;
    off_t data = lseek(s->fd, (off_t)(*position - file->position), SEEK_DATA);
    if (data >= 0 || errno == ENXIO)
        *position = file->position + (data >= 0 ? (uint64_t)data : file->bytes);
    return 0;
}
