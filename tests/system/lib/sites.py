"""A group in two sites, each with a nameserver: the east has n0 to n2 and begins with the vote, the west has n3 to n5."""

import json
import os
import re
import shlex
import subprocess
import sys
import urllib.request
from contextlib import closing, suppress
from pathlib import Path

from brokers import PROCESSES, STEADY, TOP, WAIT_S, Client, Refused, Replica, until

sys.path.insert(0, f"{TOP}/tests/chaos")
from chaos_machines import HOSTS, Net, own_network

GROUP, ROUTE, CLUSTER_INFO = "broker-s", 105, 106
RUNBOOK = Path(TOP, "docs/operate/sites.md")
WEB = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def enter_own_network(what):
    """Runs this program again in a network namespace of its own, and returns a `Net` there."""
    if os.environ.get("IN_OWN_NETWORK"):
        return Net()
    unshare = own_network()
    if not unshare:
        print(f"SKIP {what}: this user may make no network namespaces with a bridge and nftables here")
        sys.exit(0)
    return os.execvpe(unshare[0], [*unshare, sys.executable, "-B", *sys.argv], os.environ | {"IN_OWN_NETWORK": "1"})


def procedure(title):
    """Returns the commands under this heading of the manual."""
    section = RUNBOOK.read_text().partition(f"### {title}\n")[2]
    commands = re.search(r"```sh\n(.*?)```", section, re.S)[1].splitlines()
    assert 1 <= len(commands) <= 5, commands
    return commands


class SiteReplica(Replica):
    def __init__(self, root, number, site, **settings):
        super().__init__(root, number, port=19300, peer_port=32300, **settings)
        self.site, self.host, self.http, self.name = site, site.host, 19380 + number, f"n{number}"
        self.peer = f"{self.name}-{self.host}:{self.peer_port}"
        self.settings |= {"zoneName": site.name, "httpPort": self.http}
        self.settings |= dict.fromkeys(("listenHost", "brokerIP1", "httpHost"), self.host)

    def spawn(self, under=(), **overrides):
        return super().spawn([*self.site.under, *under], **overrides)

    def client(self, **options):
        return super().client(host=self.host, **options)

    def get(self, path):
        try:
            with WEB.open(f"http://{self.host}:{self.http}{path}", timeout=WAIT_S) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            return error.code, error.read().decode()
        except OSError as error:
            return 0, str(error)

    def says(self, key):
        """Returns None while it does not answer."""
        with suppress(OSError):
            return self.status().get(key)
        return None


class Site:
    def __init__(self, root, name, index, net):
        self.root, self.name, self.index, self.replicas, self.nameserver = root, name, index, [], None
        self.host = HOSTS[index] if net else "127.0.0.1"
        self.under = ["nsenter", f"--net={net.files[index]}"] if net else []
        self.namesrv_port = 19460 + index

    def start_nameserver(self):
        settings = {"listenHost": self.host, "listenPort": self.namesrv_port, "kvConfigPath": f"{self.root}/{self.name}.json"}
        options = [word for key, value in settings.items() for word in ("-D", f"{key}={value}")]
        with Path(self.root, f"namesrv-{self.name}.log").open("ab") as log:
            self.nameserver = subprocess.Popen([*self.under, f"{os.environ['BIN']}/mqnamesrv", *options], stderr=log, stdout=log)
        PROCESSES.append(self.nameserver)

    def start(self):
        if not self.nameserver:
            self.start_nameserver()
        for replica in self.replicas:
            replica.process = replica.process or replica.spawn()

    def kill(self):
        for replica in self.replicas:
            if replica.process:
                replica.kill()
        self.nameserver.kill()
        self.nameserver.wait()
        self.nameserver = None

    def nameserver_lists(self, replicas):
        with suppress(OSError), closing(Client(self.namesrv_port, host=self.host)) as client:
            listed = client.call(CLUSTER_INFO)[1].decode()
            return all(f'"{r.host}:{r.port}"' in listed for r in replicas)
        return False

    def leader(self):
        return next((r for r in self.replicas if r.process and r.says("serving")), None)


class Sites:
    """With a `net`, each site is one of its namespaces."""

    def __init__(self, root, net=None, standbys=3, **settings):
        self.root, self.net = root, net
        self.east, self.west = Site(root, "east", 0, net), Site(root, "west", 1, net)
        self.namesrv = ";".join(f"{site.host}:{site.namesrv_port}" for site in (self.east, self.west))
        settings = {"namesrvAddr": self.namesrv} | STEADY | settings
        self.east.replicas = [SiteReplica(root, n, self.east, **settings) for n in range(3)]
        self.west.replicas = [SiteReplica(root, 3 + n, self.west, dLegerJoin="true", **settings) for n in range(standbys)]
        self.replicas = self.east.replicas + self.west.replicas
        for replica in self.replicas:
            first_list = self.east.replicas if replica.site is self.east else [replica]
            replica.settings["dLegerPeers"] = ";".join(r.peer for r in first_list)

    def start(self):
        for site in self.east, self.west:
            site.start()
        for replica in self.east.replicas:
            until(replica.ready, f"{replica.name} is ready")
        for site in self.east, self.west:  # A nameserver may have missed the replicas' first attempt to register.
            until(lambda s=site: s.nameserver_lists(self.east.replicas), f"the {site.name}'s nameserver knows the group")
        for replica in self.west.replicas:
            self.follow("Add a standby", {"RaftNode00": GROUP, "n3-198.51.100.10:40911": replica.peer})
        self.settle(self.east)
        return self

    def other(self, site):
        return self.west if site is self.east else self.east

    def spawn(self, *words):
        """A command that names a replica's settings runs in that replica's site."""
        env = os.environ | {"NAMESRV_ADDR": self.namesrv}
        under = next((r.site.under for r in self.replicas if f"{self.root}/broker-{r.name}.conf" in words), [])
        process = subprocess.Popen([*under, f"{os.environ['BIN']}/{words[0]}", *words[1:]], stdout=subprocess.PIPE,
                                   stderr=subprocess.STDOUT, text=True, env=env, cwd=self.root)
        PROCESSES.append(process)
        return process

    def run(self, *words, want=0):
        process = self.spawn(*words)
        said = process.communicate(timeout=4 * WAIT_S)[0]
        assert process.returncode == want, (words, process.returncode, said)
        return said

    def admin(self, *words, want=0):
        return self.run("mqadmin", *words, want=want)

    def follow(self, title, names):
        """Runs a procedure of the manual with our names in the place of its own. Returns what it prints."""
        said = ""
        for line in procedure(title):
            words = shlex.split(re.sub("|".join(map(re.escape, names)), lambda found: names[found[0]], line), comments=True)
            if words[0] == "systemctl":
                replica = self.replicas[int(words[2][-1])]
                replica.stop() if words[1] == "stop" else replica.start()
            else:
                said += self.run(*words)
        return said

    def await_fence(self, site):
        for replica in site.replicas:
            until(lambda r=replica: r.says("superseded") and Path(r.dir, "superseded").exists(), f"{replica.name} is fenced")

    def settings_file(self, replica):
        path = Path(self.root, f"broker-{replica.name}.conf")
        path.write_text("".join(f"{key}={value}\n" for key, value in replica.settings.items()))
        return str(path)

    def take_back(self, replica):
        """Returns the messages that a fenced replica has exported."""
        lost = Path(self.root, f"lost-{replica.name}.jsonl")
        lost.unlink(missing_ok=True)
        until(lambda: self.other(replica.site).host in self.admin("clusterList"), "the nameserver knows the new site")
        self.follow("Take the old site back", {"/etc/ledgermq/RaftNode00.conf": self.settings_file(replica),
                                               "RaftNode00": replica.name, "lost.jsonl": lost.name})
        return [json.loads(line) for line in lost.read_text().splitlines()]

    def states(self, leader):
        return {member["id"]: member["state"] for member in leader.status()["members"]}

    def settle(self, site):
        """Returns the leader once `site` has all the votes, and every running replica is ready and has the leader's log."""
        wanted = {r.name: "voter" if r.site is site else "standby" for r in self.replicas}
        running = [r for r in self.replicas if r.process]
        leader = until(lambda: (found := site.leader()) and self.states(found) == wanted and found, f"{site.name} votes")
        end = leader.status()["committedIndex"]
        for replica in running:
            until(lambda r=replica: r.ready() and (r.says("persistedIndex") or 0) >= end, f"{replica.name} has caught up")
        until(lambda: self.admin("raftStatus", "--json").count('"self"') == len(running), "all have registered")
        return leader

    def cut(self):
        """The sites cannot reach each other. We reach both."""
        self.net.deafen(0, self.west.host)
        self.net.deafen(1, self.east.host)

    def end(self):
        for site in self.east, self.west:
            if site.nameserver:
                site.kill()


def read_all(replica, topic, queue=0):
    with closing(replica.client()) as client:
        return client.read_all(topic, queue)


def is_stored(client, topic, body, **options):
    with suppress(Refused, OSError):
        return client.put(topic, body, **options) >= 0
    return False
