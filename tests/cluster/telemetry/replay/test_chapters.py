"""Chapters of a recording: grouping, descriptions and start positions."""

from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.faults.plan import FaultPlan
from cluster.telemetry import events as e
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.replay.chapters import ChapterEventFilter, build_outline
from cluster.telemetry.replay.outline import Outline
from tests.cluster.telemetry.sample_events import fault, light, opened, ops, process, role, up

MS = 1_000
BEGUN = [opened(SECOND), *up(at_us=SECOND + MS), role("n1", "leader", 1, 2 * SECOND)]


def of(*events: e.Event) -> Outline:
    """Outline a recording that starts at 1 s and has these events after its first election."""
    tells = ChapterEventFilter()
    return build_outline((number, event) for number, event in enumerate([*BEGUN, *events]) if tells(event))


def texts(*events: e.Event) -> list[str]:
    return [chapter.text for chapter in of(*events).chapters]


def healed(number: int, at_us: int) -> e.FaultEnded:
    return e.FaultEnded(at_us, number, "healed", "")


def test_first_leader_belongs_to_the_first_chapter() -> None:
    late = build_outline(enumerate([opened(SECOND), *up(at_us=SECOND), role("n2", "leader", 1, 12 * SECOND)]))
    assert [(chapter.at_us, chapter.text) for chapter in late.chapters] == [
        (0, "3 nodes start; n2 becomes leader of term 1")
    ]


def test_fault_and_effects_share_a_chapter_and_healing_starts_another() -> None:
    cut = fault(1, "cut n1 | n2,n3 for 5s", 5 * SECOND)
    story = (
        cut,
        role("n2", "leader", 2, 5 * SECOND + 150 * MS),
        role("n1", "follower", 1, 5 * SECOND + 300 * MS),
        healed(1, 10 * SECOND),
    )
    assert texts(*story)[1:] == [
        "partition n1 | rest; n2 becomes leader of term 2 after 150 ms; n1 and n2 both act as leader for 150 ms",
        "partition n1 | rest heals",
    ]


def test_only_closely_spaced_actions_share_a_chapter() -> None:
    first, soon, later = (
        fault(n, f"pause n{n}", at, targets=(f"n{n}",)) for n, at in ((1, 5 * SECOND), (2, 5_400_000), (3, 6_000_000))
    )
    assert texts(first, soon, later)[1:] == ["n1 is paused; n2 is paused", "n3 is paused"]


def test_leader_loss_without_successor_starts_a_chapter_with_its_reason() -> None:
    gone = e.RoleReported("n1", 9 * SECOND, "follower", 1, None, "no majority answered")
    found = of(gone, ops(11 * SECOND), role("n3", "leader", 2, 12 * SECOND))
    assert [(chapter.at_us, chapter.text) for chapter in found.chapters[1:]] == [
        (8 * SECOND, "n1 loses leadership (no majority answered), leaving no leader"),
        (11 * SECOND, "n3 becomes leader of term 2 after 3.0 s without a leader"),
    ]
    assert [(led.at_us, led.term) for led in found.leader_spans] == [
        (0, 0),
        (SECOND, 1),
        (8 * SECOND, 0),
        (11 * SECOND, 2),
    ]


def test_killed_leader_without_successor_is_reported_in_the_same_chapter() -> None:
    assert texts(fault(1, "crash n1", 5 * SECOND), process("n1", "down", 5 * SECOND + 4 * MS))[1:] == [
        "n1 is killed; no leader"
    ]


def test_chapter_position_is_at_the_first_visible_effect() -> None:
    kill = fault(1, "crash n1", 5 * SECOND)
    (_, chapter) = of(ops(4 * SECOND), kill, ops(5 * SECOND + MS), process("n1", "down", 5 * SECOND + 4 * MS)).chapters
    assert chapter.event_count == len(BEGUN) + 4


def test_invariant_violation_always_starts_a_chapter() -> None:
    found = of(
        fault(1, "disk n1 hang", 5 * SECOND),
        light("acked", "ok", 5 * SECOND + MS),
        light("acked", "violated", 5 * SECOND + 2 * MS),
        light("log matching", "violated", 5 * SECOND + 9 * MS),
    )
    assert [(chapter.text, chapter.is_violation) for chapter in found.chapters[1:]] == [
        ("disk hangs on n1", False),
        ("acknowledged writes are lost; log matching violated", True),
    ]


def test_repeated_check_statuses_are_skipped() -> None:
    tells = ChapterEventFilter()
    said = [
        tells(light("acked", state, 1)) for state in ("ok", "ok", "unknown", "unknown", "violated", "violated", "ok")
    ]
    assert said == [False, False, True, False, True, False, True]


def test_shutdown_is_not_reported_as_heal_or_leader_loss() -> None:
    end = 9 * SECOND
    found = of(
        fault(1, "cut n1 | n2,n3", 5 * SECOND),
        e.FaultEnded(end, 1, "the lab ended", ""),
        process("n1", "down", end + MS),
        e.LabClosed(end + 2 * MS, True, "the last operator left"),
    )
    assert [chapter.text for chapter in found.chapters[2:]] == ["the lab ends: the last operator left"]
    assert found.leader_spans[-1].term == 1


def test_failed_expectation_is_a_chapter_but_rejected_command_is_not() -> None:
    refused = e.CommandDone(5 * SECOND, "ada", 1, "crash n9", False, "there is no n9")
    missed = e.CommandDone(8 * SECOND, "ada", 2, "expect leader within 2s", False, "no leader", CommandOutcome.MISSED)
    assert texts(refused, missed)[1:] == ["missed: expect leader within 2s"]


def test_many_simultaneous_events_are_summarized_by_count() -> None:
    faults = [fault(n, f"skew n1 +{n}s", 5 * SECOND + n * MS) for n in range(1, 10)]
    (_, chapter) = of(*faults).chapters
    assert chapter.descriptions == (*(f"skew n1 +{n}s starts" for n in range(1, 7)), "and 3 more")


def test_current_chapter_is_found_by_event_position() -> None:
    found = of(fault(1, "pause n1", 5 * SECOND), e.FaultPlanChanged(5 * SECOND, FaultPlan(), (("n1", "n2", "n3"),)))
    begins = [chapter.event_count for chapter in found.chapters]
    assert [found.chapter_at(told) for told in (0, begins[0], begins[1] - 1, begins[1], 99)] == [0, 1, 1, 2, 2]


def test_uneventful_recording_is_recognized() -> None:
    end = e.LabClosed(9 * SECOND, True, "the last operator left")
    assert [of(*events).is_uneventful for events in ((), (end,), (fault(1, "pause n1", 5 * SECOND), end))] == [
        True,
        True,
        False,
    ]


def test_spontaneous_leader_loss_has_its_reason_despite_a_quick_successor() -> None:
    gone = e.RoleReported("n1", 9 * SECOND, "follower", 1, None, "n3 is in term 2")
    assert texts(gone, role("n3", "leader", 3, 9 * SECOND + 200 * MS))[1:] == [
        "n1 loses leadership (n3 is in term 2); n3 becomes leader of term 3 after 200 ms without a leader"
    ]


def test_freeze_duration_is_reported_on_resume() -> None:
    stood = [e.FreezeChanged(5 * SECOND, True), e.FreezeChanged(19 * SECOND, False)]
    assert texts(*stood)[1:] == ["lab resumes after a freeze of 14.0 s"]


def test_fault_in_the_first_chapter_is_not_calm() -> None:
    found = of(fault(1, "crash n2", 400 * MS, targets=("n2",)), e.LabClosed(9 * SECOND, True, "the last operator left"))
    assert "n2 is killed" in found.chapters[0].descriptions
    assert not found.is_uneventful


def test_partial_restart_is_listed_and_a_pause_ended_by_a_crash_is_not() -> None:
    paused = fault(1, "pause n1", 3 * SECOND)
    crashed = fault(2, "crash n1,n2", 5 * SECOND, targets=("n1", "n2"))
    events = (paused, e.FaultEnded(5 * SECOND, 1, e.ENDED_BY_CRASH, ""), crashed)
    restarted = replace(crashed, text="crash n2", targets=("n2",), changed_us=8 * SECOND)
    assert texts(*events, restarted)[1:] == ["n1 is paused", "n1, n2 are killed", "n1 restarts"]


def test_power_loss_is_not_called_a_kill() -> None:
    power = e.FaultBegan(5 * SECOND, 1, "crash", "power n2,n3 for 1s", "", ("n2", "n3"), 0, "ada")
    crash = fault(2, "crash n2", 9 * SECOND, targets=("n2",))
    assert texts(power, healed(1, 6 * SECOND), crash)[1:] == ["n2, n3 lose power", "n2, n3 restart", "n2 is killed"]
