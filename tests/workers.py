"""Runs the tests in stages: first the deterministic ones, then those with real processes in real time.

The first stage keeps every core busy. The second mostly waits, and leaves CPU time for its processes to run on time.
The third runs one test at a time, for the incidents that set `run_alone`.

Invariants:
- No stage starts before the previous one has ended, unless a worker crashes.
- The tests of a *group* share their set-up: a module's fixtures or an incident's runs. A group stays on one worker,
  unless another worker has nothing else to do.
"""

from __future__ import annotations

import json
import os
import time
from collections import deque
from enum import IntEnum
from functools import cache
from pathlib import Path

import pytest
from xdist.remote import Producer
from xdist.scheduler import LoadScheduling
from xdist.workermanage import WorkerController

from scenarios.catalog import load_specs

_CORES = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
# Each worker spends several seconds on collection, so more than this gain nothing.
_WORKERS_MAX = 8


class Stage(IntEnum):
    DETERMINISTIC = 1
    PROCESSES = 2
    ALONE = 3


CONCURRENCY = {
    Stage.DETERMINISTIC: min(_WORKERS_MAX, _CORES),
    Stage.PROCESSES: min(_WORKERS_MAX, _CORES + 1),
    Stage.ALONE: 1,
}
# The longest groups. If one started late, the other workers would be idle at the end of its stage.
LONG_MODULES = ("tests/e2e/test_compile.py", "tests/architecture/test_static.py")


def count(config: pytest.Config) -> int:
    """Return the number of workers. Given paths, start only two, because each worker must first collect the tests."""
    return 2 if config.args_source is pytest.Config.ArgsSource.ARGS else max(CONCURRENCY.values())


def write_plan(path: Path, items: list[pytest.Item]) -> None:
    """Write each test's stage and group for the scheduler, to which xdist passes only the ids."""
    path.write_text(json.dumps([_classify(item) for item in items]))


def _classify(item: pytest.Item) -> tuple[Stage, str]:
    module = item.nodeid.partition("::")[0]
    shares_runs = "real_runs" in item.fixturenames
    is_real_time = (
        item.get_closest_marker("processes") or item.get_closest_marker("terminal") or "browser" in item.fixturenames
    )
    if not (shares_runs or is_real_time):
        return Stage.DETERMINISTIC, module
    name = item.nodeid.replace("_", "-")
    for slug, stage in _stage_by_slug().items():
        if slug in name:
            return stage, slug if shares_runs else module
    return Stage.PROCESSES, module


@cache
def _stage_by_slug() -> dict[str, Stage]:
    return {spec.slug: Stage.ALONE if spec.scenario.must_run_alone else Stage.PROCESSES for spec in load_specs()}


class StagedScheduling(LoadScheduling):
    """The xdist scheduler.

    A worker starts a test only when it knows the next one, or is told to shut down. A worker with one queued test is
    therefore waiting, and the scheduler starts that test by sending another.
    """

    def __init__(self, config: pytest.Config, log: Producer, plan_path: Path) -> None:
        super().__init__(config, log)
        self._plan_path = plan_path
        self._plan: list[tuple[Stage, str]] = []
        self._unsent: dict[Stage, dict[str, deque[int]]] = {stage: {} for stage in Stage}
        self._began_s: dict[Stage, float] = {}

    @property
    def has_pending(self) -> bool:
        return any(self._unsent.values()) or any(self.node2pending.values())

    @property
    def tests_finished(self) -> bool:
        return self.collection_is_completed and not self.has_pending

    def schedule(self) -> None:
        if self.collection is None and self._check_nodes_have_same_collection():
            self.collection = next(iter(self.node2collection.values()))
            self._plan = [(Stage(stage), group) for stage, group in json.loads(self._plan_path.read_text())]
            self._add(sorted(range(len(self.collection)), key=lambda test: self._plan[test][1] not in LONG_MODULES))
        self._start_tests(self.nodes)

    def check_schedule(self, node: WorkerController, duration: float = 0) -> None:
        self._start_tests([node, *self.nodes])  # `node` has just finished a test, and has its group's set-up

    def remove_node(self, node: WorkerController) -> str | None:
        """Reassign a worker's queued tests. Return the test in which the worker crashed, if any."""
        crashed, *left = self.node2pending.pop(node) or [None]
        self._add(left)
        self._start_tests(self.nodes)
        return None if crashed is None else self.collection[crashed]

    def describe_stages(self) -> list[str]:
        """Return the size and duration of each stage that has run."""
        lines = []
        for stage, began_s in self._began_s.items():
            ended_s = next((at_s for later, at_s in self._began_s.items() if later > stage), time.monotonic())
            tests = sum(planned is stage for planned, _ in self._plan)
            lines.append(f"stage {stage.value} ({stage.name.lower()}): {tests} tests in {ended_s - began_s:.0f} s")
        return lines

    def _add(self, tests: list[int]) -> None:
        for test in tests:
            stage, group = self._plan[test]
            self._unsent[stage].setdefault(group, deque()).append(test)

    def _start_tests(self, nodes: list[WorkerController]) -> None:
        for node in nodes:
            queue = self.node2pending[node]
            if self.collection is None or node not in self.node2collection or node.shutting_down:
                continue
            if not queue and self._may_start(self._current_stage()):
                self._send_next(node)
            if len(queue) == 1 and self._may_start(stage := self._plan[queue[0]][0]):
                self._began_s.setdefault(stage, time.monotonic())
                self._send_next(node)

    def _current_stage(self) -> Stage:
        queued = [self._plan[queue[0]][0] for queue in self.node2pending.values() if queue]
        return min(queued or [stage for stage in Stage if self._unsent[stage]], default=Stage.PROCESSES)

    def _may_start(self, stage: Stage) -> bool:
        running = sum(len(queue) + node.shutting_down > 1 for node, queue in self.node2pending.items())
        return stage is self._current_stage() and running < CONCURRENCY[stage]

    def _send_next(self, node: WorkerController) -> None:
        stage = next((stage for stage in Stage if self._unsent[stage]), None)
        if stage is None:
            node.shutdown()  # after its queued test
            return
        groups = self._unsent[stage]
        group = self._choose_group(node, stage)
        test = groups[group].popleft()
        if not groups[group]:
            del groups[group]
        self.node2pending[node].append(test)
        node.send_runtest_some([test])

    def _choose_group(self, node: WorkerController, stage: Stage) -> str:
        """Return the worker's current group, or else the first that no worker has, or else the last."""
        groups = self._unsent[stage]
        current = {worker: self._plan[queue[-1]][1] for worker, queue in self.node2pending.items() if queue}
        if current.get(node) in groups:
            return current[node]
        return next((group for group in groups if group not in current.values()), next(reversed(groups)))
