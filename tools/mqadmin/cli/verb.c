/* verb.c - see verb.h: the command line, and the values of options. */
#include "tools/mqadmin/cli/verb.h"

#include <ctype.h>
#include <limits.h>
#include <stdlib.h>
#include <strings.h>

#include "common/base/escape.h"
#include "common/model/model.h"
#include "common/text/moment.h"
#include "common/text/nearest.h"
#include "common/text/option.h"
#include "common/text/secret.h"
#include "common/text/spelling.h"

#define WATCH_MAX_S     86400
#define SECRET_SIZE     1024u
#define GUESS_MIN_BYTES 3u /* A shorter word is near to too many options. */
#define GUESS_SIZE      64u

static const struct admin_option namesrv = {'n', "namesrvAddr", OPT_VALUE,
                                            "nameservers, host:port;host:port ($NAMESRV_ADDR)"};
static const struct admin_option key_file = {0, "accessKeyFile", OPT_VALUE,
                                             "sign with the key in this file ($LEDGERMQ_ACCESS_KEY_FILE)"};
static const struct admin_option tls_file = {
    0, "tlsConfigFile", OPT_VALUE, "speak TLS as this tls.properties says ($LEDGERMQ_TLS_CONFIG_FILE)"};
static const struct admin_option profile = {0, "profile", OPT_VALUE,
                                            "take those three from this profile ($LEDGERMQ_PROFILE)"};
static const struct admin_option json = {0, "json", OPT_FLAG, "print one JSON value"};
static const struct admin_option watch = {0, "watch", OPT_INTERVAL,
                                          "repeat at this interval, in seconds (2)"};
static const struct admin_option dry_run = {0, "dry-run", OPT_FLAG,
                                            "say what would be done, and change nothing"};
static const struct admin_option help = {'h', "help", OPT_FLAG, "list the options"};

const char *admin_option_meaning(const struct admin_option *o)
{
    static char text[MODEL_TEXT_SIZE];
    const char *mark = strstr(o->meaning, "(=");
    if (!mark)
        return o->meaning;
    struct str name = {mark + 2, strcspn(mark + 2, ")")};
    const struct model_row *row = model_find(MODEL_TOPIC, name);
    row = row ? row : model_find(MODEL_GROUP, name);
    ENSURE(row && model_initial(row));
    snprintf(text, sizeof text, "%.*s(%s)", (int)(mark - o->meaning), o->meaning, model_initial(row));
    return text;
}

const struct admin_option *admin_option_at(const struct admin_verb *v, uint32_t at)
{
    const struct admin_option *shared[] = {
        &namesrv, &key_file, &tls_file, &profile, &json, v->flags & VERB_CHANGES ? &dry_run : &watch, &help};
    uint32_t own = 0;
    while (v->options[own].name)
        own++;
    if (at < own)
        return &v->options[at];
    return at - own < sizeof shared / sizeof shared[0] ? shared[at - own] : NULL;
}

/* ---- the command line ---- */

const char *admin_option_alias(const struct admin_verb *v, const struct admin_option *o)
{
    static const char *const aliases[][2] = {
        {"beginTimestamp", "since"}, {"endTimestamp", "until"}, {"consumerGroup", "group"}, {"msgId", "id"},
        {"messageNumber", "count"},  {"subExpression", "tag"},  {"queueId", "queue"}};
    for (size_t i = 0; i < sizeof aliases / sizeof aliases[0]; i++)
        if (strcmp(o->name, aliases[i][0]) == 0)
            return aliases[i][1];
    /* In a change such as removeReplica, --broker could be meant as one replica. */
    return strcmp(o->name, "brokerName") == 0 && !(v->flags & VERB_CHANGES) ? "broker" : o->name;
}

const struct admin_option *admin_find_option(const struct admin_verb *v, struct str word)
{
    if (str_is(word, "-bn")) /* RocketMQ has short options of two letters. */
        word = STR("--brokerName");
    if (str_is(word, "-qn"))
        word = STR("--totalQueueNum");
    if (str_is(word, "-mf"))
        word = STR("--mapFile");
    if (str_is(word, "-fr"))
        word = STR("--forceReplace");
    const struct admin_option *o;
    for (uint32_t i = 0; (o = admin_option_at(v, i)); i++)
        if ((word.len == 2 && word.p[0] == '-' && word.p[1] == o->letter) ||
            (str_starts(word, "--") && str_is_nocase((struct str){word.p + 2, word.len - 2}, o->name)))
            return o;
    for (o = v->options; o->name && str_starts(word, "--"); o++)
        if (str_is_nocase((struct str){word.p + 2, word.len - 2}, admin_option_alias(v, o)))
            return o;
    return NULL;
}

const struct admin_option *admin_name_option(const struct admin_verb *v)
{
    for (const struct admin_option *o = v->options; o->name; o++)
        if (admin_option_stands_alone(o))
            return o;
    return NULL;
}

/* Returns the first positional option that has no value yet, or else the last one. NULL: the verb has none. */
static const struct admin_option *next_name_option(const struct admin *a)
{
    const struct admin_option *found = NULL;
    for (const struct admin_option *o = a->verb->options; o->name; o++)
        if (admin_option_stands_alone(o) && (!found || admin_has(a, found->letter)))
            found = o;
    return found;
}

/* A part of a name, such as --cluster for --clusterName, is a better guess than a similar name. */
static const char *guess_option(const struct admin_verb *v, const char *word)
{
    word += strspn(word, "-");
    char typed[GUESS_SIZE];
    if (!str_copy((struct str){word, strcspn(word, "=")}, typed, sizeof typed) ||
        strlen(typed) < GUESS_MIN_BYTES)
        return NULL;
    struct nearest n = nearest_to(str_of(typed));
    const struct admin_option *o;
    for (uint32_t i = 0; (o = admin_option_at(v, i)); i++) {
        if (strcasestr(o->name, typed) || strcasestr(typed, o->name))
            return o->name;
        nearest_offer(&n, o->name);
    }
    return n.name;
}

static int refuse_option(const struct admin *a, const char *word, struct err *err)
{
    const char *guess = word[0] == '-' ? guess_option(a->verb, word) : NULL;
    if (guess)
        return err_set(err, ERR_INVALID, "%s has no option \"%s\"; did you mean --%s?", a->name, word, guess);
    return err_set(err, ERR_INVALID, "%s has no option \"%s\"; mqadmin %s -h lists them", a->name, word,
                   a->name);
}

/* Overwrites the word of the command line, which every user of the machine can read, and returns a copy. */
static const char *hide(const char *word)
{
    static char copy[SECRET_SIZE]; /* a verb has one such option */
    secret_held();
    str_copy(str_of(word), copy, sizeof copy); /* too long: empty, which verbs refuse */
    memset((char *)(uintptr_t)word, '*', strlen(word));
    return copy;
}

static const char **slot_of(struct admin *a, const struct admin_option *o)
{
    return o == &namesrv             ? &a->namesrv_text
           : o == &key_file          ? &a->key_file
           : o == &tls_file          ? &a->tls_file
           : o == &profile           ? &a->profile
           : o->kind == OPT_INTERVAL ? &a->interval
                                     : &a->values[o - a->verb->options];
}

/* Returns the list that has the items of both. */
static const char *add_up(const struct admin *a, const struct admin_option *o, const char *first,
                          const char *second)
{
    static char *lists[ADMIN_OPTIONS_MAX]; /* They live as long as the command line. */
    unsigned list = o->kind & LIST_MASK;
    if (list == LIST_TAGS && (!*first || !*second || strcmp(first, "*") == 0 || strcmp(second, "*") == 0))
        return "*";
    if (!*first || !*second)
        return *first ? first : second;
    const char *between = list == LIST_COMMAS       ? ","
                          : list == LIST_SEMICOLONS ? ";"
                          : list == LIST_TAGS       ? " || "
                                                    : " ";
    char *both, **kept = &lists[o - a->verb->options];
    ENSURE(asprintf(&both, "%s%s%s", first, between, second) >= 0);
    free(*kept);
    return *kept = both;
}

static int take_value(struct admin *a, const struct admin_option *o, const char *value, struct err *err)
{
    const char **slot = slot_of(a, o);
    char name[GUESS_SIZE];
    snprintf(name, sizeof name, "--%s", o->name);
    if ((o->kind & LIST_MASK) == LIST_FILES) {
        if (a->file_count == ADMIN_FILES_MAX)
            return err_set(err, ERR_INVALID, "%s may be given %u times at most", name, ADMIN_FILES_MAX);
        *slot = a->files[a->file_count++] = value;
    } else if (o->kind & LIST_MASK) {
        *slot = *slot ? add_up(a, o, *slot, value) : value;
    } else {
        option_set(slot, value, "mqadmin", str_of(name));
    }
    if (o->kind == OPT_SECRET)
        *slot = hide(value);
    if (o->kind == OPT_INTERVAL && (!spelling_number(str_of(value), "seconds", &a->watch_s) ||
                                    a->watch_s < 1 || a->watch_s > WATCH_MAX_S))
        return err_set(err, ERR_INVALID, "%s %s: seconds from 1 to %d are wanted", name, value, WATCH_MAX_S);
    return 0;
}

static int take_option(struct admin *a, const struct admin_option *o, const char *value, struct err *err)
{
    if (o->kind == OPT_SHORTCUT)
        return take_value(a, o - 1, o->name, err);
    if (o == &profile && a->verb->flags & VERB_LOCAL)
        return err_set(err, ERR_INVALID, "%s asks no cluster, so --profile has no effect", a->name);
    if (o->kind == OPT_REFUSED)
        return err_set(err, ERR_INVALID, "--%s is %s", o->name, admin_option_meaning(o));
    if (o->kind == OPT_UNUSED || o->kind == OPT_UNUSED_FLAG)
        escape_fprintf(stderr, "mqadmin: --%s is %s\n", o->name, admin_option_meaning(o));
    a->json |= o == &json;
    a->dry_run |= o == &dry_run;
    return o == &json || o == &dry_run ? 0 : take_value(a, o, value, err);
}

static int check_complete(struct admin *a, struct err *err)
{
    const struct admin_verb *v = a->verb;
    const struct admin_option *name = admin_name_option(v);
    if (name && name->kind == OPT_NAME && str_of(admin_value(a, name->letter)).len == 0)
        return err_set(err, ERR_INVALID, "%s: the %s is missing", a->name, name->name);
    for (const struct admin_option *o = v->options; o->name; o++) {
        if (!admin_option_is_required(o) || admin_has(a, o->letter))
            continue;
        const char *alias = admin_option_alias(v, o);
        if (!strchr(a->name, ' '))
            return err_set(err, ERR_INVALID, "%s: -%c (%s) is missing", a->name, o->letter, o->name);
        if (o[1].kind == OPT_SHORTCUT)
            return err_set(err, ERR_INVALID, "%s: give --%s or --%s", a->name, alias, o[1].name);
        return err_set(err, ERR_INVALID, "%s: %s%s is missing", a->name,
                       admin_option_stands_alone(o) ? "the " : "--", alias);
    }
    return 0;
}

int admin_read_options(struct admin *a, char **words, struct err *err)
{
    bool stood_alone[UCHAR_MAX + 1] = {false}; /* by letter */
    for (const char *word; (word = *words++);) {
        bool is_name = word[0] != '-';
        size_t len = strcspn(word, "="); /* --topic=T */
        const struct admin_option *o =
            is_name ? next_name_option(a) : admin_find_option(a->verb, (struct str){word, len});
        if (!o || (admin_option_is_flag(o) && word[len]))
            return refuse_option(a, word, err);
        if (o == &help) {
            a->help = true;
            return 0;
        }
        bool bare_watch =
            o == &watch && (!*words || (**words == '-' && !isdigit((unsigned char)(*words)[1])));
        bool bare_boolean = o->kind == OPT_BOOLEAN && (!*words || **words == '-');
        const char *value = is_name                   ? word
                            : admin_option_is_flag(o) ? ""
                            : word[len]               ? word + len + 1
                            : bare_watch              ? "2"
                            : bare_boolean            ? "true"
                                                      : *words++;
        /* `-v $EMPTY --dry-run` in a script must not become a real run with the value "--dry-run". */
        if (!value || strcmp(value, "--dry-run") == 0)
            return err_set(err, ERR_INVALID, "%s wants a value", word);
        stood_alone[(unsigned char)o->letter] |= is_name;
        if ((stood_alone[(unsigned char)o->letter] || o->kind == OPT_NAME) && admin_has(a, o->letter))
            return err_set(err, ERR_INVALID, "%s takes one %s, but got \"%s\" and \"%s\"", a->name, o->name,
                           admin_value(a, o->letter), value);
        int rc = take_option(a, o, value, err);
        if (rc != 0)
            return rc;
    }
    return check_complete(a, err);
}

/* ---- values ---- */

const char *admin_value(const struct admin *a, char letter)
{
    for (int i = 0; a->verb->options[i].letter != 0; i++)
        if (a->verb->options[i].letter == letter)
            return a->values[i];
    return NULL;
}

bool admin_has(const struct admin *a, char letter)
{
    return admin_value(a, letter);
}

bool admin_has_any(const struct admin *a, const char *letters)
{
    while (*letters && !admin_has(a, *letters))
        letters++;
    return *letters;
}

static const struct admin_option *own_option(const struct admin *a, char letter)
{
    const struct admin_option *o = a->verb->options;
    while (o->name && o->letter != letter)
        o++;
    ENSURE(o->name);
    return o;
}

void admin_set(struct admin *a, char letter, const char *value)
{
    a->values[own_option(a, letter) - a->verb->options] = value;
}

int admin_number(const struct admin *a, char letter, int64_t def, int64_t min, int64_t max, int64_t *out,
                 struct err *err)
{
    return admin_quantity(a, letter, NULL, def, min, max, out, err);
}

int admin_quantity(const struct admin *a, char letter, const char *unit, int64_t def, int64_t min,
                   int64_t max, int64_t *out, struct err *err)
{
    const char *text = admin_value(a, letter);
    *out = def;
    if (!text)
        return 0;
    bool is_number = unit ? spelling_number(str_of(text), unit, out) : str_to_i64(str_of(text), out);
    if (!is_number || *out < min || *out > max)
        return err_set(err, ERR_INVALID, "-%c %s: a number from %lld to %lld is wanted for --%s%s%s", letter,
                       text, (long long)min, (long long)max, own_option(a, letter)->name,
                       unit ? ", in whole " : "", unit ? unit : "");
    return 0;
}

/* A subcommand of two words is written with long options. */
static const char *spell_option(const struct admin *a, char letter, char text[ADMIN_NAME_SIZE])
{
    if (strchr(a->name, ' '))
        snprintf(text, ADMIN_NAME_SIZE, "--%s", admin_option_alias(a->verb, own_option(a, letter)));
    else
        snprintf(text, ADMIN_NAME_SIZE, "-%c", letter);
    return text;
}

int admin_moment(const struct admin *a, char letter, int64_t def, int64_t *out_ms, struct err *err)
{
    const char *text = admin_value(a, letter);
    struct moment moment = {.ms = def};
    char option[ADMIN_NAME_SIZE];
    if (text && moment_read(text, &moment, err) != 0)
        return err_set(err, ERR_INVALID, "%s %s is no time: %s", spell_option(a, letter, option), text,
                       err->text);
    if (moment.understood[0] != '\0')
        escape_fprintf(stderr, "mqadmin: %s %s is %s\n", spell_option(a, letter, option), text,
                       moment.understood);
    *out_ms = moment.ms;
    return 0;
}

bool admin_names_end(const struct admin *a, char letter)
{
    return admin_allows(a, letter, "end") || admin_allows(a, letter, "now") || admin_allows(a, letter, "-1");
}

int admin_reset_moment(const struct admin *a, char letter, int64_t *out_ms, struct err *err)
{
    *out_ms = -1;
    return admin_names_end(a, letter) ? 0 : admin_moment(a, letter, 0, out_ms, err);
}

int admin_period(const struct admin *a, char begin_letter, int64_t *begin_ms, int64_t *end_ms,
                 struct err *err)
{
    int rc = admin_moment(a, begin_letter, 0, begin_ms, err);
    rc = rc != 0 ? rc : admin_moment(a, 'e', INT64_MAX, end_ms, err);
    if (rc == 0 && *end_ms < *begin_ms)
        return err_set(err, ERR_INVALID,
                       strchr(a->name, ' ') ? "--until is before --since"
                                            : "endTimestamp is before beginTimestamp");
    return rc;
}

int admin_bool(const struct admin *a, char letter, bool def, bool *out, struct err *err)
{
    const char *text = admin_value(a, letter);
    *out = text ? strcasecmp(text, "true") == 0 : def;
    char option[ADMIN_NAME_SIZE];
    if (text && !*out && strcasecmp(text, "false") != 0)
        return err_set(err, ERR_INVALID, "%s %s: true or false is wanted", spell_option(a, letter, option),
                       text);
    return 0;
}

bool admin_allows(const struct admin *a, char letter, const char *value)
{
    return !admin_has(a, letter) || strcmp(admin_value(a, letter), value) == 0;
}

bool admin_next_item(const char **list, const char *between, struct str *item)
{
    *list += strspn(*list, between);
    *item = (struct str){*list, strcspn(*list, between)};
    *list += item->len;
    return item->len > 0;
}

const char *admin_value_named(const struct admin *a, char letter, const char *name)
{
    for (const struct admin_option *o = a->verb->options; o->letter; o++)
        if (o->letter == letter && str_starts(str_of(o->name), name))
            return admin_value(a, letter);
    return NULL;
}
