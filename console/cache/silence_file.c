/* silence_file.c - see silence_file.h. */
#include "console/cache/silence_file.h"

#include <inttypes.h>
#include <limits.h>
#include <pthread.h>
#include <stdio.h>

#include "common/base/mem.h"
#include "common/files/format_version.h"
#include "common/files/whole_file.h"

#define SILENCES_FORMAT 1u
#define LINE_MAX_BYTES  (PROBLEM_ID_MAX + 128u)

struct silence_file {
    char path[PATH_MAX];
    uint64_t drafts;      /* so far; loop thread */
    pthread_mutex_t lock; /* of the files and of `written` */
    uint64_t written;     /* the number of the draft that is in the file */
};

struct silence_draft {
    struct silence_file *file;
    uint64_t number;
    char text[];
};

static void read_line(char *line, struct problems *into)
{
    const char *until = strsep(&line, " "), *user = strsep(&line, " "), *id = strsep(&line, "\n");
    int64_t until_ms;
    if (id && strlen(id) < PROBLEM_ID_MAX && str_to_i64(str_of(until), &until_ms) && until_ms > 0)
        (void)!problems_put_silence(into, str_of(id), (uint64_t)until_ms, user, &(struct err){0});
}

int silence_file_check(const char *dir, struct err *err)
{
    char path[PATH_MAX], first[LINE_MAX_BYTES];
    snprintf(path, sizeof path, "%s/silences", dir);
    FILE *in = fopen(path, "re");
    if (!in)
        return 0;
    int rc =
        fgets(first, sizeof first, in) ? format_version_check_text(str_of(first), SILENCES_FORMAT, err) : 0;
    (void)fclose(in);
    return rc == 0 ? 0 : err_set(err, rc, "dataDir: silences: %s", err->text);
}

struct silence_file *silence_file_open(const char *dir, struct problems *into)
{
    struct silence_file *f = mem_new(1, sizeof *f);
    snprintf(f->path, sizeof f->path, "%s/silences", dir);
    pthread_mutex_init(&f->lock, NULL);
    FILE *in = fopen(f->path, "re");
    if (!in)
        return f;
    for (char line[LINE_MAX_BYTES]; fgets(line, sizeof line, in);)
        read_line(line, into);
    fclose(in);
    return f;
}

void silence_file_close(struct silence_file *f)
{
    pthread_mutex_destroy(&f->lock);
    free(f);
}

struct silence_draft *silence_file_draft(struct silence_file *f, const struct problems *all)
{
    struct silence_draft *d = mem_new(1, sizeof *d + (HASH_COUNT(all->silences) + 1) * LINE_MAX_BYTES);
    d->file = f;
    d->number = ++f->drafts;
    char *at = d->text + sprintf(d->text, FORMAT_VERSION_LINE, SILENCES_FORMAT);
    for (const struct silence *s = all->silences; s; s = s->hh.next)
        if (!strchr(s->id, '\n')) /* a broker that lies could silence other problems by such a name */
            at += sprintf(at, "%" PRIu64 " %s %s\n", s->until_ms, s->user, s->id);
    return d;
}

static int replace(struct silence_file *f, const struct silence_draft *d, struct err *err)
{
    struct buf *text = buf_copy(d->text, strlen(d->text));
    int rc = whole_file_replace(f->path, text, 0666, err);
    buf_unref(text);
    if (rc != 0)
        return err_set(err, ERR_IO, "cannot write %s: %s", f->path, err->text);
    f->written = d->number;
    return 0;
}

int silence_file_write(const struct silence_draft *d, struct err *err)
{
    struct silence_file *f = d->file;
    pthread_mutex_lock(&f->lock);
    int rc = d->number > f->written ? replace(f, d, err) : 0;
    pthread_mutex_unlock(&f->lock);
    return rc;
}
