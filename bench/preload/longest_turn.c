/*
 * longest_turn.c - records the most processor time that a broker's main thread has spent between two epoll_wait calls.
 *
 * The file $LONGEST_TURN_DIR/<pid> holds it in nanoseconds, as a native 64-bit integer. A reader may set it to 0.
 */
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static int (*next_epoll_wait)(int, struct epoll_event *, int, int);
static thread_local volatile uint64_t *longest_ns; /* Only a broker's main thread has it. */
static uint64_t woke_ns;

[[gnu::constructor]] static void open_record()
{
    next_epoll_wait = dlsym(RTLD_NEXT, "epoll_wait");
    const char *dir = getenv("LONGEST_TURN_DIR");
    if (!dir || strcmp(program_invocation_short_name, "mqbroker") != 0)
        return;
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/%d", dir, getpid());
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    void *record = fd >= 0 && ftruncate(fd, sizeof *longest_ns) == 0
                       ? mmap(nullptr, sizeof *longest_ns, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0)
                       : MAP_FAILED;
    if (record == MAP_FAILED) {
        perror(path);
        _exit(1);
    }
    close(fd);
    longest_ns = record;
}

static uint64_t thread_time_ns()
{
    struct timespec now;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): glibc's names are reserved. */
int epoll_wait(int fd, struct epoll_event *events, int max_events, int timeout_ms)
{
    if (!longest_ns)
        return next_epoll_wait(fd, events, max_events, timeout_ms);
    /* A wait takes no processor time, so one reading in a turn is enough. */
    uint64_t now_ns = thread_time_ns();
    if (now_ns - woke_ns > *longest_ns)
        *longest_ns = now_ns - woke_ns;
    woke_ns = now_ns;
    return next_epoll_wait(fd, events, max_events, timeout_ms);
}
