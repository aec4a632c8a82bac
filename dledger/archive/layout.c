/* layout.c - see layout.h. */
#include "dledger/archive/layout.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define DIGITS 16u
#define ESCAPE '.' /* Two hexadecimal digits follow it. */
#define PLAIN  "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"
#define HEX    "0123456789abcdef"

#define WRITER_COLUMN(type) (offsetof(struct type, writer) / sizeof(uint64_t))

static const struct {
    const char *name;
    size_t bytes;
    uint32_t writer_column, writer_columns; /* Names without a writer lack these numbers. */
} folders[] = {
    [FOLDER_MARKER] = {"origin", sizeof(struct marker_name), 0, 0},
    [FOLDER_KEYS] = {"keys", sizeof(struct key_name), 0, 0},
    [FOLDER_DATA] = {"data", sizeof(struct data_name), WRITER_COLUMN(data_name), 1},
    [FOLDER_LOG] = {"log", sizeof(struct chunk_name), WRITER_COLUMN(chunk_name), 2},
    [FOLDER_SNAPSHOTS] = {"snapshots", sizeof(struct snapshot_name), WRITER_COLUMN(snapshot_name), 1},
    [FOLDER_STATE] = {"state", sizeof(struct part_name), WRITER_COLUMN(snapshot_name), 1},
    [FOLDER_SCRUB] = {"scrub", sizeof(struct marker_name), 0, 0},
    [FOLDER_GUARD] = {"snapshots", sizeof(struct guard_name), 0, 0},
};

static uint32_t columns_of(enum folder folder)
{
    return (uint32_t)(folders[folder].bytes / sizeof(uint64_t));
}

static bool is_of_writer(enum folder folder, uint32_t column)
{
    return column >= folders[folder].writer_column &&
           column < folders[folder].writer_column + folders[folder].writer_columns;
}

uint32_t layout_writer_column(enum folder folder)
{
    ENSURE(folders[folder].writer_columns > 0);
    return folders[folder].writer_column;
}

uint64_t layout_writer_of(enum folder folder, const void *numbers)
{
    return get_le64((const uint8_t *)numbers + layout_writer_column(folder) * sizeof(uint64_t));
}

void layout_init(struct layout *l, struct object_store *store, const char *group)
{
    ENSURE(strlen(group) <= ARCHIVE_GROUP_MAX);
    l->store = store;
    char *out = l->group_folder;
    for (; *group; group++) {
        if (strchr(PLAIN, *group))
            *out++ = *group;
        else
            out += snprintf(out, sizeof ".ff", "%c%02x", ESCAPE, (uint8_t)*group);
    }
    memcpy(out, "/", sizeof "/");
}

bool layout_group_of(const char *text, char group[ARCHIVE_GROUP_MAX + 1])
{
    size_t len = 0;
    for (; *text && *text != '/' && len < ARCHIVE_GROUP_MAX; len++) {
        if (*text != ESCAPE) {
            group[len] = *text++;
            continue;
        }
        if (strspn(text + 1, HEX) < 2)
            return false;
        group[len] = (char)strtoul((char[]){text[1], text[2], '\0'}, NULL, 16);
        text += strlen(".ff");
    }
    group[len] = '\0';
    return len > 0 && strcmp(text, "/") == 0;
}

static struct object_name folder_name(const struct layout *l, uint64_t origin, enum folder folder)
{
    struct object_name name;
    snprintf(name.text, sizeof name.text, "%s%016" PRIx64 "/%s/", l->group_folder, origin,
             folders[folder].name);
    return name;
}

struct object_name layout_name(const struct layout *l, uint64_t origin, enum folder folder,
                               const void *numbers)
{
    struct object_name name = folder_name(l, origin, folder);
    for (uint32_t i = 0; i < columns_of(folder); i++) {
        if (is_of_writer(folder, i) && layout_writer_of(folder, numbers) == 0)
            continue;
        size_t len = strlen(name.text);
        snprintf(name.text + len, sizeof name.text - len, "%s%016" PRIx64, i > 0 ? "-" : "",
                 get_le64((const uint8_t *)numbers + i * sizeof(uint64_t)));
    }
    return name;
}

struct data_name layout_data_numbers(const struct archive_object *o)
{
    return (struct data_name){o->from, o->series, o->term, o->serial, o->writer};
}

struct object_name layout_data_name(const struct layout *l, const struct archive_object *o)
{
    struct data_name numbers = layout_data_numbers(o);
    return layout_name(l, o->origin, FOLDER_DATA, &numbers);
}

/* Returns what follows the numbers, or NULL if the text does not begin with those of the folder. */
static const char *read_numbers(const char *text, enum folder folder, bool has_writer, uint64_t *numbers)
{
    for (uint32_t i = 0; i < columns_of(folder); i++) {
        numbers[i] = 0;
        if (!has_writer && is_of_writer(folder, i))
            continue;
        if (i > 0 && *text != '-')
            return NULL;
        text += i > 0;
        if (strspn(text, HEX) != DIGITS)
            return NULL;
        numbers[i] = strtoull(text, NULL, 16);
        text += DIGITS;
    }
    return text;
}

struct listing {
    struct rows *rows;
    const char *ending;
    enum folder folder;
};

static int on_name(void *arg, const char *name, uint64_t size)
{
    const struct listing *listing = arg;
    struct sized_name row = {.size = size};
    enum folder folder = listing->folder;
    const char *rest = read_numbers(name, folder, true, row.numbers);
    if (!rest || (folders[folder].writer_columns > 0 && layout_writer_of(folder, row.numbers) == 0))
        rest = read_numbers(name, folder, false, row.numbers);
    bool is_guard = folder == FOLDER_SNAPSHOTS && row.numbers[0] == GUARD_INDEX;
    if (rest && !is_guard && strcmp(rest, listing->ending) == 0)
        rows_add(listing->rows, &row);
    return 0;
}

int layout_list(const struct layout *l, uint64_t origin, enum folder folder, struct rows *out,
                struct err *err)
{
    *out = (struct rows){.columns = columns_of(folder)};
    return object_store_list(l->store, folder_name(l, origin, folder).text, on_name,
                             &(struct listing){out, "", folder}, err);
}

int layout_list_sized(const struct layout *l, uint64_t origin, enum folder folder, struct rows *out,
                      struct err *err)
{
    *out = ROWS_OF(struct sized_name);
    return object_store_list(l->store, folder_name(l, origin, folder).text, on_name,
                             &(struct listing){out, "", folder}, err);
}

int layout_list_origins(const struct layout *l, struct rows *out, struct err *err)
{
    *out = ROWS_OF(uint64_t);
    return object_store_list(l->store, l->group_folder, on_name, &(struct listing){out, "/", FOLDER_MARKER},
                             err);
}

int layout_put(const struct layout *l, const char *name, struct str bytes, enum read_style style,
               struct err *err)
{
    return object_store_put_verified(l->store, name, bytes, style, err);
}

int layout_delete(const struct layout *l, uint64_t origin, enum folder folder, const void *numbers,
                  struct err *err)
{
    return object_store_delete(l->store, layout_name(l, origin, folder, numbers).text, err);
}
