"""While a run by hand stands still, two rows say who stands where, and which key answers what: whole at every width."""

from __future__ import annotations

import re

import pytest
from msgspec.structs import replace

from scenarios.card.model import Card
from scenarios.catalog import cards, entry
from scenarios.watch.run_view import AskedFault, FaultSeen
from tests.tui.golden.kept_runs import incidents_at
from tests.tui.incident_views import with_late_setting
from tui.modes.incidents.panes.manual_prompt import done
from tui.modes.incidents.panes.narrator import rows
from tui.modes.incidents.runs import card_of
from tui.modes.incidents.view import IncidentView
from tui.state import UiState

PAUSE = AskedFault("pause", "w1", 2_500.0)


def asking(*asks: AskedFault) -> IncidentView:
    view = incidents_at(0.1, ("broken",))
    return replace(
        view, runs={"broken": replace(view.runs["broken"], asks=asks, stood_ns=14_000_000_000)}, by_hand=("broken",)
    )


def told(view: IncidentView, width: int) -> list[str]:
    return ["".join(text for text, _ in row).strip() for row in rows(view, UiState(screen="run"), width, 2)]


def test_the_question_names_whom_it_is_about_and_every_answer() -> None:
    assert told(asking(PAUSE), 120) == [
        f"{card_of(entry('stale-lock-holder')).window}. The run and its clocks are frozen. Inject a fault into w1?",
        "Press enter to pause w1 for 2.5 s (original fault), g to pause 1–9 s, x to kill, : for a command, or space to skip.",
    ]


@pytest.mark.parametrize(
    ("width", "said"),
    [
        (
            120,
            "The original fault hit w2 here: behind the votes; the next four wait there for a fifth. Inject a fault into w2?",
        ),
        (80, "The original fault hit w2 here: behind the votes. Inject a fault into w2?"),
        (60, "Original fault: behind the votes. Inject it?"),
    ],
)
def test_outside_of_the_window_the_card_says_what_this_moment_is(width: int, said: str) -> None:
    struck = AskedFault("kill", "w2", 1_000.0, "behind the votes: the next four wait there for a fifth")
    assert told(asking(struck), width)[0] == said


def test_a_window_that_has_no_room_gives_way_to_what_the_card_says_of_its_fault() -> None:
    view = asking(AskedFault("kill", "w1", 1_000.0, "the failure is known; if there is a log, it is in it"))
    assert view.card is not None
    longer = replace(
        view, card=replace(view.card, window="a room was refused, and nothing has been given back for a while")
    )
    assert (
        told(longer, 120)[0]
        == "A room was refused, and nothing has been given back for a while. Inject a fault into w1?"
    )
    assert told(longer, 80)[0] == "Original fault: the failure is known. Inject it?"


@pytest.mark.parametrize(("width", "ends"), [(120, "Inject a fault into w1?"), (80, "Inject a fault?")])
def test_a_setting_that_comes_too_late_for_some_is_told_at_once(width: int, ends: str) -> None:
    view, set_late = with_late_setting(asking(PAUSE))
    assert "fencing" not in told(view, width)[0]
    assert told(set_late, width)[0] == f"fencing=on is set, but holds taken before never expire. {ends}"


def test_a_role_is_named_in_words() -> None:
    assert "Inject a fault into rack 3?" in told(asking(AskedFault("term", "db.r3", 1_000.0, "the third rack")), 120)[0]
    killed = AskedFault("kill", "kv.leader", 8_000.0, "another leader takes over")
    assert told(asking(killed), 80)[0] == "Original fault: another leader takes over. Inject it?"
    assert told(asking(killed), 120)[0].endswith("Inject a fault into the leader of kv?")


def test_on_a_small_terminal_what_a_fault_on_links_does_is_said_in_fewer_words() -> None:
    cut = AskedFault("cut", "america | europe", 6_500.0, "neither shop hears what the other one sells")
    assert told(asking(cut), 80)[0] == "Original fault: neither shop hears what the other one sells. Inject it?"


@pytest.mark.parametrize("width", [60, 80, 100])
@pytest.mark.parametrize(
    "asks",
    [
        (PAUSE,),
        (AskedFault("cut", "db1 db2 db3 | db4 db5 db6", 8_000.0),),
        (AskedFault("kill", "db1", 500.0), AskedFault("loss", "a | b")),
    ],
)
def test_nothing_of_it_is_cut_off(width: int, asks: tuple[AskedFault, ...]) -> None:
    question, answers = told(asking(*asks), width)
    assert question.endswith("?")
    assert answers.startswith("enter: ")
    assert "space: skip" in answers
    assert "…" not in question + answers


def test_several_deeds_are_told_apart() -> None:
    run = incidents_at(sides=("broken",)).runs["broken"]
    killed = [FaultSeen(i, "kill", name, "time", 1_000.0, run.opens[0]) for i, name in enumerate(("w1", "w2"))]
    assert done(replace(run, answers=("as it happened",), faults=tuple(killed))) == (
        "You killed w1, inside the window, restarted after 1 s, and killed w2, restarted after 1 s"
    )


def test_all_that_would_be_struck_are_counted() -> None:
    """A power failure: the same deed, for five."""
    asks = [AskedFault("term", "db1", 25_000.0), *(AskedFault("term", f"db{i}", 1_000.0) for i in range(2, 6))]
    assert told(asking(*asks), 80)[1].startswith("enter: terminate db1, restart after 25 s (and 4 more)")


def test_afterwards_it_says_what_one_did() -> None:
    view = incidents_at(sides=("broken",))
    broken = view.runs["broken"]
    assert broken.outcome is not None
    touched = replace(broken, answers=("as it happened",), outcome=replace(broken.outcome, by_hand=("pause w1",)))
    assert told(replace(view, runs={"broken": touched}), 120) == [
        "You paused w1 for 2.5 s, inside the window: FAIL with 10 violations. Press v to repeat this in both runs."
    ]


@pytest.mark.parametrize(
    ("asks", "said"),
    [
        ((AskedFault("cut", "w1 | w2 fraud payd", 10_000.0),), "enter: partition w1 for 10 s (original) · space: skip"),
        (
            (AskedFault("drop_response", "w1 > payd"),),
            "enter: drop the responses from payd to w1 (original) · space: skip",
        ),
        (
            (AskedFault("slow", "w1 | w2 | payd", 500.0),),
            "enter: add latency to all links for 0.5 s (original) · space: skip",
        ),
        (
            (AskedFault("cut", "w1 | w2 fraud payd", 9_000.0), AskedFault("pause", "w1", 6_000.0)),
            "enter: partition w1 for 9 s, and pause w1 for 6 s (original) · space: skip",
        ),
    ],
)
def test_of_links_it_is_said_which_ones(asks: tuple[AskedFault, ...], said: str) -> None:
    assert told(asking(*asks), 80)[1] == said


@pytest.mark.parametrize("card", cards(), ids=lambda card: card.slug)
def test_what_a_moment_is_has_room_at_80_columns(card: Card) -> None:
    """The card's first words for it; a colon or a semicolon parts them from the rest."""
    for fault in card.fault:
        said = told(
            asking(AskedFault(fault.do, "x" if fault.target == "w1" else fault.target, 1_000.0, fault.why)), 80
        )[0]
        assert re.split("[:;] ", fault.why)[0] in said


def test_where_one_answer_holds_for_fifty_restarts_the_question_says_so() -> None:
    first = next(card for card in cards() if card.slug == "gossip-storm").fault[0]
    assert "rolling restart of all 50 nodes" in told(asking(AskedFault(first.do, "n1", 20.0, first.why)), 80)[0]
