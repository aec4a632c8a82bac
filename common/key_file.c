/* key_file.c - see key_file.h. */
#include "common/key_file.h"

#include <sys/stat.h>

#include "common/conf.h"
#include "common/secret.h"
#include "common/whole_file.h"

#define FILE_MAX_BYTES 65536u

struct reading {
    struct access_key *key;
    bool yaml;
    struct err *err;
};

static bool is_yaml(const char *path)
{
    const char *ending = strrchr(path, '.');
    return ending && (strcmp(ending, ".yml") == 0 || strcmp(ending, ".yaml") == 0);
}

static struct str without_quotes(struct str s)
{
    bool quoted = s.len >= 2 && (s.p[0] == '"' || s.p[0] == '\'') && s.p[s.len - 1] == s.p[0];
    return quoted ? (struct str){s.p + 1, s.len - 2} : s;
}

static int take_line(void *arg, uint32_t line, struct str name, struct str value)
{
    const struct reading *r = arg;
    const struct {
        const char *name;
        char *text;
        size_t size;
    } fields[] = {{"accessKey", r->key->name, sizeof r->key->name},
                  {"secretKey", r->key->secret, sizeof r->key->secret},
                  {"securityToken", r->key->token, sizeof r->key->token}};
    if (r->yaml && str_is(name, "---"))
        return 0;
    value = r->yaml ? without_quotes(value) : value;
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++) {
        if (!str_is(name, fields[i].name))
            continue;
        if (fields[i].text[0] != '\0')
            return err_set(r->err, ERR_INVALID, "line %u is a second %s", line, fields[i].name);
        if (memchr(value.p, '\0', value.len) || !str_copy(value, fields[i].text, fields[i].size))
            return err_set(r->err, ERR_INVALID, "line %u: %s is no text of up to %zu bytes", line,
                           fields[i].name, fields[i].size - 1);
        return 0;
    }
    return err_set(r->err, ERR_INVALID, "line %u is none of accessKey=, secretKey=, securityToken=", line);
}

int key_file_read(const char *path, struct access_key *out, struct err *err)
{
    struct buf *text;
    struct err cause;
    secret_held();
    memset(out, 0, sizeof *out);
    int rc = whole_file_read(path, FILE_MAX_BYTES, &text, &cause);
    if (rc == 0) {
        struct reading r = {out, is_yaml(path), &cause};
        rc = conf_each_property((struct str){(const char *)text->data, text->len}, take_line, &r);
        secret_free_buf(text);
    }
    if (rc == 0 && (out->name[0] == '\0' || out->secret[0] == '\0'))
        rc = err_set(&cause, ERR_INVALID, "%s is missing", out->name[0] == '\0' ? "accessKey" : "secretKey");
    if (rc == 0)
        return 0;
    explicit_bzero(out, sizeof *out);
    return err_set(err, rc, "key file %.200s: %s", path, cause.text);
}

bool key_file_is_public(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0 && st.st_mode & S_IROTH;
}
