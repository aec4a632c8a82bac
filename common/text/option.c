/* option.c - tells the user when a repeated option replaces a value; see option.h. */
#include "common/text/option.h"

#include "common/base/escape.h"

void option_set(const char **slot, const char *value, const char *program, struct str option)
{
    if (*slot && strcmp(*slot, value) != 0)
        escape_fprintf(stderr, "%s: %.*s is given more than once; only the last value counts\n", program,
                       (int)option.len, option.p);
    *slot = value;
}
