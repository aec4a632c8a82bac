/*
 * cgroup.c - see cgroup.h.
 *
 * /proc/self/cgroup names our cgroup in each hierarchy, and /proc/self/mountinfo says which part of a hierarchy is
 * mounted where. A container often has only its own cgroup mounted. Hybrid systems have both versions at once.
 */
#include "common/runtime/cgroup.h"

#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/base/cut.h"

#define V1_UNLIMITED_FROM \
    (INT64_C(1) << 62) /* Version 1 shows "no limit" as the largest multiple of a page. */

/* It reads a file line by line. A file that cannot be opened has no lines. */
struct lines {
    FILE *file;
    char *text;
    size_t size;
};

static struct lines open_lines(const char *dir, const char *name)
{
    char path[PATH_MAX];
    bool fits = snprintf(path, sizeof path, "%s/%s", dir, name) < (int)sizeof path;
    return (struct lines){.file = fits ? fopen(path, "re") : NULL};
}

static bool next_line(struct lines *lines, struct str *line)
{
    if (!lines->file || getline(&lines->text, &lines->size, lines->file) < 0)
        return false; /* NOLINT(clang-analyzer-unix.Stream): close_lines closes the file. */
    *line = (struct str){lines->text, strcspn(lines->text, "\n")};
    return true;
}

static void close_lines(struct lines *lines)
{
    if (lines->file)
        (void)fclose(lines->file);
    free(lines->text);
}

/* ---- the limits of one cgroup ---- */

/* Returns word number `column` of the line that begins with `label`, or 0 if that is no limit, as "max" and -1 are. */
static int64_t read_number(const char *dir, const char *name, const char *label, int column)
{
    struct lines lines = open_lines(dir, name);
    int64_t number = 0;
    for (struct str line; next_line(&lines, &line);) {
        if (!str_starts(line, label))
            continue;
        for (int i = 0; i < column; i++)
            (void)str_cut(&line, ' ');
        if (!str_to_i64(str_cut(&line, ' '), &number))
            number = 0;
    }
    close_lines(&lines);
    return number > 0 && number < V1_UNLIMITED_FROM ? number : 0;
}

static void lower(int64_t *limit, int64_t value)
{
    if (value > 0 && value < *limit)
        *limit = value;
}

static int64_t whole_cpus(int64_t quota_us, int64_t period_us)
{
    return period_us > 0 ? (quota_us + period_us - 1) / period_us : 0;
}

static void read_limits(const char *dir, struct cgroup_limits *limits)
{
    lower(&limits->memory_bytes, read_number(dir, "memory.max", "", 0));
    lower(&limits->memory_bytes, read_number(dir, "memory.high", "", 0));
    lower(&limits->cpus, whole_cpus(read_number(dir, "cpu.max", "", 0), read_number(dir, "cpu.max", "", 1)));

    lower(&limits->memory_bytes, read_number(dir, "memory.limit_in_bytes", "", 0));
    /* This line includes the ancestors that a container cannot see. Version 2 has nothing like it. */
    lower(&limits->memory_bytes, read_number(dir, "memory.stat", "hierarchical_memory_limit ", 1));
    lower(&limits->cpus, whole_cpus(read_number(dir, "cpu.cfs_quota_us", "", 0),
                                    read_number(dir, "cpu.cfs_period_us", "", 0)));
}

/* ---- finding the cgroups ---- */

static bool is_listed(struct str list, const char *word)
{
    while (list.len > 0)
        if (str_is(str_cut(&list, ','), word))
            return true;
    return false;
}

/* The kernel writes blanks and backslashes in mountinfo as three octal digits, such as \040. */
static void unescape(struct str text, char path[PATH_MAX])
{
    size_t len = 0;
    for (size_t i = 0; i < text.len && len + 1 < PATH_MAX; i++) {
        const char *p = text.p + i;
        bool is_escape = *p == '\\' && i + 3 < text.len;
        path[len++] = (char)(is_escape ? (p[1] - '0') * 64 + (p[2] - '0') * 8 + (p[3] - '0') : *p);
        i += is_escape ? 3 : 0;
    }
    path[len] = '\0';
}

/* `root` is the cgroup that is mounted at `mount_point`. Nothing is read unless it is `cgroup` or an ancestor. */
static void read_ancestors(const char *mount_point, const char *root, struct str cgroup,
                           struct cgroup_limits *limits)
{
    size_t skipped = strcmp(root, "/") == 0 ? 0 : strlen(root);
    if (!str_starts(cgroup, root))
        return;
    struct str below = {cgroup.p + skipped, cgroup.len - skipped};
    char dir[PATH_MAX];
    if ((below.len > 0 && below.p[0] != '/') || str_starts(below, "/..") ||
        snprintf(dir, sizeof dir, "%s%.*s", mount_point, (int)below.len, below.p) >= (int)sizeof dir)
        return;
    for (char *end = dir + strlen(dir); end; end = strrchr(dir + strlen(mount_point), '/')) {
        *end = '\0';
        read_limits(dir, limits);
    }
}

/* A line is "id parent device root mount-point options... - type source options". No controller means version 2. */
static void read_mount(struct str line, const char *controller, struct str cgroup,
                       struct cgroup_limits *limits)
{
    for (int i = 0; i < 3; i++)
        (void)str_cut(&line, ' ');
    char root[PATH_MAX], mount_point[PATH_MAX];
    unescape(str_cut(&line, ' '), root);
    unescape(str_cut(&line, ' '), mount_point);
    while (line.len > 0 && !str_is(str_cut(&line, ' '), "-"))
        continue;
    struct str type = str_cut(&line, ' ');
    (void)str_cut(&line, ' ');
    if (controller ? str_is(type, "cgroup") && is_listed(line, controller) : str_is(type, "cgroup2"))
        read_ancestors(mount_point, root, cgroup, limits);
}

static void read_hierarchy(const char *proc_dir, const char *controller, struct str cgroup,
                           struct cgroup_limits *limits)
{
    struct lines mounts = open_lines(proc_dir, "mountinfo");
    for (struct str line; next_line(&mounts, &line);)
        read_mount(line, controller, cgroup, limits);
    close_lines(&mounts);
}

struct cgroup_limits cgroup_limits_at(const char *proc_dir)
{
    struct cgroup_limits limits = {CGROUP_UNLIMITED, CGROUP_UNLIMITED};
    struct lines cgroups = open_lines(proc_dir, "cgroup");
    for (struct str line; next_line(&cgroups, &line);) { /* A line is "id:controllers:path". */
        (void)str_cut(&line, ':');
        struct str controllers = str_cut(&line, ':');
        if (controllers.len == 0)
            read_hierarchy(proc_dir, NULL, line, &limits);
        else if (is_listed(controllers, "memory"))
            read_hierarchy(proc_dir, "memory", line, &limits);
        else if (is_listed(controllers, "cpu"))
            read_hierarchy(proc_dir, "cpu", line, &limits);
    }
    close_lines(&cgroups);
    return limits;
}

struct cgroup_limits cgroup_limits(void)
{
    return cgroup_limits_at("/proc/self");
}

uint32_t cgroup_usable_cpus(void)
{
    cpu_set_t mask;
    /* The call fails if the machine has more processors than the mask can hold. */
    int64_t allowed = sched_getaffinity(0, sizeof mask, &mask) == 0 ? CPU_COUNT(&mask) : CPU_SETSIZE;
    int64_t quota = cgroup_limits().cpus;
    return (uint32_t)MIN(allowed, quota);
}
