"""The console and the debrief at the end of a server drill."""

from msgspec.structs import replace

from scenarios.drill.model.server_outcome import Damage, Diagnostic, Inspection, ServerOutcome
from scenarios.drill.report.review_model import Statement
from tests.tui.builders import ui_state
from tests.tui.drill_views import RECOVERED, debriefed
from tui.modes.drill.panes import debrief_answers, root_cause
from tui.modes.drill.panes.console_narrator import suggest_next_step
from tui.modes.drill.panes.debrief_narrator import describe_outcome
from tui.modes.drill.reducer import sync_with_drill
from tui.modes.drill.state import CONSOLE_SCREEN, DrillState

CONSOLE = ui_state(screen=CONSOLE_SCREEN)


def test_console_shows_the_progress_of_the_final_checks():
    view = replace(RECOVERED, has_shell=True, final_step="failover test: killing db2")
    ui = sync_with_drill(CONSOLE, view)
    assert suggest_next_step(view, ui)[0].startswith("Failover test: killing db2.")
    assert {"open-shell", "resolve"} <= {*ui.mode_state(DrillState).disabled_actions}


def test_debrief_narration_names_the_damage():
    inspection = Inspection(damage=(Damage("standby", "No standby", "db1 is down"),))
    view = debriefed()
    debrief = replace(view.debrief, servers=ServerOutcome(source="postgres", is_cause_gone=True, inspection=inspection))
    assert "the cluster is damaged" in describe_outcome(debrief)[0]


def test_narrow_debrief_keeps_the_answer_about_the_repair_whole():
    view = debriefed()
    flaws = Statement("data lost, access opened, cluster damaged", "bad")
    review = replace(view.debrief.review, answers=(*view.debrief.review.answers, flaws))
    (row,) = debrief_answers.rows(replace(view, debrief=replace(view.debrief, review=review)), CONSOLE, 80, 1)
    assert flaws.text in "".join(span.text for span in row)


def test_debrief_shows_how_to_find_the_cause():
    diagnostics = (Diagnostic(command="df -h", notice="The disk is full.", expect="100%"),)
    view = debriefed()
    debrief = replace(view.debrief, servers=ServerOutcome(source="postgres", diagnostics=diagnostics))
    rows = root_cause.rows(replace(view, debrief=debrief), CONSOLE, 80, 60)
    words = " ".join(span[0] for row in rows for span in row).split()
    assert "To find it $ df -h The disk is full." in " ".join(words)
