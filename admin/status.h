/*
 * status.h - asks a broker for its Raft status or its runtime information, and is the only reader of the latter.
 *
 * A count that the answer lacks is -1, and a double is UNKNOWN. RocketMQ's brokers send only the first block of fields.
 * Free out->doc after success. After an error it is NULL, and all fields are absent.
 */
#ifndef ADMIN_STATUS_H
#define ADMIN_STATUS_H

#include "admin/figure.h"
#include "admin/site.h"
#include "common/auth/exposure.h"
#include "common/status/replica_status.h"
#include "common/vitals.h"

/* clang-format off */
#define RUNTIME_FIELDS(FIELD) \
    FIELD(json_name, rocketmq_version, table, "brokerVersionDesc") \
    FIELD(bool, is_active, table, "brokerActive") \
    FIELD(int64_t, started_ms, table, "bootTimestamp") \
    FIELD(double, earliest_message_ms, table, "earliestMessageTimeStamp") \
    FIELD(double, in_rate, table, "putTps") \
    FIELD(double, out_rate, table, json_get(table, "getTransferredTps") ? "getTransferredTps" : "getTransferedTps") \
    FIELD(double, in_until_yesterday, table, "msgPutTotalYesterdayMorning") \
    FIELD(double, in_until_today, table, "msgPutTotalTodayMorning") \
    FIELD(double, in_until_now, table, "msgPutTotalTodayNow") \
    FIELD(double, out_until_yesterday, table, "msgGetTotalYesterdayMorning") \
    FIELD(double, out_until_today, table, "msgGetTotalTodayMorning") \
    FIELD(double, out_until_now, table, "msgGetTotalTodayNow") \
    FIELD(double, sends_queued, table, "sendThreadPoolQueueSize") \
    FIELD(double, send_wait_ms, table, "sendThreadPoolQueueHeadWaitTimeMills") \
    FIELD(double, pulls_queued, table, "pullThreadPoolQueueSize") \
    FIELD(double, pull_wait_ms, table, "pullThreadPoolQueueHeadWaitTimeMills") \
    FIELD(double, timer_read_behind, table, "timerReadBehind") \
    FIELD(double, timer_offset_behind, table, "timerOffsetBehind") \
    FIELD(double, timers_waiting, table, "timerCongestNum") \
    FIELD(double, timer_in_rate, table, "timerEnqueueTps") \
    FIELD(double, timer_out_rate, table, "timerDequeueTps") \
    FIELD(double, disk_ratio, table, "commitLogDiskRatio") \
    FIELD(int64_t, log_locked_ms, table, "pageCacheLockTimeMills") \
    FIELD(int64_t, log_begin, table, "commitLogMinOffset") \
    FIELD(int64_t, log_end, table, "commitLogMaxOffset") \
    FIELD(int64_t, unindexed_bytes, table, "dispatchBehindBytes") \
    FIELD(struct str, uncommitted_size, table, "remainHowManyDataToCommit") /* such as "1.5 KiB" */ \
    FIELD(struct str, unflushed_size, table, "remainHowManyDataToFlush") \
    FIELD(const struct json *, raw_disk_ratio, table, "commitLogDiskRatio") /* These three are only passed on. */ \
    FIELD(const struct json *, raw_queue_disk_ratio, table, "consumeQueueDiskRatio") \
    FIELD(const struct json *, raw_message_size, table, "putMessageAverageSize") \
    /* The process; a nameserver sends these too (vitals.h). */ \
    FIELD(int64_t, now_ms, table, "serverTime") \
    FIELD(int64_t, descriptor_limit, table, "descriptorLimit") \
    FIELD(int64_t, client_descriptors, table, "clientDescriptors") \
    FIELD(int64_t, connections_max, table, "connectionsMax") \
    FIELD(int64_t, connections_refused, table, "connectionsRefused") \
    FIELD(int64_t, connection_refused_ms, table, "connectionRefusedTime") \
    FIELD(int64_t, tls_expires_ms, table, "tlsExpiryTimestamp") \
    FIELD(bool, tls_files_are_refused, table, "tlsFilesRefused") \
    /* The replica and its cluster. The lists have the form "name;name;". */ \
    FIELD(json_name, version, table, "ledgermqVersion") \
    FIELD(bool, is_development, table, "development") /* It runs with --dev. */ \
    FIELD(json_name, cluster_id, table, FIELD_CLUSTER_ID) \
    FIELD(json_name, cluster_id_setting, table, "clusterIdSetting") \
    FIELD(bool, audit_is_failing, table, "auditFailing") \
    FIELD(int64_t, history_changed_ms, table, "historyChangedTime") \
    FIELD(int64_t, pulls_sent_back, table, "pullsSentBack") \
    FIELD(int64_t, last_backup_ms, table, "lastBackupTime") \
    FIELD(int64_t, catalogue_differences, table, "catalogueDifferences") \
    FIELD(int64_t, given_up_transactions, table, "givenUpTransactions") \
    FIELD(struct str, absent_topics, table, VITALS_ABSENT_TOPICS) \
    FIELD(struct str, silent_nameservers, table, VITALS_SILENT_NAMESERVERS) \
    FIELD(struct str, members_not_current, table, "membersNotCurrent") \
    FIELD(struct str, strangers, table, KEY_STRANGERS) \
    /* Its disk and retention. */ \
    FIELD(struct str, disk_full, table, "diskFull") \
    FIELD(int64_t, disk_limit_percent, table, "diskSpaceCleanForciblyRatio") \
    FIELD(int64_t, forced_deletion_ms, table, "forcedDeletionTime") \
    FIELD(int64_t, unread_deleted_ms, table, "unreadDeletedTime") \
    FIELD(int64_t, unread_deleted, table, "unreadDeletedMessages") /* since its start */ \
    FIELD(struct str, unread_deletions, table, "unreadDeleted") /* "topic,group,count,time;", the newest first */ \
    FIELD(struct str, retention_blocked, table, "retentionBlocked") \
    FIELD(struct str, retention_blocked_by, table, "retentionBlockedBy") \
    FIELD(struct str, catch_up_blocked, table, "catchUpBlocked") \
    FIELD(int64_t, owed_bytes, table, "owedBytes") /* Only a leader has these four; see owed.h. */ \
    FIELD(int64_t, owed_limit_bytes, table, "owedLimitBytes") /* 0 with an archive */ \
    FIELD(int64_t, owed_full_ms, table, "owedFullTime") /* 0: they do not grow */ \
    FIELD(struct str, owed_holders, table, "owedHolders") \
    /* Its archive, if it has one. */ \
    FIELD(struct str, archive_url, table, "archiveUrl") \
    FIELD(struct str, archive_origin, table, "archiveOrigin") \
    FIELD(struct str, archive_encrypted, table, "archiveEncrypted") \
    FIELD(struct str, archive_second_writer, table, "archiveSecondWriter") \
    FIELD(bool, archive_awaits_adoption, table, "archiveAwaitsAdoption") \
    FIELD(int64_t, archive_backup_age_ms, table, "archiveBackupAgeMs") \
    FIELD(int64_t, archive_error_ms, table, "archiveErrorTime") \
    FIELD(struct str, archive_error, table, "archiveError") \
    FIELD(int64_t, archive_damage_ms, table, "archiveDamageTime") \
    FIELD(struct str, archive_damage, table, "archiveDamage") \
    FIELD(int64_t, archive_losses, table, "archiveLosses") /* that the scrubber cannot repair */ \
    FIELD(struct str, archive_lost_messages, table, "archiveLostMessages") \
    FIELD(struct str, archive_lost_moments, table, "archiveLostMoments") \
    FIELD(struct str, archive_largest_topics, table, "archiveLargestTopics") /* "topic,bytes;" */ \
    FIELD(int64_t, archive_bytes, table, "archiveBytes") \
    FIELD(int64_t, archive_objects, table, "archiveObjects") \
    FIELD(int64_t, archive_waiting_bytes, table, "archiveWaitingBytes") \
    FIELD(int64_t, archive_requests, table, "archiveRequests") /* These four count since its start. */ \
    FIELD(int64_t, archive_request_failures, table, "archiveRequestFailures") \
    FIELD(int64_t, archive_cache_hits, table, "archiveCacheHits") \
    FIELD(int64_t, archive_cache_misses, table, "archiveCacheMisses")
/* clang-format on */

/* An answer to GET_BROKER_RUNTIME_INFO. Texts and nodes belong to `doc`. */
struct runtime_info {
    struct json_doc *doc;
    const struct json *table; /* All figures, for showing them as they are; or NULL. */
    RUNTIME_FIELDS(JSON_DECLARE)
    bool is_exposed[EXPOSURES];
};

/* Takes over `doc`, which may be NULL. */
void runtime_info_read(struct json_doc *doc, struct runtime_info *out);
int runtime_info_ask(struct site site, const char *address, struct runtime_info *out,
                     struct err *err) MUSTCHECK;
int runtime_info_ask_group(struct site site, const struct route_broker *group, struct runtime_info *out,
                           struct err *err) MUSTCHECK;

/* `part` is a field of the request that adds to the answer, such as "history", or NULL. */
int status_ask(struct site site, const char *address, const char *part, struct replica_status *out,
               struct err *err) MUSTCHECK;
int status_ask_group(struct site site, const struct route_broker *group, struct replica_status *out,
                     struct err *err) MUSTCHECK;
/* *id is 0 if the group has none, as with RocketMQ or an earlier release. This needs no permission. */
int cluster_id_ask(struct site site, const struct route_broker *group, uint64_t *id,
                   struct err *err) MUSTCHECK;

#endif
