"""The drill panes, rendered from real records: layout, contents, and not revealing the incident."""

import re

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from scenarios.catalog import load_specs
from scenarios.drill.model.log_lines import ObservedLine
from scenarios.drill.saved import saved_drill
from scenarios.drill.scoring.rating import Rating
from scenarios.drill.scoring.score import Reason
from scenarios.drill.scoring.scorer import score_drill
from scenarios.drill.trainee.countdown import Awaited, Precision, Wait
from scenarios.drill.trainee.observations import LATENCY, BatchObservation, Change, ObservedProcess, Signal
from scenarios.drill.trainee.trends import BatchState
from tests.released.samples import SECOND
from tests.tui.builders import MODES, ui_state, with_fields
from tests.tui.drill_views import (
    ACKNOWLEDGED,
    CARD,
    FIRING,
    INVESTIGATING,
    LOST_LOCKS,
    MITIGATED,
    MOMENTS,
    PAGING,
    PLAN,
    QUIET,
    RECOVERED,
    UNRELATED,
    batches,
    debriefed,
    finished_log,
)
from tests.tui.row_text import joined_text
from tui.modes.drill.debrief_view import EffectsSummary, Mitigation, SettingEffect
from tui.modes.drill.panes import changes, console_narrator, log, metrics, mitigations
from tui.modes.drill.panes.dialog import CHOICE_LETTERS
from tui.modes.drill.past import PastDrill
from tui.modes.drill.screens import DebriefScreen
from tui.modes.drill.state import CONSOLE_PANES, CONSOLE_SCREEN, LOG_PANE, METRICS_PANE, PROCESSES_PANE, DrillState
from tui.modes.drill.view import BatchView, DrillView, Hint, ServiceSetting
from tui.state import UiState
from tui.widgets.themes import THEMES, ThemeStyles

pytestmark = pytest.mark.exhaustive

BARS = ("drill_title", "drill_summary", "console_narrator", "drill_status", "debrief_narrator")
DEBRIEF_PANES = tuple(pane.name for pane in DebriefScreen.PANES)
SIZES = ((118, 12), (40, 3), (1, 1))
MORE_SIZES = ((200, 50), (78, 16), (7, 2))
CONSOLE = ui_state(screen=CONSOLE_SCREEN, pane=LOG_PANE)
LINES = with_fields(CONSOLE, DrillState(shows_lines=True))
UIS = {
    "plain": CONSOLE,
    "lines": LINES,
    "ascii": replace(CONSOLE, ascii=True),
    "searching": with_fields(CONSOLE, DrillState(process_filter="w1"), filter="order-1003"),
    "searching all": with_fields(CONSOLE, DrillState(searches_all_batches=True), filter="order-1003"),
    "nothing found": replace(CONSOLE, filter="no such text"),
    "batch_metrics": with_fields(CONSOLE, DrillState(selected_item="payd charged"), pane=METRICS_PANE),
    "processes": with_fields(CONSOLE, DrillState(selected_item="w1", batch=1), pane=PROCESSES_PANE),
    "diagnosing": with_fields(CONSOLE, DrillState(dialog="diagnose", dialog_index=7)),
    "acting": with_fields(CONSOLE, DrillState(dialog="mitigate", dialog_index=1, dialog_value="on")),
    "severity": with_fields(CONSOLE, DrillState(dialog="severity")),
    "service": with_fields(CONSOLE, DrillState(dialog="service", dialog_index=9)),
    "pins": with_fields(CONSOLE, DrillState(dialog="pins", dialog_index=2)),
    "hint": with_fields(CONSOLE, DrillState(dialog="hint")),
    "resolve": with_fields(CONSOLE, DrillState(dialog="resolve")),
}


@pytest.mark.parametrize("sizes", [SIZES, pytest.param(MORE_SIZES, marks=pytest.mark.slow)], ids=["basic", "more"])
@pytest.mark.parametrize("name", [*CONSOLE_PANES, "pins", "console_dialog", *BARS, *DEBRIEF_PANES])
def test_rows_fit_and_have_styles(name: str, sizes: tuple[tuple[int, int], ...]) -> None:
    sheets = [ThemeStyles(theme) for theme in THEMES]
    for moment, view in MOMENTS.items():
        for kind, ui in UIS.items():
            for width, height in sizes:
                rows = MODES.load_renderer(name)(view, ui, width, height)
                where = (name, moment, kind, width, height)
                assert len(rows) <= height, where
                for row in rows:
                    text = "".join(span[0] for span in row)
                    assert cell_len(text) == len(text) <= width, (*where, text)
                    assert "\n" not in text, where
                    assert not ui.ascii or text.isascii(), (*where, text)
                    assert all(sheet.is_defined(style) for _, style in row for sheet in sheets), (*where, row)


@pytest.mark.parametrize("name", [*CONSOLE_PANES, "console_narrator"])
def test_no_pane_is_ever_empty(name: str) -> None:
    for moment, view in MOMENTS.items():
        for kind, ui in UIS.items():
            assert joined_text(MODES.load_renderer(name)(view, ui, 100, 12)).strip(), (moment, kind)


def test_panes_do_not_reveal_incident_before_debrief() -> None:
    """The candidate diagnoses are visible, but nothing marks the correct one."""
    result = "\n".join(
        joined_text(MODES.load_renderer(name)(view, ui, 118, 60))
        for name in (*CONSOLE_PANES, "pins", "console_dialog", *BARS)
        for moment, view in MOMENTS.items()
        if view.debrief is None
        for ui in UIS.values()
    )
    for secret in (CARD.slug, CARD.scenario.title, CARD.drill.lesson[:40], "pause w1", "canonical", "broken"):
        assert secret.lower() not in result.lower(), secret
    assert CARD.slug in joined_text(MODES.load_renderer("drill_title")(debriefed(), CONSOLE, 118, 1))


def test_latest_hint_appears_first_with_its_author() -> None:
    result = joined_text(
        MODES.load_renderer("alerts")(
            replace(ACKNOWLEDGED, hints=(Hint("who slept?"), Hint("look at w1", "instructor", 50))), CONSOLE, 78, 9
        )
    )
    assert result.endswith("Instructor: look at w1 Hint: who slept?")


def pane_text(name: str, view: DrillView, ui: UiState = CONSOLE, size: tuple[int, int] = (78, 40)) -> str:
    return joined_text(MODES.load_renderer(name)(view, ui, *size))


def test_alert_shows_its_state_and_current_value() -> None:
    def shown(view: DrillView, **fields: object) -> str:
        return pane_text("alerts", replace(view, alerts=(replace(FIRING, **fields),)))

    assert "▲ DuplicateCharges duplicate charges: 12" in shown(MITIGATED, message="duplicate charges: 12")
    assert "duplicate charges: 10 (latest reading: 0)" in shown(MITIGATED, current=0.0)
    assert "✓ DuplicateCharges cleared now 0" in shown(RECOVERED, is_firing=False, current=0.0)


def test_chart_shows_the_current_value_and_the_baseline() -> None:
    def batch(number: int, state: BatchState, p99_ms: float) -> BatchView:
        signals = (Signal(LATENCY, " ms", p99_ms, (p99_ms, None, 0.0)),)
        return BatchView(number, state, observation=BatchObservation(signals=signals, setup_s=10 * number - 10))

    history = (batch(1, BatchState.CLEAN, 10), batch(2, BatchState.CLEAN, 30), batch(3, BatchState.IMPACTED, 900))
    text = pane_text("batch_metrics", replace(QUIET, batches=history), size=(60, 4))
    assert "↑ p99 latency ▁▁▁▁▁▁▁▁▇▇▇▇▇ 900 ms 20 ms" in text
    assert "traffic" not in text


def test_charts_of_a_long_drill_fit() -> None:
    view = replace(RECOVERED, batches=batches("✓✓" + "✖" * 98))
    for width in (58, 68, 78, 86):
        assert "…" not in pane_text("batch_metrics", view, size=(width, 11))


@pytest.mark.parametrize("width", [80])
def test_business_metric_of_every_incident_is_named_in_full(width: int) -> None:
    titles = [
        spec.drill.service.metric.title for spec in load_specs() if spec.drill.service and spec.drill.service.metric
    ]
    assert titles
    for title in titles:
        observation = BatchObservation(signals=(Signal(title, "", 1_800_000, (1.0,)),))
        view = replace(QUIET, batches=(BatchView(1, BatchState.CLEAN, observation=observation),))
        text = pane_text("batch_metrics", view, replace(CONSOLE, pane=METRICS_PANE), size=(width, 10))
        assert title in text
        assert "1800000 1800000" in text


def test_pinned_lines_are_marked() -> None:
    ui = with_fields(CONSOLE, DrillState(batch=3), filter="lock lost")
    marked = [row for row in log.rows(MITIGATED, ui, 118, 20) if "★" in joined_text([row])]
    assert [entry.line.text in joined_text([row]) for entry, row in zip(LOST_LOCKS, marked, strict=True)] == [True] * 2


def test_title_shows_the_severity_and_the_age_of_the_last_update() -> None:
    assert "SEV1 │ updated 0:35 ago" in pane_text("drill_title", MITIGATED, size=(80, 1))


def test_release_is_listed_with_its_id() -> None:
    assert f"0:20 {PLAN.release_id('ttl_ms')} ttl_ms: 1000 → 2000" in pane_text("changes", MITIGATED)


def test_overflowing_settings_are_counted() -> None:
    def result(chosen: int, height: int) -> str:
        return joined_text(
            MODES.load_renderer("console_dialog")(
                ACKNOWLEDGED, with_fields(CONSOLE, DrillState(dialog="mitigate", dialog_index=chosen)), 78, height
            )
        )

    last = len(ACKNOWLEDGED.settings) - 1
    assert "↑↓" not in result(0, 30)
    assert re.search(r"↑↓ \d more below", result(0, 9))
    assert "above" in result(last, 9)
    assert ACKNOWLEDGED.settings[last].name in result(last, 9)


def test_score_pane_explains_every_deduction() -> None:
    score = score_drill(finished_log())
    assert {deduction.code for deduction in score.deductions} >= {Reason.HINT, Reason.NEEDLESS_CHANGE}
    for width in (46, 78):
        text = pane_text("score", debriefed(), size=(width, 60))
        assert "communication" in text
        assert [deduction.text for deduction in score.deductions if deduction.text not in text] == []


def test_drill_under_rules_1_is_displayed_with_its_own_parts() -> None:
    drill = saved_drill.read(SECOND / "drill-1.json")
    view = PastDrill(replace(drill, score=replace(drill.score, hints=1))).view
    text = pane_text("score", view)
    assert "of 45" in text
    assert "-4 1 hint" in text
    assert "communication" not in text
    assert "Your answer" not in pane_text("root_cause", view)


def test_debrief_shows_the_relevance_of_pins_and_the_correct_detail() -> None:
    text = pane_text("root_cause", debriefed(), size=(200, 60))
    assert f"✓ {LOST_LOCKS[0].reference}" in text
    assert f"✗ {UNRELATED.reference}" in text
    assert f"{MITIGATED.detail_question} Right answer w1 Your answer w1 (correct)" in text


def test_unscored_batch_is_excluded_from_baseline() -> None:
    """Its counts may be too low, which would hide a drop in an affected batch."""
    first_impacted = next(
        position for position, batch in enumerate(ACKNOWLEDGED.batches) if batch.state == BatchState.IMPACTED
    )
    empty = replace(
        ACKNOWLEDGED.batches[0],
        state=BatchState.UNSCORED,
        observation=replace(ACKNOWLEDGED.batches[0].observation, counts={}),
    )
    view = replace(
        ACKNOWLEDGED, batches=(*ACKNOWLEDGED.batches[:first_impacted], empty, *ACKNOWLEDGED.batches[first_impacted:])
    )
    assert {metric.name: metric.deviation for metric in metrics.sorted_event_trends(view)} == {
        metric.name: metric.deviation for metric in metrics.sorted_event_trends(ACKNOWLEDGED)
    }


def test_metrics_unique_to_affected_batch_sort_first() -> None:
    first = metrics.sorted_event_trends(ACKNOWLEDGED)[0]
    assert first.deviation > 0
    assert first.counts[2] > max(first.counts[:2])
    assert all(metric.deviation == 0 for metric in metrics.sorted_event_trends(QUIET))


def test_result_of_several_settings_fits_narrow_pane() -> None:
    result = debriefed().debrief
    assert result is not None
    both = replace(
        result, mitigations=(Mitigation("coordinator=raft, coord_log=replicated", "", "7 → 0 violations", True),)
    )
    for width in (30, 46, 100):
        assert "7 → 0 violations" in joined_text(
            mitigations.rows(replace(RECOVERED, debrief=both), ui_state(), width, 12)
        )


def test_setting_effect_and_reason_share_a_row() -> None:
    result = debriefed().debrief
    assert result is not None
    alone = (
        SettingEffect(
            "protocol=saga", Rating.MITIGATES, 0, was_applied=False, served_note="71% served, 41% without it"
        ),
    )
    view = replace(RECOVERED, debrief=replace(result, effects=EffectsSummary(alone, unmitigated_violations=7)))
    text = joined_text(mitigations.rows(view, ui_state(), 90, 12))
    assert "protocol=saga 0 reduces impact: 71% served, 41% without it" in text
    assert "no change 7" in text
    assert "71% served, 41% without it" in joined_text(mitigations.rows(view, ui_state(), 46, 12))


def test_metrics_without_deviation_sort_naturally() -> None:
    counts = {f"s{number} row": 1 for number in (10, 2, 1)}
    view = replace(QUIET, batches=(replace(QUIET.batches[0], observation=BatchObservation(counts=counts)),))
    assert [metric.name for metric in metrics.sorted_event_trends(view)] == ["s1 row", "s2 row", "s10 row"]


def test_measure_hint_is_omitted_if_effects_are_not_measurable() -> None:
    result = debriefed().debrief
    assert result is not None
    for measurable in (True, False):
        view = replace(RECOVERED, debrief=replace(result, effects=EffectsSummary() if measurable else None))
        assert ("matrix" in joined_text(mitigations.rows(view, ui_state(), 90, 12))) is measurable


def test_long_alert_messages_are_not_truncated() -> None:
    long = "of 22 requests in 3 s 10 were answered, and nobody has told the clients yet"
    view = replace(ACKNOWLEDGED, alerts=(FIRING, replace(FIRING, message=long)))
    assert long in " ".join(joined_text(MODES.load_renderer("alerts")(view, CONSOLE, 60, 12)).split())


def test_missing_diagnosis_is_not_reported_as_incorrect() -> None:
    result = debriefed().debrief
    assert result is not None
    for answer, says in (
        ("", "no diagnosis"),
        ("another one", "diagnosis was incorrect"),
        (result.root_cause, "root cause identified"),
    ):
        answered = replace(result, diagnosis=answer, is_diagnosis_correct=answer == result.root_cause)
        assert says in joined_text(
            MODES.load_renderer("debrief_narrator")(replace(debriefed(), debrief=answered), CONSOLE, 200, 2)
        )


def test_narrow_dialog_shows_when_setting_applies() -> None:
    view = replace(MITIGATED, changes=(Change(71.0, "trainee", "coord_log=replicated (from the next batch on)"),))
    text = " ".join(joined_text(changes.rows(view, CONSOLE, 46, 5)[1:]).split())
    assert text == "◆ 1:11 you coord_log=replicated (from the next batch on)"


MANY = tuple(Change(10.0 * k, "trainee", f"ttl_ms={k}") for k in range(9))
OFTEN_PAGED = replace(ACKNOWLEDGED, alerts=tuple(replace(FIRING, message=f"{k} charges") for k in range(9)))


@pytest.mark.parametrize("pane", ["alerts", "batch_metrics", "changes"])
def test_overflowing_rows_are_counted_and_reachable(pane: str) -> None:
    view = replace(OFTEN_PAGED, changes=MANY)
    ui = with_fields(CONSOLE, DrillState(), pane=1 + CONSOLE_PANES.index(pane))
    elsewhere = replace(ui, pane=LOG_PANE)
    room = MODES.load_renderer(pane)(view, ui, 70, 40)
    assert " more" not in joined_text(room)
    cut = MODES.load_renderer(pane)(view, ui, 70, 6)
    assert len(cut) == 6
    assert re.search(r"\d+ more|9 firing|\d of \d+ events, ↑↓ for more", joined_text(cut))
    assert pane == "batch_metrics" or "tab" in joined_text(MODES.load_renderer(pane)(view, elsewhere, 70, 6))
    last = {
        "alerts": "8 charges",
        "changes": "ttl_ms=0",
        "batch_metrics": metrics.sorted_event_trends(view)[-1].name,
    }[pane]
    assert last not in joined_text(cut)
    assert last in joined_text(
        MODES.load_renderer(pane)(
            view,
            with_fields(ui, DrillState(selected_item={"changes": "0.0 ttl_ms=0"}.get(pane, last)), scroll=20),
            70,
            6,
        )
    )


def test_unscored_batch_is_labeled_and_shows_no_violations() -> None:
    unscored = replace(
        QUIET, batches=(replace(QUIET.batches[0], state=BatchState.UNSCORED, violations=3), *batches("▸"))
    )
    assert pane_text("drill_summary", unscored).startswith("28 s ago: ○ not scored")
    for view in (unscored, replace(unscored, pages=PAGING.pages, acknowledged_s=50.0)):
        assert "not scored because it had no valid result" in console_narrator.suggest_next_step(view, CONSOLE)[0]


@pytest.mark.parametrize(("scale", "notice"), [(4.0, "slowed down from time scale 2 to 4"), (2.0, "cannot slow down")])
def test_overloaded_batch_says_how_the_drill_adapted(scale: float, notice: str) -> None:
    first = QUIET.batches[0]
    batch = replace(
        first, state=BatchState.UNSCORED, is_overloaded=True, observation=replace(first.observation, scale=2)
    )
    assert notice in console_narrator.suggest_next_step(replace(QUIET, batches=(batch,), scale=scale), CONSOLE)[0]


def selecting(view: DrillView, index: int) -> UiState:
    return with_fields(
        LINES, DrillState(shows_lines=True, selected_line_id=log.matching_entries(view, CONSOLE)[index].reference)
    )


def numbered(*lines: ObservedLine) -> tuple[ObservedLine, ...]:
    return tuple(replace(line, number=number) for number, line in enumerate(lines, 1))


def test_selected_log_line_wraps_in_narrow_pane() -> None:
    found = [entry.line.message for entry in log.matching_entries(ACKNOWLEDGED, CONSOLE)]
    longest = max(found, key=len)
    for height in (4, 11):
        rows = log.rows(ACKNOWLEDGED, selecting(ACKNOWLEDGED, found.index(longest)), 60, height)
        assert len(rows) <= height
        assert longest in joined_text(rows)


def test_follow_tracks_order_across_processes() -> None:
    position = next(
        i for i, entry in enumerate(log.matching_entries(ACKNOWLEDGED, CONSOLE)) if "order-1003" in entry.line.text
    )
    ui = selecting(ACKNOWLEDGED, position)
    assert log.find_correlation_id(ACKNOWLEDGED, ui) == "order-1003"
    assert {entry.line.process for entry in log.matching_entries(ACKNOWLEDGED, replace(ui, filter="order-1003"))} >= {
        "w1",
        "payd",
    }


def test_following_again_picks_next_id_in_line() -> None:
    """Follow a blocked account to the transfer that holds its lock."""
    blocked = [ObservedLine(k, "ledger/bankb", f"blocked account=B9 holder=t31 txn=m{k}") for k in range(4)]
    asked = [
        ObservedLine(9, "history/payer", "asks id=t31 target=B9"),
        ObservedLine(10, "history/payer", "asks id=m3 target=B9"),
    ]
    others = [ObservedLine(20 + k, "history/payer", f"asks id=other-{k}") for k in range(40)]
    view = replace(
        ACKNOWLEDGED,
        batches=(
            BatchView(
                1, BatchState.IMPACTED, 5, observation=BatchObservation(lines=numbered(*blocked, *asked, *others))
            ),
        ),
    )
    ui = selecting(view, 3)
    assert log.find_correlation_id(view, ui) == "B9"
    assert log.find_correlation_id(view, replace(ui, filter="B9")) == "t31"
    assert log.find_correlation_id(view, replace(ui, filter="t31")) == "B9"


ONE_CLEAN = replace(MITIGATED, batches=batches("✓✓✖✖✓▸"))


def test_follow_prefers_key_to_process_name() -> None:
    hints = [
        ObservedLine(k, f"trace/db{1 + k % 2}", f"hint dropped key=shared-{k // 2} target=db5 why=window")
        for k in range(8)
    ]
    others = [ObservedLine(k, "history/weu", f"asks f=get key=other-{k}") for k in range(8, 40)]
    said = ObservedLine(40, "trace/db2", "store verdict dead=True of=db5 phi=8.0")
    seen = BatchObservation(
        lines=numbered(*hints, *others, said), processes=(ObservedProcess("db5", True, 1, 1, None),)
    )
    view = replace(ACKNOWLEDGED, batches=(BatchView(1, BatchState.IMPACTED, 5, observation=seen),))
    assert log.find_correlation_id(view, selecting(view, 3)) == "shared-1"
    assert log.find_correlation_id(view, selecting(view, 40)) == "db5"


TRAINEE_CHANGE = MITIGATED.changes[-1]
DIAGNOSED = replace(MITIGATED, changes=())
SENTENCES = [
    (replace(QUIET, now_s=22.0), "Press o for an overview"),
    (PAGING, "Press a to acknowledge"),
    (ACKNOWLEDGED, "press s to set the severity"),
    (replace(ACKNOWLEDGED, severity=2), "Press u to post"),
    (INVESTIGATING, "read and pin its lines"),
    (replace(INVESTIGATING, now_s=120.0), "press h for a hint"),
    (replace(INVESTIGATING, update_age_s=150.0), "Press u to post another"),
    (replace(INVESTIGATING, pins=MITIGATED.pins), "press d to diagnose"),
    (replace(DIAGNOSED, detail_answer=""), "press d, then t"),
    (DIAGNOSED, "Press m to mitigate"),
    (MITIGATED, "Watch the charts"),
    (replace(MITIGATED, severity=None), "Press s"),
    (replace(MITIGATED, changes=(replace(TRAINEE_CHANGE, at_s=45.0),)), "The incident continues"),
    (replace(MITIGATED, changes=(replace(TRAINEE_CHANGE, at_s=45.0, delayed_until_s=65.0),)), "Mitigation submitted"),
    (replace(ONE_CLEAN, wait=Wait(Awaited.RECOVERY, 9, Precision.ESTIMATE)), "Confirming the recovery takes about 9 s"),
    (ONE_CLEAN, "not confirmed yet"),
    (replace(ONE_CLEAN, has_accepted_resolve=True), "will be resolved if the service stays healthy"),
    (RECOVERED, "Press D to resolve"),
    (replace(RECOVERED, pins={}), "Press e to pin"),
    (replace(RECOVERED, diagnosis_index=None), "d to diagnose, then D"),
]


@pytest.mark.parametrize(("view", "says"), SENTENCES, ids=[says for _, says in SENTENCES])
def test_narrator_suggests_next_step_within_80_columns(view: DrillView, says: str) -> None:
    assert says in pane_text("console_narrator", view, size=(80, 2))
    for variant in (view, replace(view, last_update=""), replace(view, now_s=900.0, needs_unmitigated_rerun=True)):
        for ui in (*UIS.values(), replace(CONSOLE, pane=1)):
            assert "…" not in pane_text("console_narrator", variant, ui, (80, 2))


def test_narrator_says_enter_submits_selected_diagnosis() -> None:
    given = MITIGATED.root_causes.index(MITIGATED.diagnosis)
    other = (given + 1) % len(MITIGATED.root_causes)
    assert (
        f"{CHOICE_LETTERS[other]} is selected. Press enter"
        in console_narrator.suggest_next_step(
            MITIGATED, with_fields(CONSOLE, DrillState(dialog="diagnose", dialog_index=other))
        )[0]
    )
    assert (
        f"{CHOICE_LETTERS[given]} is your current diagnosis"
        in console_narrator.suggest_next_step(
            MITIGATED, with_fields(CONSOLE, DrillState(dialog="diagnose", dialog_index=given))
        )[0]
    )


@pytest.mark.parametrize("alone", [(), (SettingEffect("fencing=on", Rating.FIXES, 0, was_applied=True),)])
def test_debrief_reports_an_unusable_effects_file(alone):
    view = replace(
        RECOVERED,
        debrief=replace(debriefed().debrief, effects=EffectsSummary(alone, warnings=("effects.json is damaged",))),
    )
    assert "effects.json is damaged" in joined_text(mitigations.rows(view, ui_state(), 90, 20))


@pytest.mark.parametrize("pane", [1, LOG_PANE], ids=["unfocused", "focused"])
def test_long_log_lines_wrap(pane):
    texts = [f"request ok order=order-{k} " + "note=long " * 9 + f"token={k}" for k in range(20)]
    lines = tuple(ObservedLine(k, "history/w1", text, number=k) for k, text in enumerate(texts))
    view = replace(ACKNOWLEDGED, batches=(BatchView(1, BatchState.CLEAN, observation=BatchObservation(lines=lines)),))
    shown = joined_text(log.rows(view, replace(LINES, pane=pane), 78, 12))
    assert "…" not in shown
    assert [text for text in texts if text in shown] == texts[-5:]


@pytest.mark.parametrize("spec", load_specs(), ids=lambda spec: spec.slug)
def test_settings_and_alerts_of_every_incident_fit(spec):
    settings = tuple(ServiceSetting(one.name, one.help, one.broken, one.values, one.is_live) for one in spec.settings)
    alerts = tuple(
        replace(FIRING, name=rule.name, message=rule.message, current=0.0) for rule in spec.drill.alert_rules
    )
    view = replace(MITIGATED, settings=settings, alerts=alerts)
    ui = with_fields(CONSOLE, DrillState(dialog="mitigate"))
    assert "…" not in joined_text(MODES.load_renderer("console_dialog")(view, ui, 78, 200))
    assert "…" not in joined_text(MODES.load_renderer("alerts")(view, ui, 80, 200))


@pytest.mark.parametrize(("state", "is_immediate"), [(BatchState.RUNNING, True), (BatchState.CLEAN, False)])
def test_live_setting_applies_immediately_only_while_a_batch_runs(state, is_immediate):
    view = replace(ACKNOWLEDGED, batches=(BatchView(1, state),))
    ui = with_fields(CONSOLE, DrillState(dialog="mitigate"))
    assert ("immediately" in joined_text(MODES.load_renderer("console_dialog")(view, ui, 78, 200))) == is_immediate


def test_long_metric_name_is_not_truncated():
    name = "scheduler1 compensation ignored"
    view = replace(QUIET, batches=(replace(QUIET.batches[0], observation=BatchObservation(counts={name: 7})),))
    assert f"{name} 7" in joined_text(metrics.rows(view, CONSOLE, 68, 8))


def test_rating_of_a_long_setting_is_not_truncated():
    effect = SettingEffect("delivery=qos1-persistent", Rating.PART_OF_FIX, 12, was_applied=False)
    view = replace(RECOVERED, debrief=replace(debriefed().debrief, effects=EffectsSummary((effect,))))
    assert Rating.PART_OF_FIX.text in joined_text(mitigations.rows(view, ui_state(), 46, 20))


def test_rollback_is_suggested_only_if_there_is_a_release():
    view = replace(MITIGATED, changes=(replace(TRAINEE_CHANGE, at_s=45.0),))
    assert "roll back" not in console_narrator._describe_outcome(replace(view, release_ids={}))[0]
    assert "roll back" in console_narrator._describe_outcome(replace(view, release_ids={"ttl_ms=9": "rel-1"}))[0]
