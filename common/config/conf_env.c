/*
 * conf_env.c - settings from environment variables.
 *
 * A variable is the program's prefix and a key. Case, underscores, dots and hyphens do not count, so nobody has
 * to guess where dLegerSelfId or brokerIP1 takes an underscore. The value of an unknown variable is never printed,
 * because it may be a secret under a misspelt name.
 *
 * Env files and Secrets pass on what an editor or `echo` has added: a byte order mark, blanks and line ends. These are
 * dropped as in a settings file, or a broker would open a new, empty store in "/data\r".
 */
#include <ctype.h>
#include <strings.h>
#include <unistd.h>

#include "common/base/cut.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/config/conf.h"
#include "common/text/user_file.h"

#define NAME_SIZE      256u /* Longer names are cut, and match no key. */
#define LIBRARY_PREFIX "LEDGERMQ_"

struct variable {
    char where[1 + NAME_SIZE]; /* It holds "$NAME". */
    char key[NAME_SIZE];       /* It holds what follows the prefix, folded. */
    struct str name, value;
};

static void fold(struct str text, char folded[NAME_SIZE])
{
    size_t len = 0;
    for (size_t i = 0; i < text.len && len + 1 < NAME_SIZE; i++)
        if (!strchr("_.-", text.p[i]))
            folded[len++] = (char)toupper((unsigned char)text.p[i]);
    folded[len] = '\0';
}

/* Writes the usual spelling: tls.server.certPath becomes TLS_SERVER_CERT_PATH, and dLegerPeers DLEGER_PEERS. */
static void spell(const char *key, char name[NAME_SIZE])
{
    size_t len = 0;
    for (size_t i = 0; key[i] != '\0' && len + 2 < NAME_SIZE; i++) {
        if (i > 1 && isupper((unsigned char)key[i]) && islower((unsigned char)key[i - 1]))
            name[len++] = '_';
        name[len++] = (char)(key[i] == '.' ? '_' : toupper((unsigned char)key[i]));
    }
    name[len] = '\0';
}

/* Returns false if the entry does not have this prefix. */
static bool parse_entry(const char *entry, const char *prefix, struct variable *v)
{
    v->value = str_of(entry);
    v->name = str_cut(&v->value, '=');
    struct str name = user_trim(v->name);
    size_t skipped = strlen(prefix);
    if (name.len < skipped || strncasecmp(name.p, prefix, skipped) != 0)
        return false;
    snprintf(v->where, sizeof v->where, "$%.*s", (int)v->name.len, v->name.p);
    fold((struct str){name.p + skipped, name.len - skipped}, v->key);
    return true;
}

static const struct conf_row *find_row(const struct conf *c, const struct variable *v)
{
    for (const struct conf_row *row = c->rows; row < c->rows + c->count; row++) {
        char key[NAME_SIZE];
        fold(str_of(row->key), key);
        if (strcmp(key, v->key) == 0)
            return row;
    }
    return NULL;
}

static bool has_link_address(struct str service)
{
    char name[NAME_SIZE];
    snprintf(name, sizeof name, "%.*s_PORT", (int)service.len, service.p);
    struct str address = str_of(getenv(name));
    return str_starts(address, "tcp://") || str_starts(address, "udp://") || str_starts(address, "sctp://");
}

/* For a Service named mqbroker-http, Kubernetes sets MQBROKER_HTTP_PORT=tcp://..., MQBROKER_HTTP_SERVICE_HOST and
 * others in every pod. Docker's links do the same, and add _NAME and _ENV_*. */
static bool is_service_link(struct str name)
{
    for (size_t i = 1; i < name.len; i++) {
        struct str rest = {name.p + i, name.len - i};
        if ((str_starts(rest, "_PORT") || str_starts(rest, "_SERVICE_") || str_starts(rest, "_ENV_") ||
             str_is(rest, "_NAME")) &&
            has_link_address((struct str){name.p, i}))
            return true;
    }
    return false;
}

static void warn_of_unknown(const struct variable *v, const char *prefix, const char *nearest_key)
{
    if (!nearest_key) {
        LOG_WARN("unknown setting", "at=%s", v->where);
        return;
    }
    char nearest[NAME_SIZE];
    spell(nearest_key, nearest);
    LOG_WARN("unknown setting", "at=%s nearest=%s%s", v->where, prefix, nearest);
}

/* The product's name is a likely guess for the prefix, but it belongs to the client library and the tools. */
static void warn_of_library_prefix(const struct conf *c, const char *entry, const char *prefix)
{
    struct variable v;
    if (!parse_entry(entry, LIBRARY_PREFIX, &v) || str_is(v.name, LIBRARY_PREFIX "ACCESS_KEY_FILE") ||
        str_is(v.name, LIBRARY_PREFIX "TLS_CONFIG_FILE") || is_service_link(v.name))
        return;
    const struct conf_row *row = find_row(c, &v);
    if (row)
        warn_of_unknown(&v, prefix, row->key);
}

/* A secret may begin or end with a blank, so it loses only its line end. conf_set_property trims all other kinds. */
static struct str trim_value(const struct conf_row *row, struct str value)
{
    value = user_trim_line_end(value);
    return row->kind == CONF_STRING ? user_trim(value) : value;
}

/* Returns true if one pair of quotes encloses the whole value, unlike in the command "a b" "c". */
static bool is_one_quotation(struct str value)
{
    return (str_starts(value, "\"") || str_starts(value, "'")) &&
           memchr(value.p + 1, value.p[0], value.len - 1) == value.p + value.len - 1;
}

static int set_variable(struct conf *c, const struct conf_row *row, const struct variable *v, struct err *err)
{
    const char *earlier = conf_variable_of(c, row);
    if (earlier && !str_is(v->name, earlier))
        return err_set(err, ERR_INVALID, "$%s and %s both set %s; remove one of them", earlier, v->where,
                       row->key);
    struct str value = trim_value(row, v->value);
    /* `docker run --env-file` keeps quotes, which would turn a volume's path into a relative one outside the volume. */
    if (row->kind == CONF_STRING && is_one_quotation(value))
        return err_set(err, ERR_INVALID, "%s: the quotes around the value would be a part of %s; remove them",
                       v->where, row->key);
    /* Compose passes an empty value for a ${NAME} that is not defined. */
    if ((row->kind == CONF_STRING || row->kind == CONF_WORDS) && user_trim(value).len == 0 &&
        conf_given(c, row->key).len > 0)
        LOG_WARN("an empty variable clears a setting", "at=%s key=%s", v->where, row->key);
    /* An env file passes a comment on as a part of the value. Paths, commands and secrets keep their #. */
    struct conf_property property = {.key = str_of(row->key), .value = value, .comment_at = value.len};
    const char *comment = value.len > 0 ? memmem(value.p, value.len, " #", 2) : NULL;
    if (comment && row->kind == CONF_WORDS)
        property.comment_at = (size_t)(comment - value.p);
    else if (comment && (row->kind == CONF_STRING || row->kind == CONF_SECRET))
        LOG_WARN("what looks like a comment is a part of the value", "at=%s key=%s", v->where, row->key);
    return conf_set_property(c, v->where, &property, err);
}

int conf_read_variable(struct conf *c, const char *prefix, const char *key, struct err *err)
{
    const struct conf_row *row = conf_row_of(c, str_of(key));
    for (char **entry = environ; row && *entry; entry++) {
        struct variable v;
        if (parse_entry(*entry, prefix, &v) && find_row(c, &v) == row)
            return set_variable(c, row, &v, err);
    }
    return 0;
}

static void unset_secrets(const struct conf *c)
{
    for (const struct conf_row *row = c->rows; row < c->rows + c->count; row++)
        if (row->kind == CONF_SECRET && conf_variable_of(c, row))
            (void)unsetenv(conf_variable_of(c, row));
}

int conf_read_environment(struct conf *c, const char *prefix, struct err *err)
{
    int rc = 0;
    for (char **entry = environ; rc == 0 && *entry; entry++) {
        warn_of_library_prefix(c, *entry, prefix);
        struct variable v;
        if (!parse_entry(*entry, prefix, &v) || is_service_link(v.name))
            continue;
        const struct conf_row *row = find_row(c, &v);
        if (row)
            rc = set_variable(c, row, &v, err);
        else
            warn_of_unknown(&v, prefix, conf_nearest_key(c, str_of(v.key)));
    }
    unset_secrets(c);
    return rc;
}
