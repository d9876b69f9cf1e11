"""Notifications for a manual run that waits for input."""

import pytest
from msgspec.structs import replace

from scenarios.catalog import find_entry
from scenarios.watch.run_view import PendingFault
from tests.tui.builders import MODES, ui_state
from tests.tui.golden.recorded_runs import incidents_at
from tests.tui.modes.incidents.test_controller import SLUG, Bench
from tests.tui.row_text import lines
from tests.tui.sample_raft_gossip import healthy
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.panes import title as incident_title
from tui.modes.incidents.state import IncidentState
from tui.modes.incidents.view import IncidentView
from tui.modes.lab.panes import title

GOING = incidents_at(0.1, ("broken",))
ASKING = replace(
    GOING, runs={"broken": replace(GOING.runs["broken"], pending_faults=(PendingFault("pause", "w1", 2_500.0),))}
)
ANOTHER = replace(
    ASKING,
    incident=build_incident_details(find_entry("lock-leak-crash")),
    runs={},
    running_variants=(),
    background_view=ASKING,
)


def heading(bench: Bench, width: int) -> str:
    view = bench.store.mode_view(IncidentView)
    rows = (
        title.rows(healthy(), bench.ui, width, 1)
        if MODES.current(bench.ui).name == "lab"
        else incident_title.rows(view, bench.ui, width, 1)
    )
    return lines(rows)[0]


@pytest.mark.parametrize("width", [80, 120])
@pytest.mark.parametrize(
    ("screen", "view"),
    [
        *((screen, ASKING) for screen in ("live", "raft", "gossip", "faults", "incidents")),
        ("incidents", ANOTHER),
        ("run", ANOTHER),
    ],
)
def test_other_screens_show_the_waiting_badge(screen: str, view: IncidentView, width: int) -> None:
    bench = Bench(screen=screen)
    assert "WAITING" not in heading(bench, width)
    bench.incident_keys.publish(view)
    assert "02 WAITING" in heading(bench, width)
    bench.incident_keys.publish(GOING)
    assert "WAITING" not in heading(bench, width)


def test_run_screen_shows_the_prompt_itself() -> None:
    bench = Bench()
    bench.incident_keys.publish(ASKING)
    assert "02 WAITING" not in heading(bench, 120)
    assert "FROZEN" in heading(bench, 120)


def test_entering_from_the_lab_shows_the_prompt() -> None:
    """The title says that 5 opens the prompt. Within the catalog, the cursor stays where it was."""
    bench = Bench(screen="live", slug="lock-leak-crash")
    bench.incident_keys.publish(ANOTHER)
    assert (bench.press("5").ui.mode_state(IncidentState).slug, bench.ui.screen) == (SLUG, "run")
    assert bench.press("5").ui.screen == "incidents"
    bench.store.ui = ui_state(screen="run", slug="lock-leak-crash")
    assert bench.press("escape").ui.mode_state(IncidentState).slug == "lock-leak-crash"
