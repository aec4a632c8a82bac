"""Makes run.sh's namespaces a Kubernetes node, with containerd, the kubelet, kube-proxy and CoreDNS."""

import hashlib
import json
from contextlib import contextmanager
from os import environ
from pathlib import Path

from control_plane import KUBECONFIG, LOGS, NODE_IP, SERVICE_RANGE, TOOLS, TOP, WORK, kubectl, run, spawn, until, write

SOCKET = "/run/containerd/containerd.sock"  # /run and /var/lib are new, empty file systems in these namespaces.
POD_RANGE = "10.244.0.0/16"
CNI_PLUGINS = "/usr/lib/cni"
CNI_NETWORK = {"cniVersion": "0.4.0", "name": "pods"}
CNI_BRIDGE = {"type": "bridge", "bridge": "pods", "isDefaultGateway": True, "hairpinMode": True,
              "ipam": {"type": "host-local", "subnet": POD_RANGE}}
REPOSITORY = "images.test/ledgermq"
BIN = TOP / "build/release/bin"
# The kubelet would set these for the whole machine. It gets files with the values that it wants instead.
KERNEL_SETTINGS = {"vm/overcommit_memory": 1, "vm/panic_on_oom": 0, "kernel/panic": 10, "kernel/panic_on_oops": 1,
                   "kernel/keys/root_maxkeys": 1000000, "kernel/keys/root_maxbytes": 25000000}

CONTAINERD = f"""
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{REPOSITORY}:current"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {{bin_dir = "{CNI_PLUGINS}", conf_dir = "{WORK}/cni"}}
"""
# Answers, including negative ones, are cached for as long as in a cluster made by kubeadm.
COREFILE = f""".:53 {{
    bind {NODE_IP}
    kubernetes cluster.local in-addr.arpa {{
        kubeconfig {KUBECONFIG} test
        ttl 30
    }}
    cache 30
}}
"""


def isolate_files():
    for directory in "/run", "/var/lib":
        run("mount", "-t", "tmpfs", "node", directory)
    # Otherwise the first `ip netns add` binds this directory onto itself. That hides the mounts of the pods that exist
    # by then, and containerd can never remove them.
    run("mount", "--mkdir", "--make-shared", "-t", "tmpfs", "netns", "/run/netns")
    run("mount", "--bind", LOGS, "/var/log")
    for name, value in KERNEL_SETTINGS.items():
        run("mount", "--bind", write(f"kernel/{name}", value), f"/proc/sys/{name}")
    resolver = f"nameserver {NODE_IP}\nsearch cluster.local\noptions ndots:5\n"
    for name, text in ("resolv.conf", resolver), ("hosts", f"127.0.0.1 localhost\n{NODE_IP} node\n"):
        target = Path("/etc", name).resolve()
        if target.is_relative_to("/run"):  # With systemd-resolved, the link points into the directory that is empty now.
            write(target, text)
        else:
            run("mount", "--bind", write(name, text), target)
    run("hostname", "node")
    for line in Path("/proc/mounts").read_text().splitlines():
        _, path, kind, *_ = line.split()
        if kind in ("cgroup", "cgroup2"):
            Path(path, environ["CGROUP"]).mkdir(exist_ok=True)


def make_network():
    """Each new pod gets an address that no pod had before."""
    run("ip", "-batch", "-", stdin=f"link add pods address 02:00:00:00:00:01 type bridge\naddress add {NODE_IP}/16 dev pods\n"
                                   f"link set pods up\nroute add {SERVICE_RANGE} dev pods\n")
    Path("/proc/sys/net/bridge/bridge-nf-call-iptables").write_text("1")
    write("cni/pods.conflist", CNI_NETWORK | {"plugins": [CNI_BRIDGE]})


@contextmanager
def pod_network(name):
    """Yields the command that runs a program in a network namespace like a pod's, whose interfaces never change."""
    path = f"/run/netns/{name}"

    def call_plugin(command):
        run("env", f"CNI_COMMAND={command}", f"CNI_CONTAINERID={name}", f"CNI_NETNS={path}", "CNI_IFNAME=eth0",
            f"CNI_PATH={CNI_PLUGINS}", f"{CNI_PLUGINS}/bridge", stdin=json.dumps(CNI_NETWORK | CNI_BRIDGE))

    run("ip", "netns", "add", name)
    try:
        run("ip", "-netns", name, "link", "set", "lo", "up")
        call_plugin("ADD")
        yield "nsenter", f"--net={path}"
    finally:
        call_plugin("DEL")
        run("ip", "netns", "delete", name)


def ctr(*arguments):
    return run("ctr", "--address", SOCKET, "--namespace", "k8s.io", *arguments)


def image_root(tag, programs):
    """Returns the root file system that the Dockerfile would make of these programs."""
    root = WORK / f"root-{tag}"
    run(TOP / "deploy/dist/image-root.sh", root, *programs)
    return root


def import_image(tag, root):
    """The image's command makes it usable as a pod's sandbox, too."""
    manifest = [{"Config": "config.json", "RepoTags": [f"{REPOSITORY}:{tag}"], "Layers": ["layer.tar"]}]
    folder = write(f"image-{tag}/manifest.json", manifest).parent
    run("tar", "-C", root, "-cf", folder / "layer.tar", ".")
    digest = hashlib.sha256((folder / "layer.tar").read_bytes()).hexdigest()
    write(folder / "config.json", {
        "os": "linux", "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[run("uname", "-m").strip()],
        "config": {"User": "999:999", "WorkingDir": "/var/lib/ledgermq", "Cmd": ["sleep", "1d"], "Env": ["PATH=/usr/bin:/bin"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{digest}"]}})
    run("tar", "-C", folder, "-cf", f"{folder}.tar", "manifest.json", "config.json", "layer.tar")
    ctr("images", "import", f"{folder}.tar")


def start():
    """No name resolves until start_dns is called."""
    root = image_root("current", [BIN / name for name in ("mqbroker", "mqnamesrv", "mqconsole", "mqadmin", "mqrecover")])
    isolate_files()
    make_network()
    spawn("containerd", "--config", write("containerd.toml", CONTAINERD))
    until(lambda: ctr("version"), "containerd answers")
    import_image("current", root)
    config = write("kubelet.json", {
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": f"unix://{SOCKET}", "address": NODE_IP, "cgroupRoot": "/" + environ["CGROUP"],
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
        "authorization": {"mode": "AlwaysAllow"}, "clusterDNS": [NODE_IP], "clusterDomain": "cluster.local",
        "protectKernelDefaults": True, "oomScoreAdj": 0, "failSwapOn": False, "volumePluginDir": f"{WORK}/plugins",
        "evictionHard": {"nodefs.available": "0%"}, "imageGCHighThresholdPercent": 100})
    spawn(TOOLS / "kubelet", f"--kubeconfig={KUBECONFIG}", f"--config={config}", f"--node-ip={NODE_IP}")
    until(lambda: kubectl("wait", "node/node", "--for=condition=Ready"), "the node is ready")
    spawn(TOOLS / "kube-proxy", f"--kubeconfig={KUBECONFIG}", f"--cluster-cidr={POD_RANGE}", "--oom-score-adj=0",
          "--conntrack-max-per-core=0")


def start_dns():
    spawn(TOOLS / "coredns", "-conf", write("Corefile", COREFILE))


@contextmanager
def partitioned(ip):
    """Drops all traffic between the pod with this address and other pods. The kubelet still reaches it."""
    table = "cut_" + ip.replace(".", "_")
    run("nft", f"table ip {table} {{ chain cut {{ type filter hook forward priority -10; "
               f"ip saddr {ip} drop; ip daddr {ip} drop; }}; }}")
    try:
        yield
    finally:
        run("nft", f"delete table ip {table}")
