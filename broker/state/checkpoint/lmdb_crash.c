/* lmdb_crash.c - see lmdb_crash.h. */
#include "broker/state/checkpoint/lmdb_crash.h"

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "common/base/ensure.h"

static const int signals[] = {SIGSEGV, SIGBUS, SIGABRT};
#define SIGNALS (sizeof signals / sizeof signals[0])

#define FULL_BELOW_BYTES (4u << 20) /* A full Btrfs still shows some space. */

static struct sigaction previous[SIGNALS];
static _Thread_local const char *volatile watched_dir;

/* Not through the logger, which a signal handler must not call. */
static bool say(const char *text)
{
    return write(STDERR_FILENO, text, strlen(text)) >= 0;
}

static bool is_full(const char *dir)
{
    struct statfs fs;
    return statfs(dir, &fs) == 0 && fs.f_blocks > 0 &&
           fs.f_bavail * (unsigned long long)fs.f_bsize < FULL_BELOW_BYTES;
}

static void on_signal(int number, siginfo_t *info, void *context)
{
    (void)context;
    if (watched_dir && say(watched_dir)) {
        if (number == SIGBUS && is_full(watched_dir))
            say("/lock.mdb: the disk is full, and its file system needs space even to overwrite this file. "
                "Free some space, then start the broker again\n");
        else
            say("/data.mdb: LMDB has crashed, so this file is probably damaged or cannot be read. "
                "Start the broker again: it checks the file, and repairs it\n");
        _exit(1);
    }
    for (size_t i = 0; i < SIGNALS; i++)
        sigaction(signals[i], &previous[i], NULL);
    if (info->si_code <= 0) /* it was sent; a bad access comes again by itself when we return */
        raise(number);
}

static void install(void)
{
    struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    for (size_t i = 0; i < SIGNALS; i++)
        ENSURE(sigaction(signals[i], &action, &previous[i]) == 0);
}

void lmdb_crash_watch(const char *dir)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    ENSURE(pthread_once(&once, install) == 0);
    watched_dir = dir;
}

void lmdb_crash_unwatch(void)
{
    watched_dir = NULL;
}
