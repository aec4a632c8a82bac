"""The systems and loads of the comparison, and the variables that select among them."""

import os
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
TOP = HERE.parents[1]
BIN = Path(os.environ.get("BIN") or TOP / "build/release/bin").resolve()
OUT = Path(os.environ.get("OUT") or TOP / "build/bench-peers").resolve()
CACHE = Path(os.environ.get("PEERS_CACHE") or TOP / "build/peers-cache").resolve()
DATA, LOGS, RESULTS = OUT / "server-data", OUT / "server-logs", OUT / "results.jsonl"
MIB, GIB = 1 << 20, 1 << 30
MIN_SECONDS = 2  # Costs are counted from the end of a run's first second.

Row = dict[str, Any]


@dataclass(frozen=True)
class Load:
    title: str
    connections: int
    window: int = 1
    size: int = 1024
    batch: int = 1
    rate: int = 0
    topics: int = 1
    java_consumer: str = ""  # It is "push", "pop" or "grpc" for java_loads.py.
    first_backlog: int = 0  # That consumer begins with so many messages.
    groups: int = 0  # So many consumer groups read what is sent.
    backlog: int = 0  # A consumer reads so many old messages from the disk, beside the sends.

    @property
    def outstanding(self) -> int:
        return self.connections * self.window * self.batch

    def seconds(self, run_seconds: int) -> int:
        """Loads that measure latency and not capacity take half the time."""
        if self.java_consumer:
            return run_seconds
        return max(MIN_SECONDS, run_seconds // 2) if (self.rate and not self.backlog) or self.outstanding == 1 else run_seconds


OFFERED = {f"offered-{k}k": Load(f"{k},000 a second offered", 1, 4096, rate=1000 * k) for k in (2, 5, 20, 50)}
JAVA_LOADS = {
    "push": Load("Java consumer", 1, java_consumer="push", first_backlog=100_000),
    "pop": Load("Java POP consumer", 1, java_consumer="pop", first_backlog=30_000),
    "grpc": Load("Java gRPC SDK", 1, java_consumer="grpc", first_backlog=10_000),
}
# A turn keeps this order. The many topics come last because they stay in the broker's memory.
# End to end precedes batches, after which RocketMQ's consume queues lag behind its log for seconds.
LOADS = {
    **JAVA_LOADS,
    "one": Load("1 producer", 1),
    **OFFERED,
    "closed": Load("64 producers", 64),
    "pipelined": Load("512 outstanding", 8, 64),
    "small": Load("128 B, 512 outstanding", 8, 64, size=128),
    "e2e": Load("end to end", 8, 64, groups=1),
    "e2e-5": Load("end to end, 5 groups", 8, 64, groups=5),
    "batch": Load("batches", 8, 8, batch=128),
    "deep": Load("32,768 outstanding", 8, 4096),
    "backlog": Load("cold backlog", 1, 4096, rate=5000, backlog=1_000_000),
    "topics": Load("10,000 topics, 512 outstanding", 8, 64, topics=10000),
}
FAILOVER = "failover"


@dataclass(frozen=True)
class System:
    title: str
    product: str
    synced_copies: int  # The copies that it syncs before it answers.
    default_loads: tuple[str, ...]
    copies: int = 3
    partitions: int = 8
    journal: bool = False  # Its data is on ext4 with a journal, on a loop device.
    proxy: bool = False
    secured: bool = False  # It has TLS and authentication.
    archive: bool = False
    is_older: bool = False  # It runs the programs in BEFORE.
    failover_case: str = ""  # A case of bench/failover_case.py.

    def supports(self, load: str) -> bool:
        if load == FAILOVER:
            return bool(self.failover_case)
        if load == "grpc":
            return bool(self.default_loads) and not self.secured and (self.proxy or self.product == "ledgermq")
        if self.product == "bare" and (LOADS[load].groups or LOADS[load].backlog):
            return False
        products = {"push": ("ledgermq", "rocketmq", "kafka"), "pop": ("ledgermq", "rocketmq"), "topics": ("ledgermq",)}
        return bool(self.default_loads) and self.product in products.get(load, (self.product,))


BASIC = ("one", "closed", "pipelined")
DEPTHS = (*BASIC, "small", "batch", "deep")
END_TO_END = ("e2e", "e2e-5")
CHARTED = (*BASIC, "e2e")
SECURED = ("push", *CHARTED)
SYSTEMS = {
    "bare": System("Bare synced log", "bare", 2, (*BASIC, "small")),
    "ledgermq": System("LedgerMQ", "ledgermq", 2, tuple(LOADS), failover_case="floating-kill"),
    "ledgermq-no-address": System("LedgerMQ, no group address", "ledgermq", 2, (), failover_case="none-kill"),
    "ledgermq-groups": System("LedgerMQ, three groups", "ledgermq", 2, ("closed",)),
    "ledgermq-journal": System("LedgerMQ, journal", "ledgermq", 2, BASIC, journal=True),
    "before": System("LedgerMQ, older version", "ledgermq", 2, ("pop", *BASIC), is_older=True),
    "ledgermq-async": System("LedgerMQ, ASYNC_FLUSH", "ledgermq", 0, ("push", *DEPTHS)),
    "kafka": System("Kafka, 8 partitions", "kafka", 0, ("push", *DEPTHS, *END_TO_END, "backlog")),
    "kafka-1": System("Kafka, 1 partition", "kafka", 0, (*DEPTHS, *OFFERED, "e2e"), partitions=1),
    "kafka-fsync": System("Kafka, 8 partitions, fsync", "kafka", 3, (*BASIC, "batch", *END_TO_END)),
    "kafka-1-fsync": System("Kafka, 1 partition, fsync", "kafka", 3, (*BASIC, "batch", *END_TO_END), partitions=1),
    "kafka-1-fsync-journal": System("Kafka, 1 partition, fsync, journal", "kafka", 3, BASIC, partitions=1, journal=True),
    "nats": System("NATS JetStream", "nats", 0, (*BASIC, *OFFERED, "e2e", "backlog")),
    "nats-fsync": System("NATS JetStream, fsync", "nats", 2, (*BASIC, *END_TO_END)),
    "nats-fsync-journal": System("NATS JetStream, fsync, journal", "nats", 2, BASIC, journal=True),
    "dledger": System("RocketMQ DLedger", "rocketmq", 0, ("push", *BASIC, "offered-2k", "offered-5k", "offered-20k", "e2e"),
                      failover_case="rocketmq-kill"),
    "rocketmq-single": System("RocketMQ, one async master", "rocketmq", 0, ("push", *BASIC, "batch", "e2e", "backlog"), copies=1),
    "rocketmq-slave": System("RocketMQ master/slave", "rocketmq", 0, ("push", "pop", *BASIC), copies=2),
    "rocketmq-slave-fsync": System("RocketMQ master/slave, fsync", "rocketmq", 1, (*BASIC, *END_TO_END), copies=2),
    "rocketmq-proxy": System("RocketMQ, one master, fsync, proxy", "rocketmq", 1, ("grpc",), copies=1, proxy=True),
    "ledgermq-tls": System("LedgerMQ, TLS", "ledgermq", 2, SECURED, secured=True),
    "ledgermq-archive": System("LedgerMQ, TLS and bucket", "ledgermq", 2, SECURED, secured=True, archive=True),
    "before-archive": System("LedgerMQ, older version, TLS and bucket", "ledgermq", 2, ("pipelined",), secured=True, archive=True,
                             is_older=True),
    "kafka-tls": System("Kafka, 8 partitions, TLS", "kafka", 0, SECURED, secured=True),
    "kafka-1-tls": System("Kafka, 1 partition, TLS", "kafka", 0, CHARTED, partitions=1, secured=True),
    "nats-tls": System("NATS JetStream, TLS", "nats", 0, CHARTED, secured=True),
    "dledger-tls": System("RocketMQ DLedger, TLS", "rocketmq", 0, CHARTED, secured=True),
    "rocketmq-slave-tls": System("RocketMQ master/slave, client TLS", "rocketmq", 0, SECURED, copies=2, secured=True),
}
# These are the Java loads of the manual, of the headline targets and of rate.svg.
HEADLINE = {"ledgermq": tuple(JAVA_LOADS), "before": tuple(JAVA_LOADS), "rocketmq-slave": ("push", "pop"),
            "rocketmq-proxy": ("grpc",), "ledgermq-archive": ("push",), "kafka": ("push",)}
SYNCED_PEERS = [name for name, system in SYSTEMS.items()
                if system.synced_copies and system.product != "ledgermq" and "e2e" in system.default_loads]


@dataclass(frozen=True)
class Plan:
    loads: dict[str, list[str]]  # These are by system.
    repetitions: int
    run_seconds: int
    warm_seconds: int
    kills: int
    before: str
    extra: str


def read_number(env: Mapping[str, str], variable: str, default: int, least: int, most: int) -> int:
    text = env.get(variable) or str(default)
    if not text.isdecimal() or not least <= int(text) <= most:
        raise ValueError(f"{variable} must be a whole number from {least} to {most}, not {text!r}")
    return int(text)


def read_names(env: Mapping[str, str], variable: str, known: Collection[str]) -> list[str]:
    names = env.get(variable, "").replace(",", " ").split()
    for name in names:
        if name not in known:
            raise ValueError(f"{variable} has the unknown name {name!r}; choose from: {' '.join(known)}")
    return names


def read_plan(env: Mapping[str, str]) -> Plan:
    """Raises ValueError for a variable that is wrong or would have no effect."""
    systems, loads = read_names(env, "SYSTEMS", SYSTEMS), read_names(env, "LOADS", [*LOADS, FAILOVER, "all", "headline"])
    repetitions = read_number(env, "REPETITIONS", 5, 1, 100)
    kills = read_number(env, "KILLS", repetitions, 0, 100)
    before = env.get("BEFORE", "")
    wants_older = before or any(SYSTEMS[name].is_older for name in systems)
    if wants_older and not all(Path(before, name).is_file() for name in ("mqbroker", "mqnamesrv")):
        raise ValueError(f"BEFORE must be a directory with mqbroker and mqnamesrv, not {before!r}")
    available = [*LOADS, FAILOVER] if kills else list(LOADS)
    selected = {}
    for name, system in SYSTEMS.items():
        wanted = available if "all" in loads else loads or [*system.default_loads, FAILOVER]
        if "headline" in loads:
            wanted = [*wanted, *HEADLINE.get(name, ())]
        its_loads = [load for load in available if load in wanted and system.supports(load)]
        if its_loads and (name == "before" or name in (systems or SYSTEMS)) and (before or not system.is_older):
            selected[name] = its_loads
    used = {"all", "headline", *selected, *(load for its_loads in selected.values() for load in its_loads)}
    if unused := [name for name in systems + loads if name not in used]:
        raise ValueError(f"SYSTEMS, LOADS and KILLS leave nothing to run for: {' '.join(unused)}")
    return Plan(selected, repetitions, read_number(env, "RUN_SECONDS", 12, MIN_SECONDS, 600),
                read_number(env, "WARM_SECONDS", 60, 0, 600), kills, before and os.path.abspath(before), env.get("EXTRA", ""))


def rotated[T](items: list[T], repetition: int, repetitions: int) -> list[T]:
    """Spreads the starting points evenly, and reverses every other repetition so that predecessors change too."""
    first = repetition * len(items) // repetitions
    rest = items[first:] + items[:first]
    return rest[::-1] if repetition % 2 and len(items) > 2 else rest
