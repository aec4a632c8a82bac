"""A broker group with an archive and a short log, for the tests in tests/system/archive."""

import json
import os
import re
import shutil
import subprocess
from contextlib import closing
from pathlib import Path

from brokers import MAX_OFFSET, PROGRAM, RUNTIME_INFO, STEADY, WAIT_S, Group, Refused, messages, until
from mqadmin import MQADMIN
from recovery import recover

TOPIC_PUT, SEEK_TIME, MIN_OFFSET, EARLIEST, VIEW, QUERY, SEND_BACK, TOPIC_DELETE = 17, 29, 31, 32, 33, 12, 36, 215
RETRY_IMMEDIATELY = 20
SMALL = {"logMaxBytes": "1m", "cleanResourceInterval": 100, "checkpointMs": 50, "archiveObjectBytes": "512k",
         "archiveBackupIntervalMs": 100}
FILLER = b"f" * 100000


def make_topic(client, name, attributes="", queues=2):
    fields = {"topic": name, "defaultTopic": "TBW102", "readQueueNums": queues, "writeQueueNums": queues, "perm": 6}
    client.call(TOPIC_PUT, fields | {"attributes": attributes, "force": "true"})


def bounds(client, topic, queue=0):
    return tuple(int(client.call(code, {"topic": topic, "queueId": queue})[0]["offset"]) for code in (MIN_OFFSET, MAX_OFFSET))


def read(client, topic, queue=0, **options):
    """Returns the bodies by their offsets. It follows the broker's next offset, as RocketMQ's consumers do."""
    (offset, end), found = bounds(client, topic, queue), {}
    while offset < end:
        try:
            fields, data = client.pull(topic, queue, offset, **options)
        except Refused as refused:
            if refused.code != RETRY_IMMEDIATELY:
                raise
            fields, data = refused.fields, b""
        found |= {m["offset"]: m["body"] for m in messages(data)}
        assert int(fields["nextBeginOffset"]) > offset, fields
        offset = int(fields["nextBeginOffset"])
    return found


def write_keys(path, *keys):
    Path(f"{path}.new").write_text("".join(f"{key}\n" for key in keys))
    os.replace(f"{path}.new", path)
    return path


class Archived(Group):
    """Unless archiveUrl is given, the archive is the directory root/archive."""

    def __init__(self, root, count=1, **settings):
        self.root, self.folder = Path(root), Path(root, "archive")
        self.folder.mkdir(exist_ok=True)
        self.settings = {"archiveUrl": f"file://{self.folder}"} | SMALL | STEADY | settings
        super().__init__(root, count, **self.settings)
        self.connection, self.passed_ms = None, 0

    def with_settable_clock(self):
        os.environ.update(CLOCK_OFFSET=str(self.root / "clock"), CLOCK_PASSED=str(self.root / "passed"), NO_SYNCED_COPIES="1")
        for replica in self.replicas:
            replica.program = PROGRAM + "_fragile"
        return self

    def move_clock(self, minutes):
        """Makes the wall clock wrong by so much."""
        write_keys(self.root / "clock", int(minutes * 60000))

    def pass_time(self, minutes):
        """Lets all messages so far age by two minutes or more. The first minute brings the tick that marks them."""
        for step in 1, minutes - 1:
            before_ms = int(self.info()["retentionClockMs"])
            self.passed_ms += int(step * 60000)
            write_keys(self.root / "passed", self.passed_ms)
            self.client.put("filler", b"an idle log would not tick", queues=1)
            until(lambda ms=before_ms + 60000: int(self.info()["retentionClockMs"]) >= ms, "the retention clock ticks")

    @property
    def client(self):
        """A connection to the current leader."""
        leader = until(self.leader, "a leader")
        if not self.connection or self.connection[0] is not leader.process:
            self.connection = leader.process, leader.client()
        return self.connection[1]

    def info(self):
        with closing(until(self.leader, "a leader").client()) as client:
            return json.loads(client.call(RUNTIME_INFO)[1])["table"]

    def archived_bytes(self, topic):
        page = until(self.leader, "a leader").get("/metrics/topics")[1]
        found = re.search(rf'^ledgermq_topic_archived_bytes\{{.*topic="{topic}".* (\d+)$', page, re.M)
        return int(found[1]) if found else 0

    def push_out(self):
        """Sends to another topic until no running replica has what was stored before in its log."""
        end = until(self.leader, "a leader").status()["endPosition"]

        def is_gone():
            for _ in range(4):
                self.client.put("filler", FILLER, queues=1)
            return all(replica.status()["beginPosition"] >= end for replica in self.running())

        until(is_gone, "the log has moved on")

    def await_backup(self):
        until(lambda: self.info()["archiveBackupAgeMs"] == "0", "the archive has everything")

    def objects(self, folder="data"):
        return sorted(self.folder.glob(f"*/*/{folder}/*"))

    def holds(self, text):
        """Returns true if any object has these bytes. It repeats a search during which an object was deleted."""
        while True:
            try:
                return any(text in path.read_bytes() for path in self.objects("*"))
            except FileNotFoundError:
                continue

    def fail_over(self):
        """Kills the leader, and starts it again when another one leads."""
        until(self.leader, "a leader").kill()
        until(self.leader, "another leader")
        return self.start()

    def destroy(self):
        self.end()
        for replica in self.replicas:
            shutil.rmtree(replica.dir, ignore_errors=True)

    def restore(self, *options):
        for replica in self.replicas:
            recover(replica, "restore", "--from", self.settings["archiveUrl"], "--yes", *options)
        return self.start()

    def verify(self, *options, want=0):
        """Returns what `mqadmin verifyBackup` prints."""
        command = [MQADMIN, "verifyBackup", "-i", self.settings["archiveUrl"], *options]
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=WAIT_S, check=False)
        assert done.returncode == want, (done.returncode, done.stdout)
        return done.stdout


class Unarchived(Archived):
    """A group with the same short log and no archive, so that the log carries what is owed."""

    def __init__(self, root, count=1, **settings):
        super().__init__(root, count, **settings)
        for replica in self.replicas:
            del replica.settings["archiveUrl"]


def refused_start(replica, **settings):
    """Returns what a broker says that must not start."""
    said_before = os.path.getsize(replica.log) if os.path.exists(replica.log) else 0
    assert replica.spawn(**settings).wait(timeout=WAIT_S) != 0
    return Path(replica.log).read_bytes()[said_before:].decode()
