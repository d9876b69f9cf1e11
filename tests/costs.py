"""Measures the wall and CPU time of each test, and keeps each group's totals in `costs.csv` for the scheduler.

A test's CPU time covers its worker and the descendants that were waited for. That leaves out daemons, such as a tmux
server and the programs in it. Only `--save-costs` looks for those, because the search itself takes CPU time.
"""

import csv
import os
import threading
import time
from collections import Counter
from collections.abc import Generator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import psutil
import pytest

from tests.groups import Group, Stage, classify

COSTS_PATH = Path(__file__).with_name("costs.csv")
_SAMPLE_INTERVAL_S = 0.5
_GROUPS_SHOWN = 10
_SAVED_CPU_MIN_S = 10  # for deterministic groups, whose cost decides only their order
# A file in the default run should take about one CPU second. The margin is for slower machines, and for the 4 s in
# which a new checkout's first property test of text builds Hypothesis's Unicode tables.
_QUICK_FILE_CPU_MAX_S = 7


class Cost(NamedTuple):
    wall_s: float
    cpu_s: float

    @property
    def cores(self) -> float:
        """The average CPU use. A group that ends within a second cannot keep a core busy."""
        return self.cpu_s / max(self.wall_s, 1)


def load(path: Path = COSTS_PATH) -> dict[Group, Cost]:
    with path.open(newline="") as file:
        return {
            Group(Stage(row["stage"]), row["group"]): Cost(float(row["wall_s"]), float(row["cpu_s"]))
            for row in csv.DictReader(file)
        }


def save(costs: dict[Group, Cost], path: Path) -> None:
    with path.open("w", newline="") as file:
        writer = csv.writer(file, lineterminator="\n")
        writer.writerow(["stage", "group", *Cost._fields])
        for group, cost in sorted(costs.items()):
            if group.stage is not Stage.DETERMINISTIC or cost.cpu_s >= _SAVED_CPU_MIN_S:
                writer.writerow([*group, *map(round, cost)])


def find_expensive_files(costs: dict[Group, Cost]) -> list[str]:
    """Return the files whose deterministic tests took too much CPU time for the default run."""
    return [
        group.name
        for group, cost in sorted(costs.items())
        if group.stage is Stage.DETERMINISTIC and cost.cpu_s > _QUICK_FILE_CPU_MAX_S
    ]


class Meter:
    """A plugin that adds a test's times, including its fixtures, to the properties that `--junitxml` writes."""

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_protocol(self) -> None:
        self._started_s = time.monotonic()
        self._before = os.times()

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_teardown(self, item: pytest.Item) -> Generator[None]:
        try:
            return (yield)
        finally:
            user_s, system_s, children_user_s, children_system_s, _ = (
                after - before for before, after in zip(self._before, os.times(), strict=True)
            )
            group = classify(item)
            item.user_properties += [
                ("stage", group.stage.value),
                ("group", group.name),
                ("wall_s", time.monotonic() - self._started_s),
                ("worker_cpu_s", user_s + system_s),
                ("children_cpu_s", children_user_s + children_system_s),
            ]


class ProcessSampler(threading.Thread):
    """Finds each test's processes by the variable PYTEST_CURRENT_TEST, which they inherit, and reads their CPU time."""

    def __init__(self) -> None:
        super().__init__(daemon=True)
        self.cpu_by_test_s: Counter[str] = Counter()
        self.stop = threading.Event()
        self._tests: dict[psutil.Process, str] = {}
        self._counted_s: Counter[psutil.Process] = Counter()

    def run(self) -> None:
        while not self.stop.wait(_SAMPLE_INTERVAL_S):
            for process in psutil.process_iter():
                with suppress(psutil.Error):  # it has exited, or belongs to another user
                    self.sample(process)

    def sample(self, process: psutil.Process) -> None:
        if process not in self._tests:
            self._tests[process] = process.environ().get("PYTEST_CURRENT_TEST", "").rpartition(" (")[0]
        if test := self._tests[process]:
            times = process.cpu_times()
            self.cpu_by_test_s[test] += times.user + times.system - self._counted_s[process]
            self._counted_s[process] = times.user + times.system


class Summary:
    """A plugin that prints the cost of each stage and of the most expensive groups, and saves all to `path`, if any."""

    def __init__(self, path: Path | None, is_default_run: bool) -> None:
        self._is_default_run = is_default_run
        self._path = path
        self._sampler = ProcessSampler()
        self._costs: dict[Group, Cost] = {}
        self._spans_s: dict[Stage, list[tuple[float, float]]] = {}
        self._started_s = time.monotonic()
        if path is not None:
            self._sampler.start()

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.when != "teardown":
            return
        test = dict(report.user_properties)
        group = Group(Stage(test["stage"]), test["group"])
        # Both figures are lower bounds: sampling misses short-lived processes.
        cpu_s = test["worker_cpu_s"] + max(test["children_cpu_s"], self._sampler.cpu_by_test_s[report.nodeid])
        total = self._costs.get(group, Cost(0, 0))
        self._costs[group] = Cost(total.wall_s + test["wall_s"], total.cpu_s + cpu_s)
        now_s = time.monotonic() - self._started_s
        self._spans_s.setdefault(group.stage, []).append((now_s - test["wall_s"], now_s))

    def pytest_sessionfinish(self) -> None:
        self._sampler.stop.set()
        if self._path is not None:
            save(self._costs, self._path)

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if len(self._costs) > _GROUPS_SHOWN:
            terminalreporter.section("most expensive groups")
            for group, cost in sorted(self._costs.items(), key=lambda row: -row[1].cpu_s)[:_GROUPS_SHOWN]:
                terminalreporter.line(f"{cost.cpu_s:4.0f} CPU s in {cost.wall_s:4.0f} s  {group.name} ({group.stage})")
        for stage, spans_s in self._spans_s.items():
            starts_s, ends_s = zip(*spans_s, strict=True)
            cpu_s = sum(cost.cpu_s for group, cost in self._costs.items() if group.stage is stage)
            terminalreporter.line(
                f"{stage}: {len(spans_s)} tests from {min(starts_s):.0f} s to {max(ends_s):.0f} s, {cpu_s:.0f} CPU s"
            )
        if self._is_default_run:
            for name in find_expensive_files(self._costs):
                terminalreporter.line(f"{name} is expensive for the default run; mark it `exhaustive`", yellow=True)
            terminalreporter.line("These were the quick tests. To run the tests of CI, add --exhaustive.")
