/* small_map.c - lets a broker start under Valgrind, which cannot reserve the 64 GiB that it asks LMDB to map. */
#include <dlfcn.h>
#include <lmdb.h>

#define MAP_MAX_BYTES ((size_t)1 << 30)

int mdb_env_set_mapsize(MDB_env *env, size_t size)
{
    int (*next)(MDB_env *, size_t) = dlsym(RTLD_NEXT, "mdb_env_set_mapsize");
    return next(env, size < MAP_MAX_BYTES ? size : MAP_MAX_BYTES);
}
