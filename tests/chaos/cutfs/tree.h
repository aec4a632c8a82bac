/*
 * tree.h - the files and directories of cutfs, and what a power cut may make of their names.
 *
 * A directory has two lists of entries: the current one, which programs see, and the durable one. A change of a name is
 * pending until a directory that it touches is synced. Syncing a file does not make its name durable. A rename is
 * atomic, and changes of one name become durable in their order; nothing else is promised.
 */
#ifndef TESTS_CHAOS_CUTFS_TREE_H
#define TESTS_CHAOS_CUTFS_TREE_H

#include <limits.h>
#include <stdbool.h>
#include <sys/stat.h>

#include "tests/chaos/cutfs/content.h"

#define TREE_ROOT 1u /* its inode number */

enum view { CURRENT, DURABLE, VIEWS };

struct entry {
    struct entry *next;
    struct node *node;
    uint64_t cookie; /* rises along the list, so that readdir can go on after a removal */
    char name[NAME_MAX + 1];
};

struct node {
    struct node *next;
    uint64_t inode;
    mode_t mode;
    int links, opens;
    bool reached;
    char name[NAME_MAX + 1];      /* the last one that it was given */
    struct entry *entries[VIEWS]; /* of a directory */
    struct content content;       /* of a file */
};

struct losses {
    uint64_t sectors, names;
};

void tree_init(void);
/* NULL: the node is gone, or the number dates from before a power cut. */
struct node *tree_node(uint64_t inode);
struct node *tree_child(struct node *dir, const char *name);
uint64_t tree_used_bytes(void);

/* The caller has checked that the change is allowed. */
struct node *tree_create(struct node *dir, const char *name, mode_t mode);
void tree_link(struct node *dir, const char *name, struct node *node);
void tree_unlink(struct node *dir, const char *name);
void tree_rename(struct node *from_dir, const char *from, struct node *to_dir, const char *to);

/* A sync takes time, and covers only the changes before its beginning. tree_sync_begin returns their last number. */
uint64_t tree_sync_begin(const struct node *node);
void tree_sync_end(struct node *node, uint64_t upto);

/* Loses a part of what is not durable, and lists it on standard error. All nodes but the root get new inode numbers, so
 * that nothing which the kernel has cached is found again. */
struct losses tree_cut(const struct cut *cut);
/* Removes everything, durably. */
void tree_wipe(void);

#endif
