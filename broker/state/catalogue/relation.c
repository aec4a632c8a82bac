/* relation.c - compares two groups' ids and their records of the members. */
#include "broker/state/catalogue/relation.h"

#include <sys/param.h>

#include "common/protocol/cluster_id.h"

/* ---- reading the members' records ---- */

static struct record_span member_field(const struct shard *members, struct str member, const char *field)
{
    char text[OBJECT_NAME_SIZE];
    return shard_field(members, object_of(KIND_MEMBER, member, text), str_of(field));
}

static int64_t newest_epoch(struct record_span field)
{
    int64_t epoch = -1;
    for (uint32_t i = 0; i < field.count; i++)
        if (field.at[i]->is_set)
            epoch = MAX(epoch, (int64_t)author_epoch(field.at[i]->author));
    return epoch;
}

int64_t relation_known_epoch(const struct shard *members, const char *member)
{
    return newest_epoch(member_field(members, str_of(member), FIELD_DEFINITION));
}

static bool has_field(const struct shard *members, const char *member, const char *field)
{
    return newest_epoch(member_field(members, str_of(member), field)) >= 0;
}

/* Returns the name of the next member, or NULL. */
static const char *next_member(struct record_span *rest)
{
    while (rest->count > 0) {
        struct record_span records = span_take_object(rest);
        for (uint32_t i = 0; i < records.count; i++)
            if (records.at[i]->is_set && str_is(records.at[i]->field, FIELD_DEFINITION))
                return object_name(records.at[i]->object).p;
    }
    return NULL;
}

/* With `only_old`, a member counts only if it was last seen below LEVEL_IDENTITY. */
static bool has_other_member(const struct group_claim *c, bool only_old)
{
    struct record_span rest = shard_records(c->members);
    for (const char *name; (name = next_member(&rest));)
        if (strcmp(name, c->name) != 0 && !(only_old && has_field(c->members, name, FIELD_CLUSTER_ID)))
            return true;
    return false;
}

bool relation_predates_ids(const struct group_claim *own)
{
    return has_other_member(own, has_field(own->members, own->name, FIELD_CLUSTER_ID));
}

static bool has_seen_id(const struct shard *members, const char *member, uint64_t id)
{
    struct record_span ids = member_field(members, str_of(member), FIELD_CLUSTER_ID);
    for (uint32_t i = 0; i < ids.count && id != 0; i++)
        if (cluster_id_parse(ids.at[i]->value) == id)
            return true;
    return false;
}

bool relation_awaits_id(const struct group_claim *own, const char *member)
{
    return has_field(own->members, member, FIELD_DEFINITION) && !has_seen_id(own->members, member, own->id);
}

/* Authors are random and version vectors never shrink, so two copies share an author only if they have met. */
static bool have_met(const struct shard *a, const struct shard *b)
{
    for (uint32_t i = 0; i < a->version_count; i++)
        if (shard_seen(b, a->versions[i].author) > 0)
            return true;
    return false;
}

static bool is_removed(const struct shard *merged, const struct group_claim *group)
{
    struct record_span marks = member_field(merged, str_of(group->name), FIELD_REMOVED);
    for (uint32_t i = 0; i < marks.count; i++)
        for (struct rd in = rd_of(marks.at[i]->value.p, marks.at[i]->value.len);
             rd_left(&in) >= sizeof(uint64_t);)
            if (shard_seen(group->members, rd_le64(&in)) > 0)
                return true;
    return false;
}

/* ---- copies ---- */

/* Returns true if `copy` has removed, in its present history, a group that `other` still has as a member. */
static bool has_removed_member(const struct group_claim *copy, const struct group_claim *other)
{
    struct record_span rest = shard_records(other->members);
    for (const char *name; (name = next_member(&rest));) {
        struct record_span marks = member_field(copy->members, str_of(name), FIELD_REMOVED);
        for (uint32_t i = 0; i < marks.count; i++) {
            const struct catalogue_record *r = marks.at[i];
            if (r->is_set && author_epoch(r->author) == copy->epoch &&
                shard_seen(other->members, r->author) < r->counter)
                return true;
        }
    }
    return false;
}

/* Returns true if every member of `copy` is in a history that `other` has not seen. */
static bool has_only_new_histories(const struct group_claim *copy, const struct group_claim *other)
{
    struct record_span rest = shard_records(copy->members);
    for (const char *name; (name = next_member(&rest));)
        if (relation_known_epoch(copy->members, name) <= relation_known_epoch(other->members, name))
            return false;
    return copy->epoch != 0;
}

/* A group that is itself unconfirmed cannot say which is the original. */
static bool is_copy_of(const struct group_claim *copy, const struct group_claim *other)
{
    if (other->is_unconfirmed)
        return false;
    return copy->is_unconfirmed ? has_removed_member(copy, other) : has_only_new_histories(copy, other);
}

/* ---- ids ---- */

/* A group without an id comes from an earlier release or from RocketMQ. It joins unless it had a cluster there. */
static bool may_join(const struct group_claim *c, const struct group_claim *other)
{
    if (claim_is_tentative(c) || (other->id == 0 && (c->id == 0 || c->is_empty)))
        return true;
    return c->id == 0 && c->can_adopt && !has_other_member(c, true);
}

/* Returns true if the peer's id takes precedence. */
static bool yields(const struct group_claim *own, const struct group_claim *peer)
{
    if (own->id == 0 || peer->id == 0)
        return peer->id != 0;
    if (claim_is_tentative(own) != claim_is_tentative(peer))
        return claim_is_tentative(own);
    if (own->is_unconfirmed != peer->is_unconfirmed)
        return own->is_unconfirmed;
    return own->chosen_ms != peer->chosen_ms ? own->chosen_ms > peer->chosen_ms : own->id > peer->id;
}

/* Members that were apart when they got their ids have yet to agree on one. A member that has had the other's id, and
 * has passed on to a third one's, remembers that. A copy of its store does not. A restore from a backup without an
 * id does not either, but it has shared nothing under the id that it has chosen. */
static bool are_agreeing(const struct group_claim *a, const struct group_claim *b, const struct shard *merged)
{
    if (!has_field(merged, a->name, FIELD_DEFINITION) || !has_field(merged, b->name, FIELD_DEFINITION))
        return false;
    bool b_had_it = has_seen_id(a->members, b->name, a->id),
         a_had_it = has_seen_id(b->members, a->name, b->id);
    if (a_had_it && b_had_it)
        return false;
    return (!b_had_it || has_seen_id(b->members, a->name, a->id) || b->id == 0 || b->is_id_provisional) &&
           (!a_had_it || has_seen_id(a->members, b->name, b->id) || a->id == 0 || a->is_id_provisional);
}

/* `merged` is NULL if the two have never met. */
static enum relation judge_ids(const struct group_claim *own, const struct group_claim *peer,
                               const struct shard *merged)
{
    if (own->id == peer->id)
        return RELATION_SAME_CLUSTER;
    if (!(merged && are_agreeing(own, peer, merged)) && !may_join(own, peer) && !may_join(peer, own))
        return RELATION_OTHER_CLUSTER;
    if (!own->can_adopt || !yields(own, peer))
        return RELATION_SAME_CLUSTER;
    bool leaves_members =
        !merged && own->id != 0 && !claim_is_tentative(peer) && has_other_member(own, false);
    return leaves_members ? RELATION_ADOPT_AND_RESET : RELATION_ADOPT;
}

enum relation relation_judge(const struct group_claim *own, const struct group_claim *peer)
{
    if (!have_met(own->members, peer->members))
        return judge_ids(own, peer, NULL);
    bool is_copy = is_copy_of(own, peer), has_copy = is_copy_of(peer, own);
    if (is_copy || has_copy) /* Of two restores, the later one counts as the copy. */
        return is_copy && (!has_copy || own->epoch > peer->epoch) ? RELATION_SELF_IS_COPY
                                                                  : RELATION_PEER_IS_COPY;
    struct shard merged = {0};
    shard_merge(&merged, own->members, NULL, NULL);
    shard_merge(&merged, peer->members, NULL, NULL);
    enum relation r = is_removed(&merged, own)    ? RELATION_SELF_REMOVED
                      : is_removed(&merged, peer) ? RELATION_PEER_REMOVED
                                                  : judge_ids(own, peer, &merged);
    shard_release(&merged);
    return r;
}

/* A member that has reached LEVEL_IDENTITY cannot go back to such a release. */
enum relation relation_judge_by_name(const struct group_claim *own, const char *peer)
{
    if (has_field(own->members, peer, FIELD_DEFINITION))
        return has_field(own->members, peer, FIELD_CLUSTER_ID) ? RELATION_NO_CLAIM : RELATION_SAME_CLUSTER;
    if (has_field(own->members, peer, FIELD_REMOVED))
        return RELATION_PEER_REMOVED;
    return own->id == 0 || own->is_empty ? RELATION_SAME_CLUSTER : RELATION_NO_CLAIM;
}

enum relation relation_reverse(enum relation r)
{
    return r == RELATION_PEER_REMOVED   ? RELATION_SELF_REMOVED
           : r == RELATION_SELF_REMOVED ? RELATION_PEER_REMOVED
           : r == RELATION_PEER_IS_COPY ? RELATION_SELF_IS_COPY
           : r == RELATION_SELF_IS_COPY ? RELATION_PEER_IS_COPY
                                        : r;
}
