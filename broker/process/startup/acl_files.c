/* acl_files.c - see acl_files.h. */
#include "broker/process/startup/acl_files.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <sys/stat.h>

#include "broker/pipeline/access/plain_acl.h"
#include "common/base/crc.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/runtime/worker.h"
#include "common/text/user_file.h"

#define DIR_DEPTH_MAX 4u

/* The files at one moment, in the order in which they count. */
struct listing {
    uint32_t count;
    char *paths[ACL_FILES_MAX];
    bool has_data[ACL_FILES_MAX]; /* known once they are read */
    uint32_t stamp;               /* of their names, sizes and times */
};

struct acl_files {
    struct job job;                     /* first: the worker gives it back */
    char file[PATH_MAX], dir[PATH_MAX]; /* dir: "" without rocketmqHome */
    struct worker *worker;              /* NULL: stopped */
    struct timer timer;
    struct audit *audit;
    struct plain_acl *in_force;
    struct account_source source;
    uint64_t edition;
    struct err told; /* the last trouble that was logged */

    /* The worker's while the job is submitted. */
    struct listing taken;            /* what the newest accounts were made of */
    uint32_t last_stamp, read_stamp; /* at the last look; when the files were last read */
    struct plain_acl *fresh;         /* what the look has found: new accounts, ... */
    struct err trouble;              /* ... an error, or neither */
};

/* ---- finding ---- */

static void listing_release(struct listing *l)
{
    while (l->count > 0)
        free(l->paths[--l->count]);
}

static uint32_t place_of(const struct listing *l, const char *path)
{
    uint32_t i = 0;
    while (i < l->count && strcmp(l->paths[i], path) != 0)
        i++;
    return i;
}

static int list_file(struct listing *l, const char *path, const struct stat *st, struct err *err)
{
    if (place_of(l, path) < l->count)
        return 0;
    if (l->count == ACL_FILES_MAX)
        return err_set(err, ERR_TOO_LARGE, "%s: more than %u files", path, ACL_FILES_MAX);
    l->paths[l->count++] = mem_copy(path, strlen(path));
    const int64_t facts[] = {(int64_t)st->st_ino, st->st_size, st->st_ctim.tv_sec, st->st_ctim.tv_nsec};
    l->stamp = crc32c(crc32c(l->stamp, path, strlen(path)), facts, sizeof facts);
    return 0;
}

/* What is missing has no accounts. */
static int unless_missing(const char *path, struct err *err)
{
    return errno == ENOENT ? 0 : err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
}

static bool is_yaml(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot && (strcmp(dot, ".yml") == 0 || strcmp(dot, ".yaml") == 0);
}

/* Kubernetes keeps second copies of mounted files in "..data", and editors theirs under names with a dot. */
static int is_visible(const struct dirent *e)
{
    return e->d_name[0] != '.';
}

static int list_dir(struct listing *l, const char *dir, uint32_t depth, struct err *err)
{
    if (depth > DIR_DEPTH_MAX)
        return err_set(err, ERR_TOO_LARGE, "%s: more than %u directories deep", dir, DIR_DEPTH_MAX);
    struct dirent **entries;
    int count = scandir(dir, &entries, is_visible, alphasort);
    if (count < 0)
        return unless_missing(dir, err);
    int rc = 0;
    for (int i = 0; rc == 0 && i < count; i++) {
        char path[PATH_MAX + NAME_MAX + 1];
        snprintf(path, sizeof path, "%s/%s", dir, entries[i]->d_name);
        struct stat st;
        if (stat(path, &st) != 0)
            rc = unless_missing(path, err);
        else if (S_ISDIR(st.st_mode))
            rc = list_dir(l, path, depth + 1, err);
        else if (is_yaml(path))
            rc = list_file(l, path, &st, err);
    }
    while (count > 0)
        free(entries[--count]);
    free(entries);
    return rc;
}

/* The listing is to be released, also after an error. */
static int list_all(const struct acl_files *a, struct listing *l, struct err *err)
{
    *l = (struct listing){0};
    int rc = *a->dir ? list_dir(l, a->dir, 1, err) : 0;
    if (rc != 0)
        return rc;
    struct stat st;
    return stat(a->file, &st) == 0 ? list_file(l, a->file, &st, err) : unless_missing(a->file, err);
}

/* ---- reading ---- */

static int read_file(const struct acl_files *a, struct listing *l, uint32_t place, struct plain_acl *acl,
                     struct err *err)
{
    const char *path = l->paths[place];
    struct str text;
    int rc = user_file_read(path, ACL_FILE_MAX_BYTES, &text, err);
    if (rc != 0)
        return err_set(err, rc, "%s: %s", path, err->text);
    rc = plain_acl_add(acl, path, text, err);
    user_file_free(text);
    l->has_data[place] = rc == 0;
    if (rc != ERR_NOT_FOUND)
        return rc;
    uint32_t before = place_of(&a->taken, path);
    if (before < a->taken.count && a->taken.has_data[before])
        return err_set(
            err, rc, "%s: it has become empty; if that is meant, delete it or write \"accounts: []\"", path);
    return 0;
}

/* ERR_AGAIN: somebody has written to the files meanwhile. */
static int check_unchanged(const struct acl_files *a, uint32_t stamp, struct err *err)
{
    struct listing now;
    int rc = list_all(a, &now, err);
    listing_release(&now);
    return rc == 0 && now.stamp != stamp ? err_set(err, ERR_AGAIN, "%s: the files are being written", a->file)
                                         : rc;
}

/* Sets `fresh`, and takes the listing over then. */
static int read_all(struct acl_files *a, struct listing *l, struct err *err)
{
    struct plain_acl *acl = plain_acl_new();
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < l->count; i++)
        rc = read_file(a, l, i, acl, err);
    rc = rc != 0 ? rc : check_unchanged(a, l->stamp, err);
    if (rc != ERR_IO) /* that may pass by itself, as a lack of descriptors does */
        a->read_stamp = l->stamp;
    if (rc != 0) {
        plain_acl_free(acl);
        return rc;
    }
    a->fresh = acl;
    listing_release(&a->taken);
    a->taken = *l;
    l->count = 0;
    return 0;
}

static int look(struct acl_files *a, bool at_start, struct err *err)
{
    struct listing l;
    int rc = list_all(a, &l, err);
    if (rc == 0 && (at_start || (l.stamp == a->last_stamp && l.stamp != a->read_stamp)))
        rc = read_all(a, &l, err);
    a->last_stamp = l.stamp;
    listing_release(&l);
    return rc;
}

static void look_on_worker(struct job *job)
{
    struct acl_files *a = (struct acl_files *)job;
    a->trouble.code = look(a, false, &a->trouble);
}

/* ---- the loop ---- */

static void put_into_force(struct acl_files *a)
{
    plain_acl_free(a->in_force);
    a->in_force = a->fresh;
    a->fresh = NULL;
    a->edition++;
    a->told.text[0] = '\0';
    LOG_AT(a->taken.count > 0 ? LOG_LEVEL_INFO : LOG_LEVEL_WARN, "ACL files read",
           "files=%u accounts=%u main=%s", a->taken.count, plain_acl_count(a->in_force), a->file);
    struct jw *w = audit_begin_event(a->audit, "aclFiles");
    if (!w)
        return;
    jw_put_u64(w, "files", a->taken.count);
    jw_put_u64(w, "accounts", plain_acl_count(a->in_force));
    audit_end_event(a->audit);
}

static void tell_trouble(struct acl_files *a)
{
    if (a->trouble.code == ERR_AGAIN || strcmp(a->trouble.text, a->told.text) == 0)
        return;
    a->told = a->trouble;
    LOG_ERROR("ACL files refused; the old accounts stay", "cause=\"%s\"", a->trouble.text);
    struct jw *w = audit_begin_event(a->audit, "aclFiles");
    if (!w)
        return;
    jw_put_cstr(w, "error", a->trouble.text);
    audit_end_event(a->audit);
}

static void on_looked(struct job *job)
{
    struct acl_files *a = (struct acl_files *)job;
    if (!a->worker)
        return;
    if (a->fresh)
        put_into_force(a);
    else if (a->trouble.code != 0)
        tell_trouble(a);
    timer_start(&a->timer, ACL_LOOK_MS);
}

static void on_time(void *arg)
{
    struct acl_files *a = arg;
    ENSURE(worker_submit(a->worker, &a->job) == 0); /* it is its only job */
}

static const struct account *find(void *arg, struct str name)
{
    const struct acl_files *a = arg;
    return plain_acl_find(a->in_force, name);
}

static const struct account *vouch(void *arg, struct str name, const union addr *peer)
{
    const struct acl_files *a = arg;
    return plain_acl_vouch(a->in_force, name, peer);
}

static uint64_t edition(void *arg)
{
    const struct acl_files *a = arg;
    return a->edition;
}

const struct account_source *acl_files_source(const struct acl_files *a)
{
    return a ? &a->source : NULL;
}

/* ---- life ---- */

/* False: the settings name no file. The working directory is no guess for a home: anybody's files might lie there. */
static bool name_paths(struct acl_files *a, const struct settings *s)
{
    const char *home = s->home && *s->home ? s->home : getenv("ROCKETMQ_HOME");
    bool has_home = home && *home;
    if (has_home)
        snprintf(a->dir, sizeof a->dir, "%s/conf/acl", home);
    if (s->acl_file[0] == '/')
        snprintf(a->file, sizeof a->file, "%s", s->acl_file);
    else if (has_home)
        snprintf(a->file, sizeof a->file, "%s/%s", home, s->acl_file);
    return *a->file;
}

int acl_files_open(struct loop *loop, const struct settings *s, struct audit *audit, struct acl_files **out,
                   struct err *err)
{
    *out = NULL;
    if (!s->acl_enable)
        return 0;
    struct acl_files *a = mem_new(1, sizeof *a);
    if (!name_paths(a, s)) {
        LOG_WARN("no ACL files are read: neither rocketmqHome nor ROCKETMQ_HOME is set", "aclEnable=true");
        free(a);
        return 0;
    }
    int rc = look(a, true, err);
    if (rc != 0) {
        free(a);
        return err_set(err, rc, "aclEnable: %s", err->text);
    }
    a->audit = audit;
    a->source = (struct account_source){find, vouch, edition, a};
    put_into_force(a);
    a->job = (struct job){.run = look_on_worker, .done = on_looked};
    a->worker = worker_new(loop, "acl", 1);
    timer_init(&a->timer, loop, on_time, a);
    timer_start(&a->timer, ACL_LOOK_MS);
    *out = a;
    return 0;
}

int acl_files_check(const struct settings *s, struct err *err)
{
    struct acl_files *a = mem_new(1, sizeof *a);
    int rc = s->acl_enable && name_paths(a, s) ? look(a, true, err) : 0;
    acl_files_free(a);
    return rc == 0 ? 0 : err_set(err, rc, "aclEnable: %s", err->text);
}

void acl_files_stop(struct acl_files *a)
{
    if (!a)
        return;
    timer_release(&a->timer);
    worker_free(a->worker);
    a->worker = NULL;
}

void acl_files_free(struct acl_files *a)
{
    if (!a)
        return;
    plain_acl_free(a->in_force);
    plain_acl_free(a->fresh);
    listing_release(&a->taken);
    free(a);
}
