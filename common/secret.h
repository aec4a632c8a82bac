/*
 * secret.h - keeps passwords and keys out of core dumps and out of freed memory. Any thread.
 *
 * Code that takes in a secret calls secret_held(). In our own programs that makes the process "not dumpable"
 * (PR_SET_DUMPABLE): Linux then writes no core dump, not even into a pipe of core_pattern, which `ulimit -c 0` does not
 * stop. Other processes of the same user can no longer attach a debugger or read /proc/PID/{mem,environ,fd}; root can.
 *
 * A program that merely links libledgermq never calls secret_guard_process(), so its process stays as it is.
 */
#ifndef COMMON_SECRET_H
#define COMMON_SECRET_H

/* With the value "true" in the environment, our programs stay dumpable whatever they hold. */
#define SECRET_DUMPS_VARIABLE "LEDGERMQ_CORE_DUMPS"

/* For main(), before it reads a secret or starts a thread. */
void secret_guard_process(void);
/* This process has a secret in its memory, or is about to. Cheap from the second call on. */
void secret_held(void);

/* Overwrites a text and frees it. NULL is allowed. */
void secret_free(char *text);

#endif
