"""The announcer reports each change once, and stays silent while nothing changes."""

import pytest
from msgspec.structs import replace

from cluster.commands.places import NO_PLACES
from cluster.commands.verbs import FAULT_DISPLAYS
from cluster.core.types import MS, SECOND
from cluster.telemetry.events import ENDED_BY_CRASH, ENDED_WITH_LAB, CommandDone, PlacesChanged
from cluster.telemetry.view import ClusterView, PastFault
from tests.cluster.telemetry.sample_events import tuned
from tests.tui import sample_views as views
from tui.cli.lab.announcer import MAX_DELAY_US, SETTLED_US, Announcer, describe_command_results
from tui.modes.lab.panes import narrator

PAUSED = views.build(views.ClusterSpec(paused=("n3",)))


def heard(announcer: Announcer, view: ClusterView, at_us: int) -> list[str]:
    """Return the announcements for a view that lasts long enough to settle."""
    return announcer.poll(view, at_us) + announcer.poll(view, at_us + SETTLED_US)


def test_change_is_announced_once_after_it_settles() -> None:
    announcer = Announcer()
    assert announcer.poll(views.healthy(), 0) == []
    assert announcer.poll(views.healthy(), SETTLED_US) == [narrator.current_sentence(views.healthy())[0]]
    assert announcer.poll(views.healthy(), 60 * SECOND) == []


def test_transient_state_is_not_announced() -> None:
    announcer = Announcer()
    heard(announcer, views.healthy(), 0)
    assert announcer.poll(PAUSED, 10 * SECOND) == []
    assert heard(announcer, views.healthy(), 10 * SECOND + 100 * MS) == []


def test_changing_counters_are_not_announced() -> None:
    announcer = Announcer()
    assert heard(announcer, views.build(views.ClusterSpec(behind={"n2": 400})), 0) != []
    assert heard(announcer, views.build(views.ClusterSpec(behind={"n2": 380})), 10 * SECOND) == []


def test_flapping_state_is_announced_after_the_maximum_delay() -> None:
    announcer, said = Announcer(), list[str]()
    turns = (PAUSED, views.healthy())
    for turn in range(MAX_DELAY_US // (100 * MS) + 1):
        said += announcer.poll(turns[turn % 2], turn * 100 * MS)
    assert len(said) == 1


def test_fault_start_and_end_are_announced_without_repetition() -> None:
    announcer = Announcer()
    begun = views.build(views.ClusterSpec(faults=(views.fault(4, "slow", "slow n1>n2 80ms", ("n1",)),)))
    told = heard(announcer, begun, 0)
    assert told[0] == "Fault 4: latency n1 to n2 80 milliseconds."
    assert told[1].lower().startswith(FAULT_DISPLAYS["slow"].narration)
    over = replace(begun, faults={}, past_faults=(PastFault(begun.faults[4].fault, begun.now_us, "healed", ""),))
    assert heard(announcer, over, 10 * SECOND)[0] == "Fault 4 ended: healed."


@pytest.mark.parametrize(
    ("code", "text"), [(ENDED_WITH_LAB, "lab stopped"), (ENDED_BY_CRASH, "process killed"), ("undone", "reverted")]
)
def test_stored_end_reason_is_announced_with_its_display_text(code: str, text: str) -> None:
    active = views.build(views.ClusterSpec(faults=(views.fault(4, "slow", "slow n1>n2 80ms", ("n1",)),)))
    ended = replace(active, faults={}, past_faults=(PastFault(active.faults[4].fault, active.now_us, code, ""),))
    assert f"Fault 4 ended: {text}." in heard(Announcer(), ended, 0)


def test_freeze_is_announced_immediately() -> None:
    assert Announcer().poll(views.frozen_world(), 0)[-1].startswith("The lab is frozen. Leader n3 (term 8)")


def test_only_own_command_results_are_reported() -> None:
    batch = (
        CommandDone(1, "me", 1, "put a b", True, "written by n3"),
        CommandDone(2, "me", 2, "crash n9", False, "there is no n9"),
        CommandDone(3, "me", 3, "pause n1 for 2s", True, "fault 1"),  # reported as a new fault instead
        CommandDone(4, "you", 1, "heal", True, ""),
    )
    assert describe_command_results(batch, "me") == ["Done: put a b: written by n3.", "Rejected: there is no n9."]


def test_commands_are_suggested_only_to_operators() -> None:
    assert "restart n5" not in heard(Announcer(), views.crashed_follower(), 0)[-1]
    assert "restart n5" in heard(Announcer(suggest_commands=True), views.crashed_follower(), 0)[-1]


def test_tuning_is_announced_only_to_the_other_clients():
    batch = [tuned(5, by="ada", threshold=12.0)]
    assert describe_command_results(batch, "ada") == []
    assert "threshold 12" in describe_command_results(batch, "bob")[0]


def test_round_trip_is_announced_only_if_another_client_changed_it() -> None:
    changed = PlacesChanged(0, NO_PLACES, "command", "bob", "rtt zone:us zone:eu 90ms")
    assert describe_command_results([changed], "ada") == ["Changed by bob: rtt us eu 90 milliseconds."]
    assert describe_command_results([changed], "bob") == []
