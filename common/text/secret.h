/*
 * secret.h - keeps passwords and keys out of core dumps, freed memory and what is shown to people. Any thread.
 *
 * Code that takes in a secret calls secret_held(). In our own programs that makes the process "not dumpable"
 * (PR_SET_DUMPABLE): Linux then writes no core dump, not even into a pipe of core_pattern, which `ulimit -c 0` does not
 * stop. Other processes of the same user can no longer attach a debugger or read /proc/PID/{mem,environ,fd}; root can.
 *
 * A program that merely links libledgermq never calls secret_guard_process(), so its process stays as it is.
 */
#ifndef COMMON_SECRET_H
#define COMMON_SECRET_H

#include <stdbool.h>

struct buf;

/* With the value "true" in the environment, our programs stay dumpable whatever they hold. */
#define SECRET_DUMPS_VARIABLE "LEDGERMQ_CORE_DUMPS"

/* For main(), before it reads a secret or starts a thread. */
void secret_guard_process(void);
/* This process has a secret in its memory, or is about to. Cheap from the second call on. */
void secret_held(void);

/* Overwrites a text and frees it. NULL is allowed. */
void secret_free(char *text);
/* The same for the only reference to a buffer, such as a key file from whole_file_read. */
void secret_free_buf(struct buf *bytes);

/* Whether a field or setting of this name may hold a secret, such as "secretKey" or "tls.server.keyPassword". For names
 * that come from outside, RocketMQ's included; our own settings say it in their row (CONF_SECRET_ROW). */
bool secret_is_named(const char *name);

#endif
