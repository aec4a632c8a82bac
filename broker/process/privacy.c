/* privacy.c - see privacy.h. */
#include "broker/process/privacy.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/libc.h"
#include "common/base/log.h"
#include "common/text/secret.h"
#include "dledger/store/segment.h"
#include "dledger/store/store.h"

/* An older version, or `cp` of a backup, may have left them open. Not the store's own directory: an operator may have
 * named one that is not ours alone, such as /data. */
static const char *const folders[] = {SEGMENT_DIR, DL_STORE_ASIDE, "state", "backup"};

static void close_folders(const char *store_dir)
{
    int store = open(store_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (store < 0) /* it is new, or opening the store will say what is wrong */
        return;
    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
        struct stat st;
        if (fstatat(store, folders[i], &st, 0) == 0 && S_ISDIR(st.st_mode) && (st.st_mode & S_IRWXO) &&
            fchmodat(store, folders[i], st.st_mode & ALLPERMS & ~(mode_t)S_IRWXO, 0) != 0)
            LOG_WARN("every user of this machine can read the store", "dir=%s/%s chmod=\"%s\"", store_dir,
                     folders[i], strerror(errno));
    }
    close(store);
}

void privacy_begin(const struct settings *s)
{
    umask(umask(S_IRWXG | S_IRWXO) | S_IRWXO);
    close_folders(s->store_dir);
    if (settings_authenticates(s))
        secret_held();
}
