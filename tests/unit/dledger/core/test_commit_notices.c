/* test_commit_notices.c - rate-limited commit notices beside other deadlines and entries that must not wait. */
#include "tests/unit/dledger/core/one.h"

#define NOTICE_MS 5

static void submit(struct one *o, bool may_delay_notice)
{
    one_step(o, (struct dl_event){.type = DL_EV_SUBMIT, .count = 1, .may_delay_notice = may_delay_notice});
    ck_assert(!o->up.refused);
}

/* The peer receives the whole log, and both it and the leader persist it up to `index`. */
static void replicate(struct one *o, dl_peer_t peer, dl_index_t index)
{
    one_pushes(o, peer, 9, 1);
    one_log_durable(o, index);
    one_ack(o, peer, DL_PUSH_APPEND, o->now_ms, index, one_view(o).last);
    ck_assert_uint_eq(one_view(o).commit, index);
}

/* Returns the commit index that the last step announced to the peer, or 0. */
static dl_index_t announced(const struct one *o, dl_peer_t peer)
{
    const struct dl_msg *msg = one_said(o, DL_MSG_PUSH_REQ, peer);
    return msg ? msg->push_req.commit : 0;
}

/* Returns a leader that has just announced the commit of its first entry to the peer. */
static struct one leader_after_notice(dl_peer_t peer)
{
    struct one o = one_new((struct one_opts){.commit_notice_ms = NOTICE_MS});
    one_lead(&o, 3);
    one_ack(&o, peer, DL_PUSH_COMPARE, o.now_ms, 0, 0);
    replicate(&o, peer, 1);
    ck_assert_uint_eq(announced(&o, peer), 1);
    return o;
}

START_TEST(each_follower_has_its_own_deadline)
{
    for (dl_peer_t early = 2; early <= 3; early++) {
        dl_peer_t late = early == 2 ? 3 : 2;
        struct one o = leader_after_notice(early);
        uint64_t due_ms = o.now_ms + NOTICE_MS;
        o.now_ms += 2;
        one_ack(&o, late, DL_PUSH_COMPARE, o.now_ms, 1, 1);
        ck_assert_uint_eq(announced(&o, late), 1);
        submit(&o, true);
        one_pushes(&o, late, 9, 1);
        replicate(&o, early, 2);
        replicate(&o, late, 2);
        ck_assert_uint_eq(o.up.wake_ms, due_ms);
        one_wake(&o);
        ck_assert(announced(&o, early) == 2 && announced(&o, late) == 0);
        ck_assert_uint_eq(o.up.wake_ms, due_ms + 2);
        one_wake(&o);
        ck_assert(announced(&o, early) == 0 && announced(&o, late) == 2);
        one_free(&o);
    }
}
END_TEST

START_TEST(a_delayed_notice_does_not_delay_the_heartbeat)
{
    struct one o = leader_after_notice(2);
    uint64_t heartbeat_ms = o.up.wake_ms;
    o.now_ms = heartbeat_ms - 1;
    for (dl_index_t index = 2; index <= 3; index++) {
        submit(&o, true);
        replicate(&o, 2, index);
    }
    ck_assert_uint_eq(announced(&o, 2), 0);
    ck_assert_uint_eq(o.up.wake_ms, heartbeat_ms);
    one_wake(&o);
    ck_assert_uint_eq(announced(&o, 2), 3);
    one_free(&o);
}
END_TEST

START_TEST(later_entries_do_not_delay_an_urgent_notice)
{
    struct one o = leader_after_notice(2);
    submit(&o, false);
    submit(&o, true);
    replicate(&o, 2, 2);
    ck_assert_uint_eq(announced(&o, 2), 2);
    replicate(&o, 2, 3);
    ck_assert_uint_eq(announced(&o, 2), 0);
    one_free(&o);
}
END_TEST

START_TEST(a_membership_change_is_announced_at_once)
{
    struct one o = leader_after_notice(2);
    const struct dl_change change = {.add = 4, .address.port = 4};
    one_step(&o, (struct dl_event){.type = DL_EV_CHANGE, .change = &change});
    ck_assert_ptr_nonnull(o.up.append_members);
    replicate(&o, 2, 2);
    ck_assert_uint_eq(announced(&o, 2), 2);
    one_free(&o);
}
END_TEST

ONE_MAIN("commit notices", each_follower_has_its_own_deadline, a_delayed_notice_does_not_delay_the_heartbeat,
         later_entries_do_not_delay_an_urgent_notice, a_membership_change_is_announced_at_once)
