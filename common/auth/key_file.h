/*
 * key_file.h - a user's access key and secret in a file, so that they stand in no command line.
 *
 *     accessKey=orders
 *     secretKey=...
 *     securityToken=...      (only where somebody wants one)
 *
 * The syntax is that of Java's properties (conf.h). A file whose name ends in .yml or .yaml is YAML, as RocketMQ's
 * conf/tools.yml is. Reading waits for the disk: any thread but a running loop's.
 */
#ifndef COMMON_KEY_FILE_H
#define COMMON_KEY_FILE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

#define ACCESS_KEY_MAX     257u /* bytes with the NUL, as the two below */
#define SECRET_KEY_MAX     1025u
#define SECURITY_TOKEN_MAX 2049u

/* Wipe it before its memory goes. */
struct access_key {
    char name[ACCESS_KEY_MAX], secret[SECRET_KEY_MAX], token[SECURITY_TOKEN_MAX];
    uint32_t doubtful_line; /* of its file: there a value has quotes or " #" in it; 0: none */
};

/* ERR_INVALID when name or secret is missing, or a line is something else; also the errors of whole_file_read. `err`
 * names file and line, and quotes nothing. */
int key_file_read(const char *path, struct access_key *out, struct err *err) MUSTCHECK;
/* Every user of this machine may read it. A group may: that is how a service gets a file that root owns. */
bool key_file_is_public(const char *path);

#endif
