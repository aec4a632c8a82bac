/* size_text.c - formats sizes with binary units; see size_text.h. */
#include "common/text/size_text.h"

#include <stdio.h>

struct size_text size_text(uint64_t bytes)
{
    static const char *const units[] = {"bytes", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    unsigned unit = 0;
    for (uint64_t left = bytes; left >= 1024; left /= 1024)
        unit++;
    struct size_text size;
    snprintf(size.text, sizeof size.text, "%.*f %s", unit > 0,
             (double)bytes / (double)(UINT64_C(1) << 10 * unit), units[unit]);
    return size;
}
