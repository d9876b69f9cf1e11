"""Which nodes count towards the spread of a rumour."""

import pytest

from cluster.reports.report import Reporter
from cluster.telemetry.events import FreezeChanged, NodeAdded, RumourLearned
from cluster.telemetry.fold import fold_all
from cluster.telemetry.reducers.rumours import measure_spread_us
from cluster.telemetry.view import EMPTY, RUMOURS_MAX
from tests.cluster.telemetry.sample_events import opened, process, up

LAB = fold_all(EMPTY, [opened(), *up("n1", "n2", "n3")])
LATE_US = 30_000_000


def learned(node, at_us, number=0, text="tea"):
    return RumourLearned(node, at_us, f"rumour/{number % 8}", "n1", number + 1, "n1", text)


def finished(at_us=100, number=0):
    return [learned(f"n{offset + 1}", at_us + 10 * offset, number) for offset in range(3)]


@pytest.mark.parametrize(
    "later",
    [
        [NodeAdded(LATE_US, "n4")],
        [NodeAdded(LATE_US, "n4"), learned("n4", LATE_US)],
        [process("n3", "down", LATE_US), process("n3", "up", LATE_US, 2), learned("n3", LATE_US)],
    ],
)
def test_spread_time_of_a_finished_rumour_never_changes(later):
    view = fold_all(LAB, finished())
    (rumour,) = view.rumours
    assert (rumour.waiting, len(rumour.learned), measure_spread_us(LAB, rumour)) == ((), 3, 20)
    (after,) = fold_all(view, later).rumours
    assert (after.learned, after.waiting) == (rumour.learned, ())


@pytest.mark.parametrize("position", [0, 1, 2])
def test_node_that_crashes_before_the_rumour_arrives_does_not_count(position):
    events = finished()[:2]
    events.insert(position, process("n3", "down", 100))
    (rumour,) = fold_all(LAB, [*events, process("n3", "up", LATE_US, 2), learned("n3", LATE_US)]).rumours
    assert (rumour.waiting, len(rumour.learned), measure_spread_us(LAB, rumour)) == ((), 2, 10)


def test_paused_node_delays_the_rumour():
    view = fold_all(LAB, [process("n3", "paused", 50), *finished()[:2]])
    assert view.rumours[0].waiting == ("n3",)
    assert measure_spread_us(view, fold_all(view, [learned("n3", LATE_US)]).rumours[0]) == LATE_US - 100


def test_reported_convergence_excludes_a_freeze():
    reporter = Reporter(LAB)
    reporter.feed([*finished()[:2], FreezeChanged(1_100, True), FreezeChanged(LATE_US, False)])
    reporter.feed([learned("n3", LATE_US + 2_000)])
    assert reporter.document()["gossip"]["convergence_ms"] == 3


def test_late_joiner_does_not_revive_an_evicted_rumour():
    view = fold_all(LAB, [event for number in range(RUMOURS_MAX + 1) for event in finished(100 * (number + 1), number)])
    assert fold_all(view, [NodeAdded(LATE_US, "n4"), learned("n4", LATE_US)]).rumours == view.rumours


def test_restarted_origin_starts_a_new_rumour_with_the_same_key_and_version():
    view = fold_all(LAB, [*finished(), *finished(LATE_US)])
    assert [(rumour.began_us, len(rumour.learned), rumour.waiting) for rumour in view.rumours] == [
        (100, 3, ()),
        (LATE_US, 3, ()),
    ]


def test_report_that_overtakes_the_origins_belongs_to_the_same_rumour():
    (rumour,) = fold_all(LAB, [learned("n2", 110), learned("n1", 100)]).rumours
    assert rumour.waiting == ("n3",)
