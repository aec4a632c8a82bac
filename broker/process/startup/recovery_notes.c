/* recovery_notes.c - reads and writes the notes that mqrecover leaves in a store; see recovery_notes.h. */
#include "broker/process/startup/recovery_notes.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/cluster/sites/promotion_text.h"
#include "broker/pipeline/config/settings.h"
#include "common/base/bytes.h"
#include "common/base/clock.h"
#include "common/files/whole_file.h"
#include "dledger/snapshot/files.h"

#define STEP_FILE      "recovery"
#define RESTORED_FILE  "restored"
#define FORMAT_VERSION 1

static const char *const step_names[] = {[RECOVERY_RESTORING] = "restoring",
                                         [RECOVERY_ERASING] = "erasing",
                                         [RECOVERY_REJOIN] = "rejoin",
                                         [RECOVERY_REJOIN_UNTRUSTED] = "rejoin-untrusted"};

/* A note has two lines: "ledgermq-NAME VERSION", and its value. */
static int write_note(const char *store_dir, const char *name, const char *value, struct err *err)
{
    char path[FILES_PATH_MAX], text[NOTE_MAX_BYTES];
    path_join(path, store_dir, name);
    snprintf(text, sizeof text, "ledgermq-%s %d\n%s\n", name, FORMAT_VERSION, value);
    struct buf *bytes = buf_copy(text, strlen(text));
    int rc = whole_file_replace(path, bytes, 0640, err);
    buf_unref(bytes);
    return rc == 0 ? 0 : err_set(err, rc, "%s: %s", path, err->text);
}

static int malformed(const char *store_dir, const char *name, struct err *err)
{
    return err_set(err, ERR_INVALID, "%s/%s: is not as mqrecover writes it", store_dir, name);
}

/* Splits `text` at the first `separator`. False if there is none. */
static bool split(struct str text, char separator, struct str *before, struct str *after)
{
    const char *at = text.len > 0 ? memchr(text.p, separator, text.len) : NULL;
    if (!at)
        return false;
    *before = (struct str){text.p, (size_t)(at - text.p)};
    *after = (struct str){at + 1, text.len - before->len - 1};
    return true;
}

static int parse_note(struct str text, const char *store_dir, const char *name, char value[NOTE_MAX_BYTES],
                      struct err *err)
{
    struct str head, rest, magic, number, line;
    int64_t version;
    if (!split(text, '\n', &head, &rest) || !split(head, ' ', &magic, &number) ||
        !str_starts(magic, "ledgermq-") || !str_to_i64(number, &version))
        return malformed(store_dir, name, err);
    if (version != FORMAT_VERSION)
        return err_set(err, ERR_VERSION, "%s/%s: has format %" PRId64 ", this program knows %d", store_dir,
                       name, version, FORMAT_VERSION);
    if (!split(rest, '\n', &line, &rest) || !str_copy(line, value, NOTE_MAX_BYTES))
        return malformed(store_dir, name, err);
    return 0;
}

static int read_note(const char *store_dir, const char *name, char value[NOTE_MAX_BYTES], struct err *err)
{
    char path[FILES_PATH_MAX];
    struct buf *bytes;
    path_join(path, store_dir, name);
    if (!file_exists(path)) /* If the store itself cannot be read, opening it says so. */
        return ERR_NOT_FOUND;
    int rc = whole_file_read(path, NOTE_MAX_BYTES, &bytes, err);
    if (rc != 0)
        return err_set(err, rc, "%s: %s", path, err->text);
    rc = parse_note((struct str){(const char *)bytes->data, bytes->len}, store_dir, name, value, err);
    buf_unref(bytes);
    return rc;
}

int recovery_step_write(const char *store_dir, enum recovery_step step, struct err *err)
{
    if (step != RECOVERY_NONE)
        return write_note(store_dir, STEP_FILE, step_names[step], err);
    char path[FILES_PATH_MAX];
    path_join(path, store_dir, STEP_FILE);
    if (unlink(path) != 0 && errno != ENOENT)
        return err_set(err, ERR_IO, "%s: cannot be removed: %s", path, strerror(errno));
    return dir_sync(store_dir, err);
}

static int read_step(const char *store_dir, enum recovery_step *step, struct err *err)
{
    char value[NOTE_MAX_BYTES];
    *step = RECOVERY_NONE;
    int rc = read_note(store_dir, STEP_FILE, value, err);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    for (*step = RECOVERY_RESTORING; *step <= RECOVERY_REJOIN_UNTRUSTED; ++*step)
        if (strcmp(value, step_names[*step]) == 0)
            return 0;
    return malformed(store_dir, STEP_FILE, err);
}

int recovery_step_check(const char *store_dir, enum recovery_step *step, struct err *err)
{
    int rc = read_step(store_dir, step, err);
    if (rc != 0)
        return rc;
    if (*step == RECOVERY_RESTORING || *step == RECOVERY_ERASING)
        return err_set(err, ERR_INVALID, "%s: `mqrecover %s` has not finished: run it again", store_dir,
                       *step == RECOVERY_RESTORING ? "restore" : "rejoin");
    char staging[FILES_PATH_MAX];
    path_join(staging, store_dir, RECOVERY_STAGING_DIR);
    if (file_exists(staging))
        return err_set(err, ERR_INVALID,
                       "%s: `mqrecover restore` has not finished: run it again, or remove this directory to "
                       "go on with the old log",
                       staging);
    return 0;
}

bool recovery_step_is_noted(const char *store_dir)
{
    char value[NOTE_MAX_BYTES];
    struct err err;
    int rc = read_note(store_dir, STEP_FILE, value, &err);
    return rc == 0 || rc == ERR_VERSION;
}

int restored_note_write(const char *store_dir, dl_pos_t end, struct err *err)
{
    char value[48];
    snprintf(value, sizeof value, "%" PRIu64 " %" PRIu64, end, clock_wall_ms());
    int rc = write_note(store_dir, RESTORED_FILE, value, err);
    snprintf(value, sizeof value, "%" PRIu64, end);
    return rc != 0 ? rc : write_note(store_dir, DETACHED_FILE, value, err);
}

int detached_note_read(const char *store_dir, dl_pos_t *end, struct err *err)
{
    char value[NOTE_MAX_BYTES];
    int64_t position = 0;
    int rc = read_note(store_dir, DETACHED_FILE, value, err);
    if (rc == 0 && (!str_to_i64(str_of(value), &position) || position < 0))
        return malformed(store_dir, DETACHED_FILE, err);
    *end = (dl_pos_t)position;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

int restored_note_read(const char *store_dir, struct restored_note *note, struct err *err)
{
    char value[NOTE_MAX_BYTES];
    int rc = read_note(store_dir, RESTORED_FILE, value, err);
    if (rc != 0)
        return rc;
    struct str first, second;
    int64_t end, time_ms;
    if (!split(str_of(value), ' ', &first, &second) || !str_to_i64(first, &end) ||
        !str_to_i64(second, &time_ms) || end < 0 || time_ms < 0)
        return malformed(store_dir, RESTORED_FILE, err);
    *note = (struct restored_note){(dl_pos_t)end, (uint64_t)time_ms};
    return 0;
}

int superseded_note_write(const char *store_dir, const struct superseded_note *note, struct err *err)
{
    char promotion[PROMOTION_TEXT_MAX], value[PROMOTION_TEXT_MAX + sizeof " exported"];
    promotion_text_write(&note->by, promotion);
    snprintf(value, sizeof value, "%s %s", promotion, note->is_exported ? "exported" : "kept");
    return write_note(store_dir, SUPERSEDED_FILE, value, err);
}

int superseded_note_read(const char *store_dir, struct superseded_note *note, struct err *err)
{
    char value[NOTE_MAX_BYTES];
    int rc = read_note(store_dir, SUPERSEDED_FILE, value, err);
    if (rc != 0)
        return rc;
    struct str promotion, state;
    if (!split(str_of(value), ' ', &promotion, &state) || !promotion_text_read(promotion, &note->by))
        return malformed(store_dir, SUPERSEDED_FILE, err);
    note->is_exported = str_is(state, "exported");
    return 0;
}

int name_note_write(const char *store_dir, const char *name, struct err *err)
{
    return write_note(store_dir, NAME_FILE, name, err);
}

bool name_note_read(const char *store_dir, char name[NOTE_MAX_BYTES])
{
    struct err err;
    return read_note(store_dir, NAME_FILE, name, &err) == 0 && server_name_ok(name);
}
