/* store_path.c - paths, directory listings and new files of a RocketMQ store. */
#include "tools/mqmigrate/store/store_path.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/files/whole_file.h"

struct store_path store_path(const char *format, ...)
{
    struct store_path path;
    va_list args;
    va_start(args, format);
    vsnprintf(path.text, sizeof path.text, format, args);
    va_end(args);
    return path;
}

bool store_path_exists(const char *directory, const char *name)
{
    return access(store_path("%s/%s", directory, name).text, F_OK) == 0;
}

int store_path_error(const char *path, struct err *err)
{
    return err_set(err, ERR_IO, "%.250s: %s", path, strerror(errno));
}

int store_path_list(const char *directory, store_name_fn *fn, void *arg, struct err *err)
{
    DIR *stream = opendir(directory);
    if (!stream)
        return errno == ENOENT || errno == ENOTDIR ? 0 : store_path_error(directory, err);
    int rc = 0;
    while (rc == 0) {
        errno = 0;
        const struct dirent *entry = readdir(stream);
        if (!entry) {
            rc = errno == 0 ? 0 : store_path_error(directory, err);
            break;
        }
        if (entry->d_name[0] != '.' && strcmp(entry->d_name, "lost+found") != 0)
            rc = fn(arg, directory, entry->d_name, err);
    }
    closedir(stream);
    return rc;
}

bool store_path_write(int fd, struct str bytes)
{
    for (size_t done = 0; done < bytes.len;) {
        ssize_t n = write(fd, bytes.p + done, bytes.len - done);
        if (n < 0 && errno != EINTR)
            return false;
        done += n > 0 ? (size_t)n : 0;
    }
    return true;
}

int store_path_create(const char *path, struct str bytes, uint64_t file_bytes, mode_t mode, struct err *err)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0)
        return errno == EEXIST ? err_set(err, ERR_EXISTS, "%s exists, and is not overwritten", path)
                               : store_path_error(path, err);
    int rc = 0;
    if (!store_path_write(fd, bytes) || ftruncate(fd, (off_t)file_bytes) != 0 || fsync(fd) != 0)
        rc = store_path_error(path, err);
    else if (whole_file_sync_name(path, err) != 0)
        rc = err_set(err, ERR_IO, "%s: %s", path, err->text);
    close(fd);
    if (rc != 0)
        unlink(path);
    return rc;
}
