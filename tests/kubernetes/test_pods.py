"""The chart on a real node. Each case has a release of its own and runs its steps in order; the cases run side by side."""

import json
import multiprocessing
import os
import shutil
import ssl
import sys
import time
from contextlib import contextmanager
from http.client import HTTPSConnection

import control_plane
import node
from control_plane import KUBECONFIG, LOGS, NODE_IP, TOOLS, TOP, WORK, create, kubectl, refusal, run, until, write
from release import HELM3, REPLICAS, WAIT, finish, passes
from running import RunningRelease, await_traffic

sys.path.insert(0, str(TOP / "tests/system/lib"))
import grpc_client
import releases

DAEMONS = "mqbroker", "mqnamesrv", "mqconsole"
REPAIR_PODS = [f"mq-broker-a-repair-{index}" for index in range(3)]
STANDBYS = [f"mq-broker-a-{number}" for number in (3, 4, 5)]
AWKWARD_TEXT = '/tmp/$(POD_NAME) $$ "a": #b {{ c }} 账'


@contextmanager
def no_failed_sends(loads):
    """The client retries only plain sends, so keyed and transactional ones may fail when a connection closes."""
    await_traffic(loads)
    begun = time.time()
    yield
    await_traffic(loads)
    for load in loads:
        failed = [event for event in load.history().streams["plain"].failed if event.at > begun]
        assert not failed, f"{load.path.stem}: {failed[:3]}"


def assert_no_crashes(release):
    for name, pod in release.get("pods").items():
        assert not any(status["restartCount"] for status in pod["status"]["containerStatuses"]), name


def documented_lines(page, words):
    """Returns the one block of the page that has these words."""
    blocks = (TOP / "docs" / page).read_text().split("```")[1::2]
    (lines,) = (block.removeprefix("sh\n") for block in blocks if words in block)
    return lines


def run_as_operator(release, lines):
    """Runs shell lines beside the packaged chart, with the release's namespace as the default."""
    home = WORK / f"{release.namespace}-operator"
    run(f"{TOOLS}/helm", "package", TOP / "deploy/helm/ledgermq", "--destination", home)
    config = shutil.copy(KUBECONFIG, home / "kubeconfig")
    shell = "env", "-C", home, f"KUBECONFIG={config}", f"PATH={TOOLS}:{os.environ['PATH']}", "bash", "-euc"
    run(*shell, f"kubectl config set-context --current --namespace={release.namespace}")
    return run(*shell, lines)


# ---- The installation page ----


def install_as_documented(release):
    """Runs the page's lines unchanged. The image is on the node already, with the tag that `make dist` gives it."""
    version = run(node.BIN / "mqbroker", "--version").split()[1]
    node.ctr("images", "tag", f"{node.REPOSITORY}:current", f"registry.example.com/ledgermq:{version}")
    # The default anti-affinity needs three nodes, but does not apply to a node without this label.
    kubectl("label", "node/node", "kubernetes.io/hostname-")
    shown = run_as_operator(release, documented_lines("operate/install.md", "helm install"))
    assert all(f"{pod}.{release.namespace}.svc:10911" in shown for pod in REPLICAS), shown
    assert_no_crashes(release)


def send_as_the_notes_say(release):
    lines = release.helm("get", "notes", "mq").partition("as app.key:\n")[2].partition("\n\n")[0]
    shown = run_as_operator(release, f"exec 2>&1\n{lines}\nstat -c %a app.key\ngrep -c secretKey app.key")
    assert "1 message acknowledged" in shown and shown.split()[-2:] == ["600", "1"], shown
    assert "TLS only" in refusal(run, node.BIN / "mqadmin", "clusterList", "-n", f"mq-namesrv.{release.namespace}.svc:9876")


def delete_a_pod_while_another_drains(release):
    first, second, _ = REPLICAS
    until(lambda: release.probe(first, "/stopz") == "ok", "a replica may stop")
    release.kubectl("delete", "pod", first, "--wait=false")
    until(lambda: "stopping" in release.probe(first, "/groupz"), "the first pod drains")
    release.kubectl("delete", "pod", second, "--wait=false")
    until(lambda: "stopping" in release.probe(second, "/groupz"), "the second pod drains")
    assert "stopping" not in release.probe(first, "/groupz")


def uninstall(release):
    """No replica comes back, so the hooks must not wait for all of quorumWaitSeconds."""
    until(lambda: all(release.probe(pod, path) == "ok" for pod in REPLICAS for path in ("/groupz", "/stopz")), "all are back")
    release.helm("uninstall", "mq")
    until(lambda: not release.get("pods"), "the pods are gone")


# ---- Restarts and lost pods under load ----


def install_plain(release):
    release.upgrade(broker={"settings": {"storePathBackup": AWKWARD_TEXT, "maxMessageSize": 8388608}})
    assert_no_crashes(release)
    assert release.admin("clusterList").count("broker-a ") == 3
    assert f"={AWKWARD_TEXT}\n" in release.execute(REPLICAS[0], "env")
    status = release.execute(REPLICAS[0], "cat", "/proc/1/status")
    for line in "Uid:\t999", "CapEff:\t0000000000000000", "NoNewPrivs:\t1", "Seccomp:\t2":
        assert line in status, line
    assert "Read-only" in refusal(release.execute, REPLICAS[0], "touch", "/file")
    for pod in REPLICAS[0], "mq-namesrv-0":
        lines = [json.loads(line) for line in release.kubectl("logs", pod).splitlines()]
        assert lines and "unknown" not in str(lines), lines


def roll_while_a_replica_is_away(release):
    """Kubernetes deletes the last pod at once. It must keep voting until the first one is back."""
    first, _, last = REPLICAS
    address = release.addresses()[last]
    with node.partitioned(release.addresses()[first]):
        until(lambda: "n0 does not answer" in release.probe(last, "/stopz"), "the group misses n0")
        release.kubectl("rollout", "restart", "statefulset/mq-broker-a")
        until(lambda: "sleep 1" in release.execute(last, "ps", "-o", "args").splitlines(), "the preStop hook waits")
        assert release.probe(last, "/groupz") == "ok" and release.addresses()[last] == address
        assert "disruption budget" in refusal(release.evict, REPLICAS[1])
    release.settle()


def faults_under_load(release):
    with release.java_load("java5", "java49") as loads:
        before = release.addresses()
        with no_failed_sends(loads):
            release.restart()
        assert not set(before.values()) & set(release.addresses().values())
        with no_failed_sends(loads):
            leader = release.leader()
            release.kubectl("delete", "pod", leader)
            release.await_ready(leader)
        leader = release.leader()
        release.lose_volumes(leader)
        release.await_ready(leader)
        roll_while_a_replica_is_away(release)
    assert_no_crashes(release)


# ---- From the last release to a secured cluster ----


def import_previous_image(programs):
    node.import_image("previous", node.image_root("previous", [programs / name for name in (*DAEMONS, "mqadmin")]))


def upgrade_from_the_last_release(release):
    release.program = HELM3
    release.upgrade(image={"tag": "previous"}, nameserver={"replicas": 2})
    assert release.execute(REPLICAS[0], "mqbroker", "--version") != run(node.BIN / "mqbroker", "--version")
    with release.java_load("java5"):
        release.upgrade(image={"tag": "current"})
    assert [release.probe(pod, "/groupz") for pod in REPLICAS] == ["ok"] * 3


def secure_in_steps(release):
    release.upgrade(security={"mode": "permissive"})
    authority = write("java-ca.crt", release.secret("mq-tools-tls", "ca.crt"))
    os.environ["JAVA_TOOL_OPTIONS"] = ("-Dtls.enable=true -Dtls.test.mode.enable=false -Dtls.client.authServer=true "
                                       f"-Dtls.client.trustCertPath={authority}")
    with release.java_load("java49") as loads, no_failed_sends(loads):
        release.upgrade(security={"mode": "calling"})
    release.upgrade(security={"mode": "enforcing"})
    assert "BODY" in release.admin("consumeMessage", "-t", "java5_plain", "-c", "1")
    assert "TLS only" in refusal(run, node.BIN / "mqadmin", "clusterList", "-n", f"mq-namesrv.{release.namespace}.svc:9876")


# ---- Disasters of a secured cluster ----


def send(release, body):
    assert "SEND_OK" in release.admin("sendMessage", "-t", "Payments", "-p", body)


def bodies(release):
    lines = release.admin("consumeMessage", "-t", "Payments").splitlines()
    return sorted(line.rpartition("BODY: ")[2] for line in lines if "BODY: " in line)


def backups(release):
    return WORK / "volumes" / release.get("pvc/backups")["spec"]["volumeName"] / "mq-broker-a"


def install_secured(release):
    create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups", "namespace": release.namespace},
            "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
    release.upgrade(security={"mode": "enforcing"}, external={"type": "NodePort", "host": NODE_IP}, nameserver={"replicas": 1},
                    backup={"enabled": True, "existingClaim": "backups", "keep": 1, "schedule": "0 0 29 2 *"})
    assert_no_crashes(release)
    release.make_topic("Payments")
    send(release, "first")


def clients_outside(release):
    authority = write("ca.crt", release.secret("mq-tools-tls", "ca.crt"))
    key = write("admin.key", release.secret("mq-keys", "admin.key"))
    tool = "env", f"LEDGERMQ_TLS_TRUST_CERT_PATH={authority}", f"NAMESRV_ADDR={NODE_IP}:30900", node.BIN / "mqadmin"
    route = run(*tool, "topicRoute", "-t", "Payments")
    assert ".svc" not in route
    for port in 30910, 30911, 30912, 30915:
        assert f"{NODE_IP}:{port}" in route, route
        run(*tool, "brokerStatus", "-b", f"{NODE_IP}:{port}", "--accessKeyFile", key)
    assert "BODY: first" in run(*tool, "consumeMessage", "-t", "Payments", "--accessKeyFile", key)
    assert "not signed" in refusal(run, *tool, "sendMessage", "-t", "Payments", "-p", "unsigned")


def console_login(release):
    host, password = f"mq-console.{release.namespace}.svc:8082", release.secret("mq-keys", "console-password")
    context = ssl.create_default_context(cadata=release.secret("mq-tools-tls", "ca.crt"))

    def request(method, path, body, headers):
        connection = HTTPSConnection(host, context=context, timeout=30)
        connection.request(method, path, body, headers)
        return connection.getresponse()

    response = request("POST", "/api/v1/session", json.dumps({"user": "admin", "password": password}),
                       {"Origin": f"https://{host}", "Content-Type": "application/json"})
    assert response.status == 200, response.read()
    cookie = {"Cookie": response.headers["Set-Cookie"].partition(";")[0]}
    until(lambda: b"Payments" in request("GET", "/api/v1/topics", None, cookie).read(), "the console sees the topic")
    assert "password" not in release.kubectl("logs", "mq-console-0", "--all-containers")


def back_up(release):
    kept = []
    for job in "older", "newer":
        release.kubectl("create", "job", job, "--from=cronjob/mq-backup")
        release.kubectl("wait", f"job/{job}", "--for=condition=Complete", "--timeout=120s")
        kept += backups(release).iterdir()
    assert len(kept) == 2 and kept[0] < kept[1], kept
    send(release, "second")


@contextmanager
def maintenance(release, pods=REPLICAS, wait=True):
    release.upgrade(broker={"maintenance": True})
    until(lambda: not set(pods) & set(release.get("pods")), "the brokers have stopped")
    yield
    release.apply(*(WAIT if wait else ()), broker={"maintenance": False})


def two_volumes_lost_and_the_third_pod_away(release):
    """The release has had no upgrade yet, so its pods have the very settings with which the group began."""
    survivor, *others = REPLICAS
    waiting = f"waits for n0 at {survivor}.{release.namespace}.svc:40911"
    with node.partitioned(release.addresses()[survivor]):
        release.lose_volumes(*others)
        until(lambda: all(release.probe(pod, "/readyz").splitlines()[0].endswith(waiting) for pod in others),
              "the empty replicas reach each other, and wait")
        refusal(release.execute, others[0], "mqadmin", "waitReady", "-b", f"{others[0]}.{release.namespace}.svc:10911", "-w", "5")
    until(lambda: all("waits for all replicas" in release.probe(pod, "/readyz") for pod in others), "they reach the survivor")
    lines = documented_lines("operate/containers.md", "force-quorum").splitlines()
    run_as_operator(release, "\n".join(line for line in lines if "mqrecover restore" not in line))
    assert bodies(release) == ["first", "second"]


def reinstall_over_kept_volumes(release):
    release.helm("uninstall", "mq")
    until(lambda: not release.get("pods", "-l", "statefulset.kubernetes.io/pod-name"), "the pods are gone")
    release.upgrade()
    assert until(lambda: bodies(release), "the Services' old addresses have expired") == ["first", "second"]


def all_volumes_lost(release):
    release.lose_volumes(*REPLICAS)
    until(lambda: all("needs a restore" in release.probe(pod, "/readyz") for pod in REPLICAS), "all wait")
    (backup,) = backups(release).iterdir()
    with maintenance(release):
        for pod in REPAIR_PODS:
            release.execute(pod, "mqrecover", "restore", "-i", "-", "--yes", stdin=backup.read_bytes())
    assert bodies(release) == ["first"]


# ---- Growing ----


def add_a_group(release):
    before = release.addresses()
    release.upgrade(groups=["broker-a", "Raft_01"])
    assert before.items() < release.addresses().items(), "a running pod was replaced"
    release.make_topic("Wide")
    connection = grpc_client.Connection(8081, f"mq-broker-a.{release.namespace}.svc", metadata={"x-mq-client-id": "test"})
    queues = connection.unary("/apache.rocketmq.v2.MessagingService/QueryRoute", {1: {2: "Wide"}}).messages(2)
    hosts = {address.text(1) for queue in queues for address in queue.message(4).message(3).messages(2)}
    assert hosts == {f"{name}.{release.namespace}.svc" for name in ("mq-broker-a", "mq-raft-01")}, hosts


def roll_back_a_bad_setting(release):
    """The rollout must stop at the first pod, and the rollback must replace that pod although it never became ready."""
    before = release.addresses()
    release.apply(groupOverrides={"broker-a": {"settings": {"flushDiskType": "SOMETIMES"}}})
    until(lambda: "SOMETIMES" in json.dumps(release.get(f"pod/{REPLICAS[2]}")["status"]), "the pod's status names the cause")
    assert "SEND_OK" in release.admin("sendMessage", "-t", "Wide", "-p", "x", "-b", "broker-a", "-i", "0")
    release.helm("rollback", "mq", *WAIT)
    release.settle()
    assert [name for name, address in release.addresses().items() if address != before[name]] == [REPLICAS[2]]


# ---- Two sites ----


def add_a_standby_site(east):
    """Runs the page's lines, with a domain for each site. The one node cannot be in two zones, so no label is required."""
    east.upgrade(security={"mode": "enforcing"}, console={"enabled": False},
                 site={"zoneLabel": "", "domain": f"{east.namespace}.svc.cluster.local"},
                 broker={"drainSeconds": 1, "quorumWaitSeconds": 20})
    east.make_topic("Payments")
    send(east, "first")
    west = east.standby = RunningRelease("west")
    lines = documented_lines("operate/kubernetes.md", "site.firstReplica")
    for zone, release in ("east", east), ("west", west):
        lines = lines.replace(f"-n {zone}", f"-n {release.namespace}").replace(f".{zone}.", f".{release.namespace}.")
        lines = lines.replace(f"site.zone={zone}", f"site.zone={zone},site.domain={release.namespace}.svc.cluster.local")
    notes = run_as_operator(east, lines)
    for release in east, west:
        release.values = json.loads(release.helm("get", "values", "mq", "-o", "json"))
    until(lambda: all("the store is new" in west.probe(pod, "/readyz") for pod in STANDBYS), "the standbys wait")
    run_as_operator(west, "\n".join(line for line in notes.splitlines() if "addStandby" in line))
    west.settle()


def leads(release, pods):
    return any(release.probe(pod, "/leaderz") == "ok" for pod in pods)


def upgrade_both_after_a_switch(east):
    west = east.standby
    east.admin("switchSite", "-z", "west")
    for release in east, west:
        release.apply(broker={"podAnnotations": {"restart": "1"}})
    for release in east, west:
        release.settle()
        assert_no_crashes(release)
    assert leads(west, STANDBYS)
    send(east, "second")


def promote_and_take_back(east):
    west, repair_pods = east.standby, [f"mq-broker-a-repair-{number}" for number in (3, 4, 5)]
    with maintenance(west, STANDBYS, wait=False):
        until(lambda: east.admin("promoteSite", "-z", "east"), "the east is promoted")
    until(lambda: all("replica is fenced" in west.probe(pod, "/readyz") for pod in STANDBYS), "the west is fenced")
    with maintenance(west, STANDBYS):
        for pod in repair_pods:
            west.execute(pod, "mqrecover", "export-lost", "-o", "/var/lib/ledgermq/lost.jsonl")
            west.execute(pod, "mqadmin", "resendLost", "-f", "/var/lib/ledgermq/lost.jsonl")
            west.execute(pod, "mqrecover", "rejoin", "--yes")
    west.settle()
    assert leads(east, REPLICAS) and bodies(east) == ["first", "second"]


CASES = {
    "manual": [install_as_documented, send_as_the_notes_say, delete_a_pod_while_another_drains, uninstall],
    "faults": [install_plain, faults_under_load, add_a_group, roll_back_a_bad_setting],
    "upgrades": [upgrade_from_the_last_release, secure_in_steps],
    "disasters": [install_secured, clients_outside, console_login, back_up, two_volumes_lost_and_the_third_pod_away,
                  reinstall_over_kept_volumes, all_volumes_lost],
    "sites": [add_a_standby_site, upgrade_both_after_a_switch, promote_and_take_back],
}


def run_case(name):
    """Returns a verdict for each step. Those after a failure count as failed."""
    release, steps = RunningRelease(name), CASES[name]
    for index, step in enumerate(steps):
        if not passes(f"{name}: {step.__name__}", step, release):
            (LOGS / f"{name}.txt").write_text(release.kubectl("describe", "pods"))
            print(release.kubectl("get", "pods"), f"The logs are in {LOGS}.")
            return [True] * index + [False] * (len(steps) - index)
    return [True] * len(steps)


def main():
    names = sys.argv[1:] or list(CASES)
    assert set(names) <= set(CASES), f"the cases are {list(CASES)}"
    previous = releases.programs(releases.commits()[-1], *DAEMONS, "mqadmin")
    control_plane.start()
    node.start()
    import_previous_image(previous)
    with multiprocessing.Pool(len(names)) as pool:
        results = pool.map_async(run_case, names, chunksize=1)
        until(lambda: all("name not resolved" in kubectl("-n", name, "logs", pod) for name in names for pod in REPLICAS),
              "all brokers have started without DNS")
        node.start_dns()
        finish([verdict for verdicts in results.get() for verdict in verdicts])


if __name__ == "__main__":
    main()
