/* store_path.h - paths, directory listings and new files of a RocketMQ store. */
#ifndef MQMIGRATE_STORE_PATH_H
#define MQMIGRATE_STORE_PATH_H

#include <limits.h>
#include <sys/types.h>

#include "common/base/bytes.h"
#include "common/base/err.h"

/* An export has this file until it is whole. RocketMQ does not start with a file of such a size in its log. */
#define STORE_INCOMPLETE "commitlog/EXPORT_IS_INCOMPLETE"

/* A path that is too long becomes one that no system call accepts. */
struct store_path {
    char text[PATH_MAX + 1];
};
struct store_path store_path(const char *format, ...) PRINTF_LIKE(1, 2);
bool store_path_exists(const char *directory, const char *name);
/* Returns ERR_IO with the path and errno's text. */
int store_path_error(const char *path, struct err *err);
/* Calls fn for each name without a leading dot, until it fails. A directory that does not exist is empty. */
typedef int store_name_fn(void *arg, const char *directory, const char *name, struct err *err);
int store_path_list(const char *directory, store_name_fn *fn, void *arg, struct err *err) MUSTCHECK;

/* Writes and syncs a file that must not exist. Zeros follow the bytes up to file_bytes. A failure leaves no file. */
int store_path_create(const char *path, struct str bytes, uint64_t file_bytes, mode_t mode,
                      struct err *err) MUSTCHECK;
/* Writes all the bytes. On failure it sets errno. */
bool store_path_write(int fd, struct str bytes) MUSTCHECK;

#endif
