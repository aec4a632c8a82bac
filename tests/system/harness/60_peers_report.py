#!/usr/bin/env python3
"""The arithmetic, the report and the variables of bench/peers, on made-up results and without servers."""

import json
import sys
from pathlib import Path
from xml.etree import ElementTree

TOP = Path(__file__).resolve().parents[3]
sys.path[:0] = [str(TOP / "bench/peers"), str(TOP / "tests/system/lib")]
from brokers import run  # noqa: E402 (it needs the path)
from charts import pictures  # noqa: E402 (it needs the path)
from consumers import figures_of  # noqa: E402 (it needs the path)
from figures import HEADLINE_TARGETS, TARGETS, Figure, Results, Target, losses, metrics_of  # noqa: E402 (it needs the path)
from java_loads import find_highest  # noqa: E402 (it needs the path)
from plan import LOADS, SYSTEMS, read_plan, rotated  # noqa: E402 (it needs the path)
from refusals import expect_refusal  # noqa: E402 (it needs the path)
from report import java_table, loss_table, overview, production_table, target_table, write_report  # noqa: E402 (the path)
from turns import deployments_of  # noqa: E402 (it needs the path)

MIB = 1 << 20


def result(system, rate, load="closed", dirty_mib=(0, 0), **more):
    begin, end = (mib * MIB for mib in dirty_mib)
    window = {"seconds": 4, "messages": 102400, "server_cpu_s": 1.024, "client_cpu_s": 0.512, "ticks": 800, "idle_ticks": 200,
              "device_bytes": 450 * MIB, "dirty_bytes": end - begin, "flushes": 25600}
    return {"system": system, "load": load, "acknowledged_rate": rate, "p50_ms": 1, "p99_ms": 4, "failed": 0, "remark": "",
            "resident_bytes": 90 * MIB, "anonymous_bytes": 60 * MIB, "compiler_share": 0, "dirty_end_bytes": end, "sync_s": 2,
            "window": window, **more}


def refusal(function, *arguments, kind=ValueError):
    try:
        function(*arguments)
    except kind as error:
        return str(error)
    raise AssertionError(f"accepted: {arguments}")


def costs(_):
    found = metrics_of(result("kafka", 1000))
    assert [found[key] for key in ("server_us", "client_us", "idle_percent", "flushes")] == [10, 5, 25, 0.25]
    assert found["amplification"] == 1.5
    assert metrics_of(result("rocketmq-single", 1000))["amplification"] == 4.5
    assert metrics_of(result("kafka", 1000, "small"))["amplification"] == 12
    assert metrics_of(result("kafka", 1000, dirty_mib=(50, 200)))["amplification"] == 2


def page_cache(_):
    for dirty_mib, rate in (((0, 384), 1000), ((0, 768), 800), ((500, 1000), 800), ((900, 900), 1000), ((900, 500), 1000)):
        assert metrics_of(result("kafka", 1000, dirty_mib=dirty_mib))["rate"] == rate, dirty_mib


def targets(_):
    results = Results([*(result("ledgermq", rate) for rate in (900, 100, 150)), result("nats", 100, p99_ms=2),
                       result("ledgermq-archive", 75), result("ledgermq", 75, "topics")])
    assert results.get("ledgermq", "closed", "rate") == Figure(150, 100, 900, 3)
    assert [Target("closed", limit, "nats").verdict(results) for limit in (1.5, 1.51)] == ["met", "missed"]
    assert [Target("closed", limit, "nats", "p99_ms").verdict(results) for limit in (2, 1.99)] == ["met", "missed"]
    assert [Target("closed", limit, metric="resident_mib").verdict(results) for limit in (90, 89)] == ["met", "missed"]
    assert Target("topics", 1, "ledgermq", against_load="closed").value(results) == 0.5
    assert Target("closed", 1, "ledgermq", system="ledgermq-archive").value(results) == 0.5
    assert Target("closed", 1, "kafka").verdict(results) == "not measured"
    assert [Results([result("kafka", 1, compiler_share=x)]).is_cold("kafka", "closed") for x in (0.2, 0.21)] == [False, True]


def lost_rows(_):
    results = Results([result("ledgermq", 100), result("ledgermq", 200), result("kafka", 160), result("nats", 150, p99_ms=3),
                       result("bare", 999), result("ledgermq", 1999, "offered-2k"), result("kafka", 2000, "offered-2k"),
                       result("nats", 1899, "offered-2k", p99_ms=1), result("dledger", 1900, "offered-2k", p99_ms=1)])
    assert {(x.load, x.peer, x.metric, x.ranges_overlap) for x in losses(results)} == {
        ("closed", "kafka", "rate", True), ("closed", "nats", "p99_ms", False), ("offered-2k", "dledger", "p99_ms", False)}


def body(table):
    return [[cell.strip() for cell in line.split("|")[1:-1]] for line in table.splitlines()[2:]]


def every_configuration_shows_its_losses(_):
    kills = [{"system": system, "load": "failover", "send_gap_s": gap, "consume_gap_s": 1}
             for system, gap in (("ledgermq-no-address", 9), ("dledger", 8))]
    results = Results([result("ledgermq", 100), result("before", 110), result("ledgermq-async", 200, "deep"),
                       result("kafka", 300, "deep", p99_ms=3), *kills])
    assert body(loss_table(results)) == [
        ["LedgerMQ", "64 producers", "LedgerMQ, older version", "100 against 110", ""],
        ["LedgerMQ, ASYNC_FLUSH", "32,768 outstanding", "Kafka, 8 partitions", "200 against 300", "p99 ms 4 against 3"],
        ["LedgerMQ, no group address", "leader killed", "RocketMQ DLedger", "", "send gap s 9 against 8"]]


def tables_state_their_caveats(_):
    for rate, share, verdict in ((1, 0, "met"), (1, 0.5, "met, but the peer's JVM was not warm"), (901, 0, "**missed**")):
        results = Results([result("ledgermq", 900, "batch"), result("kafka-1", rate, "batch", compiler_share=share)])
        assert [row[-1] for row in body(target_table(results)) if row[-1] != "not measured"] == [verdict]
        assert [row[:2] for row in body(overview(results))] == [["LedgerMQ", "2 of 3"], ["Kafka, 1 partition", "0 of 3"]]


def secured_systems_meet_only_each_other(_):
    plain = [{"plan": {}, "machine": "small"}, result("ledgermq", 111), result("kafka", 999)]
    results = Results([*plain, result("ledgermq-archive", 222, unarchived_bytes=7 * MIB),
                       result("kafka-tls", 333, compiler_share=0.5)])
    assert {(x.system, x.peer) for x in losses(results)} == {("ledgermq", "kafka"), ("ledgermq-archive", "kafka-tls")}
    assert body(production_table(results)) == [["64 producers", "LedgerMQ, TLS and bucket", "222", "4", "10", "7"],
                                               ["64 producers", "Kafka, 8 partitions, TLS (JVM not warm)", "333", "4", "10", ""]]
    drawn, without = pictures(results), pictures(Results(plain))
    assert [text for text in ElementTree.fromstring(drawn["rate-secured"]).itertext() if text.isdigit()] == ["222", "333"]
    assert (without["rate-open"], without["rate-secured"]) == (drawn["rate-open"], "")


def tls_in_a_title_means_tls(_):
    for deployment, names in deployments_of(read_plan({})).items():
        for system in (SYSTEMS[name] for name in names):
            for command in (deployment.generator(system, LOADS["one"], 0), deployment.consumer(system, "t", "g")):
                flags = {"--tlsConfigFile", "--accessKeyFile", "-C", "-u"} & set(command)
                assert len(flags) == (2 if "TLS" in system.title else 0), (system, command)
            assert bool(deployment.java_credentials) == ("TLS" in system.title), system


def only_a_refusal_proves_security(_):
    expect_refusal("it", ["yes", "access denied"], "denied")
    for script, verdict in (("""echo '{"messages": 1}'; echo denied""", "it could send"),
                            ("""echo '{"messages": 0}'""", "not refused"), ("echo usage; exit 2", "status 2: usage")):
        assert verdict in refusal(expect_refusal, "it", ["sh", "-c", script], "denied", kind=RuntimeError)


def the_slowest_group_counts(_):
    sent = {"acknowledged_rate": 1000, "sent": 8000}
    groups = [{"messages": count, "messagesPerSecond": 7, "latencyMs": {"p50": p50, "p99": p99}}
              for count, p50, p99 in ((8009, 2, 3), (6000, 1, 9))]
    assert figures_of(LOADS["e2e"], sent, groups[:1]) == {"acknowledged_rate": 1000, "p50_ms": 2, "p99_ms": 3}
    assert figures_of(LOADS["e2e-5"], sent, groups) == {"acknowledged_rate": 750, "p50_ms": 2, "p99_ms": 9}
    assert figures_of(LOADS["backlog"], sent, groups[:1]) == {"acknowledged_rate": 7}


def the_search_brackets_the_capacity(_):
    for capacity, found, steps in ((1020, 1000, 3), (1060, 1049, 3), (960, 953, 3), (1300, 1210, 4), (600, 564, 4)):
        offered = []
        assert find_highest(1000, lambda rate: offered.append(rate) or rate <= capacity) == found, offered  # noqa: B023 (at once)
        assert len(offered) == steps and max(offered) > capacity, offered
    assert refusal(find_highest, 1000, lambda _: True, kind=RuntimeError).endswith("passed")
    assert refusal(find_highest, 1000, lambda _: False, kind=RuntimeError).endswith("failed")


def java_loads_lead_the_report(_):
    results = Results([{"plan": {}, "machine": "small"}, result("ledgermq", 300, "push", delivery_cpu_s=2e-6),
                       result("ledgermq", 100, "pop", delivery_cpu_s=7e-6), result("ledgermq-archive", 250, "push"),
                       result("rocketmq-slave", 200, "push"), result("ledgermq", 999)])
    assert [(t.value(results), t.verdict(results)) for t in HEADLINE_TARGETS] == [
        (1.5, "met"), (None, "not measured"), (None, "not measured"), (3.5, "missed")]
    assert body(java_table(results))[-1] == ["Java POP consumer", "LedgerMQ", "100", "1", "4", "10", "5", "7", ""]
    labels = [text for text in ElementTree.fromstring(pictures(results)["rate"]).itertext() if text.isdigit()]
    assert labels == ["300", "4", "250", "4", "200", "4"]


def partial_report(root):
    plan = read_plan({"SYSTEMS": "ledgermq kafka nats", "LOADS": "closed offered-2k failover", "REPETITIONS": "1"})
    rows = [{"plan": vars(plan), "versions": {}, "date": "today", "machine": "<small>", "load_average": 0},
            result("ledgermq", 12345), result("ledgermq", 2000, "offered-2k"), result("kafka", 2000, "offered-2k"),
            result("kafka", 10, failed=7, remark="busy"), {"system": "nats", "load": "closed", "error": "no leader"},
            {"system": "ledgermq", "load": "failover", "send_gap_s": 0.25, "consume_gap_s": 3}]
    out, source = Path(root), Path(root, "results.jsonl")
    source.write_text("".join(json.dumps(row) + "\n" for row in rows) + '{"system": "na')
    (out / "memory.svg").write_text("of an earlier run")
    problems = write_report([source], out)
    assert problems == ["kafka, closed: 1 of 1 runs; '7 sends failed: busy'", "nats, offered-2k: 0 of 1 runs",
                        "nats, closed: 0 of 1 runs; 'no leader'"]
    assert all(part in (out / "report.md").read_text(encoding="utf-8") for part in [*problems, "| 12,345 |"])
    assert json.loads((out / "summary.json").read_text())["figures"]["ledgermq"]["closed"]["rate"]["median"] == 12345
    labels = {path.stem: list(ElementTree.parse(path).getroot().itertext()) for path in out.glob("*.svg")}
    assert labels.keys() == {"rate-open", "cpu", "latency", "failover"}
    assert "12,345" in labels["rate-open"] and "0.25" in labels["failover"]
    source.write_text(source.read_text() + "\n")
    assert "results.jsonl:8" in refusal(write_report, [source], out)


def variables(root):
    assert read_plan({"SYSTEMS": "nats,dledger", "LOADS": "deep pop"}).loads == {"nats": ["deep"], "dledger": ["pop", "deep"]}
    assert read_plan({"RUN_SECONDS": "2"}).run_seconds == 2
    for name, value in (("SYSTEMS", "kafak"), ("LOADS", "x"), ("RUN_SECONDS", "1"), ("REPETITIONS", "2.5"), ("BEFORE", root)):
        message = refusal(read_plan, {name: value})
        assert name in message and repr(value) in message
    assert refusal(read_plan, {"SYSTEMS": "ledgermq nats", "LOADS": "push"}).endswith(": nats")
    assert ["".join(rotated(list("abcdef"), i, 3)) for i in range(3)] == ["abcdef", "bafedc", "efabcd"]


def defaults_cover_targets(root):
    for program in ("mqbroker", "mqnamesrv"):  # One target is a ratio to an older version.
        Path(root, program).touch()
    for env, wanted in (({"KILLS": "0", "BEFORE": root}, TARGETS), ({"LOADS": "headline"}, HEADLINE_TARGETS)):
        planned = [result(system, 1, load, delivery_cpu_s=1) for system, loads in read_plan(env).loads.items() for load in loads]
        results = Results([{"plan": {}, "machine": "small"}, *planned])
        assert [target for target in wanted if target.value(results) is None] == []
        assert "not measured" not in pictures(results)["rate"]


TESTS = (costs, page_cache, targets, lost_rows, every_configuration_shows_its_losses, tables_state_their_caveats,
         secured_systems_meet_only_each_other, tls_in_a_title_means_tls, only_a_refusal_proves_security,
         the_slowest_group_counts, the_search_brackets_the_capacity, java_loads_lead_the_report, partial_report, variables,
         defaults_cover_targets)
sys.exit(run([(test.__name__, test) for test in TESTS]))
