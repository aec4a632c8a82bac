/* users.c - make, change, delete and show users (docs/security/acl.md). */
#include "tools/mqadmin/cluster/users.h"

#include <stdlib.h>
#include <unistd.h>

#include "admin/plans/accounts.h"
#include "common/auth/key_make.h"
#include "common/json/json_put.h"
#include "common/model/model.h"
#include "common/text/secret.h"
#include "common/text/user_file.h"
#include "tools/mqadmin/cluster/accounts.h"

/* ---- a user's password ---- */

static int read_password_line(struct access_key *key, struct err *err)
{
    return user_input_line(key->secret, sizeof key->secret, err) == 0
               ? 0
               : err_set(err, ERR_INVALID, "-f -: %s", err->text);
}

/* It is kept or shown before any broker gets it, so that it is not lost when only some of them obey. */
static int make_password(struct admin *a, struct access_key *key, struct err *err)
{
    const char *path = admin_value(a, 'f');
    if (path && access(path, F_OK) == 0)
        return err_set(err, ERR_INVALID, "%s exists: leave out -g to use the password in it", path);
    key_make_secret(key);
    if (path)
        return a->dry_run ? 0 : key_make_file(path, key, err);
    report_done(a, "", "accessKey=%s", key->name);
    report_done(a, "", "secretKey=%s", key->secret);
    return 0;
}

/* key->secret stays empty when no option gives one. */
static int find_password(struct admin *a, struct access_key *key, struct err *err)
{
    const char *name = admin_value(a, 'u'), *given = admin_value(a, 'p'), *path = admin_value(a, 'f');
    bool from_input = path && strcmp(path, "-") == 0, generate = admin_has(a, 'g');
    if (!str_copy(str_of(name), key->name, sizeof key->name))
        return err_set(err, ERR_INVALID, "-u is too long");
    if ((given && (path || generate)) || (generate && from_input))
        return err_set(err, ERR_INVALID, "give one of -p, -f and -g, or -g with -f FILE");
    if (!given && !path && !generate)
        return 0;
    secret_held();
    int rc = 0;
    if (given)
        str_copy(str_of(given), key->secret, sizeof key->secret);
    else
        rc = generate     ? make_password(a, key, err)
             : from_input ? read_password_line(key, err)
                          : key_file_read(path, key, err);
    if (rc == 0 && strcmp(key->name, name) != 0)
        return err_set(err, ERR_INVALID, "%s has the key of %s, not of %s", path, key->name, name);
    return rc == 0 && !key->secret[0] ? err_set(err, ERR_INVALID, "the password is empty or too long") : rc;
}

/* ---- changing users ---- */

/* As at brokers, an empty type or status is none. */
static bool put_word(const struct admin *a, struct admin_out *args, enum model_id row, char letter)
{
    bool is_given = str_of(admin_value(a, letter)).len > 0;
    if (is_given)
        planning_put(a, args, model_name(row), letter);
    return is_given;
}

static int put_user(struct admin *a, plan_preview *preview, struct err *err)
{
    struct route *groups = NULL;
    struct access_key key = {0};
    int rc = admin_targets(a, &groups, err); /* A wrong target must not leave a key file behind. */
    rc = rc != 0 ? rc : find_password(a, &key, err);
    free(groups);
    struct planning c = {.runner.preview = preview};
    planning_begin(&c.args);
    planning_put(a, &c.args, "user", 'u');
    if (key.secret[0])
        jw_put_cstr(&c.args.w, "password", key.secret);
    jw_put_object(&c.args.w, "settings");
    bool changes = put_word(a, &c.args, ROW_USER_TYPE, 't');
    changes |= put_word(a, &c.args, ROW_USER_STATUS, 's') || key.secret[0] || admin_has(a, 'r');
    accounts_put_list_option(&c.args.w, model_name(ROW_ROLES), admin_value(a, 'r'));
    jw_end_object(&c.args.w);
    explicit_bzero(&key, sizeof key);
    if (rc == 0 && changes)
        return accounts_run(a, &c, err);
    planning_release(&c);
    return rc != 0 ? rc : err_set(err, ERR_INVALID, "-t or -s is empty");
}

int create_user(struct admin *a, struct err *err)
{
    if (!admin_has_any(a, "pfg"))
        return err_set(err, ERR_INVALID, "a password is needed: -g makes one up, -f reads one, -p gives one");
    return put_user(a, preview_create_user, err);
}

int update_user(struct admin *a, struct err *err)
{
    if (!admin_has_any(a, "pfgtsr"))
        return err_set(err, ERR_INVALID, "what shall change? Give -p, -f, -g, -t, -s or -r");
    return put_user(a, preview_change_user, err);
}

int delete_user(struct admin *a, struct err *err)
{
    struct planning c = {.runner.preview = preview_delete_user};
    planning_begin(&c.args);
    planning_put(a, &c.args, "user", 'u');
    return accounts_run(a, &c, err);
}

#define NAME_OPTION {'u', "username", OPT_REQUIRED, "the user's name, which is its AccessKey"}
#define USER_OPTIONS                               \
    TARGET_OPTIONS, NAME_OPTION, PASSWORD_OPTIONS, \
        {'t', "userType", OPT_VALUE, "Normal, or Super, who may do everything"}, ROLES_OPTION

static const struct admin_verb create_user_verb = {
    "createUser", "Make a user", create_user, ACCOUNTS_CHANGES, {USER_OPTIONS}};
static const struct admin_verb update_user_verb = {
    "updateUser",
    "Change a user's password, type, status or roles",
    update_user,
    ACCOUNTS_CHANGES,
    {USER_OPTIONS, {'s', "userStatus", OPT_VALUE, "enable or disable"}}};
static const struct admin_verb delete_user_verb = {"deleteUser",
                                                   "Delete a user with its rules",
                                                   delete_user,
                                                   ACCOUNTS_CHANGES,
                                                   {TARGET_OPTIONS, NAME_OPTION}};

/* ---- showing users ---- */

static const struct column user_columns[] = {{"#UserName", "username", -16},
                                             {"#Password", "password", -10},
                                             {"#UserType", "userType", -10},
                                             {"#UserStatus", "userStatus", -12},
                                             {"#Roles", "roles", -16},
                                             {"#Broker", "broker", 0},
                                             {0}};

static void report_user(struct admin *a, const struct route_broker *b, const struct json *user)
{
    report_str(a, json_get_str(user, "username"));
    report_str(a, admin_has(a, 'p') ? json_get_str(user, "password") : STR("******"));
    report_str(a, json_get_str(user, "userType"));
    report_str(a, json_get_str(user, "userStatus"));
    accounts_report_list(a, json_get(user, "roles"), "-");
    accounts_report_broker(a, b);
}

static int show_user(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    (void)arg;
    struct json_doc *doc;
    int rc = accounts_load_user(a, b, str_of(admin_value(a, 'u')), admin_has(a, 'p'), &doc, err);
    if (rc == 0)
        report_user(a, b, json_root(doc));
    json_free(doc);
    return rc;
}

static int show_users(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    (void)arg;
    struct json_doc *doc;
    struct remoting_out q = accounts_request(AUTH_LIST_USER, "filter", str_of(admin_value(a, 'f')));
    int rc = accounts_load(a, b, &q, &doc, err);
    for (const struct json *user = doc ? json_root(doc)->first : NULL; user; user = user->next)
        report_user(a, b, user);
    json_free(doc);
    return rc;
}

int users_report(struct admin *a, const char *key, struct err *err)
{
    report_table(a, key, user_columns);
    return each_target(a, admin_has(a, 'u') ? show_user : show_users, NULL, err);
}

static int get_users(struct admin *a, struct err *err)
{
    return users_report(a, NULL, err);
}

static const struct admin_verb get_user_verb = {
    "getUser",
    "Show a user",
    get_users,
    ACCOUNTS_READS,
    {TARGET_OPTIONS,
     {'u', "username", OPT_VALUE, "the user's name (all)"},
     {'p', "showPassword", OPT_FLAG, "with -u: its password, too; takes the key of a Super user"}}};
static const struct admin_verb list_user_verb = {
    "listUser",
    "List the users",
    get_users,
    ACCOUNTS_READS,
    {TARGET_OPTIONS, {'f', "filter", OPT_VALUE, "only those with this text in their name"}}};

const struct admin_subject users_verbs = {
    "Users", {&create_user_verb, &update_user_verb, &delete_user_verb, &get_user_verb, &list_user_verb}};
