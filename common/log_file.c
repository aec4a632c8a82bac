/* log_file.c - writes a copy of the log to a file; see log_file.h. */
#include "common/log_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/buf.h"
#include "common/base/log_format.h"
#include "common/files/folders.h"

#define WAITING_MAX_BYTES (256u * 1024) /* It limits the lines that wait for the writer. */
#define EXIT_WAIT_S       1             /* It limits how long a stalled disk delays the end of the process. */
#define WARN_EVERY_MS     3600000u

static char file_path[PATH_MAX];
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static struct bld waiting; /* These two are under the lock. */
static bool is_writing;

static void add_line(const char *line, size_t len)
{
    pthread_mutex_lock(&lock);
    if (buf_str(waiting.b).len + len <= WAITING_MAX_BYTES)
        bld_bytes(&waiting, line, len);
    pthread_cond_broadcast(&changed);
    pthread_mutex_unlock(&lock);
}

/* The file is opened each time, so that logrotate may move it. Returns 0 or an errno. */
static int append_lines(struct str lines)
{
    int fd = open(file_path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0644);
    if (fd < 0)
        return errno;
    errno = ENOSPC; /* A short write sets none. */
    struct stat st = {0};
    int cause = write(fd, lines.p, lines.len) == (ssize_t)lines.len && fstat(fd, &st) == 0 ? 0 : errno;
    close(fd);
    if (cause != 0 || st.st_size < (off_t)LOG_FILE_MAX_BYTES)
        return cause;
    char older[sizeof file_path + sizeof ".1"];
    snprintf(older, sizeof older, "%s.1", file_path);
    return rename(file_path, older) == 0 ? 0 : errno;
}

static void *run_writer(void *unused)
{
    (void)unused;
    for (;;) {
        pthread_mutex_lock(&lock);
        is_writing = false;
        pthread_cond_broadcast(&changed);
        while (!waiting.b)
            pthread_cond_wait(&changed, &lock);
        struct buf *lines = bld_take(&waiting);
        waiting = bld_of(WAITING_MAX_BYTES);
        is_writing = true;
        pthread_mutex_unlock(&lock);
        int cause = append_lines(buf_str(lines));
        buf_unref(lines);
        if (cause != 0)
            LOG_WARN_EVERY(WARN_EVERY_MS, "logFile cannot be written", "path=%s cause=\"%s\"", file_path,
                           strerror(cause));
    }
    return NULL;
}

/* The last lines say why the process ends. */
static void wait_until_written(void)
{
    struct timespec deadline;
    clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec += EXIT_WAIT_S;
    pthread_mutex_lock(&lock);
    for (int rc = 0; rc == 0 && (waiting.b || is_writing);)
        rc = pthread_cond_timedwait(&changed, &lock, &deadline);
    pthread_mutex_unlock(&lock);
}

void log_file_start(const char *path)
{
    struct err err;
    int rc = str_copy(str_of(path), file_path, sizeof file_path)
                 ? folders_make_with_mode(file_path, 0755, &err)
                 : err_set(&err, ERR_INVALID, "%s", strerror(ENAMETOOLONG));
    /* This makes the file before a broker narrows its umask, so that a container's host can read it. */
    int cause = rc == 0 ? append_lines(STR("")) : 0;
    if (rc != 0 || cause != 0) {
        LOG_WARN("logFile cannot be written", "path=%s cause=\"%s\"", path,
                 rc != 0 ? err.text : strerror(cause));
        return;
    }
    waiting = bld_of(WAITING_MAX_BYTES);
    sigset_t all, old;
    sigfillset(&all);
    pthread_t writer;
    ENSURE(pthread_sigmask(SIG_BLOCK, &all, &old) == 0);
    ENSURE(pthread_create(&writer, NULL, run_writer, NULL) == 0);
    ENSURE(pthread_sigmask(SIG_SETMASK, &old, NULL) == 0);
    pthread_setname_np(writer, "log-file");
    pthread_detach(writer);
    ENSURE(atexit(wait_until_written) == 0);
    log_set_copy(add_line);
}
