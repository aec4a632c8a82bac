/*
 * test_needs.c - every row of a broker's two tables of request codes has NEEDS in requests.def, or is meant to
 * be beyond all rules. A forgotten code would be safe, but useless to all except Super users.
 */
#include "broker/cluster/routing/routing.h"
#include "broker/pipeline/access/needs.h"
#include "broker/pipeline/replica/member_addresses.h"
#include "tests/unit/broker/process/rig.h"

static bool is_beyond_rules(const struct dispatch_row *row)
{
    static const int32_t codes[] = {
        RAFT_MEMBERS,      BACKUP,           BACKUP_EXPORT,     DRAIN_CHANGE, UPDATE_NAMESRV_CONFIG,
        MIGRATION_CHANGE,  MIGRATION_APPEND, MIGRATION_PENDING, UPDATE_QUOTA, RAFT_SWITCH_SITE,
        RAFT_PROMOTE_SITE, CLUSTER_JOIN,     USER_CONNECTIONS};
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++)
        if (row->code == codes[i])
            return true;
    return str_starts(str_of(row->name), "AUTH_") || needs_cluster_key(row->code) == CLUSTER_KEY_NEEDED;
}

static bool take(void *arg, const struct need *need)
{
    (void)arg, (void)need;
    return true;
}

static void walk(const struct dispatch *table)
{
    ck_assert_uint_gt(table->count, 0);
    for (const struct dispatch_row *row = table->rows; row < table->rows + table->count; row++) {
        bool has_row =
            needs_each(&(struct remoting_cmd){.code = row->code}, take, NULL, NULL) != ERR_UNSUPPORTED;
        ck_assert_msg(!row->fn || has_row != is_beyond_rules(row), "%s", row->name);
    }
}

START_TEST(every_code_says_what_it_needs)
{
    rig_open();
    struct routing *r =
        routing_new(&(struct routing_opts){.front = &rig.f,
                                           .dispatch = rig.m.dispatch,
                                           .worker = rig.worker,
                                           .member_addresses = &(struct member_addresses){0}});
    walk(rig.m.dispatch);
    walk(rig.m.dispatch->next);
    routing_stop(r);
    routing_free(r);
    rig_end();
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("needs");
    TCase *tc = add_case(suite, "needs", NULL, NULL);
    tcase_add_test(tc, every_code_says_what_it_needs);
    return run_suite(suite);
}
