"""Finds out which mutants the tests kill, with few runs of each test.

A test runs with many mutants at once. If it passes, they have all survived it. If it fails, the mutants that it reached
are split into smaller groups, until it fails with one. Mutants in a group can hide each other, which only lowers the score.
"""

import heapq
import itertools
import threading
import time
from collections import Counter
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait

import sandbox

PARTS = 4  # A failed group is split into this many.
BASELINE_SECONDS = 600  # The limit for a test without mutants.
FIRST_RUN_SECONDS = 120  # The limit with mutants until that time is known. A test that needs longer is run again.


class Search:
    def __init__(self, count, deadline, on_kill):
        self.count, self.deadline, self.on_kill = count, deadline, on_kill
        self.alive = set(range(count))
        self.reached = set()
        self.baselines = {}  # A test's outcome without mutants.
        self.failures = Counter()  # By test and mutant.
        self.locks = {}

    def is_late(self):
        return time.monotonic() >= self.deadline

    def unusable(self):
        """Returns the tests that fail without any mutant. Their verdicts are not counted."""
        return [test for test, outcome in self.baselines.items() if not outcome.passed]

    def run(self, test, group):
        wall = cpu = FIRST_RUN_SECONDS if group else BASELINE_SECONDS
        if known := self.baselines.get(test):
            wall, cpu = 5 * known.seconds + 30, 3 * known.seconds + 2
        outcome = sandbox.run(test, self.count, group, min(wall, self.deadline - time.monotonic()), cpu)
        if outcome.passed:
            self.reached |= outcome.reached
        return outcome

    def baseline(self, test):
        with self.locks.setdefault(test, threading.Lock()):
            if test not in self.baselines and ((outcome := self.run(test, ())).passed or not self.is_late()):
                self.baselines[test] = outcome
        return self.baselines.get(test)

    def worth_trying(self, test, group):
        if not (known := self.baselines.get(test)):
            return group & self.alive
        return group & self.alive & known.reached if known.passed else set()

    def attempt(self, test, group):
        """Runs a test with a group of mutants, and returns the groups with which it must run next."""
        outcome = self.run(test, group)
        if outcome.passed:
            # One mutant may have kept the test away from another.
            return [group - outcome.reached] if test in self.baselines and group & outcome.reached else []
        if self.is_late() or not (baseline := self.baseline(test)) or not baseline.passed:
            return []
        suspects = sorted(group & outcome.reached)
        if not suspects:  # The test has failed for a reason of its own.
            self.baselines[test] = outcome
            return []
        rest = group - outcome.reached
        if len(suspects) > 1:
            return [*(set(suspects[part::PARTS]) for part in range(PARTS)), rest]
        # One failure might be chance, so a mutant is killed by the second for which no other can be blamed.
        self.failures[test, suspects[0]] += 1
        if self.failures[test, suspects[0]] < 2:
            return [set(suspects), rest]
        if suspects[0] in self.alive:
            self.alive.discard(suspects[0])
            self.on_kill(suspects[0], test)
        return [rest]

    def work(self, trials, jobs):
        """Runs (test, group) pairs in their order, and what follows from each before the later ones."""
        serial = itertools.count()
        waiting = [(rank, next(serial), test, group) for rank, (test, group) in enumerate(trials)]
        running = {}
        with ThreadPoolExecutor(jobs) as pool:
            while running or (waiting and not self.is_late()):
                while waiting and len(running) < jobs and not self.is_late():
                    rank, _, test, group = heapq.heappop(waiting)
                    if group := self.worth_trying(test, group):
                        running[pool.submit(self.attempt, test, group)] = rank, test
                for done in wait(running, return_when=FIRST_COMPLETED).done:
                    rank, test = running.pop(done)
                    for group in done.result():
                        heapq.heappush(waiting, (rank, next(serial), test, group))

    def quickest_first(self, tests, jobs):
        """Returns the tests sorted by their time without mutants."""
        with ThreadPoolExecutor(jobs) as pool:
            list(pool.map(self.baseline, tests))
        return sorted((test for test in tests if test in self.baselines), key=lambda test: self.baselines[test].seconds)
