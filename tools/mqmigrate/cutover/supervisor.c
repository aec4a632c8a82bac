/* supervisor.c - the parent blocks its signals and waits for them, so that none falls between two workers. */
#include "tools/mqmigrate/cutover/supervisor.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/clock.h"

#define EARLY_DEATH_MS   10000u
#define EARLY_DEATHS_MAX 10u /* After this many in a row, nothing is restarted. */

static volatile sig_atomic_t stop_is_requested;
static bool is_restart;

bool supervisor_stop_is_requested(void)
{
    return stop_is_requested;
}

bool supervisor_is_restart(void)
{
    return is_restart;
}

static void on_stop_signal(int signo)
{
    (void)signo;
    stop_is_requested = 1;
}

/* A signal that is ignored, as under nohup, stays so. */
static void catch_stop_signal(int signo, sigset_t *caught)
{
    struct sigaction old, action = {.sa_handler = on_stop_signal, .sa_flags = SA_RESTART};
    if (sigaction(signo, NULL, &old) == 0 && old.sa_handler != SIG_IGN &&
        sigaction(signo, &action, NULL) == 0)
        sigaddset(caught, signo);
}

/* Returns false if the worker was killed at the operator's second request. */
static bool await_worker(pid_t worker, const sigset_t *signals, int *status)
{
    bool is_killed = false;
    while (waitpid(worker, status, WNOHANG) == 0) {
        int signo = sigwaitinfo(signals, NULL);
        if (signo < 0 || signo == SIGCHLD)
            continue;
        is_killed = stop_is_requested;
        kill(worker, is_killed ? SIGKILL : signo);
        stop_is_requested = 1;
    }
    return !is_killed;
}

int supervisor_fork(struct err *err)
{
    sigset_t signals, old_mask;
    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    signal(SIGCHLD, SIG_DFL);
    catch_stop_signal(SIGTERM, &signals);
    catch_stop_signal(SIGINT, &signals);
    catch_stop_signal(SIGHUP, &signals);
    sigprocmask(SIG_BLOCK, &signals, &old_mask);
    for (uint32_t early_deaths = 0; early_deaths < EARLY_DEATHS_MAX; is_restart = true) {
        uint64_t began_ms = clock_mono_ms();
        pid_t worker = fork();
        if (worker < 0)
            return err_set(err, ERR_IO, "cannot start the worker: %s", strerror(errno));
        if (worker == 0) {
            sigprocmask(SIG_SETMASK, &old_mask, NULL);
            return 0;
        }
        int status = 0;
        if (!await_worker(worker, &signals, &status))
            return err_set(err, ERR_CLOSED, "interrupted; run follow again, or abort");
        if (WIFEXITED(status))
            _exit(WEXITSTATUS(status));
        fprintf(stderr, "mqmigrate: the worker died of signal %d\n", WTERMSIG(status));
        early_deaths = clock_mono_ms() - began_ms < EARLY_DEATH_MS ? early_deaths + 1 : 0;
    }
    return err_set(err, ERR_IO, "the worker died %u times in a row; run follow again, or abort",
                   EARLY_DEATHS_MAX);
}
