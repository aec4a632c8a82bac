#!/usr/bin/env python3
"""The rules and boards in deploy/ are what their scripts make. And, by `promtool test rules` where it is installed: each
alert is silent at its real threshold, fires beyond it after its real time and not before, and clears."""

import json
import os
import shutil
import subprocess
import sys
from pathlib import Path

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "lib"))
import alerts_page  # noqa: E402
from brokers import TOP, run  # noqa: E402

sys.path += [f"{TOP}/deploy/prometheus", f"{TOP}/deploy/grafana"]
import make_boards  # noqa: E402
import make_rules  # noqa: E402

LAG, LAG_TIME = "rocketmq_consumer_lag_messages", "rocketmq_consumer_lag_latency_milliseconds"


def fault(good, bad):
    """A value a minute, in promtool's notation: bad from minute 20 to minute 39."""
    return " ".join(map(str, [good] * 20 + [bad] * 20 + [good] * 10))


def state(name):
    return {f'ledgermq_group_state{{state="{name}"}}': "_x20 1+0x19 stale", 'ledgermq_group_state{state="fine"}': "1+0x19 stale _x19 1+0x9"}


def slow(name, limit):
    """All take up to `limit` seconds; from minute 20 to 39 half of them take up to a tenth more."""
    everything = "0+100x60"
    return {f'{name}_bucket{{le="{limit}"}}': "0+100x19 1950+50x19 3000+100x20", f'{name}_bucket{{le="{limit * 1.1}"}}': everything,
            f'{name}_bucket{{le="+Inf"}}': everything}


def owed(owed_bytes, full_time):
    """The alert names only the first holder: the other has less than half of its bytes."""
    return {"ledgermq_owed_bytes": owed_bytes, "ledgermq_owed_limit_bytes": "100+0x50", "ledgermq_owed_full_timestamp_seconds": full_time,
            'ledgermq_holder_bytes{kind="group",group="billing",topic="Orders"}': "2048+0x50",
            'ledgermq_holder_bytes{kind="operator",topic="%DLQ%billing"}': "1023+0x50"}


def disk(limit):
    return {"ledgermq_disk_used_bytes": fault(limit, limit + 1), "ledgermq_disk_bytes": "100+0x50"}


# Alert: the series, the minute in which it begins to fire, and one in which it is over.
CASES = {
    "GroupWithoutLeader": ({'ledgermq_serving{replica="n0"}': fault(1, "stale"), 'ledgermq_serving{replica="n1"}': "0+0x20 stale"}, 21, 40),
    "NoMajorityToSpare": ({"ledgermq_replicas": "3+0x50", "ledgermq_replicas_answering": fault(3, 2)}, 25, 40),
    "ReplicaBehind": ({"ledgermq_replica_behind_entries": "100000+0x19 100001+9x19 100100-1x9"}, 25, 42),
    "StandbyBehind": ({"ledgermq_standby_lag_seconds": fault(30, 31)}, 21, 40),
    "LeaderFlaps": ({"ledgermq_leader_changes_total": "0+0x14 1 2 3 3 3 4+0x30"}, 20, 31),
    "NotRegistered": ({"ledgermq_nameservers_registered": fault(2, 0), "ledgermq_nameservers_answering": "2+0x50"}, 21, 40),
    "NameserverListStale": ({"ledgermq_nameservers_list_stale": fault(0, 1)}, 25, 40),
    "NoNameserver": ({"ledgermq_nameservers_lost": fault(0, 1)}, 20, 40),
    "MemberNotCurrent": ({'ledgermq_catalogue_member_lag_seconds{member="b",state="absent"}': "_x20 0+60x19 stale",
                          'ledgermq_catalogue_member_lag_seconds{member="a",state="current"}': "0+0x50",
                          'ledgermq_catalogue_member_lag_seconds{member="c",state="retired"}': "0+60x50"}, 25, 40),
    "Stranger": ({"ledgermq_catalogue_strangers": "_x20 1+0x19 stale"}, 20, 40),
    "StrangerRefused": ({"ledgermq_nameserver_strangers": "_x20 1+0x19 stale"}, 21, 40),
    "GroupsDiffer": ({"ledgermq_catalogue_differences": fault(0, 1)}, 35, 40),
    "NameserverSilent": ({"ledgermq_nameservers_silent": "_x20 1+0x19 stale"}, 25, 40),
    "RoutesMissing": ({'ledgermq_nameserver_topics{instance="a"}': fault(9, 8),
                       'ledgermq_nameserver_topics{instance="b"}': "9+0x50",
                       'ledgermq_nameserver_topics{instance="c",job="growing"}': "20+2x50",
                       'ledgermq_nameserver_topics{instance="d",job="growing"}': "21+2x50"}, 25, 40),
    "OpenAccess": ({'ledgermq_open_access{replica="n0"}': fault(0, 1), 'ledgermq_open_access{replica="n1"}': "0+0x50"}, 25, 40),
    "OpenReplicaPort": ({"ledgermq_open_replica_port": fault(0, 1)}, 25, 40),
    "ClearText": ({"ledgermq_clear_text": fault(0, 1)}, 25, 40),
    "ReplicaDown": ({'up{job="ledgermq"}': fault(1, 0), 'up{job="other"}': "0+0x50"}, 21, 40),
    "ConsumerStuck": (state("stuck"), 25, 40),
    "DeliveriesFail": ({"ledgermq_delivery_failures_total": "0+0x14 1 2 2 2 2 3+0x30"}, 20, 31),
    "SubscriptionsDiffer": (state("differing"), 35, 40),
    "ConsumerGone": (state("nobody"), 22, 40),
    "BacklogGrows": ({'ledgermq_group_state{state="tooSlow"}': "1+0x39 stale", LAG_TIME: "300000+0x19 300001+0x30"}, 30, 40),
    "BacklogOld": ({'ledgermq_group_state{state="stuck"}': "_x40 1+0x9", LAG_TIME: "300000+0x19 300001+0x30"}, 30, 40),
    "BacklogLarge": ({LAG + '{broker="a"}': fault(50_000, 50_001), LAG + '{broker="b"}': "50000+0x50"}, 25, 40),
    "BacklogHuge": ({LAG: fault(1_000_000, 1_000_001)}, 25, 40),
    "DeadLetters": ({"ledgermq_dead_letter_age_seconds": "_x20 0+60x20"}, 20, 30),
    "DeadLettersWait": ({"ledgermq_dead_letters_waiting": "0+0x19 1+0x69 0+0x9"}, 80, 90),
    "TransactionsGivenUp": ({"ledgermq_given_up_transactions": fault(0, 1)}, 21, 40),
    "SpoolAwaitsGroup": ({"ledgermq_awaited_by_spool": fault(0, 1)}, 22, 40),
    # One byte less a minute: from minute 21 on there is less than the 4,320 of three days.
    "DiskFullSoon": ({"ledgermq_disk_free_bytes": "4340.5-1x89 99999+0x9"}, 81, 95),
    "DiskHigh": (disk(75), 25, 40),
    "DiskCritical": (disk(85), 21, 40),
    "DiskSlow": (slow("ledgermq_fsync_seconds", 0.1), 25, 46),
    "UnreadDeleted": ({"ledgermq_unread_deleted_age_seconds": "_x20 0+60x70"}, 20, 80),
    "ForcedDeletion": ({"ledgermq_forced_deletions_total": "0+0x19 1+0x30"}, 20, 36),
    "OwedFillsDisk": (owed(fault(49, 50), "0+0x50"), 25, 40),
    "UnreadHoldsLog": ({'ledgermq_retention_blocked{cause="unread"}': fault(0, 1), 'ledgermq_retention_blocked{cause="linked"}': "1+0x50"}, 21, 40),
    "RetentionBlocked": ({'ledgermq_retention_blocked{cause="linked"}': fault(0, 1), 'ledgermq_retention_blocked{cause="unread"}': "1+0x50"}, 25, 40),
    "CatchUpBlocked": ({"ledgermq_catch_up_blocked": fault(0, 1)}, 21, 40),
    "ArchiveBehind": ({"ledgermq_archive_backup_age_seconds": fault(60, 61)}, 21, 40),
    "ArchiveFails": ({"ledgermq_archive_errors_total": "0+0x9 1+0x9 2+1x19 21+0x9"}, 25, 42),
    "ArchiveDamaged": ({"ledgermq_archive_damaged_reads_total": "0+0x19 1+0x30"}, 20, 36),
    "ArchiveSecondWriter": ({"ledgermq_archive_second_writer": fault(0, 1)}, 20, 41),
    "SendsRefused": ({"ledgermq_sends_refused_total": "0+0x9 1+0x9 2+1x19 21+0x9"}, 22, 42),
    "QuotaRefusals": ({'ledgermq_quota_rate_refusals_total{replica="n0"}': "0+0x9 1+0x9 2+1x1 3+0x28",
                       'ledgermq_quota_connection_refusals_total{replica="n0"}': "0+0x21 1+1x17 18+0x9"}, 22, 42),
    "SendSlow": (slow("ledgermq_send_seconds", 0.5), 25, 46),
    # The clock of the test begins at 0: from minute 20 on less than 21 days are left, and in minute 40 it is renewed.
    "CertificateExpires": ({"ledgermq_tls_certificate_expiry_timestamp_seconds": "1815570+0x39 9999999+0x9",
                            "ledgermq_tls_authority_expiry_timestamp_seconds": "8888888+0x50"}, 25, 40),
    "CertificateNotReloaded": ({"ledgermq_tls_files_refused": fault(0, 1)}, 25, 40),
    "AuditFailing": ({"ledgermq_audit_failing": fault(0, 1)}, 21, 40),
    # 11 a second; a day later a tenth of that and a little more, then nothing.
    "IntakeDropped": ({"ledgermq_messages_in_total": "0+660x60 _x1379 50000+67x19 51273+0x19 52000+660x9"}, 1470, 1482),
}
# Alerts that have a second cause.
SECOND_CASES = {"ArchiveDamaged": ({"ledgermq_archive_losses": fault(0, 1)}, 20, 41),
                # From minute 20 on less than a week is left, and in minute 40 the growth ends.
                "OwedFillsDisk": (owed("1+0x50", "605970+0x39 0+0x9"), 25, 40),
                "RoutesMissing": ({'ledgermq_nameserver_topics{namespace="mq",instance="a-namesrv-0"}': "50+0x50",
                                   'ledgermq_nameserver_topics{namespace="mq",instance="b-namesrv-0"}': "20+0x50",
                                   'ledgermq_nameserver_topics{namespace="mq",instance="b-namesrv-1"}': fault(20, 19)}, 25, 40)}


def promtool_test(root, alert, cases=CASES, ending="test"):
    """The name of a file that tests this alert."""
    series, fires, over = cases[alert.name]
    firing = 'ALERTS{alertstate="firing"}'
    looks = ((fires - 1, f"count_over_time({firing}[2d])", 0), (fires, firing, 1), (over, firing, 0))
    test = {"interval": "1m", "input_series": [{"series": name, "values": values} for name, values in series.items()],
            "promql_expr_test": [{"expr": f"count({expr}) or vector(0)", "eval_time": f"{minute}m", "exp_samples": [{"labels": "{}", "value": n}]}
                                 for minute, expr, n in looks]}
    Path(root, f"{alert.name}.yml").write_text(make_rules.alerts_file([alert]), encoding="utf-8")
    Path(root, f"{alert.name}.{ending}").write_text(json.dumps({"rule_files": [f"{alert.name}.yml"], "tests": [test]}))
    return f"{alert.name}.{ending}"


def up_to_date(_):
    for script in (make_rules, make_boards):
        for name, text in script.files().items():
            assert Path(script.__file__).with_name(name).read_text(encoding="utf-8") == text, f"{name} is stale: run {script.__file__}"
    assert alerts_page.PAGE.read_text("utf-8") == alerts_page.text(), f"alerts.md is stale: run {alerts_page.__file__}"


def thresholds(root):
    tests = [promtool_test(root, alert) for alert in make_rules.alerts()]
    tests += [promtool_test(root, a, SECOND_CASES, "second") for a in make_rules.alerts() if a.name in SECOND_CASES]
    for args in (["check", "config", f"{TOP}/deploy/prometheus/prometheus.yml"], ["test", "rules", *tests]):
        done = subprocess.run(["promtool", *args], cwd=root, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        assert done.returncode == 0, done.stdout


def owed_alert_names_holder_date_and_command(root):
    alert = next(a for a in make_rules.alerts() if a.name == "OwedFillsDisk")
    commands = {("group", "billing", "Orders"): "group reset 'billing' --topic 'Orders' --to end --broker 'b'",
                ("reader", "screens", "Prices"): "releaseReader -g 'screens' -t 'Prices'",
                ("operator", "", "%DLQ%billing"): "releaseReader -t '%DLQ%billing'",
                ("policy", "", "Audit"): "topic alter 'Audit' --retention TIME --discard"}
    place = {"cluster": "c", "broker": "b"}
    holders = [place | {"kind": kind, "topic": topic} | ({"group": group} if group else {}) for kind, group, topic in commands]
    series = [("ledgermq_owed_full_timestamp_seconds", place, 86400), *(("ledgermq_holder_bytes", labels, 2048) for labels in holders)]
    expected = [{"exp_labels": labels, "exp_annotations": {
        "summary": f"Unread messages fill the disk of b: {group + ' / ' if group else ''}{topic} holds 2kiB",
        "description": "Sends to their topics stop at this time, if they grow: 1970-01-02 00:00:00 +0000 UTC. "
                       f"Let them be consumed, enlarge the disk, or give them up: mqadmin {command}"}}
        for labels, ((_, group, topic), command) in zip(holders, commands.items(), strict=True)]
    rule = {"alert": alert.name, "expr": alert.expr, "annotations": dict(zip(("summary", "description"), alert.en, strict=True))}
    test = {"input_series": [{"series": name + "{" + ",".join(f'{k}="{v}"' for k, v in labels.items()) + "}", "values": f"{value}+0x2"}
                             for name, labels, value in series],
            "alert_rule_test": [{"eval_time": "1m", "alertname": alert.name, "exp_alerts": expected}], "interval": "1m"}
    Path(root, "rules.yml").write_text(json.dumps({"groups": [{"name": "owed", "rules": [rule]}]}))
    Path(root, "test.yml").write_text(json.dumps({"rule_files": ["rules.yml"], "tests": [test]}))
    done = subprocess.run(["promtool", "test", "rules", "test.yml"], cwd=root, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


if __name__ == "__main__":
    tests = [("up_to_date", up_to_date)]
    if shutil.which("promtool"):
        tests += [("thresholds", thresholds), ("owed_alert_names_holder_date_and_command", owed_alert_names_holder_date_and_command)]
    else:
        print("SKIP alert thresholds: promtool is not installed (deploy/install-deps.sh promtool)")
    sys.exit(run(tests))
