/* claim.c - see claim.h. */
#include "routes/claim.h"

#include "common/net/addr.h"
#include "common/protocol/cluster_id.h"

/* Some clients cut the JSON of routes apart at commas and colons, without regard to quotes. */
bool routes_name_ok(struct str s)
{
    for (size_t i = 0; i < s.len; i++) {
        unsigned char c = (unsigned char)s.p[i];
        if (c <= ' ' || c == 0x7F || strchr("\",\\{}", c))
            return false;
    }
    return s.len > 0 && s.len <= ROUTES_NAME_MAX;
}

static bool named_addrs_ok(struct str list)
{
    struct err why;
    return list.len == 0 || (routes_name_ok(list) && addr_list_check(list, &why) == 0);
}

int routes_check_names(const struct routes_registration *reg, struct err *err)
{
    const struct {
        const char *field;
        struct str text;
    } names[] = {{"clusterName", reg->cluster}, {"brokerName", reg->broker}, {"brokerAddr", reg->addr}};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        struct str text = names[i].text;
        if (!routes_name_ok(text))
            return err_set(err, ERR_INVALID,
                           "%s \"%.*s\" must be 1 to %u bytes without blanks, commas, "
                           "quotes or braces",
                           names[i].field, text.len < 80 ? (int)text.len : 80, text.len > 0 ? text.p : "",
                           ROUTES_NAME_MAX);
    }
    if (!memchr(reg->addr.p, ':', reg->addr.len))
        return err_set(err, ERR_INVALID, "brokerAddr \"%.*s\" is not host:port", (int)reg->addr.len,
                       reg->addr.p);
    if (reg->ha_addr.len > ROUTES_NAME_MAX)
        return err_set(err, ERR_INVALID, "haServerAddr has more than %u bytes", ROUTES_NAME_MAX);
    if (reg->zone.len > ROUTES_NAME_MAX)
        return err_set(err, ERR_INVALID, "the zone's name has more than %u bytes", ROUTES_NAME_MAX);
    if (reg->group_addr.len > 0 &&
        (!routes_name_ok(reg->group_addr) || !memchr(reg->group_addr.p, ':', reg->group_addr.len)))
        return err_set(err, ERR_INVALID, "groupAddress must be host:port, in %u bytes", ROUTES_NAME_MAX);
    if (!named_addrs_ok(reg->named_addrs) || !named_addrs_ok(reg->group_named_addrs))
        return err_set(err, ERR_INVALID,
                       "advertisedListeners must be name-host:port;name-host:port, in %u bytes",
                       ROUTES_NAME_MAX);
    return 0;
}

/* Two groups: both say of which one they are, and it is not the same; or only one says it, and the other has no terms
 * either, as RocketMQ's own brokers. */
static bool are_foreign(uint32_t a, int64_t a_term, uint32_t b, int64_t b_term)
{
    if (a != 0 && b != 0)
        return a != b;
    return (a != 0 && b_term == 0) || (b != 0 && a_term == 0);
}

bool claim_is_foreign(const struct member *m, uint32_t group, int64_t term)
{
    return are_foreign(m->group, m->version.state, group, term);
}

/* A living replica of the group that has this name, while `reg` is of another one; else NULL. */
static const struct member *find_owner(const struct broker *b, const struct routes_registration *reg,
                                       uint64_t now_ms)
{
    bool vacant = !routes_leader(b) && now_ms >= b->led_ms + ROUTES_VACANT_MS;
    bool succeeds_rocketmq = reg->migrated && b->last_group == 0;
    if (!b->last_leader || ((vacant || succeeds_rocketmq) && reg->id == ROUTES_LEADER) ||
        !are_foreign(b->last_group, b->last_term, reg->group, reg->version.state))
        return NULL;
    for (uint32_t i = 0; i < b->count; i++) {
        const struct member *m = &b->members[i];
        if (!claim_is_foreign(m, b->last_group, b->last_term) && !str_is(reg->addr, m->addr) &&
            m->conn_id != reg->conn_id)
            return m;
    }
    return NULL;
}

/* `holder` lives at another address and has the id that `reg` wants. */
static int check_holder(const struct broker *b, const struct member *holder,
                        const struct routes_registration *reg, struct err *err)
{
    int64_t term = reg->version.state, held = holder->version.state;
    bool has_terms = term != 0 || held != 0; /* else it is as in RocketMQ: who comes last has the id */
    if (holder->conn_id == reg->conn_id || reg->id < ROUTES_LEADER || !has_terms)
        return 0;
    if (held >= term)
        return err_set(
            err, ERR_LOST,
            "%s has id %lld of %s in term %lld, so %.*s cannot have it in term %lld; if they are not of "
            "one group, one of them needs another brokerName",
            holder->addr, (long long)reg->id, b->name, (long long)held, (int)reg->addr.len, reg->addr.p,
            (long long)term);
    return 0;
}

/* Whether this address may have this id now. */
static int check_claim(struct broker *b, const struct routes_registration *reg, uint64_t now_ms,
                       struct err *err)
{
    const struct member *holder = b ? routes_member_by_id(b, reg->id) : NULL;
    if (!holder && reg->may_be_partial && reg->topic_count == 1)
        return err_set(err, ERR_LOST,
                       "register broker failed: id %lld of %.*s is not known here and one topic is not a "
                       "whole table",
                       (long long)reg->id, (int)reg->broker.len, reg->broker.p);
    if (!b)
        return 0;
    const struct member *was = routes_member_by_addr(b, reg->addr);
    if (was && reg->conn_id < was->conn_id)
        return err_set(err, ERR_LOST, "%s of %s has a newer connection than this one", was->addr, b->name);
    const struct member *owner = find_owner(b, reg, now_ms);
    if (owner)
        return err_set(err, ERR_FOREIGN,
                       "%s and %.*s are of two groups with the same brokerName, %s; the first one has it as "
                       "long as it lives, the second one needs another (or are they one group, and "
                       "dLegerPeers is not the same on all its replicas?)",
                       owner->addr, (int)reg->addr.len, reg->addr.p, b->name);
    /* The site that a promotion has left out may have gone on to any term. */
    if (reg->id == ROUTES_LEADER && reg->promoted > b->last_promoted)
        return 0;
    int rc = holder && holder != was ? check_holder(b, holder, reg, err) : 0;
    if (rc != 0)
        return rc;
    /* A Java master cannot raise its term, so it would never get its place back from a proxy of mqmigrate that died. */
    bool is_java = reg->may_be_partial && reg->group == 0;
    if (!holder && is_java && b->last_group == 0)
        return 0;
    if (reg->id == ROUTES_LEADER && b->last_leader && !str_is(reg->addr, b->last_leader) &&
        b->last_term > reg->version.state &&
        !are_foreign(b->last_group, b->last_term, reg->group, reg->version.state))
        return err_set(err, ERR_LOST, "%s was made leader of %s in term %lld, after %.*s in term %lld",
                       b->last_leader, b->name, (long long)b->last_term, (int)reg->addr.len, reg->addr.p,
                       (long long)reg->version.state);
    return 0;
}

/* Returns the id of the cluster that has this cluster name here, or 0. That of `reg` counts first. */
static uint64_t find_cluster_id(const struct routes *r, const struct routes_registration *reg)
{
    uint64_t id = absent_cluster_id(r->absent, reg->cluster, reg->cluster_id);
    for (const struct broker *b = r->brokers; b && id != reg->cluster_id; b = b->hh.next)
        if (b->cluster_id != 0 && str_is(reg->cluster, b->cluster) &&
            (b->was_accepted || b->cluster_id == reg->cluster_id))
            id = b->cluster_id;
    return id;
}

int routes_check_cluster(const struct routes *r, const struct routes_registration *reg, struct err *err)
{
    struct broker *b = routes_find_broker(r, reg->broker);
    const struct member *was = b ? routes_member_by_addr(b, reg->addr) : NULL;
    bool has_led = was && was->conn_id == reg->conn_id && b->last_leader && b->cluster_id == 0;
    if (reg->cluster_id == 0 || reg->was_accepted || has_led)
        return 0;
    uint64_t id = find_cluster_id(r, reg);
    if (id == 0 && !reg->was_refused)
        return reg->is_early
                   ? err_set(err, ERR_AGAIN, "this nameserver has just started, and waits for its clusters")
                   : 0;
    if (id == reg->cluster_id)
        return 0;
    return err_set(
        err, ERR_FOREIGN,
        "the cluster of this name has another id than this group's %s: correct its namesrvAddr, or run "
        "mqadmin joinCluster; if that cluster is gone for good, restart the nameservers and then this broker",
        cluster_id_text(reg->cluster_id).text);
}

/* Returns the group's leader if it is alive, and another process than that of `reg`. A promotion may replace it. */
static const struct member *living_leader(const struct broker *b, const struct routes_registration *reg,
                                          uint64_t now_ms)
{
    const struct member *leader = b ? routes_leader(b) : NULL;
    return leader && leader->conn_id != reg->conn_id && now_ms < leader->last_ms + ROUTES_ALIVE_MS &&
                   reg->promoted <= b->last_promoted
               ? leader
               : NULL;
}

/* A new group with a name that is taken has a later epoch too, but nothing else of the original. */
static int check_restored(const struct broker *b, const struct member *leader,
                          const struct routes_registration *reg, struct err *err)
{
    bool has_epochs = leader && leader->has_epoch && reg->has_epoch;
    bool is_other =
        has_epochs && (reg->epoch > leader->epoch || (reg->epoch < leader->epoch && reg->was_elsewhere));
    bool is_restored =
        is_other && (reg->was_accepted || (reg->cluster_id != 0 && reg->cluster_id == b->cluster_id));
    if (!reg->is_copy && !is_restored)
        return 0;
    return err_set(err, ERR_FOREIGN,
                   "%.*s is a restored copy or a namesake of %.*s, whose original has run beside it: give it "
                   "other nameservers, or stop the original and restart the copy",
                   (int)reg->addr.len, reg->addr.p, (int)reg->broker.len, reg->broker.p);
}

/* A leader with a group address registers twice, both times with its own address as ha_addr. */
static int check_clone(const struct member *leader, const struct routes_registration *reg, struct err *err)
{
    if (!leader || !leader->is_sole_voter || !reg->is_sole_voter || reg->group != leader->group ||
        str_is(reg->ha_addr, leader->ha_addr))
        return 0;
    return err_set(err, ERR_FOREIGN, "%s and %.*s both run the only replica of %.*s: stop the clone",
                   leader->ha_addr, (int)reg->ha_addr.len, reg->ha_addr.p, (int)reg->broker.len,
                   reg->broker.p);
}

/* A new group that has led beside the holder of its name must not get the name when the holder stops. A follower of the
 * same cluster may be a replica that waits to be added. */
static bool is_namesake(const struct broker *b, const struct routes_registration *reg, uint64_t now_ms)
{
    return living_leader(b, reg, now_ms) && b->was_accepted && !reg->was_accepted && reg->has_epoch &&
           (reg->id == ROUTES_LEADER || !str_is(reg->cluster, b->cluster));
}

static int check_strangers(const struct routes *r, struct broker *b, const struct routes_registration *reg,
                           uint64_t now_ms, enum routes_refusal *refusal, struct err *err)
{
    const struct member *leader = living_leader(b, reg, now_ms);
    int rc = routes_check_cluster(r, reg, err);
    *refusal = ROUTES_OTHER_CLUSTER;
    if (rc != 0)
        return rc;
    rc = check_restored(b, leader, reg, err);
    *refusal = ROUTES_RESTORED_COPY;
    if (rc != 0)
        return rc;
    rc = check_clone(leader, reg, err);
    *refusal = rc == 0 ? ROUTES_NAME_TAKEN : reg->was_elsewhere ? ROUTES_RESTORED_COPY : ROUTES_CLONE;
    return rc;
}

static int check_limits(const struct routes *r, struct broker *b, const struct routes_registration *reg,
                        struct err *err)
{
    if (!b && HASH_COUNT(r->brokers) >= ROUTES_BROKERS_MAX)
        return err_set(err, ERR_BUSY, "more than %u broker names", ROUTES_BROKERS_MAX);
    if (b && b->count == ROUTES_MEMBERS_MAX && !routes_member_by_id(b, reg->id) &&
        !routes_member_by_addr(b, reg->addr))
        return err_set(err, ERR_BUSY, "more than %u brokers named %s", ROUTES_MEMBERS_MAX, b->name);
    return 0;
}

int claim_check(const struct routes *r, struct broker *b, const struct routes_registration *reg,
                uint64_t now_ms, enum routes_refusal *refusal, struct err *err)
{
    int rc = routes_check_names(reg, err);
    rc = rc != 0 ? rc : check_strangers(r, b, reg, now_ms, refusal, err);
    if (rc != 0)
        return rc;
    rc = check_claim(b, reg, now_ms, err);
    if (rc == ERR_FOREIGN && is_namesake(b, reg, now_ms))
        *refusal = ROUTES_RESTORED_COPY;
    return rc != 0 ? rc : check_limits(r, b, reg, err);
}
