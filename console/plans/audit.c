/* audit.c - see audit.h. */
#include "console/plans/audit.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/files/format_version.h"
#include "common/files/line_file.h"

#define LINE_FORMAT       1u
#define VERSION_MEMBER    "{\"" FORMAT_VERSION_KEY "\":"
#define CURRENT_FILE      "changes.jsonl"
#define OLDER_FILE        "changes.1.jsonl"
#define END_OF_SUMMARY    ",\"args\":" /* cannot stand inside a JSON string */
#define SUMMARY_MAX_BYTES 16384u
#define SUMMARY_NODES_MAX 100u

/* Where a change's last line is. */
struct entry {
    char id[PROPOSAL_ID_SIZE];
    char *summary; /* a JSON object */
    bool is_older; /* which file */
    off_t position;
    size_t len;
};

/* The entries change under both locks, so either is enough to read them. */
struct audit {
    pthread_mutex_t files_lock, entries_lock; /* taken in this order */
    int dir;
    uint64_t max_bytes;
    uint32_t count;
    struct entry entries[AUDIT_CHANGES_MAX]; /* oldest first */
};

static int failed(const char *what, struct err *err)
{
    return err_set(err, ERR_IO, "audit log: cannot %s: %s", what, strerror(errno));
}

/* ---- entries ---- */

static struct entry *find(struct audit *a, const char *id)
{
    for (uint32_t i = a->count; i-- > 0;)
        if (strcmp(a->entries[i].id, id) == 0)
            return &a->entries[i];
    return NULL;
}

static void forget(struct audit *a, struct entry *e)
{
    free(e->summary);
    a->count--;
    memmove(e, e + 1, (size_t)(a->entries + a->count - e) * sizeof *e);
}

/* Takes the version off the line. The rest begins with a comma, where the API's object has its brace. */
static int cut_version(struct str *line, struct err *err)
{
    const char *comma = str_starts(*line, VERSION_MEMBER) ? memchr(line->p, ',', line->len) : NULL;
    if (!comma)
        return 0;
    const char *number = line->p + strlen(VERSION_MEMBER);
    *line = (struct str){comma, line->len - (size_t)(comma - line->p)};
    return format_version_check((struct str){number, (size_t)(comma - number)}, LINE_FORMAT, err);
}

/* Sets id and summary. False: it is no whole line of ours. */
static bool read_summary(struct str line, struct entry *e)
{
    size_t head = line.len < SUMMARY_MAX_BYTES ? line.len : SUMMARY_MAX_BYTES;
    const char *end = memmem(line.p, head, END_OF_SUMMARY, strlen(END_OF_SUMMARY));
    if (!end || memcmp(line.p + line.len - 3, "]}\n", 3) != 0)
        return false;
    e->summary = mem_copy(line.p, (size_t)(end - line.p) + 1);
    e->summary[0] = '{';
    e->summary[end - line.p] = '}';
    struct json_doc *doc;
    struct err ignored;
    bool good = json_parse(str_of(e->summary), SUMMARY_NODES_MAX, &doc, &ignored) == 0 &&
                str_copy(json_get_str(json_root(doc), "id"), e->id, sizeof e->id);
    json_free(doc);
    if (!good)
        free(e->summary);
    return good;
}

/* Only a line of a newer format is an error. */
static int note_line(struct audit *a, struct str whole, bool is_older, off_t position, struct err *err)
{
    struct str line = whole;
    int rc = cut_version(&line, err);
    if (rc == ERR_VERSION)
        return err_set(err, rc, "dataDir: a line of %s: %s", is_older ? OLDER_FILE : CURRENT_FILE, err->text);
    struct entry e = {.is_older = is_older, .position = position + (line.p - whole.p), .len = line.len};
    if (rc != 0 || line.len > PLAN_TEXT_MAX_BYTES || !read_summary(line, &e)) {
        LOG_WARN("a line of the audit log cannot be read", "file=%s position=%lld",
                 is_older ? OLDER_FILE : CURRENT_FILE, (long long)position);
        return 0;
    }
    pthread_mutex_lock(&a->entries_lock);
    struct entry *earlier = find(a, e.id);
    if (earlier || a->count == AUDIT_CHANGES_MAX)
        forget(a, earlier ? earlier : a->entries);
    a->entries[a->count++] = e;
    pthread_mutex_unlock(&a->entries_lock);
    return 0;
}

bool audit_has(struct audit *a, const char *id)
{
    pthread_mutex_lock(&a->entries_lock);
    bool has = find(a, id);
    pthread_mutex_unlock(&a->entries_lock);
    return has;
}

uint32_t audit_write_summaries(struct audit *a, struct jw *w, uint32_t after, uint32_t limit)
{
    pthread_mutex_lock(&a->entries_lock);
    uint32_t count = a->count;
    jw_array(w);
    for (uint32_t i = after; i < count && i - after < limit; i++)
        jw_raw(w, str_of(a->entries[count - 1 - i].summary));
    jw_end_array(w);
    pthread_mutex_unlock(&a->entries_lock);
    return count;
}

/* ---- opening ---- */

static int open_to_read(const struct audit *a, bool is_older)
{
    return openat(a->dir, is_older ? OLDER_FILE : CURRENT_FILE, O_RDONLY | O_CLOEXEC);
}

static int load(struct audit *a, bool is_older, struct err *err)
{
    int fd = open_to_read(a, is_older);
    FILE *f = fd < 0 ? NULL : fdopen(fd, "r");
    if (!f)
        return errno == ENOENT ? 0 : failed("open it", err);
    char *line = NULL;
    size_t cap = 0;
    off_t position = 0;
    int rc = 0;
    for (ssize_t len; rc == 0 && (len = getline(&line, &cap, f)) > 0; position += len)
        rc = note_line(a, (struct str){line, (size_t)len}, is_older, position, err);
    if (ferror(f))
        rc = failed("read it", err);
    free(line);
    fclose(f);
    return rc;
}

int audit_open(const char *dir, uint64_t max_bytes, struct audit **out, struct err *err)
{
    struct audit *a = *out = mem_new(1, sizeof *a);
    pthread_mutex_init(&a->files_lock, NULL);
    pthread_mutex_init(&a->entries_lock, NULL);
    a->max_bytes = max_bytes;
    a->dir = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc = a->dir < 0 ? failed("open dataDir", err) : 0;
    if (rc == 0 && flock(a->dir, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        rc = err_set(err, ERR_LOCKED, "dataDir: another mqconsole uses %s", dir);
    rc = rc != 0 ? rc : load(a, true, err);
    rc = rc != 0 ? rc : load(a, false, err);
    if (rc != 0) {
        audit_close(a);
        *out = NULL;
    }
    return rc;
}

void audit_close(struct audit *a)
{
    if (!a)
        return;
    for (uint32_t i = 0; i < a->count; i++)
        free(a->entries[i].summary);
    if (a->dir >= 0)
        close(a->dir);
    pthread_mutex_destroy(&a->files_lock);
    pthread_mutex_destroy(&a->entries_lock);
    free(a);
}

/* ---- writing ---- */

static void rotate(struct audit *a)
{
    if (renameat(a->dir, CURRENT_FILE, a->dir, OLDER_FILE) != 0) {
        LOG_WARN("the audit log cannot be renamed, and grows", "error=\"%s\"", strerror(errno));
        return;
    }
    pthread_mutex_lock(&a->entries_lock);
    while (a->count > 0 && a->entries->is_older)
        forget(a, a->entries);
    for (uint32_t i = 0; i < a->count; i++)
        a->entries[i].is_older = true;
    pthread_mutex_unlock(&a->entries_lock);
}

static int append_line(struct audit *a, struct str line, struct err *err)
{
    off_t size;
    int rc = line_file_append(a->dir, CURRENT_FILE, line, true, &size, err);
    if (rc != 0)
        return err_set(err, rc, "audit log: %s", err->text);
    rc = note_line(a, line, false, size - (off_t)line.len, err);
    if ((uint64_t)size >= a->max_bytes / 2)
        rotate(a);
    return rc;
}

int audit_append(struct audit *a, const struct proposal *p, struct err *err)
{
    /* The second line has more than the first: what was read back. */
    struct bld line = bld_of(p->stage == PROPOSAL_BEGUN ? PLAN_TEXT_MAX_BYTES / 2 : PLAN_TEXT_MAX_BYTES);
    bld_fmt(&line, VERSION_MEMBER "%u", LINE_FORMAT);
    uint32_t brace = line.b->len;
    struct jw w = jw_of(&line);
    proposal_write(&w, p);
    bld_str(&line, STR("\n"));
    if (!line.full)
        line.b->data[brace] = ',';
    pthread_mutex_lock(&a->files_lock);
    int rc = line.full ? err_set(err, ERR_TOO_LARGE, "audit log: the plan is too long for it; do it in parts")
                       : append_line(a, value_text(&line), err);
    pthread_mutex_unlock(&a->files_lock);
    bld_drop(&line);
    return rc;
}

/* ---- reading ---- */

/* NULL also when somebody has replaced the file, so that another change stands there. */
static struct buf *read_line(const struct audit *a, const struct entry *e)
{
    int fd = open_to_read(a, e->is_older);
    if (fd < 0)
        return NULL;
    struct buf *line = buf_new(e->len);
    line->len = (uint32_t)e->len - 1;
    bool is_it = pread(fd, line->data, e->len, e->position) == (ssize_t)e->len &&
                 memcmp(line->data + 1, e->summary + 1, strlen(e->summary) - 2) == 0;
    line->data[0] = '{';
    close(fd);
    if (!is_it)
        buf_unref(line);
    return is_it ? line : NULL;
}

int audit_read(struct audit *a, const char *id, struct buf **out, struct err *err)
{
    pthread_mutex_lock(&a->files_lock);
    const struct entry *e = find(a, id);
    *out = e ? read_line(a, e) : NULL;
    pthread_mutex_unlock(&a->files_lock);
    return *out ? 0 : err_set(err, ERR_NOT_FOUND, "the audit log has no change %s", id);
}
