"""The story pane."""

from functools import cache

import pytest

from cluster.core.types import MS, SECOND
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold, fold_all
from cluster.telemetry.view import EMPTY
from cluster.text.durations import format_duration
from tests.cluster.telemetry.run_story.runs import simulate
from tests.cluster.telemetry.run_story.test_builder import RELEASED, elect, fault, lab, suspect
from tests.tui.golden.scenes import view_at
from tests.tui.simulated_lab import SimulatedLab
from tui.modes.lab.panes import story
from tui.state import UiState
from tui.widgets.drawing.spans import text_of, width_of
from tui.widgets.themes import THEMES, ThemeStyles

SIZES = ((78, 4), (38, 16), (38, 24), (98, 10))
SCRIPT = "at 1 partition leader,followers.1 | rest; at 2 rumor from leader deploy; at 3 pause followers.1 1s; at 5 heal"


@cache
def run_until(seconds):
    return fold_all(EMPTY, simulate(SCRIPT, seconds))


def draw(view, size=(38, 40), **ui):
    return text_of(story.rows(view, UiState(**ui), *size))


@pytest.mark.exhaustive
@pytest.mark.parametrize("size", SIZES)
@pytest.mark.parametrize("seconds", [4, 5])
def test_partition_and_its_election_outlast_a_rumour_and_a_pause(size, seconds):
    text = draw(run_until(seconds), size)
    phrases = (
        "partition n1,n2 | rest",
        "n3 becomes leader",
        "rumor “deploy”",
        "n1 n2 lack it",
        "pause n1",
        "n2 suspects n1",
    )
    positions = [text.index(phrase) for phrase in phrases]
    assert positions == sorted(positions)


@pytest.mark.exhaustive
def test_heal_delivers_the_rumour_and_clears_the_suspicions():
    before, after = draw(run_until(6)).split("heal partition")
    assert "lack it" not in before
    assert "active" not in before
    assert "“deploy” reached n1 n2" in after
    assert "12 suspicions cleared" in after


@pytest.mark.exhaustive
def test_filter_keeps_matching_effects_with_their_action():
    heading, effect = draw(run_until(4), filter="DOWN steps").splitlines()
    assert "partition" in heading
    assert effect.endswith("n2 steps down")
    assert "becomes leader" in draw(run_until(4), filter="#1")
    assert draw(run_until(4), filter="zebra") == " no events match 'zebra'"


@pytest.mark.exhaustive
@pytest.mark.parametrize("size", [*SIZES, (200, 50), (64, 1), (20, 3), (7, 2), (1, 1), (80, 0)])
def test_rows_fit_and_have_an_ascii_form(size):
    styles = ThemeStyles(THEMES[0])
    for view in (EMPTY, run_until(4), run_until(6)):
        rows = story.rows(view, UiState(), *size)
        assert len(rows) <= size[1]
        assert all(width_of(row) <= size[0] for row in rows)
        assert all(styles.is_defined(style) for row in rows for _, style in row)
        assert draw(view, size, ascii=True).isascii()


def test_servers_have_names_and_only_an_order():
    text = draw(view_at(9, RELEASED / "34598416" / "recording-1-servers.flt"), (50, 20))
    assert "partition db | copy" in text
    assert "after 2.7 s φ db suspects copy" in text
    assert "+" not in text


def test_user_text_stays_text():
    view = lab(e.RumourLearned("n1", SECOND, "key", "n1", 1, "n1", "[b]{nodes}田\x1b[2J"))
    text = draw(view, (78, 4))
    assert "[b]{nodes}田" in text
    assert "\x1b" not in text


def test_violation_and_current_election_stay_visible_after_later_actions():
    violation = e.CheckStatusChanged(SECOND, "linearizable", "violated", "stale read", 1)
    view = lab(violation, elect(1500, "n3", 9), *(fault(2000, number, "dup n2 5%") for number in range(1, 9)))
    assert "VIOLATION" in draw(view, (78, 4))
    assert "n3 becomes leader of term 9" in draw(view, (78, 4))


def test_late_observer_does_not_change_the_delay():
    view = lab(fault(1000, 1, "crash n3"), suspect(1440, "n1", "n3"), suspect(7000, "n2", "n3"))
    assert "+440 ms φ n1 n2 suspect n3" in draw(view)


def test_flapping_detector_has_its_first_time_and_its_count():
    simulated = SimulatedLab(seed=1)
    times_us = [each.at_us for each in simulated.run("loss n3 70%", 10)]
    view = simulated.view
    assert len(times_us) > 8  # the number of pairs that include n3
    delay = format_duration(times_us[0] - view.faults[1].fault.at_us)
    assert f"+{delay} φ {len(times_us)} suspicions" in draw(view, (78, 4))


def test_shared_line_has_the_time_of_the_first_observer():
    suspicions = [suspect(ms, observer, "n5") for ms, observer in ((1300, "n2"), (1500, "n1"), (1700, "n3"))]
    assert "+300 ms φ n1 n2 n3 suspect n5" in draw(lab(fault(1000, 1, "crash n5"), *suspicions, size=5))


def test_repeated_warning_has_its_first_time_and_its_count():
    view = lab(*(e.NodeWarning("n2", second * SECOND, "low disk") for second in (2, 3, 4)))
    assert "00:02 ! n2 3 warnings: low disk" in draw(view)


@pytest.mark.parametrize(
    ("size", "ending"), [((64, 1), "term 2 (2 more)"), ((38, 2), "leader …"), ((78, 20), "n2 n3 suspect n1")]
)
def test_omitted_effects_are_counted(size, ending):
    suspicions = [suspect(1400, observer, "n1") for observer in ("n2", "n3")]
    resignation = e.RoleReported("n1", 1150 * MS, "follower", 1, None, "")
    view = lab(fault(1000, 1, "pause n1"), resignation, elect(1200, "n2", 2), *suspicions)
    text = text_of(story.draw_entries(view, view.story.entries[1:], *size))
    assert text.endswith(ending)


def test_rows_are_reused_until_the_story_changes():
    view = lab()
    rows = story.rows(view, UiState(), 38, 16)
    assert story.rows(fold(view, e.SupervisorTick(SECOND, 0)), UiState(), 38, 16) is rows
    assert story.rows(fold(view, fault(1000, 1, "pause n2")), UiState(), 38, 16) != rows


def test_host_stall_is_one_badge_and_an_injected_pause_is_none():
    view = lab(
        fault(1000, 1, "pause n2"), e.FaultEnded(2 * SECOND, 1, "expired", ""), e.ClockGap("n2", 2001 * MS, SECOND)
    )
    assert text_of([story.title_suffix(view, 40)]) == "  e shows all"
    stalled = fold_all(view, [e.ClockGap(node, 5 * SECOND, 200 * MS) for node in view.nodes])
    assert text_of([story.title_suffix(stalled, 40)]) == "  1 host stall  e shows all"
    assert draw(stalled) == draw(view)


@pytest.mark.parametrize("size", [(78, 4), (38, 6)])
@pytest.mark.parametrize("command_count", [8, 70])  # 70 is more than the story holds
def test_omitted_events_are_counted_in_their_place(size, command_count):
    commands = [e.CommandDone((2 + n) * SECOND, "user", n, f"put k {n}", True, "") for n in range(command_count)]
    first, gap, *rest = filter(None, draw(lab(fault(1000, 1, "pause n3"), *commands), size).splitlines())
    assert "pause n3" in first
    assert gap.strip() == f"… {command_count - len(rest)} events not shown"
    assert [row.split()[-1] for row in rest] == [str(n) for n in range(command_count - len(rest), command_count)]
