/*
 * switches.h - lets one build hold many mutants, each of which a test run can switch on.
 *
 * All processes of a run map the file /tmp/mutants, which sandbox.py writes. It has two bytes for each mutant: the
 * first switches it on, and the second is set once a process has come to where the mutant could make a difference.
 */
#ifndef TESTS_MUTATION_SWITCHES_H
#define TESTS_MUTATION_SWITCHES_H

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

struct mutant_switch {
    unsigned char on, reached;
};

static struct mutant_switch *mutant_switches;

/* The simulator replaces the C library's file functions, so this makes the system calls itself. */
__attribute__((constructor)) static void mutant_map_switches(void)
{
    long fd = syscall(SYS_openat, AT_FDCWD, "/tmp/mutants", O_RDWR);
    if (fd < 0)
        return;
    long size = syscall(SYS_lseek, fd, 0L, SEEK_END);
    mutant_switches =
        (struct mutant_switch *)syscall(SYS_mmap, 0L, size, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0L);
    syscall(SYS_close, fd);
}

static inline int mutant_is_on(int number)
{
    if (!mutant_switches)
        return 0;
    if (!mutant_switches[number].reached)
        mutant_switches[number].reached = 1;
    return mutant_switches[number].on;
}

#define MUTANT_NEGATE(number, value) (!!(value) != mutant_is_on(number))

#define MUTANT_DELETE(number)   \
    if (mutant_is_on(number)) { \
    } else

/* `a || b` is `a ? 1 : b`, and `a && b` is `!a ? 0 : b`. */
#define MUTANT_LOGICAL(number, is_or, a, b) \
    (!!(a) == ((is_or) != mutant_is_on(number)) ? (is_or) != mutant_is_on(number) : !!(b))

/* Adding 0 gives a bit field a type that __auto_type takes. */
#define MUTANT_CHOOSE(number, when, old, new, a, b)                                     \
    ({                                                                                  \
        __auto_type mutant_a = (a) + 0;                                                 \
        __auto_type mutant_b = (b) + 0;                                                 \
        (when) && mutant_is_on(number) ? mutant_a new mutant_b : mutant_a old mutant_b; \
    })
#define MUTANT_BOUNDARY(number, old, new, a, b)   MUTANT_CHOOSE(number, mutant_a == mutant_b, old, new, a, b)
#define MUTANT_ARITHMETIC(number, old, new, a, b) MUTANT_CHOOSE(number, 1, old, new, a, b)

#endif
