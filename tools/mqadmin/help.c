/* help.c - see help.h. */
#include "tools/mqadmin/help.h"

#include "tools/mqadmin/examples.h"
#include "tools/mqadmin/lookup.h"
#include "tools/mqadmin/refused.h"

#define TIME_FORMS                                                                                     \
    "A time is yyyy-MM-dd HH:mm:ss[+08:00], an age such as -2h or 10m, beginning, end, or seconds or " \
    "milliseconds since 1970."

const char *const help_description[] = {
    "Subcommands that RocketMQ's mqadmin also has use the same options and columns. One word or two are the "
    "same: "
    "`topic route` is `topicRoute`. Only `topicList` differs from `topic list`. Defaults are in "
    "parentheses. " TIME_FORMS
    " `--since`, `--until`, `--id` and `--tag` may stand for `--beginTimestamp`, `--endTimestamp`, `--msgId` "
    "and `--subExpression`.",
    "Durations and sizes may have a unit, as in `30s` or `8MB`. A required topic, group, user or profile "
    "needs no option where `-h` shows NAME: `topic describe Orders`.",
    "The values of a repeatable option add up. If another option is repeated, its last value counts, with a "
    "notice. That includes `-n`, so that two clusters are never mixed. A second NAME is refused.",
    "Every subcommand takes `-h`, `--json`, and the nameservers as `-n host:port;host:port` or "
    "`NAMESRV_ADDR`; `file:/path`, `dns:name:port` and `http://host/path` may replace addresses.",
    "For authentication, pass `--accessKeyFile FILE`, with the lines `accessKey=` and `secretKey=` or "
    "RocketMQ's tools.yml. For TLS, pass `--tlsConfigFile FILE`, a tls.properties. The defaults are "
    "libledgermq's variables, such as `LEDGERMQ_ACCESS_KEY_FILE`, `LEDGERMQ_TLS_CONFIG_FILE` and "
    "`LEDGERMQ_TLS_TRUST_CERT_PATH`. `--profile NAME` or `LEDGERMQ_PROFILE` gives the nameservers and both "
    "files. Without any of these, the key in `$ROCKETMQ_HOME/conf/tools.yml` is used.",
    "Subcommands that only read take `--watch SECONDS`, which repeats them, even while the cluster does not "
    "answer; `--json` then prints one value per line.",
    "Subcommands that change something take `--dry-run`, which prints the plan or the requests. Servers may "
    "still refuse them. A change is not atomic across broker groups or nameservers; after a failure, the "
    "output says where it was made.",
    "With `--json`, an error is a line of standard error with the members `error` and `command`. "
    "The exit status is 0 for success, 1 for failure, and 2 for a usage error. `reconcile` and `doctor` "
    "report findings with 3 and 4; `spoolReplay`, `canStop`, `drainReplica`, `waitReady` and `verifyBackup` "
    "with 3.",
    "`mqadmin help bash` and `help zsh` print shell completion, and `help man` and `help markdown` this "
    "manual.",
    NULL};

const char *help_marks(const struct admin_option *o)
{
    if (o->kind & LIST_MASK)
        return admin_option_is_required(o) ? " (required) (repeatable)" : " (repeatable)";
    return admin_option_is_required(o) ? " (required)" : "";
}

const char *help_argument(const struct admin_option *o)
{
    return admin_option_is_flag(o) ? "" : " VALUE";
}

const char *help_effect(const struct admin_verb *v)
{
    return v->flags & VERB_CHANGES ? " Has `--dry-run`." : "";
}

/* ---- -h ---- */

/* Scripts take the lines that begin with three blanks for the list of all verbs, so these have two. */
static void print_summary(const struct admin_verb *v, FILE *to)
{
    char name[LOOKUP_NAME_SIZE];
    fprintf(to, "  %-18s %.*s\n", lookup_spell(v, name), (int)strcspn(v->meaning, ";"), v->meaning);
}

static void print_noun(const struct admin_subject *const *subjects, const char *noun)
{
    bool is_first = true;
    const struct admin_verb *v;
    for (uint32_t i = 0; (v = lookup_at(subjects, i)); i++) {
        char name[LOOKUP_NAME_SIZE];
        const char *action = lookup_action(v, noun, name);
        if (action && is_first)
            printf("  %-8s %s", noun, action);
        else if (action)
            printf(", %s", action);
        is_first &= !action;
    }
    if (!is_first)
        putchar('\n');
}

void help_daily(const struct admin_subject *const *subjects)
{
    static const char *const single_words[] = {"produce", "tail", "apply", "doctor", NULL};
    printf("usage: mqadmin <noun> <action> [NAME] [options]\n\n");
    for (const char *const *noun = lookup_nouns; *noun; noun++)
        print_noun(subjects, *noun);
    for (const char *const *word = single_words; *word; word++) {
        const struct admin_verb *v = lookup_name(subjects, *word);
        ENSURE(v);
        printf("  %-8s %.*s\n", v->name, (int)strcspn(v->meaning, ";"), v->meaning);
    }
    printf("\nName the cluster with -n host:port, NAMESRV_ADDR or --profile NAME.\n"
           "mqadmin <noun> [action] -h          explains its actions, or shows options and an example\n"
           "mqadmin help all                    lists the rest too: replicas, backups and RocketMQ's names\n"
           "mqadmin help man|markdown|bash|zsh  prints the manual, or shell completion\n"
           "mqadmin version                     prints the version\n");
}

void help_actions(const struct admin_subject *const *subjects, const char *noun, FILE *to)
{
    char name[LOOKUP_NAME_SIZE];
    const struct admin_verb *v;
    for (uint32_t i = 0; (v = lookup_at(subjects, i)); i++)
        if (lookup_action(v, noun, name))
            print_summary(v, to);
}

void help_starting(const struct admin_subject *const *subjects, const char *prefix, FILE *to)
{
    const struct admin_verb *v;
    for (uint32_t i = 0; (v = lookup_at(subjects, i)); i++)
        if (str_starts(str_of(v->name), prefix))
            print_summary(v, to);
}

void help_verbs(const struct admin_subject *const *subjects)
{
    char name[LOOKUP_NAME_SIZE];
    help_daily(subjects);
    for (; *subjects; subjects++) {
        printf("\n%s\n", (*subjects)->title);
        for (const struct admin_verb *const *v = (*subjects)->verbs; *v; v++)
            printf("   %-23s  %s\n", lookup_spell(*v, name), (*v)->meaning);
    }
}

void help_options(const struct admin_verb *v)
{
    char name[LOOKUP_NAME_SIZE];
    printf("usage: mqadmin %s", lookup_spell(v, name));
    const struct admin_option *o;
    for (o = v->options; o->name; o++)
        if (o == admin_name_option(v))
            printf(admin_option_is_required(o) ? " NAME" : " [NAME]");
        else if (admin_option_stands_alone(o))
            printf(admin_option_is_required(o) ? " <%s>" : " [%s]", o->name);
    printf(" [options]: %s\n", v->meaning);
    bool takes_time = false;
    for (uint32_t i = 0; (o = admin_option_at(v, i)); i++) {
        takes_time |= strstr(o->name, "imestamp") || strstr(o->meaning, "this time");
        printf(o->letter ? " -%c," : "    ", o->letter);
        printf("--%-24s %s%s", o->name, admin_option_meaning(o), help_marks(o));
        const char *alias = admin_option_alias(v, o);
        printf(alias != o->name && strchr(name, ' ') ? " (also --%s)\n" : "\n", alias);
    }
    if (takes_time)
        puts(TIME_FORMS);
    if (examples_find(v))
        printf("\nExample: mqadmin %s\n", examples_find(v));
}

/* ---- the man page ---- */

/* One line of text for roff; what stands in backticks is bold. */
static void roff(const char *text)
{
    bool bold = false;
    fputs("\\&", stdout);
    for (; *text; text++)
        if (*text == '`')
            fputs((bold = !bold) ? "\\fB" : "\\fR", stdout);
        else if (*text == '\'')
            fputs("\\(aq", stdout);
        else
            printf(strchr("-\\", *text) ? "\\%c" : "%c", *text);
}

static void man_verb(const struct admin_verb *v)
{
    char name[LOOKUP_NAME_SIZE];
    printf("\n.SS %s\n", lookup_spell(v, name));
    roff(v->meaning);
    putchar('.');
    roff(help_effect(v));
    if (examples_find(v)) {
        printf("\n.br\nExample: mqadmin ");
        roff(examples_find(v));
    }
    for (const struct admin_option *o = v->options; o->name; o++) {
        printf("\n.TP\n\\fB\\-%c\\fR, \\fB\\-\\-%s\\fI%s\\fR%s\n", o->letter, o->name, help_argument(o),
               help_marks(o));
        roff(admin_option_meaning(o));
    }
}

void help_man(const struct admin_subject *const *subjects)
{
    printf(".TH MQADMIN 1 \"\" LedgerMQ\n.nh\n.ds AD l\n.ad l\n"
           ".SH NAME\nmqadmin \\- " HELP_PURPOSE "\n"
           ".SH SYNOPSIS\n\\fBmqadmin\\fR \\fIsubcommand\\fR [\\fIoptions\\fR]\n"
           ".SH DESCRIPTION");
    for (const char *const *paragraph = help_description; *paragraph; paragraph++) {
        printf("\n.PP\n");
        roff(*paragraph);
    }
    for (; *subjects; subjects++) {
        printf("\n.SH %s", (*subjects)->title);
        for (const struct admin_verb *const *v = (*subjects)->verbs; *v; v++)
            man_verb(*v);
    }
    printf("\n.SH Unsupported RocketMQ subcommands");
    const char *verbs, *why;
    for (uint32_t i = 0; (verbs = refused_at(i, &why)); i++) {
        printf("\n.TP\n\\fB%s\\fR\n", verbs);
        roff(why);
    }
    putchar('\n');
}
