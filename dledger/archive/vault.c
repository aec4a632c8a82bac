/* vault.c - see vault.h. The upper half of a data key's id is the id of the master key under which it was made. */
#include "dledger/archive/vault.h"

#include <inttypes.h>
#include <openssl/rand.h>
#include <pthread.h>

#include "common/base/mem.h"
#include "dledger/archive/master_keys.h"
#include "dledger/archive/writers.h"

#define OBJECT_MAX_BYTES (1u << 30)

struct vault {
    struct layout layout;
    char *key_file;
    atomic_uint generation; /* of the lineage */
    atomic_bool has_lost_key;

    pthread_mutex_t mutex; /* It guards the next three, and is never held while the store is asked. */
    struct lineage lineage;
    struct block_key *keys;
    uint32_t key_count;

    pthread_mutex_t rotation; /* It guards the rest. */
    struct block_key writing_key;
    uint64_t writing_stamp; /* of the generation and master keys for which that key was chosen */
};

struct vault *vault_new(struct object_store *store, const char *group, const char *key_file)
{
    struct vault *v = mem_new(1, sizeof *v);
    layout_init(&v->layout, store, group);
    v->key_file = mem_copy(key_file, str_of(key_file).len);
    pthread_mutex_init(&v->mutex, NULL);
    pthread_mutex_init(&v->rotation, NULL);
    return v;
}

void vault_free(struct vault *v)
{
    if (!v)
        return;
    for (uint32_t i = 0; i < v->key_count; i++)
        block_key_wipe(&v->keys[i]);
    block_key_wipe(&v->writing_key);
    pthread_mutex_destroy(&v->mutex);
    pthread_mutex_destroy(&v->rotation);
    free(v->keys);
    free(v->key_file);
    free(v);
}

const struct layout *vault_layout(const struct vault *v)
{
    return &v->layout;
}

void vault_set_lineage(struct vault *v, const struct lineage *lineage)
{
    pthread_mutex_lock(&v->mutex);
    v->lineage = *lineage;
    atomic_fetch_add(&v->generation, 1);
    pthread_mutex_unlock(&v->mutex);
}

static struct lineage lineage_of(struct vault *v)
{
    pthread_mutex_lock(&v->mutex);
    struct lineage lineage = v->lineage;
    pthread_mutex_unlock(&v->mutex);
    return lineage;
}

static int put_block(struct vault *v, const char *name, const struct block_key *key, const struct str *parts,
                     uint32_t count, struct err *err)
{
    struct buf *object = block_write(parts, count, key, name);
    int rc = layout_put(&v->layout, name, buf_str(object), READ_WHOLE, err);
    buf_unref(object);
    return rc;
}

/* ---- data keys ---- */

static int wrap(struct vault *v, uint64_t origin, const struct block_key *master, const struct block_key *key,
                struct err *err)
{
    struct object_name name =
        layout_name(&v->layout, origin, FOLDER_KEYS, &(struct key_name){key->id, master->id});
    return put_block(v, name.text, master, &(struct str){(const char *)key->bytes, sizeof key->bytes}, 1,
                     err);
}

/* `key` comes with its id. ERR_NOT_FOUND: it is not wrapped by this master key under this origin. */
static int unwrap(struct vault *v, uint64_t origin, const struct block_key *master, struct block_key *key,
                  struct err *err)
{
    struct object_name name =
        layout_name(&v->layout, origin, FOLDER_KEYS, &(struct key_name){key->id, master->id});
    struct extent where = {0, BLOCK_KEY_BYTES + BLOCK_OVERHEAD_BYTES};
    struct buf *object;
    struct str contents;
    uint64_t master_id;
    int rc = object_store_read(v->layout.store, name.text, 0, (uint32_t)where.len, &object, err);
    if (rc != 0)
        return rc;
    rc = block_check(object->data, name.text, where, &master_id, err);
    if (rc == 0 &&
        (master_id != master->id || block_open(object->data, name.text, where, master, &contents, err)))
        rc = err_set(err, ERR_LOCKED, "archiveKeyFile has a wrong key: it does not open %s", name.text);
    else if (rc == 0)
        memcpy(key->bytes, contents.p, sizeof key->bytes);
    explicit_bzero(object->data, object->len);
    buf_unref(object);
    return rc;
}

static int refuse_keys(const struct vault *v, uint64_t id, struct err *err)
{
    if (!*v->key_file)
        return err_set(err, ERR_LOCKED,
                       "the key is missing: the archive is encrypted, but archiveKeyFile is not set");
    return err_set(err, ERR_LOCKED,
                   "archiveKeyFile has a wrong key: none in %s opens the data key %016" PRIx64, v->key_file,
                   id);
}

/* The array is moved by hand, because realloc would leave the keys in freed memory. */
static void remember_key(struct vault *v, const struct block_key *key)
{
    pthread_mutex_lock(&v->mutex);
    bool is_known = false;
    for (uint32_t i = 0; i < v->key_count; i++)
        is_known |= v->keys[i].id == key->id;
    if (!is_known) {
        struct block_key *keys = mem_new(v->key_count + 1, sizeof *keys);
        for (uint32_t i = 0; i < v->key_count; i++) {
            keys[i] = v->keys[i];
            block_key_wipe(&v->keys[i]);
        }
        free(v->keys);
        v->keys = keys;
        keys[v->key_count++] = *key;
    }
    pthread_mutex_unlock(&v->mutex);
}

struct key_search {
    const struct master_keys *masters;
    struct block_key *key;
    struct err damage; /* Its code is 0 unless a copy is damaged. */
    bool is_listed;    /* The store has a copy, under whatever master key. */
};

/* ERR_NOT_FOUND: the origin has no sound copy under these master keys. */
static int search_origin(struct vault *v, uint64_t origin, struct key_search *s, struct err *err)
{
    for (uint32_t m = 0; m < s->masters->count; m++) {
        int rc = unwrap(v, origin, &s->masters->key[m], s->key, err);
        if (rc == ERR_DAMAGED)
            s->damage = *err;
        else if (rc != ERR_NOT_FOUND)
            return rc;
    }
    return ERR_NOT_FOUND;
}

/* A restored group wraps its ancestors' keys anew in its own folder. After a rotation only those copies open. */
static int search_group(struct vault *v, struct key_search *s, struct err *err)
{
    struct rows origins, names;
    int rc = layout_list_origins(&v->layout, &origins, err);
    rc = rc != 0 ? rc : ERR_NOT_FOUND;
    for (uint32_t i = origins.count; rc == ERR_NOT_FOUND && i-- > 0;) {
        rc = layout_list(&v->layout, origins.values[i], FOLDER_KEYS, &names, err);
        bool has_copy = rows_find(&names, s->key->id) != NULL;
        rows_release(&names);
        s->is_listed |= has_copy;
        if (rc == 0)
            rc = has_copy ? search_origin(v, origins.values[i], s, err) : ERR_NOT_FOUND;
    }
    rows_release(&origins);
    return rc;
}

static int unwrap_any(struct vault *v, const struct master_keys *masters, struct block_key *key,
                      struct err *err)
{
    if (masters->count == 0)
        return refuse_keys(v, key->id, err);
    struct lineage lineage = lineage_of(v);
    struct key_search s = {.masters = masters, .key = key};
    int rc = ERR_NOT_FOUND;
    for (uint32_t i = 0; i < lineage.count && rc == ERR_NOT_FOUND; i++)
        rc = search_origin(v, lineage.origins[i], &s, err);
    rc = rc != ERR_NOT_FOUND ? rc : search_group(v, &s, err);
    if (rc == 0)
        remember_key(v, key);
    if (rc != ERR_NOT_FOUND)
        return rc;
    if (s.is_listed && s.damage.code == 0)
        return refuse_keys(v, key->id, err);
    atomic_store(&v->has_lost_key, true);
    if (s.damage.code != 0)
        return err_set(err, ERR_DAMAGED, "%s", s.damage.text);
    return err_set(err, ERR_DAMAGED,
                   "%s%016" PRIx64 "/keys/%016" PRIx64 "-*: the object with this data key is missing",
                   v->layout.group_folder, lineage.origins[0], key->id);
}

bool vault_has_lost_key(struct vault *v)
{
    return atomic_load(&v->has_lost_key);
}

static bool recall_key(struct vault *v, struct block_key *key)
{
    pthread_mutex_lock(&v->mutex);
    uint32_t i = 0;
    while (i < v->key_count && v->keys[i].id != key->id)
        i++;
    bool is_known = i < v->key_count;
    if (is_known)
        *key = v->keys[i];
    pthread_mutex_unlock(&v->mutex);
    return is_known;
}

/* `key` comes with its id. */
static int find_key(struct vault *v, struct block_key *key, struct err *err)
{
    if (key->id == 0 || recall_key(v, key))
        return 0;
    struct master_keys masters;
    int rc = master_keys_read(v->key_file, &masters, err);
    rc = rc != 0 ? rc : unwrap_any(v, &masters, key, err);
    master_keys_wipe(&masters);
    return rc;
}

/* With `opened`, it counts the keys that open, and goes on after the others. */
static int open_keys(struct vault *v, uint32_t *opened, struct err *err)
{
    struct master_keys masters;
    struct rows names = {0};
    struct lineage lineage = lineage_of(v);
    int rc = master_keys_read(v->key_file, &masters, err);
    if (rc == 0 && lineage.count > 0)
        rc = layout_list(&v->layout, lineage.origins[0], FOLDER_KEYS, &names, err);
    for (uint32_t i = 0; rc == 0 && i < names.count; i++) {
        struct block_key key = {.id = ((const struct key_name *)rows_at(&names, i))->id};
        rc = unwrap_any(v, &masters, &key, err);
        block_key_wipe(&key);
        if (opened && rc == 0)
            ++*opened;
        if (opened && rc == ERR_LOCKED)
            rc = 0;
    }
    rows_release(&names);
    master_keys_wipe(&masters);
    return rc;
}

int vault_check_keys(struct vault *v, struct err *err)
{
    return open_keys(v, NULL, err);
}

int vault_check_start(struct vault *v, const struct archive_writers *writers, struct err *err)
{
    int rc = vault_check_keys(v, err);
    if (rc != ERR_LOCKED)
        return rc;
    uint64_t origin = lineage_of(v).origins[0];
    struct rows chunks;
    struct err why;
    uint32_t opened = 0;
    bool has_second_writer = layout_list(&v->layout, origin, FOLDER_LOG, &chunks, &why) == 0 &&
                             writers_filter(writers, origin, FOLDER_LOG, &chunks) != 0;
    rows_release(&chunks);
    return has_second_writer && open_keys(v, &opened, &why) == 0 && opened > 0 ? 0 : rc;
}

/* ---- rotation ---- */

static bool has_master(const struct master_keys *masters, uint64_t id)
{
    for (uint32_t i = 0; i < masters->count; i++)
        if (masters->key[i].id == id)
            return true;
    return false;
}

/* Sees to it that the own origin has the key under the current master key, and proves that by reading it. */
static int rewrap(struct vault *v, uint64_t own, const struct master_keys *masters, struct block_key *key,
                  struct err *err)
{
    if (masters->count == 0)
        return refuse_keys(v, key->id, err);
    int rc = unwrap(v, own, &masters->key[0], key, err);
    if (rc == 0)
        remember_key(v, key);
    if (rc != ERR_NOT_FOUND && rc != ERR_DAMAGED)
        return rc;
    rc = unwrap_any(v, masters, key, err);
    return rc != 0 ? rc : wrap(v, own, &masters->key[0], key, err);
}

static int rewrap_origin(struct vault *v, uint64_t origin, uint64_t own, const struct master_keys *masters,
                         struct err *err)
{
    struct rows names;
    int rc = layout_list(&v->layout, origin, FOLDER_KEYS, &names, err);
    for (uint32_t i = 0; rc == 0 && i < names.count; i++) {
        const struct key_name *name = rows_at(&names, i);
        struct block_key key = {.id = name->id};
        rc = rewrap(v, own, masters, &key, err);
        if (rc == 0 && key.id >> 32 == masters->key[0].id)
            v->writing_key = key;
        block_key_wipe(&key);
        if (rc == ERR_DAMAGED)
            rc = 0; /* A lost key must not stop what is written under another one. */
        if (rc == ERR_LOCKED && origin != own && masters->count > 0)
            rc = 0; /* The original of a drill may have gone on to another master key. */
    }
    rows_release(&names);
    return rc;
}

static int rotate(struct vault *v, const struct lineage *lineage, const struct master_keys *masters,
                  struct err *err)
{
    struct block_key *key = &v->writing_key;
    int rc = 0;
    block_key_wipe(key);
    for (uint32_t i = 0; rc == 0 && i < lineage->count; i++)
        rc = rewrap_origin(v, lineage->origins[i], lineage->origins[0], masters, err);
    if (rc != 0 || masters->count == 0 || key->id != 0)
        return rc;
    ENSURE(RAND_priv_bytes((uint8_t *)key, sizeof *key) == 1);
    key->id = masters->key[0].id << 32 | (uint32_t)key->id;
    rc = wrap(v, lineage->origins[0], &masters->key[0], key, err);
    if (rc == 0)
        remember_key(v, key);
    return rc;
}

/* Also returns the master keys for which the key was chosen. Wipe both in any case. */
static int choose_key(struct vault *v, struct master_keys *masters, struct block_key *key, struct err *err)
{
    uint64_t stamp = atomic_load(&v->generation);
    struct lineage lineage = lineage_of(v);
    ENSURE(lineage.count > 0);
    int rc = master_keys_read(v->key_file, masters, err);
    if (rc != 0)
        return rc;
    for (uint32_t i = 0; i < masters->count; i++)
        stamp = stamp * 31 + masters->key[i].id;
    pthread_mutex_lock(&v->rotation);
    rc = stamp == v->writing_stamp ? 0 : rotate(v, &lineage, masters, err);
    v->writing_stamp = rc == 0 ? stamp : 0;
    *key = v->writing_key;
    pthread_mutex_unlock(&v->rotation);
    return rc;
}

int vault_writing_key(struct vault *v, struct block_key *key, struct err *err)
{
    struct master_keys masters;
    int rc = choose_key(v, &masters, key, err);
    master_keys_wipe(&masters);
    return rc;
}

static bool key_at(struct vault *v, uint32_t index, struct block_key *key)
{
    pthread_mutex_lock(&v->mutex);
    bool exists = index < v->key_count;
    if (exists)
        *key = v->keys[index];
    pthread_mutex_unlock(&v->mutex);
    return exists;
}

int vault_repair_keys(struct vault *v, struct key_counts *counts, struct err *err)
{
    struct master_keys masters;
    struct block_key key;
    uint64_t own = lineage_of(v).origins[0];
    *counts = (struct key_counts){0};
    int rc = choose_key(v, &masters, &key, err);
    for (; rc == 0 && masters.count > 0 && key_at(v, counts->read, &key); counts->read++) {
        rc = unwrap(v, own, &masters.key[0], &key, err);
        if (rc != ERR_NOT_FOUND && rc != ERR_DAMAGED)
            continue;
        rc = wrap(v, own, &masters.key[0], &key, err);
        counts->written += rc == 0;
    }
    block_key_wipe(&key);
    master_keys_wipe(&masters);
    return rc;
}

static int read_key_id(struct vault *v, const char *name, uint64_t *id, struct err *err)
{
    struct buf *object;
    int rc = vault_read(v, name, (struct extent){0}, &object, err);
    if (rc == 0)
        rc = block_check(object->data, name, (struct extent){0, object->len}, id, err);
    buf_unref(object);
    return rc;
}

/* Only a key file whose first key opens everything may decide this. Another one is outdated. */
static int delete_retired(struct vault *v, uint64_t own, const struct master_keys *masters,
                          const struct rows *names, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; rc == 0 && i < names->count; i++) {
        struct block_key key = {.id = ((const struct key_name *)rows_at(names, i))->id};
        rc = unwrap(v, own, &masters->key[0], &key, err);
        block_key_wipe(&key);
    }
    if (rc == ERR_NOT_FOUND || rc == ERR_DAMAGED || rc == ERR_LOCKED)
        return 0;
    for (uint32_t i = 0; rc == 0 && i < names->count; i++)
        if (!has_master(masters, ((const struct key_name *)rows_at(names, i))->master))
            rc = layout_delete(&v->layout, own, FOLDER_KEYS, rows_at(names, i), err);
    return rc;
}

int vault_delete_retired_keys(struct vault *v, const struct snapshot_name *horizon, struct err *err)
{
    struct master_keys masters;
    struct rows names = {0};
    uint64_t own = lineage_of(v).origins[0], key_id = 0;
    bool has_retired = false;
    int rc = master_keys_read(v->key_file, &masters, err);
    if (rc == 0 && masters.count > 0)
        rc = layout_list(&v->layout, own, FOLDER_KEYS, &names, err);
    for (uint32_t i = 0; i < names.count; i++)
        has_retired |= !has_master(&masters, ((const struct key_name *)rows_at(&names, i))->master);
    if (rc == 0 && has_retired)
        rc = read_key_id(v, layout_name(&v->layout, own, FOLDER_SNAPSHOTS, horizon).text, &key_id, err);
    if (rc == 0 && key_id != 0 && key_id >> 32 == masters.key[0].id)
        rc = delete_retired(v, own, &masters, &names, err);
    rows_release(&names);
    master_keys_wipe(&masters);
    return rc;
}

/* ---- objects ---- */

int vault_read(struct vault *v, const char *name, struct extent where, struct buf **out, struct err *err)
{
    *out = NULL;
    if (where.len > OBJECT_MAX_BYTES)
        return err_set(err, ERR_DAMAGED, "%s: its index names a block of %" PRIu64 " bytes", name, where.len);
    int rc = where.len > 0 ? object_store_read(v->layout.store, name, where.at, (uint32_t)where.len, out, err)
                           : object_store_get(v->layout.store, name, OBJECT_MAX_BYTES, out, err);
    return rc == ERR_NOT_FOUND ? err_set(err, ERR_DAMAGED, "%s: is missing", name) : rc;
}

int vault_open_block(struct vault *v, uint8_t *data, const char *name, struct extent where,
                     struct str *contents, struct err *err)
{
    struct block_key key = {0};
    int rc = block_check(data, name, where, &key.id, err);
    rc = rc != 0 ? rc : find_key(v, &key, err);
    rc = rc != 0 ? rc : block_open(data, name, where, &key, contents, err);
    block_key_wipe(&key);
    return rc;
}

int vault_read_block(struct vault *v, const char *name, struct extent where, struct buf **out,
                     struct str *contents, struct err *err)
{
    int rc = vault_read(v, name, where, out, err);
    if (rc != 0)
        return rc;
    ENSURE(*out);
    rc = vault_open_block(v, (*out)->data, name, (struct extent){where.at, (*out)->len}, contents, err);
    if (rc != 0) {
        buf_unref(*out);
        *out = NULL;
    }
    return rc;
}

int vault_put_block(struct vault *v, const char *name, const struct str *parts, uint32_t count,
                    struct err *err)
{
    struct block_key key;
    int rc = vault_writing_key(v, &key, err);
    rc = rc != 0 ? rc : put_block(v, name, &key, parts, count, err);
    block_key_wipe(&key);
    return rc;
}
