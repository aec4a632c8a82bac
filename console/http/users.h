/*
 * users.h - the users file: lines of `name:role:hash`, the hash as crypt(3) writes it; # begins a comment line.
 * A hash of `*` fits no password: such a line gives a role to a user whom a proxy logs in.
 *
 * Any thread. All but users_find and users_check_name wait for the disk or compute for some 20 ms: not for the loop.
 */
#ifndef CONSOLE_HTTP_USERS_H
#define CONSOLE_HTTP_USERS_H

#include "console/http/request.h"

#define USERS_MAX          1000u
#define USER_HASH_MAX      160u /* bytes with the NUL */
#define PASSWORD_MIN_BYTES 8u
#define PASSWORD_MAX_BYTES 255u
#define SECRET_CHARS       22u /* 128 random bits */

struct user {
    char name[USER_NAME_MAX];
    enum role role;
    char hash[USER_HASH_MAX];
};

struct users {
    struct user *at; /* for free() */
    uint32_t count, cap;
};

/* ERR_NOT_FOUND: there is no file. ERR_INVALID names a bad line; *out has the good ones all the same.
 * ERR_VERSION: its line `# formatVersion` is that of a newer console, and *out is empty. */
int users_read(const char *path, struct users *out, struct err *err) MUSTCHECK;
const struct user *users_find(const struct users *users, struct str name);
int users_check_name(struct str name, struct err *err) MUSTCHECK;
/* Adds or replaces one user's line, or with ROLE_NONE removes it. Readers see the old file or the new one. */
int users_put(const char *path, const char *name, enum role role, const char *password,
              struct err *err) MUSTCHECK;
/* Takes as long with a hash that is none, so that the time does not tell which users exist. */
bool users_password_fits(const char *hash, struct str password);

/* For passwords and cookies. */
void secret_draw(char out[SECRET_CHARS + 1]);
/* In a time that does not tell where they differ. */
bool secret_equals(struct str a, struct str b);

#endif
