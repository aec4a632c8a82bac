/* shell.c - starts a shell command with only its standard streams. Close-on-exec is not enough for that, because
 * libraries open descriptors without it, as LMDB does with its data file. */
#include "common/runtime/shell.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The static functions return 0 or an errno. */

static int close_other_descriptors(posix_spawn_file_actions_t *files)
{
#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 34
    return posix_spawn_file_actions_addclosefrom_np(files, STDERR_FILENO + 1);
#else
    /* A descriptor that another thread opens after this listing depends on close-on-exec. */
    DIR *open_files = opendir("/proc/self/fd");
    if (!open_files)
        return errno;
    int error = 0;
    for (const struct dirent *entry; error == 0 && (entry = readdir(open_files));) {
        int fd = (int)strtol(entry->d_name, NULL, 10);
        if (fd > STDERR_FILENO)
            error = posix_spawn_file_actions_addclose(files, fd);
    }
    closedir(open_files);
    return error;
#endif
}

static int set_stream(posix_spawn_file_actions_t *files, int fd, int stream)
{
    if (fd == SHELL_DEV_NULL)
        return posix_spawn_file_actions_addopen(files, stream, "/dev/null", O_RDWR, 0);
    ENSURE(fd >= 0);
    return fd == stream ? 0 : posix_spawn_file_actions_adddup2(files, fd, stream);
}

static int spawn(const char *command, const posix_spawn_file_actions_t *files, pid_t *pid)
{
    sigset_t none, all;
    sigemptyset(&none);
    sigfillset(&all);
    posix_spawnattr_t attributes;
    ENSURE(posix_spawnattr_init(&attributes) == 0);
    posix_spawnattr_setsigmask(&attributes, &none);
    posix_spawnattr_setsigdefault(&attributes, &all);
    posix_spawnattr_setflags(&attributes,
                             POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);
    const char *arguments[] = {"sh", "-c", command, NULL};
    int error = posix_spawn(pid, "/bin/sh", files, &attributes, (char **)arguments, environ);
    posix_spawnattr_destroy(&attributes);
    /* Under QEMU, posix_spawn() can return before the child has made its group. Once it has, this call is harmless. */
    if (error == 0)
        (void)setpgid(*pid, *pid);
    return error;
}

int shell_start(const char *command, struct shell_streams streams, pid_t *pid, struct err *err)
{
    posix_spawn_file_actions_t files;
    ENSURE(posix_spawn_file_actions_init(&files) == 0);
    pid_t child = 0;
    int error = set_stream(&files, streams.input, STDIN_FILENO);
    error = error != 0 ? error : set_stream(&files, streams.output, STDOUT_FILENO);
    error = error != 0 ? error : set_stream(&files, streams.errors, STDERR_FILENO);
    error = error != 0 ? error : close_other_descriptors(&files);
    error = error != 0 ? error : spawn(command, &files, &child);
    posix_spawn_file_actions_destroy(&files);
    if (error != 0)
        return err_set(err, ERR_IO, "cannot start /bin/sh: %s", strerror(error));
    *pid = child;
    return 0;
}
