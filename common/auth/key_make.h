/* key_make.h - makes up secrets, and writes the files that key_file.h reads. Any thread but a running loop's. */
#ifndef COMMON_KEY_MAKE_H
#define COMMON_KEY_MAKE_H

#include "common/auth/key_file.h"

/* 128 bits from the kernel as 32 hexadecimal digits, which need no quotes anywhere. Any thread. */
void key_make_secret(struct access_key *key);
/* Name and secret, which have no control characters and no blank at their ends. The file is replaced at once, by one
 * that only its owner can read. ERR_IO names it. */
int key_make_file(const char *path, const struct access_key *key, struct err *err) MUSTCHECK;

#endif
