/* profiles.c - profile list, describe, create, use and delete. None of them asks a server. */
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "client/base/login.h"
#include "tools/mqadmin/cli/profile.h"
#include "tools/mqadmin/cli/report.h"

#define PROFILE_CHANGES (VERB_CHANGES | VERB_PLANS | VERB_LOCAL)
#define PROFILE_OPTION  {'p', "name", OPT_NAME, "the profile's name, or the path of its folder"}

/* ---- showing ---- */

static int list_profiles(struct admin *a, struct err *err)
{
    static const struct column columns[] = {
        {"#Profile", "name", -24}, {"#Current", "current", -8}, {"#Nameservers", "namesrvAddr", 0}, {0}};
    char current[PATH_MAX];
    int rc = profile_get_current(current, err);
    if (rc != 0)
        return rc;
    struct share_names names = profile_list();
    if (strcmp(current, PROFILE_NONE) != 0)
        share_names_add(&names, current, STR(""));
    report_table(a, NULL, columns);
    for (uint32_t i = 0; i < names.count; i++) {
        struct profile p;
        if (profile_read(names.at[i], &p, err) != 0) {
            report_plain_error(a, err->text);
            a->exit_status = EXIT_FAILURE;
        }
        report_text(a, p.name);
        report_bool(a, strcmp(p.name, current) == 0);
        report_text(a, p.namesrv);
    }
    share_names_clear(&names);
    return 0;
}

static const struct admin_verb list_verb = {
    "profileList", "List the profiles", list_profiles, VERB_READS | VERB_LOCAL, {{0}}};

static int describe_profile(struct admin *a, struct err *err)
{
    struct profile p;
    int rc = profile_read(admin_value(a, 'p'), &p, err);
    const char *const lines[][3] = {{"File:         ", "file", p.file},
                                    {"Nameservers:  ", "namesrvAddr", p.namesrv},
                                    {"Key file:     ", "keyFile", p.key_file},
                                    {"TLS file:     ", "tlsFile", p.tls_file},
                                    {"Cluster id:   ", FIELD_CLUSTER_ID, p.cluster_id}};
    for (size_t i = 0; rc == 0 && i < sizeof lines / sizeof lines[0]; i++) {
        report_labelled(a, lines[i][2][0] ? lines[i][0] : NULL, lines[i][1], lines[i][2]);
    }
    return rc;
}

static const struct admin_verb describe_verb = {"profileDescribe",
                                                "Show a profile's nameservers and files",
                                                describe_profile,
                                                VERB_READS | VERB_LOCAL,
                                                {PROFILE_OPTION}};

/* ---- changing ---- */

/* Links are kept, because keys are often rotated by replacing one. */
static int make_absolute(const char *given, char path[PATH_MAX], struct err *err)
{
    char here[PATH_MAX] = "";
    if (!given)
        return 0;
    if (access(given, R_OK) != 0 || (given[0] != '/' && !getcwd(here, sizeof here)))
        return err_set(err, ERR_INVALID, "\"%s\": %s", given, strerror(errno));
    if (snprintf(path, PATH_MAX, "%s%s%s", here, here[0] ? "/" : "", given) >= PATH_MAX)
        return err_set(err, ERR_INVALID, "a path has more than %d bytes", PATH_MAX - 1);
    return 0;
}

static void report_change(struct admin *a, const char *name, const char *what)
{
    report_done(a, name, "profile %s %s %s", name, a->dry_run ? "would be" : "is", what);
}

static int take_options(const struct admin *a, struct profile *p, struct err *err)
{
    if (!str_copy(str_of(a->namesrv_text), p->namesrv, sizeof p->namesrv) || !p->namesrv[0])
        return err_set(err, ERR_INVALID, "give the profile's nameservers with -n host:port");
    struct credentials *credentials = NULL;
    int rc = profile_set_cluster_id(p, admin_value(a, 'i'), err);
    rc = rc != 0 ? rc : make_absolute(a->key_file, p->key_file, err);
    rc = rc != 0 ? rc : make_absolute(a->tls_file, p->tls_file, err);
    rc = rc != 0 ? rc : login_open_for_tool("mqadmin", p->key_file, p->tls_file, &credentials, err);
    credentials_free(credentials);
    return rc;
}

static int create_profile(struct admin *a, struct err *err)
{
    struct profile p;
    int rc = profile_locate(admin_value(a, 'p'), &p, err);
    if (rc == 0 && access(p.file, F_OK) == 0)
        return err_set(err, ERR_EXISTS, "profile %s exists already: delete it, or edit %s", p.name, p.file);
    rc = rc != 0 ? rc : take_options(a, &p, err);
    rc = rc != 0 || a->dry_run ? rc : profile_write(&p, err);
    if (rc == 0)
        report_change(a, p.name, "created");
    return rc;
}

static const struct admin_verb create_verb = {
    "profileCreate",
    "Save -n, --accessKeyFile and --tlsConfigFile under a name",
    create_profile,
    PROFILE_CHANGES,
    {PROFILE_OPTION, {'i', "clusterId", OPT_VALUE, "the profile refuses to change any other cluster"}}};

static int use_profile(struct admin *a, struct err *err)
{
    const char *name = admin_value(a, 'p');
    struct profile p = {.name = PROFILE_NONE};
    int rc = strcmp(name, PROFILE_NONE) == 0 ? 0 : profile_read(name, &p, err);
    if (rc == 0 && strchr(name, '/'))
        rc = make_absolute(p.folder, p.name, err);
    rc = rc != 0 || a->dry_run ? rc : profile_set_default(p.name, err);
    if (rc != 0)
        return rc;
    report_change(a, p.name, "the default");
    static const char *const stronger[] = {PROFILE_VARIABLE, "NAMESRV_ADDR"};
    for (size_t i = 0; i < sizeof stronger / sizeof stronger[0]; i++)
        if (getenv(stronger[i]))
            report_notice("%s is set, and overrides the default", stronger[i]);
    return 0;
}

static const struct admin_verb use_verb = {"profileUse",
                                           "Make a profile the default, or " PROFILE_NONE,
                                           use_profile,
                                           PROFILE_CHANGES,
                                           {PROFILE_OPTION}};

static bool is_default(const struct profile *p)
{
    char name[PATH_MAX];
    struct profile chosen;
    struct stat x, y;
    struct err ignored;
    return profile_get_default(name, &ignored) == 0 && profile_locate(name, &chosen, &ignored) == 0 &&
           stat(chosen.file, &x) == 0 && stat(p->file, &y) == 0 && x.st_dev == y.st_dev &&
           x.st_ino == y.st_ino;
}

static int remove_profile(const struct profile *p, struct err *err)
{
    struct stat folder;
    bool is_link = lstat(p->folder, &folder) == 0 && S_ISLNK(folder.st_mode), was_default = is_default(p);
    if (unlink(is_link ? p->folder : p->file) != 0)
        return err_set(err, ERR_IO, "%s: %s", p->file, strerror(errno));
    (void)rmdir(p->folder); /* A folder with keys in it stays. */
    return was_default ? profile_set_default(PROFILE_NONE, err) : 0;
}

static int delete_profile(struct admin *a, struct err *err)
{
    struct profile p;
    int rc = profile_find(admin_value(a, 'p'), &p, err);
    rc = rc != 0 || a->dry_run ? rc : remove_profile(&p, err);
    if (rc == 0)
        report_change(a, p.name, "deleted");
    return rc;
}

static const struct admin_verb delete_verb = {"profileDelete",
                                              "Delete a profile, but not its key or certificates",
                                              delete_profile,
                                              PROFILE_CHANGES,
                                              {PROFILE_OPTION}};

const struct admin_subject profile_verbs = {
    "Profiles", {&list_verb, &describe_verb, &create_verb, &use_verb, &delete_verb}};
