/* profile.c - finds, reads and writes profiles. They hold paths, and never a secret. */
#include "tools/mqadmin/cli/profile.h"

#include <dirent.h>
#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/config/conf.h"
#include "common/files/folders.h"
#include "common/files/whole_file.h"
#include "common/rpc/namesrv_list.h"
#include "common/text/nearest.h"
#include "common/text/user_file.h"

#define FILE_NAME       "profile.conf"
#define DEFAULT_FILE    "default-profile"
#define FILE_MAX_BYTES  65536u
#define NAME_MAX_BYTES  64u
#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

struct settings {
    char *namesrv, *key_file, *tls_file, *cluster_id;
};

static const struct conf_row rows[] = {
    CONF_WORDS_ROW("namesrvAddr", namesrv, NULL, "the nameservers"),
    CONF_WORDS_ROW("keyFile", key_file, NULL, "a key file"),
    CONF_WORDS_ROW("tlsFile", tls_file, NULL, "a tls.properties"),
    CONF_WORDS_ROW(FIELD_CLUSTER_ID, cluster_id, NULL, "the cluster's id")};
#define ROW_COUNT (sizeof rows / sizeof rows[0])

/* ---- paths ---- */

static int join(char path[PATH_MAX], const char *first, const char *between, const char *last,
                struct err *err)
{
    if (snprintf(path, PATH_MAX, "%s%s%s", first, between, last) >= PATH_MAX)
        return err_set(err, ERR_INVALID, "a profile's path or value has more than %d bytes", PATH_MAX - 1);
    return 0;
}

static int locate_own(const char *name, char path[PATH_MAX], struct err *err)
{
    const char *config = getenv("XDG_CONFIG_HOME"), *home = getenv("HOME");
    path[0] = '\0';
    if (config && config[0] == '/')
        return join(path, config, "/ledgermq/", name, err);
    if (home && home[0])
        return join(path, home, "/.config/ledgermq/", name, err);
    return err_set(err, ERR_NOT_FOUND, "named profiles need HOME or XDG_CONFIG_HOME");
}

static bool is_name(const char *name)
{
    size_t len = strspn(name, NAME_CHARACTERS);
    return len > 0 && len <= NAME_MAX_BYTES && !name[len] && !strchr(".-", name[0]) &&
           strcmp(name, PROFILE_NONE) != 0;
}

static int locate_folder(const char *name, char folder[PATH_MAX], struct err *err)
{
    const char *slash = strrchr(name, '/');
    if (slash) {
        int rc = join(folder, name, "", "", err);
        if (rc == 0 && (!slash[1] || strcmp(slash + 1, FILE_NAME) == 0))
            folder[slash - name] = '\0';
        return rc;
    }
    if (!is_name(name))
        return err_set(err, ERR_INVALID,
                       "\"%s\" cannot name a profile: use 1 to %u of a-z A-Z 0-9 . _ -, begin with a letter, "
                       "and avoid \"" PROFILE_NONE "\"",
                       name, NAME_MAX_BYTES);
    char profiles[PATH_MAX];
    int rc = locate_own("profiles", profiles, err);
    return rc != 0 ? rc : join(folder, profiles, "/", name, err);
}

int profile_locate(const char *name, struct profile *out, struct err *err)
{
    memset(out, 0, sizeof *out);
    int rc = join(out->name, name, "", "", err);
    rc = rc != 0 ? rc : locate_folder(name, out->folder, err);
    return rc != 0 ? rc : join(out->file, out->folder, "/", FILE_NAME, err);
}

struct share_names profile_list(void)
{
    struct share_names names = {0};
    char profiles[PATH_MAX];
    struct dirent **entries = NULL;
    int count =
        locate_own("profiles", profiles, NULL) == 0 ? scandir(profiles, &entries, NULL, alphasort) : 0;
    for (int i = 0; i < count; i++) {
        struct profile p;
        if (profile_locate(entries[i]->d_name, &p, NULL) == 0 && access(p.file, F_OK) == 0)
            share_names_add(&names, p.name, STR(""));
        free(entries[i]);
    }
    free(entries);
    return names;
}

int profile_find(const char *name, struct profile *out, struct err *err)
{
    int rc = profile_locate(name, out, err);
    if (rc != 0 || access(out->file, F_OK) == 0)
        return rc;
    if (errno != ENOENT)
        return err_set(err, ERR_IO, "%s: %s", out->file, strerror(errno));
    struct share_names names = profile_list();
    struct nearest n = nearest_to(str_of(name));
    for (uint32_t i = 0; i < names.count; i++)
        nearest_offer(&n, names.at[i]);
    rc = n.name ? err_set(err, ERR_NOT_FOUND, "there is no profile %s; did you mean %s?", name, n.name)
                : err_set(err, ERR_NOT_FOUND, "there is no profile %s: %s is missing", name, out->file);
    share_names_clear(&names);
    return rc;
}

/* ---- reading ---- */

struct reading {
    struct conf conf;
    struct err *err;
};

/* A daemon only warns of an unknown key. Here, a misspelt tlsFile would turn TLS off. */
static int read_line(void *arg, const struct conf_property *line)
{
    struct reading *r = arg;
    char where[sizeof "line " + I64_TEXT_MAX];
    snprintf(where, sizeof where, "line %u", line->line);
    if (conf_check_key(&r->conf, line->key, r->err) != 0)
        return err_set(r->err, ERR_INVALID, "%s: %s", where, r->err->text);
    return conf_set_property(&r->conf, where, line, r->err);
}

static int resolve(const char *folder, const char *given, char path[PATH_MAX], struct err *err)
{
    if (!given || !given[0])
        return 0;
    return given[0] == '/' ? join(path, given, "", "", err) : join(path, folder, "/", given, err);
}

/* An empty value is refused too, or a script with an unset variable would write a profile that guards nothing. */
int profile_set_cluster_id(struct profile *p, const char *text, struct err *err)
{
    uint64_t id = 0;
    if (text && cluster_id_read(str_of(text), &id, err) != 0)
        return ERR_INVALID;
    memcpy(p->cluster_id, cluster_id_text(id).text, sizeof p->cluster_id);
    return 0;
}

static int take_settings(const struct settings *s, struct profile *p, struct err *err)
{
    if (!s->namesrv || !s->namesrv[0])
        return err_set(err, ERR_INVALID, "namesrvAddr is missing");
    int rc = namesrv_list_check(s->namesrv, err);
    rc = rc != 0 ? rc : join(p->namesrv, s->namesrv, "", "", err);
    rc = rc != 0 ? rc : profile_set_cluster_id(p, s->cluster_id, err);
    rc = rc != 0 ? rc : resolve(p->folder, s->key_file, p->key_file, err);
    return rc != 0 ? rc : resolve(p->folder, s->tls_file, p->tls_file, err);
}

static int read_file(struct profile *p, struct err *err)
{
    struct str text;
    int rc = user_file_read(p->file, FILE_MAX_BYTES, &text, err);
    if (rc != 0)
        return rc;
    struct settings s = {0};
    struct reading r = {.err = err};
    conf_init(&r.conf, rows, ROW_COUNT, &s);
    rc = conf_each_line(text, read_line, &r);
    rc = rc != 0 ? rc : take_settings(&s, p, err);
    conf_release(&r.conf);
    user_file_free(text);
    return rc;
}

int profile_read(const char *name, struct profile *out, struct err *err)
{
    int rc = profile_find(name, out, err);
    if (rc == 0 && read_file(out, err) != 0)
        return err_set(err, ERR_INVALID, "%s: %s", out->file, err->text);
    return rc;
}

/* ---- writing ---- */

/* Takes the reference to `text`. */
static int write_file(const char *path, struct buf *text, struct err *err)
{
    char folders[PATH_MAX];
    int rc = join(folders, path, "", "", err);
    rc = rc != 0 ? rc : folders_make(folders, err);
    rc = rc != 0 ? rc : whole_file_replace(path, text, 0600, err);
    buf_unref(text);
    return rc == 0 ? 0 : err_set(err, rc, "%s: %s", path, err->text);
}

int profile_write(const struct profile *p, struct err *err)
{
    const char *values[ROW_COUNT] = {p->namesrv, p->key_file, p->tls_file, p->cluster_id};
    struct settings s = {0};
    struct conf conf;
    conf_init(&conf, rows, ROW_COUNT, &s);
    for (size_t i = 0; i < ROW_COUNT; i++)
        if (values[i][0])
            conf_replace(&conf, rows[i].key, str_of(values[i]));
    int rc = write_file(p->file, conf_properties(&conf), err);
    conf_release(&conf);
    return rc;
}

/* ---- the default ---- */

static int copy_choice(struct str text, char name[PATH_MAX], struct err *err)
{
    text = user_trim_line_end(text);
    if (!str_copy(text.len > 0 ? text : STR(PROFILE_NONE), name, PATH_MAX))
        return err_set(err, ERR_INVALID, "the name of the profile has more than %d bytes", PATH_MAX - 1);
    return 0;
}

int profile_get_default(char name[PATH_MAX], struct err *err)
{
    char path[PATH_MAX];
    name[0] = '\0';
    /* A service account may have no home, or one that it cannot enter. */
    if (locate_own(DEFAULT_FILE, path, NULL) != 0 || access(path, F_OK) != 0)
        return copy_choice(STR(""), name, err);
    struct str text;
    if (user_file_read(path, PATH_MAX, &text, err) != 0)
        return err_set(err, ERR_IO, "%s: %s", path, err->text);
    int rc = copy_choice(text, name, err);
    user_file_free(text);
    return rc;
}

int profile_set_default(const char *name, struct err *err)
{
    char path[PATH_MAX], line[PATH_MAX];
    int rc = join(line, name, "\n", "", err);
    rc = rc != 0 ? rc : locate_own(DEFAULT_FILE, path, err);
    return rc != 0 ? rc : write_file(path, buf_copy(line, strlen(line)), err);
}

int profile_get_current(char name[PATH_MAX], struct err *err)
{
    const char *variable = getenv(PROFILE_VARIABLE);
    return variable ? copy_choice(str_of(variable), name, err) : profile_get_default(name, err);
}
