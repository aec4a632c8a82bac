/*
 * child.h - runs one shell command at a time beside the loop, which never waits for it. For notify.c; loop thread.
 *
 * Its input is a file in memory and not a pipe, so a command that does not read holds nobody up. What it prints goes to
 * the console's log. When its time is up it is killed, with all that it has started.
 */
#ifndef CONSOLE_CHILD_H
#define CONSOLE_CHILD_H

#include <sys/types.h>

#include "common/base/bytes.h"
#include "common/runtime/loop.h"

/* `failure` says in words how the command has ended; NULL: with status 0. */
typedef void child_done(void *arg, const char *failure);

struct child {
    pid_t pid; /* 0: none runs */
    uint64_t deadline_ms;
    struct timer look;
    child_done *done;
    void *arg;
};

/* *c must stay where it is. */
void child_init(struct child *c, struct loop *loop, child_done *done, void *arg);
/* None may be running. `done` is called once; inside this call if the command cannot be started. */
void child_run(struct child *c, const char *command, struct str input, uint64_t timeout_ms);
void child_release(struct child *c); /* kills what runs, without `done` */

#endif
