"""Whoever listens is told what changed, once, and nothing while nothing does."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from cluster.core.types import MS, SECOND
from cluster.telemetry.events import ENDED_BY_CRASH, ENDED_WITH_LAB, CommandDone
from cluster.telemetry.view import ClusterView, PastFault
from tests.tui import sample_views as views
from tui.cli.announcer import LATE_US, SETTLED_US, Announcer, answers
from tui.modes.lab.panes import narrator

PAUSED = views.build(views.Stage(paused=("n3",)))


def heard(announcer: Announcer, view: ClusterView, at_us: int) -> list[str]:
    """What is said of a view that stays for as long as it takes."""
    return announcer.news(view, at_us) + announcer.news(view, at_us + SETTLED_US)


def test_a_change_is_said_once_it_has_settled_and_once_only() -> None:
    announcer = Announcer()
    assert announcer.news(views.healthy(), 0) == []
    assert announcer.news(views.healthy(), SETTLED_US) == [narrator.sentence(views.healthy())[0]]
    assert announcer.news(views.healthy(), 60 * SECOND) == []


def test_what_is_over_within_a_moment_is_not_said() -> None:
    announcer = Announcer()
    heard(announcer, views.healthy(), 0)
    assert announcer.news(PAUSED, 10 * SECOND) == []
    assert heard(announcer, views.healthy(), 10 * SECOND + 100 * MS) == []


def test_figures_that_grow_are_no_news() -> None:
    announcer = Announcer()
    assert heard(announcer, views.build(views.Stage(behind={"n2": 400})), 0) != []
    assert heard(announcer, views.build(views.Stage(behind={"n2": 380})), 10 * SECOND) == []


def test_where_all_changes_all_the_time_somebody_says_what_is_true_by_then() -> None:
    announcer, said = Announcer(), list[str]()
    turns = (PAUSED, views.healthy())
    for turn in range(LATE_US // (100 * MS) + 1):
        said += announcer.news(turns[turn % 2], turn * 100 * MS)
    assert len(said) == 1


def test_a_fault_is_told_when_it_begins_and_when_it_ends_and_not_repeated_by_the_sentence() -> None:
    announcer = Announcer()
    begun = views.build(views.Stage(faults=(views.fault(4, "slow", "slow n1>n2 80ms", ("n1",)),)))
    told = heard(announcer, begun, 0)
    assert told[0] == "Fault 4: latency n1 to n2 80 milliseconds."
    assert told[1].lower().startswith(narrator.EFFECT_OF_FAULT["slow"])
    over = replace(begun, faults={}, past_faults=(PastFault(begun.faults[4].fault, begun.now_us, "healed", ""),))
    assert heard(announcer, over, 10 * SECOND)[0] == "Fault 4 ended: healed."


@pytest.mark.parametrize(
    ("code", "text"), [(ENDED_WITH_LAB, "lab stopped"), (ENDED_BY_CRASH, "process killed"), ("undone", "reverted")]
)
def test_stored_end_reason_is_announced_with_its_display_text(code: str, text: str) -> None:
    active = views.build(views.Stage(faults=(views.fault(4, "slow", "slow n1>n2 80ms", ("n1",)),)))
    ended = replace(active, faults={}, past_faults=(PastFault(active.faults[4].fault, active.now_us, code, ""),))
    assert f"Fault 4 ended: {text}." in heard(Announcer(), ended, 0)


def test_a_world_that_stands_says_so_at_once() -> None:
    assert Announcer().news(views.frozen_world(), 0)[-1].startswith("The lab is frozen. Leader n3 (term 8)")


def test_only_the_own_commands_are_answered() -> None:
    batch = (
        CommandDone(1, "me", 1, "put a b", True, "written by n3"),
        CommandDone(2, "me", 2, "crash n9", False, "there is no n9"),
        CommandDone(3, "me", 3, "pause n1 for 2s", True, "fault 1"),  # the announcer tells of it
        CommandDone(4, "you", 1, "heal", True, ""),
    )
    assert answers(batch, "me") == ["Done: put a b: written by n3.", "Rejected: there is no n9."]


def test_only_whoever_can_give_commands_is_told_which_one_helps() -> None:
    assert "restart all" not in heard(Announcer(), views.crashed_follower(), 0)[-1]
    assert "restart all" in heard(Announcer(advises=True), views.crashed_follower(), 0)[-1]
