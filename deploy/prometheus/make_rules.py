#!/usr/bin/env python3
"""Writes the two rule files for Prometheus beside itself: the alerts, and rocketmq-exporter's names for our figures.

To change a threshold, change Limits and run this. The test with real faults makes the same rules with short times."""

import os
from dataclasses import dataclass

HEAD = "# Made by deploy/prometheus/make_rules.py; docs/operate/monitoring.md explains it.\n"
CONSOLE = '{{ or $externalLabels.console "http://127.0.0.1:8082" }}'
GROUP_PAGE = "/groups/{{ $labels.consumer_group | urlquery }}"
BROKER = "{{ $labels.broker }}"
REPLICA = BROKER + " {{ $labels.replica }}"
READER = "{{ $labels.consumer_group }} / {{ $labels.topic }}"
# Who holds owed messages, when they stop sends, and the command that gives them up; admin/owed.c has the same commands.
HOLDER = '{{ if $labels.group }}{{ $labels.group }} / {{ end }}{{ $labels.topic }}'
FULL_TIME = ('{{ with printf "max(ledgermq_owed_full_timestamp_seconds{cluster=%q,broker=%q}) > 0" $labels.cluster $labels.broker | query }}'
             '{{ . | first | value | humanizeTimestamp }}{{ else }}-{{ end }}')
GIVE_UP = ('{{ if eq $labels.kind "policy" }}mqadmin topic alter \'{{ $labels.topic }}\' --retention TIME --discard'
           '{{ else if eq $labels.kind "operator" }}mqadmin releaseReader -t \'{{ $labels.topic }}\''
           '{{ else if ne $labels.kind "group" }}mqadmin releaseReader -g \'{{ $labels.group }}\' -t \'{{ $labels.topic }}\''
           '{{ else }}mqadmin group reset \'{{ $labels.group }}\' --topic \'{{ $labels.topic }}\' --to end --broker \'{{ $labels.broker }}\'{{ end }}')


@dataclass
class Limits:
    behind_entries: int = 100_000
    standby_lag_s: int = 30
    leader_changes: int = 3
    delivery_failures: int = 2
    lag_time_s: int = 300
    lag_large: int = 100_000
    lag_huge: int = 1_000_000
    disk_high: float = 0.75
    disk_critical: float = 0.85
    full_in_s: int = 3 * 86400
    owed_share: float = 0.5  # of the owed bytes at which sends are refused
    owed_full_in_s: int = 7 * 86400
    send_s: float = 0.5
    fsync_s: float = 0.1
    intake_share: float = 0.1
    intake_least: int = 10  # messages a second
    certificate_s: int = 21 * 86400  # that are left
    dead_letter_s: int = 600  # for so long one is new
    deleted_s: int = 3600  # for so long a deletion of unread messages is reported
    backup_age_s: int = 60  # of the oldest entry that the archive lacks
    # How far the rules look back.
    moment: str = "1m"
    lately: str = "5m"
    flapping: str = "15m"
    growth: str = "6h"
    day: str = "1d"


@dataclass
class Alert:
    name: str
    severity: str
    wait: str  # Prometheus' `for`
    page: str  # of the console
    expr: str
    en: tuple  # what has happened, and what to do
    zh: tuple


def with_release(expr):
    """A nameserver's metrics name no cluster, and Helm releases may share a namespace. Its pod's name tells them apart."""
    return f'label_replace({expr}, "helm_release", "$1", "instance", "(.+)-namesrv-[0-9]+")'


def replica_alerts(at):
    behind = "ledgermq_replica_behind_entries"
    yield Alert(
        "GroupWithoutLeader", "critical", "30s", "/cluster",
        # The look back keeps a group known of which no replica answers any more.
        "max by (cluster, broker) (max_over_time(ledgermq_serving[1h])) unless on (cluster, broker) ledgermq_serving == 1",
        (f"{BROKER} has no leader and takes no messages",
         "Start its replicas until a majority runs, and check the network between them. /readyz of each says what it waits for."),
        (f"{BROKER} 没有主节点，无法接收消息", "启动该组的副本直到多数派在线，并检查副本之间的网络。各副本的 /readyz 会说明它在等待什么。"))
    yield Alert(
        "NoMajorityToSpare", "warning", "5m", "/cluster",
        "max by (cluster, broker) (ledgermq_replicas - ledgermq_replicas_answering) > 0",
        (f"{BROKER} lacks a replica: another failure may stop it",
         "mqadmin raftStatus names the replica. Start or replace it, and restart no other until it has joined."),
        (f"{BROKER} 缺少副本，再有故障可能停止服务", "用 mqadmin raftStatus 找出该副本，启动或替换它。在它加入之前不要重启其他副本。"))
    yield Alert(
        "ReplicaBehind", "warning", "5m", "/cluster",
        f"max by (cluster, broker, peer) ({behind} > {at.behind_entries} and delta({behind}[{at.moment}]) >= 0)",
        (BROKER + " {{ $labels.peer }} is {{ $value | humanize }} entries behind and does not catch up",
         "See whether it runs, whether its disk is full or slow, and whether its network carries what the leader takes in."),
        (BROKER + " {{ $labels.peer }} 落后 {{ $value | humanize }} 条日志且未在追赶", "检查它是否在运行、磁盘是否已满或过慢，以及网络带宽是否足够。"))
    yield Alert(
        "StandbyBehind", "warning", "1m", "/cluster",
        f"max by (cluster, broker, peer) (ledgermq_standby_lag_seconds) > {at.standby_lag_s}",
        (BROKER + " {{ $labels.peer }}, a standby, lacks the last {{ $value | humanizeDuration }}",
         "mqadmin doctor says whether it answers. Check the link between the sites, its disk and its standbyBytesPerSecond."),
        (BROKER + " 的备用副本 {{ $labels.peer }} 缺少最近 {{ $value | humanizeDuration }} 的数据",
         "mqadmin doctor 会说明它是否应答。请检查站点之间的链路、它的磁盘和 standbyBytesPerSecond。"))
    yield Alert(
        "LeaderFlaps", "warning", "0s", "/cluster",
        f"max by (cluster, broker) (round(increase(ledgermq_leader_changes_total[{at.flapping}]))) > {at.leader_changes}",
        (f"{BROKER} changes its leader again and again",
         "The failover history says why each leader went. Look for lost packets, a disk that stalls, and a lack of CPU."),
        (f"{BROKER} 频繁切换主节点", "切换历史记录了每次的原因。请排查丢包、磁盘卡顿和 CPU 不足。"))
    yield Alert(
        "NotRegistered", "critical", "1m", "/cluster", "ledgermq_nameservers_registered == 0 and ledgermq_nameservers_answering > 0",
        (f"{REPLICA} is refused by the nameservers: new clients cannot find it", "Its log says why. Usually another group has its brokerName, or promoteSite has fenced it."),
        (f"{REPLICA} 被 NameServer 拒绝注册，新客户端找不到它", "原因见其日志，通常是另一个组使用了相同的 brokerName，或 promoteSite 已将其隔离。"))
    yield Alert(
        "NameserverListStale", "warning", "5m", "/cluster", "ledgermq_nameservers_list_stale == 1",
        (f"{REPLICA} cannot read its list of nameservers, and keeps the last one", "Its log names the file, name or URL, and the cause."),
        (f"{REPLICA} 无法读取 NameServer 列表，沿用上一份", "其日志会给出对应的文件、域名或 URL 及原因。"))
    yield Alert(
        "NoNameserver", "critical", "0s", "/cluster", "ledgermq_nameservers_lost == 1",
        (f"{REPLICA} reaches no nameserver: clients that know only nameservers cannot start", "Start the nameservers; check namesrvAddr and the network."),
        (f"{REPLICA} 连不上任何 NameServer，只配置了 NameServer 的客户端无法启动", "启动 NameServer，并检查 namesrvAddr 和网络。"))
    yield Alert(
        "OpenAccess", "critical", "5m", "/cluster", "max by (cluster, broker) (ledgermq_open_access) == 1",
        (f"{BROKER} has no access control: anybody who reaches it can read and delete everything",
         "Give the applications keys, then set authorizationEnabled=true without aclPermissive on each replica."),
        (f"{BROKER} 未启用访问控制，任何能连上它的人都可以读取和删除全部数据", "先为应用分配密钥，再在每个副本上设置 authorizationEnabled=true 并去掉 aclPermissive。"))
    yield Alert(
        "OpenReplicaPort", "critical", "5m", "/cluster", "max by (cluster, broker) (ledgermq_open_replica_port) == 1",
        (f"{BROKER} takes anybody for a replica",
         "Use access control with a cluster key at feature level 21, or set dLegerTls=enforcing on each replica."),
        (f"{BROKER} 的副本端口未设防，任何人都可以冒充副本", "启用访问控制并配置集群密钥（需要特性级别 21），或在每个副本上设置 dLegerTls=enforcing。"))
    yield Alert(
        "ClearText", "warning", "5m", "/cluster", "max by (cluster, broker) (ledgermq_clear_text) == 1",
        (f"{BROKER} serves clients without TLS", "Switch the clients to TLS, then set tls.server.mode=enforcing on each replica."),
        (f"{BROKER} 允许客户端不使用 TLS 连接", "先让客户端改用 TLS，再在每个副本上设置 tls.server.mode=enforcing。"))
    yield Alert(
        "AuditFailing", "critical", "1m", "/cluster", "ledgermq_audit_failing == 1",
        (f"{REPLICA} cannot write its audit trail: requests go on, and their lines will be lost", "Its log names the file and the cause. Make room in auditDir, or mend its permissions."),
        (f"{REPLICA} 无法写入审计日志：请求照常处理，但其记录将会丢失", "其日志会给出文件和原因。请为 auditDir 腾出空间或修复权限。"))
    yield Alert(
        "ReplicaDown", "critical", "1m", "/cluster", 'up{job="ledgermq"} == 0',
        ("{{ $labels.instance }} does not answer", "Read the end of its log and start it again. It catches up by itself."),
        ("{{ $labels.instance }} 无响应", "查看日志末尾并重新启动，它会自动追平数据。"))


def cluster_alerts(at):
    topics = "ledgermq_nameserver_topics"
    yield Alert(
        "MemberNotCurrent", "warning", "5m", "/doctor",
        'max by (cluster, member) (ledgermq_catalogue_member_lag_seconds{state=~"absent|behind|refusing"})',
        ("{{ $labels.member }} does not get the changes of its cluster",
         "mqadmin doctor says whether it is absent, behind or refusing, and why."),
        ("{{ $labels.member }} 收不到所在集群的变更", "mqadmin doctor 会说明它是缺席、落后还是拒绝同步，以及原因。"))
    yield Alert(
        "Stranger", "critical", "0s", "/doctor",
        "max by (cluster, member, address) (ledgermq_catalogue_strangers)",
        ("{{ $labels.member }} at {{ $labels.address }} is in the routes, and is a stranger to another group there",
         "mqadmin doctor says which is the stranger. Join it, or close it and let consumers finish before you stop it."),
        ("位于 {{ $labels.address }} 的 {{ $labels.member }} 在路由中，但与其中另一个组不属于同一集群",
         "mqadmin doctor 会指出哪个是外来组。请让它加入集群，或先禁止写入、等消费者消费完毕再停止它。"))
    yield Alert(
        "StrangerRefused", "warning", "1m", "/doctor",
        "max by (member, address, kind) (ledgermq_nameserver_strangers)",
        ("{{ $labels.member }} at {{ $labels.address }} is kept out of the routes",
         "It is of another cluster, a drill or a clone. Stop it, or correct its namesrvAddr."),
        ("位于 {{ $labels.address }} 的 {{ $labels.member }} 被拒绝加入路由",
         "它属于另一个集群，或是演练或克隆。请停止它，或更正它的 namesrvAddr。"))
    yield Alert(
        "GroupsDiffer", "warning", "15m", "/doctor",
        "max by (cluster, object, setting) (ledgermq_catalogue_differences) > 0",
        ("The broker groups differ in {{ $labels.object }}, setting {{ $labels.setting }}",
         "mqadmin doctor shows the values. mqadmin equalizeGroups gives all groups those of one."),
        ("各 Broker 组的 {{ $labels.object }} 在配置项 {{ $labels.setting }} 上不一致",
         "mqadmin doctor 会显示各组的值。mqadmin equalizeGroups 可以把某个组的值应用到所有组。"))
    yield Alert(
        "NameserverSilent", "warning", "5m", "/doctor", "max by (cluster, nameserver) (ledgermq_nameservers_silent)",
        ("Nameserver {{ $labels.nameserver }} does not answer the brokers", "Start it, or remove it from namesrvAddr."),
        ("NameServer {{ $labels.nameserver }} 不响应 Broker", "启动它，或把它从 namesrvAddr 中移除。"))
    peers = "job, namespace, cluster, helm_release"
    yield Alert(
        "RoutesMissing", "warning", "5m", "/doctor",
        # The look back ignores the topics that were created between the scrapes of two nameservers.
        f"{with_release(topics)} < on ({peers}) group_left "
        f"max by ({peers}) ({with_release(f'min_over_time({topics}[{at.lately}])')})",
        ("Nameserver {{ $labels.instance }} has fewer routes than another",
         "mqadmin doctor names the groups. Name all nameservers in namesrvAddr of each replica."),
        ("NameServer {{ $labels.instance }} 的路由少于其他 NameServer",
         "mqadmin doctor 会列出相关的组。请在每个副本的 namesrvAddr 中列出所有 NameServer。"))


def consumer_alerts(at):
    by = "by (cluster, topic, consumer_group)"
    lag = f"sum {by} (max without (instance, job) (rocketmq_consumer_lag_messages))"  # an old and a new leader count once
    old = f"max {by} (rocketmq_consumer_lag_latency_milliseconds) / 1000 > {at.lag_time_s}"
    widen_en = "Add clients, up to the number of queues. Beyond that, relay the backlog into a wider topic, or skip it if it has no value."
    widen_zh = "增加消费者（最多到队列数）。仍不够时，把堆积转发到队列更多的主题；消息已无价值时可跳过堆积。"

    def state(names):
        return f'max {by} (ledgermq_group_state{{state=~"{names}"}})'

    yield Alert(
        "ConsumerStuck", "critical", "5m", GROUP_PAGE, state("stuck"),
        (f"{READER} is stuck", "The console names client, message and thread. Mend or restart that client, or skip the one message."),
        (f"{READER} 消费卡住", "控制台会指出终端、消息和线程。修复或重启该终端，或跳过这一条消息。"))
    yield Alert(
        "SubscriptionsDiffer", "warning", "15m", GROUP_PAGE, state("differing"),
        (f"{READER}: the members subscribe differently, so messages may wait",
         "Finish the deployment, or give each kind of client a group of its own. mqadmin group lag names the members."),
        (f"{READER}：组内终端的订阅不一致，消息可能一直等待", "完成发布，或让每类终端使用各自的消费组。mqadmin group lag 会列出各终端。"))
    yield Alert(
        "DeliveriesFail", "critical", "0s", "/cluster",
        f"sum by (cluster, broker) (round(increase(ledgermq_delivery_failures_total[{at.flapping}]))) > {at.delivery_failures}",
        (f"{BROKER} cannot deliver some messages",
         "The leader's log names group, message and cause. mqadmin group lag shows whether a queue waits for one of them."),
        (f"{BROKER} 无法投递部分消息", "主节点日志记录了消费组、消息和原因。mqadmin group lag 会显示是否有队列因此受阻。"))
    yield Alert(
        "ConsumerGone", "critical", "2m", GROUP_PAGE, state("nobody"),
        (f"{READER}: messages wait and nobody consumes them", "Start the consumers. If the group is no longer used, delete it."),
        (f"{READER} 有堆积但无人消费", "启动消费者。如果该消费组已不再使用，请删除它。"))
    yield Alert(
        "BacklogGrows", "warning", "10m", GROUP_PAGE, f"{old} and {state('tooSlow')}",
        (READER + " is too slow, and {{ $value | humanizeDuration }} behind", widen_en),
        (READER + " 消费跟不上，已落后 {{ $value | humanizeDuration }}", widen_zh))
    yield Alert(
        "BacklogOld", "warning", "10m", GROUP_PAGE, f"{old} unless {state('stuck|nobody|tooSlow')}",
        (READER + " is {{ $value | humanizeDuration }} behind", "The console says when it will be done. If that is too late: " + widen_en),
        (READER + " 已落后 {{ $value | humanizeDuration }}", "控制台会显示预计完成时间。如果太晚：" + widen_zh))
    for name, severity, limit in (("BacklogLarge", "warning", at.lag_large), ("BacklogHuge", "critical", at.lag_huge)):
        yield Alert(
            name, severity, "5m", GROUP_PAGE, f"{lag} > {limit}",
            (READER + ": {{ $value | humanize }} messages wait", widen_en), (READER + " 堆积 {{ $value | humanize }} 条消息", widen_zh))
    yield Alert(
        "DeadLetters", "warning", "0s", "/dead-letters",
        f"min by (cluster, consumer_group) (ledgermq_dead_letter_age_seconds) < {at.dead_letter_s}",
        ("{{ $labels.consumer_group }} has new dead letters", "Find out why its consumers fail on them, mend that, and resend them."),
        ("{{ $labels.consumer_group }} 产生了新的死信", "查明消费失败的原因，修复后重发这些消息。"))
    yield Alert(
        "DeadLettersWait", "warning", "1h", "/dead-letters", "sum by (cluster, consumer_group) (ledgermq_dead_letters_waiting) > 0",
        ("{{ $labels.consumer_group }} has {{ $value | humanize }} dead letters that wait",
         "mqadmin dlq list shows them. Return them with dlq resend, or give them up with dlq discard."),
        ("{{ $labels.consumer_group }} 有 {{ $value | humanize }} 条死信等待处理", "用 mqadmin dlq list 查看，再用 dlq resend 重发，或用 dlq discard 放弃。"))
    yield Alert(
        "SpoolAwaitsGroup", "critical", "2m", GROUP_PAGE,
        "max by (cluster, topic, consumer_group) (ledgermq_awaited_by_spool) > 0",
        (f"{READER}: a producer's spool holds back messages until this group has consumed the older ones",
         "The topic's queues have changed. Let the group consume. If it is gone for good, run mqadmin group delete."),
        (f"{READER}：生产者的本地缓存暂扣了消息，等待该消费组消费完更早的消息",
         "该主题的队列已变更。请让该消费组继续消费；如果它已废弃，请运行 mqadmin group delete。"))


def disk_alerts(at):
    free = "ledgermq_disk_free_bytes"
    room_en = "Enlarge the disk or shorten fileReservedTime. From 85 % on, consumed messages are deleted early. If unread ones fill it, sends to their topics are refused."
    room_zh = "扩容磁盘或缩短 fileReservedTime。使用率达到 85% 后，已消费的消息会被提前删除；如果占满磁盘的是未消费的消息，发往其主题的消息将被拒绝。"
    yield Alert(
        "DiskFullSoon", "warning", "1h", "/cluster",
        # Retention frees the disk once a day. Growth that it takes back each night is no danger.
        f"predict_linear({free}[{at.growth}], {at.full_in_s}) < 0 unless {free} > 3 * ({free} offset {at.day} - {free})",
        (f"At this growth the disk of {REPLICA} is full within days", room_en), (f"按当前增速，{REPLICA} 的磁盘将在几天内写满", room_zh))
    for name, severity, wait, limit in (("DiskHigh", "warning", "5m", at.disk_high), ("DiskCritical", "critical", "1m", at.disk_critical)):
        yield Alert(
            name, severity, wait, "/cluster", f"ledgermq_disk_used_bytes / ledgermq_disk_bytes > {limit}",
            ("The disk of " + REPLICA + " is {{ $value | humanizePercentage }} full", room_en),
            (REPLICA + " 的磁盘已使用 {{ $value | humanizePercentage }}", room_zh))
    yield Alert(
        "DiskSlow", "warning", "5m", "/cluster",
        f"histogram_quantile(0.99, rate(ledgermq_fsync_seconds_bucket[{at.lately}])) > {at.fsync_s}",
        ("The disk of " + REPLICA + " takes {{ $value | humanizeDuration }} for a sync (p99)",
         "See what else writes to it, and whether it has reached its limits. If this replica leads, hand over the leadership."),
        (REPLICA + " 刷盘耗时 {{ $value | humanizeDuration }}（p99）", "检查是否有其他程序在写该磁盘、是否达到性能上限。如果它是主节点，请切换主节点。"))


def retention_alerts(at):
    group = '{{ or $labels.group "-" }}'
    yield Alert(
        "UnreadDeleted", "critical", "0s", "/doctor",
        f"min by (cluster, broker, topic, group) (ledgermq_unread_deleted_age_seconds) < {at.deleted_s}",
        (BROKER + " has deleted unread messages of {{ $labels.topic }}, group " + group,
         "The leader's log says how many and why. Speed the group up, or remove the cause: the topic's own retention, retainUnreadMessages=false, "
         "a feature level below 21, or a full disk under a trial group or a topic without a subscriber. "
         "After releaseReader it is expected."),
        (BROKER + " 删除了 {{ $labels.topic }} 中未消费的消息，消费组 " + group,
         "主节点日志记录了数量和原因。请加快消费，或消除原因：主题自身的保留时长、retainUnreadMessages=false、特性级别低于 21，或磁盘已满时的试用消费组或没有订阅者的主题。执行 releaseReader 之后出现属于正常情况。"))
    yield Alert(
        "ForcedDeletion", "warning", "0s", "/doctor", f"sum by (cluster, broker) (increase(ledgermq_forced_deletions_total[{at.flapping}])) > 0",
        (f"{BROKER} deletes messages before their time, because its disk is full", "Enlarge the disk, remove other files, or shorten fileReservedTime."),
        (f"{BROKER} 因磁盘空间不足提前删除了消息", "请扩容磁盘、清理其他文件或缩短 fileReservedTime。"))
    held = "max by (cluster, broker, kind, group, topic) (ledgermq_holder_bytes)"
    limit, full = "ledgermq_owed_limit_bytes", "ledgermq_owed_full_timestamp_seconds"
    yield Alert(
        "OwedFillsDisk", "warning", "5m", "/doctor",
        # It names each holder with half of the largest one's bytes. The largest alone could change before the wait is over.
        f"{held} >= on (cluster, broker) group_left max by (cluster, broker) (ledgermq_holder_bytes) / 2 "
        f"and on (cluster, broker) (ledgermq_owed_bytes >= {at.owed_share} * ({limit} > 0) or ({full} > 0) - time() < {at.owed_full_in_s})",
        (f"Unread messages fill the disk of {BROKER}: {HOLDER} holds " + "{{ $value | humanize1024 }}B",
         f"Sends to their topics stop at this time, if they grow: {FULL_TIME}. Let them be consumed, enlarge the disk, or give them up: {GIVE_UP}"),
        (f"未消费的消息即将占满 {BROKER} 的磁盘：{HOLDER} 占用 " + "{{ $value | humanize1024 }}B",
         f"如果继续增长，发往其主题的消息将从此时起被拒绝：{FULL_TIME}。请消费这些消息、扩容磁盘，或放弃它们：{GIVE_UP}"))
    yield Alert(
        "UnreadHoldsLog", "critical", "30s", "/doctor", 'max by (cluster, broker) (ledgermq_retention_blocked{cause="unread"}) == 1',
        (f"{BROKER} refuses sends: its disk is full of unread messages",
         "mqadmin doctor names the holders, and the commands that give their messages up. Or let them be consumed, or enlarge the disk."),
        (f"{BROKER} 的磁盘已被未消费的消息占满，正在拒绝发送", "mqadmin doctor 会列出占用者以及放弃这些消息的命令。也可以消费这些消息，或扩容磁盘。"))
    yield Alert(
        "RetentionBlocked", "warning", "5m", "/doctor", 'max by (cluster, broker, cause) (ledgermq_retention_blocked{cause!="unread"}) == 1',
        (BROKER + " cannot delete old messages, cause {{ $labels.cause }}",
         "linked: move backups out of the store. otherFiles: remove them from the disk. replica: see why it is slow. archive: check the store."),
        (BROKER + " 无法清理旧消息，原因：{{ $labels.cause }}", "linked：把备份移出存储目录。otherFiles：清理磁盘上的其他文件。replica：检查该副本为何缓慢。archive：检查对象存储。"))
    yield Alert(
        "CatchUpBlocked", "critical", "1m", "/doctor", "ledgermq_catch_up_blocked == 1",
        (f"{REPLICA} cannot catch up: a snapshot does not fit on its disk", "Its log says how much it needs. Remove backups and other files, or enlarge the disk."),
        (f"{REPLICA} 磁盘空间不足，无法通过快照追平数据", "其日志会给出所需空间。请清理备份和其他文件，或扩容磁盘。"))


def archive_alerts(at):
    yield Alert(
        "ArchiveBehind", "critical", "1m", "/doctor", f"max by (cluster, broker) (ledgermq_archive_backup_age_seconds) > {at.backup_age_s}",
        ("The archive of " + BROKER + " lacks the last {{ $value | humanizeDuration }}",
         "mqadmin doctor names the cause. Nothing is deleted meanwhile, so sends are refused when the disk is full."),
        (BROKER + " 的归档缺少最近 {{ $value | humanizeDuration }} 的数据", "mqadmin doctor 会给出原因。期间不会删除任何数据，磁盘写满后将拒绝发送。"))
    yield Alert(
        "ArchiveFails", "warning", "5m", "/doctor", f"sum by (cluster, broker) (rate(ledgermq_archive_errors_total[{at.moment}])) > 0",
        (f"{BROKER} keeps failing to use its archive", "mqadmin doctor names the cause. Check the store, the credentials and the key file."),
        (f"{BROKER} 的归档操作持续失败", "mqadmin doctor 会给出原因。请检查对象存储、凭证和密钥文件。"))
    yield Alert(
        "ArchiveDamaged", "critical", "0s", "/doctor", f"sum by (cluster, broker) (increase(ledgermq_archive_damaged_reads_total[{at.flapping}])) > 0"
        f" or max by (cluster, broker) (max_over_time(ledgermq_archive_losses[{at.moment}])) > 0",
        (f"An archived object of {BROKER} is missing or damaged", "mqadmin doctor names the topics and times. Run mqadmin verifyBackup, and put the objects back from a version or a copy of the bucket."),
        (f"{BROKER} 的归档对象丢失或损坏", "mqadmin doctor 会给出受影响的主题和时间。运行 mqadmin verifyBackup，并从存储桶的历史版本或副本中恢复这些对象。"))
    yield Alert(
        "ArchiveSecondWriter", "critical", "0s", "/doctor", f"max by (cluster, broker) (max_over_time(ledgermq_archive_second_writer[{at.moment}])) > 0",
        (f"A copy of the store of {BROKER} has written into its archive", "A replica was cloned, or the disks were set back. mqadmin doctor names the writer. Stop the copy, then set archiveAdopt on the real group only."),
        (f"{BROKER} 的存储副本写入了它的归档", "某个副本被克隆，或磁盘被回滚。mqadmin doctor 会给出该写入者。请先停止克隆，再只在真正的组上设置 archiveAdopt。"))


def producer_alerts(at):
    def intake(when=""):
        return f"sum by (cluster, broker) (rate(ledgermq_messages_in_total[{at.lately}]{when}))"

    yield Alert(
        "SendsRefused", "critical", "2m", "/cluster", f"sum by (cluster, broker) (rate(ledgermq_sends_refused_total[{at.moment}])) > 0",
        (f"{BROKER} refuses messages", "The producers' error says why: a full disk, no permission to write, overload, or a bad message."),
        (f"{BROKER} 正在拒绝消息", "生产者收到的错误会说明原因：磁盘已满、没有写权限、过载或消息不合法。"))
    yield Alert(
        "TransactionsGivenUp", "warning", "1m", "/cluster", "max by (cluster, broker) (ledgermq_given_up_transactions) > 0",
        (f"{BROKER} has {{{{ $value }}}} given-up transactions",
         "mqadmin tx list --givenUp names them. End each with tx commit or tx rollback, or ask its producer again with tx resume."),
        (f"{BROKER} 有 {{{{ $value }}}} 个已放弃的事务", "用 mqadmin tx list --givenUp 查看，再逐个执行 tx commit 或 tx rollback，或用 tx resume 重新回查。"))
    refusals = (f"rate(ledgermq_quota_{kind}_refusals_total[{at.moment}])" for kind in ("rate", "connection"))
    yield Alert(
        "QuotaRefusals", "warning", "2m", "/cluster", f"sum by (cluster, broker) ({' + '.join(refusals)}) > 0",
        (f"{BROKER} refuses requests over a quota",
         "ledgermq_quota_refused_sends_total and the brokers' logs name the topic or user. Slow its clients down, or raise the quota."),
        (f"{BROKER} 因超出配额拒绝请求", "ledgermq_quota_refused_sends_total 和 Broker 日志会指出主题或用户。请降低其客户端的速率，或提高配额。"))
    yield Alert(
        "SendSlow", "warning", "5m", "/cluster",
        f"histogram_quantile(0.99, sum by (cluster, broker, le) (rate(ledgermq_send_seconds_bucket[{at.lately}]))) > {at.send_s}",
        ("A send to " + BROKER + " takes {{ $value | humanizeDuration }} (p99)",
         "A send waits for the disks of a majority. Compare the replicas' sync times, then look at the network between them."),
        (BROKER + " 发送耗时 {{ $value | humanizeDuration }}（p99）", "发送需要等待多数副本刷盘。先比较各副本的刷盘耗时，再检查副本之间的网络。"))
    yield Alert(
        "IntakeDropped", "warning", "10m", "/topics", f"{intake()} < {at.intake_share} * ({intake(f' offset {at.day}')} > {at.intake_least})",
        (f"{BROKER} takes in far less than yesterday at this time", "See which topics have gone quiet, and whether their producers run."),
        (f"{BROKER} 的写入量远低于昨天同一时间", "查看哪些主题没有了流量，以及它们的生产者是否在运行。"))


def certificate_alerts(at):
    own, trusted = "ledgermq_tls_certificate_expiry_timestamp_seconds", "ledgermq_tls_authority_expiry_timestamp_seconds"
    yield Alert(
        "CertificateExpires", "warning", "5m", "/cluster", f"min by (cluster, broker, instance) ({own} < {trusted} or {trusted} or {own}) - time() < {at.certificate_s}",
        ("A certificate of {{ $labels.instance }}, or its authority, has {{ $value | humanizeDuration }} left",
         "Renew it (mqtls DIR --renew) and copy it over the old file. No restart is needed. After its end no new connection succeeds."),
        ("{{ $labels.instance }} 的证书或其 CA 证书还剩 {{ $value | humanizeDuration }}", "续签证书（mqtls DIR --renew）并覆盖旧文件，无需重启。过期后新连接都会失败。"))
    yield Alert(
        "CertificateNotReloaded", "warning", "5m", "/cluster", "max by (cluster, broker, instance) (ledgermq_tls_files_refused) == 1",
        ("{{ $labels.instance }} refuses its new TLS files and keeps the old ones", "Its log names the file and the cause. Mend that before the next restart."),
        ("{{ $labels.instance }} 拒绝加载新的 TLS 文件，沿用旧文件", "其日志会给出文件和原因。请在下次重启前修复。"))


def alerts(at=Limits()):
    return [*replica_alerts(at), *consumer_alerts(at), *disk_alerts(at), *retention_alerts(at), *archive_alerts(at), *producer_alerts(at), *certificate_alerts(at),
            *cluster_alerts(at)]


def exporter_names(at=Limits()):
    """{rocketmq-exporter's name: how it follows from ours}"""

    def per_topic(expr):
        return f"sum by (cluster, broker, topic) ({expr})"

    def per_group(expr, by="cluster, broker, topic, group"):
        return f'sum by ({by}) (label_replace({expr}, "group", "$1", "consumer_group", "(.*)"))'

    def rate(name):
        return f"rate({name}[{at.moment}])"

    def lag(is_retry):
        return per_group(f'rocketmq_consumer_lag_messages{{is_retry="{is_retry}"}}', "cluster, topic, group")

    return {
        "rocketmq_broker_tps": f"sum by (cluster, broker) ({rate('ledgermq_messages_in_total')})",
        "rocketmq_broker_qps": f"sum by (cluster, broker) ({rate('ledgermq_messages_out_total')})",
        "rocketmq_producer_tps": per_topic(rate("rocketmq_messages_in_total")),
        "rocketmq_producer_message_size": per_topic(rate("rocketmq_throughput_in_total")),
        "rocketmq_producer_offset": per_topic('ledgermq_topic_end_offset{topic!~"%(RETRY|DLQ)%.*"}'),
        "rocketmq_topic_retry_offset": per_topic('ledgermq_topic_end_offset{topic=~"%RETRY%.*"}'),
        "rocketmq_topic_dlq_offset": per_group("rocketmq_send_to_dlq_messages_total"),
        "rocketmq_consumer_tps": per_group(rate("rocketmq_messages_out_total")),
        "rocketmq_consumer_message_size": per_group(rate("rocketmq_throughput_out_total")),
        "rocketmq_consumer_offset": per_group("ledgermq_group_offset"),
        "rocketmq_group_diff": lag("false"),
        "rocketmq_group_retrydiff": lag("true"),
        "rocketmq_message_accumulation": lag("false"),
        "rocketmq_group_get_latency_by_storetime": per_group("rocketmq_consumer_lag_latency_milliseconds"),
        "rocketmq_brokeruntime_commitlog_disk_ratio": "ledgermq_disk_used_bytes / ledgermq_disk_bytes",
        "rocketmq_brokeruntime_commitlogdir_capacity_free": "ledgermq_disk_free_bytes",
        "rocketmq_brokeruntime_commitlogdir_capacity_total": "ledgermq_disk_bytes",
    }


def quoted(text):
    return "'" + text.replace("'", "''") + "'"


def alerts_file(rules):
    return HEAD + "groups:\n  - name: ledgermq\n    rules:" + "".join(f"""
      - alert: {a.name}
        expr: {quoted(a.expr)}
        for: {a.wait}
        labels: {{severity: {a.severity}}}
        annotations:
          summary: {quoted(a.en[0])}
          description: {quoted(a.en[1])}
          summary_zh: {quoted(a.zh[0])}
          description_zh: {quoted(a.zh[1])}
          console: {quoted(CONSOLE + a.page)}
""" for a in rules)


def exporter_file(names):
    """The exporter's own board selects by the labels Env and Cluster."""
    return HEAD + "groups:\n  - name: rocketmq-exporter\n    rules:" + "".join(f"""
      - record: {name}
        expr: 'label_replace({expr}, "Cluster", "$1", "cluster", "(.*)")'
        labels: {{Env: ledgermq}}
""" for name, expr in names.items())


def files():
    return {"ledgermq.rules.yml": alerts_file(alerts()), "exporter.rules.yml": exporter_file(exporter_names())}


if __name__ == "__main__":
    for file_name, content in files().items():
        with open(os.path.join(os.path.dirname(os.path.abspath(__file__)), file_name), "w", encoding="utf-8") as f:
            f.write(content)
