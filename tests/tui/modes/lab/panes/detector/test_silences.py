from contextlib import closing
from itertools import permutations

from msgspec.structs import replace

from cluster.lab.session.playback import Recording
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import EMPTY
from tests.tui.golden.scenes import PHI_RECORDING
from tests.tui.sample_heartbeats import DEFAULTS, MS, at, conviction, process, report, view_of
from tui.modes.lab.panes.detector.pair import NodePair
from tui.modes.lab.panes.detector.silences import build_history

PAIR = NodePair("n1", "n2")


def convictions_ms(events: list[e.Event]) -> list[dict[str, int]]:
    """Return the silence at each conviction, for every silence that has any."""
    silences = build_history(view_of(events), PAIR).silences
    return [{name: c.silence_us // MS for name, c in s.convictions.items()} for s in silences if s.convictions]


def test_computed_convictions_are_those_that_real_nodes_reported() -> None:
    with closing(Recording(PHI_RECORDING)) as recording:
        events = list(recording.events(0, recording.event_count))
    view = fold_all(EMPTY, events)
    reported = sorted(
        (event.node, event.subject, event.detector, event.at_us)
        for event in events
        if isinstance(event, e.ShadowSuspicion) or (isinstance(event, e.SuspicionChanged) and event.is_suspected)
    )
    computed = sorted(
        (*pair, detector, convicted.at_us)
        for pair in permutations(view.nodes, 2)
        for silence in build_history(view, NodePair(*pair)).silences
        for detector, convicted in silence.convictions.items()
    )
    assert len(reported) == 18
    assert [each[:3] for each in computed] == [each[:3] for each in reported]
    # A node reports a conviction when its timer fires, which in this recording was up to 23 ms late.
    assert max(abs(mine[3] - theirs[3]) for mine, theirs in zip(computed, reported, strict=True)) < 25 * MS


def test_every_heartbeat_ends_a_silence() -> None:
    view = view_of([report(1000, 50, [50]), report(1500, 20, [380, 200, 20])])
    spans = [(silence.start_us, silence.end_us) for silence in build_history(view, PAIR).silences]
    assert spans == [(at(950), at(1120)), (at(1120), at(1300)), (at(1300), at(1480)), (at(1480), at(1500))]


def test_pause_of_the_observer_between_two_heartbeats_of_one_report_is_no_silence() -> None:
    pause = [process(1100, "n1", "paused"), process(2100, "n1", "up")]
    view = view_of([report(1000, 50, [50]), *pause, report(2200, 50, [1120, 50])])
    lengths_ms = [silence.length_us // MS for silence in build_history(view, PAIR).silences]
    assert lengths_ms == [130, 70, 50]


def test_earlier_pause_does_not_shorten_a_silence_that_a_clock_jump_has_stretched() -> None:
    pause = [process(5100, "n1", "paused"), process(5300, "n1", "up")]
    view = view_of([*pause, report(7000, 50, [50]), report(7200, 50, [5100, 50])])
    assert 5050 * MS in [silence.length_us for silence in build_history(view, PAIR).silences]


def test_each_detector_convicts_at_its_own_limit() -> None:
    events = [report(1000, 0, [0]), *(report(1000 + ms, ms, alive=False) for ms in (500, 1000, 1500, 2000))]
    assert convictions_ms(events) == [{"akka": 406, "normal": 418, "timeout": 1000, "cassandra": 1842}]


def test_conviction_between_two_reports_needs_a_verdict() -> None:
    before, after = report(1000, 100, [100]), report(1500, 50, [50])
    assert convictions_ms([before, conviction(1306), after]) == [{"akka": 406, "normal": 418}]
    assert convictions_ms([before, after]) == []


def test_stricter_settings_do_not_convict_retroactively() -> None:
    lenient = replace(DEFAULTS, acceptable_pause_us=3000 * MS)
    events = [report(1000, 0, [0], tuning=lenient), report(1700, 700, tuning=lenient), report(1800, 800, alive=False)]
    assert convictions_ms(events) == [{"akka": 700, "normal": 700}]


def test_pause_of_the_observer_is_not_silence_of_the_peer() -> None:
    pause = [process(1010, "n1", "paused"), process(2200, "n1", "up")]
    history = build_history(view_of([report(1000, 50, [50]), *pause, report(2300, 20, [20])]), PAIR)
    assert max(silence.length_us for silence in history.silences) == 60 * MS  # until the pause began


def test_no_detector_convicts_while_the_observers_own_pause_suspends_it() -> None:
    events = [report(1000, 0, [0]), report(1950, 950, alive=False), process(1980, "n1", "paused")]
    events += [process(2980, "n1", "up"), report(3050, 1050, alive=False, suspended_ms=430)]
    assert convictions_ms(events) == [{"akka": 406, "normal": 418}]
    events.append(report(3550, 1550, alive=False))
    assert convictions_ms(events) == [{"akka": 406, "normal": 418, "timeout": 1480}]


def test_restarted_observer_starts_a_new_silence() -> None:
    events = [report(1000, 900, alive=False), report(1200, -1, epoch=2), report(1300, 30, [30], epoch=2)]
    assert [silence.length_us for silence in build_history(view_of(events), PAIR).silences] == [900 * MS, 30 * MS]


def test_silence_older_than_the_window_keeps_its_conviction_times() -> None:
    view = view_of([report(ms, ms - 1000, alive=False) for ms in range(2000, 20_001, 500)])
    (silence,) = build_history(view, PAIR, at(15_000)).silences
    assert silence.start_us == at(1000)
    assert silence.convictions["timeout"].at_us == at(2000)
