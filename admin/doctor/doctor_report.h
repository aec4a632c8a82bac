/*
 * doctor_report.h - the findings of doctor.h, with their words and their JSON. The console has the same sentences in
 * its word files, under `seen.CODE` and `fix.CODE`, and docs/reference/limits.md has a row for each check. Pure.
 */
#ifndef CLIENT_ADMIN_DOCTOR_REPORT_H
#define CLIENT_ADMIN_DOCTOR_REPORT_H

#include "client/route/route.h"
#include "common/net/addr.h"

#define DOCTOR_VALUES_MAX 3u
#define DOCTOR_VALUE_MAX  400u
#define DOCTOR_TEXT_MAX   1024u

enum doctor_check {
    CHECK_NAMESERVER_DOWN,
    CHECK_NO_BROKERS,
    CHECK_NOT_REGISTERED,
    CHECK_ROUTES_MISSING,
    CHECK_NAMESERVER_SILENT,
    CHECK_MEMBER_ABSENT,
    CHECK_MEMBER_BEHIND,
    CHECK_MEMBER_REFUSES,
    CHECK_STRANGER,
    CHECK_TWO_CLUSTERS,
    CHECK_STRANGER_REFUSED,
    CHECK_SECOND_COPY,
    CHECK_CLUSTER_ID_DIFFERS,
    CHECK_NO_CATALOGUE,
    CHECK_GROUPS_DIFFER,
    CHECK_USER_DISABLED,
    CHECK_MORE_DIFFERENCES,
    CHECK_NOT_COMPARED,
    CHECK_NOT_CHECKED,
    CHECK_DENIED,
    CHECK_OLD_RELEASE,
    CHECK_OTHER_SOFTWARE,
    CHECK_GROUP_DOWN,
    CHECK_NO_LEADER,
    CHECK_NO_QUORUM_MARGIN,
    CHECK_FEW_VOTERS,
    CHECK_REPLICA_DOWN,
    CHECK_REPLICA_NOT_JOINED,
    CHECK_REPLICA_DRAINED,
    CHECK_REPLICA_BEHIND,
    CHECK_CATCH_UP_BLOCKED,
    CHECK_DAMAGED,
    CHECK_HISTORY_CHANGED,
    CHECK_ONLY_STANDBYS,
    CHECK_STANDBY_DOWN,
    CHECK_STANDBY_NOT_JOINED,
    CHECK_STANDBY_BEHIND,
    CHECK_STANDBY_FOREIGN,
    CHECK_SUPERSEDED,
    CHECK_SWITCH_UNFINISHED,
    CHECK_ZONE_MISSING,
    CHECK_ZONE_STOPS_GROUP,
    CHECK_ZONE_LOSES_MESSAGES,
    CHECK_ZONE_NEEDS_PROMOTION,
    CHECK_ADDRESS_UNREACHABLE,
    CHECK_WRONG_REPLICA,
    CHECK_LOOPBACK_ADDRESS,
    CHECK_NO_GROUP_ADDRESS,
    CHECK_GROUP_ADDRESS_UNREACHABLE,
    CHECK_DISK_FULL,
    CHECK_DISK_HIGH,
    CHECK_UNREAD_DELETED,
    CHECK_FORCED_DELETION,
    CHECK_UNREAD_HOLDS_LOG,
    CHECK_REPLICA_HOLDS_LOG,
    CHECK_BACKUP_HOLDS_LOG,
    CHECK_OTHER_FILES_FILL_DISK,
    CHECK_NO_BACKUP,
    CHECK_OLD_BACKUP,
    CHECK_ARCHIVE_BEHIND,
    CHECK_ARCHIVE_FAILS,
    CHECK_ARCHIVE_DAMAGED,
    CHECK_ARCHIVE_DIFFERS,
    CHECK_ARCHIVE_NOT_ADOPTED,
    CHECK_ARCHIVE_SECOND_WRITER,
    CHECK_TOPIC_MISSING,
    CHECK_STATIC_QUEUE_UNOWNED,
    CHECK_STATIC_PIECE_MISSING,
    CHECK_STATIC_TOPICS_DIFFER,
    CHECK_STATIC_MOVE_UNFINISHED,
    CHECK_OUTBOX_BACKLOG,
    CHECK_TOPIC_PAUSED,
    CHECK_RETIREMENT_UNFINISHED,
    CHECK_CLOCK_SKEW,
    CHECK_OWN_CLOCK_SKEW,
    CHECK_FEW_DESCRIPTORS,
    CHECK_CONNECTIONS_REFUSED,
    CHECK_OPEN_ACCESS,
    CHECK_OPEN_REPLICA_PORT,
    CHECK_CLEAR_TEXT,
    CHECK_CERTIFICATE_EXPIRES,
    CHECK_CERTIFICATE_EXPIRED,
    CHECK_CERTIFICATE_NOT_RELOADED,
    CHECK_AUDIT_FAILING,
    DOCTOR_CHECKS
};

enum doctor_severity { DOCTOR_NOTE, DOCTOR_WARNING, DOCTOR_CRITICAL, DOCTOR_SEVERITIES };

/* Parts that do not apply are empty. */
struct doctor_place {
    char broker[ROUTE_NAME_MAX], replica[16], address[ADDRESSES_TEXT_MAX];
};

struct doctor_finding {
    enum doctor_check check;
    enum doctor_severity severity;
    struct doctor_place place;
    uint32_t value_count;
    struct doctor_value {
        const char *name; /* static; stands as {name} in the sentences */
        char text[DOCTOR_VALUE_MAX];
    } values[DOCTOR_VALUES_MAX];
};

/* Zeroed memory is empty. free(findings). */
struct doctor_report {
    uint32_t nameservers, groups, replicas; /* that were asked */
    uint32_t count, cap;
    struct doctor_finding *findings; /* the most severe first */
};

/* A part that is too long is left empty. */
struct doctor_place doctor_place_of(struct str broker, struct str replica, const char *address);
/* The finding is lent until the next one is added. */
struct doctor_finding *doctor_report_add(struct doctor_report *r, enum doctor_check check,
                                         enum doctor_severity severity, const struct doctor_place *place);
void doctor_set_text(struct doctor_finding *f, const char *name, struct str text);
void doctor_set_number(struct doctor_finding *f, const char *name, int64_t number);
/* Raises the finding at `index`, which may move it and others. */
void doctor_report_make_critical(struct doctor_report *r, uint32_t index);
void doctor_report_drop(struct doctor_report *r, enum doctor_check check);
uint32_t doctor_report_count(const struct doctor_report *r, enum doctor_severity severity);

const char *doctor_check_name(enum doctor_check check);
enum doctor_check doctor_check_named(struct str name); /* DOCTOR_CHECKS: there is none */
const char *doctor_severity_name(enum doctor_severity severity);
/* What was seen, and what to do. They may contain any bytes that a server has sent. */
const char *doctor_seen(const struct doctor_finding *f, char text[DOCTOR_TEXT_MAX]);
const char *doctor_fix(const struct doctor_finding *f, char text[DOCTOR_TEXT_MAX]);
/* One object: the output of `mqadmin doctor --json`, and the console's answer. */
void doctor_report_write(const struct doctor_report *r, struct jw *w);

#endif
