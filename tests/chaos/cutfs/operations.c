/*
 * operations.c - answers the requests of FUSE from the tree. The kernel has already refused a name that exists, a name
 * that is missing, and a node of the wrong type.
 */
#include "tests/chaos/cutfs/operations.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <string.h>
#include <unistd.h>

#include "common/base/mem.h"

#define BLOCK 4096u
/* The kernel may cache all but the root and its entries: a power cut gives every other node a new number. */
#define CACHE_S 3600.0

/* ---- helpers; those that return NULL or false have answered the request ---- */

static bool refuses(fuse_req_t req, bool condition, int error)
{
    if (condition)
        fuse_reply_err(req, error);
    return condition;
}

static struct node *node_of(fuse_req_t req, fuse_ino_t inode)
{
    struct node *node = device.power == POWER_ON ? tree_node(inode) : NULL;
    return refuses(req, !node, device.power == POWER_ON ? ENOENT : EIO) ? NULL : node;
}

static struct node *child_of(fuse_req_t req, struct node *dir, const char *name)
{
    if (!dir || refuses(req, strlen(name) > NAME_MAX, ENAMETOOLONG))
        return NULL;
    struct node *node = tree_child(dir, name);
    return refuses(req, !node, ENOENT) ? NULL : node;
}

static uint64_t free_bytes(void)
{
    uint64_t used = tree_used_bytes();
    return used < device.capacity_bytes ? device.capacity_bytes - used : 0;
}

/* A range takes new blocks as far as it ends behind what the file has allocated. */
static bool has_room(fuse_req_t req, const struct node *node, uint64_t offset, uint64_t len)
{
    uint64_t allocated = node->content.allocated_bytes;
    uint64_t beyond = offset + len > allocated ? offset + len - allocated : 0;
    return !refuses(req, beyond > 0 && (beyond < len ? beyond : len) > free_bytes(), ENOSPC);
}

static struct stat attributes(const struct node *node)
{
    struct stat st = {0};
    ENSURE(S_ISDIR(node->mode) || fstat(node->content.fd, &st) == 0);
    st.st_ino = node->inode;
    st.st_mode = node->mode;
    st.st_nlink = S_ISDIR(node->mode) ? 1 : (nlink_t)node->links;
    st.st_blksize = BLOCK;
    return st;
}

static struct fuse_entry_param entry_of(fuse_ino_t parent, const struct node *node)
{
    return (struct fuse_entry_param){.ino = node->inode,
                                     .attr = attributes(node),
                                     .attr_timeout = CACHE_S,
                                     .entry_timeout = parent == TREE_ROOT ? 0 : CACHE_S};
}

static void reply_entry(fuse_req_t req, fuse_ino_t parent, const struct node *node)
{
    struct fuse_entry_param entry = entry_of(parent, node);
    fuse_reply_entry(req, &entry);
}

static void reply_attributes(fuse_req_t req, const struct node *node)
{
    struct stat st = attributes(node);
    fuse_reply_attr(req, &st, node->inode == TREE_ROOT ? 0 : CACHE_S);
}

/* ---- names ---- */

static void on_lookup(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct node *node = child_of(req, node_of(req, parent), name);
    if (node)
        reply_entry(req, parent, node);
}

static void on_mkdir(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode)
{
    struct node *dir = node_of(req, parent);
    if (dir && device_admits(req, name))
        reply_entry(req, parent, tree_create(dir, name, S_IFDIR | (mode & ALLPERMS)));
}

static void on_create(fuse_req_t req, fuse_ino_t parent, const char *name, mode_t mode,
                      struct fuse_file_info *file)
{
    struct node *dir = node_of(req, parent);
    if (!dir || !device_admits(req, name))
        return;
    struct node *node = tree_create(dir, name, S_IFREG | (mode & ALLPERMS));
    struct fuse_entry_param entry = entry_of(parent, node);
    file->keep_cache = 1;
    node->opens += fuse_reply_create(req, &entry, file) == 0;
}

static void on_link(fuse_req_t req, fuse_ino_t inode, fuse_ino_t parent, const char *name)
{
    struct node *dir = node_of(req, parent);
    struct node *node = dir ? node_of(req, inode) : NULL;
    if (!node || !device_admits(req, name))
        return;
    tree_link(dir, name, node);
    reply_entry(req, parent, node);
}

static void on_remove(fuse_req_t req, fuse_ino_t parent, const char *name)
{
    struct node *dir = node_of(req, parent), *node = child_of(req, dir, name);
    if (!node || refuses(req, node->entries[CURRENT], ENOTEMPTY) || !device_admits(req, name))
        return;
    tree_unlink(dir, name);
    fuse_reply_err(req, 0);
}

static void on_rename(fuse_req_t req, fuse_ino_t from_parent, const char *from, fuse_ino_t to_parent,
                      const char *to, unsigned flags)
{
    struct node *from_dir = node_of(req, from_parent);
    struct node *to_dir = child_of(req, from_dir, from) ? node_of(req, to_parent) : NULL;
    if (!to_dir || refuses(req, flags & ~RENAME_NOREPLACE, EINVAL))
        return;
    struct node *replaced = tree_child(to_dir, to);
    if (refuses(req, replaced && replaced->entries[CURRENT], ENOTEMPTY) || !device_admits(req, from))
        return;
    tree_rename(from_dir, from, to_dir, to);
    fuse_reply_err(req, 0);
}

static void on_readdir(fuse_req_t req, fuse_ino_t inode, size_t size, off_t after,
                       struct fuse_file_info *file)
{
    (void)file;
    struct node *dir = node_of(req, inode);
    if (!dir)
        return;
    char *answer = mem_new(size, 1);
    size_t used = 0;
    for (const struct entry *entry = dir->entries[CURRENT]; entry; entry = entry->next) {
        if (entry->cookie <= (uint64_t)after)
            continue;
        struct stat st = {.st_ino = entry->node->inode, .st_mode = entry->node->mode};
        size_t len =
            fuse_add_direntry(req, answer + used, size - used, entry->name, &st, (off_t)entry->cookie);
        if (len > size - used)
            break;
        used += len;
    }
    fuse_reply_buf(req, answer, used);
    free(answer);
}

/* ---- files ---- */

static void on_getattr(fuse_req_t req, fuse_ino_t inode, struct fuse_file_info *file)
{
    (void)file;
    struct node *node = node_of(req, inode);
    if (node)
        reply_attributes(req, node);
}

static void on_setattr(fuse_req_t req, fuse_ino_t inode, struct stat *st, int which,
                       struct fuse_file_info *file)
{
    (void)file;
    struct node *node = node_of(req, inode);
    bool truncates = which & FUSE_SET_ATTR_SIZE;
    if (!node || (truncates && !device_admits(req, node->name)))
        return;
    if (which & FUSE_SET_ATTR_MODE)
        node->mode = (node->mode & S_IFMT) | (st->st_mode & ALLPERMS);
    int rc = truncates ? content_truncate(&node->content, (uint64_t)st->st_size) : 0;
    if (!refuses(req, rc != 0, rc))
        reply_attributes(req, node);
}

static void on_open(fuse_req_t req, fuse_ino_t inode, struct fuse_file_info *file)
{
    struct node *node = node_of(req, inode);
    file->keep_cache = 1;
    if (node)
        node->opens += fuse_reply_open(req, file) == 0;
}

static void on_release(fuse_req_t req, fuse_ino_t inode, struct fuse_file_info *file)
{
    (void)file;
    struct node *node = tree_node(inode);
    if (node)
        node->opens--;
    fuse_reply_err(req, 0);
}

static void on_read(fuse_req_t req, fuse_ino_t inode, size_t size, off_t offset, struct fuse_file_info *file)
{
    (void)file;
    struct node *node = node_of(req, inode);
    if (!node)
        return;
    char *data = mem_resize(NULL, size, 1);
    ssize_t len = pread(node->content.fd, data, size, offset);
    ENSURE(len >= 0);
    fuse_reply_buf(req, data, (size_t)len);
    free(data);
}

/* The kernel follows a write to a file that was opened with O_DSYNC by a sync. */
static void on_write(fuse_req_t req, fuse_ino_t inode, const char *data, size_t len, off_t offset,
                     struct fuse_file_info *file)
{
    (void)file;
    struct node *node = node_of(req, inode);
    if (!node || !has_room(req, node, (uint64_t)offset, len) || !device_admits(req, node->name))
        return;
    int rc = content_write(&node->content, data, len, (uint64_t)offset);
    if (!refuses(req, rc != 0, rc))
        fuse_reply_write(req, len);
}

static void on_fallocate(fuse_req_t req, fuse_ino_t inode, int mode, off_t offset, off_t len,
                         struct fuse_file_info *file)
{
    (void)file;
    struct node *node = node_of(req, inode);
    uint64_t new_bytes = mode & FALLOC_FL_PUNCH_HOLE ? 0 : (uint64_t)len;
    if (node && has_room(req, node, (uint64_t)offset, new_bytes) && device_admits(req, node->name))
        fuse_reply_err(req, content_allocate(&node->content, mode, (uint64_t)offset, (uint64_t)len));
}

static void on_sync(fuse_req_t req, fuse_ino_t inode, int data_only, struct fuse_file_info *file)
{
    (void)data_only, (void)file;
    struct node *node = node_of(req, inode);
    if (node && device_admits(req, node->name))
        device_sync(req, node);
}

/* ---- the file system ---- */

static void on_statfs(fuse_req_t req, fuse_ino_t inode)
{
    (void)inode;
    struct statvfs st = {.f_bsize = BLOCK, .f_frsize = BLOCK, .f_namemax = NAME_MAX};
    st.f_blocks = device.capacity_bytes / BLOCK;
    st.f_bfree = st.f_bavail = free_bytes() / BLOCK;
    fuse_reply_statfs(req, &st);
}

/* O_TRUNC is to come as a truncation, and the kernel's cache is not to depend on the time of the last change. */
static void on_init(void *arg, struct fuse_conn_info *connection)
{
    (void)arg;
    connection->want &= ~(unsigned)(FUSE_CAP_ATOMIC_O_TRUNC | FUSE_CAP_AUTO_INVAL_DATA);
}

const struct fuse_lowlevel_ops operations = {
    .init = on_init,
    .lookup = on_lookup,
    .mkdir = on_mkdir,
    .create = on_create,
    .link = on_link,
    .unlink = on_remove,
    .rmdir = on_remove,
    .rename = on_rename,
    .readdir = on_readdir,
    .getattr = on_getattr,
    .setattr = on_setattr,
    .open = on_open,
    .release = on_release,
    .read = on_read,
    .write = on_write,
    .fallocate = on_fallocate,
    .fsync = on_sync,
    .fsyncdir = on_sync,
    .statfs = on_statfs,
};
