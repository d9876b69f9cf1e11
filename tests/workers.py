"""Assigns tests to xdist workers: one CPU-bound worker per core, and a few for tests that wait for real processes.

Invariants:
- CPU-bound workers run at a lower priority, so that the processes of timing-sensitive tests are scheduled on time.
- Incidents that must run alone all go to the last worker, because any other worker would only wait for their lock.
- A worker is sent a test just before it runs it. It holds one more, because xdist does not start a test otherwise.
"""

from __future__ import annotations

import os
from bisect import bisect_left
from collections.abc import Iterable
from enum import IntEnum
from functools import cache

import pytest
from xdist.remote import Producer
from xdist.scheduler import LoadScheduling
from xdist.workermanage import WorkerController

from scenarios.catalog import load_specs

_CORES = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
# Each worker spends several seconds on collection, so more than this gain nothing.
CPU_WORKERS_MAX = 8
CPU_WORKERS = max(2, min(CPU_WORKERS_MAX, _CORES))
WAITING_WORKERS = 3
_NICENESS = 3  # gives a process half the CPU share of one with niceness 0
_QUEUED_TESTS = 2

# The longest tests, and those that build files for others.
FIRST = (
    "tests/e2e/test_compile.py::test_sweeps_are_the_same_compiled_or_not",
    "tests/architecture/test_static.py::test_mypy_finds_nothing",
)
# Directories whose tests mostly wait for real processes.
LABS = (
    "tests/api/",
    "tests/cluster/backends/",
    "tests/cluster/node/",
    "tests/cluster/processes/",
    "tests/cluster/supervisor/",
    "tests/e2e/",
    "tests/macos/",
    "tests/tui/tools/bench/",
)


class Kind(IntEnum):
    FIRST = 0
    COMPUTES = 1
    RUNS = 2  # incident runs that can overlap
    ALONE = 3  # incident runs that must not overlap
    LABS = 4


_CPU_WORKER_KINDS = (Kind.FIRST, Kind.COMPUTES, Kind.LABS, Kind.RUNS)
_WAITING_WORKER_KINDS = (Kind.RUNS, Kind.LABS)
_LAST_WORKER_KINDS = (Kind.RUNS, Kind.ALONE, Kind.LABS, Kind.FIRST, Kind.COMPUTES)


def count(config: pytest.Config) -> int:
    """Return the number of workers. Given paths, start only two, because each worker must first collect the tests."""
    if config.args_source is pytest.Config.ArgsSource.ARGS:
        return 2
    slow = any(config.getoption(name) for name in ("--all", "--third", "-m"))
    return CPU_WORKERS + (WAITING_WORKERS if slow else 1)


def lower_priority_if_cpu_bound() -> None:
    """Lower the priority of a CPU-bound worker and of the processes that it starts."""
    if _number(os.environ.get("PYTEST_XDIST_WORKER", f"gw{CPU_WORKERS}")) < CPU_WORKERS:
        os.nice(_NICENESS)


def _number(worker: str) -> int:
    return int(worker.removeprefix("gw"))


def kind(test: str) -> Kind:
    """Classify a test by its id, which is all that the scheduler knows about it."""
    if test in FIRST:
        return Kind.FIRST
    if test.startswith(("tests/scenarios/", "tests/macos/test_runs.py::test_pair")):
        return Kind.ALONE if any(slug in test.replace("_", "-") for slug in _alone()) else Kind.RUNS
    return Kind.LABS if test.startswith(LABS) and not test.startswith("tests/e2e/test_compile.py") else Kind.COMPUTES


@cache
def _alone() -> tuple[str, ...]:
    return tuple(card.slug for card in load_specs() if card.scenario.must_run_alone)


class ByKind(LoadScheduling):
    """An xdist scheduler that gives each worker the tests of its kind. `pending` is sorted by kind."""

    def __init__(self, config: pytest.Config, log: Producer) -> None:
        super().__init__(config, log)
        self._kinds: list[Kind] = []

    def schedule(self) -> None:
        if self.collection is None and self._check_nodes_have_same_collection():
            self.collection = next(iter(self.node2collection.values()))
            self._kinds = [kind(test) for test in self.collection]
            self._add(range(len(self.collection)))
        for node in self.nodes:
            self.check_schedule(node)

    def remove_node(self, node: WorkerController) -> str | None:
        """Reassign a worker's queued tests. Return the test in which the worker crashed, if any."""
        crashed, *left = self.node2pending.pop(node) or [None]
        self._add(left)
        for other in self.nodes:
            self.check_schedule(other)
        return None if crashed is None or self.collection is None else self.collection[crashed]

    def _add(self, tests: Iterable[int]) -> None:
        self.pending = sorted([*self.pending, *tests], key=self._kinds.__getitem__)

    def check_schedule(self, node: WorkerController, duration: float = 0) -> None:
        while not node.shutting_down and len(self.node2pending[node]) < _QUEUED_TESTS:
            if (at := self._next(node)) is None:
                node.shutdown()  # after its queued tests
            else:
                test = self.pending.pop(at)
                self.node2pending[node].append(test)
                node.send_runtest_some([test])

    def _next(self, node: WorkerController) -> int | None:
        """Return the index in `pending` of the worker's next test."""
        number = _number(node.gateway.id)
        kinds = _CPU_WORKER_KINDS if number < CPU_WORKERS else _WAITING_WORKER_KINDS
        if number == max(_number(other.gateway.id) for other in self.nodes):
            kinds = (*kinds, *_LAST_WORKER_KINDS) if number < CPU_WORKERS else _LAST_WORKER_KINDS
        for wanted in kinds:
            at = bisect_left(self.pending, wanted, key=self._kinds.__getitem__)
            if at < len(self.pending) and self._kinds[self.pending[at]] == wanted:
                return at
        return None
