/* test_identity.c - which groups belong to one cluster, and what a copy of a group leaves behind. */
#include "broker/state/catalogue/identity.h"
#include "broker/state/catalogue/relation.h"
#include "tests/unit/broker/state/catalogue/groups.h"

#define A (&groups[0])
#define B (&groups[1])
#define C (&groups[2])
#define D (&groups[3])
#define E (&groups[4])

static const struct shard no_members;

static struct group_claim claim_of(const struct member *g)
{
    const struct catalogue *c = state_catalogue(g->state);
    return (struct group_claim){.name = g->name,
                                .id = state_identity(g->state)->id,
                                .chosen_ms = state_identity(g->state)->chosen_ms,
                                .epoch = author_epoch(state_catalogue_author(g->state)),
                                .can_adopt = true,
                                .is_unconfirmed = state_catalogue_is_unconfirmed(g->state),
                                .is_id_provisional = state_identity(g->state)->is_id_provisional,
                                .members = c ? &c->shards[MEMBER_SHARD] : &no_members};
}

/* Both sides must agree, and at most one of them may change its id. */
static enum relation judge_claims(struct group_claim own, struct group_claim peer)
{
    enum relation ours = relation_judge(&own, &peer), theirs = relation_judge(&peer, &own);
    ck_assert(relation_is_stranger(ours) ? theirs == relation_reverse(ours) : !relation_is_stranger(theirs));
    ck_assert(relation_is_stranger(ours) || ours == RELATION_SAME_CLUSTER || theirs == RELATION_SAME_CLUSTER);
    return ours;
}

static enum relation judge(const struct member *own, const struct member *peer)
{
    return judge_claims(claim_of(own), claim_of(peer));
}

static enum relation judge_by_name(const struct member *own, const char *peer)
{
    struct group_claim claim = claim_of(own);
    return relation_judge_by_name(&claim, peer);
}

static void put_id(struct member *g, uint64_t id, uint64_t chosen_ms, uint32_t dropped_shards)
{
    ck_assert(COMMIT(g, CLUSTER_ID_PUT, ClusterIdPut, cluster_id_put, .id = id, .chosen_ms = chosen_ms,
                     .replaces = state_identity(g->state)->id, .dropped_shards = dropped_shards,
                     .nonce = 12345));
}

static void confirm(struct member *g)
{
    ck_assert(COMMIT(g, HISTORY_CONFIRM, HistoryConfirm, history_confirm,
                     .own_author = state_catalogue_author(g->state)));
}

static void add_nameserver(struct member *g, uint32_t checksum, bool has_moved)
{
    ck_assert(COMMIT(g, NAMESERVERS_ADD, NameserversAdd, nameservers_add, .n_checksums = 1,
                     .checksums = &checksum, .has_moved = has_moved));
}

static void found_at(struct member *g, uint32_t level)
{
    found(g);
    roll_back(g, 0);
    g->place.term = 1;
    ck_assert(COMMIT(g, LEVEL, Level, level, .level = level));
}

static void upgrade(struct member *g)
{
    ck_assert(COMMIT(g, LEVEL, Level, level, .level = LEVEL_IDENTITY));
}

static void meet(struct member *first, struct member *last)
{
    for (int round = 0; round < 2; round++)
        for (struct member *g = first; g <= last; g++)
            for (struct member *from = first; from <= last; from++)
                pull(g, from);
}

/* An id of 0 leaves the groups at the last level without ids. */
static void found_cluster(struct member *first, struct member *last, uint64_t id)
{
    for (struct member *g = first; g <= last; g++) {
        found_at(g, id != 0 ? LEVEL_NEWEST : LEVEL_CATALOGUE);
        if (id != 0)
            put_id(g, id, 100, 0);
        start(g, false);
        ck_assert_int_eq(state_catalogue_is_unconfirmed(g->state), id != 0);
        if (id != 0)
            confirm(g);
    }
    meet(first, last);
}

static void copy_store(struct member *copy, const struct member *original)
{
    found(copy);
    copy->name[0] = original->name[0];
    for (dl_index_t i = 0; i < original->place.index; i++) {
        buf_unref(copy->log[i].body);
        copy->log[i] = original->log[i];
        buf_ref(copy->log[i].body);
    }
    roll_back(copy, original->place.index);
    copy->wall_ms = original->wall_ms;
}

static void drill(struct member *copy, const struct member *original)
{
    copy_store(copy, original);
    restore(copy, copy->place.index);
}

/* ---- ids ---- */

START_TEST(groups_that_have_not_met)
{
    static const struct {
        struct group_claim own, peer;
        enum relation relation;
    } cases[] = {
        {{.id = 1, .chosen_ms = 5}, {.id = 1, .chosen_ms = 5}, RELATION_SAME_CLUSTER},
        {{.id = 1, .chosen_ms = 5}, {.id = 2, .chosen_ms = 4}, RELATION_OTHER_CLUSTER},
        {{.id = 1, .chosen_ms = 3, .is_empty = true}, {.id = 2, .chosen_ms = 4}, RELATION_ADOPT},
        {{.id = 1, .is_empty = true}, {.id = 2, .chosen_ms = 4}, RELATION_OTHER_CLUSTER},
        {{.id = 1, .chosen_ms = 5, .is_empty = true}, {.id = 2, .is_empty = true}, RELATION_ADOPT},
        {{.id = 1, .chosen_ms = 5, .is_empty = true},
         {.id = 2, .chosen_ms = 4, .is_empty = true},
         RELATION_ADOPT},
        {{.id = 2, .chosen_ms = 4, .is_empty = true},
         {.id = 1, .chosen_ms = 4, .is_empty = true},
         RELATION_ADOPT},
        {{.id = 0}, {.id = 2, .chosen_ms = 4}, RELATION_ADOPT},
        {{.id = 0}, {.id = 0}, RELATION_SAME_CLUSTER},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct group_claim own = cases[i].own, peer = cases[i].peer;
        own.name = "a";
        peer.name = "b";
        own.members = peer.members = &no_members;
        own.can_adopt = peer.can_adopt = true;
        ck_assert_msg(judge_claims(own, peer) == cases[i].relation, "case %zu", i);
    }
}
END_TEST

START_TEST(a_group_below_the_level_joins_only_if_it_is_empty)
{
    found_cluster(A, B, 7);
    struct group_claim old = {.name = "c", .members = &no_members};
    ck_assert_int_eq(judge_claims(old, claim_of(A)), RELATION_OTHER_CLUSTER);
    old.is_empty = true;
    ck_assert_int_eq(judge_claims(old, claim_of(A)), RELATION_SAME_CLUSTER);
}
END_TEST

START_TEST(an_empty_group_leaves_its_members_behind)
{
    found_cluster(A, B, 7);
    found_cluster(C, D, 8);
    struct group_claim empty = claim_of(C), other = claim_of(A);
    empty.is_empty = true;
    ck_assert_int_eq(judge_claims(empty, other), RELATION_ADOPT_AND_RESET);
    other.is_empty = true;
    ck_assert_int_eq(judge_claims(empty, other), RELATION_ADOPT);
    uint64_t author = state_catalogue_author(C->state);
    struct buf *late = shards_of(D, CATALOGUE_SHARDS);
    put_id(C, 7, 100, CATALOGUE_SHARDS);
    ck_assert(!COMMIT(C, CATALOGUE_MERGE, CatalogueMerge, catalogue_merge, .shards = {late->len, late->data},
                      .own_author = author));
    buf_unref(late);
    ck_assert_uint_eq(state_catalogue(C->state)->member_count, 1);
}
END_TEST

START_TEST(members_of_an_earlier_release_agree_on_the_older_id)
{
    found_cluster(A, C, 0);
    found_cluster(D, E, 0);
    for (struct member *g = A; g <= D; g++)
        upgrade(g);
    put_id(A, 9, 100, 0);
    put_id(B, 8, 200, 0);
    ck_assert_int_eq(judge(B, A), RELATION_ADOPT);
    ck_assert_int_eq(judge(C, A), RELATION_ADOPT);
    ck_assert_msg(judge(D, A) == RELATION_OTHER_CLUSTER, "d has had a cluster of its own");
    struct group_claim added = {.name = "e", .id = 5, .is_empty = true, .members = &no_members};
    ck_assert(!relation_is_stranger(judge_claims(added, claim_of(C))));
    ck_assert_int_eq(judge_by_name(A, "b"), RELATION_SAME_CLUSTER);
    ck_assert_int_eq(judge_by_name(A, "e"), RELATION_NO_CLAIM);
    ck_assert_int_eq(judge_by_name(E, "a"), RELATION_SAME_CLUSTER);
    put_id(B, 9, 100, 0);
    meet(A, B);
    ck_assert_int_eq(judge_by_name(A, "b"), RELATION_NO_CLAIM);
}
END_TEST

START_TEST(a_member_passes_an_older_id_on)
{
    found_cluster(A, B, 0);
    for (struct member *g = A; g <= B; g++) {
        upgrade(g);
        put_id(g, 8, 200, 0);
    }
    meet(A, B);
    put_id(A, 9, 100, 0);
    ck_assert_int_eq(judge(B, A), RELATION_ADOPT);
}
END_TEST

START_TEST(a_copy_that_was_upgraded_first_does_not_give_its_id)
{
    found_cluster(A, B, 0);
    drill(C, A);
    upgrade(C);
    upgrade(B);
    put_id(C, 1, 100, 0);
    put_id(B, 2, 200, 0);
    ck_assert_int_eq(judge(C, B), RELATION_ADOPT);
}
END_TEST

START_TEST(copies_of_a_cluster_that_got_their_ids_apart_are_strangers)
{
    found_cluster(A, B, 0);
    copy_store(C, A);
    copy_store(D, B);
    for (struct member *g = A; g <= D; g++) {
        upgrade(g);
        put_id(g, g < C ? 7 : 8, 100, 0);
    }
    meet(A, B);
    ck_assert_msg(judge(C, B) == RELATION_OTHER_CLUSTER, "b has seen the real a with its id");
    add_nameserver(C, 1, true);
    ck_assert_msg(judge(C, B) == RELATION_OTHER_CLUSTER, "its move to production does not make it a restore");
    meet(C, D);
    ck_assert_int_eq(judge(C, B), RELATION_OTHER_CLUSTER);
}
END_TEST

START_TEST(a_restore_from_before_the_ids_takes_the_clusters_id)
{
    found_cluster(A, B, 0);
    drill(C, A);
    for (struct member *g = A; g <= C; g++) {
        upgrade(g);
        put_id(g, g < C ? 7 : 8, 100, 0);
    }
    meet(A, B);
    restart(C);
    ck_assert_int_eq(judge(C, B), RELATION_ADOPT);
}
END_TEST

START_TEST(the_first_decision_counts_and_is_kept)
{
    found(A);
    put_id(A, 7, 100, 0);
    ck_assert(COMMIT(A, CLUSTER_ID_PUT, ClusterIdPut, cluster_id_put, .id = 8));
    ck_assert(!COMMIT(A, CLUSTER_ID_PUT, ClusterIdPut, cluster_id_put, .replaces = 7));
    for (uint32_t i = 0; i <= IDENTITY_NAMESERVERS_MAX; i++)
        add_nameserver(A, i, false);
    add_nameserver(A, 5, false);
    restart(A);
    ck_assert_uint_eq(state_identity(A->state)->id, 7);
    ck_assert_uint_eq(state_identity(A->state)->chosen_ms, 100);
    for (uint32_t i = 0; i <= IDENTITY_NAMESERVERS_MAX; i++)
        ck_assert_int_eq(state_identity_has_nameserver(A->state, i), i > 0);
}
END_TEST

/* ---- removed members ---- */

START_TEST(a_removed_member_is_a_stranger_until_it_joins)
{
    found_cluster(A, C, 7);
    ck_assert(create_user(C, "ann", "secret"));
    share(C, "User:ann", USER_FIELDS);
    meet(A, C);
    share_deletion(A, "Member:c");
    ck_assert(delete_user(A, "ann"));
    share_deletion(A, "User:ann");
    prune(A);
    ck_assert_int_eq(judge(A, C), RELATION_PEER_REMOVED);
    ck_assert_int_eq(judge(C, A), RELATION_SELF_REMOVED);
    ck_assert_int_eq(judge_by_name(A, "c"), RELATION_PEER_REMOVED);
    put_id(C, 7, 0, MEMBER_SHARD + 1);
    ck_assert_int_eq(judge(A, C), RELATION_SAME_CLUSTER);
    pull(A, C);
    ck_assert_int_eq(judge(A, C), RELATION_SAME_CLUSTER);
    pull(C, A);
    ck_assert_int_eq(judge(A, C), RELATION_SAME_CLUSTER);
    ck_assert_msg(!user_on(C, "ann"), "it follows a revocation whose tombstone is gone");
    meet(A, C);
    ck_assert_uint_eq(state_catalogue(A->state)->member_count, 3);
}
END_TEST

START_TEST(below_the_level_a_removal_leaves_no_mark)
{
    found_cluster(A, B, 0);
    share_deletion(A, "Member:b");
    ck_assert_uint_eq(shard_object(&state_catalogue(A->state)->shards[MEMBER_SHARD], STR("Member:b")).count,
                      0);
    ck_assert(!state_catalogue_is_unconfirmed(A->state));
    restore(A, A->place.index);
    ck_assert(!state_catalogue_is_unconfirmed(A->state));
}
END_TEST

/* ---- copies ---- */

START_TEST(a_restore_or_a_move_is_unconfirmed)
{
    found_cluster(A, B, 7);
    add_nameserver(A, 1, false);
    ck_assert(!state_catalogue_is_unconfirmed(A->state));
    add_nameserver(A, 2, true);
    ck_assert(state_catalogue_is_unconfirmed(A->state));
    confirm(A);
    add_nameserver(A, 2, true);
    restart(A);
    ck_assert(!state_catalogue_is_unconfirmed(A->state));
    restore(B, B->place.index);
    ck_assert(state_catalogue_is_unconfirmed(B->state));
}
END_TEST

START_TEST(a_drill_of_all_groups_is_a_copy)
{
    found_cluster(A, B, 7);
    drill(C, A);
    drill(D, B);
    ck_assert_int_eq(judge(C, D), RELATION_SAME_CLUSTER);
    meet(C, D);
    ck_assert_msg(judge(C, B) == RELATION_SAME_CLUSTER, "it has shared nothing yet");
    confirm(C);
    ck_assert_int_eq(judge(C, B), RELATION_SELF_IS_COPY);
    restore(B, B->place.index);
    ck_assert_msg(judge(C, B) == RELATION_SAME_CLUSTER, "a group is restored into a restored cluster");
}
END_TEST

START_TEST(a_drill_that_removes_a_member_is_a_copy)
{
    found_cluster(A, C, 7);
    drill(D, A);
    share_deletion(D, "Member:c");
    ck_assert_int_eq(judge(D, B), RELATION_SELF_IS_COPY);
    restore(A, A->place.index);
    meet(A, B);
    confirm(A);
    share_deletion(A, "Member:c");
    ck_assert_int_eq(judge(A, B), RELATION_SAME_CLUSTER);
}
END_TEST

/* With _i, the original restarts between the members' shard and the others. */
START_TEST(the_original_takes_nothing_that_a_drill_did_in_its_name)
{
    found_cluster(A, B, 7);
    put_topic(A, 1, "{\"reserve.time\":\"forever\"}");
    ck_assert(create_user(A, "ann", "secret") && create_user(A, "bob", "secret") && put_quota(A, 5));
    share(A, "User:bob", USER_FIELDS);
    meet(A, B);
    drill(C, A);
    ck_assert(delete_topic(C));
    put_topic(C, 1, "{\"reserve.time\":\"1\"}");
    ck_assert(delete_user(C, "ann") && create_user(C, "tester", "secret") && put_quota(C, 1));
    pull(B, C);
    ck_assert(delete_user(B, "bob"));
    share_deletion(B, "User:bob");
    if (_i) {
        struct buf *members = shards_of(B, MEMBER_SHARD + 1);
        ck_assert(merge(A, members));
        buf_unref(members);
        restart(A);
    }
    meet(A, B);
    ck_assert_uint_eq(digest_of(A), digest_of(B));
    ck_assert(user_on(A, "ann") && !user_on(A, "tester") && !user_on(B, "tester"));
    ck_assert_msg(!user_on(A, "bob"), "a revocation for the cluster still arrives");
    ck_assert_str_eq(topic_on(A)->attributes, "{\"reserve.time\":\"forever\"}");
    ck_assert_uint_eq(state_quota(A->state, STR("Topic:T"))->limits[QUOTA_MESSAGES], 5);
    ck_assert_int_eq(relation_known_epoch(&state_catalogue(B->state)->shards[MEMBER_SHARD], "a"), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("identity");
    TCase *tc = tcase_create("identity");
    tcase_set_timeout(tc, 120);
    tcase_add_checked_fixture(tc, NULL, end_groups);
    tcase_add_test(tc, groups_that_have_not_met);
    tcase_add_test(tc, a_group_below_the_level_joins_only_if_it_is_empty);
    tcase_add_test(tc, an_empty_group_leaves_its_members_behind);
    tcase_add_test(tc, members_of_an_earlier_release_agree_on_the_older_id);
    tcase_add_test(tc, a_member_passes_an_older_id_on);
    tcase_add_test(tc, a_copy_that_was_upgraded_first_does_not_give_its_id);
    tcase_add_test(tc, copies_of_a_cluster_that_got_their_ids_apart_are_strangers);
    tcase_add_test(tc, a_restore_from_before_the_ids_takes_the_clusters_id);
    tcase_add_test(tc, the_first_decision_counts_and_is_kept);
    tcase_add_test(tc, a_removed_member_is_a_stranger_until_it_joins);
    tcase_add_test(tc, below_the_level_a_removal_leaves_no_mark);
    tcase_add_test(tc, a_restore_or_a_move_is_unconfirmed);
    tcase_add_test(tc, a_drill_of_all_groups_is_a_copy);
    tcase_add_test(tc, a_drill_that_removes_a_member_is_a_copy);
    tcase_add_loop_test(tc, the_original_takes_nothing_that_a_drill_did_in_its_name, 0, 2);
    suite_add_tcase(suite, tc);
    return run_suite(suite);
}
