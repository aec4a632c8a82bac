/* tree.c - keeps the current and the durable names of cutfs, and the pending changes between the two. */
#include "tests/chaos/cutfs/tree.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "common/base/mem.h"

struct place {
    struct node *dir; /* NULL: none */
    char name[NAME_MAX + 1];
};

/* A creation has no `from`, and a removal has no `to`. */
struct move {
    struct move *older;
    uint64_t number;
    struct node *node;
    struct place from, to;
    bool chosen; /* to become durable */
};

static struct node *nodes, *root;
static struct move *pending; /* the newest first */
static uint64_t inodes_made, moves_made, entries_made;

/* ---- nodes and entries ---- */

static struct node *node_new(mode_t mode)
{
    struct node *node = mem_new(1, sizeof *node);
    *node = (struct node){.next = nodes, .inode = ++inodes_made, .mode = mode};
    if (!S_ISDIR(mode))
        content_init(&node->content);
    return nodes = node;
}

static struct entry **find_entry(struct node *dir, enum view view, const char *name)
{
    struct entry **link = &dir->entries[view];
    while (*link && strcmp((*link)->name, name))
        link = &(*link)->next;
    return link;
}

static void remove_entry(struct entry **link)
{
    struct entry *entry = *link;
    ENSURE(entry);
    *link = entry->next;
    free(entry);
}

static void clear_entries(struct node *dir, enum view view)
{
    while (dir->entries[view])
        remove_entry(&dir->entries[view]);
}

/* A NULL node removes the name. */
static void set_entry(struct node *dir, enum view view, const char *name, struct node *node)
{
    struct entry **link = find_entry(dir, view, name);
    if (*link && view == CURRENT)
        (*link)->node->links--;
    if (!node) {
        remove_entry(link);
        return;
    }
    if (!*link) {
        *link = mem_new(1, sizeof **link);
        (*link)->cookie = ++entries_made;
        snprintf((*link)->name, NAME_MAX + 1, "%s", name);
    }
    (*link)->node = node;
    node->links += view == CURRENT;
}

static void reach(struct node *node)
{
    if (!node || node->reached)
        return;
    node->reached = true;
    for (enum view view = CURRENT; view < VIEWS; view++)
        for (struct entry *entry = node->entries[view]; entry; entry = entry->next)
            reach(entry->node);
}

/* Frees the nodes that are not open and that no power cut can bring back. */
static void collect_garbage(void)
{
    for (struct node *node = nodes; node; node = node->next)
        node->reached = false;
    reach(root);
    for (struct move *move = pending; move; move = move->older) {
        reach(move->node);
        reach(move->from.dir);
        reach(move->to.dir);
    }
    for (struct node **link = &nodes; *link;) {
        struct node *node = *link;
        if (node->reached || node->opens > 0) {
            link = &node->next;
            continue;
        }
        *link = node->next;
        clear_entries(node, CURRENT);
        clear_entries(node, DURABLE);
        if (!S_ISDIR(node->mode))
            content_release(&node->content);
        free(node);
    }
}

void tree_init(void)
{
    root = node_new(S_IFDIR | 0755);
    ENSURE(root->inode == TREE_ROOT);
}

struct node *tree_node(uint64_t inode)
{
    struct node *node = nodes;
    while (node && node->inode != inode)
        node = node->next;
    return node;
}

struct node *tree_child(struct node *dir, const char *name)
{
    struct entry *entry = *find_entry(dir, CURRENT, name);
    return entry ? entry->node : NULL;
}

uint64_t tree_used_bytes(void)
{
    uint64_t bytes = 0;
    for (struct node *node = nodes; node; node = node->next)
        if (node->links > 0 || node->opens > 0)
            bytes += node->content.allocated_bytes;
    return bytes;
}

/* ---- changes of names ---- */

static void apply(const struct move *move, enum view view)
{
    if (move->from.dir)
        set_entry(move->from.dir, view, move->from.name, NULL);
    if (move->to.dir)
        set_entry(move->to.dir, view, move->to.name, move->node);
}

static void record(struct node *node, struct node *from_dir, const char *from, struct node *to_dir,
                   const char *to)
{
    struct move *move = mem_new(1, sizeof *move);
    *move = (struct move){pending, ++moves_made, node, {.dir = from_dir}, {.dir = to_dir}, false};
    snprintf(move->from.name, sizeof move->from.name, "%s", from);
    snprintf(move->to.name, sizeof move->to.name, "%s", to);
    if (to_dir)
        snprintf(node->name, sizeof node->name, "%s", to);
    apply(move, CURRENT);
    pending = move;
}

struct node *tree_create(struct node *dir, const char *name, mode_t mode)
{
    struct node *node = node_new(mode);
    tree_link(dir, name, node);
    return node;
}

void tree_link(struct node *dir, const char *name, struct node *node)
{
    record(node, NULL, "", dir, name);
}

void tree_unlink(struct node *dir, const char *name)
{
    record(tree_child(dir, name), dir, name, NULL, "");
}

void tree_rename(struct node *from_dir, const char *from, struct node *to_dir, const char *to)
{
    record(tree_child(from_dir, from), from_dir, from, to_dir, to);
}

/* ---- durability ---- */

static bool touches(const struct move *move, const struct place *place)
{
    return place->dir && ((move->from.dir == place->dir && !strcmp(move->from.name, place->name)) ||
                          (move->to.dir == place->dir && !strcmp(move->to.name, place->name)));
}

/* Makes the chosen moves durable, and with each the older moves of its names. */
static void commit_chosen(void)
{
    struct move *oldest = NULL; /* of the chosen ones, which are linked the other way round */
    for (struct move **link = &pending; *link;) {
        struct move *move = *link;
        if (!move->chosen) {
            link = &move->older;
            continue;
        }
        for (struct move *older = move->older; older; older = older->older)
            older->chosen |= touches(older, &move->from) || touches(older, &move->to);
        *link = move->older;
        move->older = oldest;
        oldest = move;
    }
    while (oldest) {
        struct move *move = oldest;
        oldest = move->older;
        apply(move, DURABLE);
        free(move);
    }
}

uint64_t tree_sync_begin(const struct node *node)
{
    return S_ISDIR(node->mode) ? moves_made : node->content.changes_made;
}

void tree_sync_end(struct node *node, uint64_t upto)
{
    if (!S_ISDIR(node->mode)) {
        content_sync(&node->content, upto);
        return;
    }
    for (struct move *move = pending; move; move = move->older)
        move->chosen = move->number <= upto && (move->from.dir == node || move->to.dir == node);
    commit_chosen();
    collect_garbage();
}

/* Half of the cuts keep the moves up to some moment, as a journal does. The others keep any of them. */
static void choose_survivors(const struct cut *cut)
{
    uint64_t count = 0;
    for (struct move *move = pending; move; move = move->older)
        count++;
    bool in_order = cut_random(cut, 0, 0) % 2;
    uint64_t newest_lost = cut_random(cut, 0, 1) % (count + 1), age = 0;
    for (struct move *move = pending; move; move = move->older, age++)
        move->chosen =
            cut->drop_percent < 100 && (in_order ? age >= newest_lost : cut_random(cut, 0, 2 + age) % 2);
}

/* Forgets the pending moves, and returns how many they were. */
static uint64_t fall_back_to_durable_names(void)
{
    uint64_t lost = 0;
    for (; pending; lost++) {
        struct move *move = pending;
        pending = move->older;
        fprintf(stderr, "  lost: the change of the name \"%s\" to \"%s\"\n", move->from.name, move->to.name);
        free(move);
    }
    for (struct node *node = nodes; node; node = node->next) {
        clear_entries(node, CURRENT);
        node->links = node->opens = 0;
    }
    collect_garbage();
    for (struct node *node = nodes; node; node = node->next)
        for (struct entry *entry = node->entries[DURABLE]; entry; entry = entry->next)
            set_entry(node, CURRENT, entry->name, entry->node);
    return lost;
}

struct losses tree_cut(const struct cut *cut)
{
    choose_survivors(cut);
    commit_chosen();
    struct losses lost = {.names = fall_back_to_durable_names()};
    for (struct node *node = nodes; node != root; node = node->next) {
        uint64_t size = node->content.size;
        uint64_t sectors = node->content.newest ? content_cut(&node->content, cut, node->inode) : 0;
        if (sectors > 0 || size != node->content.size)
            fprintf(stderr,
                    "  lost: %" PRIu64 " sectors of %s, whose size goes from %" PRIu64 " to %" PRIu64 "\n",
                    sectors, node->name, size, node->content.size);
        lost.sectors += sectors;
        node->inode = ++inodes_made;
    }
    return lost;
}

void tree_wipe(void)
{
    clear_entries(root, DURABLE);
    (void)fall_back_to_durable_names();
}
