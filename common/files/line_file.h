/*
 * line_file.h - appending to a file of text lines that only its owner may read, such as an audit trail.
 *
 * It waits for the disk: call it on a worker. One writer for each file.
 */
#ifndef COMMON_LINE_FILE_H
#define COMMON_LINE_FILE_H

#include <sys/types.h>

#include "common/base/bytes.h"
#include "common/base/err.h"

/* Appends whole lines to the file `name` in the open directory `dir`, and makes it with mode 0600 if need be. With
 * `sync` they are on the disk afterwards. *size is the file's new size. Half a line that a crash has left is ended with
 * "..." first, so that it never looks whole. ERR_IO, with name and cause: what was written of the lines has been taken
 * back, so they can be appended again. */
int line_file_append(int dir, const char *name, struct str lines, bool sync, off_t *size,
                     struct err *err) MUSTCHECK;

#endif
