/* hint.h - writes the commands that mqadmin suggests, such as a remedy or an undo, so that a user can paste them. */
#ifndef TOOLS_MQADMIN_CLI_HINT_H
#define TOOLS_MQADMIN_CLI_HINT_H

#include "tools/mqadmin/cli/verb.h"

/* Appends the word, quoted for a shell where needed. Appends nothing and returns false if it is NULL, empty, or not
 * printable ASCII: a terminal would act on a control character before the shell sees any quote. */
bool hint_put_word(struct bld *out, const char *word);
/* Appends the options that reach the same cluster with the same key and TLS as this call, each after a blank. */
void hint_put_connection(struct bld *out, const struct admin *a);

#endif
