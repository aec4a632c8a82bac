/*
 * catalogue_history.c - checks which changes hold on each member; see catalogue_history.h.
 *
 * A change replaces those that its group knew of. What a group knows has two bounds. It surely knows what another does
 * whose shard is equal, and it may know everything once a merge has altered its shard.
 */
#include "tests/sim/checks/catalogue_history.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/state/catalogue/table.h"
#include "broker/state/tables/accounts.h"
#include "proto/command.pb-c.h"
#include "tests/sim/checks/roster.h"
#include "tests/sim/replica/replica.h"

#define ABSENT   0
#define DISABLED (-1)

const char *const watched_objects[WATCHED_OBJECTS] = {"Topic:x", "Topic:y", "Group:x",
                                                      "Group:y", "User:x",  "User:y"};

/* Changes of one object, a bit for each. */
typedef uint64_t changes_t;

struct change {
    uint32_t group;
    bool is_shared;
    int64_t value;
    changes_t surely_saw, maybe_saw;
};

/* An object on one member, after the newest committed entry. */
struct holding {
    int64_t value;
    uint64_t digest; /* of its shard */
    changes_t surely_knows, maybe_knows;
    changes_t revoked; /* Their passwords have held here, and no longer do. */
};

struct object {
    const char *name;
    enum object_kind kind;
    struct change changes[OBJECT_REQUESTS_MAX + 1]; /* The first says that it is absent. */
    uint32_t count;
    changes_t shared;
    struct holding at[SIM_GROUPS_MAX];
};

struct catalogue_history {
    struct sim_cluster *cluster;
    struct object objects[WATCHED_OBJECTS];
};

struct group_monitor {
    struct catalogue_history *history;
    struct world *w;
};

static changes_t bit(uint32_t change)
{
    return (changes_t)1 << change;
}

static int64_t read_value(const struct object *o, const struct state *s)
{
    struct str name = object_name(str_of(o->name));
    if (o->kind == KIND_TOPIC) {
        const struct topic *topic = state_topic(s, name);
        return topic ? topic->sys_flag : ABSENT;
    }
    if (o->kind == KIND_GROUP) {
        const struct group *group = state_group(s, name);
        return group ? group->retry_max_times : ABSENT;
    }
    const struct account *user = state_user(s, name);
    return !user            ? ABSENT
           : !user->enabled ? DISABLED
                            : strtoll(user->secret + strlen(PASSWORD_PREFIX), NULL, 10);
}

/* ---- which changes may hold ---- */

/* Returns those that are meant for this member. */
static changes_t meant_for(const struct object *o, uint32_t group)
{
    changes_t set = o->shared;
    for (uint32_t i = 0; i < o->count; i++)
        set |= o->changes[i].group == group ? bit(i) : 0;
    return set;
}

static changes_t with_value(const struct object *o, int64_t value)
{
    changes_t set = 0;
    for (uint32_t i = 0; i < o->count; i++)
        set |= o->changes[i].value == value ? bit(i) : 0;
    return set;
}

/* A member's own change overrides the cluster's only while it has seen them all. */
static changes_t candidates(const struct object *o, uint32_t group)
{
    changes_t meant = meant_for(o, group), set = meant;
    for (uint32_t i = 0; i < o->count; i++) {
        const struct change *c = &o->changes[i];
        bool replaces_shared = c->is_shared || (o->shared & ~c->surely_saw) == 0;
        if (meant & o->at[group].surely_knows & bit(i))
            set &= ~(replaces_shared ? c->surely_saw : c->surely_saw & ~o->shared);
    }
    return set;
}

/* Returns true if the member has two changes that differ, and that no other can have replaced. */
static bool has_conflict(const struct object *o, uint32_t group)
{
    changes_t meant = meant_for(o, group), newest = meant & o->at[group].surely_knows;
    for (uint32_t i = 0; i < o->count; i++)
        newest &= meant & bit(i) ? ~o->changes[i].maybe_saw : ~(changes_t)0;
    return newest && (newest & ~with_value(o, o->changes[__builtin_ctzll(newest)].value));
}

static void check(struct catalogue_history *h, const struct object *o, uint32_t group)
{
    struct world *w = &h->cluster->groups[group];
    int64_t value = o->at[group].value;
    changes_t sources = with_value(o, value), allowed = candidates(o, group);
    bool gives_access = o->kind == KIND_USER && value > 0;
    if (gives_access && has_conflict(o, group))
        world_fail(w, "C4: %s has the password %" PRId64 " in spite of a concurrent change", o->name, value);
    if ((sources & allowed) || (value == DISABLED && __builtin_popcountll(allowed) > 1))
        return;
    if (sources && !(sources & meant_for(o, group)))
        world_fail(w, "C3: %s has the value %" PRId64 ", which was meant for another group", o->name, value);
    else
        world_fail(w, "%s: %s has the value %" PRId64 ", which change %d has replaced with %" PRId64,
                   gives_access ? "C4" : "C2", o->name, value, 63 - __builtin_clzll(allowed),
                   o->changes[63 - __builtin_clzll(allowed)].value);
}

/* ---- committed entries ---- */

static bool is_own_change(uint32_t kind)
{
    return kind == CMD_TOPIC_PUT || kind == CMD_TOPIC_DELETE || kind == CMD_GROUP_PUT ||
           kind == CMD_GROUP_DELETE || kind == CMD_USER_PUT || kind == CMD_USER_DELETE;
}

static bool shares(const struct dl_entry *e, const struct object *o)
{
    if (e->kind != CMD_CATALOGUE_SHARE)
        return false;
    Ledgermq__Command__CatalogueShare *share =
        ledgermq__command__catalogue_share__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
    ENSURE(share && share->n_objects == 1);
    bool does = strcmp(share->objects[0]->name, o->name) == 0;
    ledgermq__command__catalogue_share__free_unpacked(share, NULL);
    return does;
}

static void add_change(struct world *w, struct object *o, int64_t value, bool is_shared)
{
    struct holding *at = &o->at[w->group];
    ENSURE(o->count <= OBJECT_REQUESTS_MAX);
    world_note(w, "change %u of %s: %" PRId64 " for %s", o->count, o->name, value,
               is_shared ? "the cluster" : "this group");
    o->changes[o->count] = (struct change){w->group, is_shared, value, at->surely_knows, at->maybe_knows};
    o->shared |= is_shared ? bit(o->count) : 0;
    at->surely_knows |= bit(o->count);
    at->maybe_knows |= bit(o->count++);
    w->count.own_changes += !is_shared;
}

static void note_merge(struct world *w, struct object *o, int64_t value)
{
    struct holding *at = &o->at[w->group];
    at->maybe_knows = ~(changes_t)0 >> (64 - o->count);
    if (value == at->value)
        return;
    world_note(w, "%s is %" PRId64 " after a merge", o->name, value);
    w->count.changes_merged++;
    w->count.revocations_merged += o->kind == KIND_USER && at->value > 0 && value <= 0;
}

/* An operator may share a password again from a group that still has it. That is a new change. */
static void note_access(struct world *w, struct object *o, int64_t value)
{
    struct holding *at = &o->at[w->group];
    if (value > 0 && (with_value(o, value) & at->revoked) && !(with_value(o, value) & ~at->revoked))
        world_fail(w, "C4: %s has its revoked password %" PRId64 " again", o->name, value);
    if (at->value > 0)
        at->revoked |= with_value(o, at->value) & at->maybe_knows;
}

static void learn(struct catalogue_history *h, struct object *o, uint32_t group, changes_t changes)
{
    bool had_conflict = has_conflict(o, group);
    o->at[group].surely_knows |= changes;
    o->at[group].maybe_knows |= changes;
    h->cluster->groups->count.access_conflicts +=
        o->kind == KIND_USER && !had_conflict && has_conflict(o, group);
    check(h, o, group);
}

/* The groups whose shard has this digest know the same. */
static void spread_knowledge(struct catalogue_history *h, struct object *o, uint64_t digest)
{
    changes_t common = 0;
    for (uint32_t i = 0; i < h->cluster->count; i++)
        common |= o->at[i].digest == digest ? o->at[i].surely_knows : 0;
    for (uint32_t i = 0; i < h->cluster->count; i++)
        if (o->at[i].digest == digest)
            learn(h, o, i, common);
}

static void observe(const struct group_monitor *m, struct object *o, const struct state *s,
                    const struct dl_entry *e)
{
    struct world *w = m->w;
    struct holding *at = &o->at[w->group];
    const struct catalogue *copy = state_catalogue(s);
    uint64_t digest = copy ? copy->shards[object_shard(str_of(o->name))].digest : 0;
    int64_t value = read_value(o, s);
    bool is_shared = shares(e, o), has_changed = value != at->value;
    if (!is_shared && !has_changed && digest == at->digest)
        return;
    if (is_shared || (is_own_change(e->kind) && has_changed)) {
        add_change(w, o, value, is_shared);
    } else if (!is_own_change(e->kind)) {
        note_merge(w, o, value);
    }
    if (o->kind == KIND_USER && has_changed)
        note_access(w, o, value);
    at->value = value;
    at->digest = digest;
    spread_knowledge(m->history, o, digest);
}

static void on_apply(void *self, struct replica *r, const struct dl_entry *e)
{
    const struct group_monitor *m = self;
    for (uint32_t i = 0; i < WATCHED_OBJECTS; i++)
        observe(m, &m->history->objects[i], replica_state(r), e);
}

/* ---- what operators hear ---- */

uint32_t catalogue_history_mark(const struct catalogue_history *h, uint32_t object)
{
    return h->objects[object].count;
}

void catalogue_history_shared(struct catalogue_history *h, uint32_t object, uint32_t mark, uint32_t source,
                              uint32_t committed)
{
    struct object *o = &h->objects[object];
    struct world *w = &h->cluster->groups[source];
    uint32_t change = mark;
    while (change < o->count && !(o->changes[change].is_shared && o->changes[change].group == source))
        change++;
    if (change == o->count) {
        world_fail(w, "C2: a share of %s is acknowledged, and was not committed", o->name);
        return;
    }
    w->count.shares++;
    w->count.shares_incomplete += (uint32_t)__builtin_popcount(committed) < h->cluster->count;
    for (uint32_t i = 0; i < h->cluster->count; i++)
        if (committed >> i & 1)
            learn(h, o, i, bit(change) | o->changes[change].surely_saw);
}

/* ---- the end ---- */

static const struct catalogue *copy_of(const struct world *w)
{
    struct replica *r = roster_first(w->roster);
    return replica_alive(r) ? state_catalogue(replica_state(r)) : NULL;
}

static bool has_all_members(const struct catalogue *copy, uint32_t count)
{
    for (uint32_t i = 0; copy && i < copy->member_count; i++)
        if (copy->members[i].is_joining)
            return false;
    return copy && copy->member_count == count;
}

bool catalogue_history_is_waiting(const struct catalogue_history *h, char why[MONITOR_TEXT_MAX])
{
    const struct sim_cluster *c = h->cluster;
    uint32_t shards = c->groups->tune.has_access_control ? CATALOGUE_SHARDS : ACCOUNT_SHARD;
    for (const struct world *w = c->groups; w < c->groups + c->count; w++) {
        bool is_whole = has_all_members(copy_of(w), c->count);
        if (is_whole && catalogue_digest(copy_of(w), shards) == catalogue_digest(copy_of(c->groups), shards))
            continue;
        snprintf(why, MONITOR_TEXT_MAX, "C1: the catalogue of group %s %s", w->broker,
                 is_whole ? "differs from the first group's" : "lacks a member");
        return true;
    }
    return false;
}

struct catalogue_history *catalogue_history_new(struct sim_cluster *c)
{
    static const struct monitor_ops ops = {.on_apply = on_apply};
    struct catalogue_history *h = world_alloc(c->groups, sizeof *h);
    h->cluster = c;
    for (uint32_t i = 0; i < WATCHED_OBJECTS; i++) {
        struct object *o = &h->objects[i];
        o->name = watched_objects[i];
        o->kind = object_kind_of(str_of(o->name));
        o->changes[o->count++] = (struct change){.is_shared = true, .value = ABSENT};
        o->shared = bit(0);
        for (uint32_t group = 0; group < c->count; group++)
            o->at[group].surely_knows = o->at[group].maybe_knows = bit(0);
    }
    for (struct world *w = c->groups; w < c->groups + c->count; w++)
        *(struct group_monitor *)monitor_new(w, &ops, sizeof(struct group_monitor)) =
            (struct group_monitor){h, w};
    return h;
}
