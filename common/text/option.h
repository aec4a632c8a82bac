/* option.h - the rule for an option that takes one value and is given again: the last value counts, with a notice. */
#ifndef COMMON_OPTION_H
#define COMMON_OPTION_H

#include "common/base/bytes.h"

/* Stores `value`, which is lent, in *slot. If that replaces a different value, a notice on stderr names the program and
 * the option, such as "--topic". It quotes neither value, since they may be secret. */
void option_set(const char **slot, const char *value, const char *program, struct str option);

#endif
