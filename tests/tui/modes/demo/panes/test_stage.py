"""The demo's panes at every step and common terminal sizes, using a recorded pair of runs."""

import re

import pytest
from msgspec.structs import replace
from rich.cells import cell_len

from scenarios.catalog import find_entry, load_specs
from scenarios.spec.model import IncidentSpec
from tests.tui.builders import MODES, ui_state
from tests.tui.golden.recorded_runs import incidents_at, initial_incident_view, load_recorded_runs
from tests.tui.incident_views import DRAWN, run_of, started
from tui.modes.demo.panes.agenda import render_agenda
from tui.modes.demo.panes.stage import MARGIN_WIDTH
from tui.modes.demo.panes.steps import render_presenter_status
from tui.modes.demo.state import DemoState
from tui.modes.demo.trial import with_claimed_rule
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.panes.wording.impact import describe_allowed_values, measure_impact
from tui.modes.incidents.view import IncidentView
from tui.state import UiState
from tui.widgets.themes import THEMES, ThemeStyles

pytestmark = pytest.mark.exhaustive

SIZES = ((114, 30), (80, 18), (60, 12))
MOMENTS = {
    "nothing yet": initial_incident_view(),
    "broken runs": incidents_at(1.6, ("broken",)),
    "broken is judged": incidents_at(0, ("broken",)),
    "both run": incidents_at(1.6),
    "over": incidents_at(),
    "no card": IncidentView(),
}


def ui_at(step: str, **fields: object) -> UiState:
    return ui_state(replace(DemoState((load_recorded_runs().slug,), step=step), **fields), screen="demo", has_lab=False)


def text_at(
    step: str, view: IncidentView, pane: str = "stage", size: tuple[int, int] = (80, 18), **fields: object
) -> str:
    return "\n".join(
        "".join(text for text, _ in row) for row in MODES.load_renderer(pane)(view, ui_at(step, **fields), *size)
    )


def _without_words(view: IncidentView) -> IncidentView:
    assert view.incident is not None
    return replace(view, incident=replace(view.incident, demo=None))


@pytest.mark.parametrize("step", DemoState.STEPS)
@pytest.mark.parametrize("pane", ["stage", "stage_title", "stage_steps", "stage_sentence"])
def test_rows_fit_and_have_styles(pane: str, step: str) -> None:
    sheets = [ThemeStyles(theme) for theme in THEMES]
    for moment, view in MOMENTS.items():
        for width, height in SIZES:
            for ascii_only in (False, True):
                rows = MODES.load_renderer(pane)(view, replace(ui_at(step), ascii=ascii_only), width, height)
                assert len(rows) <= height, moment
                for row in rows:
                    text = "".join(part for part, _ in row)
                    assert cell_len(text) == len(text) <= width, (moment, text)
                    assert not ascii_only or text.isascii(), (moment, text)
                    assert all(sheet.is_defined(style) for _, style in row for sheet in sheets), (moment, row)


def render_title(title: str, width: int) -> str:
    view = MOMENTS["over"]
    view = replace(view, incident=replace(view.incident, title=title))
    return text_at("lesson", view, "stage_title", (width, 1), slugs=(view.slug,) * 24, agenda_index=23, remaining_s=600)


def test_every_lesson_has_its_whole_title_at_80_columns() -> None:
    for card in load_specs():
        assert f" 24 of 24 │ {card.scenario.title} " in render_title(card.scenario.title, 80)


def test_title_that_is_too_long_is_clipped_before_the_time_left() -> None:
    assert render_title("x" * 100, 40) == " ╱╱ 24 of 24 │ xxxxxxxxxxxx… 10:00 left "


@pytest.mark.parametrize("size", SIZES[:2])
def test_question_is_complete_and_hides_the_answer(size: tuple[int, int]) -> None:
    view = MOMENTS["nothing yet"]
    assert view.incident is not None
    asked = view.incident.questions
    text = text_at("question", view, size=size)
    for part in (asked.headline, asked.outcome_question, *(answer.text for answer in asked.outcomes)):
        assert part in text
    plain = text_at(
        "question",
        replace(view, incident=replace(view.incident, questions=replace(asked, headline="", outcome_question=""))),
        size=size,
    )
    for answer in asked.causes:
        assert " ".join(answer.text.split()[:4]) in plain
    assert view.incident.title not in text_at("question", view, "stage_title", (114, 1))
    assert view.incident.title in text_at("lesson", view, "stage_title", (114, 1))


@pytest.mark.parametrize("size", SIZES[:2])
def test_impact_without_a_demo_counter_uses_records_then_the_verdict(
    size: tuple[int, int],
) -> None:
    going, over = (_without_words(view) for view in (incidents_at(1.6, ("broken",)), MOMENTS["broken is judged"]))
    assert "10 charges (10 expected)  " in text_at("broken", going, size=size)
    outcome = over.runs["broken"].outcome
    assert outcome is not None
    text = text_at("broken", over, size=size)
    assert f"✖ {outcome.violations.count} violations found" in text


@pytest.mark.parametrize("size", SIZES[:2])
def test_row_of_answers_has_a_mark_only_once_the_run_has_a_verdict(size):
    def first_row(step, view):
        return " ".join(text_at(step, view, size=size).splitlines()[0].split())

    assert first_row("broken", incidents_at(0.5)).startswith("BROKEN 0 customers charged twice fencing=off")
    assert first_row("broken", MOMENTS["over"]).startswith("BROKEN ✖ 10 customers charged twice fencing=off")
    assert first_row("canonical", MOMENTS["over"]).startswith("FIXED ✓ 0 customers charged twice fencing=on")


@pytest.mark.parametrize("size", SIZES[:2])
def test_lesson_shows_both_outcomes_and_names_the_fix(size):
    view = MOMENTS["over"]
    words = " ".join(text_at("lesson", view, size=size).split())
    assert " ".join(view.incident.lesson.split()) in words
    assert all(text in words for text in ("✖ charge again", "✓ charge refused"))
    [(letter, answer)] = [("abcde"[i], each.text) for i, each in enumerate(view.incident.questions.fixes) if each.right]
    assert f"The fix ({letter}): {answer}" in " ".join(text_at("lesson", view, "stage_sentence", (size[0], 2)).split())


def test_impact_without_a_counter_counts_affected_rows() -> None:
    run = incidents_at(1.6, ("broken",)).runs["broken"]
    assert run.description is not None
    bare = replace(run, description=replace(run.description, view_spec=replace(run.view_spec, counter=())), counters=())
    found = measure_impact(bare)
    assert found is not None
    assert found.caption == "of 10 orders affected"
    assert measure_impact(replace(bare, workload_start_ns=0)) is None


@pytest.mark.preflight
def test_every_bad_condition_has_a_description() -> None:
    told = {
        describe_allowed_values(counter.bad) for card in load_specs() for counter in card.view.counter if counter.bad
    }
    assert {"at most 10", "at least 450", "below 600", "expected 27/27"} <= told


@pytest.mark.parametrize("slug", [card.scenario.slug for card in load_specs()])
def test_every_incident_fits_a_small_terminal(slug: str) -> None:
    view = IncidentView(incident=build_incident_details(find_entry(slug)))
    for step in ("question", "remedies", "lesson"):
        ui = ui_state(DemoState((slug,), step=step), screen="demo")
        whole, small = (
            ["".join(text for text, _ in row) for row in MODES.load_renderer("stage")(view, ui, 80, high)]
            for high in (200, 18)
        )
        references = next((i for i, line in enumerate(whole) if "See also" in line), None)  # they need spare rows
        assert [line for line in small if line.strip()] == [line for line in whole[:references] if line.strip()], step


@pytest.mark.parametrize("size", SIZES[:2])
@pytest.mark.parametrize("card", load_specs(), ids=lambda card: card.slug)
def test_demo_lists_exactly_the_settings_that_the_fixed_run_changes(card: IncidentSpec, size: tuple[int, int]) -> None:
    broken, fixed = card.variant_settings("broken"), card.variant_settings("canonical")
    changed = [text for name, text in card.demo.changes.items() if broken[name] != fixed[name]]
    assert changed
    not_started = IncidentView(incident=build_incident_details(find_entry(card.slug)))
    run = run_of(card.slug, started([proc.name for proc in card.processes]), 1_000)
    running = replace(not_started, runs={"broken": run, "canonical": replace(run, settings=fixed)})
    for view in (not_started, running):
        text = text_at("canonical", view, size=size, slugs=(card.slug,)).partition("Changed:")[2]
        assert " ".join(text.split()) == "; ".join(changed)
        assert len(text.splitlines()) <= 2, "the picture needs the other rows"


def test_change_is_given_by_its_values_if_the_spec_has_no_words_for_them():
    view = MOMENTS["over"]
    assert "Changed: fencing off → on; lock redis → raft" in text_at("canonical", _without_words(view))
    run = view.runs["canonical"]
    older = replace(view, runs={**view.runs, "canonical": replace(run, settings=run.settings | {"lock": "redlock5"})})
    assert "stale tokens; lock redis → redlock5" in text_at("canonical", older)


@pytest.mark.parametrize("card", load_specs(), ids=lambda card: card.slug)
def test_only_the_chosen_fix_is_explained_and_all_fixes_stay_on_screen(card):
    view = IncidentView(incident=build_incident_details(find_entry(card.slug)))
    fixes = view.incident.questions.fixes
    assert any(fix.settings for fix in fixes)
    for position, chosen in enumerate(fixes):
        words = " ".join(text_at("remedies", view, slugs=(card.slug,), chosen_fixes=(position,)).split())
        assert f"{'✓' if chosen.right else '✖'} {chosen.text}" in words
        assert all(fix.text in words for fix in fixes)
        for fix in card.demo.wrong_fixes:
            assert (fix.why_not in words) == (fix.text == chosen.text)
        narration = text_at(
            "remedies", view, "stage_sentence", slugs=(card.slug,), chosen_fixes=(position,), trial=view
        )
        assert chosen.explanation in " ".join(narration.split())


def _with_result(view, verdict, by_rule):
    run = view.runs["broken"]
    violations = replace(run.outcome.violations, count=sum(by_rule.values()), by_rule=by_rule)
    outcome = replace(run.outcome, verdict=verdict, violations=violations)
    return replace(view, runs={"broken": replace(run, outcome=outcome)})


@pytest.mark.parametrize(
    ("verdict", "by_rule", "sentence"),
    [
        ("FAIL", {"duplicate_charge": 10}, "A pause can outlast any TTL."),
        ("FAIL", {"strange_charge": 1}, "This run did not show the expected failure (FAIL)."),
        ("VACUOUS", {"duplicate_charge": 1}, "This run did not show the expected failure (VACUOUS)."),
        ("PASS", {}, "This run did not show the expected failure (PASS)."),
    ],
)
def test_trial_is_explained_only_if_it_fails_as_claimed(verdict, by_rule, sentence):
    trial = _with_result(MOMENTS["over"], verdict, by_rule)
    text = text_at("remedies", MOMENTS["over"], "stage_sentence", chosen_fixes=(0,), trial=trial)
    assert text.strip().startswith(sentence)


def test_banner_names_another_rule_that_failed_the_run():
    view = _with_result(MOMENTS["over"], "FAIL", {"refused": 1, "strange_charge": 3})
    assert "✖ 3 × unexpected charge" in text_at("broken", view).splitlines()[0]


def test_banner_of_a_trial_counts_the_failure_that_its_fix_introduces():
    view = _with_result(MOMENTS["over"], "FAIL", {"duplicate_charge": 10, "strange_charge": 3})
    assert "✖ 3 × unexpected charge" in text_at("broken", with_claimed_rule(view, "strange_charge"))
    for rule in ("duplicate_charge", "not_violated"):
        assert "✖ 10 customers charged twice" in text_at("broken", with_claimed_rule(view, rule))


def test_banner_names_the_rule_that_held_if_no_total_was_published():
    run = run_of("hll-bad-merge", started(["merger"]), 1_000)
    passed = replace(run, outcome=MOMENTS["over"].runs["canonical"].outcome)
    view = IncidentView(incident=build_incident_details(find_entry("hll-bad-merge")), runs={"broken": passed})
    assert "✓ no wrong total" in text_at("broken", view, slugs=(view.slug,)).splitlines()[0]


def test_run_without_scripted_narration_describes_its_fault() -> None:
    assert "w1 is paused" in text_at("broken", _without_words(MOMENTS["broken runs"]), "stage_sentence", (114, 2))


def test_inconclusive_run_is_reported_as_inconclusive() -> None:
    view = MOMENTS["over"]
    run = view.runs["canonical"]
    assert run.outcome is not None
    vacuous = replace(
        view, runs={**view.runs, "canonical": replace(run, outcome=replace(run.outcome, verdict="VACUOUS"))}
    )
    assert "inconclusive (VACUOUS). Press A" in text_at("canonical", vacuous, "stage_sentence", (114, 2))
    assert "inconclusive" in text_at("lesson", vacuous, "stage_sentence", (114, 2))


@pytest.mark.parametrize(
    ("scene", "sign"),
    [
        ("removed alive, at 6300 ms", "suspected"),
        ("a storm", "with a current map: 17 of 50"),
        ("three texts", "nistopped ght"),
    ],
)
def test_incident_without_a_picture_shows_its_diagram(scene: str, sign: str) -> None:
    run = DRAWN[scene].runs["broken"]
    description = replace(run.description, view_spec=replace(run.view_spec, picture=None))
    view = replace(DRAWN[scene], runs={"broken": replace(run, description=description, picture_records=())})
    assert view.incident is not None
    for width, height in SIZES[:2]:
        rows = MODES.load_renderer("stage")(
            view, ui_state(DemoState((view.incident.slug,), step="broken"), screen="demo"), width, height
        )
        text = "\n".join("".join(part for part, _ in row) for row in rows)
        assert len(rows) <= height
        assert sign in " ".join(text.split())


@pytest.mark.parametrize("scene", DRAWN)
def test_side_by_side_diagrams_are_not_clipped_at_80_columns(scene: str) -> None:
    view = DRAWN[scene]
    both = replace(view, runs=dict.fromkeys(("broken", "canonical"), view.runs["broken"]))
    lines = text_at("canonical", both, slugs=(view.slug,)).splitlines()
    assert not [line for line in lines if re.search(r"[^\W\d]…", line)]


def test_recording_is_labelled_with_its_date() -> None:
    view = MOMENTS["over"]
    assert "recorded" not in text_at("canonical", view, "stage_steps")
    run = view.runs["broken"]
    assert run.description is not None
    old = replace(
        run, description=replace(run.description, run_dir="/runs/20260101-091203.123-stale-lock-holder-broken")
    )
    view = replace(view, runs={**view.runs, "broken": old}, session_run_dirs=frozenset())
    for width in (40, 60, 80, 114):
        assert text_at("broken", view, "stage_steps", (width, 1)).endswith("   recorded 1 Jan 09:12")


def test_clock_warns_near_the_limit_and_counts_overtime() -> None:
    assert "0:30 left" in text_at("broken", MOMENTS["over"], "stage_title", remaining_s=30)
    assert "1:05 over" in text_at("broken", MOMENTS["over"], "stage_title", remaining_s=-65)
    styles = {
        left: dict(MODES.load_renderer("stage_title")(MOMENTS["over"], ui_at("broken", remaining_s=left), 80, 1)[0])
        for left in (31, 30)
    }
    assert (styles[31]["0:31 left "], styles[30]["0:30 left "]) == ("dim", "warn")


def test_status_row_previews_the_next_step() -> None:
    said = [
        "".join(text for text, _ in render_presenter_status(MOMENTS["over"], ui_at(step))) for step in DemoState.STEPS
    ]
    assert len({*said}) == len(said)
    assert said[-1] == " this is the last incident: press q to quit"


def test_agenda_lists_incidents_without_their_names() -> None:
    told = [card.demo.summary if card.demo is not None else card.report.goal for card in load_specs()]
    demo = DemoState(
        tuple(card.slug for card in load_specs()),
        headlines=tuple(told),
        agenda_index=1,
        agenda_cursor=20,
        elapsed_s=754,
    )
    for width, height in SIZES:
        lines = ["".join(text for text, _ in row) for row in render_agenda(demo, width, height)]
        assert len(lines) <= height
        (chosen,) = (line for line in lines if line.startswith(" ▸"))
        assert told[20].partition(". ")[0][:40] in chosen
        assert "12:34 elapsed" in lines[1]
        assert not any(card.scenario.title in line for card in load_specs() for line in lines)


@pytest.mark.parametrize("card", [card for card in load_specs() if card.demo is not None], ids=lambda card: card.slug)
def test_headline_and_impact_fit_a_small_terminal(card: IncidentSpec) -> None:
    assert card.demo is not None
    assert len(card.demo.headline_number.title) <= 80 // 2 - MARGIN_WIDTH - 1, "too long for a small terminal"
    (row,) = render_agenda(DemoState((card.slug,), headlines=(card.demo.summary,)), 80, 18)[3:]
    assert "".join(text for text, _ in row).rstrip(".").endswith(card.demo.summary.partition(". ")[0].rstrip("."))


def test_status_row_shows_whether_the_next_run_is_ready() -> None:
    view = MOMENTS["over"]
    waiting = replace(view.runs["canonical"], phase="waiting", workload_start_ns=0, outcome=None)
    for step, runs, more, said in (
        ("remedies", {"canonical": waiting}, {}, "ready"),
        ("remedies", {}, {"running_variants": ("broken",), "queued_variants": ("canonical",)}, "after the broken run"),
        (
            "remedies",
            {},
            {
                "running_variants": ("broken",),
                "queued_variants": ("canonical",),
                "expected_duration_s": {"broken": 9.0},
            },
            "in about 9 s",
        ),
        (
            "remedies",
            {"broken": view.runs["broken"]},
            {
                "running_variants": ("broken",),
                "queued_variants": ("canonical",),
                "expected_duration_s": {"broken": 9.0},
            },
            "in a moment",
        ),
        ("remedies", {}, {"queued_variants": ("canonical",)}, "starting"),
        ("question", {}, {"queued_variants": ("broken", "canonical")}, "starting"),
        ("question", {"broken": waiting}, {}, "ready"),
        ("broken", {}, {}, "possible fixes"),
        ("remedies", view.runs, {}, "the fixed run"),
    ):
        row = render_presenter_status(replace(view, runs=runs, **more), ui_at(step))
        assert "".join(text for text, _ in row).endswith(said)


def test_status_row_shows_whether_the_current_run_has_finished() -> None:
    over, going = (
        MOMENTS["over"],
        replace(
            MOMENTS["both run"],
            running_variants=("broken", "canonical"),
            expected_duration_s={"broken": 9.0, "canonical": 9.0},
        ),
    )
    for step in ("broken", "canonical"):
        for view, said in (
            (over, "this run has finished"),
            (going, f"this run is in progress, about {going.remaining_s(step):.0f} s left"),
            (replace(going, running_variants=()), "this run is in progress"),  # a recording
            (replace(going, runs={step: replace(going.runs[step], phase="ending")}), "checking this run's records"),
        ):
            row = "".join(text for text, _ in render_presenter_status(view, ui_at(step)))
            assert row.endswith(said)
            assert len(row) <= 80


def test_narration_omits_a_violation_that_does_not_fit():
    view = _without_words(MOMENTS["over"])
    run = view.runs["broken"]
    violations = run.outcome.violations
    assert violations.evidence[0].text in " ".join(text_at("broken", view, "stage_sentence").split())
    too_long = replace(violations, evidence=(replace(violations.evidence[0], text="charged twice " * 20),))
    view = replace(view, runs={"broken": replace(run, outcome=replace(run.outcome, violations=too_long))})
    assert text_at("broken", view, "stage_sentence").strip() == "The run had 10 violations."
