/* connection.c - combines options, variables and profiles, and finds a development broker if there are none. */
#include "tools/mqadmin/cli/connection.h"

#include <stdlib.h>

#include "admin/absent.h"
#include "client/base/login.h"
#include "common/rpc/namesrv_alarm.h"
#include "tools/mqadmin/cli/ask.h"
#include "tools/mqadmin/cli/profile.h"
#include "tools/mqadmin/cli/report.h"

#define DEVELOPMENT_ADDRESS "127.0.0.1:9876"

/* ---- opening ---- */

int connection_open(struct admin *a, struct err *err)
{
    int rc = 0;
    if (!(a->verb->flags & VERB_LOCAL))
        rc = login_open_for_tool("mqadmin", a->key_file, a->tls_file, &a->credentials, err);
    if (rc != 0)
        return rc;
    struct loop *loop = loop_new();
    credentials_attach(a->credentials, loop);
    a->site = (struct site){asker_new(loop), &a->namesrv};
    if (a->namesrv_text && a->namesrv_text[0] && !(a->verb->flags & VERB_LOCAL))
        rc = namesrv_list_open(a->namesrv_text, &a->namesrv_list, err);
    if (rc != 0)
        connection_close(a);
    return rc;
}

void connection_close(struct admin *a)
{
    struct loop *loop = asker_loop(a->site.asker);
    namesrv_list_close(a->namesrv_list);
    asker_free(a->site.asker);
    loop_free(loop);
    credentials_free(a->credentials);
}

/* ---- addresses on the command line ---- */

const char *connection_next_broker(const struct admin *a, uint32_t *at)
{
    static const char *const names[] = {"brokerAddr", "broker", "fromBroker", "toBroker",
                                        "controllerAddress"};
    while (a->verb->options[*at].name) {
        const char *name = a->verb->options[*at].name, *value = a->values[*at];
        ++*at;
        for (size_t i = 0; value && i < sizeof names / sizeof names[0]; i++)
            if (strcmp(name, names[i]) == 0 && strchr(value, ':'))
                return value;
    }
    return NULL;
}

static bool names_broker(const struct admin *a)
{
    return connection_next_broker(a, &(uint32_t){0});
}

/* Returns NULL if the nameservers cannot be asked. The caller frees the result. */
static struct route *load_brokers(struct admin trial)
{
    struct route *brokers = NULL;
    struct err ignored;
    if (connection_open(&trial, &ignored) != 0)
        return NULL;
    namesrv_list_await(trial.namesrv_list);
    namesrv_list_news(trial.namesrv_list, &trial.namesrv_edition, &trial.namesrv);
    int rc = site_brokers(trial.site, &brokers, &ignored);
    connection_close(&trial);
    return rc == 0 ? brokers : NULL;
}

static bool is_listed(const struct route *brokers, const char *address)
{
    for (uint32_t i = 0; brokers && i < brokers->broker_count; i++)
        if (route_has_address(&brokers->brokers[i], str_of(address)))
            return true;
    return false;
}

static const char *find_unlisted_broker(const struct admin *a)
{
    struct route *brokers = names_broker(a) ? load_brokers(*a) : NULL;
    uint32_t at = 0;
    const char *address = connection_next_broker(a, &at);
    while (address && is_listed(brokers, address))
        address = connection_next_broker(a, &at);
    free(brokers);
    return address;
}

static bool has_word(const char *list, struct str wanted)
{
    for (struct str word; addresses_next_word(&list, &word);)
        if (str_eq(word, wanted))
            return true;
    return false;
}

static bool has_nameservers(const struct profile *p, const char *list)
{
    for (struct str word; addresses_next_word(&list, &word);)
        if (!has_word(p->namesrv, word))
            return false;
    return true;
}

/* ---- profiles ---- */

static void fill_from(const struct profile *p, struct admin *a)
{
    if (!a->namesrv_text)
        a->namesrv_text = p->namesrv;
    if (!a->key_file && p->key_file[0])
        a->key_file = p->key_file;
    if (!a->tls_file && p->tls_file[0])
        a->tls_file = p->tls_file;
    a->cluster_id = cluster_id_parse(str_of(p->cluster_id));
    a->has_profile_nameservers = has_nameservers(p, a->namesrv_text);
}

static bool is_set(const char *variable)
{
    return str_of(getenv(variable)).len > 0;
}

static void yield_to_variables(struct profile *p)
{
    if (is_set("LEDGERMQ_ACCESS_KEY_FILE") || is_set("LEDGERMQ_ACCESS_KEY"))
        p->key_file[0] = '\0';
    if (is_set("LEDGERMQ_TLS_CONFIG_FILE") || is_set("LEDGERMQ_TLS_TRUST_CERT_PATH"))
        p->tls_file[0] = '\0';
}

/* A broker that is starting is not listed yet. So with the profile's TLS, its certificate decides instead. */
static void fill_if_same_cluster(const struct profile *p, struct admin *a)
{
    struct admin filled = *a;
    fill_from(p, &filled);
    const char *other = has_nameservers(p, a->namesrv_text) ? NULL : a->namesrv_text;
    if (!other && filled.tls_file != p->tls_file)
        other = find_unlisted_broker(&filled);
    if (other)
        report_notice("profile %s is not used for %s; --profile would use it", p->name, other);
    else
        *a = filled;
}

static int use_current_profile(struct admin *a, struct profile *p, bool has_option, struct err *err)
{
    char name[PATH_MAX];
    int rc = profile_get_current(name, err);
    if (rc != 0 || strcmp(name, PROFILE_NONE) == 0)
        return rc;
    if (profile_read(name, p, err) != 0)
        return err_set(err, ERR_INVALID, "%s (--profile " PROFILE_NONE " does without it)", err->text);
    if (!has_option && is_set(PROFILE_VARIABLE) && !has_nameservers(p, a->namesrv_text))
        return err_set(err, ERR_INVALID,
                       "NAMESRV_ADDR and " PROFILE_VARIABLE
                       " name different nameservers: unset one, or give -n or --profile");
    yield_to_variables(p);
    fill_if_same_cluster(p, a);
    return 0;
}

static int use_profile(struct admin *a, struct err *err)
{
    static struct profile profile; /* `a` borrows its texts. */
    if (a->profile && strcmp(a->profile, PROFILE_NONE) != 0) {
        int rc = profile_read(a->profile, &profile, err);
        fill_from(&profile, a);
        return rc;
    }
    bool has_option = a->namesrv_text;
    if (!has_option)
        a->namesrv_text = getenv("NAMESRV_ADDR");
    /* `-n "$UNSET"` in a script must not reach whichever cluster is current. */
    if (a->profile || (a->namesrv_text && !a->namesrv_text[0]))
        return 0;
    return use_current_profile(a, &profile, has_option, err);
}

/* ---- RocketMQ's key file ---- */

/* As in RocketMQ, a tools.yml without a key leaves the requests unsigned. */
static void use_tools_file(struct admin *a)
{
    static char path[LOGIN_PATH_MAX]; /* `a` borrows it. */
    if (a->key_file || a->has_profile_nameservers || is_set("LEDGERMQ_ACCESS_KEY_FILE") ||
        is_set("LEDGERMQ_ACCESS_KEY") || !is_set("ROCKETMQ_HOME"))
        return;
    if (snprintf(path, sizeof path, "%s/conf/tools.yml", getenv("ROCKETMQ_HOME")) >= (int)sizeof path)
        return;
    struct access_key key;
    struct err why;
    int rc = key_file_read(path, &key, &why);
    explicit_bzero(&key, sizeof key);
    if (rc == 0)
        a->key_file = path;
    else if (rc != ERR_NOT_FOUND)
        report_notice("requests are not signed: %s", why.text);
}

/* ---- no address at all ---- */

/* A real nameserver does not count, or a script that has lost its address would change production. */
static bool has_development_broker(void)
{
    struct loop *loop = loop_new();
    struct asker *unsigned_asker = asker_new(loop);
    struct remoting_out q;
    struct answer answer = {0};
    struct err ignored;
    namesrv_ping(&q);
    bool has = ask(unsigned_asker, DEVELOPMENT_ADDRESS, &q, NULL, 0, &answer, &ignored) == 0 &&
               (answer.code == RC_NOT_SUPPORTED || str_is(answer_str(&answer, FIELD_FROM_BROKER), "true"));
    answer_release(&answer);
    asker_free(unsigned_asker);
    loop_free(loop);
    return has;
}

int connection_choose(struct admin *a, struct err *err)
{
    bool is_local = a->verb->flags & VERB_LOCAL, needs_nameserver = a->verb->flags & VERB_NAMESRV;
    a->typed_key_file = a->key_file;
    a->typed_tls_file = a->tls_file;
    int rc = is_local ? 0 : use_profile(a, err);
    if (rc != 0)
        return rc;
    if (!is_local)
        use_tools_file(a);
    if (!is_local && !a->namesrv_text && (needs_nameserver || !names_broker(a)) && has_development_broker())
        a->namesrv_text = DEVELOPMENT_ADDRESS;
    if (namesrv_list_check(a->namesrv_text, err) != 0)
        return err_set(err, ERR_INVALID, "-n (namesrvAddr, or NAMESRV_ADDR): %s", err->text);
    if (needs_nameserver && str_of(a->namesrv_text).len == 0)
        return err_set(err, ERR_INVALID, NO_NAMESRV ", or choose a profile");
    return 0;
}

/* ---- the only cluster ---- */

static int count_absent(struct admin *a, const char *cluster, size_t *count, struct err *err)
{
    struct json_doc *doc;
    int rc = absent_list(a->site, cluster, NULL, &doc, err);
    *count = doc ? json_count(json_root(doc)) : 0;
    json_free(doc);
    return rc;
}

static int check_one_cluster(struct admin *a, const struct route *all, struct err *err)
{
    if (all->broker_count == 0)
        return err_set(err, ERR_NOT_FOUND, "the nameservers know no running broker");
    const char *first = all->brokers[0].cluster;
    for (uint32_t i = 1; i < all->broker_count; i++)
        if (strcmp(all->brokers[i].cluster, first) != 0)
            return err_set(err, ERR_INVALID,
                           "there are several clusters, such as %s and %s: name one with -c", first,
                           all->brokers[i].cluster);
    size_t anywhere = 0, there = 0;
    int rc = count_absent(a, NULL, &anywhere, err);
    rc = rc != 0 || anywhere == 0 ? rc : count_absent(a, first, &there, err);
    if (rc == 0 && anywhere > there)
        return err_set(err, ERR_INVALID, "besides %s there is a cluster that is down: name one with -c",
                       first);
    return rc;
}

int connection_choose_cluster(struct admin *a, struct err *err)
{
    const char *named = admin_value(a, 'c');
    if (named && !named[0]) /* Plans would take an empty name for all clusters. */
        return err_set(err, ERR_INVALID, "-c is empty");
    struct route *all = NULL;
    int rc = admin_cluster_named(a, named, &all, err);
    rc = rc != 0 || named ? rc : check_one_cluster(a, all, err);
    if (rc == 0 && !named) {
        str_copy(str_of(all->brokers[0].cluster), a->only_cluster, sizeof a->only_cluster);
        admin_set(a, 'c', a->only_cluster);
    }
    free(all);
    return rc;
}
