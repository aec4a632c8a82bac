# Made by deploy/prometheus/make_rules.py; docs/operate/monitoring.md explains it.
groups:
  - name: ledgermq
    rules:
      - alert: GroupWithoutLeader
        expr: 'max by (cluster, broker) (max_over_time(ledgermq_serving[1h])) unless on (cluster, broker) ledgermq_serving == 1'
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.broker }} has no leader and takes no messages'
          description: 'Start its replicas until a majority runs, and check the network between them. /readyz of each says what it waits for.'
          summary_zh: '{{ $labels.broker }} 没有主节点，无法接收消息'
          description_zh: '启动该组的副本直到多数派在线，并检查副本之间的网络。各副本的 /readyz 会说明它在等待什么。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: NoMajorityToSpare
        expr: 'max by (cluster, broker) (ledgermq_replicas - ledgermq_replicas_answering) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} lacks a replica: another failure may stop it'
          description: 'mqadmin raftStatus names the replica. Start or replace it, and restart no other until it has joined.'
          summary_zh: '{{ $labels.broker }} 缺少副本，再有故障可能停止服务'
          description_zh: '用 mqadmin raftStatus 找出该副本，启动或替换它。在它加入之前不要重启其他副本。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: ReplicaBehind
        expr: 'max by (cluster, broker, peer) (ledgermq_replica_behind_entries > 100000 and delta(ledgermq_replica_behind_entries[1m]) >= 0)'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} {{ $labels.peer }} is {{ $value | humanize }} entries behind and does not catch up'
          description: 'See whether it runs, whether its disk is full or slow, and whether its network carries what the leader takes in.'
          summary_zh: '{{ $labels.broker }} {{ $labels.peer }} 落后 {{ $value | humanize }} 条日志且未在追赶'
          description_zh: '检查它是否在运行、磁盘是否已满或过慢，以及网络带宽是否足够。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: StandbyBehind
        expr: 'max by (cluster, broker, peer) (ledgermq_standby_lag_seconds) > 30'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} {{ $labels.peer }}, a standby, lacks the last {{ $value | humanizeDuration }}'
          description: 'mqadmin doctor says whether it answers. Check the link between the sites, its disk and its standbyBytesPerSecond.'
          summary_zh: '{{ $labels.broker }} 的备用副本 {{ $labels.peer }} 缺少最近 {{ $value | humanizeDuration }} 的数据'
          description_zh: 'mqadmin doctor 会说明它是否应答。请检查站点之间的链路、它的磁盘和 standbyBytesPerSecond。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: LeaderFlaps
        expr: 'max by (cluster, broker) (round(increase(ledgermq_leader_changes_total[15m]))) > 3'
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} changes its leader again and again'
          description: 'The failover history says why each leader went. Look for lost packets, a disk that stalls, and a lack of CPU.'
          summary_zh: '{{ $labels.broker }} 频繁切换主节点'
          description_zh: '切换历史记录了每次的原因。请排查丢包、磁盘卡顿和 CPU 不足。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: NotRegistered
        expr: 'ledgermq_nameservers_registered == 0 and ledgermq_nameservers_answering > 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.broker }} {{ $labels.replica }} is refused by the nameservers: new clients cannot find it'
          description: 'Its log says why. Usually another group has its brokerName, or promoteSite has fenced it.'
          summary_zh: '{{ $labels.broker }} {{ $labels.replica }} 被 NameServer 拒绝注册，新客户端找不到它'
          description_zh: '原因见其日志，通常是另一个组使用了相同的 brokerName，或 promoteSite 已将其隔离。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: NameserverListStale
        expr: 'ledgermq_nameservers_list_stale == 1'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} {{ $labels.replica }} cannot read its list of nameservers, and keeps the last one'
          description: 'Its log names the file, name or URL, and the cause.'
          summary_zh: '{{ $labels.broker }} {{ $labels.replica }} 无法读取 NameServer 列表，沿用上一份'
          description_zh: '其日志会给出对应的文件、域名或 URL 及原因。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: NoNameserver
        expr: 'ledgermq_nameservers_lost == 1'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.broker }} {{ $labels.replica }} reaches no nameserver: clients that know only nameservers cannot start'
          description: 'Start the nameservers; check namesrvAddr and the network.'
          summary_zh: '{{ $labels.broker }} {{ $labels.replica }} 连不上任何 NameServer，只配置了 NameServer 的客户端无法启动'
          description_zh: '启动 NameServer，并检查 namesrvAddr 和网络。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: OpenAccess
        expr: 'max by (cluster, broker) (ledgermq_open_access) == 1'
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.broker }} has no access control: anybody who reaches it can read and delete everything'
          description: 'Give the applications keys, then set authorizationEnabled=true without aclPermissive on each replica.'
          summary_zh: '{{ $labels.broker }} 未启用访问控制，任何能连上它的人都可以读取和删除全部数据'
          description_zh: '先为应用分配密钥，再在每个副本上设置 authorizationEnabled=true 并去掉 aclPermissive。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: OpenReplicaPort
        expr: 'max by (cluster, broker) (ledgermq_open_replica_port) == 1'
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.broker }} takes anybody for a replica'
          description: 'Use access control with a cluster key at feature level 21, or set dLegerTls=enforcing on each replica.'
          summary_zh: '{{ $labels.broker }} 的副本端口未设防，任何人都可以冒充副本'
          description_zh: '启用访问控制并配置集群密钥（需要特性级别 21），或在每个副本上设置 dLegerTls=enforcing。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: ClearText
        expr: 'max by (cluster, broker) (ledgermq_clear_text) == 1'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} serves clients without TLS'
          description: 'Switch the clients to TLS, then set tls.server.mode=enforcing on each replica.'
          summary_zh: '{{ $labels.broker }} 允许客户端不使用 TLS 连接'
          description_zh: '先让客户端改用 TLS，再在每个副本上设置 tls.server.mode=enforcing。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: AuditFailing
        expr: 'ledgermq_audit_failing == 1'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.broker }} {{ $labels.replica }} cannot write its audit trail: requests go on, and their lines will be lost'
          description: 'Its log names the file and the cause. Make room in auditDir, or mend its permissions.'
          summary_zh: '{{ $labels.broker }} {{ $labels.replica }} 无法写入审计日志：请求照常处理，但其记录将会丢失'
          description_zh: '其日志会给出文件和原因。请为 auditDir 腾出空间或修复权限。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: ReplicaDown
        expr: 'up{job="ledgermq"} == 0'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} does not answer'
          description: 'Read the end of its log and start it again. It catches up by itself.'
          summary_zh: '{{ $labels.instance }} 无响应'
          description_zh: '查看日志末尾并重新启动，它会自动追平数据。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: ConsumerStuck
        expr: 'max by (cluster, topic, consumer_group) (ledgermq_group_state{state=~"stuck"})'
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.consumer_group }} / {{ $labels.topic }} is stuck'
          description: 'The console names client, message and thread. Mend or restart that client, or skip the one message.'
          summary_zh: '{{ $labels.consumer_group }} / {{ $labels.topic }} 消费卡住'
          description_zh: '控制台会指出终端、消息和线程。修复或重启该终端，或跳过这一条消息。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/groups/{{ $labels.consumer_group | urlquery }}'

      - alert: SubscriptionsDiffer
        expr: 'max by (cluster, topic, consumer_group) (ledgermq_group_state{state=~"differing"})'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.consumer_group }} / {{ $labels.topic }}: the members subscribe differently, so messages may wait'
          description: 'Finish the deployment, or give each kind of client a group of its own. mqadmin group lag names the members.'
          summary_zh: '{{ $labels.consumer_group }} / {{ $labels.topic }}：组内终端的订阅不一致，消息可能一直等待'
          description_zh: '完成发布，或让每类终端使用各自的消费组。mqadmin group lag 会列出各终端。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/groups/{{ $labels.consumer_group | urlquery }}'

      - alert: DeliveriesFail
        expr: 'sum by (cluster, broker) (round(increase(ledgermq_delivery_failures_total[15m]))) > 2'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.broker }} cannot deliver some messages'
          description: 'The leader''s log names group, message and cause. mqadmin group lag shows whether a queue waits for one of them.'
          summary_zh: '{{ $labels.broker }} 无法投递部分消息'
          description_zh: '主节点日志记录了消费组、消息和原因。mqadmin group lag 会显示是否有队列因此受阻。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: ConsumerGone
        expr: 'max by (cluster, topic, consumer_group) (ledgermq_group_state{state=~"nobody"})'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.consumer_group }} / {{ $labels.topic }}: messages wait and nobody consumes them'
          description: 'Start the consumers. If the group is no longer used, delete it.'
          summary_zh: '{{ $labels.consumer_group }} / {{ $labels.topic }} 有堆积但无人消费'
          description_zh: '启动消费者。如果该消费组已不再使用，请删除它。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/groups/{{ $labels.consumer_group | urlquery }}'

      - alert: BacklogGrows
        expr: 'max by (cluster, topic, consumer_group) (rocketmq_consumer_lag_latency_milliseconds) / 1000 > 300 and max by (cluster, topic, consumer_group) (ledgermq_group_state{state=~"tooSlow"})'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.consumer_group }} / {{ $labels.topic }} is too slow, and {{ $value | humanizeDuration }} behind'
          description: 'Add clients, up to the number of queues. Beyond that, relay the backlog into a wider topic, or skip it if it has no value.'
          summary_zh: '{{ $labels.consumer_group }} / {{ $labels.topic }} 消费跟不上，已落后 {{ $value | humanizeDuration }}'
          description_zh: '增加消费者（最多到队列数）。仍不够时，把堆积转发到队列更多的主题；消息已无价值时可跳过堆积。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/groups/{{ $labels.consumer_group | urlquery }}'

      - alert: BacklogOld
        expr: 'max by (cluster, topic, consumer_group) (rocketmq_consumer_lag_latency_milliseconds) / 1000 > 300 unless max by (cluster, topic, consumer_group) (ledgermq_group_state{state=~"stuck|nobody|tooSlow"})'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.consumer_group }} / {{ $labels.topic }} is {{ $value | humanizeDuration }} behind'
          description: 'The console says when it will be done. If that is too late: Add clients, up to the number of queues. Beyond that, relay the backlog into a wider topic, or skip it if it has no value.'
          summary_zh: '{{ $labels.consumer_group }} / {{ $labels.topic }} 已落后 {{ $value | humanizeDuration }}'
          description_zh: '控制台会显示预计完成时间。如果太晚：增加消费者（最多到队列数）。仍不够时，把堆积转发到队列更多的主题；消息已无价值时可跳过堆积。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/groups/{{ $labels.consumer_group | urlquery }}'

      - alert: BacklogLarge
        expr: 'sum by (cluster, topic, consumer_group) (max without (instance, job) (rocketmq_consumer_lag_messages)) > 100000'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.consumer_group }} / {{ $labels.topic }}: {{ $value | humanize }} messages wait'
          description: 'Add clients, up to the number of queues. Beyond that, relay the backlog into a wider topic, or skip it if it has no value.'
          summary_zh: '{{ $labels.consumer_group }} / {{ $labels.topic }} 堆积 {{ $value | humanize }} 条消息'
          description_zh: '增加消费者（最多到队列数）。仍不够时，把堆积转发到队列更多的主题；消息已无价值时可跳过堆积。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/groups/{{ $labels.consumer_group | urlquery }}'

      - alert: BacklogHuge
        expr: 'sum by (cluster, topic, consumer_group) (max without (instance, job) (rocketmq_consumer_lag_messages)) > 1000000'
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.consumer_group }} / {{ $labels.topic }}: {{ $value | humanize }} messages wait'
          description: 'Add clients, up to the number of queues. Beyond that, relay the backlog into a wider topic, or skip it if it has no value.'
          summary_zh: '{{ $labels.consumer_group }} / {{ $labels.topic }} 堆积 {{ $value | humanize }} 条消息'
          description_zh: '增加消费者（最多到队列数）。仍不够时，把堆积转发到队列更多的主题；消息已无价值时可跳过堆积。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/groups/{{ $labels.consumer_group | urlquery }}'

      - alert: DeadLetters
        expr: 'min by (cluster, consumer_group) (ledgermq_dead_letter_age_seconds) < 600'
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.consumer_group }} has new dead letters'
          description: 'Find out why its consumers fail on them, mend that, and resend them.'
          summary_zh: '{{ $labels.consumer_group }} 产生了新的死信'
          description_zh: '查明消费失败的原因，修复后重发这些消息。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/dead-letters'

      - alert: DeadLettersWait
        expr: 'sum by (cluster, consumer_group) (ledgermq_dead_letters_waiting) > 0'
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.consumer_group }} has {{ $value | humanize }} dead letters that wait'
          description: 'mqadmin dlq list shows them. Return them with dlq resend, or give them up with dlq discard.'
          summary_zh: '{{ $labels.consumer_group }} 有 {{ $value | humanize }} 条死信等待处理'
          description_zh: '用 mqadmin dlq list 查看，再用 dlq resend 重发，或用 dlq discard 放弃。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/dead-letters'

      - alert: SpoolAwaitsGroup
        expr: 'max by (cluster, topic, consumer_group) (ledgermq_awaited_by_spool) > 0'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.consumer_group }} / {{ $labels.topic }}: a producer''s spool holds back messages until this group has consumed the older ones'
          description: 'The topic''s queues have changed. Let the group consume. If it is gone for good, run mqadmin group delete.'
          summary_zh: '{{ $labels.consumer_group }} / {{ $labels.topic }}：生产者的本地缓存暂扣了消息，等待该消费组消费完更早的消息'
          description_zh: '该主题的队列已变更。请让该消费组继续消费；如果它已废弃，请运行 mqadmin group delete。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/groups/{{ $labels.consumer_group | urlquery }}'

      - alert: DiskFullSoon
        expr: 'predict_linear(ledgermq_disk_free_bytes[6h], 259200) < 0 unless ledgermq_disk_free_bytes > 3 * (ledgermq_disk_free_bytes offset 1d - ledgermq_disk_free_bytes)'
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'At this growth the disk of {{ $labels.broker }} {{ $labels.replica }} is full within days'
          description: 'Enlarge the disk or shorten fileReservedTime. From 85 % on, consumed messages are deleted early. If unread ones fill it, sends to their topics are refused.'
          summary_zh: '按当前增速，{{ $labels.broker }} {{ $labels.replica }} 的磁盘将在几天内写满'
          description_zh: '扩容磁盘或缩短 fileReservedTime。使用率达到 85% 后，已消费的消息会被提前删除；如果占满磁盘的是未消费的消息，发往其主题的消息将被拒绝。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: DiskHigh
        expr: 'ledgermq_disk_used_bytes / ledgermq_disk_bytes > 0.75'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The disk of {{ $labels.broker }} {{ $labels.replica }} is {{ $value | humanizePercentage }} full'
          description: 'Enlarge the disk or shorten fileReservedTime. From 85 % on, consumed messages are deleted early. If unread ones fill it, sends to their topics are refused.'
          summary_zh: '{{ $labels.broker }} {{ $labels.replica }} 的磁盘已使用 {{ $value | humanizePercentage }}'
          description_zh: '扩容磁盘或缩短 fileReservedTime。使用率达到 85% 后，已消费的消息会被提前删除；如果占满磁盘的是未消费的消息，发往其主题的消息将被拒绝。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: DiskCritical
        expr: 'ledgermq_disk_used_bytes / ledgermq_disk_bytes > 0.85'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The disk of {{ $labels.broker }} {{ $labels.replica }} is {{ $value | humanizePercentage }} full'
          description: 'Enlarge the disk or shorten fileReservedTime. From 85 % on, consumed messages are deleted early. If unread ones fill it, sends to their topics are refused.'
          summary_zh: '{{ $labels.broker }} {{ $labels.replica }} 的磁盘已使用 {{ $value | humanizePercentage }}'
          description_zh: '扩容磁盘或缩短 fileReservedTime。使用率达到 85% 后，已消费的消息会被提前删除；如果占满磁盘的是未消费的消息，发往其主题的消息将被拒绝。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: DiskSlow
        expr: 'histogram_quantile(0.99, rate(ledgermq_fsync_seconds_bucket[5m])) > 0.1'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The disk of {{ $labels.broker }} {{ $labels.replica }} takes {{ $value | humanizeDuration }} for a sync (p99)'
          description: 'See what else writes to it, and whether it has reached its limits. If this replica leads, hand over the leadership.'
          summary_zh: '{{ $labels.broker }} {{ $labels.replica }} 刷盘耗时 {{ $value | humanizeDuration }}（p99）'
          description_zh: '检查是否有其他程序在写该磁盘、是否达到性能上限。如果它是主节点，请切换主节点。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: UnreadDeleted
        expr: 'min by (cluster, broker, topic, group) (ledgermq_unread_deleted_age_seconds) < 3600'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.broker }} has deleted unread messages of {{ $labels.topic }}, group {{ or $labels.group "-" }}'
          description: 'The leader''s log says how many and why. Speed the group up, or remove the cause: the topic''s own retention, retainUnreadMessages=false, a feature level below 21, or a full disk under a trial group or a topic without a subscriber. After releaseReader it is expected.'
          summary_zh: '{{ $labels.broker }} 删除了 {{ $labels.topic }} 中未消费的消息，消费组 {{ or $labels.group "-" }}'
          description_zh: '主节点日志记录了数量和原因。请加快消费，或消除原因：主题自身的保留时长、retainUnreadMessages=false、特性级别低于 21，或磁盘已满时的试用消费组或没有订阅者的主题。执行 releaseReader 之后出现属于正常情况。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: ForcedDeletion
        expr: 'sum by (cluster, broker) (increase(ledgermq_forced_deletions_total[15m])) > 0'
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} deletes messages before their time, because its disk is full'
          description: 'Enlarge the disk, remove other files, or shorten fileReservedTime.'
          summary_zh: '{{ $labels.broker }} 因磁盘空间不足提前删除了消息'
          description_zh: '请扩容磁盘、清理其他文件或缩短 fileReservedTime。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: OwedFillsDisk
        expr: 'max by (cluster, broker, kind, group, topic) (ledgermq_holder_bytes) >= on (cluster, broker) group_left max by (cluster, broker) (ledgermq_holder_bytes) / 2 and on (cluster, broker) (ledgermq_owed_bytes >= 0.5 * (ledgermq_owed_limit_bytes > 0) or (ledgermq_owed_full_timestamp_seconds > 0) - time() < 604800)'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Unread messages fill the disk of {{ $labels.broker }}: {{ if $labels.group }}{{ $labels.group }} / {{ end }}{{ $labels.topic }} holds {{ $value | humanize1024 }}B'
          description: 'Sends to their topics stop at this time, if they grow: {{ with printf "max(ledgermq_owed_full_timestamp_seconds{cluster=%q,broker=%q}) > 0" $labels.cluster $labels.broker | query }}{{ . | first | value | humanizeTimestamp }}{{ else }}-{{ end }}. Let them be consumed, enlarge the disk, or give them up: {{ if eq $labels.kind "policy" }}mqadmin topic alter ''{{ $labels.topic }}'' --retention TIME --discard{{ else if eq $labels.kind "operator" }}mqadmin releaseReader -t ''{{ $labels.topic }}''{{ else if ne $labels.kind "group" }}mqadmin releaseReader -g ''{{ $labels.group }}'' -t ''{{ $labels.topic }}''{{ else }}mqadmin group reset ''{{ $labels.group }}'' --topic ''{{ $labels.topic }}'' --to end --broker ''{{ $labels.broker }}''{{ end }}'
          summary_zh: '未消费的消息即将占满 {{ $labels.broker }} 的磁盘：{{ if $labels.group }}{{ $labels.group }} / {{ end }}{{ $labels.topic }} 占用 {{ $value | humanize1024 }}B'
          description_zh: '如果继续增长，发往其主题的消息将从此时起被拒绝：{{ with printf "max(ledgermq_owed_full_timestamp_seconds{cluster=%q,broker=%q}) > 0" $labels.cluster $labels.broker | query }}{{ . | first | value | humanizeTimestamp }}{{ else }}-{{ end }}。请消费这些消息、扩容磁盘，或放弃它们：{{ if eq $labels.kind "policy" }}mqadmin topic alter ''{{ $labels.topic }}'' --retention TIME --discard{{ else if eq $labels.kind "operator" }}mqadmin releaseReader -t ''{{ $labels.topic }}''{{ else if ne $labels.kind "group" }}mqadmin releaseReader -g ''{{ $labels.group }}'' -t ''{{ $labels.topic }}''{{ else }}mqadmin group reset ''{{ $labels.group }}'' --topic ''{{ $labels.topic }}'' --to end --broker ''{{ $labels.broker }}''{{ end }}'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: UnreadHoldsLog
        expr: 'max by (cluster, broker) (ledgermq_retention_blocked{cause="unread"}) == 1'
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.broker }} refuses sends: its disk is full of unread messages'
          description: 'mqadmin doctor names the holders, and the commands that give their messages up. Or let them be consumed, or enlarge the disk.'
          summary_zh: '{{ $labels.broker }} 的磁盘已被未消费的消息占满，正在拒绝发送'
          description_zh: 'mqadmin doctor 会列出占用者以及放弃这些消息的命令。也可以消费这些消息，或扩容磁盘。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: RetentionBlocked
        expr: 'max by (cluster, broker, cause) (ledgermq_retention_blocked{cause!="unread"}) == 1'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} cannot delete old messages, cause {{ $labels.cause }}'
          description: 'linked: move backups out of the store. otherFiles: remove them from the disk. replica: see why it is slow. archive: check the store.'
          summary_zh: '{{ $labels.broker }} 无法清理旧消息，原因：{{ $labels.cause }}'
          description_zh: 'linked：把备份移出存储目录。otherFiles：清理磁盘上的其他文件。replica：检查该副本为何缓慢。archive：检查对象存储。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: CatchUpBlocked
        expr: 'ledgermq_catch_up_blocked == 1'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.broker }} {{ $labels.replica }} cannot catch up: a snapshot does not fit on its disk'
          description: 'Its log says how much it needs. Remove backups and other files, or enlarge the disk.'
          summary_zh: '{{ $labels.broker }} {{ $labels.replica }} 磁盘空间不足，无法通过快照追平数据'
          description_zh: '其日志会给出所需空间。请清理备份和其他文件，或扩容磁盘。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: ArchiveBehind
        expr: 'max by (cluster, broker) (ledgermq_archive_backup_age_seconds) > 60'
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The archive of {{ $labels.broker }} lacks the last {{ $value | humanizeDuration }}'
          description: 'mqadmin doctor names the cause. Nothing is deleted meanwhile, so sends are refused when the disk is full.'
          summary_zh: '{{ $labels.broker }} 的归档缺少最近 {{ $value | humanizeDuration }} 的数据'
          description_zh: 'mqadmin doctor 会给出原因。期间不会删除任何数据，磁盘写满后将拒绝发送。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: ArchiveFails
        expr: 'sum by (cluster, broker) (rate(ledgermq_archive_errors_total[1m])) > 0'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} keeps failing to use its archive'
          description: 'mqadmin doctor names the cause. Check the store, the credentials and the key file.'
          summary_zh: '{{ $labels.broker }} 的归档操作持续失败'
          description_zh: 'mqadmin doctor 会给出原因。请检查对象存储、凭证和密钥文件。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: ArchiveDamaged
        expr: 'sum by (cluster, broker) (increase(ledgermq_archive_damaged_reads_total[15m])) > 0 or max by (cluster, broker) (max_over_time(ledgermq_archive_losses[1m])) > 0'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: 'An archived object of {{ $labels.broker }} is missing or damaged'
          description: 'mqadmin doctor names the topics and times. Run mqadmin verifyBackup, and put the objects back from a version or a copy of the bucket.'
          summary_zh: '{{ $labels.broker }} 的归档对象丢失或损坏'
          description_zh: 'mqadmin doctor 会给出受影响的主题和时间。运行 mqadmin verifyBackup，并从存储桶的历史版本或副本中恢复这些对象。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: ArchiveSecondWriter
        expr: 'max by (cluster, broker) (max_over_time(ledgermq_archive_second_writer[1m])) > 0'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: 'A copy of the store of {{ $labels.broker }} has written into its archive'
          description: 'A replica was cloned, or the disks were set back. mqadmin doctor names the writer. Stop the copy, then set archiveAdopt on the real group only.'
          summary_zh: '{{ $labels.broker }} 的存储副本写入了它的归档'
          description_zh: '某个副本被克隆，或磁盘被回滚。mqadmin doctor 会给出该写入者。请先停止克隆，再只在真正的组上设置 archiveAdopt。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: SendsRefused
        expr: 'sum by (cluster, broker) (rate(ledgermq_sends_refused_total[1m])) > 0'
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.broker }} refuses messages'
          description: 'The producers'' error says why: a full disk, no permission to write, overload, or a bad message.'
          summary_zh: '{{ $labels.broker }} 正在拒绝消息'
          description_zh: '生产者收到的错误会说明原因：磁盘已满、没有写权限、过载或消息不合法。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: TransactionsGivenUp
        expr: 'max by (cluster, broker) (ledgermq_given_up_transactions) > 0'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} has {{ $value }} given-up transactions'
          description: 'mqadmin tx list --givenUp names them. End each with tx commit or tx rollback, or ask its producer again with tx resume.'
          summary_zh: '{{ $labels.broker }} 有 {{ $value }} 个已放弃的事务'
          description_zh: '用 mqadmin tx list --givenUp 查看，再逐个执行 tx commit 或 tx rollback，或用 tx resume 重新回查。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: QuotaRefusals
        expr: 'sum by (cluster, broker) (rate(ledgermq_quota_rate_refusals_total[1m]) + rate(ledgermq_quota_connection_refusals_total[1m])) > 0'
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} refuses requests over a quota'
          description: 'ledgermq_quota_refused_sends_total and the brokers'' logs name the topic or user. Slow its clients down, or raise the quota.'
          summary_zh: '{{ $labels.broker }} 因超出配额拒绝请求'
          description_zh: 'ledgermq_quota_refused_sends_total 和 Broker 日志会指出主题或用户。请降低其客户端的速率，或提高配额。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: SendSlow
        expr: 'histogram_quantile(0.99, sum by (cluster, broker, le) (rate(ledgermq_send_seconds_bucket[5m]))) > 0.5'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A send to {{ $labels.broker }} takes {{ $value | humanizeDuration }} (p99)'
          description: 'A send waits for the disks of a majority. Compare the replicas'' sync times, then look at the network between them.'
          summary_zh: '{{ $labels.broker }} 发送耗时 {{ $value | humanizeDuration }}（p99）'
          description_zh: '发送需要等待多数副本刷盘。先比较各副本的刷盘耗时，再检查副本之间的网络。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: IntakeDropped
        expr: 'sum by (cluster, broker) (rate(ledgermq_messages_in_total[5m])) < 0.1 * (sum by (cluster, broker) (rate(ledgermq_messages_in_total[5m] offset 1d)) > 10)'
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.broker }} takes in far less than yesterday at this time'
          description: 'See which topics have gone quiet, and whether their producers run.'
          summary_zh: '{{ $labels.broker }} 的写入量远低于昨天同一时间'
          description_zh: '查看哪些主题没有了流量，以及它们的生产者是否在运行。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/topics'

      - alert: CertificateExpires
        expr: 'min by (cluster, broker, instance) (ledgermq_tls_certificate_expiry_timestamp_seconds < ledgermq_tls_authority_expiry_timestamp_seconds or ledgermq_tls_authority_expiry_timestamp_seconds or ledgermq_tls_certificate_expiry_timestamp_seconds) - time() < 1814400'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A certificate of {{ $labels.instance }}, or its authority, has {{ $value | humanizeDuration }} left'
          description: 'Renew it (mqtls DIR --renew) and copy it over the old file. No restart is needed. After its end no new connection succeeds.'
          summary_zh: '{{ $labels.instance }} 的证书或其 CA 证书还剩 {{ $value | humanizeDuration }}'
          description_zh: '续签证书（mqtls DIR --renew）并覆盖旧文件，无需重启。过期后新连接都会失败。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: CertificateNotReloaded
        expr: 'max by (cluster, broker, instance) (ledgermq_tls_files_refused) == 1'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} refuses its new TLS files and keeps the old ones'
          description: 'Its log names the file and the cause. Mend that before the next restart.'
          summary_zh: '{{ $labels.instance }} 拒绝加载新的 TLS 文件，沿用旧文件'
          description_zh: '其日志会给出文件和原因。请在下次重启前修复。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/cluster'

      - alert: MemberNotCurrent
        expr: 'max by (cluster, member) (ledgermq_catalogue_member_lag_seconds{state=~"absent|behind|refusing"})'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.member }} does not get the changes of its cluster'
          description: 'mqadmin doctor says whether it is absent, behind or refusing, and why.'
          summary_zh: '{{ $labels.member }} 收不到所在集群的变更'
          description_zh: 'mqadmin doctor 会说明它是缺席、落后还是拒绝同步，以及原因。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: Stranger
        expr: 'max by (cluster, member, address) (ledgermq_catalogue_strangers)'
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.member }} at {{ $labels.address }} is in the routes, and is a stranger to another group there'
          description: 'mqadmin doctor says which is the stranger. Join it, or close it and let consumers finish before you stop it.'
          summary_zh: '位于 {{ $labels.address }} 的 {{ $labels.member }} 在路由中，但与其中另一个组不属于同一集群'
          description_zh: 'mqadmin doctor 会指出哪个是外来组。请让它加入集群，或先禁止写入、等消费者消费完毕再停止它。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: StrangerRefused
        expr: 'max by (member, address, kind) (ledgermq_nameserver_strangers)'
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.member }} at {{ $labels.address }} is kept out of the routes'
          description: 'It is of another cluster, a drill or a clone. Stop it, or correct its namesrvAddr.'
          summary_zh: '位于 {{ $labels.address }} 的 {{ $labels.member }} 被拒绝加入路由'
          description_zh: '它属于另一个集群，或是演练或克隆。请停止它，或更正它的 namesrvAddr。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: GroupsDiffer
        expr: 'max by (cluster, object, setting) (ledgermq_catalogue_differences) > 0'
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The broker groups differ in {{ $labels.object }}, setting {{ $labels.setting }}'
          description: 'mqadmin doctor shows the values. mqadmin equalizeGroups gives all groups those of one.'
          summary_zh: '各 Broker 组的 {{ $labels.object }} 在配置项 {{ $labels.setting }} 上不一致'
          description_zh: 'mqadmin doctor 会显示各组的值。mqadmin equalizeGroups 可以把某个组的值应用到所有组。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: NameserverSilent
        expr: 'max by (cluster, nameserver) (ledgermq_nameservers_silent)'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Nameserver {{ $labels.nameserver }} does not answer the brokers'
          description: 'Start it, or remove it from namesrvAddr.'
          summary_zh: 'NameServer {{ $labels.nameserver }} 不响应 Broker'
          description_zh: '启动它，或把它从 namesrvAddr 中移除。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'

      - alert: RoutesMissing
        expr: 'label_replace(ledgermq_nameserver_topics, "helm_release", "$1", "instance", "(.+)-namesrv-[0-9]+") < on (job, namespace, cluster, helm_release) group_left max by (job, namespace, cluster, helm_release) (label_replace(min_over_time(ledgermq_nameserver_topics[5m]), "helm_release", "$1", "instance", "(.+)-namesrv-[0-9]+"))'
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Nameserver {{ $labels.instance }} has fewer routes than another'
          description: 'mqadmin doctor names the groups. Name all nameservers in namesrvAddr of each replica.'
          summary_zh: 'NameServer {{ $labels.instance }} 的路由少于其他 NameServer'
          description_zh: 'mqadmin doctor 会列出相关的组。请在每个副本的 namesrvAddr 中列出所有 NameServer。'
          console: '{{ or $externalLabels.console "http://127.0.0.1:8082" }}/doctor'
