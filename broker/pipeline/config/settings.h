/*
 * settings.h - every setting of mqbroker: RocketMQ's spelling where RocketMQ has it. The table in settings.c
 * is the documentation (`mqbroker -p`).
 */
#ifndef BROKER_FRONT_SETTINGS_H
#define BROKER_FRONT_SETTINGS_H

#include "common/audit/audit.h"
#include "common/auth/cluster_key.h"
#include "common/config/conf.h"
#include "common/tls/tls_settings.h"
#include "dledger/core/types.h"

enum flush_disk_type { SYNC_FLUSH, ASYNC_FLUSH };
enum consume_mode { CONSUME_MODE_PULL, CONSUME_MODE_POP };
/* grpcMessageGroupPlacement. The last two are those of RocketMQ's proxy in its two modes. */
enum placement { PLACEMENT_MODULO, PLACEMENT_PROXY_LOCAL, PLACEMENT_PROXY_CLUSTER };

enum group_address_mode {
    GROUP_ADDRESS_NONE,
    GROUP_ADDRESS_SHARED,
    GROUP_ADDRESS_FLOATING,
    GROUP_ADDRESS_EXTERNAL
};

/* dLegerTls. Replicas whose modes are neighbours in this list can talk to each other. */
enum replica_tls {
    REPLICA_TLS_AUTO,
    REPLICA_TLS_DISABLED,
    REPLICA_TLS_PERMISSIVE, /* accepts both, calls in plain */
    REPLICA_TLS_CALLING,    /* accepts both, calls with TLS */
    REPLICA_TLS_ENFORCING,
};

struct archive_settings {
    char *url, *endpoint, *region, *ca_file, *credentials_file, *credentials_command, *key_file;
    int64_t addressing; /* enum object_addressing */
    int64_t reserved_hours, restore_window_ms, backup_interval_ms, interval_ms;
    int64_t object_bytes, cache_bytes, uploads;
    int64_t scrub_interval_ms, scrub_requests, scrub_bytes;
    char *adopting_origin;
    bool abandons;
    bool is_implied; /* --dev has added the archive, so it keeps messages no longer than the log would. */
};

struct settings {
    /* identity and addresses */
    char *cluster_name, *cluster_id, *broker_name, *broker_ip1, *advertised, *route_listeners, *listen_host,
        *namesrv_addr;
    char *address_server, *address_server_group;
    bool namesrv_by_dns, namesrv_by_server;
    int64_t listen_port;
    char *advertised_address;
    bool dev;                 /* It is set by --dev, and has no row. */
    bool isolated;            /* No setting: this broker has no sockets to other groups or to nameservers. */
    bool stands_in_for_proxy; /* It is set by --enable-proxy, and has no row. */
    bool fast_port;           /* listenPort - 2: what clients call the VIP channel */
    char *group_address, *group_advertised, *group_interface;
    int64_t group_address_mode; /* enum group_address_mode */
    int64_t grpc_port, grpc_delay_max_ms;
    char *grpc_advertised, *proxy_senders;
    bool grpc_auto_create_topic;
    int64_t grpc_placement; /* enum placement */
    int64_t http_port, metrics_series_max;
    char *http_host;
    char *exporter_type, *exporter_host;
    int64_t exporter_port;
    char *store_dir, *backup_dir;
    int64_t snapshot_bytes_per_s;
    /* the group */
    char *group, *peers, *self_id, *preferred;
    char *zone, *preferred_zone, *barred_zones;
    int64_t standby_bytes_per_s;
    bool several, trust_empty_store, accept_lost_segments, join, found_once, exit_when_removed;
    int64_t level_max;
    bool await_migration;
    int64_t heartbeat_ms, election_min_ms, election_max_ms;
    int64_t segment_bytes, cache_bytes, waiting_max_bytes;
    int64_t cache_max_bytes; /* It is no setting; see container_size_log_cache. */
    int64_t disk_warning_percent, disk_warning_free_bytes;
    int64_t reserved_hours, log_max_bytes, disk_clean_percent, disk_force_percent, clean_interval_ms;
    char *delete_when;
    bool clean_forcibly;
    bool retain_unread, retain_unread_is_given;
    struct archive_settings archive;
    int64_t reader_expiry_ms, reader_confirm_ms;
    int64_t renew_max_ms;
    int64_t flush_disk_type; /* enum flush_disk_type */
    int64_t flush_interval_ms;
    /* access control */
    bool authentication, authorization, acl_enable, acl_permissive;
    char *authentication_whitelist, *authorization_whitelist;
    char *first_admin, *first_admin_path;
    bool creates_first_admin;
    int64_t acl_stale_ms;
    char *home, *acl_file;
    struct cluster_key_settings cluster_key;
    struct audit_settings audit;
    int64_t replica_tls; /* enum replica_tls, as it was set: see settings_replica_tls */
    /* topics and groups */
    bool auto_create_topic, auto_create_group, cluster_topic, broker_topic, trace_topic;
    char *trace_topic_name;
    int64_t default_queues, broker_permission;
    bool notify_ids_changed, reject_pull_consumer, sql_filters;
    int64_t default_consume_mode; /* enum consume_mode */
    int64_t default_share_queues;
    char *region_id;
    bool trace_on;
    int64_t trace_bytes_per_s;
    /* limits and timing */
    int64_t max_message_bytes;
    bool long_polling;
    int64_t short_polling_ms;
    int64_t pull_count_max, pull_bytes_max, reads_max_bytes;
    bool follower_reads;
    int64_t far_behind_bytes;
    int64_t park_send_ms, park_read_ms, park_max_bytes;
    int64_t transactions_max_bytes, leases_max_bytes;
    int64_t offsets_gather_ms, checkpoint_ms, checkpoint_bytes, mirrors_ms;
    int64_t scrub_bytes_per_s, scrub_pause_ms;
    char *delay_levels;
    int64_t check_first_ms, check_interval_ms, check_max;
    char *check_levels;
    int64_t timer_max_s;
    int64_t outcomes_kept, repeats_window;
    bool recall;
    int64_t register_period_ms, channel_expired_ms, lock_expire_ms;
    int64_t stuck_after_ms, nobody_after_ms, slow_after_ms;
    int64_t conns_max, conns_max_bytes, conn_out_max_bytes, conn_idle_s, net_threads;
    struct tls_settings tls;
    int64_t shutdown_handover_ms, shutdown_drain_ms, shutdown_response_ms, linger_ms;
    int64_t client_route_refresh_ms;
    int64_t log_format; /* enum log_format */
    int64_t log_level;  /* enum log_level */
    char *log_file;
};

extern const struct conf_row settings_rows[];
extern const uint32_t settings_row_count;

/* Returns the second HTTP port that metricsExporterType=PROM asks for, or 0 if there is none. */
uint16_t settings_exporter_port(const struct settings *s);
/* Returns its address, lent. NULL means all addresses. */
const char *settings_exporter_host(const struct settings *s);

/* What the switches of access control come to. Rules are about users, so authorization includes authentication. */
static inline bool settings_authorizes(const struct settings *s)
{
    return s->authorization || s->acl_enable;
}
static inline bool settings_authenticates(const struct settings *s)
{
    return s->authentication || settings_authorizes(s);
}

/* What clients that come by a named listener are told in place of the group address; may be NULL. */
static inline const char *settings_group_listeners(const struct settings *s)
{
    return s->group_advertised ? s->group_advertised : s->advertised;
}

/* Returns the most unread output that one connection can have without being closed. */
static inline uint64_t settings_backlog_max(const struct settings *s)
{
    return (uint64_t)(s->conn_out_max_bytes < s->conns_max_bytes ? s->conn_out_max_bytes
                                                                 : s->conns_max_bytes);
}

/* The mode that is in force; never REPLICA_TLS_AUTO. */
enum replica_tls settings_replica_tls(const struct settings *s);

#define SETTINGS_DIR_MAX 500u /* bytes of storePathRootDir */

struct settings_peer {
    dl_peer_t id;
    char host[DL_HOST_MAX + 1];
    uint16_t port;
};

static inline bool settings_archives(const struct settings *s)
{
    return s->archive.url && *s->archive.url;
}

/* "04;16", hours of the day by local time: *hours gets bits 4 and 16. ERR_INVALID. */
int settings_parse_hours(struct str when, uint32_t *hours) MUSTCHECK;

/* "n0" is peer 1; "n1-host:port", where the host may contain hyphens. ERR_INVALID. */
int settings_parse_id(struct str text, dl_peer_t *id) MUSTCHECK;
int settings_parse_peer(struct str text, struct settings_peer *peer, struct err *err) MUSTCHECK;

/* Check what single rows cannot: names, peers ("n0-host:port;n1-host:port"), self in peers, preferred in
 * peers,
 * election times, brokerIP1. Fills the group. Errors name the key, the value and what is expected. */
int settings_group(const struct settings *s, struct settings_peer *peers, uint32_t *count, dl_peer_t *self,
                   dl_peer_t *preferred, struct err *err) MUSTCHECK;
/* As a topic's name, but it may have dots behind its first character, as a host's name has. */
bool server_name_ok(const char *name);
/* After settings_group: a group of one without brokerName is called like its host, as in RocketMQ. The setting still
 * counts as not given, and the store's own name may replace it (broker/process/startup/identity.h). */
int settings_name_broker(struct conf *conf, struct err *err) MUSTCHECK;
/* namesrvAddr with RocketMQ's switches for DNS and the address server spelt out, for common/rpc/namesrv_list.h. A
 * text with its NUL; one reference for the caller. */
struct buf *settings_nameservers(const struct settings *s);

#endif
