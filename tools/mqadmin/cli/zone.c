/* zone.c - names the time zone of the times that were printed; see zone.h. */
#include "tools/mqadmin/cli/zone.h"

#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>

#define OFFSET_TEXT_MAX 64u

static bool is_noted, is_printed;
static long least_offset_s, greatest_offset_s; /* they differ across a change to summer time */

void zone_note(const struct tm *local)
{
    if (!is_noted || local->tm_gmtoff < least_offset_s)
        least_offset_s = local->tm_gmtoff;
    if (!is_noted || local->tm_gmtoff > greatest_offset_s)
        greatest_offset_s = local->tm_gmtoff;
    is_noted = true;
}

static const char *offset_text(long offset_s, char text[OFFSET_TEXT_MAX])
{
    long minutes = labs(offset_s) / 60;
    snprintf(text, OFFSET_TEXT_MAX, "UTC%c%02ld:%02ld", offset_s < 0 ? '-' : '+', minutes / 60, minutes % 60);
    return text;
}

/* The offset is named and not TZ, because the C library silently takes UTC for a zone that it has no file for. */
void zone_print(void)
{
    if (!is_noted || is_printed)
        return;
    is_printed = true;
    char least[OFFSET_TEXT_MAX], greatest[OFFSET_TEXT_MAX];
    bool differ = least_offset_s != greatest_offset_s;
    fflush(stdout);
    fprintf(stderr, "mqadmin: times are local, %s%s%s\n", offset_text(least_offset_s, least),
            differ ? " or " : "", differ ? offset_text(greatest_offset_s, greatest) : "");
}
