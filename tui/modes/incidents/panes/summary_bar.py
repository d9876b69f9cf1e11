"""Draws the one-line summary below the title of the incident screens.

In the catalog of incidents, the line lists the main keys. During a run, it shows one state glyph per process,
with its name above the picture. Afterward, it explains the result where possible.
"""

from collections import Counter

from scenarios.records.outcome import Outcome
from scenarios.watch.run_view import RunView
from tui.modes.incidents.panes.run_status import VARIANT_LABELS, process_glyph
from tui.modes.incidents.panes.wording.fault_text import describe_faults, join_texts_that_fit
from tui.modes.incidents.process_order import ordered_processes
from tui.modes.incidents.setting_values import find_late_fix
from tui.modes.incidents.state import BROKEN, PICTURE_PANE, VARIANTS, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, fit, format_number, width_of, window_around

# The bar warns if a run's record files have this much unread data. A smaller backlog is normal between two polls.
BACKLOG_WARNING_BYTES = 64 * 1024
LABEL_WIDTH = 28  # width reserved for a run's name and record count beside its glyphs
SHARED_FAULTS_LABEL = "▒ in both runs: "  # precedes the list of the faults that both runs had
INDIVIDUAL_GLYPHS_MAX = 20  # up to this many processes always get a glyph each


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    if ui.screen == "incidents":
        return fit(
            [[Span(" ↑ ↓ select · enter open · b run broken · c run fixed · v run both", "dim")]],
            width,
            height,
            ascii=ui.ascii,
        )
    # Both runs have finished with the same seed, time scale and user actions, and with their default settings.
    if view.comparable_outcomes is not None:
        broken = view.runs[BROKEN]
        shared_faults = (
            _describe_faults(broken, width - len(SHARED_FAULTS_LABEL) - 1)
            if broken.faults
            else "no faults (only the settings differ)"
        )
        return fit(
            [[Span(f" {SHARED_FAULTS_LABEL}", "warn"), Span(shared_faults, "text")]], width, height, ascii=ui.ascii
        )
    if not view.is_busy and (
        summary := _render_changed_run_summary(view, ui, width)
        or _render_late_fix_summary(view, ui)
        or _render_unmet_conditions(view, ui, width)
    ):
        return fit([summary], width, height, ascii=ui.ascii)
    return fit([_render_process_states(view, ui, width)], width, height, ascii=ui.ascii)


def _render_process_states(view: IncidentView, ui: UiState, width: int) -> list[Span]:
    """Render each run's process glyphs and record count, or a placeholder if no run has started."""
    spans: list[Span] = []
    shown = {
        variant: view.runs[variant]
        for variant in VARIANTS
        if variant in view.runs and view.runs[variant].description is not None
    }
    selected = ui.mode_state(IncidentState).variant
    # The picture may omit the process that the fault keys act on, so the bar names the processes.
    has_names = ui.pane == PICTURE_PANE and selected in shown and view.accepts_commands(selected)
    for variant, run in ({selected: shown[selected]} if has_names else shown).items():
        is_selected = variant == selected
        spans += [
            Span("▸" if is_selected else " ", "selected" if is_selected else ""),
            Span(f"{VARIANT_LABELS[variant]} ", "title" if is_selected else "dim"),
            Span("[", "faint"),
        ]
        if has_names:
            spans += [
                *_render_process_names(run, ui, width - LABEL_WIDTH),
                Span("] ", "faint"),
                Span("↑↓ target ", "dim"),
            ]
        else:
            spans += _render_process_glyphs(run, ui, width // len(shown) - LABEL_WIDTH)
            records = Span(f"{count(sum(run.record_counts.values()), 'record')} ", "dim")
            spans += [
                Span("] ", "faint"),
                Span("earlier run ", "warn") if view.is_from_earlier_session(variant) else records,
            ]
        if run.unsent_bytes >= BACKLOG_WARNING_BYTES:
            spans.append(Span(f"{run.unsent_bytes // 1024} kB behind ", "warn"))
    if view.is_busy:
        placeholder = " starting a run"
    elif view.runs:
        placeholder = " the run stopped before it wrote any records"
    else:
        placeholder = " no runs yet"
    return spans or [Span(placeholder, "dim")]


def _render_process_names(run: RunView, ui: UiState, max_width: int) -> list[Span]:
    """Render the glyphs and names of the processes around the selected one."""
    target = ui.mode_state(IncidentState).process
    processes = ordered_processes(run)
    entries: list[list[Span]] = [
        [
            process_glyph(each, run, ascii=ui.ascii),
            Span(f"▸{target}", "selected") if each.name == target else Span(f" {each.name}", "dim"),
            Span(" "),
        ]
        for each in processes
    ]
    index = next((i for i, each in enumerate(processes) if each.name == target), 0)
    shown = window_around(len(entries), index, max_width // max(map(width_of, entries), default=1))
    return [span for i in shown for span in entries[i]][:-1]


def _describe_faults(run: RunView, max_width: int) -> str:
    """List the faults in `max_width` cells. To save space, omit their timing details first, and then whole faults."""
    forms = [
        describe_faults(run),
        describe_faults(run, with_position=False),
        describe_faults(run, with_position=False, with_duration=False),
    ]
    return join_texts_that_fit(
        next((form for form in forms if len("; ".join(form)) <= max_width), forms[-1]), max_width
    )


def _render_changed_run_summary(view: IncidentView, ui: UiState, width: int) -> list[Span]:
    """Show the effect of the settings that the user changed for a finished run, or nothing if there is no such run.

    For example, "BROKEN fencing off → on: FAIL 28 → PASS, fixed" means that the broken variant had 28 violations with
    its default settings, and passed with `fencing=on`.
    """
    # Try the selected variant first. Only a run without manual actions and with the verdict PASS or FAIL is summarized.
    for variant in sorted(VARIANTS, key=lambda variant: variant != ui.mode_state(IncidentState).variant):
        outcome = view.runs[variant].outcome if variant in view.runs else None
        if outcome is None or outcome.manual_action_log or outcome.verdict not in ("FAIL", "PASS"):
            continue
        values_by_setting = {
            setting.name: (setting.default_value(variant), outcome.settings.get(setting.name, ""))
            for setting in view.settings
        }
        modified = {name: values for name, values in values_by_setting.items() if values[0] != values[1]}
        if modified:
            passed = outcome.verdict == "PASS"
            before = view.baseline_violations if variant == BROKEN else 0
            result_text = outcome.verdict if passed else f"FAIL {format_number(outcome.violations.count)}"
            prefix: Span = Span(f" {VARIANT_LABELS[variant]} ", "title")
            result: list[Span] = [
                Span(f"FAIL {format_number(before)} → " if before else "", "bad"),
                Span(result_text, "good" if passed else "bad"),
                Span(f", {_classify_result(view, outcome)}" if before else "", "text"),
            ]
            return [
                prefix,
                Span(f"{_describe_setting_changes(modified, width - width_of([prefix, *result]) - 2)}: ", "warn"),
                *result,
            ]
    return []


def _render_late_fix_summary(view: IncidentView, ui: UiState) -> list[Span]:
    """If the selected run failed because the user applied the fix too late, say so. Otherwise, return no spans."""
    state = ui.mode_state(IncidentState)
    run = view.runs.get(state.variant)
    late_fix = find_late_fix(view, run) if run is not None else None
    if late_fix is None or run is None or run.outcome is None or run.outcome.verdict != "FAIL":
        return []
    return [
        Span(f" {VARIANT_LABELS[state.variant]} ", "title"),
        Span(f"{late_fix.assignment} ", "warn"),
        Span(f"was set mid-run: {late_fix.limitation}", "text"),
    ]


def _render_unmet_conditions(view: IncidentView, ui: UiState, width: int) -> list[Span]:
    """List the unmet conditions that make the selected run inconclusive, although it has violations.

    A condition is something that must happen for the run to count. Return no spans unless the user intervened in the
    run.
    """
    state = ui.mode_state(IncidentState)
    outcome = view.runs[state.variant].outcome if state.variant in view.runs else None
    if outcome is None or not outcome.manual_action_log or outcome.verdict != "VACUOUS" or not outcome.violations.count:
        return []
    prefix: list[Span] = [Span(f" {VARIANT_LABELS[state.variant]} ", "title"), Span("inconclusive. Not met: ", "warn")]
    max_width = width - width_of(prefix) - 1
    unmet = sorted((name for name, met in outcome.labelled_coverage().items() if not met), key=len)
    summary = join_texts_that_fit(unmet, max_width)
    if len(summary) > max_width:
        summary = f"{count(len(unmet), 'condition')}, see VERDICT (tab)"
    return [*prefix, Span(summary, "text")] if unmet else []


def _describe_setting_changes(changes: dict[str, tuple[str, str]], max_width: int) -> str:
    """Describe changed settings in the longest form that fits. `changes` maps names to (old, new) values."""
    with_old_values = ", ".join(f"{name} {before} → {after}" for name, (before, after) in changes.items())
    new_values_only = ", ".join(f"{name}={after}" for name, (_, after) in changes.items())
    return next(
        (text for text in (with_old_values, new_values_only) if len(text) <= max_width),
        f"{len(changes)} settings changed",
    )


def _classify_result(view: IncidentView, outcome: Outcome) -> str:
    """Return "not fixed", "partial fix" or "fixed" for a run with changed settings.

    A "partial fix" passed, but used only some of the settings that a reliable fix needs.
    """
    if outcome.verdict != "PASS":
        return "not fixed"
    lacking = view.incident.missing_fix_settings(outcome) if view.incident is not None else []
    return "partial fix" if view.incident is not None and 0 < len(lacking) < len(view.incident.minimal_fix) else "fixed"


def _render_process_glyphs(run: RunView, ui: UiState, max_width: int) -> list[Span]:
    """Return one glyph per process, or each distinct glyph with a count if they do not fit."""
    glyphs = [process_glyph(process, run, ascii=ui.ascii) for process in ordered_processes(run)]
    if len(glyphs) <= max(max_width, INDIVIDUAL_GLYPHS_MAX):
        return glyphs
    counted = Counter(glyphs).items()
    return [Span(f"{' ' if i else ''}{glyph}{count}", style) for i, ((glyph, style), count) in enumerate(counted)]
