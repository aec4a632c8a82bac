"""Fetches the peers at pinned versions. What is already in the cache needs no network."""

import os
import subprocess
import sys
from collections.abc import Callable
from functools import partial

from plan import BIN, CACHE, FAILOVER, HERE, LOADS, SYSTEMS, TOP, Load, Plan

sys.path += [str(TOP / "tests/chaos"), str(TOP / "tests/rocketmq"), str(TOP / "tests/system/lib"), str(TOP / "bench")]
import foreign_load
import jvm
import launcher

# The failover benchmark's modules read this when they are imported, and then use the cache as well.
foreign_load.BUILT = CACHE

KAFKA_VERSION, NATS_VERSION = "4.4.0", "2.15.4"
NATS_SERVER = CACHE / f"nats-{NATS_VERSION}/nats-server"
KAFKA_CLASSES, ROCKETMQ_JARS = f"{CACHE}/kafka/lib/*", CACHE / "rocketmq"
JAVA_CLIENT = "java5"
# These are the client libraries of the Java driver, with the folders that have their jars.
LIBRARIES = {"remoting": CACHE / JAVA_CLIENT, "grpc": CACHE / "sdk", "kafka": CACHE / "kafka"}


def fetch_rocketmq() -> None:
    launcher.fetch(launcher.PROXY, ROCKETMQ_JARS)


def fetch_kafka() -> None:
    jvm.copy_jars(HERE / "pom.xml", CACHE / "kafka", f"-Dkafka.version={KAFKA_VERSION}")


def fetch_nats() -> None:
    if not NATS_SERVER.exists():
        subprocess.run(["go", "install", f"github.com/nats-io/nats-server/v2@v{NATS_VERSION}"],
                       env=dict(os.environ, GOBIN=str(NATS_SERVER.parent)), check=True)


def library_of(system: str, load: Load) -> str:
    return "kafka" if SYSTEMS[system].product == "kafka" else "grpc" if load.java_consumer == "grpc" else "remoting"


def driver_class(library: str) -> str:
    return f"{library.title()}Client"


def driver_class_path(library: str) -> str:
    return f"{CACHE}/driver-{library}:{LIBRARIES[library]}/lib/*"


def build_driver(library: str) -> None:
    if library == "grpc":
        jvm.copy_jars(TOP / "tests/clients/sdks/java/pom.xml", LIBRARIES[library])
    elif library == "kafka":
        fetch_kafka()
    else:
        foreign_load.build(JAVA_CLIENT)
    sources = [HERE / f"java/{name}.java" for name in ("Driver", "Step", "Client", driver_class(library))]
    subprocess.run([*jvm.JAVAC, "-cp", driver_class_path(library), "-d", CACHE / f"driver-{library}", *sources], check=True)


STEPS: dict[str, Callable[[], None]] = {
    "rocketmq": fetch_rocketmq, "kafka": fetch_kafka, "nats": fetch_nats, JAVA_CLIENT: partial(foreign_load.build, JAVA_CLIENT),
    **{f"driver-{library}": partial(build_driver, library) for library in LIBRARIES}}


def needs(system: str, load: str) -> list[str]:
    if load == FAILOVER:
        return [SYSTEMS[system].product, JAVA_CLIENT]
    return [SYSTEMS[system].product, *([f"driver-{library_of(system, LOADS[load])}"] if LOADS[load].java_consumer else [])]


def fetch(plan: Plan) -> dict[str, str]:
    """Returns the errors by step."""
    needed = {step for system, loads in plan.loads.items() for load in loads for step in needs(system, load)}
    errors = {}
    for step in sorted(needed & STEPS.keys()):
        print(f"preparing {step} in {CACHE}", flush=True)
        try:
            STEPS[step]()
        except (OSError, subprocess.CalledProcessError) as error:
            errors[step] = f"cannot fetch {step}: {error}"
    return errors


def first_line(*command: str) -> str:
    try:
        return subprocess.run(command, capture_output=True, text=True, check=True).stdout.partition("\n")[0]
    except (OSError, subprocess.CalledProcessError):
        return "unknown"


def versions(plan: Plan) -> dict[str, str]:
    jar = next(CACHE.glob("rocketmq/lib/rocketmq-broker-*.jar"), None)
    return {
        "LedgerMQ": first_line(f"{BIN}/mqbroker", "--version"),
        **({"older LedgerMQ": first_line(f"{plan.before}/mqbroker", "--version")} if plan.before else {}),
        "RocketMQ": jar.stem.rpartition("-")[2] if jar else "not fetched",
        "Kafka": KAFKA_VERSION,
        "librdkafka": first_line("pkg-config", "--modversion", "rdkafka"),
        "NATS": NATS_VERSION,
        "Java": first_line("java", "--version"),
    }
