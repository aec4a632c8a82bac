#!/usr/bin/env python3
"""Writes the four Grafana boards beside itself. A board is a list of rows; the panels of a row share its width.

tests/console/prometheus.py puts each query to a Prometheus that scrapes real brokers, so no name can drift from the code."""

import json
import os

SOURCE = {"type": "prometheus", "uid": "${source}"}
WIDTH = 24
HEIGHTS = {"stat": 4, "timeseries": 8, "table": 8}

# Selectors, and legends.
BROKER = 'cluster="$cluster",broker=~"$broker"'
TOPIC = BROKER + ',topic=~"$topic"'
GROUP = BROKER + ',consumer_group=~"$group"'
READER = TOPIC + ',consumer_group=~"$group"'
PER_BROKER, PER_REPLICA = "{{broker}}", "{{broker}} {{replica}}"
PER_GROUP, PER_READER = "{{consumer_group}}", "{{consumer_group}} / {{topic}}"
LAG = f"rocketmq_consumer_lag_messages{{{READER}}}"
LAG_TIME = f"rocketmq_consumer_lag_latency_milliseconds{{{READER}}}"


def of(name, selector=BROKER):
    return f"{name}{{{selector}}}"


def rate(name, by, selector=BROKER):
    return f"sum by ({by}) (rate({of(name, selector)}[$__rate_interval]))"


def quantile(share, name, by, selector=BROKER):
    return f"histogram_quantile({share}, {rate(name + '_bucket', by + ', le', selector)})"


def panel(kind, title, defaults, targets, **more):
    targets = [{"refId": chr(ord("A") + i), "datasource": SOURCE, **target} for i, target in enumerate(targets)]
    return {"type": kind, "title": title, "datasource": SOURCE, "targets": targets,
            "fieldConfig": {"defaults": defaults, "overrides": []}, **more}


def number(title, unit, expr, red_from=None):
    steps = [{"color": "green", "value": None}, {"color": "red", "value": red_from}] if red_from else [{"color": "text", "value": None}]
    return panel("stat", title, {"unit": unit, "thresholds": {"mode": "absolute", "steps": steps}}, [{"expr": expr, "instant": True}],
                 options={"graphMode": "none", "colorMode": "value", "reduceOptions": {"calcs": ["lastNotNull"]}})


def curves(title, unit, lines):
    """lines: {legend: query}"""
    return panel("timeseries", title, {"unit": unit, "min": 0, "custom": {"fillOpacity": 8, "showPoints": "never"}},
                 [{"expr": expr, "legendFormat": legend} for legend, expr in lines.items()],
                 options={"legend": {"showLegend": True, "displayMode": "list", "placement": "bottom"},
                          "tooltip": {"mode": "multi", "sort": "desc"}})


def lag_table(title, expr):
    names = {"consumer_group": "消费组 Group", "topic": "主题 Topic", "state": "状态 State", "Value": "堆积 Lag"}
    return panel("table", title, {"unit": "short"}, [{"expr": f"sort_desc({expr})", "instant": True, "format": "table"}],
                 transformations=[{"id": "organize", "options": {"excludeByName": {"Time": True}, "renameByName": names}}])


def overview():
    yield [number("无主节点 Without leader", "none", f"sum(1 - max by (broker) ({of('ledgermq_serving')}))", red_from=1),
           number("缺少副本 Replicas missing", "none", f"sum({of('ledgermq_replicas')} - ledgermq_replicas_answering)", red_from=1),
           number("堆积 Lag", "short", f"sum({of('rocketmq_consumer_lag_messages')})", red_from=100_000),
           number("卡住的队列 Stuck queues", "none", f"sum({of('ledgermq_stuck_queues')})", red_from=1),
           number("磁盘 Fullest disk", "percentunit", f"max({of('ledgermq_disk_used_bytes')} / ledgermq_disk_bytes)", red_from=0.75),
           number("未导出 Series left out", "short", f"sum({of('ledgermq_metrics_left_out')})")]
    yield [curves(title, unit, {f"{PER_BROKER} {way}": rate(f"ledgermq_{what}_{way}_total", "broker") for way in ("in", "out")})
           for title, unit, what in (("消息 Messages/s", "short", "messages"), ("流量 Bytes/s", "binBps", "bytes"))]
    yield [curves("发送耗时 Send p99", "s", {PER_BROKER: quantile(0.99, "ledgermq_send_seconds", "broker")}),
           curves("被拒绝的发送 Sends refused/s", "short", {
               PER_BROKER: rate("ledgermq_sends_refused_total", "broker"),
               f"{PER_BROKER} over quota": rate("ledgermq_quota_rate_refusals_total", "broker")}),
           curves("最忙的主题 Busiest topics", "short", {"{{topic}}": f"topk(10, {rate('rocketmq_messages_in_total', 'topic')})"})]
    yield [curves("客户端 Clients", "short", {f"{who}s": f"sum({of(f'rocketmq_{who}_connections')})" for who in ("producer", "consumer")}),
           curves("定时消息 Waiting for their time", "short", {PER_BROKER: f"sum by (broker) ({of('rocketmq_timing_messages')})"}),
           curves("未决事务 Undecided transactions", "short", {PER_BROKER: f"sum by (broker) ({of('rocketmq_half_messages')})"})]


def backlog():
    by = "by (consumer_group, topic)"
    ailing = "max by (consumer_group, topic, state) (" + of("ledgermq_group_state", READER + ',state!~"fine|relayed"') + ")"
    yield [lag_table("堆积最多 Largest 20", f"topk(20, sum {by} ({LAG}))"),
           lag_table("卡住、无人消费、跟不上 Stuck, nobody, too slow", f"{ailing} * on (consumer_group, topic) group_left () sum {by} ({LAG})")]
    yield [curves("堆积 Lag", "short", {PER_READER: f"topk(20, sum {by} ({LAG}))"}),
           curves("堆积时间 Lag time", "ms", {PER_READER: f"topk(20, max {by} ({LAG_TIME}))"})]
    yield [curves("增长中 Growing, messages/s", "short", {PER_READER: f"topk(20, sum {by} (deriv({LAG}[5m])) > 0)"}),
           curves("死信 Dead letters", "short",
                  {PER_GROUP: f"topk(20, sum by (consumer_group) ({of('rocketmq_send_to_dlq_messages_total', GROUP)}))"})]


def raft():
    def lately(name):
        return f"increase({of(name)}[15m])"

    yield [curves("主节点 Who leads", "none", {PER_REPLICA: of("ledgermq_serving")}),
           curves("切换次数 Leader changes in 15 min", "none", {PER_BROKER: f"max by (broker) (round({lately('ledgermq_leader_changes_total')}))"}),
           curves("无主时间 Without leader in 15 min", "s", {PER_REPLICA: lately("ledgermq_without_leader_seconds_total")})]
    yield [curves("落后的日志 Entries behind", "short", {"{{broker}} {{peer}}": f"max by (broker, peer) ({of('ledgermq_replica_behind_entries')})"}),
           curves("提交耗时 Commit latency", "s", {f"{PER_BROKER} p{p}": quantile(p / 100, "ledgermq_send_seconds", "broker") for p in (50, 99)}),
           curves("刷盘耗时 fsync p99", "s", {PER_REPLICA: quantile(0.99, "ledgermq_fsync_seconds", "broker, replica")})]
    stages, per_stage, by = "ledgermq_send_stage_seconds", "{{broker}} {{stage}}", "broker, replica, kind"
    busy = f"{rate('ledgermq_thread_busy_seconds_total', by)} / sum by ({by}) ({of('ledgermq_threads')})"
    yield [curves("线程繁忙度 Busy share of threads", "percentunit", {"{{broker}} {{kind}}": f"max by (broker, kind) ({busy})"}),
           curves("各阶段平均耗时 Stages of a send, mean", "s",
                  {per_stage: " / ".join(rate(f"{stages}_{part}", "broker, stage") for part in ("sum", "count"))}),
           curves("各阶段耗时 Stages of a send, p99", "s", {per_stage: quantile(0.99, stages, "broker, stage")})]
    yield [curves(title, unit, {"{{broker}} {{peer}}": f"max by (broker, peer) ({of(name)})"})
           for title, unit, name in (("备用副本延迟 Standby lag", "s", "ledgermq_standby_lag_seconds"),
                                     ("备用副本缺少的日志 Standby lag in bytes", "bytes", "ledgermq_standby_lag_bytes"))]
    yield [curves("磁盘剩余 Disk free", "bytes", {PER_REPLICA: of("ledgermq_disk_free_bytes")}),
           curves("日志大小 Size of the log", "bytes", {PER_REPLICA: of("ledgermq_log_bytes")}),
           curves("保留时长 Oldest message", "ms",
                  {PER_BROKER: f"max by (broker) ({of('rocketmq_storage_message_reserve_time_milliseconds')})"})]
    yield [curves("未消费消息占用 Disk held by unread messages", "bytes",
                  {f"{PER_BROKER} held": f"max by (broker) ({of('ledgermq_owed_bytes')})",
                   f"{PER_BROKER} limit": f"max by (broker) ({of('ledgermq_owed_limit_bytes')})"}),
           curves("最大的占用者 Largest holders", "bytes",
                  {"{{broker}} {{kind}} {{group}} {{topic}}": f"max by (broker, kind, group, topic) ({of('ledgermq_holder_bytes')})"}),
           curves("搬运速率 Carried to the end of the log", "Bps", {PER_BROKER: rate("ledgermq_carried_bytes_total", "broker")})]


def topic():
    def in_and_out(name):
        return {"in": rate(f"{name}_in_total", "topic", TOPIC), PER_GROUP: rate(f"{name}_out_total", "consumer_group", READER)}

    def per_group(name, how="sum"):
        return {PER_GROUP: f"{how} by (consumer_group) ({of(name, READER)})"}

    yield [number("写入 Messages in/s", "short", rate("rocketmq_messages_in_total", "topic", TOPIC)),
           number("保留的消息 Messages kept", "short", f"sum({of('ledgermq_topic_messages', TOPIC)})"),
           number("平均大小 Mean size", "bytes", " / ".join(rate(f"rocketmq_{x}_in_total", "topic", TOPIC) for x in ("throughput", "messages"))),
           number("最长堆积时间 Longest lag time", "ms", f"max({LAG_TIME})", red_from=300_000)]
    yield [curves("消息 Messages/s", "short", in_and_out("rocketmq_messages")), curves("流量 Bytes/s", "binBps", in_and_out("rocketmq_throughput"))]
    yield [curves("堆积 Lag", "short", per_group("rocketmq_consumer_lag_messages")),
           curves("堆积时间 Lag time", "ms", per_group("rocketmq_consumer_lag_latency_milliseconds", "max"))]
    yield [curves("已就绪 Ready", "short", per_group("rocketmq_consumer_ready_messages")),
           curves("处理中 In flight", "short", per_group("rocketmq_consumer_inflight_messages")),
           curves("排队时间 Queueing time", "ms", per_group("rocketmq_consumer_queueing_latency_milliseconds", "max"))]


def variable(name, title, series, label, several=True):
    choice = {"multi": True, "includeAll": True, "allValue": ".*", "current": {"text": "All", "value": "$__all"}} if several else {}
    return {"name": name, "label": title, "type": "query", "datasource": SOURCE, "query": f"label_values({series}, {label})",
            "refresh": 2, "sort": 1, **choice}


def placed(rows):
    top = 0
    for row in rows:
        width, height = WIDTH // len(row), HEIGHTS[row[0]["type"]]
        for column, one in enumerate(row):
            yield one | {"gridPos": {"x": column * width, "y": top, "w": width, "h": height}}
        top += height


def board(title, rows, *own_variables):
    variables = [{"name": "source", "label": "Prometheus", "type": "datasource", "query": "prometheus"},
                 variable("cluster", "集群 Cluster", "ledgermq_serving", "cluster", several=False),
                 variable("broker", "Broker", 'ledgermq_serving{cluster="$cluster"}', "broker"), *own_variables]
    return {"uid": f"ledgermq-{rows.__name__}", "title": f"LedgerMQ {title}", "tags": ["ledgermq"], "schemaVersion": 39,
            "time": {"from": "now-1h", "to": "now"}, "refresh": "30s", "graphTooltip": 1,
            "links": [{"type": "dashboards", "tags": ["ledgermq"], "keepTime": True}], "templating": {"list": variables},
            "panels": [{"id": i, **one} for i, one in enumerate(placed(rows()), 1)]}


def boards():
    topics = of("ledgermq_topic_messages", BROKER + ',is_system="false",topic!~"%.*"')
    groups = variable("group", "消费组 Group", of("rocketmq_consumer_lag_messages", TOPIC), "consumer_group")
    return [board("总览 Overview", overview),
            board("堆积 Backlog", backlog, variable("topic", "主题 Topic", of("rocketmq_consumer_lag_messages"), "topic"), groups),
            board("复制与磁盘 Raft and disks", raft),
            board("主题 Topic", topic, variable("topic", "主题 Topic", topics, "topic", several=False), groups)]


def files():
    return {f"{b['uid']}.json": json.dumps(b, ensure_ascii=False, indent=1) + "\n" for b in boards()}


if __name__ == "__main__":
    for file_name, content in files().items():
        with open(os.path.join(os.path.dirname(os.path.abspath(__file__)), file_name), "w", encoding="utf-8") as f:
            f.write(content)
