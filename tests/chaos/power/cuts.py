"""The steps that cut power. Each leaves the machines that it has hit switched off, or starting."""

import random

from cluster import Cluster
from load import Load
from machine import Machine, poll
from schedule import NEARLY_FULL

# A cut falls so many changes after one of a file whose name contains this; "" stands for any file.
MOMENTS = [("", 12), ("", 12), (".seg", 4), ("hard", 3), ("data.mdb", 6)]
MOMENT_WAIT_S = 1.2  # a checkpoint comes each second
SILENT_SHARE, SILENT_S = 0.25, 0.8  # long enough for an election
AGAIN_SHARE = 0.2
CHANGES_OF_A_START = 30


def await_trigger(machines: list[Machine], limit_s: float) -> None:
    """Waits until the power of one armed disk has gone off, or the time is up."""
    poll(lambda: any(machine.disk.is_off() for machine in machines), limit_s, 0.03)


def cut_amid_work(cluster: Cluster, machines: list[Machine], rng: random.Random) -> None:
    """The first machine loses power before a write, sync or rename, and the others right after it. Sometimes they lose it
    again while they recover from that."""
    name, most_changes = rng.choice(MOMENTS)
    machines[0].disk.tell(f"arm {rng.randrange(most_changes)} {name}")
    await_trigger(machines[:1], MOMENT_WAIT_S)
    cluster.check_processes()
    cluster.cut(machines, rng, SILENT_S if rng.random() < SILENT_SHARE else 0)
    if rng.random() < AGAIN_SHARE:
        cut_while_starting(cluster, machines, rng)


def cut_while_starting(cluster: Cluster, machines: list[Machine], rng: random.Random) -> None:
    for machine in machines:
        machine.disk.tell(f"arm {rng.randrange(CHANGES_OF_A_START)}")
        machine.start()
    await_trigger(machines, MOMENT_WAIT_S)
    cluster.check_processes()
    cluster.cut(machines, rng)


def cut_spool_during_outage(cluster: Cluster, load: Load, rng: random.Random) -> None:
    """The spool has the only copy of some messages. It may be new, and it may lose power again in its replay."""
    if rng.random() < 0.5:
        renew_spool(cluster, load)
    for replica in cluster.replicas:
        replica.kill()
    load.await_acknowledgements(load.spooled, 3)
    cut_amid_work(cluster, [cluster.spool], rng)
    if rng.random() < 0.5:
        cluster.recover()
        cut_amid_work(cluster, [cluster.spool], rng)


def renew_spool(cluster: Cluster, load: Load) -> None:
    """Gives mqspool an empty disk, on which it has to make its directories, at a moment when it holds no message."""
    with load.spool_producer.sending:
        cluster.drain_spool()
        cluster.spool.replace_disk()
        cluster.spool.start()
    load.await_acknowledgements(load.spooled, 1)


def cut_lagging_replica(cluster: Cluster, load: Load, rng: random.Random) -> None:
    """A follower is away until retention has deleted what it lacks. Power fails while it fetches a snapshot."""
    leader = cluster.leader()
    follower = rng.choice(cluster.others(leader))
    follower.kill()
    load.pour(cluster.profile.log_bytes * 3 // 2)
    begin = cluster.status(leader).get("endPosition", 0) - cluster.profile.log_bytes * 5 // 4
    poll(lambda: cluster.status(leader).get("beginPosition", 0) >= begin, 3)
    if cluster.profile == NEARLY_FULL:
        used = leader.disk.tell("state").used_bytes / cluster.profile.disk_bytes
        assert used >= 0.8, f"the log fills only {used:.1%} of the disk"
    follower.disk.tell(f"arm {rng.randrange(60)} incoming")
    follower.start()
    await_trigger([follower], 5)
    cluster.check_processes()
    # With ASYNC_FLUSH, a group whose majority loses power while a replica is being refilled waits for an operator.
    with_leader = rng.random() < 0.3 and not cluster.profile.async_flush
    cluster.cut([follower, leader] if with_leader else [follower], rng)


def perform(kind: str, cluster: Cluster, load: Load, rng: random.Random) -> None:
    if kind == "spool during an outage":
        cut_spool_during_outage(cluster, load, rng)
    elif kind == "lagging replica":
        cut_lagging_replica(cluster, load, rng)
    else:
        leader = cluster.leader()
        followers = rng.sample(cluster.others(leader), 2)
        machines = {
            "leader": [leader],
            "follower": followers[:1],
            "leader and follower": [leader, followers[0]],
            "both followers": followers,
            "all replicas": [leader, *followers],
            "all replicas and the spool": [leader, *followers, cluster.spool],
            "spool": [cluster.spool],
        }[kind]
        cut_amid_work(cluster, rng.sample(machines, len(machines)), rng)


def cut_lying_disks(cluster: Cluster, load: Load, rng: random.Random) -> None:
    """All disks report syncs that they do not do, and then lose power. The next audit has to find a loss."""
    for replica in cluster.replicas:
        replica.disk.tell("lie")
    load.await_acknowledgements(load.strict, 5)
    cluster.cut(cluster.replicas, rng, lose_all=True)
