/*
 * audit_files.h - the files of the audit trail, and the thread that writes them. For audit.c only.
 *
 * Each of the three files has its own buffer and is rotated by itself. So strangers who are refused a million times can
 * neither take the memory nor the disk space of the lines that tell of changes.
 *
 *   NAME.jsonl is written. When it has reached file_max_bytes it becomes NAME.1.jsonl, that one NAME.2.jsonl, and so
 *   on; the oldest goes. Changes are synced with each write.
 *
 * Lines that cannot be written stay in their buffer and are tried again every AUDIT_RETRY_MS. The thread and the
 * directory are made for the first line.
 */
#ifndef COMMON_AUDIT_FILES_H
#define COMMON_AUDIT_FILES_H

#include "common/base/bytes.h"

#define AUDIT_BUFFER_BYTES (4u << 20) /* of each file: lines that are not written yet */
#define AUDIT_RETRY_MS     500u

enum audit_file { AUDIT_CHANGES, AUDIT_REFUSALS, AUDIT_TRAFFIC, AUDIT_FILES };

struct audit_files;

/* `dir` is copied. files_max, at least 2, counts the file that is written. */
struct audit_files *audit_files_new(const char *dir, uint64_t file_max_bytes, uint32_t files_max);
/* Waits until what is buffered has been written, or has failed once more. */
void audit_files_free(struct audit_files *fs);

/* Copies one line with its line feed. Never waits for the disk. False: the buffer is full. */
bool audit_files_add(struct audit_files *fs, enum audit_file file, struct str line);
/* The last write to one of the files has failed. */
bool audit_files_fail(struct audit_files *fs);

#endif
