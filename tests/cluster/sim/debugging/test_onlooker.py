"""An observer receives the events of a complete lab, and does not affect the run."""

from collections import Counter

import msgspec
import pytest

from cluster.sim.run import run
from cluster.sim.setup import Setup
from cluster.telemetry.events import Event, LabClosed, LabOpened
from cluster.telemetry.fold import fold
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.view import EMPTY, ClusterView
from tests.marks import slow_except

pytestmark = pytest.mark.exhaustive

SCHEDULE = (
    "at 0.9 crash leader for 300ms",
    "at 1.0 pause followers.1 for 200ms",
    "at 1.5 isolate leader for 700ms",
    "at 1.6 skew n2 +30ms for 99s",
)
QUIET = Setup(seed=4, schedule=SCHEDULE, steps=6_000, uniform_environment=True, clients=3, think_us=10_000)
FAILING = msgspec.structs.replace(QUIET, injected_bugs=("apply_before_commit",))
RANDOM_SETUPS = [Setup(seed=seed, steps=4_000) for seed in range(6)]


def observe(setup: Setup) -> list[Event | HistoryLine]:
    observed: list[Event | HistoryLine] = []
    run(setup, observed.append)
    return observed


def view_after(observed: list[Event | HistoryLine]) -> ClusterView:
    view = EMPTY
    for event in observed:
        if not isinstance(event, HistoryLine):
            view = fold(view, event)
    return view


@pytest.mark.parametrize("setup", [QUIET, FAILING, *slow_except(RANDOM_SETUPS, RANDOM_SETUPS[:2])])
def test_observer_does_not_change_the_run(setup: Setup) -> None:
    assert run(setup, [].append) == run(setup)


def test_events_are_in_time_order_from_lab_start_to_end() -> None:
    observed = observe(QUIET)
    assert isinstance(observed[0], LabOpened)
    assert isinstance(observed[-1], LabClosed)
    times = [event.at_us for event in observed]
    assert times == sorted(times)


def test_every_fault_ends_and_every_process_recovers() -> None:
    observed = observe(QUIET)
    kinds = Counter(type(event).__name__ for event in observed)
    assert kinds["FaultBegan"] == kinds["FaultEnded"] == len(SCHEDULE)
    states = Counter(getattr(event, "state", "") for event in observed if type(event).__name__ == "ProcessChanged")
    assert states == {"up": 5 + 2, "down": 1, "paused": 1}
    assert {node.process for node in view_after(observed).nodes.values()} == {"up"}


def test_view_shows_partition_sides_until_healed() -> None:
    observed = observe(QUIET)
    until_cut_ends = [event for event in observed if event.at_us < 2_000_000]
    assert sorted(map(len, view_after(until_cut_ends).sides)) == [1, 4]
    assert list(map(len, view_after(observed).sides)) == [5]


def test_violation_is_the_final_check_status() -> None:
    found = run(FAILING).violation
    assert found is not None
    light = view_after(observe(FAILING)).checks[found.check_name]
    assert (light.state, light.evidence) == ("violated", found.evidence)
