/*
 * container.c - see container.h.
 *
 * The replicas of a group may have different limits. Therefore only buffers and the leader's admission follow the
 * limit, and never a setting that is replicated or that apply reads.
 */
#include "broker/pipeline/config/container.h"

#include <limits.h>
#include <strings.h>
#include <sys/param.h>
#include <unistd.h>

#include "broker/pipeline/config/settings.h"

#define PROGRAM_MIB 32 /* It covers the code, the log's write buffers, indexes and Bloom filters. */
#define DEDUPLICATION_ROW_BYTES \
    32                       /* A row has 15 to 20. The rest is for its Bloom filters and checkpoints. */
#define BACKUP_MIB        64 /* It covers the chunks of the log on their way to an archive. */
#define LOG_CACHE_PERCENT 5  /* The log's cache may take this share of the memory that is not reserved. */
/* This limits that cache too, because the loop stalls while it copies the ring of entries. */
#define LOG_CACHE_MAX_MIB 256

int container_resolve_self_id(struct conf *conf, struct err *err)
{
    const struct settings *s = conf->settings;
    if (strcasecmp(s->self_id, "hostname") != 0)
        return 0;
    char host[HOST_NAME_MAX + 2] = "";
    (void)gethostname(host, sizeof host - 1);
    host[strcspn(host, ".")] = '\0';
    dl_peer_t peer;
    /* The hyphen takes the place of the id's letter. */
    if (settings_parse_id(str_of(strrchr(host, '-')), &peer) != 0)
        return err_set(err, ERR_INVALID,
                       "dLegerSelfId=hostname: the host name \"%s\" does not end in a replica's number, as "
                       "broker-2 does for n2",
                       host);
    char id[1 + I64_TEXT_MAX];
    snprintf(id, sizeof id, "n%u", peer - 1);
    conf_replace(conf, "dLegerSelfId", str_of(id));
    return 0;
}

/* The shares leave the rest to socket buffers, the page cache, replication and the allocator. The minimums let a
 * request and a response of the largest size pass. */
struct memory_plan container_memory_plan(const struct conf *conf)
{
    const struct settings *s = conf->settings;
    bool archives = settings_archives(s);
    return (struct memory_plan){
        .start_mib = PROGRAM_MIB,
        .reserved_mib =
            PROGRAM_MIB + (s->repeats_window * DEDUPLICATION_ROW_BYTES >> 20) + (archives ? BACKUP_MIB : 0),
        .reserved_by = "deduplicationWindow",
        .budgets = {{"logCacheBytes", LOG_CACHE_PERCENT, 2},
                    {"proposalsMaxBytes", 10, 8},
                    {"parkMaxBytes", 10, 16},
                    {"readsMaxBytes", 10, 16},
                    {"connectionsMaxBytes", 30, 32},
                    {"transactionsMaxBytes", 6, 4},
                    {"leasesMaxBytes", 6, 4},
                    {"archiveCacheBytes", 5, 4},
                    {"archiveObjectBytes", 2, 2}},
    };
}

void container_size_log_cache(struct conf *conf, int64_t memory_bytes)
{
    struct settings *s = conf->settings;
    int64_t free_mib = MAX((memory_bytes >> 20) - container_memory_plan(conf).reserved_mib, 0);
    if (conf_given(conf, "logCacheBytes").len == 0)
        s->cache_max_bytes = MIN(free_mib * LOG_CACHE_PERCENT / 100, LOG_CACHE_MAX_MIB) << 20;
}
