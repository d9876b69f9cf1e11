"""Every lab pane copes with a node that leaves the lab while the history still names it."""

import pytest

from cluster.sim.run import run
from cluster.telemetry.event_types.event_validation import validate_batch
from cluster.telemetry.fold import fold
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.view import EMPTY
from tests.cluster.sim.faults.test_gossip_commands import scripted
from tests.tui.builders import MODES, ui_state
from tui.modes.lab.mode import LabMode

# n5 leads, starts a rumor that is still spreading, and is named by faults that outlast it.
FORGOTTEN = """
at 0.1 transfer n5
at 0.5 partition n4 | rest for 2500ms
at 0.5 skew n5 +1s for 2500ms
at 0.6 rumor from n5 tea
at 1 crash n5
at 1.1 remove n5
at 2 pause n3 for 500ms
at 2.1 forget n5
"""


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "ending", ["at 3.5 heal", "at 2.7 add n5", "at 2.7 crash all\nat 2.8 wipe all\nat 2.9 heal\nat 4 heal"]
)
def test_panes_render_after_a_node_is_forgotten(ending):
    events = []
    run(scripted(FORGOTTEN + ending, keep_going=True), events.append)
    events = [event for event in events if not isinstance(event, HistoryLine)]
    assert validate_batch(events, frozenset()) is not None
    view = EMPTY
    views = []
    for event in events:
        before, view = view, fold(view, event)
        if view.forgotten != before.forgotten or (views and view.now_us > views[-1].now_us + 300_000):
            views.append(view)
    assert list(views[0].nodes) == ["n1", "n2", "n3", "n4"]
    for view in views:
        for name in LabMode.panes:
            for ui in (ui_state(selected_node="n5", observer_node="n5"), ui_state(selected_node="n3")):
                MODES.load_renderer(name)(view, ui, 118, 20)
