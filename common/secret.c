/* secret.c - see secret.h. */
#include "common/secret.h"

#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>

#include "common/log.h"

static atomic_bool awaits_first_secret;

void secret_guard_process(void)
{
    const char *allowed = getenv(SECRET_DUMPS_VARIABLE);
    awaits_first_secret = !allowed || strcmp(allowed, "true") != 0;
}

void secret_held(void)
{
    if (awaits_first_secret && atomic_exchange(&awaits_first_secret, false) && prctl(PR_SET_DUMPABLE, 0) != 0)
        LOG_WARN("core dumps cannot be switched off, and would hold secrets", "call=prctl");
}

void secret_free(char *text)
{
    if (text)
        explicit_bzero(text, strlen(text));
    free(text);
}
