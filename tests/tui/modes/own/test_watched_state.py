"""The watched state of a simulated run, in LEADERS and in the debugger's RAFT LOGS."""

from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import EMPTY
from cluster.user_systems.sim.messages.watched_roles import WatchedRoles
from tests.cluster.debugger.user_systems.sample_lab import NODES
from tests.cluster.debugger.user_systems.test_states import overwritten_log
from tests.tui.modes.debugger.test_controller import Driver
from tui.modes.debugger.run import DebugRun
from tui.modes.own.mode import UserNodeTimelineMode
from tui.modes.own.timeline.panes import message
from tui.widgets.drawing.spans import text_of


def test_watched_roles_replace_the_inferred_ones():
    recorded = []
    roles = WatchedRoles(NODES, recorded.append)
    for event in overwritten_log().events:
        roles.forward(event)
    assert [(each.node, each.term) for each in fold_all(EMPTY, recorded).leader_terms] == [("n1", 2)]


def test_key_2_shows_the_logs_at_the_selected_step():
    run = DebugRun(ReadOnlyDebugger(overwritten_log().run(), lambda name, data: None), "repro")
    driver = Driver(run, UserNodeTimelineMode)

    def press(*keys):
        driver.press(*keys)
        return text_of(message.rows(run.view, driver.store.ui, 80, 10))

    assert "committed up to 4" in press("end", "2")
    assert "committed up to 4" not in press("home")
    assert "committed up to 4" not in press("end", "2")
