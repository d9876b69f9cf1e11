"""The list of incidents says what is built, and what came of the last runs of it."""

from __future__ import annotations

import re

import pytest
from msgspec.structs import replace

from scenarios.watch.run_view import AskedFault
from tests.tui.builders import ui_state
from tests.tui.golden.kept_runs import incidents_at
from tests.tui.modes.incidents.panes.test_panes import LISTED, NO_RUN, OVER, UIS, VIEWS, text_of
from tui.modes.incidents.panes.catalog import rows
from tui.modes.incidents.panes.narrator import sentence
from tui.modes.incidents.panes.run_status import run_state_text


def test_the_list_says_what_is_built_and_what_came_of_it() -> None:
    *others, last = OVER.listed
    view = replace(OVER, listed=(*others, replace(last, built=False)))
    text = "\n".join(text_of("incidents", view, UIS["list"]))
    assert "▸02 stale-lock-holder" in text
    assert re.search("FAIL +PASS", text)
    assert "01 split-brain-scheduler" in text
    assert re.search(f"{last.slug} +not implemented", text)


@pytest.mark.parametrize("width", [60, 80, 120])
def test_a_run_that_came_to_nothing_stands_beside_the_last_verdict(width: int) -> None:
    lines = text_of("incidents", VIEWS["hard list"], UIS["list"], width)
    (line,) = [line for line in lines if "stale-lock-holder" in line]
    assert re.search("VACUOUS, ERROR +PASS, ERROR", line)
    assert sentence(VIEWS["hard list"], UIS["list"]) == (
        f"{LISTED[1].title}: the latest broken run ended without a verdict. {NO_RUN}",
        "warn",
    )


def test_a_card_that_cannot_be_used_says_why() -> None:
    ui = ui_state(screen="incidents", slug=LISTED[0].slug)
    (line,) = [line for line in text_of("incidents", VIEWS["hard list"], ui) if LISTED[0].slug in line]
    assert line.endswith("invalid spec")
    assert LISTED[0].wrong in sentence(VIEWS["hard list"], ui)[0]
    wrong = replace(OVER, card=replace(OVER.card, built=False, toggles=(), wrong=LISTED[0].wrong), runs={})  # type: ignore[type-var]
    assert LISTED[0].wrong in " ".join(" ".join(text_of("incident_card", wrong)).split())
    assert LISTED[0].wrong in sentence(wrong, UIS["run"])[0]


def test_the_one_that_runs_is_marked_wherever_the_cursor_is() -> None:
    running = replace(OVER, going=("broken",), waiting=("canonical",))
    elsewhere = ui_state(screen="incidents", slug="lock-leak-crash")
    other = replace(OVER, card=None, runs={}, elsewhere=running)
    lines = ["".join(text for text, _ in row).rstrip() for row in rows(other, elsewhere, 70, 40)]
    assert [line for line in lines if "▶" in line] == ["▶02 stale-lock-holder         running        queued"]
    asking = replace(running, runs={"broken": replace(running.runs["broken"], asks=(AskedFault("pause", "w1"),))})
    assert any(
        "needs input" in text for row in rows(replace(other, elsewhere=asking), elsewhere, 70, 40) for text, _ in row
    )
    assert ": running." not in sentence(other, elsewhere)[0]
    assert ": running." in sentence(running, UIS["list"])[0]


def test_a_run_says_how_long_it_will_take() -> None:
    going = incidents_at(1.6)
    assert run_state_text(going, "broken")[0] == "running 2 of at most 12 s"
    assert run_state_text(replace(going, expected_s={"broken": 3.4}), "broken")[0] == "running 2 of about 3 s"
    assert run_state_text(replace(going, expected_s={"broken": 1.0}), "broken")[0] == "running 2 of at most 12 s"
