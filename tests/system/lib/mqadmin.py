"""What the system tests of mqadmin share: a nameserver with a group of three, and the program itself."""

import json
import os
import socket
import subprocess

import brokers
from hang_guard import guard

MQADMIN = os.path.join(os.environ["BIN"], "mqadmin")
MQNAMESRV = os.path.join(os.environ["BIN"], "mqnamesrv")
NAMESRV_PORT, PORT, PEER_PORT = 19460, 19405, 32460
NAMESRV = f"127.0.0.1:{NAMESRV_PORT}"
WAIT_S = guard(60)


def admin(*args, want=0, namesrv=True):
    args = [MQADMIN, *args, *(["-n", NAMESRV] if namesrv else [])]
    env = {k: v for k, v in os.environ.items() if k != "NAMESRV_ADDR"}
    done = subprocess.run(args, capture_output=True, text=True, timeout=WAIT_S, env=env)
    assert done.returncode == want, (args, done.returncode, done.stdout, done.stderr)
    return done.stdout if want == 0 else done.stderr


def value(*args):
    return json.loads(admin(*args, "--json"))


def rows(text, header):
    """Lines behind the header, split at blanks."""
    lines = text.splitlines()
    assert lines[0].split() == header.split(), lines[0]
    return [line.split() for line in lines[1:] if line]


def nameserver_listens():
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", NAMESRV_PORT)) == 0


def start_nameserver(root):
    with open(os.path.join(root, "namesrv.log"), "ab") as log:
        args = [MQNAMESRV, "-D", f"listenPort={NAMESRV_PORT}", "-D", "listenHost=127.0.0.1", "-D", f"kvConfigPath={root}/kv.json"]
        brokers.PROCESSES.append(subprocess.Popen(args, stderr=log, stdout=log))
    brokers.until(nameserver_listens, "the nameserver listens")


def new_group(root, **settings):
    """A nameserver, and three replicas that are not started yet."""
    start_nameserver(root)
    return brokers.Group(root, 3, port=PORT, peer_port=PEER_PORT, namesrvAddr=NAMESRV, **brokers.STEADY | settings)


def await_registered(replicas, leaders):
    def registered():
        done = subprocess.run([MQADMIN, "clusterList", "-n", NAMESRV, "--json"], capture_output=True, text=True, timeout=WAIT_S)
        ids = [r["brokerId"] for r in json.loads(done.stdout)] if done.returncode == 0 else []
        return len(ids) == replicas and ids.count(0) == leaders

    brokers.until(registered, f"{replicas} replicas registered, {leaders} as leader")


def start(root, **settings):
    group = new_group(root, **settings)
    group.start()
    await_registered(3, leaders=1)
    return group
