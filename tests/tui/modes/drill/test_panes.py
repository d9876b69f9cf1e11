"""The drill panes, rendered from real records: layout, contents, and not revealing the incident."""

from __future__ import annotations

import re

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from scenarios.drill.impact import Impact
from scenarios.drill.observations import BatchObservation, Change, ObservedLine, ObservedProcess
from tests.tui.builders import MODES, ui_state, with_fields
from tests.tui.drill_views import ACTED, CARD, MOMENTS, PAGING, QUIET, RECOVERED, TAKEN, batches, debriefed
from tests.tui.row_text import joined_text
from tui.modes.drill.panes import changes, console_narrator, log, metrics, mitigations, timeline
from tui.modes.drill.panes.dialog import LETTERS
from tui.modes.drill.screens import DebriefScreen
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import LOG_PANE, PANES, Batch, DrillView, Hint, Mitigation, SettingEffect
from tui.widgets.themes import THEMES, ThemeStyles

BARS = ("desk_title", "batches", "desk_sentence", "desk_status", "debrief_sentence")
AFTERWARDS = tuple(pane.name for pane in DebriefScreen.PANES)
SIZES = ((118, 12), (40, 3), (1, 1))
MORE_SIZES = ((200, 50), (78, 16), (7, 2))
AT_DESK = ui_state(screen="desk", pane=LOG_PANE)
UIS = {
    "plain": AT_DESK,
    "ascii": replace(AT_DESK, ascii=True),
    "searching": with_fields(AT_DESK, DrillState(process="w1", row=3), filter="order-1003"),
    "nothing found": replace(AT_DESK, filter="no such text"),
    "figures": with_fields(AT_DESK, DrillState(name="payd charged"), pane=2),
    "processes": with_fields(AT_DESK, DrillState(name="w1", batch=1), pane=5),
    "diagnosing": with_fields(AT_DESK, DrillState(asks="diagnose", chosen=7)),
    "acting": with_fields(AT_DESK, DrillState(asks="act", chosen=1, value="on")),
    "hint": with_fields(AT_DESK, DrillState(asks="hint")),
    "over": with_fields(AT_DESK, DrillState(asks="over")),
}


@pytest.mark.parametrize(
    "sizes", [SIZES, pytest.param(MORE_SIZES, marks=pytest.mark.exhaustive)], ids=["basic", "more"]
)
@pytest.mark.parametrize("name", [*PANES, "desk_question", *BARS, *AFTERWARDS])
def test_rows_fit_and_have_styles(name: str, sizes: tuple[tuple[int, int], ...]) -> None:
    sheets = [ThemeStyles(theme) for theme in THEMES]
    for moment, view in MOMENTS.items():
        for kind, ui in UIS.items():
            for width, height in sizes:
                rows = MODES.load_selector(name)(view, ui, width, height)
                where = (name, moment, kind, width, height)
                assert len(rows) <= height, where
                for row in rows:
                    text = "".join(span[0] for span in row)
                    assert cell_len(text) == len(text) <= width, (*where, text)
                    assert "\n" not in text, where
                    assert not ui.ascii or text.isascii(), (*where, text)
                    assert all(sheet.known(style) for _, style in row for sheet in sheets), (*where, row)


@pytest.mark.parametrize("name", [*PANES, "desk_sentence"])
def test_no_pane_is_ever_empty(name: str) -> None:
    for moment, view in MOMENTS.items():
        for kind, ui in UIS.items():
            assert joined_text(MODES.load_selector(name)(view, ui, 100, 12)).strip(), (moment, kind)


def test_panes_do_not_reveal_incident_before_debrief() -> None:
    """The candidate diagnoses are visible, but nothing marks the correct one."""
    told = "\n".join(
        joined_text(MODES.load_selector(name)(view, ui, 118, 60))
        for name in (*PANES, "desk_question", *BARS)
        for moment, view in MOMENTS.items()
        if view.debrief is None
        for ui in UIS.values()
    )
    for secret in (CARD.slug, CARD.scenario.title, CARD.drill.lesson[:40], "pause w1", "canonical", "broken"):
        assert secret.lower() not in told.lower(), secret
    assert CARD.slug in joined_text(MODES.load_selector("desk_title")(debriefed(), AT_DESK, 118, 1))


def test_latest_hint_appears_above_alert_with_author() -> None:
    told = joined_text(
        MODES.load_selector("page")(
            replace(TAKEN, hints=(Hint("who slept?"), Hint("look at w1", "instructor"))), AT_DESK, 78, 9
        )
    )
    assert told.index("Instructor: look at w1") < told.index(TAKEN.pages[0].name) < told.index("Hint: who slept?")


def test_alert_clears_after_clean_batch_and_fires_again() -> None:
    assert "▲ DuplicateCharges" in joined_text(MODES.load_selector("page")(ACTED, AT_DESK, 78, 5))
    assert "✓ DuplicateCharges 1:20 ago, batch 3 cleared in batch 6" in joined_text(
        MODES.load_selector("page")(RECOVERED, AT_DESK, 78, 5)
    )
    again = replace(RECOVERED, pages=(*RECOVERED.pages, replace(RECOVERED.pages[0], at_s=122.0, batch=7)))
    assert "▲ DuplicateCharges 0:02 ago, batch 7 first page acked after 0:06" in joined_text(
        MODES.load_selector("page")(again, AT_DESK, 78, 5)
    )


def test_overflowing_settings_are_counted() -> None:
    def told(chosen: int, height: int) -> str:
        return joined_text(
            MODES.load_selector("desk_question")(
                TAKEN, with_fields(AT_DESK, DrillState(asks="act", chosen=chosen)), 78, height
            )
        )

    last = len(TAKEN.levers) - 1
    assert "↑↓" not in told(0, 30)
    assert "↑↓ 2 more below" in told(0, 9)
    assert "above" in told(last, 9)
    assert TAKEN.levers[last].name in told(last, 9)


def test_score_components_add_up_with_hints() -> None:
    told = debriefed().debrief
    assert told is not None
    hinted = joined_text(
        MODES.load_selector("points")(replace(debriefed(), debrief=replace(told, hints_cost=8)), AT_DESK, 46, 20)
    )
    assert "hints -8" in hinted
    assert "hints" not in joined_text(MODES.load_selector("points")(debriefed(), AT_DESK, 46, 20))


def test_unscored_batch_is_excluded_from_baseline() -> None:
    """Its counts may be too low, which would hide a drop in an affected batch."""
    struck = next(place for place, batch in enumerate(TAKEN.batches) if batch.state == "harmed")
    empty = replace(TAKEN.batches[0], state="strained", seen=replace(TAKEN.batches[0].seen, counts={}))
    view = replace(TAKEN, batches=(*TAKEN.batches[:struck], empty, *TAKEN.batches[struck:]))
    assert {figure.name: figure.off for figure in metrics.sorted_metrics(view)} == {
        figure.name: figure.off for figure in metrics.sorted_metrics(TAKEN)
    }


def test_metrics_unique_to_affected_batch_sort_first() -> None:
    first = metrics.sorted_metrics(TAKEN)[0]
    assert first.off > 0
    assert first.counts[2] > max(first.counts[:2])
    assert all(figure.off == 0 for figure in metrics.sorted_metrics(QUIET))


def test_result_of_several_settings_fits_narrow_pane() -> None:
    told = debriefed().debrief
    assert told is not None
    both = replace(
        told, mitigations=(Mitigation("coordinator=raft, coord_log=replicated", "", "7 → 0 violations", True),)
    )
    for width in (30, 46, 100):
        assert "7 → 0 violations" in joined_text(
            mitigations.rows(replace(RECOVERED, debrief=both), ui_state(), width, 12)
        )


def test_setting_effect_and_reason_share_a_row() -> None:
    told = debriefed().debrief
    assert told is not None
    alone = (SettingEffect("protocol=saga", Impact.MITIGATES, 0, yours=False, why="71% served, 41% unmitigated"),)
    view = replace(RECOVERED, debrief=replace(told, alone=alone, untouched=7))
    text = joined_text(mitigations.rows(view, ui_state(), 90, 12))
    assert "protocol=saga 0 reduces impact: 71% served, 41% unmitigated" in text
    assert "unmitigated: 7 violations" in text
    assert "71% served, 41% unmitigated" in joined_text(mitigations.rows(view, ui_state(), 46, 12))


def test_metrics_without_deviation_sort_naturally() -> None:
    counts = {f"s{number} row": 1 for number in (10, 2, 1)}
    view = replace(QUIET, batches=(replace(QUIET.batches[0], seen=BatchObservation(counts=counts)),))
    assert [figure.name for figure in metrics.sorted_metrics(view)] == ["s1 row", "s2 row", "s10 row"]


def test_measure_hint_is_omitted_if_effects_are_not_measurable() -> None:
    told = debriefed().debrief
    assert told is not None
    for measurable in (True, False):
        view = replace(RECOVERED, debrief=replace(told, alone=(), measurable=measurable))
        assert ("matrix" in joined_text(mitigations.rows(view, ui_state(), 90, 12))) is measurable


def test_earlier_alerts_are_not_truncated() -> None:
    long = "of 22 requests in 3 s 10 were answered, and nobody has told the clients yet"
    view = replace(TAKEN, pages=(replace(TAKEN.pages[0], says=long), TAKEN.pages[0]))
    assert long in " ".join(joined_text(MODES.load_selector("page")(view, AT_DESK, 60, 12)).split())


def test_missing_diagnosis_is_not_reported_as_incorrect() -> None:
    told = debriefed().debrief
    assert told is not None
    for answer, says in (
        ("", "no diagnosis"),
        ("another one", "diagnosis was incorrect"),
        (told.right, "root cause identified"),
    ):
        answered = replace(told, diagnosis=answer, is_diagnosis_right=answer == told.right)
        assert says in joined_text(
            MODES.load_selector("debrief_sentence")(replace(debriefed(), debrief=answered), AT_DESK, 200, 2)
        )


def test_timeline_legend_explains_every_letter() -> None:
    view = debriefed()
    assert view.debrief is not None
    all_done = replace(view.debrief, batches=(replace(view.debrief.batches[0], deeds="".join(timeline.LETTERS)),))
    for width in (46, 70, 118):
        text = joined_text(timeline.rows(replace(view, debrief=all_done), ui_state(), width, 20))
        assert all(f"{letter} {meant}" in text for letter, meant in timeline.LETTERS.items())


def test_narrow_dialog_shows_when_setting_applies() -> None:
    view = replace(ACTED, changes=(Change(71.0, "trainee", "coord_log=replicated (from the next batch on)"),))
    text = " ".join(joined_text(changes.rows(view, AT_DESK, 46, 5)).split())
    assert text == "1:11 you coord_log=replicated (from the next batch on)"


MANY = tuple(Change(10.0 * k, "trainee", f"ttl_ms={k}") for k in range(9))
OFTEN_PAGED = replace(TAKEN, pages=tuple(replace(TAKEN.pages[0], at_s=44.0 + k, says=f"{k} charges") for k in range(9)))


@pytest.mark.parametrize("pane", ["page", "figures", "changes", "processes"])
def test_overflowing_rows_are_counted_and_reachable(pane: str) -> None:
    view = replace(OFTEN_PAGED, changes=MANY)
    ui = with_fields(AT_DESK, DrillState(), pane=1 + PANES.index(pane))
    elsewhere = replace(ui, pane=LOG_PANE)
    room = MODES.load_selector(pane)(view, ui, 70, 40)
    assert " more" not in joined_text(room)
    cut = MODES.load_selector(pane)(view, ui, 70, 4)
    assert len(cut) == 4
    assert re.search(r"\d+ more|\d of \d+, ↑↓ for more", joined_text(cut))
    assert "tab" in joined_text(MODES.load_selector(pane)(view, elsewhere, 70, 4))
    last = {
        "page": "0 charges",
        "changes": "ttl_ms=0",
        "processes": "w2",
        "figures": metrics.sorted_metrics(view)[-1].name,
    }[pane]
    assert last not in joined_text(cut)
    assert last in joined_text(
        MODES.load_selector(pane)(
            view, with_fields(ui, DrillState(name={"changes": "0.0 ttl_ms=0"}.get(pane, last)), scroll=20), 70, 4
        )
    )


def test_unscored_batch_is_labeled_and_shows_no_violations() -> None:
    strained = replace(QUIET, batches=(replace(QUIET.batches[0], state="strained", violations=3), *batches("▸")))
    assert "1 ? 1 ▸" in joined_text(MODES.load_selector("batches")(strained, AT_DESK, 78, 1))
    for view in (strained, replace(strained, pages=PAGING.pages, taken_s=50.0)):
        assert console_narrator.sentence(view, DrillState())[0] == console_narrator.NOT_COUNTED


def test_selected_log_line_wraps_in_narrow_pane() -> None:
    found = log.lines(TAKEN, AT_DESK)
    place = max(range(len(found)), key=lambda i: len(found[i].text))
    for height in (4, 11):
        rows = log.rows(TAKEN, with_fields(AT_DESK, DrillState(row=place)), 60, height)
        assert len(rows) <= height
        assert " ".join(found[place].text.split()) in joined_text(rows)


def test_follow_tracks_order_across_processes() -> None:
    place = next(i for i, line in enumerate(log.lines(TAKEN, AT_DESK)) if "order-1003" in line.text)
    ui = with_fields(AT_DESK, DrillState(row=place))
    assert log.followable_id(TAKEN, ui) == "order-1003"
    assert {line.process for line in log.lines(TAKEN, replace(ui, filter="order-1003"))} >= {"w1", "payd"}


def test_following_again_picks_next_id_in_line() -> None:
    """Follow a blocked account to the transfer that holds its lock."""
    blocked = [ObservedLine(k, "ledger/bankb", f"blocked account=B9 holder=t31 txn=m{k}") for k in range(4)]
    asked = [
        ObservedLine(9, "history/payer", "asks id=t31 target=B9"),
        ObservedLine(10, "history/payer", "asks id=m3 target=B9"),
    ]
    others = [ObservedLine(20 + k, "history/payer", f"asks id=other-{k}") for k in range(40)]
    view = replace(TAKEN, batches=(Batch(1, "harmed", 5, seen=BatchObservation(lines=(*blocked, *asked, *others))),))
    ui = with_fields(AT_DESK, DrillState(row=3))
    assert log.followable_id(view, ui) == "B9"
    assert log.followable_id(view, replace(ui, filter="B9")) == "t31"
    assert log.followable_id(view, replace(ui, filter="t31")) == "B9"


ONE_CLEAN = replace(ACTED, batches=batches("✓✓✖✖✓▸"))


def test_follow_prefers_key_to_process_name() -> None:
    hints = [
        ObservedLine(k, f"trace/db{1 + k % 2}", f"hint dropped key=shared-{k // 2} target=db5 why=window")
        for k in range(8)
    ]
    others = [ObservedLine(k, "history/weu", f"asks f=get key=other-{k}") for k in range(8, 40)]
    said = ObservedLine(40, "trace/db2", "store verdict dead=True of=db5 phi=8.0")
    seen = BatchObservation(lines=(*hints, *others, said), processes=(ObservedProcess("db5", True, 1, 1, None),))
    view = replace(TAKEN, batches=(Batch(1, "harmed", 5, seen=seen),))
    assert log.followable_id(view, with_fields(AT_DESK, DrillState(row=3))) == "shared-1"
    assert log.followable_id(view, with_fields(AT_DESK, DrillState(row=40))) == "db5"


SENTENCES = [
    (QUIET, "No alerts"),
    (PAGING, "Press a to acknowledge"),
    (TAKEN, "Compare this batch with the baseline"),
    (replace(TAKEN, now_s=120.0), "press h for a hint"),
    (replace(TAKEN, pinned=("history/w1",)), "Press d to diagnose"),
    (ACTED, "Wait for the next batch"),
    (replace(ACTED, changes=(replace(ACTED.changes[0], at_s=45.0),)), "The incident continues"),
    (replace(ACTED, changes=(replace(ACTED.changes[0], at_s=45.0, since_s=65.0),)), "Mitigation submitted"),
    (ONE_CLEAN, "confirm recovery"),
    (replace(ONE_CLEAN, declared=True), "Resolution pending"),
    (RECOVERED, "Press D to resolve"),
    (replace(RECOVERED, diagnosed=None), "d to diagnose, then D"),
]


@pytest.mark.parametrize(("view", "says"), SENTENCES, ids=[says for _, says in SENTENCES])
def test_narrator_suggests_next_step(view: DrillView, says: str) -> None:
    assert says in console_narrator.sentence(view, DrillState())[0]


def test_narrator_says_enter_submits_selected_diagnosis() -> None:
    given = ACTED.answers.index(ACTED.diagnosis)
    other = (given + 1) % len(ACTED.answers)
    assert (
        f"{LETTERS[other]} is selected. Press enter"
        in console_narrator.sentence(ACTED, DrillState(asks="diagnose", chosen=other))[0]
    )
    assert (
        f"{LETTERS[given]} is your current diagnosis"
        in console_narrator.sentence(ACTED, DrillState(asks="diagnose", chosen=given))[0]
    )


@pytest.mark.parametrize("alone", [(), (SettingEffect("fencing=on", Impact.FIXES, 0, yours=True),)])
def test_debrief_reports_an_unusable_effects_file(alone):
    view = replace(RECOVERED, debrief=replace(debriefed().debrief, alone=alone, warnings=("effects.json is damaged",)))
    assert "effects.json is damaged" in joined_text(mitigations.rows(view, ui_state(), 90, 20))
