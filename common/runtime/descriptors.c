/* descriptors.c - shares out the limit of open files; see descriptors.h. */
#include "common/runtime/descriptors.h"

#include <stdio.h>
#include <sys/resource.h>

#include "common/base/clock.h"
#include "common/base/ensure.h"
#include "common/base/log.h"
#include "common/runtime/metrics.h"

#define RESERVE_MIN 256u

static atomic_bool process_is_proxy, has_warned;
static metric_t refused, refused_ms;

static uint32_t lesser(uint32_t a, uint32_t b)
{
    return a < b ? a : b;
}

struct descriptor_shares descriptors_share(uint64_t limit, bool is_proxy)
{
    uint32_t all = limit < INT32_MAX ? (uint32_t)limit : INT32_MAX;
    uint32_t reserve =
        all / 2 < RESERVE_MIN ? lesser(RESERVE_MIN, all / 4 * 3) : lesser(DESCRIPTORS_RESERVE_MAX, all / 2);
    uint32_t rest = all - reserve;
    return (struct descriptor_shares){.limit = all,
                                      .clients = is_proxy ? rest / 2 : rest,
                                      .calls = is_proxy ? rest : UINT32_MAX,
                                      .http = reserve / 4,
                                      .replicas = reserve / 4};
}

struct descriptor_shares descriptors_now(void)
{
    struct rlimit files;
    ENSURE(getrlimit(RLIMIT_NOFILE, &files) == 0);
    return descriptors_share(files.rlim_cur, process_is_proxy);
}

void descriptors_set_proxy(void)
{
    process_is_proxy = true;
}

void descriptors_check_limit(uint32_t connections_max)
{
    struct descriptor_shares shares = descriptors_now();
    if (shares.clients < connections_max && !atomic_exchange(&has_warned, true))
        LOG_WARN(
            "the limit of open files allows fewer clients than connectionsMax",
            "limit=%u clients=%u connectionsMax=%u remedy=\"raise the hard limit: LimitNOFILE, ulimit -Hn\"",
            shares.limit, shares.clients, connections_max);
}

void descriptors_count_refusal(void)
{
    metric_add(&refused, 1);
    metric_set(&refused_ms, clock_wall_ms());
}

struct refusals descriptors_refusals(void)
{
    return (struct refusals){metric_get(&refused), metric_get(&refused_ms)};
}

void descriptors_metrics(struct bld *out, const char *prefix, const char *labels)
{
    char name[96];
    snprintf(name, sizeof name, "%s_connections_refused_total", prefix);
    metrics_family(
        out, name,
        "connections that were closed for lack of room: connectionsMax, or the limit of open files",
        METRIC_COUNTER);
    metrics_value(out, name, labels, "", metric_get(&refused));
    metrics_family(out, "process_max_fds", "limit of open files", METRIC_GAUGE);
    metrics_value(out, "process_max_fds", labels, "", descriptors_now().limit);
}
