"""Display names of checks and of event log tags."""

from cluster.check.invariants import MONITORS
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.events import CheckStatusChanged, FaultBegan
from cluster.telemetry.fold import fold
from cluster.telemetry.reducers.log_lines import display_tag
from cluster.telemetry.view import EMPTY


def test_invariants_have_distinct_display_names() -> None:
    assert len({display_check(monitor.name) for monitor in MONITORS}) == len(MONITORS)


def test_unlisted_names_are_shown_unchanged() -> None:
    assert display_check("election safety") == "election safety"
    assert display_tag("LEADER") == "LEADER"


def test_log_shows_the_display_name_and_the_view_keeps_the_stored_name() -> None:
    view = fold(EMPTY, CheckStatusChanged(1, "terms begin with leave", "violated", "", 1))
    assert list(view.checks) == ["terms begin with leave"]
    assert (view.log[-1].kind, display_tag(view.log[-1].kind)) == ("LIGHT", "CHECK")
    assert view.log[-1].text.startswith("pre-vote quorum")


def test_log_shows_the_standard_verb_of_a_fault() -> None:
    view = fold(EMPTY, FaultBegan(1, 1, "cut", "cut n1 | n2", "", ("n1", "n2"), 0, "ada"))
    assert view.log[-1].text.startswith("partition n1 | n2")
