/*
 * notify.h - alarms without Prometheus: tells notifyCommand of problems that have begun, that last, and that are over
 * (docs/operate/monitoring.md has the JSON). Loop thread.
 *
 * The command runs at most once in notifyGatherMs, with all the news. They count as told when it ends with status 0;
 * until then they are part of each further run. Memory only: a console that starts anew tells of all problems again.
 */
#ifndef CONSOLE_NOTIFY_H
#define CONSOLE_NOTIFY_H

#include "common/runtime/loop.h"
#include "console/cache/problems.h"
#include "console/config/settings.h"

/* Takes the hook of `problems`, before their first round. All three must outlive. NULL without notifyCommand. */
struct notify *notify_new(struct loop *loop, const struct settings *settings, struct problems *problems);
void notify_free(struct notify *n); /* NULL is allowed */

#endif
