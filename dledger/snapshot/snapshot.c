/* snapshot.c - see snapshot.h. */
#include "dledger/snapshot/snapshot.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/crc.h"
#include "common/base/mem.h"
#include "common/files/whole_file.h"
#include "dledger/store/members_record.h"

#define HEAD           "ledgermq-snapshot "
#define VERSION        1u
#define MEMBERS        "members "
#define LINE_BYTES     (sizeof MEMBERS + 2 * DL_MEMBERS_BYTES_MAX)
#define FILE_MAX_BYTES (UINT64_C(1) << 44) /* so that the sum of all sizes cannot overflow */
#define DIR_MAX_BYTES  (FILES_PATH_MAX - 64u)

const char *const snapshot_dirs[SNAPSHOT_DIRS] = {"log", "state", "state/index"};

void snapshot_release(struct snapshot *s)
{
    free(s->files);
    *s = (struct snapshot){0};
}

uint64_t snapshot_bytes(const struct snapshot *s)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < s->count; i++)
        bytes += s->files[i].size;
    return bytes;
}

void snapshot_append(struct snapshot *s, const struct snapshot_file *file)
{
    s->files = mem_grow(s->files, s->count, &s->cap, sizeof *s->files);
    s->files[s->count++] = *file;
}

void snapshot_make_printable(char *text)
{
    for (; *text; text++)
        if ((uint8_t)*text < ' ' || (uint8_t)*text > '~')
            *text = '?';
}

int snapshot_check_dir_name(const char *dir, struct err *err)
{
    size_t len = strlen(dir);
    if (len > 0 && len <= DIR_MAX_BYTES)
        return 0;
    return err_set(err, ERR_INVALID, "the path of a backup has 1 to %u bytes, not %zu", DIR_MAX_BYTES, len);
}

int snapshot_make_dirs(const char *dir, struct err *err)
{
    char path[FILES_PATH_MAX];
    int rc = dir_make(dir, err);
    for (size_t i = 0; rc == 0 && i < SNAPSHOT_DIRS; i++) {
        path_join(path, dir, snapshot_dirs[i]);
        rc = dir_make(path, err);
    }
    return rc;
}

int snapshot_sync_names(const char *dir, struct err *err)
{
    char path[FILES_PATH_MAX];
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < SNAPSHOT_DIRS; i++) {
        path_join(path, dir, snapshot_dirs[i]);
        rc = dir_sync(path, err);
    }
    return rc == 0 ? dir_sync(dir, err) : rc;
}

/* ---- writing ---- */

int snapshot_add(struct snapshot *s, const char *dir, const char *path, struct pace *pace, struct err *err)
{
    char full[FILES_PATH_MAX];
    struct snapshot_file file = {0};
    snprintf(file.path, sizeof file.path, "%s", path);
    path_join(full, dir, path);
    int rc = file_sum(full, &file.size, &file.crc, pace, err);
    if (rc != 0)
        return rc;
    snapshot_append(s, &file);
    return 0;
}

static void put_members(struct bld *text, const struct dl_members *members)
{
    uint8_t bytes[DL_MEMBERS_BYTES_MAX];
    uint32_t len = dl_members_encode(members, bytes);
    bld_fmt(text, MEMBERS);
    for (uint32_t i = 0; i < len; i++)
        bld_fmt(text, "%02x", bytes[i]);
    bld_fmt(text, "\n");
}

static struct buf *encode(struct snapshot *s)
{
    struct bld text = bld_of(SNAPSHOT_MANIFEST_MAX);
    bld_fmt(&text, HEAD "%u\ngroup %s\nplace %" PRIu64 " %" PRIu64 " %" PRIu64 " %08" PRIx32, VERSION,
            s->group, s->place.index, s->place.term, s->place.end, s->place.crc);
    /* Earlier releases refuse a line that they do not know, but ignore the rest of this one. */
    if (s->made_ms > 0)
        bld_fmt(&text, " made %" PRIu64 " newest %" PRIu64, s->made_ms, s->newest_message_ms);
    bld_fmt(&text, "\n");
    if (s->members.index > 0)
        put_members(&text, &s->members);
    for (uint32_t i = 0; i < s->count; i++)
        bld_fmt(&text, "file %" PRIu64 " %08" PRIx32 " %s\n", s->files[i].size, s->files[i].crc,
                s->files[i].path);
    if (text.full)
        return NULL;
    s->id = crc32c(0, text.b->data, text.b->len);
    bld_fmt(&text, "end %08" PRIx32 "\n", s->id);
    return text.full ? NULL : bld_take(&text);
}

int snapshot_save(struct snapshot *s, const char *dir, struct err *err)
{
    char path[FILES_PATH_MAX];
    struct buf *text = encode(s);
    if (!text)
        return err_set(err, ERR_TOO_LARGE, "%s: too many files for a snapshot", dir);
    path_join(path, dir, SNAPSHOT_MANIFEST);
    int rc = snapshot_sync_names(dir, err);
    if (rc == 0 && whole_file_replace(path, text, 0644, err) != 0)
        rc = err_set(err, ERR_IO, "%s: cannot be written: %s", path, err->text);
    buf_unref(text);
    return rc;
}

/* ---- reading ---- */

/* Files of the log or the state, in the directories that we make. */
static bool path_is_ours(const char *path)
{
    size_t dir = strcspn(path, "/");
    const char *name = strrchr(path, '/');
    bool known = false;
    for (size_t i = 0; name && i < SNAPSHOT_DIRS; i++)
        known = known || (strlen(snapshot_dirs[i]) == (size_t)(name - path) &&
                          strncmp(snapshot_dirs[i], path, strlen(snapshot_dirs[i])) == 0);
    return known && dir > 0 &&
           strspn(name + 1, "0123456789abcdefghijklmnopqrstuvwxyz.") == strlen(name + 1) && name[1] != '.' &&
           name[1] != '\0';
}

static int take_file(struct snapshot *s, const char *line)
{
    struct snapshot_file file = {0};
    int len = 0;
    if (sscanf(line, "file %" SCNu64 " %" SCNx32 " %47s%n", &file.size, &file.crc, file.path, &len) != 3 ||
        line[len] != '\0' || file.size > FILE_MAX_BYTES || !path_is_ours(file.path))
        return ERR_MALFORMED;
    snapshot_append(s, &file);
    return 0;
}

static bool take_group(struct snapshot *s, const char *line)
{
    size_t len = strlen(line);
    if (strncmp(line, "group ", 6) != 0 || len == 6 || len - 6 > SNAPSHOT_GROUP_MAX)
        return false;
    memcpy(s->group, line + 6, len - 5);
    return true;
}

static bool take_place(struct snapshot *s, const char *line)
{
    return sscanf(line,
                  "place %" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNx32 " made %" SCNu64 " newest %" SCNu64,
                  &s->place.index, &s->place.term, &s->place.end, &s->place.crc, &s->made_ms,
                  &s->newest_message_ms) >= 4;
}

static bool take_members(struct snapshot *s, const char *hex)
{
    uint8_t bytes[DL_MEMBERS_BYTES_MAX];
    size_t len = 0;
    for (; len < sizeof bytes && isxdigit((uint8_t)hex[0]) && isxdigit((uint8_t)hex[1]); hex += 2)
        bytes[len++] = (uint8_t)strtoul((char[]){hex[0], hex[1], '\0'}, NULL, 16);
    return *hex == '\0' && dl_members_decode(bytes, len, &s->members) && s->members.index <= s->place.index;
}

/* Lines in this order: head, group, place, perhaps members, files, end. */
static int take_line(struct snapshot *s, uint32_t number, char *line, struct err *err)
{
    unsigned version;
    if (number == 0 && sscanf(line, HEAD "%u", &version) == 1 && version != VERSION)
        return err_set(err, ERR_VERSION, "this snapshot has format %u, this program knows %u", version,
                       VERSION);
    bool good = number == 0                                        ? sscanf(line, HEAD "%u", &version) == 1
                : number == 1                                      ? take_group(s, line)
                : number == 2                                      ? take_place(s, line)
                : number == 3 && str_starts(str_of(line), MEMBERS) ? take_members(s, line + strlen(MEMBERS))
                                                                   : take_file(s, line) == 0;
    if (good)
        return 0;
    snapshot_make_printable(line);
    return err_set(err, ERR_MALFORMED, "manifest of a snapshot, line %u: \"%.100s\"", number + 1, line);
}

static int take_end(struct snapshot *s, const char *line, uint32_t crc, struct err *err)
{
    char expected[sizeof "end 01234567"];
    snprintf(expected, sizeof expected, "end %08" PRIx32, crc);
    s->id = crc;
    return strcmp(line, expected) == 0
               ? 0
               : err_set(err, ERR_MALFORMED, "the manifest of a snapshot has a wrong checksum");
}

static int parse(struct str text, struct snapshot *out, struct err *err)
{
    char line[LINE_BYTES];
    size_t at = 0;
    for (uint32_t number = 0; at < text.len; number++) {
        const char *end = memchr(text.p + at, '\n', text.len - at);
        size_t len = end ? (size_t)(end - text.p) - at : 0;
        if (!end || len >= sizeof line)
            break;
        memcpy(line, text.p + at, len);
        line[len] = '\0';
        if (str_starts(str_of(line), "end ") && number > 2 && at + len + 1 == text.len)
            return take_end(out, line, crc32c(0, text.p, at), err);
        int rc = take_line(out, number, line, err);
        if (rc != 0)
            return rc;
        at += len + 1;
    }
    return err_set(err, ERR_MALFORMED, "the manifest of a snapshot is cut short");
}

int snapshot_parse(struct str text, struct snapshot *out, struct err *err)
{
    *out = (struct snapshot){0};
    int rc = parse(text, out, err);
    if (rc != 0)
        snapshot_release(out);
    return rc;
}

int snapshot_read(const char *dir, const char *name, struct buf **text, struct err *err)
{
    char path[FILES_PATH_MAX];
    path_join(path, dir, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return err_set(err, errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, "%s: %s", path, strerror(errno));
    struct buf *b = buf_new(SNAPSHOT_MANIFEST_MAX);
    ssize_t n = read(fd, b->data, SNAPSHOT_MANIFEST_MAX);
    int why = errno;
    close(fd);
    if (n < 0) {
        buf_unref(b);
        return err_set(err, ERR_IO, "%s: %s", path, strerror(why));
    }
    *text = buf_copy(b->data, (size_t)n);
    buf_unref(b);
    return 0;
}

int snapshot_load(const char *dir, struct snapshot *out, struct err *err)
{
    struct buf *text;
    int rc = snapshot_read(dir, SNAPSHOT_MANIFEST, &text, err);
    if (rc != 0)
        return rc;
    rc = snapshot_parse((struct str){(const char *)text->data, text->len}, out, err);
    buf_unref(text);
    return rc;
}

int snapshot_compare_file(const struct snapshot_file *file, const char *name, uint64_t size, uint32_t crc,
                          struct err *err)
{
    if (size == file->size && crc == file->crc)
        return 0;
    return err_set(err, ERR_DAMAGED,
                   "%s: %" PRIu64 " bytes with checksum %08" PRIx32 ", but it had %" PRIu64 " and %08" PRIx32,
                   name, size, crc, file->size, file->crc);
}

int snapshot_check_file(const char *dir, const struct snapshot_file *file, struct pace *pace, struct err *err)
{
    char path[FILES_PATH_MAX];
    uint64_t size;
    uint32_t crc;
    path_join(path, dir, file->path);
    int rc = file_sum(path, &size, &crc, pace, err);
    return rc != 0 ? rc : snapshot_compare_file(file, path, size, crc, err);
}

int snapshot_check(const struct snapshot *s, const char *dir, struct pace *pace, struct err *err)
{
    for (uint32_t i = 0; i < s->count; i++) {
        int rc = snapshot_check_file(dir, &s->files[i], pace, err);
        if (rc != 0)
            return rc;
    }
    char manifest[FILES_PATH_MAX];
    path_join(manifest, dir, SNAPSHOT_MANIFEST);
    int rc = file_sync(manifest, err);
    return rc != 0 ? rc : snapshot_sync_names(dir, err);
}
