/* scratch.c - makes a private temporary directory, and removes it when a signal ends the process. */
#include "tools/mqrecover/scratch.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "broker/pipeline/config/settings.h"
#include "dledger/snapshot/files.h"

#define STATUS_SIGNALLED 128
#define LIST_BYTES       512
#define LENGTH_AT        16 /* These two are offsets in a record of getdents64. */
#define NAME_AT          19

static char scratch[FILES_PATH_MAX];

/* Unlike dir_remove it allocates nothing, so a signal handler may call it. No name in the tree begins with a dot. */
static void remove_tree(int parent, const char *name) /* NOLINT(misc-no-recursion): it has four levels. */
{
    int fd = openat(parent, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd >= 0) {
        char list[LIST_BYTES];
        unsigned short step = 0;
        for (long len; (len = syscall(SYS_getdents64, fd, list, sizeof list)) > 0;) {
            for (const char *at = list; at < list + len; at += step) {
                const char *child = at + NAME_AT;
                memcpy(&step, at + LENGTH_AT, sizeof step);
                if (child[0] != '.')
                    remove_tree(fd, child);
            }
        }
        close(fd);
    }
    (void)unlinkat(parent, name, fd >= 0 ? AT_REMOVEDIR : 0);
}

/* Other threads block signals, so the main thread stands still meanwhile. */
static void on_signal(int number)
{
    sigset_t own;
    remove_tree(AT_FDCWD, scratch);
    sigemptyset(&own);
    sigaddset(&own, number);
    (void)pthread_sigmask(SIG_UNBLOCK, &own, NULL);
    (void)raise(number);
    _exit(STATUS_SIGNALLED + number); /* A container's first process outlives raise(). */
}

/* A signal that is ignored, as under nohup, stays so. */
static void catch_signal(int number)
{
    struct sigaction old, action = {.sa_handler = on_signal, .sa_flags = (int)SA_RESETHAND};
    sigfillset(&action.sa_mask);
    ENSURE(sigaction(number, NULL, &old) == 0);
    if (old.sa_handler != SIG_IGN)
        ENSURE(sigaction(number, &action, NULL) == 0);
}

/* A container may have no /var/tmp and a small /tmp, but its volume has room for a group's state. */
static const char *default_parent(const char *store_dir)
{
    if (access("/var/tmp", W_OK) == 0)
        return "/var/tmp";
    return store_dir && access(store_dir, W_OK) == 0 ? store_dir : "/tmp";
}

int scratch_make(const char *parent, const char *store_dir, const char **path, struct err *err)
{
    ENSURE(scratch[0] == '\0');
    parent = parent ? parent : getenv("TMPDIR");
    parent = parent && *parent ? parent : default_parent(store_dir);
    if (strlen(parent) > SETTINGS_DIR_MAX)
        return err_set(err, ERR_INVALID, "--scratch: the path has more than %u bytes", SETTINGS_DIR_MAX);
    path_join(scratch, parent, "mqrecover-XXXXXX");
    if (!mkdtemp(scratch))
        return file_failed(parent, "cannot serve as --scratch", err);
    catch_signal(SIGINT);
    catch_signal(SIGTERM);
    catch_signal(SIGHUP);
    *path = scratch;
    return 0;
}
