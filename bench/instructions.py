"""Counts with Callgrind the instructions that one broker's event loop spends on a message.

On a busy machine the counts of single sends repeat within 2 %, and those of a batch or a receive may be 7 % higher.
That of a pull varies threefold, and only its worst has a budget.
The profiles stay in OUT/run-instructions, for callgrind_annotate.
"""
import contextlib
import json
import os
import re
import shutil
import socket
import struct
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

from measure import OUT, programs, report
from signatures import add_sender, key_file

MESSAGES = int(os.environ.get("COUNTED", "20000"))
WARM_UP = 2000
CONNECTIONS, WINDOW = 8, 64
BODY_BYTES = 128
NAMESRV_PORT, PORT, GRPC_PORT, HTTP_PORT = (int(os.environ.get("PORT_BASE", "29000")) + n for n in (0, 10, 20, 30))
ADDRESS = f"127.0.0.1:{NAMESRV_PORT}"
START_WITHIN_S = 120
ROOT = Path(OUT, "run-instructions")


def program(name: str) -> str:
    return os.path.join(programs(), name)


def run(*command: str | int | Path) -> None:
    subprocess.run([str(word) for word in command], check=True, stdout=subprocess.DEVNULL, stderr=subprocess.STDOUT)


def send(count: int, *options: str) -> None:
    run(program("mqperf"), "produce", "-n", ADDRESS, "-t", "T", "-s", BODY_BYTES, "-c", CONNECTIONS, "-w", WINDOW,
        "-m", count, "--timeout", 60000, "--quiet", *options)


def send_batches(count: int) -> None:
    """One batch for each connection is as many outstanding messages as the other loads have."""
    send(count, "-b", str(WINDOW), "-w", "1")


def send_signed(count: int) -> None:
    """Sends 1 KiB as a Normal user with 21 rules."""
    run(program("mqperf"), "produce", "-n", ADDRESS, "-t", "bench", "-s", 1024, "-c", CONNECTIONS, "-w", WINDOW,
        "-m", count, "--timeout", 60000, "--quiet", "--accessKeyFile", Path(OUT, "sender.key"))


def java_send(number: int) -> bytes:
    """Returns the frame that Java's producer writes with its default settings."""
    fields = {"a": "producers", "b": "T", "c": "TBW102", "d": "4", "e": str(number % 4), "f": "0",
              "g": str(int(time.time() * 1000)), "h": "0", "i": f"UNIQ_KEY\1{number:032X}\2WAIT\1true\2", "j": "0",
              "k": "false", "m": "false", "n": "b"}
    header = json.dumps({"code": 310, "extFields": fields, "flag": 0, "language": "JAVA", "opaque": number,
                         "serializeTypeCurrentRPC": "JSON", "version": 479}, separators=(",", ":")).encode()
    return struct.pack(">II", 4 + len(header) + BODY_BYTES, len(header)) + header + bytes(BODY_BYTES)


def send_as_java(count: int) -> None:
    def connection(numbers: range) -> None:
        with socket.create_connection(("127.0.0.1", PORT)) as peer, peer.makefile("rb") as responses:
            for at in range(0, len(numbers), WINDOW):
                window = numbers[at:at + WINDOW]
                peer.sendall(b"".join(map(java_send, window)))
                for _ in window:
                    header = json.loads(responses.read(struct.unpack(">I", responses.read(4))[0])[4:])
                    if header["code"] != 0:
                        raise RuntimeError(f"a send was refused: {header}")

    with ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(connection, (range(first, count, CONNECTIONS) for first in range(CONNECTIONS))))


def pull(count: int) -> None:
    run(program("mqperf"), "subscribe", "-n", ADDRESS, "-t", "T", "-g", "G", "-m", count, "--quiet")


def grpc_send(count: int) -> None:
    run(program("grpcload"), "send", GRPC_PORT, "T", CONNECTIONS, WINDOW, 600, count)


def grpc_receive(count: int) -> None:
    """Receives batches of 32, and acknowledges each message in a call of its own, as the SDKs do."""
    run(program("grpcload"), "receive", GRPC_PORT, "T", CONNECTIONS, WINDOW // 32, 600, count)


@contextlib.contextmanager
def started(log: Path, *command: str | Path, **environment: str) -> Iterator[subprocess.Popen[bytes]]:
    with log.open("wb") as output, subprocess.Popen(command, env=os.environ | environment, stdout=output,
                                                    stderr=subprocess.STDOUT) as process:
        try:
            yield process
        finally:
            process.terminate()


def await_service(broker: subprocess.Popen[bytes], log: Path, *options: str) -> None:
    deadline = time.monotonic() + START_WITHIN_S
    while subprocess.run([program("mqadmin"), "sendMessage", "-n", ADDRESS, "-t", "first", "-p", "x", *options],
                         check=False, capture_output=True).returncode != 0:
        if broker.poll() is not None or time.monotonic() > deadline:
            raise RuntimeError(f"the broker does not serve; see {log}")
        time.sleep(0.5)


def instructions(name: str, load: Callable[[int], None], stored: int, threads: int) -> float:
    """Returns the loop's instructions for each message of `load`, on a new broker that has `stored` messages.

    `threads` is its serverSelectorThreads."""
    folder = ROOT / name
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    (folder / "namesrv.conf").write_text(f"listenPort={NAMESRV_PORT}\n")
    admin = key_file("admin") if load is send_signed else ""
    key = ("--accessKeyFile", admin) if admin else ()
    access = f"brokerClusterName=RaftCluster\nauthorizationEnabled=true\ninitAuthenticationUserFile={admin}\n" if admin else ""
    (folder / "broker.conf").write_text(
        f"brokerName=b\nbrokerIP1=127.0.0.1\nlistenPort={PORT}\ngrpcServerPort={GRPC_PORT}\nhttpPort={HTTP_PORT}\n"
        f"namesrvAddr={ADDRESS}\nstorePathRootDir={folder / 'store'}\nserverSelectorThreads={threads}\n{access}")
    with (started(folder / "namesrv.log", program("mqnamesrv"), "-c", folder / "namesrv.conf", HOME=str(folder)),
          started(folder / "broker.log", "valgrind", "--tool=callgrind", "--separate-threads=yes", "--instr-atstart=no",
                  f"--callgrind-out-file={folder / 'profile'}", program("mqbroker"), "-c", folder / "broker.conf",
                  LD_PRELOAD=program("small_map.so")) as broker):
        await_service(broker, folder / "broker.log", *key)
        if load is grpc_receive:  # The receives in flight take more than `stored`, and none of them must wait.
            grpc_send(stored + CONNECTIONS * WINDOW)
        else:
            send(stored, *key)
        if admin:
            add_sender(SimpleNamespace(bin=programs(), namesrv=ADDRESS), admin, key_file("sender"))
        run("callgrind_control", "--instr=on", broker.pid)
        load(MESSAGES)
        run("callgrind_control", "--instr=off", broker.pid)
        run("callgrind_control", "--dump", broker.pid)
    shutil.rmtree(folder / "store")
    (total,) = re.findall(r"(?m)^totals: (\d+)", (folder / "profile.1-01").read_text())
    return int(total) / MESSAGES


def section() -> None:
    """Each budget is at most 3 % above a count with GCC 16 on x86-64. A change that lowers a count lowers its budget."""
    report.section("instructions on the event loop, one broker, 512 outstanding")
    if not shutil.which("valgrind"):
        report.miss("valgrind is not installed")
        return
    for name, title, load, stored, threads, budget in (
        ("send", "send of 128 B", send, WARM_UP, -1, 5980),
        ("batch", "the same in a batch of 64", send_batches, WARM_UP, -1, 1670),
        ("json", "the same with Java's JSON header", send_as_java, WARM_UP, -1, 7400),
        ("grpc", "gRPC send of 1 KiB", grpc_send, WARM_UP, -1, 27900),
        ("pull", "pull of 128 B", pull, MESSAGES, -1, 3300),
        ("receive", "gRPC receive of 1 KiB, with its ack", grpc_receive, MESSAGES, -1, 35900),
        ("signed", "signed send of 1 KiB", send_signed, WARM_UP, -1, 32200),
        ("signed-thread", "signed send, with a network thread", send_signed, WARM_UP, 1, 12600),
        ("send-thread", "send of 128 B, with a network thread", send, WARM_UP, 1, 5100),
        ("json-thread", "JSON header, with a network thread", send_as_java, WARM_UP, 1, 4900),
        ("grpc-thread", "gRPC send, with a network thread", grpc_send, WARM_UP, 1, 10900),
        ("receive-thread", "gRPC receive, with a network thread", grpc_receive, MESSAGES, 1, 14300),
    ):
        report.figure(title, instructions(name, load, stored, threads), "a message", most=budget)
