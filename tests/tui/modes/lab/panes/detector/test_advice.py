"""The advised setting tolerates the same pause, at the stated cost, and stays on screen with the pause's chart."""

from statistics import mean

import pytest

from cluster.core.detect.phi import DETECTORS
from cluster.core.types import MS, SECOND
from cluster.telemetry import events as e
from tests.marks import slow_except
from tests.tui.modes.lab.test_controller import Bench
from tests.tui.row_text import line_with, lines
from tests.tui.sample_heartbeats import at, conviction, process, report, tuned, view_of
from tests.tui.sample_raft_gossip import state
from tests.tui.simulated_lab import SimulatedLab
from tui.modes.lab.panes import narrator, plain_text
from tui.modes.lab.panes.detector import chart, description
from tui.modes.lab.panes.detector.advice import advise

pytestmark = pytest.mark.exhaustive


def check_advice(lab, pause_s):
    assert lab.run(f"pause n2 {pause_s}s", pause_s + 2)
    advice = advise(lab.view)
    interval_us = lab.view.tuning.interval_us

    def check_detection(stated_us):
        detections_us = [verdict.detection_us for verdict in lab.run("crash n3", stated_us / SECOND * 1.2 + 1)]
        assert len(detections_us) == len(lab.view.nodes) - 1
        # The last heartbeat precedes the crash by up to one round, and takes further rounds to spread.
        assert mean(detections_us) == pytest.approx(stated_us, abs=2 * interval_us, rel=0.05)
        lab.run("restart n3", 3)

    assert lab.run(advice.command, 1) == []
    assert advise(lab.view) is None
    check_detection(advice.tuned_detection_us)
    for _ in range(3):
        assert lab.run(f"pause n2 {pause_s}s", pause_s + 1.03) == []
    lab.run("undo", 1)
    check_detection(advice.detection_us)


@pytest.mark.parametrize("detector", DETECTORS)
@pytest.mark.parametrize("pause_s", slow_except((2, 3, 5, 9), [3]))
def test_advice_is_true_in_the_simulator(detector, pause_s):
    check_advice(SimulatedLab(pause_s, detector=detector), pause_s)


@pytest.mark.parametrize("tuning", [{"threshold": "16"}, {"interval": "250ms"}])
def test_advice_accounts_for_the_other_settings(tuning):
    check_advice(SimulatedLab(1, **tuning), 3)


def advise_after(*steps):
    lab = SimulatedLab(1)
    for command, seconds in steps:
        lab.run(command, seconds)
    advice = advise(lab.view)
    return advice and advice.change


@pytest.mark.parametrize(
    "steps",
    [
        [("pause n4 1300ms", 3)],
        [("isolate n5 for 5s", 4.5), ("pause n4 1300ms", 3)],
        [("pause n4 1300ms", 0.6), ("isolate n5 for 1400ms", 3)],
    ],
    ids=["alone", "an observer's partition ends in it", "an observer's partition begins in it"],
)
def test_advice_counts_only_the_silences_that_the_pause_caused(steps):
    assert advise_after(*steps) in ("acceptable-pause 1.5s", "acceptable-pause 1.6s")


@pytest.mark.parametrize("fault", ["isolate n4 for 1s", "skew n5 +800ms"])
def test_nothing_is_advised_if_another_fault_has_lengthened_the_silences(fault):
    assert advise_after(("pause n4 1300ms", 0.6), (fault, 3)) is None


def test_nothing_is_advised_until_the_silences_have_ended():
    assert advise_after(("pause n4 1300ms", 1.2), ("latency all 200ms", 0.2)) is None


def test_advice_allows_for_the_jitter_that_phi_has_learned():
    lab = SimulatedLab(1, nodes=3)
    lab.run("loss all 55% for 6s", 8)
    assert lab.run("pause n2 1500ms", 3)
    advice = advise(lab.view)
    assert advice.change == "acceptable-pause 1.5s"  # at least 1.7s without the loss
    lab.run(advice.command, 1)
    assert lab.run("pause n2 1500ms", 3) == []


def recovery(at_ms, silence_ms):
    return e.SuspicionChanged("n1", at(at_ms), "n2", False, 0, "akka", silence_ms * MS)


def dashboard_after_pause(pause_ms, later_ms, screen):
    """Return a dashboard that has watched n2 pause at 5 s, and has run for `later_ms` after the pause."""
    resumed_ms = 5000 + pause_ms
    bench = Bench(view_of([]), screen=screen)
    changes = {
        5000: [process(5000, "n2", "paused")],
        5500: [conviction(5406)],
        resumed_ms: [process(resumed_ms, "n2", "up"), recovery(resumed_ms, pause_ms)],
    }
    for ms in range(100, resumed_ms + later_ms + 1, 100):
        is_silent = 5000 < ms < resumed_ms
        heard = report(ms, ms - 5000, alive=ms < 5406) if is_silent else report(ms, 0, [0])
        bench.store.apply_events((*changes.get(ms, ()), heard, state("n3", at(ms), 3, role="leader")))
    return bench


@pytest.mark.parametrize("later_s", [1, 20, 40])
@pytest.mark.parametrize(
    ("screen", "pane", "hint"),
    [("live", narrator, "A to apply, 7 for the chart"), ("detector", description, "A to apply")],
)
def test_advice_fits_80_columns_and_one_key_applies_it(later_s, screen, pane, hint):
    bench = dashboard_after_pause(3000, later_s * 1000, screen)
    text = "".join(lines(pane.rows(bench.store.view, bench.store.ui, 80, 2)))
    assert text.startswith(
        " n2 was suspected in a 3.0 s pause. acceptable-pause 3.2s tolerates it, but detects a crash in 3.5 s, "
        f"not 400 ms. Press {hint}"
    )
    assert bench.press("A").sent == ["tune acceptable-pause 3.2s"]
    assert "Type 'tune acceptable-pause 3.2s' to apply" in plain_text.describe_status(bench.store.view)[0]


def test_key_explains_that_there_is_nothing_to_apply():
    bench = dashboard_after_pause(3000, 1000, "live")
    bench.store.apply_events((tuned(9000, acceptable_pause_us=4000 * MS),))
    dashboard = bench.press("A")
    assert (dashboard.sent, len(dashboard.said)) == ([], 1)


@pytest.mark.parametrize("pause_ms", [3000, 9000])
def test_chart_holds_the_whole_episode_until_the_next(pause_ms):
    def drawn(bench):
        return chart.rows(bench.store.view, bench.store.ui, 118, 28)

    early, late = (dashboard_after_pause(pause_ms, later_ms, "detector") for later_ms in (2000, 90_000))
    assert "─█PAUSED (ALIVE)" in line_with(drawn(late), "n2 state")
    for row in ("n2 state", "*akka", "heartbeats"):
        assert line_with(drawn(late), row) == line_with(drawn(early), row)
    assert "88.0 s ago" in line_with(drawn(late), "lab time")
    assert "−90 s" in line_with(drawn(late), "lab time")
    late.store.apply_events((process(pause_ms + 95_000, "n2", "down"), e.SupervisorTick(at(pause_ms + 96_000), 0)))
    assert "PAUSED" not in line_with(drawn(late), "n2 state")
    assert "now" in line_with(drawn(late), "lab time")
