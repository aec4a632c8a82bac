/* doctor_report.c - writes the doctor's findings as sentences and as JSON; see doctor_report.h. */
#include "admin/doctor/doctor_report.h"

#include <inttypes.h>
#include <stdio.h>

#include "common/base/cut.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"

/* clang-format off */
static const struct {
    const char *name, *seen, *fix;
} words[DOCTOR_CHECKS] = {
    [CHECK_NAMESERVER_DOWN] = {"nameserverDown",
        "The nameserver does not answer: {cause}",
        "Start it, or remove it from the list of nameservers."},
    [CHECK_NO_BROKERS] = {"noBrokers",
        "No broker has registered with the nameservers.",
        "Start the brokers, and check their namesrvAddr."},
    [CHECK_NOT_REGISTERED] = {"notRegistered",
        "This nameserver does not know the group, although another one does.",
        "Name all nameservers in namesrvAddr of each replica."},
    [CHECK_ROUTES_MISSING] = {"routesMissing",
        "This nameserver knows the group, but has no routes to its leader.",
        "Name this nameserver in namesrvAddr of each replica. Only the leader registers the topics."},
    [CHECK_NAMESERVER_SILENT] = {"nameserverSilent",
        "Broker group {group} uses this nameserver, and gets no answer from it.",
        "Start it, or remove it from namesrvAddr of the brokers and from the lists of the clients."},
    [CHECK_MEMBER_ABSENT] = {"memberAbsent",
        "The member was last known to be current {seconds} s ago or earlier. {group} cannot reach it: {cause}",
        "Start it, or check the network. It catches up by itself. If it is lost, run "
        "mqadmin retireGroup --lost --pauseSends both before and after mqadmin cleanBrokerMetadata."},
    [CHECK_MEMBER_BEHIND] = {"memberBehind",
        "The member answers {group}, but has been behind it for {seconds} s: {cause}",
        "Make sure that it reaches the nameservers and the other groups, and that its disk has room."},
    [CHECK_MEMBER_REFUSES] = {"memberRefuses",
        "The exchange of settings between {group} and this group has failed for {seconds} s: {cause}",
        "Give all groups the same cluster key and the same access control."},
    [CHECK_STRANGER] = {"stranger",
        "The group is in the routes, but {group} exchanges nothing with it: {cause}",
        "If it is meant to be a member, run mqadmin joinCluster -b {address}. Otherwise close it, let consumers "
        "finish, and remove it: docs/operate/cluster-id.md."},
    [CHECK_TWO_CLUSTERS] = {"twoClusters",
        "This group and {group} at {address} belong to two clusters with one name, and clients use both.",
        "mqadmin clusterList shows their ids and addresses. Find out which one is the stranger, and remove or "
        "join it: docs/operate/cluster-id.md."},
    [CHECK_STRANGER_REFUSED] = {"strangerRefused",
        "The broker belongs to another cluster of this name, with the id {id}. The nameservers keep it out of the "
        "routes.",
        "Stop it, or correct its namesrvAddr. If it is meant to be a member, run mqadmin joinCluster -b {address}."},
    [CHECK_SECOND_COPY] = {"secondCopy",
        "The broker has the name of another group, as a drill or a clone has. The nameservers keep it out of the "
        "routes.",
        "Stop it, or give it other nameservers. If it is to replace that group, stop the group and restart this "
        "broker."},
    [CHECK_CLUSTER_ID_DIFFERS] = {"clusterIdDiffers",
        "The setting clusterId is {setting}, but the group's log has {id}, which counts.",
        "Set clusterId to {id}. To move the group to cluster {setting}, give it that cluster's namesrvAddr, and "
        "run mqadmin joinCluster."},
    [CHECK_NO_CATALOGUE] = {"noCatalogue",
        "The group shares no users or settings with the others: {cause}",
        "Until that is corrected, repeat each change that the group has missed: docs/operate/cluster.md."},
    [CHECK_GROUPS_DIFFER] = {"groupsDiffer",
        "The broker groups differ in {object}, setting {setting}. {which}",
        "Unless that is intended, run mqadmin equalizeGroups --from GROUP, which shows its plan first. "
        "For cleanup.policy, export the topic, delete it, create it again, and import the file."},
    [CHECK_USER_DISABLED] = {"userDisabled",
        "{object} was disabled when the changes of several groups were merged. {which}",
        "Set its password, roles and status again with mqadmin updateUser -c, or create the missing role."},
    [CHECK_MORE_DIFFERENCES] = {"moreDifferences",
        "Differences between broker groups that are not shown here: {n}.",
        "Run mqadmin doctor and equalizeGroups as a Super user. Without --yes, the latter only lists them."},
    [CHECK_NOT_COMPARED] = {"notCompared",
        "The settings of the broker groups could not be compared: {cause}",
        "Run mqadmin doctor again when this group has a leader."},
    [CHECK_NOT_CHECKED] = {"notChecked",
        "Some checks could not be made, so a fault may be hidden: {cause}",
        "Correct that cause, and run mqadmin doctor again with all nameservers."},
    [CHECK_DENIED] = {"denied",
        "The server refuses the request, so it was not checked: {cause}",
        "Use the cluster's TLS settings, and the key of a user who has Get on the cluster."},
    [CHECK_OLD_RELEASE] = {"oldRelease",
        "The broker runs an earlier release. Its clock, open files, retention and backups were not checked.",
        "Finish the upgrade, one replica at a time."},
    [CHECK_OTHER_SOFTWARE] = {"otherSoftware",
        "The server is RocketMQ's or of an earlier release, so most checks were left out.",
        "Check it with its own tools."},
    [CHECK_GROUP_DOWN] = {"groupDown",
        "No replica of the group is registered.",
        "Start its replicas. If it is gone for good, run mqadmin retireGroup --lost --pauseSends "
        "both before and after mqadmin cleanBrokerMetadata."},
    [CHECK_NO_LEADER] = {"noLeader",
        "The group has no leader and takes no messages. Replicas that answer: {n}.",
        "Start replicas until a majority runs. /readyz of each says what it waits for."},
    [CHECK_NO_QUORUM_MARGIN] = {"noQuorumMargin",
        "Only {healthy} of {voters} voters are healthy. The group cannot bear another failure.",
        "Bring the other replicas back, and stop none until mqadmin canStop says yes."},
    [CHECK_FEW_VOTERS] = {"fewVoters",
        "Voters in the group: {voters}. It stops when one machine fails.",
        "Run three replicas on three machines: mqadmin addReplica."},
    [CHECK_REPLICA_DOWN] = {"replicaDown",
        "The replica does not answer its leader.",
        "Start it, or check the network between the replicas. If its machine is lost, run mqadmin replaceReplica."},
    [CHECK_REPLICA_NOT_JOINED] = {"replicaNotJoined",
        "The replica has a new or fenced store, and does not count in the quorum yet.",
        "Wait for it with mqadmin waitReady."},
    [CHECK_REPLICA_DRAINED] = {"replicaDrained",
        "The replica is drained for maintenance. It leads only if no other replica can.",
        "Restart it, or run mqadmin drainReplica --cancel."},
    [CHECK_REPLICA_BEHIND] = {"replicaBehind",
        "The replica is {n} entries behind its leader.",
        "Wait with mqadmin waitReady. If it stays behind, check its disk, network and snapshotBytesPerSecond."},
    [CHECK_CATCH_UP_BLOCKED] = {"catchUpBlocked",
        "The replica has no room to catch up: {cause}",
        "Free or enlarge its disk."},
    [CHECK_DAMAGED] = {"damaged",
        "The store is damaged: {cause}",
        "The replica repairs itself from the others. Check its disk, and keep the others running."},
    [CHECK_HISTORY_CHANGED] = {"historyChanged",
        "In the last day the group has gone on without its newest entries. Pulls sent back by this leader: {n}.",
        "Resend the lost messages from your own records. Consumers need no restart, and may get messages twice."},
    [CHECK_ONLY_STANDBYS] = {"onlyStandbys",
        "The group has no leader, and only standbys answer.",
        "Start the voters. If their site is lost, run mqadmin promoteSite."},
    [CHECK_STANDBY_DOWN] = {"standbyDown",
        "The standby does not answer its leader. It lacks {seconds} s of the log, {bytes} bytes.",
        "Start it, or check the link between the sites. If it is gone for good, run mqadmin removeReplica."},
    [CHECK_STANDBY_NOT_JOINED] = {"standbyNotJoined",
        "The standby has a new or fenced store, and has not caught up yet.",
        "Wait for it with mqadmin waitReady."},
    [CHECK_STANDBY_BEHIND] = {"standbyBehind",
        "The standby lacks {seconds} s of the log, {bytes} bytes.",
        "Check the link between the sites, its disk and its standbyBytesPerSecond."},
    [CHECK_STANDBY_FOREIGN] = {"standbyForeign",
        "The standby has entries that the voters lack, so the leader leaves it out.",
        "Stop it, run mqrecover rejoin there, and start it."},
    [CHECK_SUPERSEDED] = {"superseded",
        "Another site was promoted, and this replica does not follow it.",
        "If its /readyz says fenced, stop it and run mqrecover export-lost, mqadmin resendLost and mqrecover rejoin."},
    [CHECK_SWITCH_UNFINISHED] = {"switchUnfinished",
        "A switch of sites is not finished. Voters that have yet to become standbys: {n}.",
        "Start all replicas of the new site. mqadmin switchSite, run again, says what the group waits for."},
    [CHECK_ZONE_MISSING] = {"zoneMissing",
        "The replica has no zone, although others of its group have one.",
        "Set its zoneName, and restart it."},
    [CHECK_ZONE_STOPS_GROUP] = {"zoneStopsGroup",
        "The loss of zone {zone} would stop the group, but lose nothing: {n} of {voters} voters are there.",
        "Add a voter in another zone: mqadmin addReplica."},
    [CHECK_ZONE_LOSES_MESSAGES] = {"zoneLosesMessages",
        "The loss of zone {zone} would stop the group and lose messages. No healthy standby limits the loss.",
        "A majority of the voters is there. Spread them over three zones, or keep a standby in another one."},
    [CHECK_ZONE_NEEDS_PROMOTION] = {"zoneNeedsPromotion",
        "The loss of zone {zone} would stop the group, and lose what standby {standby} lacks: now {seconds} s.",
        "If the zone is lost, run mqadmin promoteSite. Voters in three zones would need no command and lose nothing."},
    [CHECK_ADDRESS_UNREACHABLE] = {"addressUnreachable",
        "The address that clients get cannot be reached from here: {cause}",
        "Set brokerIP1 or advertisedListeners to an address that clients reach, and open the port in the firewall."},
    [CHECK_WRONG_REPLICA] = {"wrongReplica",
        "Another replica, {other}, answers at the address of this one.",
        "Give each replica its own brokerIP1 or listenPort."},
    [CHECK_LOOPBACK_ADDRESS] = {"loopbackAddress",
        "Clients get a loopback address, which works on the broker's own machine only.",
        "For clients on other machines, set brokerIP1 to an address that they reach."},
    [CHECK_NO_GROUP_ADDRESS] = {"noGroupAddress",
        "The group has no group address. After a failover RocketMQ's clients fail for up to 30 s.",
        "Set groupAddress and groupAddressMode on all replicas."},
    [CHECK_GROUP_ADDRESS_UNREACHABLE] = {"groupAddressUnreachable",
        "The group address cannot be reached from here: {cause}",
        "Check the load balancer or the floating IP address. /groupz of each replica says whether it serves it."},
    [CHECK_DISK_FULL] = {"diskFull",
        "The disk is too full to take messages: {cause}",
        "Free or enlarge the disk, or lower fileReservedTime."},
    [CHECK_DISK_HIGH] = {"diskHigh",
        "The disk is {percent}% full. At {limit}% retention makes room by force.",
        "Enlarge the disk, remove other files from it, or lower fileReservedTime."},
    [CHECK_UNREAD_DELETED] = {"unreadDeleted",
        "Unread messages were deleted, {n} since the replica started. Most recently (topic/group count): {which}",
        "Speed up or delete the consumer group, enlarge the disk, or set retainUnreadMessages=true."},
    [CHECK_FORCED_DELETION] = {"forcedDeletion",
        "Messages younger than fileReservedTime were deleted to make room.",
        "Enlarge the disk, or lower fileReservedTime to what fits."},
    [CHECK_UNREAD_HOLDS_LOG] = {"unreadHoldsLog",
        "Sends are refused, because unread messages hold the log: {which}",
        "Let these groups consume, reset their offsets, run mqadmin releaseReader, or enlarge the disk."},
    [CHECK_REPLICA_HOLDS_LOG] = {"replicaHoldsLog",
        "Retention waits for the lagging replica {which}.",
        "Bring that replica back, or remove it with mqadmin removeReplica."},
    [CHECK_BACKUP_HOLDS_LOG] = {"backupHoldsLog",
        "Retention frees no room, because a backup or snapshot has hard links to the oldest segments.",
        "Move backups out of the store."},
    [CHECK_OTHER_FILES_FILL_DISK] = {"otherFilesFillDisk",
        "Retention cannot make room, because other files fill the disk.",
        "Remove them, or give the store a disk of its own."},
    [CHECK_NO_BACKUP] = {"noBackup",
        "No replica that answers has ever made a backup.",
        "Run mqadmin backup regularly, and keep the copies on another machine."},
    [CHECK_OLD_BACKUP] = {"oldBackup",
        "The last backup is {hours} hours old.",
        "Run mqadmin backup, and find out why the scheduled backup did not run."},
    [CHECK_ARCHIVE_BEHIND] = {"archiveBehind",
        "The archive lacks the last {seconds} s of the log. Sends are refused when the disk is full.",
        "Check the store and the way to it. The leader's log names the cause."},
    [CHECK_ARCHIVE_FAILS] = {"archiveFails",
        "Work on the archive has failed within five minutes: {cause}",
        "Correct the setting, the credentials or the store. The broker tries again by itself."},
    [CHECK_ARCHIVE_DAMAGED] = {"archiveDamaged",
        "An archived object cannot be read: {cause}",
        "Run mqadmin verifyBackup, and put the objects back from a version or a copy of the bucket. "
        "Without one, mqrecover restore-topic --topic TOPIC --to NEW copies what the backup still has."},
    [CHECK_ARCHIVE_DIFFERS] = {"archiveDiffers",
        "The replicas differ in archiveUrl, or in whether they encrypt.",
        "Give all replicas the same archive settings."},
    [CHECK_ARCHIVE_NOT_ADOPTED] = {"archiveNotAdopted",
        "The group was restored or copied, and never deletes its original's objects.",
        "Unless this is a drill or a clone, keep the original stopped for good: it can delete messages that "
        "this group reads. Then set archiveAdopt to {origin} with mqadmin updateBrokerConfig."},
    [CHECK_ARCHIVE_SECOND_WRITER] = {"archiveSecondWriter",
        "Writer {writer} has written into this group's archive too: a replica was cloned, or the disks were "
        "set back. What the two share is no longer cleaned.",
        "Stop any clone for good. After a disk snapshot, copy the lost messages with mqrecover restore-topic "
        "--origin. Then, on the real group only, set archiveAdopt to {origin}. That needs feature level 20."},
    [CHECK_TOPIC_MISSING] = {"topicMissing",
        "Consumer group {group} waits on topic {topic}, which does not exist.",
        "Correct the topic in the consumer, or create it with mqadmin updateTopic."},
    [CHECK_STATIC_QUEUE_UNOWNED] = {"staticQueueUnowned",
        "Queue {queue} of static topic {topic} has no owner that runs. Such queues: {n}.",
        "Start its broker group, or complete the topic with mqadmin updateStaticTopic. "
        "If the group is gone for good, run mqadmin retireGroup --lost."},
    [CHECK_STATIC_PIECE_MISSING] = {"staticPieceMissing",
        "Queue {queue} of static topic {topic} has older messages on a group that is down. Such queues: {n}.",
        "Start that broker group. If the group is gone for good, run mqadmin retireGroup --lost."},
    [CHECK_STATIC_TOPICS_DIFFER] = {"staticTopicsDiffer",
        "Since a restore or a promotion, this group and {group} have different static topics named {topic}.",
        "Stop its sends and consumers, and repeat mqadmin exportMessages --complete until it succeeds. "
        "Delete the topic, create it with the same settings, start the consumers, and import the file."},
    [CHECK_STATIC_MOVE_UNFINISHED] = {"staticMoveUnfinished",
        "Queue {queue} of static topic {topic} is sealed, and not open at its new group yet. Such queues: {n}.",
        "Make sure that both groups have a leader and reach each other. The move then ends by itself."},
    [CHECK_OUTBOX_BACKLOG] = {"outboxBacklog",
        "Timers and transactions of queues that have moved wait to be forwarded: {n}.",
        "Make sure that the queues' new groups run and take sends. The leader's log names the cause."},
    [CHECK_TOPIC_PAUSED] = {"topicPaused",
        "Topic {topic} takes no sends, because broker group {group} is being retired.",
        "Run mqadmin retireGroup for that group again, or with --cancel. If it is gone, use --lost."},
    [CHECK_RETIREMENT_UNFINISHED] = {"retirementUnfinished",
        "The group's retirement is in the phase {phase}.",
        "Run mqadmin retireGroup again. It says what it waits for."},
    [CHECK_CLOCK_SKEW] = {"clockSkew",
        "The clock differs by {seconds} s from that of the other machines. Timers and retention depend on it.",
        "Synchronize it by NTP."},
    [CHECK_OWN_CLOCK_SKEW] = {"ownClockSkew",
        "The clock of the machine that has run the checks differs by {seconds} s from the cluster.",
        "Synchronize it by NTP."},
    [CHECK_FEW_DESCRIPTORS] = {"fewDescriptors",
        "The limit of {limit} open files leaves room for {clients} clients, fewer than connectionsMax.",
        "Raise the hard limit (LimitNOFILE, ulimit -Hn) to {wanted}, or lower connectionsMax."},
    [CHECK_CONNECTIONS_REFUSED] = {"connectionsRefused",
        "Connections were refused for lack of room, {n} since the server started.",
        "Raise connectionsMax and the limit of open files, or find the client that leaks connections."},
    [CHECK_OPEN_ACCESS] = {"openAccess",
        "There is no authentication: anybody who reaches the port can read and change everything.",
        "Switch access control on, without aclPermissive: docs/security/README.md."},
    [CHECK_OPEN_REPLICA_PORT] = {"openReplicaPort",
        "Anybody who reaches the port of dLegerPeers can pose as a replica.",
        "Set dLegerTls=enforcing: docs/security/tls.md."},
    [CHECK_CLEAR_TEXT] = {"clearText",
        "Clients may connect without TLS.",
        "Set tls.server.mode=enforcing: docs/security/tls.md."},
    [CHECK_CERTIFICATE_EXPIRES] = {"certificateExpires",
        "A certificate expires in less than {days} days.",
        "Replace its file. The server reads it again without a restart."},
    [CHECK_CERTIFICATE_EXPIRED] = {"certificateExpired",
        "A certificate has expired.",
        "Replace its file. The server reads it again without a restart."},
    [CHECK_CERTIFICATE_NOT_RELOADED] = {"certificateNotReloaded",
        "The server cannot use its changed TLS files, and goes on with the old ones.",
        "Correct the file that its log names, before the next restart."},
    [CHECK_AUDIT_FAILING] = {"auditFailing",
        "The audit trail cannot be written.",
        "Correct the cause that the broker's log names."},
};
/* clang-format on */

/* ---- the list ---- */

struct doctor_place doctor_place_of(struct str broker, struct str replica, const char *address)
{
    struct doctor_place place = {0};
    (void)str_copy(broker, place.broker, sizeof place.broker);
    (void)str_copy(replica, place.replica, sizeof place.replica);
    (void)str_copy(str_of(address), place.address, sizeof place.address);
    return place;
}

struct doctor_finding *doctor_report_add(struct doctor_report *r, enum doctor_check check,
                                         enum doctor_severity severity, const struct doctor_place *place)
{
    r->findings = mem_grow(r->findings, r->count, &r->cap, sizeof *r->findings);
    uint32_t at = r->count++;
    for (; at > 0 && r->findings[at - 1].severity < severity; at--)
        r->findings[at] = r->findings[at - 1];
    r->findings[at] = (struct doctor_finding){.check = check, .severity = severity, .place = *place};
    return &r->findings[at];
}

void doctor_set_text(struct doctor_finding *f, const char *name, struct str text)
{
    ENSURE(f->value_count < DOCTOR_VALUES_MAX);
    struct doctor_value *value = &f->values[f->value_count++];
    size_t len = text.len < DOCTOR_VALUE_MAX ? text.len : DOCTOR_VALUE_MAX - 1;
    while (len > 0 && len < text.len && ((uint8_t)text.p[len] & 0xc0) == 0x80) /* not within a character */
        len--;
    value->name = name;
    if (len > 0)
        memcpy(value->text, text.p, len);
    value->text[len] = '\0';
}

void doctor_set_number(struct doctor_finding *f, const char *name, int64_t number)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRId64, number);
    doctor_set_text(f, name, str_of(text));
}

void doctor_report_make_critical(struct doctor_report *r, uint32_t index)
{
    struct doctor_finding raised = r->findings[index];
    raised.severity = DOCTOR_CRITICAL;
    for (; index > 0 && r->findings[index - 1].severity < DOCTOR_CRITICAL; index--)
        r->findings[index] = r->findings[index - 1];
    r->findings[index] = raised;
}

void doctor_report_drop(struct doctor_report *r, enum doctor_check check)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < r->count; i++)
        if (r->findings[i].check != check)
            r->findings[kept++] = r->findings[i];
    r->count = kept;
}

uint32_t doctor_report_count(const struct doctor_report *r, enum doctor_severity severity)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < r->count; i++)
        count += r->findings[i].severity == severity;
    return count;
}

/* ---- words ---- */

const char *doctor_check_name(enum doctor_check check)
{
    return words[check].name;
}

enum doctor_check doctor_check_named(struct str name)
{
    enum doctor_check check = 0;
    while (check < DOCTOR_CHECKS && !str_is(name, words[check].name))
        check++;
    return check;
}

const char *doctor_severity_name(enum doctor_severity severity)
{
    static const char *const names[DOCTOR_SEVERITIES] = {"note", "warning", "critical"};
    return names[severity];
}

static const char *value_of(const struct doctor_finding *f, struct str name)
{
    for (uint32_t i = 0; i < f->value_count; i++)
        if (str_is(name, f->values[i].name))
            return f->values[i].text;
    ENSURE(name.len == 0);
    return "";
}

static const char *fill(const char *sentence, const struct doctor_finding *f, char text[DOCTOR_TEXT_MAX])
{
    text[0] = '\0';
    for (struct str left = str_of(sentence); left.len > 0;) {
        struct str plain = str_cut(&left, '{'), name = str_cut(&left, '}');
        size_t len = strlen(text);
        snprintf(text + len, DOCTOR_TEXT_MAX - len, "%.*s%s", (int)plain.len, plain.p, value_of(f, name));
    }
    return text;
}

const char *doctor_seen(const struct doctor_finding *f, char text[DOCTOR_TEXT_MAX])
{
    return fill(words[f->check].seen, f, text);
}

const char *doctor_fix(const struct doctor_finding *f, char text[DOCTOR_TEXT_MAX])
{
    return fill(words[f->check].fix, f, text);
}

/* ---- JSON ---- */

static void put_or_null(struct jw *w, const char *key, const char *text)
{
    jw_key(w, key);
    if (text[0] != '\0')
        jw_cstr(w, text);
    else
        jw_raw(w, STR("null"));
}

static void write_finding(const struct doctor_finding *f, struct jw *w)
{
    char text[DOCTOR_TEXT_MAX];
    jw_object(w);
    jw_put_cstr(w, "check", doctor_check_name(f->check));
    jw_put_cstr(w, "severity", doctor_severity_name(f->severity));
    put_or_null(w, "broker", f->place.broker);
    put_or_null(w, "replica", f->place.replica);
    put_or_null(w, "address", f->place.address);
    jw_put_cstr(w, "seen", doctor_seen(f, text));
    jw_put_cstr(w, "fix", doctor_fix(f, text));
    jw_put_object(w, "values");
    for (uint32_t i = 0; i < f->value_count; i++)
        jw_put_cstr(w, f->values[i].name, f->values[i].text);
    jw_end_object(w);
    jw_end_object(w);
}

void doctor_report_write(const struct doctor_report *r, struct jw *w)
{
    bool is_well = r->count == 0 || r->findings[0].severity == DOCTOR_NOTE;
    jw_object(w);
    jw_put_cstr(w, "verdict", is_well ? "ok" : doctor_severity_name(r->findings[0].severity));
    jw_put_u64(w, "nameservers", r->nameservers);
    jw_put_u64(w, "groups", r->groups);
    jw_put_u64(w, "replicas", r->replicas);
    jw_put_array(w, "findings");
    for (uint32_t i = 0; i < r->count; i++)
        write_finding(&r->findings[i], w);
    jw_end_array(w);
    jw_end_object(w);
}
