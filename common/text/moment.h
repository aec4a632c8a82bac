/* moment.h - a point in time as people type it in an option. docs/reference/files.md lists the forms. Any thread. */
#ifndef COMMON_MOMENT_H
#define COMMON_MOMENT_H

#include "common/base/bytes.h"
#include "common/base/err.h"

#define MOMENT_TEXT_SIZE 160u

struct moment {
    int64_t ms; /* since 1970; never negative. "beginning" is 0, and "end" INT64_MAX. */
    /* How the text was understood, with the zone: "2026-12-27T00:00:00.000+08:00 (local time, TZ=Asia/Shanghai)". Empty
     * for those two words, and for a number of ms, which is taken as it is. */
    char understood[MOMENT_TEXT_SIZE];
};

/* ERR_INVALID, with the cause alone: it has no known form, could mean two times, or names one that does not exist. */
int moment_read(const char *text, struct moment *out, struct err *err) MUSTCHECK;

#endif
