/* users.c - see users.h. */
#include "console/http/users.h"

#include <crypt.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/cut.h"
#include "common/base/mem.h"
#include "common/files/format_version.h"
#include "common/files/whole_file.h"
#include "common/text/base64.h"
#include "common/text/user_file.h"

/* ---- secrets ---- */

void secret_draw(char out[SECRET_CHARS + 1])
{
    uint8_t bytes[16];
    _Static_assert(BASE64_CHARS(sizeof bytes) == SECRET_CHARS, "a secret is these bytes as text");
    ENSURE(getentropy(bytes, sizeof bytes) == 0);
    base64_write(bytes, sizeof bytes, out);
}

bool secret_equals(struct str a, struct str b)
{
    volatile uint8_t difference = a.len != b.len;
    for (size_t i = 0; i < a.len && i < b.len; i++)
        difference |= (uint8_t)(a.p[i] ^ b.p[i]);
    return difference == 0;
}

/* With the method and salt of the hash `like`; if that is no hash, with the system's best method and a new salt. */
static bool hash_password(const char *password, const char *like, char out[USER_HASH_MAX])
{
    char salt[CRYPT_GENSALT_OUTPUT_SIZE];
    if (like[0] != '$')
        like = crypt_gensalt_rn(NULL, 0, NULL, 0, salt, sizeof salt);
    struct crypt_data work = {0};
    const char *hash = like ? crypt_rn(password, like, &work, sizeof work) : NULL;
    return hash && str_copy(str_of(hash), out, USER_HASH_MAX);
}

bool users_password_fits(const char *hash, struct str password)
{
    char text[PASSWORD_MAX_BYTES + 1], again[USER_HASH_MAX];
    return str_copy(password, text, sizeof text) && hash_password(text, hash, again) &&
           secret_equals(str_of(hash), str_of(again));
}

/* ---- reading ---- */

const struct user *users_find(const struct users *users, struct str name)
{
    for (uint32_t i = 0; i < users->count; i++)
        if (str_is(name, users->at[i].name))
            return &users->at[i];
    return NULL;
}

#define USERS_FORMAT         1u
#define USERS_FILE_MAX_BYTES (16u << 20)

int users_check_name(struct str name, struct err *err)
{
    bool good = name.len > 0 && name.len < USER_NAME_MAX;
    for (size_t i = 0; good && i < name.len; i++)
        good = (uint8_t)name.p[i] > ' ' && !strchr(":#\"", name.p[i]);
    return good ? 0
                : err_set(err, ERR_INVALID, "a user's name has 1 to %u bytes, and no blank, :, # or \"",
                          USER_NAME_MAX - 1);
}

static int add_line(struct users *users, struct str line, struct err *err)
{
    struct str name = user_trim(str_cut(&line, ':'));
    bool has_hash = memchr(line.p, ':', line.len);
    struct user user = {.role = role_named(user_trim(str_cut(&line, ':')))};
    if (!has_hash || user.role == ROLE_NONE || !str_copy(user_trim(line), user.hash, sizeof user.hash))
        return err_set(err, ERR_INVALID, "not name:role:hash with the role viewer, operator or admin");
    if (users_check_name(name, err) != 0)
        return err->code;
    memcpy(user.name, name.p, name.len);
    if (users_find(users, name))
        return err_set(err, ERR_INVALID, "%s has a line already", user.name);
    if (users->count == USERS_MAX)
        return err_set(err, ERR_INVALID, "more than %u users", USERS_MAX);
    users->at = mem_grow(users->at, users->count, &users->cap, sizeof user);
    users->at[users->count++] = user;
    return 0;
}

static int file_failed(const char *verb, const char *path, struct err *err)
{
    return err_set(err, errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, "cannot %s %s: %s", verb, path,
                   strerror(errno));
}

/* Neither a name nor a hash has a #. */
static struct str without_comment(struct str line)
{
    return user_trim(str_cut(&line, '#'));
}

int users_read(const char *path, struct users *out, struct err *err)
{
    *out = (struct users){0};
    struct str text;
    int rc = user_file_read_once(path, USERS_FILE_MAX_BYTES, &text, err);
    if (rc != 0)
        return err_set(err, rc, "cannot read %s: %s", path, err->text);
    if ((rc = format_version_check_text(text, USERS_FORMAT, err)) != 0)
        err_set(err, rc, "%s: %s", path, err->text);
    struct str left = rc == 0 ? text : STR("");
    for (uint32_t number = 1; left.len > 0; number++) {
        struct str line = without_comment(str_cut(&left, '\n'));
        if (line.len > 0 && add_line(out, line, err) != 0)
            rc = err_set(err, ERR_INVALID, "%s, line %u: %s", path, number, err->text);
    }
    user_file_free(text);
    return rc;
}

/* ---- writing ---- */

/* The new file gets the owner of the old one: after `sudo mqconsole user` the daemon must still be able to read it. */
static bool copy_others(const char *path, const char *name, int fd, bool *found)
{
    struct stat st;
    struct str text;
    if (stat(path, &st) != 0)
        return errno == ENOENT;
    errno = EILSEQ; /* stays if the file can be read but is no text */
    bool good = user_file_read_once(path, USERS_FILE_MAX_BYTES, &text, NULL) == 0 &&
                fchown(fd, st.st_uid, st.st_gid) == 0 && fchmod(fd, st.st_mode & 0777) == 0;
    for (struct str left = text; good && left.len > 0;) {
        struct str line = str_cut(&left, '\n'), fields = line;
        if (str_is(user_trim(str_cut(&fields, ':')), name))
            *found = true;
        else if (!str_starts(line, FORMAT_VERSION_MARK))
            good = dprintf(fd, "%.*s\n", (int)line.len, line.p) > 0;
    }
    user_file_free(text);
    return good;
}

static int replace_line(const char *path, const char *name, enum role role, const char *hash, struct err *err)
{
    struct users old;
    bool is_newer = users_read(path, &old, err) == ERR_VERSION;
    free(old.at);
    if (is_newer)
        return ERR_VERSION;
    char next[PATH_MAX];
    snprintf(next, sizeof next, "%s.XXXXXX", path);
    int fd = mkostemp(next, O_CLOEXEC);
    if (fd < 0)
        return file_failed("write beside", path, err);
    bool found = false;
    bool written = dprintf(fd, FORMAT_VERSION_LINE, USERS_FORMAT) > 0 &&
                   copy_others(path, name, fd, &found) &&
                   (role == ROLE_NONE || dprintf(fd, "%s:%s:%s\n", name, role_name(role), hash) > 0);
    int rc = 0;
    if (written && role == ROLE_NONE && !found)
        rc = err_set(err, ERR_NOT_FOUND, "there is no user %s in %s", name, path);
    else if (!written || !whole_file_commit(fd, next, path))
        rc = file_failed("write", path, err);
    close(fd);
    if (rc != 0)
        unlink(next);
    return rc;
}

int users_put(const char *path, const char *name, enum role role, const char *password, struct err *err)
{
    if (users_check_name(str_of(name), err) != 0)
        return err->code;
    if (role == ROLE_NONE)
        return replace_line(path, name, role, "", err);
    if (strlen(password) < PASSWORD_MIN_BYTES || strlen(password) > PASSWORD_MAX_BYTES)
        return err_set(err, ERR_INVALID, "a password has %u to %u bytes", PASSWORD_MIN_BYTES,
                       PASSWORD_MAX_BYTES);
    char hash[USER_HASH_MAX];
    if (!hash_password(password, "", hash))
        return err_set(err, ERR_IO, "cannot hash the password: %s", strerror(errno));
    return replace_line(path, name, role, hash, err);
}
