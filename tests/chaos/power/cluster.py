"""A nameserver, three replicas, an mqspool and a machine for backups, on the loopback of a network namespace."""

import contextlib
import http.client
import json
import random
import re
import signal
import subprocess
import sys
import time
from collections import Counter
from pathlib import Path
from typing import Any

from ledger import AllowedLoss, Failure, Ledger, Stream
from machine import BIN, Machine, poll
from schedule import MIB, NEARLY_FULL, Profile

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP / "tests/system/lib"))
from brokers import RAFT_STATUS, RUNTIME_INFO, Client, Refused, trusting  # noqa: E402
from hang_guard import guard  # noqa: E402

GROUP, TOPIC, QUEUES = "power", Stream.topic, 5
NAMESRV = "127.0.0.1:20000"
CLIENT_PORT, PEER_PORT, HTTP_PORT = 20100, 20200, 20300  # of n0; n1 and n2 have the next ones
SPOOL_PORT, SPOOL_HTTP_PORT = 20700, 20699
CREATE_TOPIC, UPDATE_CONFIG = 17, 25
LARGE_DISK_BYTES = 2048 * MIB  # of the other machines; a disk takes only the memory that its files need
ANSWER_S = 10
RECOVERY_S = guard(120)  # generous, because the machine may be busy


class Stuck(Failure):
    """A process has ended by itself, or the cluster has not come back by itself."""


def http_get(port: int, path: str) -> str:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=ANSWER_S)
    try:
        connection.request("GET", path)
        return connection.getresponse().read().decode().strip()
    except (OSError, http.client.HTTPException) as error:
        return str(error)
    finally:
        connection.close()


class Cluster:
    def __init__(self, root: Path, profile: Profile, counts: Counter[str]) -> None:
        self.root, self.profile, self.counts = root, profile, counts
        self.ledger = Ledger(sys.maxsize if profile.archives else profile.log_bytes, profile.retains_unread)
        self.cut_since_ready: set[Machine] = set()
        self.clients: dict[Machine, tuple[object, Client]] = {}
        self.credentials: dict[str, Any] = {}
        self.admin: list[str | Path] = [BIN / "mqadmin"]
        root.mkdir(parents=True)
        self.archive_url = f"file://{root}/archive"
        if profile.archives:
            (root / "archive").mkdir()
            (root / "archive.keys").write_text(random.randbytes(32).hex())
        if profile.closed:
            self.make_keys()
        self.replicas = [
            Machine(root, f"n{n}", profile.disk_bytes, [BIN / "mqbroker", "-c", self.configure_replica(n)]) for n in range(3)
        ]
        self.spool = Machine(root, "spool", LARGE_DISK_BYTES, [BIN / "mqspool", "-c", self.configure_spool()])
        self.namesrv = Machine(root, "namesrv", LARGE_DISK_BYTES, [BIN / "mqnamesrv", "-c", self.configure_namesrv()])
        self.vault = Machine(root, "vault", LARGE_DISK_BYTES)
        self.servers = [self.namesrv, *self.replicas, self.spool]

    # ---- settings ----

    def make_keys(self) -> None:
        tls = self.root / "tls"
        peers = ";".join(f"n{n}-127.0.0.1" for n in range(3))
        command = [TOP / "deploy/tls.sh", tls, "--group", GROUP, peers, "--namesrv", "127.0.0.1", "--client", "spool"]
        subprocess.run(list(map(str, command)), check=True, capture_output=True)
        key = dict(re.findall(r"^(\w+)=(.*)$", (tls / "admin.key").read_text(), re.M))
        self.credentials = {"key": (key["accessKey"], key["secretKey"]), "tls": trusting(tls / "ca.pem")}
        variables = [f"LEDGERMQ_ACCESS_KEY_FILE={tls}/admin.key", f"LEDGERMQ_TLS_TRUST_CERT_PATH={tls}/ca.pem"]
        self.admin = ["env", *variables, *self.admin]

    def write_settings(self, name: str, settings: dict[str, object], keys_folder: str = "") -> Path:
        text = "".join(f"{key}={value}\n" for key, value in (settings | {"listenHost": "127.0.0.1"}).items())
        if self.profile.closed and keys_folder:
            text += (self.root / "tls" / keys_folder / "closed.conf").read_text()
        path = self.root / f"{name}.conf"
        path.write_text(text)
        return path

    def store(self, name: str) -> Path:
        return self.root / f"{name}-disk" / "store"

    def configure_replica(self, n: int) -> Path:
        settings = {
            "brokerName": GROUP,
            "brokerIP1": "127.0.0.1",
            "listenPort": CLIENT_PORT + n,
            "fastPortEnable": "false",
            "httpHost": "127.0.0.1",
            "httpPort": HTTP_PORT + n,
            "namesrvAddr": NAMESRV,
            "storePathRootDir": self.store(f"n{n}"),
            "dLegerPeers": ";".join(f"n{i}-127.0.0.1:{PEER_PORT + i}" for i in range(3)),
            "dLegerSelfId": f"n{n}",
            "flushDiskType": "ASYNC_FLUSH" if self.profile.async_flush else "SYNC_FLUSH",
            "mappedFileSizeCommitLog": MIB,
            "logMaxBytes": self.profile.log_bytes,
            # A burst takes a nearly full disk beyond 85 %, where the checker could not tell what may be deleted.
            "cleanFileForciblyEnable": str(self.profile != NEARLY_FULL).lower(),
            "cleanResourceInterval": 500,
            "offsetsGatherMs": 5,
        }
        if not self.profile.retains_unread:
            settings["retainUnreadMessages"] = "false"
        if self.profile.archives:
            settings |= {"archiveUrl": self.archive_url, "archiveKeyFile": self.root / "archive.keys"}
            settings |= {"archiveObjectBytes": MIB, "archiveIntervalMs": 2000, "archiveBackupIntervalMs": 200}
            settings["archiveRestoreWindowMs"] = 20000
        return self.write_settings(f"n{n}", settings, f"{GROUP}-n{n}")

    def configure_spool(self) -> Path:
        settings = {"namesrvAddr": NAMESRV, "dataDir": self.store("spool"), "listenPort": SPOOL_PORT}
        settings |= {"httpPort": SPOOL_HTTP_PORT, "spoolAfterMs": 200, "pollNameServerInterval": 500}
        if self.profile.closed:
            settings["accessKeyFile"] = self.root / "tls/admin.key"
            settings["tlsConfigFile"] = self.root / "tls/client-spool/tls.properties"
        return self.write_settings("spool", settings)

    def configure_namesrv(self) -> Path:
        settings = {"listenPort": NAMESRV.split(":")[1], "httpPort": 0, "kvConfigPath": self.store("namesrv") / "kv.json"}
        return self.write_settings("namesrv", settings, "namesrv-127.0.0.1")

    # ---- questions ----

    def port(self, replica: Machine) -> int:
        return CLIENT_PORT + self.replicas.index(replica)

    def connect(self, replica: Machine) -> Client:
        return Client(self.port(replica), ANSWER_S, **self.credentials)

    def client(self, replica: Machine) -> Client:
        """The main thread's connection to the replica's current process. It is kept, because a TLS handshake is costly."""
        if replica not in self.clients or self.clients[replica][0] is not replica.process:
            self.disconnect(replica)
            self.clients[replica] = replica.process, self.connect(replica)
        return self.clients[replica][1]

    def disconnect(self, replica: Machine) -> None:
        if replica in self.clients:
            self.clients.pop(replica)[1].close()

    def ask(self, replica: Machine, code: int, fields: dict[str, object] | None = None) -> bytes | None:
        """Returns the body of the answer, or None if the request has failed."""
        try:
            return bytes(self.client(replica).call(code, fields)[1])
        except (OSError, Refused):
            self.disconnect(replica)
            return None

    def status(self, replica: Machine) -> dict[str, Any]:
        return dict(json.loads(self.ask(replica, RAFT_STATUS) or "{}"))

    def archive_origin(self) -> str | None:
        """Returns the origin if the archive has all that the leader has applied."""
        table = json.loads(self.ask(self.leader(), RUNTIME_INFO) or "{}").get("table", {})
        has_all = table.get("archiveBackupAgeMs") == "0" and table["archiveSnapshotTime"] != "0"
        return str(table["archiveOrigin"]) if has_all else None

    def adopt_archive(self) -> None:
        """From now on the group deletes what its earlier histories have left."""
        if origin := poll(self.archive_origin, RECOVERY_S):
            with contextlib.suppress(OSError, Refused), contextlib.closing(self.connect(self.leader())) as client:
                client.call(UPDATE_CONFIG, body=f"archiveAdopt={origin}".encode())

    def find_leader(self) -> Machine | None:
        self.check_processes()
        return next((r for r in self.replicas if r.process and self.status(r).get("serving")), None)

    def leader(self) -> Machine:
        if leader := poll(self.find_leader, RECOVERY_S):
            return leader
        raise Stuck(f"no leader within {RECOVERY_S} s: {self.readiness()}")

    def others(self, replica: Machine) -> list[Machine]:
        return [r for r in self.replicas if r is not replica]

    def readiness(self) -> dict[str, str]:
        return {r.name: http_get(HTTP_PORT + n, "/readyz") for n, r in enumerate(self.replicas)}

    def spool_is_empty(self) -> bool:
        self.check_processes()
        return bool(re.search(r"^ledgermq_spool_waiting_messages\S* 0$", http_get(SPOOL_HTTP_PORT, "/metrics"), re.M))

    def check_processes(self) -> None:
        for machine in self.servers:
            if (status := machine.status()) is not None:
                raise Stuck(f"{machine.name} has ended by itself with status {status}: {machine.last_words()}")

    def is_whole(self) -> bool:
        """All replicas are ready, vote, and have what the leader had committed a moment ago."""
        self.check_processes()
        if any(http_get(HTTP_PORT + n, "/readyz") != "ok" for n in range(3)) or not (leader := self.find_leader()):
            return False
        status = self.status(leader)
        if [member["state"] for member in status.get("members", [])] != ["voter"] * 3:
            return False
        followers = map(self.status, self.others(leader))
        return all(s.get("joined") and s["persistedIndex"] >= status["committedIndex"] for s in followers)

    # ---- actions ----

    def begin(self) -> None:
        for machine in [self.namesrv, *self.replicas]:
            machine.start()
        topic = {"topic": TOPIC, "readQueueNums": QUEUES, "writeQueueNums": QUEUES, "perm": 6}
        if not poll(lambda: self.ask(self.leader(), CREATE_TOPIC, topic) is not None, RECOVERY_S):
            raise Stuck("the topic cannot be created")
        self.recover()

    def recover(self) -> None:
        """Starts what does not run, and does nothing else: the cluster has to come back by itself."""
        for machine in self.servers:
            machine.start()
        if not poll(self.is_whole, RECOVERY_S, 0.15):
            raise Stuck(f"not all replicas are back within {RECOVERY_S} s: {self.readiness()}")
        self.cut_since_ready.clear()

    def drain_spool(self) -> None:
        if not poll(self.spool_is_empty, RECOVERY_S):
            raise Stuck(f"the spool is not empty within {RECOVERY_S} s: {self.spool.last_words()}")

    def cut(self, machines: list[Machine], rng: random.Random, silent_s: float = 0, lose_all: bool = False) -> None:
        """Cuts the power of these machines at once. For `silent_s` their connections stay open, as those of a machine
        without power do; then the kill of the processes resets them."""
        for machine in machines:
            machine.disk.tell("off")
        for machine in machines:
            machine.signal(signal.SIGSTOP)
        time.sleep(silent_s)
        for machine in machines:
            machine.signal(signal.SIGKILL)
        for machine in machines:
            machine.note("power cut")
            machine.disk.cut(rng, (0, 100) if lose_all else None)
            machine.reap()
            machine.boot()
        self.counts["power cuts"] += 1
        self.cut_since_ready.update(m for m in machines if m in self.replicas)
        if self.profile.async_flush and len(self.cut_since_ready) >= 2:
            self.ledger.allowed.append(AllowedLoss(time.monotonic(), self.ledger.synced_before, strict_too=False))

    def close(self, keep_disks: bool) -> None:
        for machine in [*self.servers, self.vault]:
            machine.kill()
        for machine in [*self.servers, self.vault]:
            state = machine.disk.tell("state")
            self.counts.update({"unsynced sectors lost": state.sectors_lost, "unsynced names lost": state.names_lost})
            if keep_disks:
                subprocess.run(["cp", "-r", machine.disk.path, f"{machine.disk.path}-kept"], check=False)
            machine.close()
        self.counts.update(self.ledger.counts)
