/* difference.h - what has changed between two JSON texts, for the event stream. No state. */
#ifndef CONSOLE_HTTP_DIFFERENCE_H
#define CONSOLE_HTTP_DIFFERENCE_H

#include "common/json/json.h"

/* Writes an array of changes, each the way to a value and the new value: [[["rows",3,"lag"],1204]]. An
 * array whose length differs, or an object whose keys do, is one changed value. False, and nothing written,
 * when that is so at the top. */
bool difference_write(struct jw *w, struct str was, struct str is);

#endif
