"""What the scripts for mqconsole's notifyCommand share: its JSON as text, and the call of a chat's webhook.

Settings come from the environment, where `ps` does not show them. NOTIFY_LANGUAGE is zh or en; unset: both.
They need Python 3.15 or later."""

import base64
import hmac
import json
import os
import re
import sys
import time
import urllib.request

TIMEOUT_S = 10
WORDS = {  # zh, en
    "critical": ("严重", "CRITICAL"),
    "warning": ("警告", "Warning"),
    "lasts": ("仍未恢复", "Still"),
    "over": ("已恢复", "Over"),
    "since": ("开始于", "since"),
    "more": ("另有", "further"),
    "stuck": ("消费卡住", "consumer is stuck"),
    "nobody": ("无人消费", "nobody consumes"),
    "tooSlow": ("消费跟不上", "consumers are too slow"),
    "uneven": ("堆积倾斜", "uneven backlog"),
    "neverCommitted": ("从未提交位点", "never committed"),
    "lost": ("消息已过期", "messages expired unconsumed"),
    "ahead": ("位点超前", "offset is beyond the end"),
    "differing": ("订阅不一致", "differing subscriptions"),
    "backlogLarge": ("堆积过多", "large backlog"),
    "backlogOld": ("堆积过久", "old backlog"),
    "deadLetters": ("新的死信", "new dead letters"),
    "noNameserver": ("NameServer 全部无响应", "no nameserver answers"),
    "noBrokers": ("没有任何 Broker", "no broker is known"),
    "nameserverListStale": ("NameServer 列表无法读取", "the list of nameservers cannot be read"),
    "nameserverDown": ("NameServer 无响应", "nameserver is down"),
    "nameserverSilent": ("NameServer 不响应 Broker", "nameserver does not answer a broker"),
    "routesMissing": ("路由缺失", "nameserver lacks routes"),
    "memberNotCurrent": ("Broker 组未同步集群变更", "broker group misses the changes of its cluster"),
    "stranger": ("路由中有外来组", "a stranger is in the routes"),
    "strangerRefused": ("外来组被拒绝", "a nameserver refuses a stranger"),
    "groupsDiffer": ("Broker 组配置不一致", "broker groups differ in a setting"),
    "notRegistered": ("未在 NameServer 注册", "not registered"),
    "openAccess": ("未启用访问控制", "no access control"),
    "openReplicaPort": ("副本端口未设防", "the port for replicas is open to anybody"),
    "clearText": ("未加密", "clients may connect without TLS"),
    "certificateExpires": ("证书即将过期", "certificate expires soon"),
    "transactionsGivenUp": ("已放弃的事务等待处理", "given-up transactions wait for an operator"),
    "auditFailing": ("审计日志无法写入", "audit trail cannot be written"),
    "certificateNotReloaded": ("新证书未生效", "new certificate is refused"),
    "brokerDown": ("Broker 无响应", "broker is down"),
    "refused": ("控制台被集群拒绝", "the cluster refuses the console"),
    "noLeader": ("没有主节点", "no leader"),
    "replicaDown": ("副本无响应", "replica is down"),
    "replicaBehind": ("副本落后", "replica is behind"),
    "standbyBehind": ("备用副本落后", "standby is behind"),
    "leaderFlaps": ("频繁切换主节点", "leader changes often"),
    "damaged": ("文件损坏", "damaged file"),
    "diskHigh": ("磁盘使用率高", "disk is nearly full"),
    "diskFullSoon": ("磁盘即将写满", "disk will be full"),
    "unreadDeleted": ("未消费的消息已被删除", "unread messages were deleted"),
    "forcedDeletion": ("消息被提前删除", "messages were deleted early for disk space"),
    "owedFillsDisk": ("未消费的消息即将占满磁盘", "unread messages will fill the disk"),
    "unreadHoldsLog": ("未消费的消息占满日志", "unread messages fill the log, sends are refused"),
    "retentionBlocked": ("日志无法清理", "retention is blocked"),
    "catchUpBlocked": ("副本磁盘空间不足，无法追平", "replica has no room to catch up"),
    "archiveBehind": ("归档落后", "archive is behind"),
    "archiveFails": ("归档失败", "archive cannot be used"),
    "archiveDamaged": ("归档对象丢失或损坏", "an archived object is missing or damaged"),
    "archiveSecondWriter": ("归档有第二个写入者", "archive has a second writer"),
    "quotaRefusals": ("请求因超出配额被拒绝", "a quota refuses requests"),
    "diskSlow": ("刷盘慢", "disk is slow"),
    "sendsRefused": ("消息被拒绝", "sends are refused"),
    "sendSlow": ("发送慢", "sends are slow"),
    "intakeDropped": ("写入量骤降", "intake has dropped"),
    "incomplete": ("控制台数据不完整", "the console does not see everything"),
}
# The divisor and unit of a problem's value, unless that is a plain count.
UNITS = {"diskHigh": (1, " %"), "intakeDropped": (1, " %"), "diskSlow": (1, " ms"), "sendSlow": (1, " ms"), "backlogOld": (60_000, " min"),
         "diskFullSoon": (3_600_000, " h")}


def setting(name):
    return os.environ.get(name) or sys.exit(f"{sys.argv[0]}: {name} is not set")


def word(key):
    if key not in WORDS:  # from a newer console
        return key
    zh, en = WORDS[key]
    return {"zh": zh, "en": en}.get(os.environ.get("NOTIFY_LANGUAGE"), f"{zh} {en}")


def escaped(name):
    """A client chooses its own name, and must not add lines or turn the text around. The rule of common/base/escape.h."""
    controls = r"[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]"
    return re.sub(controls, lambda c: {"\n": r"\n", "\r": r"\r", "\t": r"\t"}.get(c[0], f"\\u{ord(c[0]):04x}"), name)


def paragraph(console, news, problem):
    where = " / ".join(filter(None, map(problem.get, ("group", "topic", "client", "broker", "replica"))))
    head = f"[{word(problem['severity'] if news == 'began' else news)}] {word(problem['kind'])}"
    if problem["value"] is not None and news != "over":
        divisor, unit = UNITS.get(problem["kind"], (1, ""))
        head += f" ({problem['value'] / divisor:,.0f}{unit})"
    if where:
        head += ": " + escaped(where)
    since = time.strftime("%Y-%m-%d %H:%M:%S %Z", time.localtime(problem["since"] / 1000))
    return f"{head}\n{word('since')} {since}\n{console.rstrip('/')}{problem['link']}"


def text(max_bytes):
    """The news on standard input. Those that do not fit are counted. It begins with "LedgerMQ", for robots that want a keyword."""
    news = json.load(sys.stdin.buffer)
    paragraphs = [paragraph(news["console"], event["news"], event["problem"]) for event in news["events"]]
    for shown in range(len(paragraphs), -1, -1):
        more = news["more"] + len(paragraphs) - shown
        whole = "LedgerMQ " + "\n\n".join(paragraphs[:shown] + ([f"{word('more')}: {more}"] if more else []))
        if len(whole.encode()) <= max_bytes:
            return whole


def signature(key, message):
    return base64.b64encode(hmac.new(key.encode(), message.encode(), "sha256").digest()).decode()


def post(url, body, code_key):
    """The chats refuse with status 200 and a code other than 0."""
    request = urllib.request.Request(url, json.dumps(body, ensure_ascii=False).encode(), {"Content-Type": "application/json; charset=utf-8"})
    try:
        with urllib.request.urlopen(request, timeout=TIMEOUT_S) as reply:
            answer = json.load(reply)
    except (OSError, ValueError) as error:
        sys.exit(f"{sys.argv[0]}: {error}")
    if answer.get(code_key) != 0:
        sys.exit(f"{sys.argv[0]}: refused: {answer}")
