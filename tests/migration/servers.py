"""Apache RocketMQ's unmodified servers as processes on loopback, and the LedgerMQ group that they move to.

    namesrv = Nameserver(root, V5).start()           or ledgermq_nameserver(root), which saves a JVM
    master = Broker(root, V5, namesrv).start()       master.address, .store, .conf, .client(), .stop(), .kill()
    group = Target(root, namesrv).start()
    mqmigrate("verify", "--broker", master.address, "--to", group.address)

Import this module first: it puts tests/system/lib on the path. `brokers.run` ends all processes after each test.
"""

import contextlib
import json
import os
import runpy
import subprocess
import sys
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[1]
sys.path.insert(1, str(TOP / "tests/system/lib"))
sys.path.insert(1, str(TOP / "tests/rocketmq"))

import brokers  # noqa: E402 (it needs the path)
import launcher  # noqa: E402 (it needs the path)
from closed import Daemon, answers, write_key  # noqa: E402 (it needs the path)
from hang_guard import guard  # noqa: E402 (it needs the path)
from jvm import compile_class  # noqa: E402 (it needs the path)
from launcher import JARS, V4, V5  # noqa: E402 (it needs the path)

# Importing this file's package would need the shared library.
parse_java_json = runpy.run_path(str(TOP / "client/python/ledgermq/json_of_java.py"))["loads"]

NUMBERS = {V4: "4.9.7", V5: "5.5.0"}
VERSIONS = ("4.5.2", "4.7.1", "4.9.0", V4, "5.1.4", "5.3.3", V5, "5.5.1")
CLUSTER, BROKER_NAME = "DefaultCluster", "broker-a"
ADMIN = ("rocketadmin", "secret-of-the-test")
BOOT_S = guard(180)
MEMORY = ["-Xms128m", "-Xmx384m", "-XX:MaxDirectMemorySize=2g"]  # Each thread that stores keeps a large buffer.
PUT_TOPIC, GET_CONFIG, CLUSTER_INFO, PUT_GROUP = 17, 26, 106, 200


def is_at_least(version, *number):
    return tuple(map(int, NUMBERS.get(version, version).split("."))) >= number


def java(home, version, main, *options):
    """The command that runs a class of RocketMQ, or a file of this folder such as "Fill.java". Logs go below `home`."""
    path = f"{JARS / version}/lib/*"
    if main.endswith(".java"):
        source, classes = HERE / main, TOP / "build/migration" / version
        compile_class(source, path, classes)
        path, main = f"{classes}:{path}", source.stem
    return [*launcher.java(home, path, *MEMORY, *launcher.light_options(home), *options), main]


def until(fn, what, wait_s=BOOT_S):
    """The first true result of fn. A refused request or connection counts as false."""
    return brokers.until(lambda: answers(fn) or time.sleep(0.1), what, wait_s)


def registered_at(port, name):
    """The addresses of a broker name at the nameserver on this port, by id."""
    with contextlib.closing(brokers.Client(port)) as client:
        table = parse_java_json(client.call(CLUSTER_INFO)[1])["brokerAddrTable"]
    return {int(key): address for key, address in table.get(name, {}).get("brokerAddrs", {}).items()}


class Server(launcher.Server):
    """A server that ends with its test, and to which the test can send requests."""

    key = tls = None  # These are for client().

    def __init__(self, root, version, name, role, settings):
        super().__init__(root, name, role, JARS / version, settings)
        self.version, self.port = version, settings["listenPort"]
        self.address = f"127.0.0.1:{self.port}"
        self.archive, self.class_list = self.jars / f"{role}.jsa", Path(self.home, "classes.txt")

    def sharing_option(self):
        """Class data sharing makes a start cheaper. The first one lists its classes, and a JVM ignores a stale archive."""
        return f"-XX:SharedArchiveFile={self.archive}" if self.archive.exists() else f"-XX:DumpLoadedClassList={self.class_list}"

    def archive_classes(self):
        """It costs as much as several starts, so it is done only where the jars are kept."""
        if "ROCKETMQ_JARS" not in os.environ or self.archive.exists() or not self.class_list.exists():
            return
        whole_lines, partial = Path(self.home, "archived.txt"), self.archive.with_suffix(f".{self.process.pid}")
        whole_lines.write_text(self.class_list.read_text().rpartition("\n")[0] + "\n")
        # A JVM reports errors about an archive that was made with other options for modules.
        command = launcher.java(self.home, f"{JARS / self.version}/lib/*", *launcher.LIGHT_JVM, "-Xshare:dump",
                                f"-XX:SharedClassListFile={whole_lines}", f"-XX:SharedArchiveFile={partial}")
        subprocess.run(command, stdout=subprocess.DEVNULL, check=True)
        partial.replace(self.archive)

    def options(self):
        tls = [] if any("-Dtls." in option for option in self.jvm_options) else [launcher.NO_TLS]
        return [*MEMORY, *launcher.light_options(self.home), self.sharing_option(), *tls, *self.jvm_options]

    def spawn(self, keep_conf=False):
        self.jars = JARS / self.version  # A test may change the version between starts.
        brokers.PROCESSES.append(super().spawn(keep_conf).process)
        return self

    def client(self, **options):
        return brokers.Client(self.port, **{"key": self.key, "tls": self.tls} | options)

    def call(self, code, fields=None, body=b""):
        with contextlib.closing(self.client()) as client:
            return client.call(code, fields, body)

    def json(self, code, fields=None):
        return parse_java_json(self.call(code, fields)[1])


class Nameserver(Server):
    """With `controller` (V5 only), it also runs a Controller, on the port + 2."""

    def __init__(self, root, version, port=9876, controller=False, **settings):
        name = f"namesrv-{port}"
        own = {"listenPort": port, "bindAddress": "127.0.0.1", "kvConfigPath": f"{root}/{name}/kv.json"}
        self.controller = f"127.0.0.1:{port + 2}"
        if controller:
            own |= {"enableControllerInNamesrv": "true", "controllerDLegerGroup": "controllers",
                    "controllerDLegerPeers": f"n0-{self.controller}", "controllerDLegerSelfId": "n0",
                    "controllerStorePath": f"{root}/{name}/controller", "mappedFileSize": 1 << 20,
                    "scanNotActiveBrokerInterval": 1000}
        super().__init__(root, version, name, "namesrv", own | settings)


class Broker(Server):
    """A master, unless the settings say otherwise. It listens on 10911 + 10 * number, and needs no nameserver."""

    def __init__(self, root, version, namesrv=None, number=0, store=None, **settings):
        name, port = f"rocketmq-{number}", 10911 + 10 * number
        self.root, self.store = root, store or f"{root}/{name}/store"
        own = {"brokerClusterName": CLUSTER, "brokerName": BROKER_NAME, "brokerId": 0, "listenPort": port,
               "haListenPort": port + 1, "bindAddress": "127.0.0.1", "brokerIP1": "127.0.0.1", "brokerIP2": "127.0.0.1",
               "storePathRootDir": self.store, "mappedFileSizeCommitLog": 1 << 20, "mappedFileSizeConsumeQueue": 20_000,
               "mappedFileSizeTimerLog": 1 << 20, "maxHashSlotNum": 1000, "maxIndexNum": 400_000,
               "transactionMetricFlushInterval": 300,  # RocketMQ 5.5 keeps a processor busy for the first interval.
               # A busy machine or a rather full disk must not fail sends.
               "brokerFastFailureEnable": "false", "osPageCacheBusyTimeOutMills": 30_000, "diskMaxUsedSpaceRatio": 95}
        if not is_at_least(version, 4, 9, 2):
            own["storePathCommitLog"] = f"{self.store}/commitlog"
        if namesrv:
            own["namesrvAddr"] = namesrv.address
        super().__init__(root, version, name, "broker", own | settings)
        # The other kinds register only after an election.
        is_elected = "true" in (settings.get("enableDLegerCommitLog"), settings.get("enableControllerMode"))
        self.awaits_registration = "namesrvAddr" in self.settings and not is_elected

    def options(self):
        return super().options() + (launcher.HOT_LOOPS if is_at_least(self.version, 5) else [])

    def wait(self):
        super().wait()
        self.archive_classes()
        if not is_at_least(self.version, 5):  # It fails this request in its first second.
            until(self.runtime, f"{self.name} has statistics")
        if self.awaits_registration:  # RocketMQ 5 may boot before it has found its nameservers, and registers 10 s later.
            until(self.is_registered, f"{self.name} has registered")
            self.awaits_registration = False  # After a restart, a migration may have taken its place in the route.
        return self

    def is_registered(self):
        ports = (int(address.rpartition(":")[2]) for address in self.settings["namesrvAddr"].split(";"))
        return all(self.address in registered_at(port, self.settings["brokerName"]).values() for port in ports)

    def slave(self, number=1, **settings):
        """A slave of this master, not started. It needs a nameserver: RocketMQ 5.5 does not connect by haMasterAddress."""
        own = {key: self.settings[key] for key in ("namesrvAddr", "brokerName", "mappedFileSizeCommitLog")}
        own |= {"brokerId": number, "brokerRole": "SLAVE"}
        return Broker(self.root, self.version, number=number, **own | settings)

    def with_acl(self):
        """Call it before the start: ACL 1.0, or 2.0 from 5.3 on. The file `key_file` then has the key ADMIN."""
        self.key, self.key_file = ADMIN, write_key(f"{self.root}/{self.name}.key", ADMIN)
        if not is_at_least(self.version, 5, 3):
            Path(self.home, "conf").mkdir(parents=True, exist_ok=True)
            account = f"accounts:\n- accessKey: {ADMIN[0]}\n  secretKey: {ADMIN[1]}\n  admin: true\n"
            Path(self.home, "conf/plain_acl.yml").write_text(account)
            self.settings["aclEnable"] = "true"
            return self
        for part in ("authentication", "authorization"):
            provider = f"org.apache.rocketmq.auth.{part}.provider.Local{part.title()}MetadataProvider"
            self.settings |= {f"{part}Enabled": "true", f"{part}MetadataProvider": provider}
        self.settings["initAuthenticationUser"] = json.dumps({"username": ADMIN[0], "password": ADMIN[1]})
        self.settings["innerClientAuthenticationCredentials"] = json.dumps({"accessKey": ADMIN[0], "secretKey": ADMIN[1]})
        return self

    def config(self):
        return dict(line.split("=", 1) for line in self.call(GET_CONFIG)[1].decode().splitlines() if "=" in line)

    def runtime(self):
        return self.json(brokers.RUNTIME_INFO)["table"]

    def log_end(self):
        return int(self.runtime()["commitLogMaxOffset"])

    def is_master(self):
        config = self.config()
        return config["brokerRole"] != "SLAVE" and config["brokerId"] == "0"

    def create_topic(self, topic, queues=4, **fields):
        own = {"topic": topic, "defaultTopic": "TBW102", "readQueueNums": queues, "writeQueueNums": queues, "perm": 6}
        self.call(PUT_TOPIC, own | {"topicFilterType": "SINGLE_TAG", "topicSysFlag": 0, "order": "false"} | fields)

    def create_group(self, group, **fields):
        self.call(PUT_GROUP, body=json.dumps({"groupName": group} | fields).encode())


def controller_brokers(root, namesrv, count=2, **settings):
    """Brokers in Controller mode, not started. `namesrv` has the Controller."""
    own = {"enableControllerMode": "true", "controllerAddr": namesrv.controller, "brokerId": -1, "brokerRole": "SLAVE",
           "syncBrokerMetadataPeriod": 1000, "checkSyncStateSetPeriod": 1000}
    return [Broker(root, V5, namesrv, number, **own | settings) for number in range(count)]


def dledger_settings(number=0, count=1):
    """Adding these to the settings of a stopped master upgrades it in place."""
    peers = ";".join(f"n{i}-127.0.0.1:{10915 + 10 * i}" for i in range(count))
    return {"enableDLegerCommitLog": "true", "dLegerGroup": BROKER_NAME, "dLegerPeers": peers, "dLegerSelfId": f"n{number}"}


def dledger_brokers(root, version, namesrv=None, count=3, **settings):
    """A DLedger group, not started. One member alone works too."""
    return [Broker(root, version, namesrv, number, **dledger_settings(number, count) | settings) for number in range(count)]


def start_all(servers):
    for server in servers:
        server.spawn()
    return [server.wait() for server in servers]


def master_of(members):
    """Waits until one of the running brokers has been elected."""
    return until(lambda: next((b for b in members if b.process and b.is_master()), None), "a master is elected")


def ledgermq_nameserver(root, port=9876):
    return Daemon(root, "mqnamesrv", port, kvConfigPath=f"{root}/kv.json").start()


class Target(brokers.Group):
    """An empty LedgerMQ group with RocketMQ's names, on standby. `address` is the value of --to."""

    def __init__(self, root, namesrv=None, count=1, **settings):
        own = {"brokerClusterName": CLUSTER, "brokerName": BROKER_NAME, "awaitMigration": "true"}
        own |= {"namesrvAddr": namesrv.address} if namesrv else {}
        super().__init__(root, count, **own | (brokers.STEADY if count > 1 else {}) | settings)
        self.address = ";".join(f"127.0.0.1:{replica.port}" for replica in self.replicas)

    def start(self):
        super().start()
        return self

    def wait(self):
        for replica in self.running():
            replica.alive()
        return until(self.leader, "LedgerMQ has a leader", brokers.WAIT_S)

    def client(self, **options):
        return self.wait().client(**options)


def mqmigrate(*args, status=0, wait_s=BOOT_S):
    """Runs the tool to its end, and returns all that it printed."""
    done = subprocess.run([f"{os.environ['BIN']}/mqmigrate", *map(str, args)], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, timeout=wait_s)
    assert done.returncode == status, f"mqmigrate {args[0]} ended with {done.returncode}, not {status}:\n{done.stdout}"
    return done.stdout


def spawn_mqmigrate(log, *args):
    """Starts the tool, which appends its output to the file `log`."""
    with open(log, "ab") as out:
        process = subprocess.Popen([f"{os.environ['BIN']}/mqmigrate", *map(str, args)], stdout=out, stderr=out)
    brokers.PROCESSES.append(process)
    return process
