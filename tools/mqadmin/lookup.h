/* lookup.h - finds subcommands by the words that people type. `subjects` and `words` end with NULL. */
#ifndef TOOLS_MQADMIN_LOOKUP_H
#define TOOLS_MQADMIN_LOOKUP_H

#include "tools/mqadmin/cli/verb.h"

#define LOOKUP_NAME_SIZE ADMIN_NAME_SIZE

/* A subcommand whose name is one of these and one more word is shown as two words. NULL ends the list. */
extern const char *const lookup_nouns[];

/* Returns the subcommands for `at` from 0 on, and NULL after the last. */
const struct admin_verb *lookup_at(const struct admin_subject *const *subjects, uint32_t at);
/* Returns the subcommand of this name, or NULL. */
const struct admin_verb *lookup_name(const struct admin_subject *const *subjects, const char *name);
/* Returns the place of the first word after the shared options that may stand before a subcommand. */
char **lookup_skip_options(char **words);
/* Removes the one or two words of a subcommand, and leaves its options. `typed` gets those words. If there is no such
 * subcommand, it returns NULL. */
const struct admin_verb *lookup_take(const struct admin_subject *const *subjects, char **words,
                                     char typed[ADMIN_NAME_SIZE]);
/* Returns the noun that this word is, also in the plural, or NULL. */
const char *lookup_noun(const char *word);
/* Returns `text`, with the name as help shows it: "topic create", but "updateTopic". */
const char *lookup_spell(const struct admin_verb *v, char text[LOOKUP_NAME_SIZE]);
/* Returns the second word of that spelling, which lies in `text`, if the first is `noun`. Otherwise it returns NULL. */
const char *lookup_action(const struct admin_verb *v, const char *noun, char text[LOOKUP_NAME_SIZE]);
/* Returns the subcommand that the first one or two words probably mean, or NULL. */
const struct admin_verb *lookup_guess(const struct admin_subject *const *subjects, char *const *words);

#endif
