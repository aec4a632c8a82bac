"""What a run does, and in which order. It follows from the seed and the counts alone."""

import random
from collections.abc import Sequence
from dataclasses import dataclass

MIB = 1 << 20


@dataclass(frozen=True)
class Profile:
    """How one cluster is set up."""

    async_flush: bool
    closed: bool  # with TLS and access control
    retains_unread: bool = True  # the default; without it, no consumer group stays away
    disk_bytes: int = 32 * MIB
    log_bytes: int = 4 * MIB
    archives: bool = False

    def __str__(self) -> str:
        words = ["ASYNC_FLUSH" if self.async_flush else "SYNC_FLUSH", "TLS and access control" if self.closed else "open"]
        words += ["retainUnreadMessages=false"] * (not self.retains_unread) + ["an archive"] * self.archives
        return ", ".join([*words, f"{self.log_bytes // MIB} MiB of log on disks of {self.disk_bytes // MIB} MiB"])


PROFILES = [
    Profile(async_flush=False, closed=True),
    Profile(async_flush=True, closed=False),
    Profile(async_flush=False, closed=False),
    Profile(async_flush=True, closed=True, retains_unread=False),
]

# Large messages leave the end of each segment empty, so this log takes a little more than 80 % of the disk.
NEARLY_FULL = Profile(async_flush=False, closed=False, disk_bytes=125 * MIB, log_bytes=88 * MIB)

# No message may expire here, and its restores come from the archive.
ARCHIVED = Profile(async_flush=False, closed=False, archives=True)

# The kinds of steps, with their weights.
CUTS = {
    "leader": 5,
    "follower": 3,
    "leader and follower": 3,
    "both followers": 2,
    "all replicas": 4,
    "all replicas and the spool": 2,
    "spool": 1,
    "spool during an outage": 2,
    "lagging replica": 1,
    "damaged tail": 3,
}
PROCEDURES = {"backup to a path": 2, "backup to a stream": 2, "verifyBackup": 1, "restore": 3, "rejoin": 3, "force-quorum": 3}
LYING = "lying disks"  # the one step of the cluster that shows that a loss is noticed
CLOCK_STEP_SHARE = 0.15
OPEN_CLOCK_OFFSETS_S = [-7200, -3600, -30, 0, 0, 30, 3600, 7200]
CLOSED_CLOCK_OFFSETS_S = [-400, -30, 0, 30, 400]  # with access control, clocks may differ by at most 900 s


@dataclass(frozen=True)
class Step:
    kind: str
    seed: int  # for all that the step draws: whom it hits, when, and what the disks keep
    clock: tuple[int, int] | None  # before the step, this replica's clock gets this offset in seconds


def draw(rng: random.Random, weights: dict[str, int], count: int) -> list[str]:
    """Each kind occurs once before any occurs twice, so that a short run leaves out as few as it can."""
    kinds = rng.sample(list(weights), min(count, len(weights)))
    return kinds + rng.choices(list(weights), list(weights.values()), k=count - len(kinds))


def archive_steps(seed: int, cuts: int, procedures: int) -> list[Step]:
    """The steps of the cluster with an archive, which ends with a restore."""
    (steps,) = schedule(seed, cuts, procedures, [ARCHIVED], ["restore", "rejoin", "force-quorum"])
    return [*steps, Step("restore", seed, None)]


def profile_of(cluster: int, only_open: bool = False) -> Profile:
    profiles = [profile for profile in PROFILES if not (only_open and profile.closed)]
    return profiles[cluster % len(profiles)]


def schedule(seed: int, cuts: int, procedures: int, profiles: Sequence[Profile], only: Sequence[str] = ()) -> list[list[Step]]:
    """Returns the steps of each cluster. If `only` names cuts, no other cuts are drawn; the same holds for procedures."""
    cut_weights, procedure_weights = ({k: w for k, w in each.items() if k in only} or each for each in (CUTS, PROCEDURES))
    schedules, clusters = [], len(profiles)
    for index, profile in enumerate(profiles):
        rng = random.Random(f"{seed} {index}")
        kinds = draw(rng, cut_weights, len(range(index, cuts, clusters)))
        kinds += draw(rng, procedure_weights, len(range(index, procedures, clusters)))
        rng.shuffle(kinds)
        steps, offsets = [], CLOSED_CLOCK_OFFSETS_S if profile.closed else OPEN_CLOCK_OFFSETS_S
        for kind in kinds:
            clock = (rng.randrange(3), rng.choice(offsets)) if rng.random() < CLOCK_STEP_SHARE else None
            steps.append(Step(kind, rng.getrandbits(48), clock))
        schedules.append(steps)
    return schedules
