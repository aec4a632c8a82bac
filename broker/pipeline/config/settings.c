#include "broker/pipeline/config/settings.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "broker/pipeline/access/judge.h"
#include "broker/pipeline/message/parking.h"
#include "broker/state/base/levels.h"
#include "common/daemon.h"
#include "common/net/addr.h"
#include "common/net/net_threads.h"
#include "common/net/proxy_header.h"
#include "common/protocol/cluster_id.h"
#include "common/protocol/codes.h"

#define BROKER_HOST_MAX 249u /* With its port, brokerIP1 must fit into a route. */
#define KIB             1024ll
#define MIB             (1024ll * 1024)

const struct conf_row settings_rows[] = {
    CONF_WORDS_ROW("brokerClusterName", cluster_name, "DefaultCluster", "cluster this group belongs to"),
    CONF_WORDS_ROW(
        "clusterId", cluster_id, NULL,
        "id of the cluster, 16 hexadecimal digits, for a group that has none yet; unset: that of the "
        "cluster that it meets, or a random one"),
    CONF_WORDS_ROW("brokerName", broker_name, NULL,
                   "name of the broker group, the same on all its replicas and unique; unset, for a single "
                   "replica only: the name that the store has, or the host name for a new store"),
    CONF_WORDS_ROW(
        "brokerIP1", broker_ip1, NULL,
        "IPv4 address, IPv6 address or host name that nameservers give to clients; unset: listenHost, "
        "or else the first address that is neither loopback nor on a container bridge"),
    CONF_WORDS_ROW("advertisedListeners", advertised, NULL,
                   "addresses for other networks, name-host:port;name-host:port; given to clients that use "
                   "the nameserver listener of that name"),
    CONF_WORDS_ROW("advertisedAddress", advertised_address, NULL,
                   "only with --dev: host:port at which remoting clients reach a mapped listenPort; "
                   "updateBrokerConfig sets it until the process ends"),
    CONF_WORDS_ROW("routeListeners", route_listeners, NULL,
                   "extra ports for route requests only, name-host:port;name-host:port; they return the "
                   "advertisedListeners of that name"),
    CONF_INT_ROW("listenPort", listen_port, "10911", 1, 65535, NULL, "port for clients"),
    CONF_WORDS_ROW("listenHost", listen_host, NULL,
                   "address to listen on; unset: all, but without access control or a network address in "
                   "another setting, other machines are refused"),
    CONF_BOOL_ROW("fastPortEnable", fast_port, "true", "also listen on listenPort - 2, the VIP channel"),
    CONF_INT_ROW("grpcServerPort", grpc_port, "0", 0, 65535, NULL,
                 "port for RocketMQ 5's gRPC clients; 0: none"),
    CONF_WORDS_ROW(
        "grpcAdvertisedAddress", grpc_advertised, NULL,
        "host:port of this replica in the routes of gRPC clients; unset: brokerIP1:grpcServerPort"),
    CONF_WORDS_ROW(PROXY_SETTING, proxy_senders, NULL, PROXY_SETTING_MEANING),
    CONF_WORDS_ROW(
        "groupAddress", group_address, NULL,
        "host:port that outlives the leader and is registered as the group's master; the same on all "
        "replicas; unset: the leader's own address. See docs/operate/group-address.md"),
    {"groupAddressMode", CONF_ENUM, CONF_AT(group_address_mode), "none", 0, 0,
     "none|shared|floating|external", NULL,
     "how groupAddress is served: a port shared on one machine, a floating IP address, or a load balancer"},
    CONF_WORDS_ROW("groupAddressInterface", group_interface, NULL,
                   "network interface of a floating groupAddress; unset: the one in whose subnet it is"),
    CONF_WORDS_ROW("groupAdvertisedListeners", group_advertised, NULL,
                   "more addresses of groupAddress, in the form of advertisedListeners; unset: the leader's "
                   "advertisedListeners"),
    CONF_WORDS_ROW(
        "namesrvAddr", namesrv_addr, NULL,
        "nameservers, separated by semicolons: host:port, file:/path, dns:name:port or http://host/path; the "
        "group registers with all of them, and follows when they change"),
    CONF_BOOL_ROW("fetchNameSrvAddrByDnsLookup", namesrv_by_dns, "false",
                  "each host:port in namesrvAddr means dns:host:port"),
    CONF_BOOL_ROW(
        "fetchNamesrvAddrByAddressServer", namesrv_by_server, "false",
        "an unset namesrvAddr means http://rmqAddressServerDomain/rocketmq/rmqAddressServerSubGroup"),
    CONF_WORDS_ROW("rmqAddressServerDomain", address_server, "jmenv.tbsite.net",
                   "host or host:port of that address server; without a port: 8080"),
    CONF_WORDS_ROW("rmqAddressServerSubGroup", address_server_group, "nsaddr", "the end of its URL"),
    CONF_INT_ROW("httpPort", http_port, "5557", 0, 65535, NULL,
                 "port of /livez /readyz /stopz /groupz /leaderz /metrics; 0: none"),
    CONF_WORDS_ROW("httpHost", http_host, NULL, "address of the HTTP port; unset: all"),
    CONF_WORDS_ROW(
        "metricsExporterType", exporter_type, "DISABLE",
        "PROM: what httpPort serves is also on metricsPromExporterPort; OTLP_GRPC and LOG have no effect"),
    CONF_INT_ROW("metricsPromExporterPort", exporter_port, "5557", 0, 65535, NULL,
                 "second HTTP port, if metricsExporterType is PROM and this is not httpPort"),
    CONF_WORDS_ROW("metricsPromExporterHost", exporter_host, NULL, "address of that port; unset: httpHost"),
    CONF_INT_ROW("metricsSeriesMax", metrics_series_max, "10000", 0, 100000, NULL,
                 "topic, group and queue series per metrics response; the least active are omitted"),
    DAEMON_LOG_FORMAT_ROW(log_format),
    DAEMON_LOG_LEVEL_ROW(log_level),
    DAEMON_LOG_FILE_ROW(log_file),
    CONF_STRING_ROW("storePathRootDir", store_dir, "./store", "directory of log and state; one per replica"),
    CONF_STRING_ROW(
        "storePathBackup", backup_dir, NULL,
        "directory for what `mqadmin backup -d` makes; unset: backup in storePathRootDir. On the same "
        "file system a backup takes little room at first"),
    CONF_SIZE_ROW("scrubBytesPerSecond", scrub_bytes_per_s, "8m", 0, 1024 * 1024 * MIB,
                  "rate at which log and state are scanned for corruption; 0: never"),
    CONF_INT_ROW("scrubPauseMs", scrub_pause_ms, "21600000", 10, 2000000000, "ms",
                 "pause between corruption scans; the first begins within a minute of the start"),
    CONF_SIZE_ROW("snapshotBytesPerSecond", snapshot_bytes_per_s, "128m", 64 * KIB, 1024 * 1024 * MIB,
                  "rate limit for snapshots, backups and a far-behind replica's catch-up; `mqadmin backup "
                  "-o` is limited only if this is set"),

    CONF_WORDS_ROW("dLegerGroup", group, NULL,
                   "name of the Raft group; unset: brokerName, or broker-a when that is unset too"),
    CONF_WORDS_ROW("dLegerPeers", peers, NULL,
                   "initial Raft members, n0-host:port;n1-host:port;n2-host:port; after a membership change "
                   "only this replica's port is used; unset: a single replica"),
    CONF_BOOL_ROW("enableDLegerCommitLog", several, "false",
                  "true: dLegerPeers must be set (the log is always replicated, without dLegerPeers by a "
                  "group of one)"),
    CONF_WORDS_ROW("dLegerSelfId", self_id, "n0",
                   "which of dLegerPeers this is; hostname: n2 on a host such as broker-2"),
    {"dLegerTls", CONF_ENUM, CONF_AT(replica_tls), "auto", 0, 0, "auto|disabled|permissive|calling|enforcing",
     NULL,
     "mutual TLS between replicas, changed one step at a time; auto follows tls.server.mode and tls.enable"},
    CONF_BOOL_ROW("dLegerJoin", join, "false",
                  "with an empty store, join an existing group and never start a new one"),
    CONF_BOOL_ROW(
        "dLegerFoundOnce", found_once, "false",
        "nameservers remember the group on disk, and empty stores then wait instead of starting it anew"),
    CONF_BOOL_ROW("trustEmptyStore", trust_empty_store, "false",
                  "an empty replica counts toward the quorum at once, for a first start with a machine "
                  "missing; can lose data, see docs/operate/recovery.md"),
    CONF_BOOL_ROW("acceptLostSegments", accept_lost_segments, "false",
                  "start although the oldest segments and their index files are lost, and skip those "
                  "messages; for one start, when no replica has them"),
    CONF_INT_ROW("levelMax", level_max, "0", 0, 1000000, NULL,
                 "highest feature level of the group, at least 20; 20 keeps a rollback to 0.8.0 possible; "
                 "0: no limit; see docs/operate/runbook.md"),
    CONF_BOOL_ROW(
        "awaitMigration", await_migration, "false",
        "true: a group without messages neither registers nor takes sends until mqmigrate has filled it"),
    CONF_WORDS_ROW("preferredLeaderId", preferred, NULL, "replica that leads when its log is complete"),
    CONF_WORDS_ROW("zoneName", zone, NULL,
                   "zone or site of this replica; unset: ROCKETMQ_ZONE. See docs/operate/sites.md"),
    CONF_WORDS_ROW("preferredLeaderZone", preferred_zone, NULL, "zone whose voters lead when they can"),
    CONF_WORDS_ROW("barredLeaderZones", barred_zones, NULL,
                   "zones, separated by commas, whose voters hand leadership on at once"),
    CONF_SIZE_ROW("standbyBytesPerSecond", standby_bytes_per_s, "0", 0, 1024 * 1024 * MIB,
                  "on a standby, the rate limit for what it fetches from the voters; 0: none"),
    CONF_INT_ROW("dLegerHeartbeatMs", heartbeat_ms, "50", 5, 10000, "ms", "leader's heartbeat"),
    CONF_INT_ROW(
        "dLegerElectionMinMs", election_min_ms, "300", 20, 60000, "ms",
        "shortest election timeout; must be equal on all replicas, since the leader's lease relies on it"),
    CONF_INT_ROW("dLegerElectionMaxMs", election_max_ms, "600", 30, 120000, "ms", "longest election timeout"),
    {"flushDiskType", CONF_ENUM, CONF_AT(flush_disk_type), "SYNC_FLUSH", 0, 0, "SYNC_FLUSH|ASYNC_FLUSH", NULL,
     "when a replica acknowledges a message: after fdatasync; or, unless it is sent as strict, when it is in "
     "the page cache"},
    CONF_INT_ROW("flushIntervalCommitLog", flush_interval_ms, "100", 1, 60000, "ms",
                 "sync interval with ASYNC_FLUSH; more than 500 counts as 500"),
    CONF_SIZE_ROW("mappedFileSizeCommitLog", segment_bytes, "64m", 1 * MIB, 1024 * MIB,
                  "size of one log segment"),
    CONF_INT_ROW("diskSpaceWarningLevelRatio", disk_warning_percent, "90", 1, 99, "percent",
                 "disk use above which sends are refused, if less than diskSpaceWarningFreeBytes is free"),
    CONF_SIZE_ROW("diskSpaceWarningFreeBytes", disk_warning_free_bytes, "10g", 0, 1024 * 1024 * MIB,
                  "free space that overrides diskSpaceWarningLevelRatio; two log segments must always fit"),
#define RETENTION(id, name, member, kind, def, min, max, unit, flags, loses, help) \
    {name, CONF_##kind, CONF_AT(member), def, min, max, NULL, unit, help},
#include "common/model/retention.def"
#undef RETENTION
    CONF_WORDS_ROW("deleteWhen", delete_when, "04",
                   "local hours in which expired messages are deleted, such as 04;16"),
    CONF_INT_ROW("diskMaxUsedSpaceRatio", disk_clean_percent, "75", 10, 100, "percent",
                 "disk use above which expired messages are deleted at any hour"),
    CONF_INT_ROW("readerConfirmMs", reader_confirm_ms, "10000", 100, 3600000, "ms",
                 "a broadcasting consumer has read a message if it still pulls this long after fetching it"),
    CONF_INT_ROW("cleanResourceInterval", clean_interval_ms, "10000", 100, 3600000, "ms",
                 "interval of the leader's retention check"),
    CONF_STRING_ROW("archiveUrl", archive.url, NULL,
                    "s3://bucket/prefix, or file:///path on a file system that all replicas share; see "
                    "docs/operate/archive.md"),
    CONF_WORDS_ROW("archiveEndpoint", archive.endpoint, NULL,
                   "http[s]://host[:port] of an S3 store other than Amazon's"),
    CONF_WORDS_ROW("archiveRegion", archive.region, NULL,
                   "the bucket's region; else AWS_REGION or us-east-1"),
    {"archiveAddressing", CONF_ENUM, CONF_AT(archive.addressing), "auto", 0, 0, "auto|path|virtual-host",
     NULL, "how requests name the bucket; auto is path with an endpoint"},
    CONF_STRING_ROW("archiveCaFile", archive.ca_file, NULL, "the CA certificates of the S3 store"),
    CONF_STRING_ROW("archiveCredentialsFile", archive.credentials_file, NULL,
                    "an AWS credentials file; else the AWS_* variables apply"),
    CONF_STRING_ROW("archiveCredentialsCommand", archive.credentials_command, NULL,
                    "prints credentials, as AWS's credential_process does"),
    CONF_STRING_ROW("archiveKeyFile", archive.key_file, NULL,
                    "master keys that encrypt the archive, the current one first"),
    CONF_INT_ROW("archiveRestoreWindowMs", archive.restore_window_ms, "86400000", 1000, 31536000000, "ms",
                 "how far back a restore can go; objects are deleted so much later"),
    CONF_INT_ROW("archiveBackupIntervalMs", archive.backup_interval_ms, "5000", 100, 3600000, "ms",
                 "longest wait until committed entries are uploaded"),
    CONF_INT_ROW(
        "archiveIntervalMs", archive.interval_ms, "600000", 100, 86400000, "ms",
        "longest wait until messages are sorted into objects, and shortest until they are compacted"),
    CONF_SIZE_ROW("archiveObjectBytes", archive.object_bytes, "32m", 65536, 256 * MIB,
                  "part of the log in one object"),
    CONF_INT_ROW("archiveUploads", archive.uploads, "2", 1, 8, NULL,
                 "objects that are made at once; each takes about four times archiveObjectBytes of memory"),
    CONF_SIZE_ROW("archiveCacheBytes", archive.cache_bytes, "64m", 4 * MIB, 65536 * MIB,
                  "memory for reading the archive"),
    CONF_INT_ROW("archiveScrubIntervalMs", archive.scrub_interval_ms, "300000", 100, 3600000, "ms",
                 "how often the leader checks the archive; at most an eighth of the restore window"),
    CONF_INT_ROW("archiveScrubRequestsPerHour", archive.scrub_requests, "7200", 100, 100000000, NULL,
                 "requests that checking the archive may take"),
    CONF_SIZE_ROW("archiveScrubBytesPerHour", archive.scrub_bytes, "1g", MIB, 16777216 * MIB,
                  "bytes that checking the archive may download"),
    CONF_WORDS_ROW(
        "archiveAdopt", archive.adopting_origin, NULL,
        "after a restore or a second writer, the group's new origin: nobody else needs the earlier "
        "ones, so their objects may be deleted"),
    CONF_BOOL_ROW("archiveAbandon", archive.abandons, "false",
                  "without archiveUrl: give up all archived messages"),
    CONF_SIZE_ROW("logCacheBytes", cache_bytes, "8m", 1 * MIB, 4096 * MIB,
                  "newest part of the log kept in memory; unless set, it grows while consumers lag"),
    CONF_SIZE_ROW("proposalsMaxBytes", waiting_max_bytes, "64m", 1 * MIB, 4096 * MIB,
                  "limit on uncommitted or forwarded messages; beyond it sends wait (parkSendMs)"),

    CONF_BOOL_ROW("authenticationEnabled", authentication, "false",
                  "every request must be signed by a known user; see docs/security/acl.md"),
    CONF_BOOL_ROW("authorizationEnabled", authorization, "false",
                  "the user's ACL rules must allow each request; implies authenticationEnabled"),
    CONF_BOOL_ROW("aclEnable", acl_enable, "false",
                  "ACL 1.0's switch: includes authorizationEnabled, and reads plain_acl.yml"),
    CONF_STRING_ROW(
        "rocketmqHome", home, NULL,
        "with aclEnable, accounts are read from its conf/acl too; unset: ROCKETMQ_HOME in the environment"),
    CONF_STRING_ROW("rocketmq.acl.plain.file", acl_file, "conf/plain_acl.yml",
                    "the main file of ACL 1.0, absolute or in rocketmqHome"),
    CONF_BOOL_ROW(
        "aclPermissive", acl_permissive, "false",
        "check, count and audit requests, but refuse none; for enabling authentication on a running cluster"),
    CONF_SECRET_ROW(
        "initAuthenticationUser", first_admin,
        "{\"username\":\"..\",\"password\":\"..\"}: the Super user to make while there is none; unset: "
        "admin with a random secret, see admin.key in the store"),
    CONF_STRING_ROW("initAuthenticationUserFile", first_admin_path, NULL,
                    "a file with that user, as JSON or as the lines accessKey=.. and secretKey=.."),
    CONF_BOOL_ROW(
        "createFirstAdmin", creates_first_admin, "true",
        "false: a group without a Super user creates none, and waits for those of the other groups"),
    CLUSTER_KEY_ROWS(cluster_key),
    CONF_WORDS_ROW("authenticationWhitelist", authentication_whitelist, NULL,
                   "request codes, separated by commas, that anybody may send without a signature"),
    CONF_WORDS_ROW("authorizationWhitelist", authorization_whitelist, NULL,
                   "request codes, separated by commas, that every user may send whatever the rules say"),
    CONF_INT_ROW("aclStaleMs", acl_stale_ms, "5000", 100, 3600000, "ms",
                 "a replica out of sync with its leader for this long refuses requests, since permissions "
                 "may have changed"),
    AUDIT_CONF_ROWS("audit in storePathRootDir"),
    CONF_BOOL_ROW("auditSends", audit.sends, "false",
                  "also record each send, end of a transaction and recall"),
    CONF_BOOL_ROW("auditPulls", audit.pulls, "false",
                  "also record each request that reads messages, commits an offset or locks queues"),

    CONF_BOOL_ROW("autoCreateTopicEnable", auto_create_topic, "true",
                  "first send creates a topic from TBW102"),
    CONF_BOOL_ROW("grpcAutoCreateTopicEnable", grpc_auto_create_topic, "true",
                  "autoCreateTopicEnable also holds for gRPC; false: unknown topics are refused, as by "
                  "RocketMQ's proxy"),
    {"grpcMessageGroupPlacement", CONF_ENUM, CONF_AT(grpc_placement), "MODULO", 0, 0,
     "MODULO|PROXY_LOCAL|PROXY_CLUSTER", NULL,
     "queue of a message group: `hash % queues`, or that of RocketMQ's proxy in this proxyMode; "
     "the same on all brokers"},
    CONF_INT_ROW("renewMaxTimeMillis", renew_max_ms, "10800000", 1000, 604800000, "ms",
                 "how long a gRPC push consumer may work on a message"),
    CONF_BOOL_ROW("autoCreateSubscriptionGroup", auto_create_group, "true",
                  "first heartbeat, pull or query of its settings creates a group"),
    CONF_BOOL_ROW("clusterTopicEnable", cluster_topic, "true", "topic named like the cluster is a template"),
    CONF_BOOL_ROW("brokerTopicEnable", broker_topic, "true", "topic named like the broker is a template"),
    CONF_BOOL_ROW("traceTopicEnable", trace_topic, "false", "make the trace topic at start"),
    CONF_WORDS_ROW("msgTraceTopicName", trace_topic_name, TOPIC_TRACE, "name of the trace topic"),
    CONF_INT_ROW("defaultTopicQueueNums", default_queues, "8", 1, 65536, "queues", "queues of TBW102"),
    CONF_INT_ROW("brokerPermission", broker_permission, "6", 0, 7, NULL,
                 "4 read, 2 write: masks every topic's permission"),
    CONF_BOOL_ROW("notifyConsumerIdsChangedEnable", notify_ids_changed, "true",
                  "tell consumers at once when their group changes"),
    CONF_BOOL_ROW("rejectPullConsumerEnable", reject_pull_consumer, "false",
                  "refuse groups that pull actively"),
    {"defaultMessageRequestMode", CONF_ENUM, CONF_AT(default_consume_mode), "PULL", 0, 0, "PULL|POP", NULL,
     "the mode of groups without setConsumeMode"},
    CONF_INT_ROW("defaultPopShareQueueNum", default_share_queues, "-1", -1, 65536, NULL,
                 "popShareQueueNum in the default mode"),
    CONF_BOOL_ROW("enablePropertyFilter", sql_filters, "true", "consumers may filter by SQL92"),
    CONF_WORDS_ROW("regionId", region_id, "DefaultRegion", "property MSG_REGION of messages"),
    CONF_BOOL_ROW(
        "traceOn", trace_on, "true",
        "clients with enableMsgTrace trace messages, unless the topic's attribute trace says otherwise"),
    CONF_SIZE_ROW("traceMaxBytesPerSecond", trace_bytes_per_s, "4m", 0, 1024 * MIB,
                  "trace records of clients beyond this are dropped and counted"),

    CONF_SIZE_ROW("maxMessageSize", max_message_bytes, "4194304", 1, 15 * MIB, "largest message body"),
    CONF_BOOL_ROW("slaveReadEnable", follower_reads, "false",
                  "consumers that are far behind are sent to a follower, which reads for them; the same on "
                  "all replicas"),
    CONF_SIZE_ROW("slaveReadBehindBytes", far_behind_bytes, "64m", 0, 1024 * 1024 * MIB,
                  "distance from the log's end at which a consumer reads from a follower"),
    CONF_BOOL_ROW("longPollingEnable", long_polling, "true",
                  "long polling: hold pulls until a message arrives"),
    CONF_INT_ROW("shortPollingTimeMills", short_polling_ms, "1000", 1, 60000, "ms",
                 "how long pulls are held without long polling"),
    CONF_INT_ROW("maxTransferCountOnMessageInMemory", pull_count_max, "256", 1, 4096, "messages",
                 "most messages in one pull"),
    CONF_SIZE_ROW("maxTransferBytesOnMessageInMemory", pull_bytes_max, "262144", 1 * KIB, 8 * MIB,
                  "most bytes in one pull; one message always goes"),
    CONF_SIZE_ROW("readsMaxBytes", reads_max_bytes, "1g", 1 * MIB, 1024 * 1024 * MIB,
                  "responses being read from disk or built; beyond it, reads are refused as busy"),
    CONF_INT_ROW("parkSendMs", park_send_ms, "2500", 0, 60000, "ms",
                 "how long a send waits for a leader, or for room (proposalsMaxBytes)"),
    CONF_INT_ROW("parkReadMs", park_read_ms, "2500", 0, 60000, "ms",
                 "how long other requests wait for a leader"),
    CONF_SIZE_ROW("parkMaxBytes", park_max_bytes, "33554432", 64 * KIB, 4096 * MIB,
                  "total size of requests waiting for a leader or for room; acks may exceed it by a quarter"),
    CONF_SIZE_ROW("transactionsMaxBytes", transactions_max_bytes, "3g", 64 * KIB, 65536 * MIB,
                  "memory for undecided transactions, 256 bytes each; beyond it new ones are refused"),
    CONF_SIZE_ROW("leasesMaxBytes", leases_max_bytes, "1g", 64 * KIB, 65536 * MIB,
                  "memory for unacknowledged POP messages, 192 bytes each; beyond it pops wait"),
    CONF_INT_ROW("offsetsGatherMs", offsets_gather_ms, "100", 1, 5000, "ms",
                 "consumer offsets are batched for this long into one log entry"),
    CONF_INT_ROW("flushConsumerOffsetInterval", mirrors_ms, "5000", 0, 3600000, "ms",
                 "interval at which topics, groups and offsets are exported to config/; 0: never"),
    CONF_INT_ROW("checkpointMs", checkpoint_ms, "1000", 10, 600000, "ms",
                 "longest interval between checkpoints of the state"),
    CONF_SIZE_ROW("checkpointBytes", checkpoint_bytes, "4m", 64 * KIB, 1024 * MIB,
                  "amount of changed state that triggers a checkpoint"),
    CONF_INT_ROW("registerNameServerPeriod", register_period_ms, "30000", 1000, 60000, "ms",
                 "registration with nameservers"),
    CONF_INT_ROW("channelExpiredTimeout", channel_expired_ms, "120000", 1000, 3600000, "ms",
                 "clients without a heartbeat for this long are unregistered"),
    CONF_INT_ROW("queueStuckMs", stuck_after_ms, "60000", 100, 86400000, "ms",
                 "time without progress after which an online group's queue is reported as stuck"),
    CONF_INT_ROW("queueNobodyMs", nobody_after_ms, "120000", 100, 86400000, "ms",
                 "time that a message waits without a pull before its queue is reported as unconsumed"),
    CONF_INT_ROW("queueSlowMs", slow_after_ms, "600000", 100, 86400000, "ms",
                 "time without falling lag after which a group is reported as too slow"),
    CONF_WORDS_ROW("messageDelayLevel", delay_levels,
                   "1s 5s 10s 30s 1m 2m 3m 4m 5m 6m 7m 8m 9m 10m 20m 30m 1h 2h",
                   "what DELAY=1, DELAY=2, ... of a message mean, and the pauses between retries"),
    CONF_INT_ROW("timerMaxDelaySec", timer_max_s, "3456000", 1, 3153600000ll, "s",
                 "longest delay of a timer message"),
    CONF_INT_ROW("maxDelayTimeMills", grpc_delay_max_ms, "86400000", 0, 3153600000000ll, "ms",
                 "longest delay of a message sent by gRPC; 0: only timerMaxDelaySec limits it"),
    CONF_INT_ROW("transactionTimeOut", check_first_ms, "6000", 1, 86400000, "ms",
                 "delay before the first check of an undecided transaction"),
    CONF_INT_ROW("transactionCheckInterval", check_interval_ms, "30000", 1, 86400000, "ms",
                 "interval between further transaction checks"),
    CONF_WORDS_ROW("transactionCheckLevels", check_levels, "",
                   "pauses between checks, as in messageDelayLevel, instead of the interval"),
    CONF_INT_ROW("transactionCheckMax", check_max, "0", 0, 1000000, "checks",
                 "checks before the message goes to TRANS_CHECK_MAX_TIME_TOPIC; 0: no limit, with "
                 "growing pauses"),
    CONF_INT_ROW("transactionOutcomesKept", outcomes_kept, "1000000", 1, OUTCOMES_KEPT_MAX, "transactions",
                 "outcomes kept to answer repeated decisions; the leader's value applies"),
    CONF_INT_ROW(
        "deduplicationWindow", repeats_window, "2000000", 0, REPEATS_WINDOW_MAX, "messages",
        "recent messages among which a repeated send is stored only once; the leader's value applies"),
    CONF_BOOL_ROW("recallMessageEnable", recall, "true",
                  "senders may take back a message that is not delivered yet"),
    CONF_INT_ROW("lockLiveTimeMs", lock_expire_ms, "60000", 1000, 600000, "ms",
                 "queue lock of an orderly consumer"),
    CONF_INT_ROW("connectionsMax", conns_max, "16384", 1, 1000000, "connections", "client connections"),
    CONF_SIZE_ROW("connectionOutMaxBytes", conn_out_max_bytes, "64m", 1 * MIB, 1024 * MIB,
                  "unread responses at which a connection is closed"),
    CONF_SIZE_ROW("connectionsMaxBytes", conns_max_bytes, "1g", 1 * MIB, 1024 * 1024 * MIB,
                  "buffers of all connections of a port; beyond it, those above their share are closed"),
    CONF_INT_ROW("serverChannelMaxIdleTimeSeconds", conn_idle_s, "120", 10, 86400, "s",
                 "silent connections are closed"),
    CONF_INT_ROW(
        "serverSelectorThreads", net_threads, "0", -1, NET_THREADS_MAX, "threads",
        "network threads, and as many for TLS handshakes; 0: by the number of cores; -1: no network threads"),
    TLS_SETTINGS_ROWS(tls),
    CONF_INT_ROW("shutdownHandoverMs", shutdown_handover_ms, "2000", 0, 60000, "ms",
                 "on SIGTERM: wait for a new leader"),
    CONF_INT_ROW(
        "shutdownDrainMs", shutdown_drain_ms, "2000", 0, 60000, "ms",
        "on SIGTERM with groupAddressMode=external: go on serving until the load balancer has noticed"),
    CONF_INT_ROW("clientRouteRefreshMs", client_route_refresh_ms, "30000", 0, 600000, "ms",
                 "how often clients refresh their routes; a drain waits for them a tenth longer at most"),
    CONF_INT_ROW("shutdownResponseMs", shutdown_response_ms, "500", 0, 60000, "ms",
                 "on SIGTERM, after the handover: wait until clients have their outstanding responses"),
    CONF_BOOL_ROW("exitWhenRemoved", exit_when_removed, "true",
                  "false: a removed replica only answers probes on httpPort, until SIGTERM. For containers "
                  "that are restarted whenever they end"),
    CONF_INT_ROW("removalLingerMs", linger_ms, "35000", 0, 600000, "ms",
                 "a running replica is removed only after the leader has led this long, since RocketMQ's "
                 "clients refresh routes every 30 s"),

    CONF_IGNORED_ROW("brokerId",
                     "role and id follow the election: 0 for the leader. Above 0 it needs dLegerPeers"),
    CONF_IGNORED_ROW("brokerRole", "role follows the election. SLAVE needs dLegerPeers"),
    CONF_IGNORED_ROW("enableControllerMode",
                     "the replicas elect their leader themselves. true needs dLegerPeers"),
    CONF_IGNORED_ROW("brokerConfigPaths", "must be empty: start one mqbroker for each of these files"),
    CONF_IGNORED_ROW("brokerIP2", "replicas talk over dLegerPeers"),
    CONF_IGNORED_ROW("haListenPort", "replicas talk over dLegerPeers"),
    CONF_IGNORED_ROW("storePathCommitLog", "everything is below storePathRootDir"),
    CONF_IGNORED_ROW("storePathConsumeQueue", "everything is below storePathRootDir"),
    CONF_IGNORED_ROW("storePathIndex", "everything is below storePathRootDir"),
    CONF_IGNORED_ROW("storePathDLedgerCommitLog", "everything is below storePathRootDir"),
    CONF_IGNORED_ROW("storeCheckpoint", "everything is below storePathRootDir"),
    CONF_IGNORED_ROW("abortFile", "everything is below storePathRootDir"),
    CONF_IGNORED_ROW("mappedFileSizeConsumeQueue", "index blocks of all queues share files"),
    CONF_IGNORED_ROW("mapedFileSizeConsumeQueue", "index blocks of all queues share files"),
    CONF_IGNORED_ROW("mapedFileSizeCommitLog",
                     "RocketMQ 4.9 and 5 ignore this old spelling too; see mappedFileSizeCommitLog"),
    CONF_IGNORED_ROW("destroyMapedFileIntervalForcibly", "no effect"),
    CONF_IGNORED_ROW("redeleteHangedFileInterval", "no effect"),
    CONF_IGNORED_ROW("timerWheelEnable", "always on"),
    CONF_IGNORED_ROW("enableLmq", "always on"),
    CONF_IGNORED_ROW("enableMultiDispatch", "always on"),
    CONF_IGNORED_ROW("messageIndexEnable", "always on"),
    CONF_IGNORED_ROW("syncFlushTimeout", "a send is answered when its entry is committed"),
    CONF_IGNORED_ROW("slaveTimeout", "a send is answered when its entry is committed"),
    CONF_IGNORED_ROW("flushCommitLogTimed", "the log is flushed as messages arrive"),
    CONF_IGNORED_ROW("enableBatchPush", "entries are always pushed in batches"),
    CONF_IGNORED_ROW("isolateLogEnable", "no effect"),
    CONF_IGNORED_ROW("sendMessageThreadPoolNums", "one loop thread serves all requests"),
    CONF_IGNORED_ROW("pullMessageThreadPoolNums", "one loop thread serves all requests"),
    CONF_IGNORED_ROW("useReentrantLockWhenPutMessage", "no effect"),
    CONF_IGNORED_ROW("transientStorePoolEnable", "no effect"),
    CONF_IGNORED_ROW("warmMapedFileEnable", "no effect"),
    CONF_IGNORED_ROW("waitTimeMillsInSendQueue", "queues are bounded in bytes, see proposalsMaxBytes"),
    CONF_IGNORED_ROW("brokerFastFailureEnable", "queues are bounded in bytes, see proposalsMaxBytes"),
    CONF_IGNORED_ROW("compressedRegister", "a registration is packed when it is large"),
    CONF_IGNORED_ROW("forceRegister", "registrations are always sent"),
    CONF_IGNORED_ROW("registerBrokerTimeoutMills", "no effect"),
    CONF_IGNORED_ROW("accessMessageInMemoryMaxRatio", "see slaveReadBehindBytes"),
    CONF_IGNORED_ROW("authenticationMetadataProvider", "users are kept in the replicated log"),
    CONF_IGNORED_ROW("authorizationMetadataProvider", "rules are kept in the replicated log"),
};
const uint32_t settings_row_count = sizeof settings_rows / sizeof settings_rows[0];

uint16_t settings_exporter_port(const struct settings *s)
{
    bool is_on = strcmp(s->exporter_type, "PROM") == 0 && s->exporter_port != s->http_port;
    return is_on ? (uint16_t)s->exporter_port : 0;
}

const char *settings_exporter_host(const struct settings *s)
{
    return str_of(s->exporter_host).len > 0 ? s->exporter_host : s->http_host;
}

enum replica_tls settings_replica_tls(const struct settings *s)
{
    if (s->replica_tls != REPLICA_TLS_AUTO)
        return (enum replica_tls)s->replica_tls;
    enum tls_mode mode = tls_server_mode(&s->tls);
    if (mode != TLS_PERMISSIVE)
        return mode == TLS_ENFORCING ? REPLICA_TLS_ENFORCING : REPLICA_TLS_DISABLED;
    if (s->tls.enable)
        return REPLICA_TLS_CALLING;
    /* A certificate without an authority is meant for clients only. */
    return str_of(s->tls.server.trust_path).len > 0 ? REPLICA_TLS_PERMISSIVE : REPLICA_TLS_DISABLED;
}

int settings_parse_hours(struct str when, uint32_t *hours)
{
    *hours = 0;
    while (when.len > 0) {
        const char *end = memchr(when.p, ';', when.len);
        size_t len = end ? (size_t)(end - when.p) : when.len;
        int64_t hour;
        if (!str_to_i64((struct str){when.p, len}, &hour) || hour < 0 || hour > 23)
            return ERR_INVALID;
        *hours |= 1u << hour;
        len += end ? 1 : 0;
        when = (struct str){when.p + len, when.len - len};
    }
    return *hours ? 0 : ERR_INVALID;
}

int settings_parse_id(struct str text, dl_peer_t *id)
{
    int64_t n;
    if (text.len < 2 || !str_to_i64((struct str){text.p + 1, text.len - 1}, &n) || n < 0 || n > 1000000)
        return ERR_INVALID;
    *id = (dl_peer_t)n + 1;
    return 0;
}

int settings_parse_peer(struct str text, struct settings_peer *peer, struct err *err)
{
    const char *dash = memchr(text.p, '-', text.len);
    struct str id = {text.p, dash ? (size_t)(dash - text.p) : 0};
    struct str addr = {text.p + id.len + 1, text.len - id.len - 1};
    if (dash && settings_parse_id(id, &peer->id) == 0 &&
        addr_split(addr, peer->host, sizeof peer->host, &peer->port) == 0)
        return 0;
    return err_set(err, ERR_INVALID, "dLegerPeers: \"%.*s\" is not of the form n0-host:port", (int)text.len,
                   text.p);
}

static int add_peer(struct settings_peer *peers, uint32_t *count, const struct settings_peer *peer,
                    struct err *err)
{
    uint32_t at = 0;
    if (*count == DL_PEERS_MAX)
        return err_set(err, ERR_INVALID, "dLegerPeers: more than %d peers", DL_PEERS_MAX);
    while (at < *count && peers[at].id < peer->id)
        at++;
    if (at < *count && peers[at].id == peer->id)
        return err_set(err, ERR_INVALID, "dLegerPeers: id n%u stands there twice", peer->id - 1);
    for (uint32_t i = 0; i < *count; i++) {
        if (peers[i].port == peer->port && strcmp(peers[i].host, peer->host) == 0)
            return err_set(err, ERR_INVALID, "dLegerPeers: address %s:%u stands there twice", peer->host,
                           peer->port);
    }
    memmove(&peers[at + 1], &peers[at], (*count - at) * sizeof peers[0]);
    peers[at] = *peer;
    (*count)++;
    return 0;
}

static bool has_peer(const struct settings_peer *peers, uint32_t count, dl_peer_t id)
{
    for (uint32_t i = 0; i < count; i++) {
        if (peers[i].id == id)
            return true;
    }
    return false;
}

static int read_peers(const char *text, struct settings_peer *peers, uint32_t *count, struct err *err)
{
    *count = 0;
    while (*text) {
        size_t len = strcspn(text, ";");
        struct settings_peer peer;
        int rc = len > 0 ? settings_parse_peer((struct str){text, len}, &peer, err) : 0;
        if (rc == 0 && len > 0)
            rc = add_peer(peers, count, &peer, err);
        if (rc)
            return rc;
        text += len;
        text += *text == ';';
    }
    return 0;
}

bool server_name_ok(const char *name)
{
    for (const char *p = name; *p != '\0'; p++)
        if (!name_ok((struct str){p, 1}, 1) && (*p != '.' || p == name))
            return false;
    return *name != '\0' && strlen(name) <= TOPIC_PLAIN_MAX;
}

/* Names become topics, metric labels and parts of messages. */
static int check_names(const struct settings *s, struct err *err)
{
    const struct {
        const char *key, *value;
    } names[] = {
        {"brokerClusterName", s->cluster_name},
        {"brokerName", s->broker_name},
        {"regionId", s->region_id},
        {"dLegerGroup", s->group},
    };
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (names[i].value && !server_name_ok(names[i].value) && !topic_name_ok(str_of(names[i].value)))
            return err_set(err, ERR_INVALID,
                           "%s: \"%.80s\" is not 1 to %d characters out of a-z A-Z 0-9 _ - %% | and, but for "
                           "the first, the dot",
                           names[i].key, names[i].value, TOPIC_PLAIN_MAX);
    }
    uint64_t id;
    if (str_of(s->cluster_id).len > 0 && cluster_id_read(str_of(s->cluster_id), &id, err) != 0)
        return ERR_INVALID;
    if (!topic_name_ok(str_of(s->trace_topic_name)))
        return err_set(err, ERR_INVALID, "msgTraceTopicName: \"%.80s\" cannot name a topic: %s",
                       s->trace_topic_name, TOPIC_NAME_RULE);
    if (strlen(s->store_dir) == 0 || strlen(s->store_dir) > SETTINGS_DIR_MAX)
        return err_set(err, ERR_INVALID, "storePathRootDir: \"%.80s\" is not 1-%u bytes long", s->store_dir,
                       SETTINGS_DIR_MAX);
    return 0;
}

static int check_times(const struct settings *s, struct err *err)
{
    if (s->election_max_ms <= s->election_min_ms)
        return err_set(err, ERR_INVALID,
                       "dLegerElectionMaxMs: %lld must be more than dLegerElectionMinMs (%lld)",
                       (long long)s->election_max_ms, (long long)s->election_min_ms);
    if (s->heartbeat_ms * 2 > s->election_min_ms)
        return err_set(err, ERR_INVALID,
                       "dLegerHeartbeatMs: %lld must be at most half of dLegerElectionMinMs (%lld)",
                       (long long)s->heartbeat_ms, (long long)s->election_min_ms);
    return 0;
}

static int check_whitelists(const struct settings *s, struct err *err)
{
    struct code_list list;
    struct err why;
    if (code_list_read(s->authentication_whitelist, &list, &why) != 0)
        return err_set(err, ERR_INVALID, "authenticationWhitelist: %s", why.text);
    if (code_list_read(s->authorization_whitelist, &list, &why) != 0)
        return err_set(err, ERR_INVALID, "authorizationWhitelist: %s", why.text);
    return 0;
}

/* A port that the broker opens for the group address must not be one of its own. */
static bool is_own_port(const struct settings *s, uint16_t port)
{
    return port == s->listen_port || (s->fast_port && llabs(port - s->listen_port) == 2);
}

static int check_grpc(const struct settings *s, struct err *err)
{
    char host[ADDR_HOST_MAX];
    uint16_t port;
    if (s->grpc_advertised && s->grpc_port == 0)
        return err_set(err, ERR_INVALID, "grpcServerPort: not set, although grpcAdvertisedAddress is");
    if (s->grpc_advertised && addr_split(str_of(s->grpc_advertised), host, sizeof host, &port) != 0)
        return err_set(err, ERR_INVALID, "grpcAdvertisedAddress: \"%s\" is not of the form host:port",
                       s->grpc_advertised);
    return 0;
}

static int check_group_address(const struct settings *s, struct err *err)
{
    bool floats = s->group_address_mode == GROUP_ADDRESS_FLOATING;
    if (s->group_interface && !floats)
        return err_set(err, ERR_INVALID, "groupAddressInterface: needs groupAddressMode=floating");
    if (!s->group_address && (s->group_address_mode != GROUP_ADDRESS_NONE || s->group_advertised))
        return err_set(err, ERR_INVALID, "groupAddress: not set, although %s is",
                       s->group_advertised ? "groupAdvertisedListeners" : "groupAddressMode");
    if (!s->group_address)
        return 0;
    char host[ADDR_HOST_MAX];
    uint16_t port;
    union addr ip;
    struct err why;
    if (addr_split(str_of(s->group_address), host, sizeof host, &port) != 0)
        return err_set(err, ERR_INVALID, "groupAddress: \"%.80s\" is not of the form host:port",
                       s->group_address);
    if (s->group_address_mode == GROUP_ADDRESS_NONE)
        return err_set(err, ERR_INVALID, "groupAddressMode: groupAddress needs shared, floating or external");
    if (floats && (strlen(host) >= ADDR_TEXT_MAX || !addr_numeric(host, port, &ip)))
        return err_set(err, ERR_INVALID, "groupAddress: a floating address must be numeric, not \"%.80s\"",
                       host);
    if (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0)
        return err_set(err, ERR_INVALID, "groupAddress: clients cannot connect to the wildcard address %s",
                       host);
    if (s->group_address_mode != GROUP_ADDRESS_EXTERNAL && is_own_port(s, port))
        return err_set(
            err, ERR_INVALID,
            "groupAddress: port %u collides with listenPort %lld, or one of them with the other's VIP "
            "channel, which is 2 lower",
            port, (long long)s->listen_port);
    if (addr_list_check(str_of(s->group_advertised), &why) != 0)
        return err_set(err, ERR_INVALID, "groupAdvertisedListeners: %s", why.text);
    return 0;
}

/* Who the replicas are, and that `self` is one of them. Without dLegerPeers it is the only one. */
static int find_peers(const struct settings *s, dl_peer_t self, struct settings_peer *peers, uint32_t *count,
                      struct err *err)
{
    int rc = read_peers(s->peers ? s->peers : "", peers, count, err);
    if (rc)
        return rc;
    if (*count == 0 && s->several)
        return err_set(err, ERR_INVALID, "dLegerPeers: not set, although enableDLegerCommitLog=true");
    if (*count == 0) {
        peers[0] = (struct settings_peer){.id = self, .host = "127.0.0.1"};
        *count = 1;
    }
    if (*count > 1 && !s->broker_name)
        return err_set(
            err, ERR_INVALID,
            "brokerName: not set; the replicas in dLegerPeers need one name, the same on all of them "
            "(until version 0.1 it was broker-a when not set)");
    if (!has_peer(peers, *count, self))
        return err_set(err, ERR_INVALID, "dLegerSelfId: %s is not in dLegerPeers \"%s\"", s->self_id,
                       s->peers);
    return 0;
}

int settings_group(const struct settings *s, struct settings_peer *peers, uint32_t *count, dl_peer_t *self,
                   dl_peer_t *preferred, struct err *err)
{
    char host[ADDR_HOST_MAX];
    int rc = check_names(s, err);
    if (rc)
        return rc;
    if (s->broker_ip1 && (!addr_host(str_of(s->broker_ip1), host) || strlen(host) > BROKER_HOST_MAX))
        return err_set(err, ERR_INVALID,
                       "brokerIP1: \"%s\" is not an IPv4 address, an IPv6 address or a host name of up to %u "
                       "bytes, without a port",
                       s->broker_ip1, BROKER_HOST_MAX);
    struct err why;
    if (addr_list_check(str_of(s->advertised), &why) != 0)
        return err_set(err, ERR_INVALID, "advertisedListeners: %s", why.text);
    if (addr_list_check(str_of(s->route_listeners), &why) != 0)
        return err_set(err, ERR_INVALID, "routeListeners: %s", why.text);
    rc = check_times(s, err);
    rc = rc != 0 ? rc : check_whitelists(s, err);
    rc = rc != 0 ? rc : check_group_address(s, err);
    rc = rc != 0 ? rc : check_grpc(s, err);
    rc = rc != 0 ? rc : proxy_header_check_setting(s->proxy_senders, err);
    if (rc)
        return rc;
    if (s->level_max > 0 && s->level_max < LEVEL_BASELINE)
        return err_set(err, ERR_INVALID,
                       "levelMax: %lld is below %u. Remove it, and if replicas run a release before 0.8.0, "
                       "stop them all for the upgrade: see docs/operate/upgrading.md",
                       (long long)s->level_max, LEVEL_BASELINE);
    struct delay_levels levels;
    if (delay_levels_read(s->delay_levels, &levels, &why) != 0)
        return err_set(err, ERR_INVALID, "messageDelayLevel: %s", why.text);
    if (*s->check_levels && delay_levels_read(s->check_levels, &levels, &why) != 0)
        return err_set(err, ERR_INVALID, "transactionCheckLevels: %s", why.text);
    uint32_t hours;
    if (settings_parse_hours(str_of(s->delete_when), &hours) != 0)
        return err_set(err, ERR_INVALID, "deleteWhen: \"%s\" is not of the form 04;16", s->delete_when);
    if (settings_parse_id(str_of(s->self_id), self) != 0)
        return err_set(err, ERR_INVALID, "dLegerSelfId: \"%s\" is not of the form n0", s->self_id);
    *preferred = DL_NOBODY;
    if (s->preferred && settings_parse_id(str_of(s->preferred), preferred) != 0)
        return err_set(err, ERR_INVALID, "preferredLeaderId: \"%s\" is not of the form n0", s->preferred);
    rc = find_peers(s, *self, peers, count, err);
    if (rc)
        return rc;
    if (*preferred != DL_NOBODY && !has_peer(peers, *count, *preferred))
        return err_set(err, ERR_INVALID, "preferredLeaderId: %s is not in dLegerPeers", s->preferred);
    return 0;
}

struct buf *settings_nameservers(const struct settings *s)
{
    struct bld text = bld_of(SIZE_MAX);
    const char *rest = s->namesrv_addr;
    for (struct str word; addresses_next_word(&rest, &word);) {
        char host[ADDR_HOST_MAX];
        uint16_t port;
        bool by_dns = s->namesrv_by_dns && addr_split(word, host, sizeof host, &port) == 0;
        bld_fmt(&text, "%s%.*s;", by_dns ? "dns:" : "", (int)word.len, word.p);
    }
    if (!text.b && s->namesrv_by_server && s->address_server && s->address_server_group)
        bld_fmt(&text, "http://%s%s/rocketmq/%s", s->address_server,
                strchr(s->address_server, ':') ? "" : ":8080", s->address_server_group);
    bld_bytes(&text, "", 1);
    return bld_take(&text);
}

int settings_name_broker(struct conf *conf, struct err *err)
{
    const struct settings *s = conf->settings;
    char name[HOST_NAME_MAX + 1] = "";
    if (s->broker_name)
        return 0;
    (void)gethostname(name, sizeof name - 1);
    for (char *p = name; *p != '\0'; p++) {
        if (!topic_name_ok((struct str){p, 1}))
            *p = '-'; /* "mq.example.com" */
    }
    int rc = 0;
    /* Stores refuse another group's name, and this host may get a new one: a container does each time it is made. */
    if (!s->group)
        rc = conf_set(conf, "default", STR("dLegerGroup"), STR("broker-a"), err);
    conf_replace(conf, "brokerName", str_of(name[0] != '\0' ? name : "DEFAULT_BROKER"));
    return rc;
}
