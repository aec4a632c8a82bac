/* owner.c - keeps the store's owner when root runs mqrecover; see owner.h. */
#include "tools/mqrecover/owner.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <string.h>
#include <sys/fsuid.h>
#include <unistd.h>

#define TREE_FDS_MAX 16

static bool differs; /* The caller is root, and the store has another user or group. */
static uid_t owner_uid;
static gid_t owner_gid;

int owner_adopt(const char *store_dir, const struct stat *dir, bool exists, struct err *err)
{
    /* Container platforms hand out volumes that belong to root and are writable by a group. */
    if (geteuid() != 0 && exists && dir->st_uid != geteuid() && dir->st_uid != 0)
        return err_set(err, ERR_NO_PERMISSION,
                       "%s: belongs to user %u: run mqrecover as that user or as root", store_dir,
                       (unsigned)dir->st_uid);
    owner_uid = dir->st_uid;
    owner_gid = dir->st_gid;
    differs = geteuid() == 0 && (owner_uid != 0 || owner_gid != getegid());
    owner_resume();
    return 0;
}

void owner_suspend(void)
{
    if (!differs)
        return;
    (void)setfsuid(geteuid());
    (void)setfsgid(getegid());
}

void owner_resume(void)
{
    if (!differs)
        return;
    (void)setfsgid(owner_gid);
    (void)setfsuid(owner_uid);
}

static int give_one(const char *path, const struct stat *st, int type, struct FTW *where)
{
    (void)st, (void)type, (void)where;
    int fd = open(path, O_RDONLY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0)
        return errno;
    int cause = fchown(fd, owner_uid, owner_gid) == 0 && fsync(fd) == 0 ? 0 : errno;
    close(fd);
    return cause;
}

int owner_give(const char *dir, struct err *err)
{
    int cause = differs ? nftw(dir, give_one, TREE_FDS_MAX, FTW_DEPTH | FTW_PHYS) : 0;
    if (cause == 0)
        return 0;
    return err_set(err, ERR_IO, "%s: cannot be given to user %u: %s", dir, (unsigned)owner_uid,
                   strerror(cause < 0 ? errno : cause));
}
