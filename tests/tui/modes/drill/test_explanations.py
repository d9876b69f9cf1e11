"""The console and the debrief use one unit of impact, and explain missing values and the next step."""

from msgspec.structs import replace

from scenarios.catalog import load_incident
from scenarios.drill.report.history import score_and_save
from scenarios.drill.scoring.effects import read_shipped
from scenarios.drill.trainee.overview import describe_service
from tests.tui.drill_views import CARD, EFFECTS, INVESTIGATING, STARTING, debriefed, finished_log
from tests.tui.modes.drill.test_controller import Driver
from tests.tui.row_text import joined_text
from tui.modes.drill.debrief import build_debrief
from tui.modes.drill.panes import root_cause, service, summary, timeline
from tui.modes.drill.view import DrillView


def render(pane, view: DrillView) -> str:
    return joined_text(pane.rows(view, Driver(view).ui, 120, 40))


def test_summary_and_timeline_count_the_business_unit() -> None:
    log = finished_log()
    results = tuple(replace(b, truth=replace(b.truth, impact=361)) if b.violations else b for b in log.batches)
    debrief = build_debrief(score_and_save(replace(log, batches=results), CARD, None, blind=True), CARD, EFFECTS)
    impacted = replace(INVESTIGATING.batches[-1], impact=361)
    view = replace(INVESTIGATING, batches=(impacted,), impact_unit=CARD.drill.impact.many)
    for text in (render(summary, view), render(timeline, replace(view, debrief=debrief))):
        assert "361" in text
        assert "✖10" not in text
        assert CARD.drill.impact.many in text


def test_debrief_explains_a_worse_rating_with_fewer_violations() -> None:
    drill = score_and_save(finished_log(), CARD, None, blind=True)
    effects = build_debrief(drill, CARD, read_shipped(load_incident("token-bucket-burst").spec.slug)).effects.settings
    assert [effect.setting for effect in effects if "fewer requests" in effect.served_note] == ["capacity=1"]


def test_debrief_shows_the_declared_and_the_expected_severity() -> None:
    view = debriefed()
    assert (view.debrief.severity, view.debrief.expected_severities) == (1, (CARD.drill.severity,))
    view = replace(view, debrief=replace(view.debrief, severity=3, expected_severities=(1,)))
    assert "declared SEV3, expected SEV1" in render(root_cause, view)
    view = replace(view, debrief=replace(view.debrief, expected_severities=(1, 2, 3)))
    assert "declared SEV3, expected SEV1, SEV2 or SEV3" in render(root_cause, view)


def test_overview_without_components_is_explained() -> None:
    starting = replace(STARTING, service=describe_service(CARD.drill.service, []))
    for view in (starting, STARTING):
        text = joined_text([row for block in service.rows_per_paragraph(view, 120) for row in block])
        assert (service.NO_COMPONENTS in text) == (view is starting)
