"""Every test is run once, by a worker of its kind, and nobody waits while there is work."""

from __future__ import annotations

from types import SimpleNamespace

from xdist.remote import Producer

from scenarios.catalog import cards
from tests.scenarios.faultline_runs import ROOT
from tests.thirds import dealt, turns
from tests.workers import COMPUTING, FIRST, LABS, ByKind


class Worker:
    """What a scheduler knows of a worker: `given` are the tests that it was told to run, in order."""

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


def played(workers: list[Worker], tests: list[str]) -> list[list[str]]:
    """What each worker ran, when all tests take equally long."""
    scheduler = scheduled(workers, tests)
    done = [0 for _ in workers]
    while scheduler.has_pending:
        before = sum(done)
        for i, worker in enumerate(workers):
            # The last one that it has is begun when there is another, or will be none.
            if done[i] + 1 < len(worker.given) + worker.shutting_down:
                done[i] += 1
                scheduler.mark_test_complete(worker, worker.given[done[i] - 1])
        assert sum(done) > before, "all wait, and there is work"
    assert all(worker.shutting_down for worker in workers)
    return [[tests[i] for i in worker.given] for worker in workers]


def test_each_has_tests_of_its_kind_and_the_last_one_those_that_go_alone() -> None:
    computing, waiting, last = played(
        [Worker(0), Worker(COMPUTING), Worker(COMPUTING + 1)], [*ALONE, *WAIT, *COMPUTE, FIRST[0]]
    )
    assert computing[:5] == [FIRST[0], *COMPUTE]
    assert set(waiting) <= set(WAIT)
    assert last[-3:] == ALONE


def test_each_test_is_run_once_however_many_there_are() -> None:
    everything = [*ALONE, *WAIT, *COMPUTE]
    for count in range(1, 6):
        for first in range(len(everything)):
            ran = played([Worker(i) for i in range(count)], everything[first:])
            assert sorted(test for tests in ran for test in tests) == sorted(everything[first:])


def test_what_is_named_is_there() -> None:
    assert all((ROOT / folder).is_dir() for folder in LABS)
    for test in FIRST:
        file, _, name = test.partition("::")
        assert f"def {name}(" in (ROOT / file).read_text(encoding="utf-8")


def test_every_incident_has_its_third() -> None:
    assert set(dealt()) == {card.slug for card in cards()}
    assert sorted(slug for third in "012" for slug, turn in turns(third).items() if turn) == sorted(dealt())


def test_what_a_crashed_worker_had_in_hand_is_run_by_another() -> None:
    workers = [Worker(0), Worker(1)]
    scheduler = scheduled(workers, COMPUTE)
    assert scheduler.remove_node(workers[0]) == COMPUTE[workers[0].given[0]]
    for test in list(workers[1].given):
        scheduler.mark_test_complete(workers[1], test)
    while scheduler.has_pending:
        scheduler.mark_test_complete(workers[1], workers[1].given[-len(scheduler.node2pending[workers[1]])])
    assert sorted([workers[0].given[0], *workers[1].given]) == list(range(len(COMPUTE)))
