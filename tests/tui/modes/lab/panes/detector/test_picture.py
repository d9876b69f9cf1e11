"""The Phi screen's picture agrees with the detectors of a simulated cluster, and explains their decisions."""

import re
from collections import Counter

import pytest

from cluster.core.detect.detector import FailureDetector
from cluster.core.detect.events import ShadowConvicted
from cluster.core.detect.phi import DETECTORS
from cluster.core.types import MS, SECOND
from tests.marks import slow_except
from tests.tui.builders import ui_state
from tests.tui.row_text import line_with, lines
from tests.tui.simulated_lab import SimulatedLab
from tui.modes.lab.panes.detector import chart, description, learning, picture
from tui.modes.lab.panes.detector.pair import NodePair
from tui.modes.lab.panes.detector.reading import take_reading

pytestmark = pytest.mark.exhaustive

AUTO = ui_state(screen="detector")
N2_AT_N1 = ui_state(screen="detector", observer_node="n1", selected_node="n2")


def read_screen(lab, ui=AUTO):
    rows = [*picture.rows(lab.view, ui, 80, 18), *description.rows(lab.view, ui, 80, 2)]
    return " ".join(" ".join(lines(rows)).split())


def read_learning(lab, ui=AUTO):
    return " ".join(" ".join(lines(learning.rows(lab.view, ui, 78, 16))).split())


def read_cursor(rows):
    return "".join(text for row in rows for text, style in row if style == "cursor")


def read_limit_ms(screen):
    return int(re.search(r"limit (\d+) ms", screen)[1])


@pytest.mark.parametrize("detector", slow_except(DETECTORS, ["cassandra", "timeout"]))
def test_limit_and_tally_match_the_detectors_under_overlapping_faults(detector, monkeypatch):
    lab = SimulatedLab(DETECTORS.index(detector), nodes=4, detector=detector)
    hosts = lab.world.hosts
    alarms = Counter()
    decisions_ms = []  # the silences after which n1 suspected n2
    titles = Counter()
    isolated = set()
    check = FailureDetector.check

    def check_and_count(self, now):
        events = check(self, now)
        for event in events:
            if not isinstance(event, ShadowConvicted) and not event.convicted:
                continue
            observer = next(host.node for host in hosts.values() if host.replica and host.replica.detector is self)
            kind = "false"
            if hosts[event.subject].paused:
                kind = "pause"
            elif hosts[event.subject].replica is None or isolated & {observer, event.subject}:
                kind = "true"
            alarms[kind, event.detector] += 1
            if (observer, event.subject, event.detector) == ("n1", "n2", detector):
                decisions_ms.append(event.silence_us / MS)
        return events

    def compare(host):
        if host.node != "n1":
            return
        screen = read_screen(lab, N2_AT_N1)
        title = re.search(r"WHY n1 (\w+) n2", screen)[1]
        titles[title] += 1
        assert (title == "SUSPECTS") != host.replica.detector.alive("n2")
        # Reports round the statistics to 1 ms, and cassandra multiplies that error by 18.
        drawn_ms = pytest.approx(read_limit_ms(screen), abs=11 if detector == "cassandra" else 5)
        if title.startswith("SUSPECT"):
            assert decisions_ms[-1] == drawn_ms
        elif title == "TRUSTS":
            snapshot = host.replica.detector.inspect("n2", host.node_time_us())
            assert snapshot.silence_limits_us[DETECTORS.index(detector)] / MS == drawn_ms

    monkeypatch.setattr(FailureDetector, "check", check_and_count)
    lab.on_report = compare
    lab.run("loss all 60%", 6)
    lab.run("latency n2 80ms ±60ms", 4)
    lab.run("pause n2 8s", 2)
    lab.run("crash n3", 7)
    isolated.add("n4")
    lab.run("isolate n4", 3)
    lab.run("heal 1", 2)
    phi = "akka" if detector == "timeout" else detector
    for kind in ("false", "pause", "true"):
        assert alarms[kind, "timeout"]
        assert f"{kind} alarms {alarms[kind, phi]} {alarms[kind, 'timeout']} " in read_learning(lab)
    assert titles.keys() >= {"TRUSTS", "SUSPECTS", "SUSPECTED"}


@pytest.mark.parametrize(
    ("command", "seconds", "texts"),
    [
        ("", 1, ["WHY n2 TRUSTS n1", "φ has learned to allow 40"]),
        ("pause n2 3s", 0.3, ["trusted, but paused", "suspects in"]),
        ("pause n2 3s", 0.7, ["SUSPECTED ✗ only paused", "A 1.0 s timeout would still be waiting"]),
        ("pause n2 600ms", 5, ["WHY n1 SUSPECTED n2 4 s ago", "would tolerate it", "Press A"]),
        ("crash n2", 40, ["SUSPECTED ✓ crashed", "usual gaps", "SUSPECTED at 40", "would suspect: 1.0 s"]),
        ("partition n2 > n1,n3", 12, ["SUSPECTED ✓ unreachable", "one-way partition", "SUSPECTED at 40"]),
        ("partition n1 > n2", 2, ["WHY n2 TRUSTS n1", "from n1 to n2 is blocked, but other nodes relay"]),
        ("partition n3 > n2", 2, ["WHY n2 TRUSTS n1", "from n3 to n2 is blocked, but other nodes relay"]),
        ("skew n1 5s", 2, ["False alarm", "under skew n1 +5s"]),
        ("loss all 70%", 3, ["False alarm", "under loss all 70%"]),
        ("loss n2 100%", 3, ["SUSPECTED ✓ unreachable", "n1 is right to suspect it"]),
    ],
)
def test_screen_explains_a_fault(command, seconds, texts):
    lab = SimulatedLab(1, nodes=3)
    lab.run(command, seconds)
    for text in texts:
        assert text in read_screen(lab)


def test_chart_widens_to_keep_the_start_of_an_outage():
    lab = SimulatedLab(1, nodes=3)
    lab.run("isolate n2", 12)
    assert "•" in line_with(chart.rows(lab.view, AUTO, 78, 16), "heartbeats")


def test_tally_names_the_detector_with_fewer_false_alarms():
    lab = SimulatedLab(1, nodes=3)
    lab.run("loss all 70%", 3)
    assert "fewer false alarms: timeout" in read_learning(lab)


def test_curve_rises_with_the_silence_at_80x24():
    lab = SimulatedLab(1)
    tips = []  # the row of the curve's tip, and the level beside it

    def find_tip(host):
        screen = lines(picture.rows(lab.view, N2_AT_N1, 80, 18))
        if host.node == "n1":
            y = next(y for y, line in enumerate(screen) if "●" in line)
            threshold_y = next(y for y, line in enumerate(screen) if "threshold 8" in line)
            level = float(re.search(r"φ is ([\d.]+)", screen[y])[1])
            assert (level >= 8) != host.replica.detector.alive("n2")
            assert (y <= threshold_y) == (level >= 8)
            tips.append(y)

    lab.on_report = find_tip
    lab.run("crash n2", 1)
    assert tips == sorted(tips, reverse=True)
    assert len(set(tips)) >= 3


@pytest.mark.parametrize("order", [("isolate n2", "pause n2 15s"), ("pause n2 15s", "isolate n2")])
def test_suspicion_of_an_unreachable_node_is_right_even_if_it_is_also_paused(order):
    lab = SimulatedLab(1, nodes=3)
    for command in order:
        lab.run(command, 2)
    screen = read_screen(lab)
    assert "SUSPECTED ✓ unreachable" in screen
    assert "n2 is unreachable, and also paused, so n1 is right to suspect it" in screen
    assert "wrong" not in screen


def test_no_setting_is_advised_for_the_pause_of_an_isolated_node():
    lab = SimulatedLab(1, nodes=3)
    lab.run("pause n2 2s", 0)
    lab.run("isolate n2 for 2s", 4)
    screen = read_screen(lab)
    assert "n2 was unreachable and paused" in screen
    assert "tolerates it" not in screen


def test_paused_follower_is_seen_from_its_own_side_of_a_partition():
    lab = SimulatedLab(1)
    lab.run("partition n1,n2 | n3,n4,n5", 2)
    lab.run("pause n4 10s", 2)
    assert "n4 is only paused, but n3 suspects it" in read_screen(lab)


@pytest.mark.parametrize("later_s", [3, 40])  # the view keeps heartbeats for 30 s
def test_silence_is_true_time_and_says_what_the_observer_does_not_count(later_s):
    lab = SimulatedLab(1, nodes=3)
    lab.run("crash n2", 2)
    lab.run("pause n1 6s", 6 + later_s)
    screen = read_screen(lab, N2_AT_N1)
    for pattern in (r"silent (\S+) s", r"silent for (\S+) s", r"Of the (\S+) s of silence"):
        # The last heartbeat and the last report are each up to one gossip round old.
        assert float(re.search(pattern, screen)[1]) == pytest.approx(8 + later_s, abs=0.15)
    assert "6.0 s not counted" in screen
    assert "n1 does not count 6.0 s: it was paused itself" in screen


def test_false_alarm_under_an_ended_fault_has_its_age_and_no_advice_to_heal():
    lab = SimulatedLab(1, nodes=3)
    lab.run("loss n3 70% for 6s", 8)
    lab.run("latency n1 > n2 1ms", 2)
    screen = read_screen(lab)
    assert re.search(r"False alarm [4-9] s ago: n\d was running, .* under loss n3 70% for 6s, now ended", screen)
    assert "heal" not in screen


@pytest.mark.parametrize("pane", [picture, chart])
@pytest.mark.parametrize("selected", ["n1", "n2", "n3"])
def test_only_the_selected_node_looks_like_the_cursor(pane, selected):
    lab = SimulatedLab(1, nodes=3)
    lab.run("pause n3 10s", 2)
    rows = pane.rows(lab.view, ui_state(screen="detector", selected_node=selected), 78, 16)
    is_named = pane is picture or selected != "n2"  # the chart names only its pair
    assert read_cursor(rows) == (f"▸{selected}" if is_named else "")


def test_history_shows_the_limit_grow_and_shrink():
    lab = SimulatedLab(1, nodes=3)
    lab.run("loss all 60%", 30)
    lab.run("heal", 110)
    *area, faults = lines(learning.rows(lab.view, N2_AT_N1, 80, 5))[-4:]
    heights = [sum(row.ljust(80)[x] in "▁▂▃▄▅▆▇█" for row in area) for x in range(31)]
    first, *between, last = filter(None, heights)
    assert first == last < max(between)
    assert "loss all 60%" in faults


def test_observer_pauses_are_named_while_it_runs_and_while_it_is_paused():
    lab = SimulatedLab(1, nodes=3)
    lab.run("crash n3", 0)
    for _ in range(3):
        lab.run("pause n1,n2 600ms", 0.95)
    assert "φ 99+ detection suspended" in read_screen(lab)
    for command in ("", "pause n1,n2 600ms"):
        lab.run(command, 0.02)
        assert "n3 is silent beyond the limit, but n1's own pauses suspend detection" in read_screen(lab)


def test_late_suspicion_names_the_pause_that_delayed_it():
    lab = SimulatedLab(1, nodes=3)
    lab.run("crash n2", 0.2)
    lab.run("pause n1 1s", 20)
    screen = read_screen(lab, N2_AT_N1)
    assert int(re.search(r"SUSPECTED at (\d+) ms", screen)[1]) > read_limit_ms(screen) + 100
    assert "n1 does not count 1.0 s: it was paused itself" in screen
    assert "After a pause, n1 waits for late heartbeats." in " ".join(
        lines(description.rows(lab.view, N2_AT_N1, 200, 2))
    )


def test_suspicion_under_new_settings_is_not_blamed_on_an_earlier_pause():
    lab = SimulatedLab(1, nodes=3, detector="cassandra")
    lab.run("pause n1 1s", 3)
    lab.run("crash n2", 1)
    lab.run("tune detector akka", 10)
    assert "n1 is right to suspect it. A 1.0 s timeout" in read_screen(lab, N2_AT_N1)


def test_silence_on_a_drifting_clock_is_labeled():
    lab = SimulatedLab(1, nodes=3)
    lab.run("drift n1 2", 1)
    lab.run("crash n2", 3)
    screen = read_screen(lab, N2_AT_N1)
    assert "n1's clock runs at 2×" in screen
    assert float(re.search(r"n1 counted (\S+) s", screen)[1]) > 5
    assert "silent" not in screen
    assert "clock runs" not in read_screen(lab, ui_state(screen="detector", observer_node="n3", selected_node="n2"))


def test_restarted_observer_shows_its_grace_period():
    lab = SimulatedLab(1, nodes=3)
    lab.run("crash n3", 2)
    lab.run("crash n1 for 1s", 2)
    ui = ui_state(screen="detector", observer_node="n1", selected_node="n3")
    assert "since its own restart. It counts no silence until its startup grace period" in read_screen(lab, ui)
    lab.run("", 3)
    assert "SUSPECTED ✓ crashed" in read_screen(lab, ui)


def test_suspects_come_first_and_every_size_fits():
    lab = SimulatedLab(1, nodes=13)
    lab.run("crash n8,n9,n10,n11,n12,n13", 2)
    names = [line.split()[0] for line in lines(picture.rows(lab.view, N2_AT_N1, 80, 18))[1:6]]
    assert names == ["n8", "n9", "n10", "n11", "▸n2"]
    assert "and 7 more, of which 2 SUSPECTED: n12 and n13" in read_screen(lab, N2_AT_N1)
    for height in range(5, 50):
        assert "usual gap +" in line_with(picture.rows(lab.view, AUTO, 51 + height, height), "limit")


def test_silence_that_a_clock_jump_ends_is_shown_as_the_observer_counted_it():
    lab = SimulatedLab(1, nodes=3)
    (suspicion, *_) = lab.run("skew n1 +5s", 1)
    reading = take_reading(lab.view, NodePair("n1", suspicion.subject))
    recovery = [each for each in lab.view.verdicts if each.subject == suspicion.subject][-1]
    assert reading.suspected_after_us["akka"] == suspicion.silence_us > 5 * SECOND
    assert reading.silence_us == pytest.approx(recovery.silence_us, abs=2 * MS)


def test_ended_silence_is_measured_on_a_fast_clock():
    lab = SimulatedLab(1, nodes=3)
    lab.run("drift n1 3", 1)
    lab.run("isolate n2 for 2s", 3)
    recovery = [each for each in lab.view.verdicts if (each.observer, each.subject) == ("n1", "n2")][-1]
    assert take_reading(lab.view, NodePair("n1", "n2")).silence_us == pytest.approx(recovery.silence_us, abs=2 * MS)


def test_suspicion_between_the_last_report_and_the_observers_pause_is_shown():
    lab = SimulatedLab(1, nodes=3)
    lab.run("pause n2 1s", 0)
    while not any(each.observer == "n1" for each in lab.run("", 0.001)):
        pass
    assert lab.view.heartbeat_reports["n1"][-1].lab_us < lab.view.verdicts[-1].at_us
    lab.run("pause n1 2s", 3)
    assert "WHY n1 SUSPECTED n2" in read_screen(lab, N2_AT_N1)
