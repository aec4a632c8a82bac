/* child.c - see child.h. */
#include "console/child.h"

#include <dirent.h>
#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOOK_MS 50u

static void close_other_descriptors(posix_spawn_file_actions_t *files)
{
#if __GLIBC_MINOR__ >= 34
    posix_spawn_file_actions_addclosefrom_np(files, STDERR_FILENO + 1);
#else
    /* A descriptor that another thread opens meanwhile is close-on-exec, like all that the console opens itself. */
    DIR *open_files = opendir("/proc/self/fd");
    if (!open_files)
        return;
    for (const struct dirent *entry; (entry = readdir(open_files));) {
        int fd = (int)strtol(entry->d_name, NULL, 10);
        if (fd > STDERR_FILENO)
            posix_spawn_file_actions_addclose(files, fd);
    }
    closedir(open_files);
#endif
}

/* 0 or an errno. The command gets a process group of its own, none of our sockets, and default signal handling. */
static int spawn(const char *command, int input_fd, pid_t *pid)
{
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    posix_spawn_file_actions_adddup2(&files, input_fd, STDIN_FILENO);
    close_other_descriptors(&files);
    sigset_t all;
    sigfillset(&all);
    posix_spawnattr_t how;
    posix_spawnattr_init(&how);
    posix_spawnattr_setsigdefault(&how, &all);
    posix_spawnattr_setflags(&how, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGDEF);
    const char *args[] = {"sh", "-c", command, NULL};
    int error = posix_spawn(pid, "/bin/sh", &files, &how, (char **)args, environ);
    posix_spawnattr_destroy(&how);
    posix_spawn_file_actions_destroy(&files);
    return error;
}

static int spawn_with_input(const char *command, struct str input, pid_t *pid)
{
    int fd = memfd_create("input", MFD_CLOEXEC);
    if (fd < 0)
        return errno;
    int error = pwrite(fd, input.p, input.len, 0) == (ssize_t)input.len ? spawn(command, fd, pid) : ENOMEM;
    close(fd);
    return error;
}

static void look(void *arg)
{
    struct child *c = arg;
    bool is_late = loop_now_ms(c->look.loop) >= c->deadline_ms;
    int status = 0;
    if (waitpid(c->pid, &status, WNOHANG) == 0) {
        if (is_late)
            kill(-c->pid, SIGKILL);
        timer_start(&c->look, LOOK_MS);
        return;
    }
    char failure[32] = "it took too long";
    if (WIFEXITED(status))
        snprintf(failure, sizeof failure, "exit status %d", WEXITSTATUS(status));
    else if (!is_late)
        snprintf(failure, sizeof failure, "signal %d", WTERMSIG(status));
    c->pid = 0;
    c->done(c->arg, status == 0 ? NULL : failure);
}

void child_run(struct child *c, const char *command, struct str input, uint64_t timeout_ms)
{
    ENSURE(c->pid == 0);
    int error = spawn_with_input(command, input, &c->pid);
    if (error != 0) {
        c->pid = 0;
        c->done(c->arg, strerror(error));
        return;
    }
    c->deadline_ms = loop_now_ms(c->look.loop) + timeout_ms;
    timer_start(&c->look, LOOK_MS);
}

void child_init(struct child *c, struct loop *loop, child_done *done, void *arg)
{
    *c = (struct child){.done = done, .arg = arg};
    timer_init(&c->look, loop, look, c);
}

void child_release(struct child *c)
{
    if (c->pid != 0)
        kill(-c->pid, SIGKILL);
    timer_release(&c->look);
}
