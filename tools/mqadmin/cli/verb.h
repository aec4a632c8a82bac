/*
 * verb.h - what a verb of mqadmin is: a row and a function. The command line, help, shell completion and the manual are
 * all made from the rows. tools/README.md says how to add one.
 */
#ifndef TOOLS_MQADMIN_VERB_H
#define TOOLS_MQADMIN_VERB_H

#include <stdio.h>

#include "admin/site.h"
#include "common/rpc/namesrv_list.h"

#define ADMIN_OPTIONS_MAX 16u /* of a verb, and the empty one that ends them */
#define ADMIN_VERBS_MAX   16u /* of a subject, and the NULL that ends them */
#define ADMIN_FILES_MAX   256u
#define ADMIN_NAME_SIZE   80u /* of a subcommand or an option, as it is typed */

enum option_kind {
    OPT_FLAG,     /* has no value */
    OPT_VALUE,    /* has one, and may be left out */
    OPT_BOOLEAN,  /* true or false, and may be left out; given without a value, it is true */
    OPT_REQUIRED, /* has one, and must be given */
    OPT_NAME,     /* as OPT_REQUIRED, but its value may also stand alone; a verb has one at most */
    OPT_SECRET,   /* as OPT_VALUE, and its value is wiped from the process list */
    OPT_INTERVAL, /* RocketMQ's name for --watch */
    OPT_UNUSED, /* as OPT_VALUE, for RocketMQ's scripts; it causes a notice, and `meaning` begins with NO_EFFECT */
    OPT_UNUSED_FLAG, /* the same without a value */
    OPT_REFUSED, /* RocketMQ's, with a value; `meaning` begins with "refused: " and says what to do instead */
    OPT_SHORTCUT, /* a flag that gives its own name as a value to the option before it */
    OPT_MASK = 0x0f,
    /* One of these may be added to OPT_VALUE or OPT_REQUIRED. The values of a repeated option then add up. */
    LIST_COMMAS = 0x10,
    LIST_SEMICOLONS = 0x20,
    LIST_BLANKS = 0x30,
    LIST_TAGS = 0x40,  /* "a || b" */
    LIST_FILES = 0x50, /* They are in `files` of struct admin; a verb has one such option at most. */
    LIST_MASK = 0x70,
    /* Added to OPT_VALUE or OPT_REQUIRED, it makes the option positional too. Bare words fill these in their order. */
    STANDS_ALONE = 0x80,
};

struct admin_option {
    char letter; /* by which the verb asks for it; not n or h */
    const char *name;
    unsigned kind;       /* enum option_kind */
    const char *meaning; /* ends with the default in parentheses; "(=perm)" takes it from the model */
};

#define NO_EFFECT "without effect: "

/* Returns the option's meaning as users read it. The text lasts until the next call. */
const char *admin_option_meaning(const struct admin_option *o);

static inline bool admin_option_is_flag(const struct admin_option *o)
{
    return o->kind == OPT_FLAG || o->kind == OPT_UNUSED_FLAG || o->kind == OPT_SHORTCUT;
}

static inline bool admin_option_is_required(const struct admin_option *o)
{
    return (o->kind & OPT_MASK) == OPT_REQUIRED || o->kind == OPT_NAME;
}

static inline bool admin_option_stands_alone(const struct admin_option *o)
{
    return o->kind & STANDS_ALONE || o->kind == OPT_NAME;
}

enum verb_flags {
    VERB_READS = 0,   /* has --watch, and cannot change the cluster: dry_run.h */
    VERB_CHANGES = 1, /* has --dry-run, which prints the requests that it would make instead of its output */
    VERB_PLANS = 2,   /* with VERB_CHANGES: in a dry run it says by itself what would happen */
    VERB_NAMESRV = 4, /* is of no use without a nameserver */
    /* It needs all broker groups, of the cluster -c if that is given, unless -b names one: whole.h. */
    VERB_OF_CLUSTER = 8,
    VERB_OF_TOPIC = 16, /* the same, but with -t only those that have this topic */
    /* Its change reaches the members that are down, and it says itself where that fails (following.h). */
    VERB_SHARES = 32,
    VERB_SHARES_ACCOUNTS = 64, /* the same for users and roles */
    VERB_ONE_CLUSTER = 128,    /* Without -b and -c, -c becomes the only cluster: connection.h. */
    VERB_LOCAL = 256,          /* It asks no server, so no profile or variable applies. */
    VERB_JOINS = 512,          /* It is meant for a group of another cluster: cluster_guard.h. */
    VERB_GIVES_UP = 1024,      /* Its name says that it gives messages up, so a script needs no --discard. */
};

/* One call of a verb. */
struct admin {
    const struct admin_verb *verb;
    char name[ADMIN_NAME_SIZE]; /* as it was typed, for messages: "topic create" or "topicCreate" */
    const char *values[ADMIN_OPTIONS_MAX]; /* by position among the verb's options */
    const char *files[ADMIN_FILES_MAX];
    uint32_t file_count;
    const char *interval; /* of --watch, as typed */
    struct addresses namesrv;
    const char *namesrv_text;
    struct namesrv_list *namesrv_list; /* or NULL; first_ping.h takes `namesrv` from it */
    uint32_t namesrv_edition;
    const char *key_file, *tls_file, *profile;   /* or NULL */
    const char *typed_key_file, *typed_tls_file; /* They are NULL unless an option has named them. */
    uint64_t cluster_id;                         /* of the profile, or 0 */
    bool has_profile_nameservers;
    char only_cluster[ROUTE_NAME_MAX];
    struct credentials *credentials;
    bool json, dry_run, help;
    int64_t watch_s;        /* 0: once */
    int exit_status;        /* set by a verb that succeeds and has bad news; 1 if a part was not done */
    struct site site;       /* It borrows `namesrv`. */
    struct report *report;  /* of report.c */
    struct admin_out *held; /* of dry_run.c: an array of the requests held back */
};

struct admin_verb {
    const char *name, *meaning;
    int (*run)(struct admin *a, struct err *err); /* 0, or ERR_* with words */
    unsigned flags;
    struct admin_option options[ADMIN_OPTIONS_MAX];
};

/* The verbs of one file. */
struct admin_subject {
    const char *title;
    const struct admin_verb *verbs[ADMIN_VERBS_MAX];
};

/* The options of a verb for `at` from 0 on, its own and then those that verbs share; NULL behind the last. */
const struct admin_option *admin_option_at(const struct admin_verb *v, uint32_t at);
/* Returns the option that a word such as "-t" or "--topic" names, or NULL. */
const struct admin_option *admin_find_option(const struct admin_verb *v, struct str word);
/* Returns the short commands' name for an option of RocketMQ's, such as "since", or else its own. Both are accepted. */
const char *admin_option_alias(const struct admin_verb *v, const struct admin_option *o);
/* Returns the verb's first option whose value may stand alone, or NULL. */
const struct admin_option *admin_name_option(const struct admin_verb *v);
/* Fill `a` from the words behind a->verb on the command line, which end with NULL. ERR_INVALID says what is wrong. */
int admin_read_options(struct admin *a, char **words, struct err *err) MUSTCHECK;

/* Value of an option or NULL. */
const char *admin_value(const struct admin *a, char letter);
bool admin_has(const struct admin *a, char letter);
bool admin_has_any(const struct admin *a, const char *letters);
/* -c is a count for some verbs, and -b a time. NULL: the option is not given, or its long name begins otherwise. */
const char *admin_value_named(const struct admin *a, char letter, const char *name);
/* Gives one of the verb's options a value, which is lent. */
void admin_set(struct admin *a, char letter, const char *value);
/* A whole number; absent: def. ERR_INVALID names the option. */
int admin_number(const struct admin *a, char letter, int64_t def, int64_t min, int64_t max, int64_t *out,
                 struct err *err) MUSTCHECK;
/* The same for a duration or size, such as 30s or 8MB. The bounds, the result and a bare number are in `unit`. */
int admin_quantity(const struct admin *a, char letter, const char *unit, int64_t def, int64_t min,
                   int64_t max, int64_t *out, struct err *err) MUSTCHECK;
/* A time in a form of common/text/moment.h; absent: def. How it was understood is printed on stderr. */
int admin_moment(const struct admin *a, char letter, int64_t def, int64_t *out_ms, struct err *err) MUSTCHECK;
/* Returns true if the option is "end", "now" or "-1", or absent. These mean the end of each queue. */
bool admin_names_end(const struct admin *a, char letter);
/* The time to which offsets are reset. It is -1 for the end. */
int admin_reset_moment(const struct admin *a, char letter, int64_t *out_ms, struct err *err) MUSTCHECK;
/* The moments of -`begin_letter` (0) and -e (INT64_MAX). ERR_INVALID also when they run backwards. */
int admin_period(const struct admin *a, char begin_letter, int64_t *begin_ms, int64_t *end_ms,
                 struct err *err) MUSTCHECK;
/* "true" or "false"; absent: def. */
int admin_bool(const struct admin *a, char letter, bool def, bool *out, struct err *err) MUSTCHECK;
/* An option that narrows something down is absent, or has this value. */
bool admin_allows(const struct admin *a, char letter, const char *value);
/* Take the next item from a list in which any of the characters `between` separate them. False: none is left. */
bool admin_next_item(const char **list, const char *between, struct str *item);

#endif
