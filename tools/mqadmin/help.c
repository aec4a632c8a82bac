/* help.c - see help.h. */
#include "tools/mqadmin/help.h"

#include "tools/mqadmin/refused.h"

#define PURPOSE "look at and change a LedgerMQ cluster"

static const char *const description[] = {
    "Verbs, options and columns are those of RocketMQ's mqadmin where it has the verb. Defaults stand in "
    "parentheses. Every verb takes `-h`, `--json`, and the nameservers as `-n host:port;host:port` or from "
    "`NAMESRV_ADDR`; `file:/path`, `dns:name:port` and `http://host/path` may stand for addresses.",
    "For a closed cluster every verb takes `--accessKeyFile FILE`, with the lines `accessKey=` and "
    "`secretKey=` or "
    "as RocketMQ's tools.yml, and `--tlsConfigFile FILE`, a tls.properties. Without them it reads the "
    "variables of "
    "libledgermq: `LEDGERMQ_ACCESS_KEY_FILE`, `LEDGERMQ_TLS_CONFIG_FILE`, `LEDGERMQ_TLS_TRUST_CERT_PATH` and "
    "others.",
    "A verb that only reads takes `--watch SECONDS`. It prints again and again, also while the cluster does "
    "not answer; with `--json` one value a line.",
    "A verb that changes something takes `--dry-run`. It reads what it needs, and prints its plan or the "
    "requests that it would send. That is no promise that the servers would accept them.",
    "A change at several broker groups or nameservers is made at each by itself. When one fails, the output "
    "says where it was made.",
    "The exit status is 0 for success, 1 for a failure, 2 for an unknown verb or an unknown or missing "
    "option. Some verbs succeed with bad news: `reconcile` and `doctor` have 3 and 4 as well; `spoolReplay`, "
    "`canStop` and "
    "`waitReady` have 3.",
    "A verb may be written as two words: `spool list` is `spoolList`.",
    "`mqadmin help bash` and `mqadmin help zsh` print shell completion, `mqadmin help man` and `mqadmin help "
    "markdown` this manual.",
    NULL};

static const char *required(const struct admin_option *o)
{
    return o->kind == OPT_REQUIRED ? " (required)" : "";
}

static const char *argument(const struct admin_option *o)
{
    return o->kind == OPT_FLAG ? "" : " VALUE";
}

static const char *effect(const struct admin_verb *v)
{
    return v->flags & VERB_CHANGES ? " Has `--dry-run`." : "";
}

/* ---- -h ---- */

void help_verbs(const struct admin_subject *const *subjects)
{
    printf("usage: mqadmin <verb> [options]\n"
           "       mqadmin help <verb>|man|markdown|bash|zsh\n");
    for (; *subjects; subjects++) {
        printf("\n%s\n", (*subjects)->title);
        for (const struct admin_verb *const *v = (*subjects)->verbs; *v; v++)
            printf("   %-24s %s\n", (*v)->name, (*v)->meaning);
    }
}

void help_options(const struct admin_verb *v)
{
    printf("usage: mqadmin %s [options]: %s\n", v->name, v->meaning);
    const struct admin_option *o;
    for (uint32_t i = 0; (o = admin_option_at(v, i)); i++) {
        printf(o->letter ? " -%c," : "    ", o->letter);
        printf("--%-24s %s%s\n", o->name, o->meaning, required(o));
    }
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
        else
            printf(strchr("-\\", *text) ? "\\%c" : "%c", *text);
}

static void man_verb(const struct admin_verb *v)
{
    printf("\n.SS %s\n", v->name);
    roff(v->meaning);
    putchar('.');
    roff(effect(v));
    for (const struct admin_option *o = v->options; o->name; o++) {
        printf("\n.TP\n\\fB\\-%c\\fR, \\fB\\-\\-%s\\fI%s\\fR%s\n", o->letter, o->name, argument(o),
               required(o));
        roff(o->meaning);
    }
}

void help_man(const struct admin_subject *const *subjects)
{
    printf(".TH MQADMIN 1 \"\" LedgerMQ\n.nh\n.ds AD l\n.ad l\n"
           ".SH NAME\nmqadmin \\- " PURPOSE "\n"
           ".SH SYNOPSIS\n\\fBmqadmin\\fR \\fIverb\\fR [\\fIoptions\\fR]\n"
           ".SH DESCRIPTION");
    for (const char *const *paragraph = description; *paragraph; paragraph++) {
        printf("\n.PP\n");
        roff(*paragraph);
    }
    for (; *subjects; subjects++) {
        printf("\n.SH %s", (*subjects)->title);
        for (const struct admin_verb *const *v = (*subjects)->verbs; *v; v++)
            man_verb(*v);
    }
    printf("\n.SH Verbs of RocketMQ that are refused");
    const char *verbs, *why;
    for (uint32_t i = 0; (verbs = refused_at(i, &why)); i++) {
        printf("\n.TP\n\\fB%s\\fR\n", verbs);
        roff(why);
    }
    putchar('\n');
}

/* ---- docs/reference/mqadmin.md ---- */

static void markdown_verb(const struct admin_verb *v)
{
    printf("\n### %s\n\n%s.%s\n%s", v->name, v->meaning, effect(v), v->options[0].name ? "\n" : "");
    for (const struct admin_option *o = v->options; o->name; o++)
        printf("- `-%c`, `--%s%s`%s: %s\n", o->letter, o->name, argument(o), required(o), o->meaning);
}

void help_markdown(const struct admin_subject *const *subjects)
{
    printf("# mqadmin: " PURPOSE "\n");
    for (const char *const *paragraph = description; *paragraph; paragraph++)
        printf("\n%s\n", *paragraph);
    for (; *subjects; subjects++) {
        printf("\n## %s\n", (*subjects)->title);
        for (const struct admin_verb *const *v = (*subjects)->verbs; *v; v++)
            markdown_verb(*v);
    }
    printf("\n## Verbs of RocketMQ that are refused\n\n| verbs | why |\n|---|---|\n");
    const char *verbs, *why;
    for (uint32_t i = 0; (verbs = refused_at(i, &why)); i++)
        printf("| %s | %s |\n", verbs, why);
}
