"""The headless report, the Faults screen and EVENTS give one figure for an outage, and tell slow from stopped."""

import pytest

from cluster.clock.lab_clock import REAL_TIME_SPEED, LabClockWriter
from cluster.core.types import MS
from cluster.lab.supervisor.built_in_checkers import BuiltInCheckers
from cluster.telemetry import events as e
from cluster.telemetry.control import HistoryBatch
from cluster.telemetry.history.histories import first_process_number
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.impact.model import Level
from tests.cluster.telemetry.run_story.test_builder import elect, fault, lab, read, suspect
from tests.tui.row_text import joined_text
from tui.cli.lab.summary import describe_outages
from tui.modes.lab.panes import story
from tui.modes.lab.panes.fault_selection import list_faults
from tui.modes.lab.panes.faults.wording import summarize_outcome
from tui.state import UiState


class Run:
    """One client that writes without a pause, and the supervisor's periodic work. Times are in milliseconds."""

    def __init__(self, latency_ms=10):
        self.clock = LabClockWriter()
        self.checkers = BuiltInCheckers(lambda event: None, lambda line: None, self.clock)
        self.checkers.stats.target_rate = 40
        self.events = []
        self.ms = 0
        self.write(latency_ms, until_ms=2_000)

    def wait(self, ms):
        for tick_ms in range(self.ms // 500 * 500 + 500, self.ms + ms + 1, 500):
            self.checkers.tick(tick_ms * MS)
            self.events.append(self.checkers.stats.build_event(tick_ms * MS))
        self.ms += ms
        return self

    def record(self, kind, client="c1", latencies_us=()):
        line = HistoryLine(first_process_number(client, 0), kind, "write", "slot/1", ("1",), self.ms * MS, "n1")
        self.checkers.add_history(HistoryBatch((line,), latencies_us), line.at_us)
        return self

    def write(self, latency_ms, until_ms=0):
        self.record("invoke").wait(latency_ms).record("ok", latencies_us=(latency_ms * MS,))
        while self.ms < until_ms:
            self.write(latency_ms)
        return self

    def begin(self, command, number=1):
        self.events.append(fault(self.ms + 1, number, command))
        return self

    def end(self, number=1):
        self.events.append(e.FaultEnded(self.ms * MS, number, "expired", ""))
        return self

    def finish(self):
        self.checkers.finish_stats()
        self.events.append(self.checkers.stats.build_event(self.ms * MS))
        return self

    def view(self):
        return lab(*self.events)

    def figures(self):
        """Return the report's row, the first fault's row, and the lines under that fault."""
        view = self.view()
        outcome = summarize_outcome(view, list_faults(view)[1])
        return describe_outages(view.ops.service), outcome.wordings[0], read(view)[0][1:]


def test_pause_has_one_figure_and_is_drawn_where_it_happened():
    run = Run().write(10, until_ms=2_200).begin("pause n1").write(870).end().write(10, until_ms=4_500)
    assert run.figures() == ("870 ms", "870 ms outage", ["an outage of 870 ms, then requests work again"])
    drawn = [each.began_us // MS for each in run.view().impact.intervals if each.level is Level.OUTAGE]
    assert drawn == [2_000, 2_500, 3_000]


def test_slow_disk_is_slow_everywhere():
    run = Run().begin("disk n1 slow").write(200, until_ms=5_000).end().write(10, until_ms=7_000)
    assert run.figures() == ("none; responses were slow for 3.0 s", "slow for 3.0 s", ["responses are slow for 3.0 s"])


def test_system_that_is_always_slow_blames_no_fault():
    run = Run(latency_ms=200).begin("skew n1").write(200, until_ms=6_000)
    assert run.figures()[1:] == ("no outage", [])


def test_repeated_outages_share_a_line():
    run = Run().begin("loss n1").write(300).write(10, until_ms=4_000).write(150).write(10, until_ms=6_000)
    assert run.figures() == (
        "2 outages, 450 ms in all, the longest 300 ms",
        "450 ms outage",
        ["2 outages, 450 ms in all, then requests work again"],
    )


def test_fault_is_not_called_harmless_during_an_undecided_gap():
    run = Run().begin("loss n1").write(10, until_ms=5_200)
    assert run.figures()[1] == "no outage"
    assert run.record("invoke").wait(300).figures()[1] == "measuring…"
    assert run.wait(1_000).figures()[2] == ["no request succeeds"]


def test_outage_that_lasts_until_the_end_is_counted_in_full():
    run = Run().begin("crash n1").record("invoke").wait(2_600).record("info").finish()
    assert run.figures() == (
        "2.6 s, until the end of the run",
        "2.6 s outage",
        ["no request succeeds", "the clients stop after an outage of 2.6 s"],
    )


def test_hiccup_is_not_blamed_on_a_fault_that_ended_long_ago():
    run = Run().begin("skew n1").write(10, until_ms=4_000).end().write(10, until_ms=9_000)
    run.write(150).write(10, until_ms=11_000)
    assert run.figures() == ("150 ms", "no outage", [])
    assert read(run.view())[-1][1:] == ["an outage of 150 ms, then requests work again"]


def test_narrow_pane_shows_the_election_the_suspicion_and_the_outage():
    run = Run().begin("pause n1")
    run.events += [elect(2_200, "n2", 2), *(suspect(2_400, observer, "n1") for observer in ("n2", "n3"))]
    view = run.write(1_000).write(10, until_ms=4_000).view()
    text = joined_text(story.rows(view, UiState(), 78, 3))
    assert "n2 becomes leader" in text
    assert "n2 n3 suspect n1" in text
    assert "outage: 1.0 s" in text


@pytest.mark.parametrize(
    ("height", "expected"), [(3, "✗ outage: 1.0 s"), (12, "an outage of 1.0 s, then requests work again")]
)
def test_outage_that_has_ended_has_the_style_of_harm(height, expected):
    run = Run().begin("pause n1")
    run.events += [elect(2_200, "n2", 2), *(suspect(2_400, observer, "n1") for observer in ("n2", "n3"))]
    rows = story.rows(run.write(1_000).write(10, until_ms=4_000).view(), UiState(), 78, height)
    assert [(span.text, span.style) for row in rows for span in row if "outage" in span.text] == [(expected, "bad")]
    assert "✓" not in joined_text(rows)


def test_outage_that_begins_just_before_its_fault_is_not_split():
    run = Run().begin("skew n2").write(10, until_ms=4_460).record("invoke").wait(45).begin("pause n1", 2)
    tallies = run.wait(955).record("ok").end(2).write(10, until_ms=8_000).view().impact.tallies
    assert (tallies[1].alone.outage_us, tallies[2].total.outage_us) == (0, 1_000 * MS)


def test_slow_period_stays_under_one_fault_when_another_begins():
    run = Run().begin("disk n1 slow").write(200, until_ms=4_000).begin("skew n2", 2).write(200, until_ms=8_000)
    assert run.end().write(10, until_ms=10_000).figures()[2] == ["responses are slow for 6.0 s"]


def test_freeze_is_no_outage():
    run = Run().record("invoke")
    run.clock.set_speed(0, run.ms * MS)
    run.wait(5_000).clock.set_speed(REAL_TIME_SPEED, run.ms * MS)
    assert describe_outages(run.record("ok").finish().events[-1].service) == "none"


def test_request_of_a_dead_client_is_no_outage():
    run = Run().record("invoke", client="c2")
    run.checkers.handle_event(e.ProcessChanged(run.ms * MS, "c2", "down", 0, 1, ""))
    run.wait(1_500).write(10).wait(5_000)
    assert describe_outages(run.finish().events[-1].service) == "none"


def test_reset_is_no_outage():
    run = Run().record("invoke").wait(50)
    run.checkers.reset(run.ms * MS)
    for _ in range(10):
        run.wait(100).record("invoke", client="c2").record("fail", client="c2")
    run.write(10, until_ms=5_000)
    assert describe_outages(run.finish().events[-1].service) == "none"
