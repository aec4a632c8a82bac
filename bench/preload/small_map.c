/* small_map.c - lets a broker start under Valgrind, which cannot reserve the 64 GiB that it asks LMDB to map. */
#include <dlfcn.h>
#include <stddef.h>

#define MAP_MAX_BYTES ((size_t)1 << 30)

int mdb_env_set_mapsize(void *env, size_t size);

int mdb_env_set_mapsize(void *env, size_t size)
{
    int (*next)(void *, size_t) = dlsym(RTLD_NEXT, "mdb_env_set_mapsize");
    return next(env, size < MAP_MAX_BYTES ? size : MAP_MAX_BYTES);
}
