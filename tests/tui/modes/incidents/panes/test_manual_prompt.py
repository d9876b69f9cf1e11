"""The two-row prompt of a frozen manual run."""

import re

import pytest
from msgspec.structs import replace

from scenarios.catalog import find_entry, load_specs
from scenarios.spec.model import IncidentSpec
from scenarios.watch.run_view import ObservedFault, PendingFault
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.incident_views import with_late_setting
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.panes.manual_prompt import summarize_manual_faults
from tui.modes.incidents.panes.narrator import rows
from tui.modes.incidents.view import IncidentView
from tui.state import UiState

PAUSE = PendingFault("pause", "w1", 2_500.0)


def asking(*asks: PendingFault) -> IncidentView:
    view = incidents_at(0.1, ("broken",))
    return replace(
        view,
        runs={"broken": replace(view.runs["broken"], pending_faults=asks, frozen_ns=14_000_000_000)},
        manual_variants=("broken",),
    )


def told(view: IncidentView, width: int) -> list[str]:
    return ["".join(text for text, _ in row).strip() for row in rows(view, UiState(screen="run"), width, 2)]


def test_prompt_names_the_target_and_every_answer() -> None:
    assert told(asking(PAUSE), 120) == [
        f"{build_incident_details(find_entry('stale-lock-holder')).vulnerable_window}. "
        "The run and its clocks are frozen. Inject a fault into w1?",
        "Press enter to pause w1 for 2.5 s (original fault), g to pause 1–9 s, x to kill, "
        ": for a command, or space to skip.",
    ]


@pytest.mark.parametrize(
    ("width", "said"),
    [
        (
            120,
            "The original fault targets w2 here: behind the votes; the next four wait there for a fifth. "
            "Inject a fault into w2?",
        ),
        (80, "The original fault targets w2 here: behind the votes. Inject a fault into w2?"),
        (60, "Original fault: behind the votes. Inject it?"),
    ],
)
def test_prompt_outside_the_window_uses_the_fault_reason(width: int, said: str) -> None:
    struck = PendingFault("kill", "w2", 1_000.0, "behind the votes: the next four wait there for a fifth")
    assert told(asking(struck), width)[0] == said


def test_long_window_description_falls_back_to_the_fault_reason() -> None:
    view = asking(PendingFault("kill", "w1", 1_000.0, "the failure is known; if there is a log, it is in it"))
    assert view.incident is not None
    longer = replace(
        view,
        incident=replace(
            view.incident, vulnerable_window="a room was refused, and nothing has been given back for a while"
        ),
    )
    assert (
        told(longer, 120)[0]
        == "A room was refused, and nothing has been given back for a while. Inject a fault into w1?"
    )
    assert told(longer, 80)[0] == "Original fault: the failure is known. Inject it?"


@pytest.mark.parametrize(("width", "ends"), [(120, "Inject a fault into w1?"), (80, "Inject a fault?")])
def test_late_fix_is_reported_immediately(width: int, ends: str) -> None:
    view, set_late = with_late_setting(asking(PAUSE))
    assert "fencing" not in told(view, width)[0]
    assert told(set_late, width)[0] == f"fencing=on is set, but holds taken before never expire. {ends}"


def test_role_target_is_described_in_words() -> None:
    assert (
        "Inject a fault into rack 3?" in told(asking(PendingFault("term", "db.r3", 1_000.0, "the third rack")), 120)[0]
    )
    killed = PendingFault("kill", "kv.leader", 8_000.0, "another leader takes over")
    assert told(asking(killed), 80)[0] == "Original fault: another leader takes over. Inject it?"
    assert told(asking(killed), 120)[0].endswith("Inject a fault into the leader of kv?")


def test_link_fault_is_abbreviated_on_a_small_terminal() -> None:
    cut = PendingFault("cut", "america | europe", 6_500.0, "neither shop hears what the other one sells")
    assert told(asking(cut), 80)[0] == "Original fault: neither shop hears what the other one sells. Inject it?"


@pytest.mark.parametrize("width", [60, 80, 100])
@pytest.mark.parametrize(
    "asks",
    [
        (PAUSE,),
        (PendingFault("cut", "db1 db2 db3 | db4 db5 db6", 8_000.0),),
        (PendingFault("kill", "db1", 500.0), PendingFault("loss", "a | b")),
    ],
)
def test_prompt_is_never_truncated(width: int, asks: tuple[PendingFault, ...]) -> None:
    question, answers = told(asking(*asks), width)
    assert question.endswith("?")
    assert answers.startswith("enter: ")
    assert "space: skip" in answers
    assert "…" not in question + answers


def test_different_offered_faults_are_listed_separately() -> None:
    run = incidents_at(sides=("broken",)).runs["broken"]
    killed = [
        ObservedFault(i, "kill", name, "time", 1_000.0, run.window_opens_ns[0]) for i, name in enumerate(("w1", "w2"))
    ]
    assert summarize_manual_faults(replace(run, answers=("as it happened",), faults=tuple(killed))) == (
        "You killed w1, inside the window, restarted after 1 s, and killed w2, restarted after 1 s"
    )


def test_additional_targets_are_counted() -> None:
    """A power failure applies the same fault to five processes."""
    asks = [PendingFault("term", "db1", 25_000.0), *(PendingFault("term", f"db{i}", 1_000.0) for i in range(2, 6))]
    assert told(asking(*asks), 80)[1].startswith("enter: terminate db1, restart after 25 s (and 4 more)")


def test_summary_lists_the_injected_faults() -> None:
    view = incidents_at(sides=("broken",))
    broken = view.runs["broken"]
    assert broken.outcome is not None
    touched = replace(
        broken, answers=("as it happened",), outcome=replace(broken.outcome, manual_action_log=("pause w1",))
    )
    assert told(replace(view, runs={"broken": touched}), 120) == [
        "You paused w1 for 2.5 s, inside the window: FAIL with 10 violations. "
        "Press v to run both variants with these faults."
    ]


@pytest.mark.parametrize(
    ("asks", "said"),
    [
        (
            (PendingFault("cut", "w1 | w2 fraud payd", 10_000.0),),
            "enter: partition w1 for 10 s (original) · space: skip",
        ),
        (
            (PendingFault("drop_response", "w1 > payd"),),
            "enter: drop the responses from payd to w1 (original) · space: skip",
        ),
        (
            (PendingFault("slow", "w1 | w2 | payd", 500.0),),
            "enter: add latency to all links for 0.5 s (original) · space: skip",
        ),
        (
            (PendingFault("cut", "w1 | w2 fraud payd", 9_000.0), PendingFault("pause", "w1", 6_000.0)),
            "enter: partition w1 for 9 s, and pause w1 for 6 s (original) · space: skip",
        ),
    ],
)
def test_link_fault_names_its_links(asks: tuple[PendingFault, ...], said: str) -> None:
    assert told(asking(*asks), 80)[1] == said


@pytest.mark.parametrize("card", load_specs(), ids=lambda card: card.slug)
def test_fault_reason_fits_80_columns(card: IncidentSpec) -> None:
    """The prompt uses the reason's first clause, up to a colon or semicolon."""
    for fault in card.faults:
        said = told(
            asking(PendingFault(fault.do, "x" if fault.target == "w1" else fault.target, 1_000.0, fault.reason)), 80
        )[0]
        assert re.split("[:;] ", fault.reason)[0] in said


def test_prompt_mentions_that_one_answer_covers_fifty_restarts() -> None:
    first = next(card for card in load_specs() if card.slug == "gossip-storm").faults[0]
    assert "rolling restart of all 50 nodes" in told(asking(PendingFault(first.do, "n1", 20.0, first.reason)), 80)[0]
