"""The rows of suspicions on the Faults screen, and the history behind them."""

from collections import Counter

import msgspec
import pytest

from cluster.core.types import MS
from cluster.telemetry import events as e
from cluster.telemetry.event_types.traffic import KIND_USER_NODES
from cluster.telemetry.fold import fold_all
from cluster.telemetry.impact.model import Accuracy, SuspicionHistory
from cluster.telemetry.impact.suspected import PERIODS_MAX
from cluster.telemetry.view import SUSPICIONS_MAX
from tests.cluster.telemetry.run_story.test_builder import fault, lab, suspect
from tests.tui.modes.lab.panes.faults.test_timeline import draw
from tests.tui.row_text import joined_text, line_with
from tests.tui.simulated_lab import SimulatedLab
from tui.modes.lab.panes.suspicion import convicted_peers, current_reports


def change(ms, node, state):
    return e.ProcessChanged(ms * MS, node, state, 1, 1, "")


def tick(ms):
    return e.SupervisorTick(ms * MS, 0)


def clear(ms, observer, subject):
    return suspect(ms, observer, subject, is_suspected=False)


def list_periods_ms(view, accuracy):
    periods = view.suspicion_history.periods.get(accuracy, ())
    return [(each.began_us // MS, each.ended_us // MS, each.observer_counts) for each in periods]


@pytest.mark.parametrize("ascii", [False, True])
def test_right_and_false_suspicions_have_their_own_rows_under_their_faults(ascii):
    crash = [fault(3000, 1, "crash n3"), change(3000, "n3", "down"), suspect(3100, "n1", "n3")]
    loss = [fault(9000, 2, "loss n2 70%"), suspect(9100, "n1", "n2"), clear(12_000, "n1", "n2")]
    rows = draw(lab(*crash, *loss, tick(14_000)), ascii=ascii)
    right, false = line_with(rows, "suspected rightly"), line_with(rows, "suspected falsely")
    glyph = "=" if ascii else "━"
    assert right.index("n3") == line_with(rows, "#1 ").index(glyph)
    assert false.index("n2") == line_with(rows, "#2 ").index(glyph)
    assert false.split()[2:] == ["n2XXXXX" if ascii else "n2╳╳╳╳╳", "n2"]  # 2.9 s touch 7 columns


def test_only_nodes_that_report_suspicions_are_said_to_have_none():
    assert line_with(draw(lab(tick(2000))), "suspected").endswith("nobody")
    assert "suspected" not in joined_text(draw(lab(tick(2000), kind=KIND_USER_NODES)))


def test_suspicion_of_a_paused_node_becomes_right_when_it_crashes():
    view = lab(change(1000, "n3", "paused"), suspect(1400, "n1", "n3"), change(3000, "n3", "down"))
    assert list_periods_ms(view, Accuracy.PAUSED) == [(1400, 3000, {"n3": 1})]
    assert list_periods_ms(view, Accuracy.RIGHT) == [(3000, 0, {"n3": 1})]


def test_observer_keeps_its_suspicion_through_a_pause_but_not_a_crash():
    states = [change(ms, "n1", state) for ms, state in ((2000, "paused"), (3000, "up"), (4000, "down"), (5000, "up"))]
    view = lab(suspect(1000, "n1", "n2"), *states)
    assert list_periods_ms(view, Accuracy.FALSE) == [(1000, 2000, {"n2": 1}), (3000, 4000, {"n2": 1})]


def test_brief_suspicion_does_not_last_as_long_as_its_neighbor():
    view = lab(suspect(1000, "n1", "n2"), suspect(1010, "n1", "n3"), clear(1020, "n1", "n3"), tick(9000))
    assert list_periods_ms(view, Accuracy.FALSE) == [(1000, 1020, {"n2": 1, "n3": 1}), (1020, 0, {"n2": 1})]


def test_forgotten_period_is_not_drawn_as_calm():
    view = lab(fault(1000, 1, "loss n2 70%"))
    for second in range(2, 2 + 2 * PERIODS_MAX):
        view = fold_all(view, [suspect(second * 1000, "n1", "n2"), clear(second * 1000 + 300, "n1", "n2")])
    assert len(view.suspicion_history.periods[Accuracy.FALSE]) == PERIODS_MAX
    row = line_with(draw(view), "suspected falsely")
    assert row.split()[2] == "?" * 13 + "n2" + "╳" * 13
    assert row.endswith("n2; ? = not kept")


@pytest.mark.exhaustive
def test_partition_outlasts_the_verdicts_that_it_overflows():
    simulated = SimulatedLab(seed=1, nodes=25)
    simulated.run("partition n1,n2,n3,n4,n5,n6,n7,n8 | rest", 4)
    simulated.run("heal", 2)
    view = simulated.view
    assert len(view.verdicts) == SUSPICIONS_MAX
    assert not any(verdict.is_suspected for verdict in view.verdicts)
    assert line_with(draw(view), "suspected rightly").endswith("mainly 8 nodes")
    history = view.suspicion_history
    assert msgspec.msgpack.decode(msgspec.msgpack.encode(history), type=SuspicionHistory) == history


@pytest.mark.exhaustive
def test_current_periods_agree_with_the_nodes_own_reports():
    simulated = SimulatedLab(seed=2)
    for command in ("isolate n1", "pause n2 60s", "crash n3", "crash n1", "resume n2", "restart n1", "heal"):
        simulated.run(command, 8)
        view = simulated.view
        reported = Counter(peer for state in current_reports(view) for peer in convicted_peers(state))
        drawn = Counter()
        for periods in view.suspicion_history.periods.values():
            drawn.update({} if periods[-1].ended_us else periods[-1].observer_counts)
        assert drawn == reported, command
