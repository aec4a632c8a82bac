/*
 * silence_file.h - keeps the silences of problems.h over a restart: the file `silences` in the console's directory,
 * with its format version and then lines of "until_ms user id". The loop makes a draft of the whole file, and a worker
 * puts it in place.
 */
#ifndef CONSOLE_MIRROR_SILENCE_FILE_H
#define CONSOLE_MIRROR_SILENCE_FILE_H

#include "console/cache/problems.h"

struct silence_file;
struct silence_draft;

/* Call it first. ERR_VERSION: a newer console has written the file, and this one would overwrite it. */
int silence_file_check(const char *dir, struct err *err) MUSTCHECK;
/* Reads the file, if there is one, and passes over lines that make no sense. Waits for the disk. */
struct silence_file *silence_file_open(const char *dir, struct problems *into);
void silence_file_close(struct silence_file *f);

/* Loop thread. free() it. */
struct silence_draft *silence_file_draft(struct silence_file *f, const struct problems *all);
/* Any other thread. 0: this draft or a newer one is in the file. ERR_IO. */
int silence_file_write(const struct silence_draft *d, struct err *err) MUSTCHECK;

#endif
