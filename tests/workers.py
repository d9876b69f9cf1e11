"""Schedules the tests on the xdist workers. `tests.groups` defines stages and groups.

Real-time tests mostly wait, so they are admitted by their CPU use, as recorded in `costs.csv`. The deterministic tests
run beside them at the lowest priority, on the CPU time that is left. The default run lowers no priority: other programs
on a busy machine would leave it no CPU time, and its few real-time tests tolerate load.

Invariants:
- A worker runs no real-time test after a deterministic one, because only root can raise a priority again.
- A test of the stage `ALONE` runs beside no other real-time test.
- A group stays on one worker, unless another worker has nothing else to do.
- Each worker has its own ports, so that a client that outlasts its server cannot disturb another worker's lab.
"""

import fcntl
import importlib
import itertools
import json
import os
import zlib
from collections import deque
from collections.abc import Generator, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest
import pytest_timeout
from xdist.remote import Producer
from xdist.scheduler import LoadScheduling
from xdist.workermanage import WorkerController

from cluster.processes.ports import FIRST_PORT_VARIABLE, PORTS_PER_LAB_MAX
from tests.costs import Cost
from tests.groups import Group, Stage, classify
from tests.tiers import PREFLIGHT, choose_markers, is_default_run

_HOST_CORES = os.process_cpu_count() or 1
# Each worker spends several seconds on collection, so using more cores gains nothing.
CORES = min(8, _HOST_CORES)
# The share of the cores that real-time tests may use on average. The rest absorbs their bursts. It also leaves
# room for a slower machine: on a shared host, they use about twice as much as `costs.csv` says.
REAL_TIME_SHARE = 0.4
_UNRECORDED_COST = Cost(wall_s=10, cpu_s=5)
_NICENESS_MAX = 19
_BACKGROUND_TIMEOUT_FACTOR = 3  # at the lowest priority, a test often waits for a core for 80% of its time
# The first port of each block that the workers share out. The lower ones are for the tests that clear the environment.
# A clustered Redis also binds its port plus 10,000, which must stay below Linux's ephemeral range.
_PORT_BLOCKS = range(15_768, 22_640, PORTS_PER_LAB_MAX + 1)


def count(config: pytest.Config) -> int:
    """Return the number of workers. A short run gets few, because each worker must first collect the tests."""
    if choose_markers(config) == PREFLIGHT:
        return min(CORES, 4)
    if is_default_run(config):
        return min(CORES + 1, 4)  # one more than the cores, because the end-to-end tests mostly wait
    return 4 if config.args_source is pytest.Config.ArgsSource.ARGS else 2 * CORES + 2


def prepare(session: pytest.Session, plan_path: Path) -> None:
    """Set up a worker that has collected the tests."""
    plan = [classify(item) for item in session.items]
    number = int(session.config.workerinput["workerid"].removeprefix("gw"))
    if number == 0:
        plan_path.write_text(json.dumps(plan))  # for the scheduler, to which xdist passes only the ids
    session.config.pluginmanager.register(SeparatePorts(number, session.config.workerinput["workercount"]))
    if not is_default_run(session.config) and any(group.stage is not Stage.DETERMINISTIC for group in plan):
        session.config.pluginmanager.register(BackgroundPriority())


def select_share[T](items: Sequence[T], number: int, total: int) -> Sequence[T]:
    """Return one of `total` parts, counted from 0. Neighbors stay together, because such files share their imports."""
    return items[len(items) * number // total : len(items) * (number + 1) // total]


class SeparatePorts:
    """A plugin that gives each test ports from its worker's share, and other ones than the previous test had."""

    def __init__(self, number: int, total: int) -> None:
        share = select_share(_PORT_BLOCKS, number % total, total)  # a crashed worker's successor has a higher number
        starts = share[: len(share) // 2 + 1]  # a test can need several blocks
        self._first_ports = itertools.cycle(starts or _PORT_BLOCKS)

    @pytest.hookimpl(tryfirst=True)  # before the fixtures
    def pytest_runtest_setup(self) -> None:
        os.environ[FIRST_PORT_VARIABLE] = str(next(self._first_ports))


class CollectionTurns:
    """A plugin that lets one worker at a time do each step of the collection.

    In a new checkout, the first worker to reach a file compiles it for the others. Otherwise all would compile every
    module. So that they do not just wait for one another, each worker first imports its own share of the files.
    The order of a test's parameters must therefore not depend on the order of imports.
    """

    def __init__(self, lock_path: Path) -> None:
        self._lock_path = lock_path

    def pytest_collection(self, session: pytest.Session) -> None:
        config = session.config
        if config.args_source is not pytest.Config.ArgsSource.TESTPATHS:
            return
        number = int(config.workerinput["workerid"].removeprefix("gw"))
        files = sorted(
            path.relative_to(config.rootpath).as_posix() for path in config.rootpath.glob("tests/**/test_*.py")
        )
        for file in select_share(files, number, config.workerinput["workercount"]):
            # The collection imports the file again if this fails, and then reports the error.
            with self._locked(file), suppress(Exception, pytest.skip.Exception, pytest.fail.Exception):
                importlib.import_module(file.removesuffix(".py").replace("/", "."))

    @pytest.hookimpl(wrapper=True)
    def pytest_make_collect_report(self, collector: pytest.Collector) -> Generator[None, object, object]:
        with self._locked(collector.nodeid):
            return (yield)

    @contextmanager
    def _locked(self, step: str) -> Iterator[None]:
        with self._lock_path.open("a") as file:
            fcntl.lockf(file, fcntl.LOCK_EX, 1, zlib.crc32(step.encode()))  # each step has its own byte
            yield


class BackgroundPriority:
    """A plugin that gives a worker, and its future children, the lowest priority at its first deterministic test."""

    @pytest.hookimpl(wrapper=True, tryfirst=True)  # before the timeout starts
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        if classify(item).stage is Stage.DETERMINISTIC:
            self._lower_priority()
            mark = item.get_closest_marker("timeout")
            timeout_s = mark.args[0] if mark else pytest_timeout.get_env_settings(item.config).timeout or 0
            item.add_marker(pytest.mark.timeout(_BACKGROUND_TIMEOUT_FACTOR * timeout_s), append=False)
        return (yield)

    def _lower_priority(self) -> None:
        os.nice(_NICENESS_MAX)
        # On Linux, this policy also lets a process that wakes up take the core at once.
        with suppress(AttributeError, OSError):
            os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))


class StagedScheduling(LoadScheduling):
    """The xdist scheduler.

    A worker starts a test only when it knows the next one, or is told to shut down. A worker with one queued test is
    therefore waiting, and the scheduler starts that test by sending another.
    """

    def __init__(self, config: pytest.Config, log: Producer, plan_path: Path, costs: dict[Group, Cost]) -> None:
        super().__init__(config, log)
        self._plan_path = plan_path
        self._costs = costs
        self._plan: list[Group] = []
        self._unsent: dict[Stage, dict[Group, deque[int]]] = {stage: {} for stage in Stage}
        self._background: set[WorkerController] = set()  # the workers that take only deterministic tests

    @property
    def has_pending(self) -> bool:
        return any(self._unsent.values()) or any(self.node2pending.values())

    @property
    def tests_finished(self) -> bool:
        return self.collection_is_completed and not self.has_pending

    def schedule(self) -> None:
        if self.collection is None and self._check_nodes_have_same_collection():
            self.collection = next(iter(self.node2collection.values()))
            self._plan = [Group(Stage(stage), name) for stage, name in json.loads(self._plan_path.read_text())]
            # If a long group started late, the other workers would be idle at the end.
            self._add(sorted(range(len(self._plan)), key=lambda test: -self._cost(self._plan[test]).wall_s))
            if self._unsent[Stage.DETERMINISTIC]:
                self._background.update(self.nodes[: min(CORES, len(self.nodes) // 2)])
        self._start_tests(self.nodes)

    def check_schedule(self, node: WorkerController, duration: float = 0) -> None:
        self._start_tests([node, *self.nodes])  # `node` has just finished a test, and has its group's set-up

    def remove_node(self, node: WorkerController) -> str | None:
        """Reassign a worker's queued tests. Return the test in which the worker crashed, if any."""
        crashed, *left = self.node2pending.pop(node) or [None]
        self._add(left)
        self._start_tests(self.nodes)
        return None if crashed is None else self.collection[crashed]

    def _cost(self, group: Group) -> Cost:
        return self._costs.get(group, _UNRECORDED_COST)

    def _add(self, tests: list[int]) -> None:
        for test in tests:
            group = self._plan[test]
            self._unsent[group.stage].setdefault(group, deque()).append(test)

    def _start_tests(self, nodes: list[WorkerController]) -> None:
        for node in nodes:
            queue = self.node2pending[node]
            if self.collection is None or node not in self.node2collection or node.shutting_down:
                continue
            if not queue:
                self._send_next(node)
            if len(queue) == 1 and self._fits(self._plan[queue[0]], self._running_groups()):
                self._send_next(node)

    def _running_groups(self) -> list[Group]:
        return [
            self._plan[queue[0]] for node, queue in self.node2pending.items() if len(queue) + node.shutting_down > 1
        ]

    def _fits(self, group: Group, others: list[Group]) -> bool:
        """Return whether a test of `group` may run beside one test of each of `others`."""
        if group.stage is Stage.DETERMINISTIC:  # one more than the cores, because these tests also wait at times
            return sum(other.stage is Stage.DETERMINISTIC for other in others) <= CORES
        real_time = [each for each in (group, *others) if each.stage is not Stage.DETERMINISTIC]
        if len(real_time) == 1:
            return True
        if any(each.stage is Stage.ALONE for each in real_time):
            return False
        return sum(self._cost(each).cores for each in real_time) <= REAL_TIME_SHARE * CORES

    def _send_next(self, node: WorkerController) -> None:
        stages = [Stage.DETERMINISTIC] if node in self._background else Stage
        stage = next((stage for stage in stages if self._unsent[stage]), None)
        if stage is None:
            node.shutdown()  # after its queued test
            return
        if stage is Stage.DETERMINISTIC:
            self._background.add(node)
        groups = self._unsent[stage]
        group = self._choose_group(node, stage)
        test = groups[group].popleft()
        if not groups[group]:
            del groups[group]
        self.node2pending[node].append(test)
        node.send_runtest_some([test])

    def _choose_group(self, node: WorkerController, stage: Stage) -> Group:
        """Return the worker's current group, or else the first that no worker has, or else the last.

        Prefer a group that need not wait for the other workers' groups.
        """
        groups = self._unsent[stage]
        current = {worker: self._plan[queue[-1]] for worker, queue in self.node2pending.items() if queue}
        if (own := current.pop(node, None)) in groups:
            return own
        others = list(current.values())
        free = [group for group in groups if group not in others] or [next(reversed(groups))]
        return next((group for group in free if self._fits(group, others)), free[0])
