"""The console's dialogs: diagnose, mitigate, hint and resolve.

A dialog never reveals whether a diagnosis is correct or whether a mitigation will work.
"""

from __future__ import annotations

from tui.modes.drill.panes.rendering import batch_status
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView, ServiceSetting
from tui.state import Row, Span, UiState
from tui.widgets.drawing.blocks import blocks_around
from tui.widgets.drawing.spans import fit, width_of, wrap_to_rows

LETTERS = "ABCDEFGH"
HINT_CONFIRMATION = (
    "The next hint costs {} points. It appears in the ALERTS pane and suggests where to look. "
    "Press enter to show it, or any other key to cancel."
)
DIALOG_TITLES = {"diagnose": "ROOT CAUSE", "mitigate": "MITIGATIONS", "hint": "HINT", "resolve": "RESOLVE INCIDENT"}


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the open dialog, or nothing if no dialog is open."""
    state = ui.of(DrillState)
    match state.dialog:
        case "diagnose":
            below = _summary_and_evidence_rows(view, width)
            root_causes = [
                _diagnosis_rows(view, i, width, marked=i == state.dialog_index) for i in range(len(view.root_causes))
            ]
            shown = [*blocks_around(root_causes, state.dialog_index, height - len(below)), *below]
        case "mitigate":
            shown = blocks_around(
                [
                    _setting_rows(setting, state, width, marked=i == state.dialog_index)
                    for i, setting in enumerate(view.settings)
                ],
                state.dialog_index,
                height,
            )
        case "hint":
            shown = [(), *wrap_to_rows(HINT_CONFIRMATION.format(view.hint_cost), width - 2, "text", " ")]
        case "resolve":
            shown = _resolve_rows(view, width)
        case _:
            shown = []
    return fit(shown, width, height, ascii=ui.ascii)


def _diagnosis_rows(view: DrillView, index: int, width: int, *, marked: bool) -> list[Row]:
    root_cause = view.root_causes[index]
    is_submitted = index == view.diagnosis_index
    lead = f"{'▸' if marked else ' '}{LETTERS[index]} {'●' if is_submitted else ' '} "
    return wrap_to_rows(
        root_cause,
        width - 2,
        "title+cursor" if marked else "accent" if is_submitted else "text",
        lead,
        "key",
        lines_max=3,
    )


def _summary_and_evidence_rows(view: DrillView, width: int) -> list[Row]:
    """Render the trainee's summary and pinned evidence, which are not selectable."""
    summary = wrap_to_rows(
        view.summary or "none (press w to write one for the post-mortem)",
        width - 2,
        "text" if view.summary else "dim",
        " Summary   ",
        lines_max=2,
    )
    pinned = ", ".join(view.pinned) or "none (press e on a log line to pin its file)"
    return [(), *summary, *wrap_to_rows(pinned, width - 2, "text" if view.pinned else "dim", " Evidence  ")]


def _setting_rows(setting: ServiceSetting, state: DrillState, width: int, *, marked: bool) -> list[Row]:
    """Render a setting's values, with the current one marked, followed by its description."""
    highlight = "+cursor" if marked else ""
    lines: list[list[Span]] = [
        [("▸" if marked else " ", "cursor" if marked else ""), (setting.name, f"title{highlight}"), ("  ", "")]
    ]
    selected_value = state.dialog_value if marked else ""
    parts: list[Row] = []
    for value in setting.values:
        is_current = value == setting.current
        text = f"[{value}]" if value == selected_value else f" {value} "
        style = "key" if value == selected_value else "text" if is_current else "dim"
        parts.append(((text, style), ("● " if is_current else " ", "accent")))
    parts.append((("  applies immediately", "warn") if setting.is_live else ("  applies next batch", "dim"),))
    for part in parts:
        if width_of([*lines[-1], *part]) > width:
            lines.append([(" ", "")])
        lines[-1] += part
    return [*map(tuple, lines), *wrap_to_rows(" ".join(setting.help.split()), width - 2, "dim", "   ", lines_max=3)]


def _resolve_rows(view: DrillView, width: int) -> list[Row]:
    """Render the resolve dialog, with the recent batch results and the diagnosis."""
    last = view.completed_batches[-5:]
    batches: list[Span] = [(" Recent batches  ", "dim")]
    for batch in last:
        batches += [(f"{batch.number} ", "dim"), batch_status(batch), ("   ", "")]
    explanation = (
        "Press enter to resolve. The drill ends after two consecutive clean batches. "
        "If the latest batch is not clean, the incident stays open and the attempt is logged."
    )
    diagnosis = wrap_to_rows(
        view.diagnosis or "none (press esc, then d to diagnose)",
        width - 2,
        "text" if view.diagnosis else "warn",
        " Diagnosis       ",
    )
    return [(), tuple(batches), *diagnosis, (), *wrap_to_rows(explanation, width - 2, "text", " ")]
