/*
 * state_file.c - see state_file.h. A file that is not empty is a CRC32C of the rest, the place, and items: a struct
 * item, its key and its value. Nobody but this process reads it.
 */
#include "tests/sim/world/state_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/state/checkpoint/lmdb_check.h"
#include "common/base/crc.h"
#include "common/base/mem.h"
#include "dledger/snapshot/files.h"
#include "tests/sim/world/stand_in.h"

#define NAME      "data.mdb"
#define BYTES_MAX (256u << 20)
#define CRC_BYTES 4u

struct item {
    uint32_t key_len, value_len;
    uint32_t slot; /* of a block, which has no key */
};

static struct opened {
    struct memory_checkpoint *memory;
    ino_t file;
    bool rotten;
} opened[SIM_MACHINES_MAX];

/* ---- damage ---- */

static int scrub(void *impl, struct checkpoint_scrub *unused, struct err *err)
{
    const struct opened *o = opened;
    (void)unused;
    while (o->memory != impl)
        o++;
    if (!o->rotten)
        return 0;
    memory_checkpoint_refuse(impl, ERR_DAMAGED);
    return err_set(err, ERR_DAMAGED, NAME ": has rotted");
}

static int scrub_block(void *impl, uint32_t slot, bool mend, uint8_t *data)
{
    uint8_t *block = memory_checkpoint_block(impl, slot);
    if (block)
        memcpy(mend ? block : data, mend ? data : block, CHECKPOINT_BLOCK_BYTES);
    return block ? 0 : ERR_DAMAGED;
}

/* ---- to a file ---- */

static void put_item(struct bld *to, uint32_t slot, struct str key, struct str value)
{
    struct item item = {(uint32_t)key.len, (uint32_t)value.len, slot};
    bld_bytes(to, &item, sizeof item);
    bld_str(to, key);
    bld_str(to, value);
}

static int put_pair(void *to, struct str key, struct str value)
{
    put_item(to, 0, key, value);
    return 0;
}

static struct buf *encode(struct memory_checkpoint *m, struct dl_place *place)
{
    static const uint8_t forgotten[CHECKPOINT_BLOCK_BYTES];
    struct checkpoint door = memory_checkpoint_door(m);
    struct bld to = bld_of(BYTES_MAX);
    (void)bld_room(&to, CRC_BYTES);
    (void)door.place(m, place);
    bld_bytes(&to, place, sizeof *place);
    (void)door.scan(m, STR(""), put_pair, &to);
    for (uint32_t slot = 0, end = door.next_slot(m); slot < end; slot++) {
        const void *block = memory_checkpoint_block(m, slot);
        if (block || slot + 1 == end) /* the last one says which slots were used */
            put_item(&to, slot, STR(""),
                     (struct str){block ? block : (const void *)forgotten, sizeof forgotten});
    }
    struct buf *b = bld_take(&to);
    put_le32(b->data, crc32c(0, b->data + CRC_BYTES, b->len - CRC_BYTES));
    return b;
}

static int copy(void *impl, const char *dir, void (*on_fixed)(void *arg), void *arg, struct dl_place *place,
                struct err *err)
{
    char path[FILES_PATH_MAX];
    if (scrub(impl, NULL, err) != 0)
        return ERR_DAMAGED;
    struct buf *b = encode(impl, place);
    if (on_fixed)
        on_fixed(arg);
    path_join(path, dir, NAME);
    int fd = open(path, O_WRONLY | O_CREAT, 0644);
    bool good = fd >= 0 && write(fd, b->data, b->len) == (ssize_t)b->len;
    if (fd >= 0)
        close(fd);
    buf_unref(b);
    return good ? 0 : err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
}

/* ---- from a file ---- */

static struct memory_checkpoint *decode(const struct buf *b)
{
    struct memory_checkpoint *m = memory_checkpoint_new();
    struct checkpoint_put put;
    struct checkpoint_block block;
    struct checkpoint_batch batch = {.puts = &put, .blocks = &block};
    if (b->len == 0)
        return m;
    memcpy(&batch.place, b->data + CRC_BYTES, sizeof batch.place);
    int rc = memory_checkpoint_door(m).write(m, &batch);
    for (const uint8_t *at = b->data + CRC_BYTES + sizeof batch.place; rc == 0 && at < b->data + b->len;) {
        struct item item;
        memcpy(&item, at, sizeof item);
        const uint8_t *key = at + sizeof item, *value = key + item.key_len;
        put =
            (struct checkpoint_put){{(const char *)key, item.key_len}, {(const char *)value, item.value_len}};
        block = (struct checkpoint_block){item.slot, value};
        batch.put_count = item.key_len > 0;
        batch.block_count = item.key_len == 0;
        rc = memory_checkpoint_door(m).write(m, &batch);
        at = value + item.value_len;
    }
    ENSURE(rc == 0);
    return m;
}

static int load(int fd, const char *path, struct opened *o, struct err *err)
{
    struct stat st;
    int rc = fstat(fd, &st);
    ENSURE(rc == 0);
    struct buf *b = buf_new((size_t)st.st_size);
    b->len = (uint32_t)st.st_size;
    if (read(fd, b->data, b->len) != (ssize_t)b->len)
        rc = err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
    else if (b->len > 0 && get_le32(b->data) != crc32c(0, b->data + CRC_BYTES, b->len - CRC_BYTES))
        rc = err_set(err, ERR_DAMAGED, "%s: wrong checksum", path);
    if (rc == 0 && o->file != st.st_ino) {
        memory_checkpoint_free(o->memory);
        *o = (struct opened){decode(b), st.st_ino, false};
    }
    buf_unref(b);
    return rc;
}

/* Names that are there already are not synced: whoever has put them there must have done that. */
static int make(const char *dir, const char *path, struct err *err)
{
    char index[FILES_PATH_MAX], parent[FILES_PATH_MAX];
    path_join(index, dir, "index");
    path_join(parent, dir, "");
    *strchr(parent + 1, '/') = '\0';
    int rc = dir_make(dir, err);
    rc = rc != 0 ? rc : dir_sync(parent, err);
    int fd = rc != 0 ? -1 : open(path, O_RDWR | O_CREAT, 0644);
    if (fd >= 0)
        close(fd);
    rc = rc != 0 ? rc : dir_make(index, err);
    return rc != 0 ? rc : dir_sync(dir, err);
}

STAND_IN(checkpoint_lmdb_open);
int __wrap_checkpoint_lmdb_open(const char *dir, const char *group, dl_peer_t self, struct checkpoint *out,
                                struct err *err)
{
    char path[FILES_PATH_MAX];
    struct stat st;
    struct opened *o = &opened[strtoul(dir + strlen("/n"), NULL, 10)];
    (void)group, (void)self;
    path_join(path, dir, NAME);
    int rc = stat(path, &st) == 0 && st.st_size > 0 ? 0 : make(dir, path, err);
    if (rc != 0)
        return rc;
    int fd = open(path, O_RDONLY);
    if (fd < 0)
        return err_set(err, ERR_IO, "%s: %s", path, strerror(errno));
    rc = load(fd, path, o, err);
    close(fd);
    if (rc == 0)
        memory_checkpoint_refuse(o->memory, 0); /* after state_file_close */
    *out = memory_checkpoint_door(o->memory);
    out->copy = copy;
    out->scrub = scrub;
    out->scrub_block = scrub_block;
    return rc != 0 ? rc : scrub(out->impl, NULL, err);
}

/* ---- for the simulator ---- */

struct memory_checkpoint *state_file_of(dl_peer_t id)
{
    return opened[id - 1].memory;
}

void state_file_close(dl_peer_t id)
{
    memory_checkpoint_refuse(opened[id - 1].memory, ERR_NO_SPACE);
}

uint64_t state_file_bytes(dl_peer_t id)
{
    struct dl_place place;
    struct buf *b = encode(state_file_of(id), &place);
    uint64_t bytes = b->len;
    buf_unref(b);
    return bytes;
}

void state_file_rot(dl_peer_t id)
{
    opened[id - 1].rotten = true;
}

bool state_file_is_rotten(dl_peer_t id)
{
    return opened[id - 1].rotten;
}

void state_file_forget(dl_peer_t id)
{
    memory_checkpoint_free(opened[id - 1].memory);
    opened[id - 1] = (struct opened){0};
}

/* The file here is none of LMDB's. */
STAND_IN(lmdb_check);
int __wrap_lmdb_check(const char *dir, struct checkpoint_scrub *scrub, struct err *err)
{
    (void)dir, (void)scrub, (void)err;
    return 0;
}
