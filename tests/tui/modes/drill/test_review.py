"""The first screen of the debrief, in the terminal."""

import pytest
from msgspec.structs import replace

from cluster.telemetry.view import ClusterView
from scenarios.drill.report.change_risks import Risk
from scenarios.drill.report.lasting_changes import LastingChange, LastingChanges
from scenarios.drill.report.review_model import ImpactPeriod, Statement, Step
from scenarios.drill.saved.saved_drill import read
from tests.released.samples import FIRST
from tests.tui.builders import ui_state
from tests.tui.drill_views import debriefed
from tui.modes.drill.panes import review, title
from tui.modes.drill.past import PastDrill
from tui.state import UiState
from tui.tools.screenshots.capture import capture_dashboard
from tui.widgets.drawing.spans import text_of

pytestmark = pytest.mark.exhaustive

RELEASED = FIRST.parent


def draw(height=21, **fields):
    view = debriefed()
    debrief = replace(view.debrief, review=replace(view.debrief.review, **fields))
    return text_of(review.rows(replace(view, debrief=debrief), ui_state(screen="debrief"), 80, height))


@pytest.mark.parametrize(
    "path", sorted(RELEASED.glob("*/drill-*[0-9].json")), ids=lambda path: path.parent.name + path.stem
)
def test_every_released_drill_fits_on_one_screen(path):
    text = text_of(review.rows(PastDrill(read(path)).view, ui_state(screen="debrief"), 80, 21))
    assert all(part in text for part in ("Cause", "IMPACT", "WHAT YOU DID", "Discuss"))
    assert "more lines" not in text


@pytest.mark.parametrize("size", [(80, 24), (120, 30)])
async def test_debrief_opens_on_the_review_and_tab_shows_the_details(size):
    drill = PastDrill(read(RELEASED / "34598416/drill-6.json"))
    ui = UiState(screen="debrief", has_lab=False)
    first, second = [await capture_dashboard(ClusterView(), size, keys, ui, drill=drill) for keys in ((), ("tab",))]
    assert "Redis may evict orders" in first.text
    assert ["WHAT YOU DID" in each.text for each in (first, second)] == [True, False]
    assert ["TIMELINE" in each.text for each in (first, second)] == [False, True]


def test_marks_are_beneath_the_bars_of_their_time():
    chart = tuple(ImpactPeriod(second, second + 1, float(30 <= second < 50)) for second in range(73))
    steps = (Step(50.0, ("app rollback",), Statement("failures stopped at once", "good")),)
    lines = draw(chart=chart, duration_s=73.0, paged_s=30.0, steps=steps).splitlines()
    bars, marks = next((lines[index - 1], line) for index, line in enumerate(lines) if "page▲" in line)
    assert (bars.index("█"), bars.rindex("█") + 1) == (marks.index("▲"), marks.index("1"))


def test_long_response_keeps_the_step_that_helped():
    steps = [Step(40.0 + number, (f"try {number}",), Statement("no change")) for number in range(20)]
    steps[3] = Step(43.0, ("the repair",), Statement("failures stopped", "good"))
    text = draw(steps=tuple(steps))
    shown = text.count("no change") + 1
    assert all(part in text for part in ("the repair", f"{20 - shown} more steps", "Next time", "Discuss"))
    assert "more lines" not in text


def test_peak_of_the_alert_is_shown_with_the_chart():
    assert "at the peak, duplicate orders: 135" in draw(alert_peak="duplicate orders: 135")


def test_unscored_changes_are_listed_and_counted_beside_the_score():
    removals = tuple(LastingChange(f"table t{number}: removed", Risk.REMOVAL) for number in range(30))
    changes = LastingChanges(count=30, risky=30, compared="full", changes=removals)
    text = draw(lasting_changes=changes)
    shown = text.count(": removed")
    assert shown >= 4
    assert all(part in text for part in ("LEFT CHANGED", "not scored", f"{30 - shown} more", "Discuss"))
    view = debriefed()
    debrief = replace(view.debrief, slug="postgres-drill", review=replace(view.debrief.review, lasting_changes=changes))
    bar = text_of(title.rows(replace(view, debrief=debrief), ui_state(screen="debrief"), 80, 1))
    assert f"{debrief.total} of 100 │ 30 changes not scored" in bar
