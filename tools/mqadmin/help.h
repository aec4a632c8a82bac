/* help.h - what is written from the rows of the verbs. `subjects` ends with NULL. */
#ifndef TOOLS_MQADMIN_HELP_H
#define TOOLS_MQADMIN_HELP_H

#include "tools/mqadmin/cli/verb.h"

typedef void help_page(const struct admin_subject *const *subjects);

help_page help_daily, help_verbs, help_man; /* help.c */
help_page help_markdown;                    /* reference.c */
help_page completion_bash, completion_zsh;  /* completion.c */
void help_options(const struct admin_verb *v);
/* Lists the verbs whose names begin so. */
void help_starting(const struct admin_subject *const *subjects, const char *prefix, FILE *to);
/* Lists the verbs that are spelled with this noun. */
void help_actions(const struct admin_subject *const *subjects, const char *noun, FILE *to);

/* What the man page and the reference share. */
#define HELP_PURPOSE "administer a LedgerMQ cluster"
extern const char *const help_description[];             /* paragraphs; NULL ends them */
const char *help_marks(const struct admin_option *o);    /* such as " (required)" */
const char *help_argument(const struct admin_option *o); /* " VALUE", or "" for a flag */
const char *help_effect(const struct admin_verb *v);     /* the sentence about --dry-run, or "" */

#endif
