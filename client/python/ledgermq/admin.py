"""What an operator asks a cluster and tells it, as plain lists and dicts. The requests are those of mqadmin."""

import ctypes
import json
import struct
from datetime import datetime
from typing import Any

from .errors import Error, Status
from .handle import Handle
from .library import lib
from .message import Message, Queue, as_time
from .reader import Found, read, read_matching, search
from .request import request

# RequestCode.java; those from 30000 on are LedgerMQ's.
PUT_TOPIC, RUNTIME, VIEW_MESSAGE, CLUSTER, TOPIC_STATS, TOPICS = 17, 28, 33, 106, 202, 206
GROUPS, CONSUME_STATS, DELETE_TOPIC, DELETE_ROUTE, TOPIC_ROUTE = 201, 208, 215, 216, 105
RAFT_STATUS, RAFT_TRANSFER = 30001, 30002
RETRY, DEAD = "%RETRY%", "%DLQ%"  # topics that brokers make for groups
SYSTEM_GROUP_PREFIXES = ("CID_ONS", "CID_RMQ_SYS_", "FILTERSRV_CONSUMER", "SELF_TEST_C_GROUP", "TOOLS_CONSUMER")
LONG_TOPIC_MAGIC = 0xDAA320AB  # of stored messages whose topic has two bytes for its length


def _replicas(addresses: dict[str, str]) -> list[tuple[int, str]]:
    """By id. Where id 0 is a group address, the leader's own address takes its place (common/protocol/broker_ids.h)."""
    by_id = {int(number): address for number, address in addresses.items()}
    leader_id = 2000000
    if leader_id in by_id:
        by_id[0] = by_id.pop(leader_id)
    return sorted(by_id.items())


class Admin:
    """Client.admin."""

    def __init__(self, client: Handle) -> None:
        self._client = client

    # ---- cluster ----

    def nameservers(self) -> list[str]:
        """Their addresses as they are now, wherever the list comes from."""
        found: list[str] = []
        address = ctypes.create_string_buffer(280)
        with self._client as client:
            while lib.lmq_client_nameserver(client, len(found), address, len(address)) == 0:
                found.append(address.value.decode())
        return found

    def brokers(self) -> list[dict[str, Any]]:
        """Every replica: cluster, broker (the name of its group), id (0: it leads), address."""
        table = request(self._client, "", CLUSTER).json().get("brokerAddrTable", {})
        return [
            {"cluster": b["cluster"], "broker": name, "id": number, "address": address}
            for name, b in sorted(table.items())
            for number, address in _replicas(b["brokerAddrs"])
        ]

    def runtime(self, address: str) -> dict[str, str]:
        """What one broker says of itself: version, rates, disk, ..., with RocketMQ's names."""
        return dict(request(self._client, address, RUNTIME).json()["table"])

    def raft_status(self) -> list[dict[str, Any]]:
        """How each LedgerMQ replica sees its group: role, term, leader, committedIndex, ...; or error."""
        return [b | self._raft_status_of(b["address"]) for b in self.brokers()]

    def _raft_status_of(self, address: str) -> dict[str, Any]:
        try:
            return dict(request(self._client, address, RAFT_STATUS).json())
        except Error as error:
            return {"error": str(error)}

    def transfer_leader(self, broker: str, to: int = -1) -> None:
        """Asks the leader of a group to hand over to replica number `to`; -1: to the one that is furthest."""
        request(self._client, broker, RAFT_TRANSFER, {"to": to})

    # ---- topics ----

    def topics(self) -> list[str]:
        return sorted(t for t in self._all_topics() if not t.startswith((RETRY, DEAD)))

    def _all_topics(self) -> list[str]:
        return list(request(self._client, "", TOPICS).json()["topicList"])

    def create_topic(self, topic: str, queues: int = 8, cluster: str = "") -> None:
        """Makes or changes it at every broker group, or at those of one cluster."""
        fields = {
            "topic": topic,
            "defaultTopic": "TBW102",
            "readQueueNums": queues,
            "writeQueueNums": queues,
            "perm": 6,
            "topicFilterType": "SINGLE_TAG",
            "topicSysFlag": 0,
            "order": False,
        }
        for broker in self._groups_of(cluster):
            request(self._client, broker, PUT_TOPIC, fields)

    def delete_topic(self, topic: str, cluster: str = "") -> None:
        """With all its messages. Without complaint when there is no such topic."""
        for broker in self._groups_of(cluster):
            request(self._client, broker, DELETE_TOPIC, {"topic": topic})
        fields = {"topic": topic} | ({"clusterName": cluster} if cluster else {})
        for nameserver in self.nameservers():
            request(self._client, nameserver, DELETE_ROUTE, fields)

    def _groups_of(self, cluster: str) -> list[str]:
        found = sorted({b["broker"] for b in self.brokers() if cluster in ("", b["cluster"])})
        if not found:
            raise Error(Status.NOT_FOUND, f"the nameserver knows no broker of cluster {cluster or '(any)'}")
        return found

    def offsets(self, topic: str) -> list[dict[str, Any]]:
        """Of each queue: broker, queue, min, max (where the next message goes), and when the last one came."""
        columns = {"min": "minOffset", "max": "maxOffset", "last": "lastUpdateTimestamp"}
        route = request(self._client, "", TOPIC_ROUTE, {"topic": topic, "acceptStandardJsonOnly": True}).json()
        return self._offset_table([b["brokerName"] for b in route["brokerDatas"]], TOPIC_STATS, {"topic": topic}, columns)

    # ---- consumer groups ----

    def groups(self) -> list[str]:
        """Those of all broker groups, without RocketMQ's system groups."""
        tables = (request(self._client, broker, GROUPS).json()["subscriptionGroupTable"] for broker in self._groups_of(""))
        return sorted({name for table in tables for name in table if not name.startswith(SYSTEM_GROUP_PREFIXES)})

    def progress(self, group: str) -> list[dict[str, Any]]:
        """Of each queue that the group reads: topic, broker, queue, max, offset (it goes on there), lag (what is
        between), and last: when the last message that it has consumed was stored. A queue on which it has never
        committed has never_committed=True; offset and lag are then as if it began at 0."""
        columns = {"max": "brokerOffset", "offset": "consumerOffset", "last": "lastTimestamp"}
        rows = self._offset_table(self._groups_of(""), CONSUME_STATS, {"consumerGroup": group}, columns)
        if not rows and group not in self.groups():
            raise Error(Status.NOT_FOUND, f"there is no consumer group {group}")
        return [row | {"lag": row["max"] - row["offset"]} for row in rows]

    def _offset_table(
        self, brokers: list[str], code: int, fields: dict[str, str], columns: dict[str, str]
    ) -> list[dict[str, Any]]:
        """Asks each of these broker groups."""
        rows = []
        for broker in brokers:
            table = request(self._client, broker, code, fields).json()["offsetTable"]
            for key, value in table.items():
                queue = json.loads(key)
                row = {"topic": queue["topic"], "broker": queue["brokerName"], "queue": queue["queueId"]}
                row |= {name: value[theirs] for name, theirs in columns.items()}
                if value.get("neverCommitted"):
                    row["never_committed"] = True
                rows.append(row | {"last": as_time(row["last"]) if row["last"] > 0 else None})
        return sorted(rows, key=lambda row: (row["topic"], row["broker"], row["queue"]))

    # ---- messages ----

    def read(self, topic: str, broker: str, queue: int, offset: int, max: int = 32, sql: str | None = None) -> list[Message]:
        """Messages of a queue from an offset on, with `sql` only those that fit this condition. No group takes notice."""
        if sql is not None:
            return read_matching(self._client, Queue(topic, broker, queue), sql, offset, max)
        return read(self._client, Queue(topic, broker, queue), offset, max)

    def search(
        self, topic: str, key: str, begin: datetime | None = None, end: datetime | None = None, max: int = 64
    ) -> Found:
        """The newest `max` messages that have this key or this Message.id, oldest first. Both times are included.
        The list's has_more says whether older ones may match."""
        return search(self._client, topic, key, begin, end, max)

    def find(self, offset_id: str) -> Message:
        """By the id that the broker gave it (SendResult.offset_id, Message.offset_id). The id that the sender gave is
        for search."""
        try:
            a, b, c, d, port, position = struct.unpack(">4BIQ", bytes.fromhex(offset_id))
        except (ValueError, struct.error):
            raise Error(Status.INVALID, f"{offset_id!r} is no offset id, which has 32 hex digits") from None
        address = f"{a}.{b}.{c}.{d}:{port}"
        queue, offset = _place_of(request(self._client, address, VIEW_MESSAGE, {"offset": position}).body)
        for replica in self.brokers():
            if replica["address"] == address:
                for message in read(self._client, queue._replace(broker=replica["broker"]), offset, 1):
                    if message.offset == offset:
                        return message
        raise Error(Status.NOT_FOUND, f"{queue.topic} has no message at offset {offset} of queue {queue.id} any more")


def _place_of(stored: bytes) -> tuple[Queue, int]:
    """Queue and offset of a message in the broker's form (MessageDecoder.java); its reader decodes the rest."""
    try:
        magic, queue, offset, system = struct.unpack_from(">4xI4xi4xq8xi", stored)
        at = 40 + 8 + (20 if system & 0x10 else 8) + 8 + (20 if system & 0x20 else 8) + 4 + 8
        at += 4 + struct.unpack_from(">I", stored, at)[0]
        size = ">H" if magic == LONG_TOPIC_MAGIC else ">B"
        (length,), at = struct.unpack_from(size, stored, at), at + struct.calcsize(size)
        return Queue(stored[at : at + length].decode(), "", queue), offset
    except (ValueError, struct.error) as error:
        raise Error(Status.IO, f"a message that cannot be understood: {error}") from error
