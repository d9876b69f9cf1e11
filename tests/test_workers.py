"""The scheduler runs every test once, on a worker of its kind, and leaves no worker idle while tests remain."""

from __future__ import annotations

from types import SimpleNamespace

from xdist.remote import Producer

from scenarios.catalog import load_specs
from tests.scenarios.faultline_runs import ROOT
from tests.thirds import assign_thirds, select_incidents
from tests.workers import CPU_WORKERS, FIRST, LABS, ByKind


class Worker:
    """A fake xdist worker. `given` lists the tests that it was sent, in order."""

    def __init__(self, number: int) -> None:
        self.gateway = SimpleNamespace(id=f"gw{number}")
        self.given: list[int] = []
        self.shutting_down = False

    def send_runtest_some(self, tests: list[int]) -> None:
        self.given += tests

    def shutdown(self) -> None:
        self.shutting_down = True


COMPUTE = [f"tests/tui/test_{i}.py::test" for i in range(4)]
WAIT = [f"tests/scenarios/test_{i}.py::test" for i in range(4)]
ALONE = [f"tests/scenarios/election/test_election_storm.py::test_{i}" for i in range(3)]


def scheduled(workers: list[Worker], tests: list[str]) -> ByKind:
    config = SimpleNamespace(getvalue=lambda _: ["popen"] * len(workers), getoption=lambda _: None)
    scheduler = ByKind(config, Producer("tests", enabled=False))
    for worker in workers:
        scheduler.add_node(worker)
    for worker in workers:
        scheduler.add_node_collection(worker, tests)
    scheduler.schedule()
    return scheduler


def run_all(workers: list[Worker], tests: list[str]) -> list[list[str]]:
    """Return the tests that each worker runs if all tests take equally long."""
    scheduler = scheduled(workers, tests)
    done = [0 for _ in workers]
    while scheduler.has_pending:
        before = sum(done)
        for i, worker in enumerate(workers):
            # A worker starts its last queued test only once it has another, or is shutting down.
            if done[i] + 1 < len(worker.given) + worker.shutting_down:
                done[i] += 1
                scheduler.mark_test_complete(worker, worker.given[done[i] - 1])
        assert sum(done) > before, "all wait, and there is work"
    assert all(worker.shutting_down for worker in workers)
    return [[tests[i] for i in worker.given] for worker in workers]


def test_workers_get_tests_of_their_kind() -> None:
    computing, waiting, last = run_all(
        [Worker(0), Worker(CPU_WORKERS), Worker(CPU_WORKERS + 1)], [*ALONE, *WAIT, *COMPUTE, FIRST[0]]
    )
    assert computing[:5] == [FIRST[0], *COMPUTE]
    assert set(waiting) <= set(WAIT)
    assert last[-3:] == ALONE


def test_each_test_runs_once_for_any_worker_count() -> None:
    everything = [*ALONE, *WAIT, *COMPUTE]
    for count in range(1, 6):
        for first in range(len(everything)):
            ran = run_all([Worker(i) for i in range(count)], everything[first:])
            assert sorted(test for tests in ran for test in tests) == sorted(everything[first:])


def test_listed_paths_and_tests_exist() -> None:
    assert all((ROOT / folder).is_dir() for folder in LABS)
    for test in FIRST:
        file, _, name = test.partition("::")
        assert f"def {name}(" in (ROOT / file).read_text(encoding="utf-8")


def test_every_incident_has_its_third() -> None:
    assert set(assign_thirds()) == {card.slug for card in load_specs()}
    assert sorted(slug for third in "012" for slug, turn in select_incidents(third).items() if turn) == sorted(
        assign_thirds()
    )


def test_queued_tests_of_crashed_worker_are_reassigned() -> None:
    workers = [Worker(0), Worker(1)]
    scheduler = scheduled(workers, COMPUTE)
    assert scheduler.remove_node(workers[0]) == COMPUTE[workers[0].given[0]]
    for test in list(workers[1].given):
        scheduler.mark_test_complete(workers[1], test)
    while scheduler.has_pending:
        scheduler.mark_test_complete(workers[1], workers[1].given[-len(scheduler.node2pending[workers[1]])])
    assert sorted([workers[0].given[0], *workers[1].given]) == list(range(len(COMPUTE)))
