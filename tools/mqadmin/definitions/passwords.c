/* passwords.c - reads passwordFile and passwordEnv. An error does not quote them: they may hold the password itself. */
#include "tools/mqadmin/definitions/passwords.h"

#include <limits.h>
#include <stdio.h>

#include "common/auth/key_file.h"
#include "common/auth/rules.h"
#include "common/base/mem.h"
#include "common/text/secret.h"
#include "common/text/user_file.h"

#define FILE_MAX_BYTES (64u << 10) /* Limits a passwordFile. */

static int take_password(struct definition *user, struct str password, struct err *err)
{
    if (!account_secret_ok(password))
        return err_set(err, ERR_INVALID,
                       "a password is one line of 1 to %u bytes, without blanks at its ends",
                       ACCOUNT_SECRET_MAX);
    user->password = mem_copy(password.p, password.len);
    return 0;
}

static int read_variable(struct definition *user, struct str name, struct err *err)
{
    char *variable = mem_copy(name.p, name.len);
    const char *value = getenv(variable);
    free(variable);
    return value ? take_password(user, user_trim_line_end(str_of(value)), err)
                 : err_set(err, ERR_INVALID, "the variable that passwordEnv names is not set");
}

static int read_key_file(struct definition *user, const char *path, struct err *err)
{
    struct access_key key;
    int rc = key_file_read(path, &key, err);
    if (rc == 0 && strcmp(key.name, user->name) != 0)
        rc = err_set(err, ERR_INVALID, "%s has the key of %s", path, key.name);
    rc = rc != 0 ? rc : take_password(user, str_of(key.secret), err);
    explicit_bzero(&key, sizeof key);
    return rc;
}

static int read_file(struct definition *user, const char *beside, struct str name, struct err *err)
{
    const char *slash = str_starts(name, "/") ? NULL : strrchr(beside, '/');
    char path[PATH_MAX];
    if (name.len == 0 || snprintf(path, sizeof path, "%.*s%.*s", slash ? (int)(slash + 1 - beside) : 0,
                                  beside, (int)name.len, name.p) >= (int)sizeof path)
        return err_set(err, ERR_INVALID, "passwordFile must be a path");
    struct str text;
    if (user_file_read(path, FILE_MAX_BYTES, &text, err) != 0)
        return err_set(err, ERR_INVALID, "passwordFile: %s", err->text);
    int rc = strcasestr(text.p, "accessKey") || strcasestr(text.p, "secretKey")
                 ? read_key_file(user, path, err)
                 : take_password(user, str_trim(text), err);
    user_file_free(text);
    return rc;
}

int passwords_load(struct definitions_file *f, const char *path, struct err *err)
{
    for (uint32_t i = 0; i < f->count; i++) {
        struct definition *d = &f->at[i];
        const struct json *file = json_get(d->node, "passwordFile"),
                          *variable = json_get(d->node, "passwordEnv");
        if (!file && !variable)
            continue;
        secret_held();
        if ((file ? read_file(d, path, file->text, err) : read_variable(d, variable->text, err)) != 0)
            return file_blame(d, err);
    }
    return 0;
}
