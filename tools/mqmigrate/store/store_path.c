/* store_path.c - paths and directory listings in a RocketMQ store. */
#include "tools/mqmigrate/store/store_path.h"

#include <dirent.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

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
