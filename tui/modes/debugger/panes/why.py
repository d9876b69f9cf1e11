"""The debugger's WHY pane, which explains the row that is selected in the message diagram.

The pane shows a list of *entries*: either the causes of that row (the events that led to it), or the output of the last
command, with one entry per output line. An entry wraps over several screen lines. The pane has its own cursor, which is
on one entry. A cause starts with its step and its time in seconds, as the diagram shows it.
"""

from cluster.core.types import SECOND
from cluster.debugger.answers.reasons import Reason
from cluster.debugger.diagrams.diagram_rows import FOLD, is_first_start, is_violation_row
from cluster.debugger.user_systems.claims import EntryCited
from tui.modes.debugger.panes import causality, selection, story
from tui.modes.debugger.view import Branch, DebugView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, fit, window_around, wrap_to_rows

WHY_PANE = 3  # the pane's number, as in `UiState.pane`
_OVERFLOW_INDENT = 8  # in cells
_HEADINGS = ("step", "time")
# The most screen lines that one entry may take.
_CAUSE_LINES_MAX = 3  # for a cause
_OUTPUT_LINES_MAX = 4  # for command output
_SELECTED_LINES_MAX = 12  # for the entry under the cursor
# The minimum pane height for showing "… 3 more lines". In a shorter pane, that text could hide the cursor's entry.
_OVERFLOW_COUNT_HEIGHT_MIN = 4
_PINNED_HEADING_HEIGHT_MIN = 6  # the same for a heading that stays while the entries scroll


def rows(view: DebugView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the conclusion, if any, and the entries, giving the one under the cursor the most room."""
    if story.is_shown(view, ui):
        return story.rows(view, ui, width, height)
    if view.reasons or not view.command:
        heading, entries = _cause_entries(view, ui)
    else:
        heading, entries = "", _output_entries(view, ui)
    if not entries:
        return fit(wrap_to_rows(explain_missing_causes(view, ui), width, "dim"), width, height, ascii=ui.ascii)
    selected = min(selection.debugger_state(ui).why_index, len(entries) - 1)
    lines: list[Row] = []
    if conclusion := causality.why_conclusion(view, ui):
        lines += wrap_to_rows(conclusion, width, "accent", lines_max=max(1, height - 2))
    elif view.command:
        lines.append((Span(ui.hide_secrets(view.command), "accent"),))
    heading_index = len(lines)
    if heading:
        lines.append((Span(f" {heading}", "dim"),))
    focus = 0
    for index, (prefix, text) in enumerate(entries):
        marked = index == selected and ui.pane == WHY_PANE
        unmarked_max = _OUTPUT_LINES_MAX if view.command else _CAUSE_LINES_MAX
        lines_max = _SELECTED_LINES_MAX if marked else unmarked_max
        first = len(lines)
        lines += wrap_to_rows(
            text, width, "title" if marked else "text", f"{'▸' if marked else ' '}{prefix}", lines_max=lines_max
        )
        if index == selected > 0:
            focus = min(len(lines) - 1, first + height // 2 - 1)  # show the whole entry, or at least its start
    start = window_around(len(lines), focus, height).start
    if heading and start > heading_index and height >= _PINNED_HEADING_HEIGHT_MIN:
        start = window_around(len(lines), focus, height - 1).start - 1
        lines[start] = lines[heading_index]
    return fit(_visible_lines(lines, start, height, ui), width, height, ascii=ui.ascii)


def explain_missing_causes(view: DebugView, ui: UiState) -> str:
    """Explain why the selected diagram row has no causes, and what to press next."""
    if not selection.visible_rows(view, ui):
        return "loading …"
    row = selection.selected_row(view, ui)
    if row is not None and row.kind == FOLD:
        return "Collapsed messages. Press enter to expand the row, then w to explain one message."
    if row is not None and is_violation_row(row):
        return "A checker reported an invariant violation. Press w to see its causes."
    if view.branch.trace.protocols.server_names:
        return causality.UNTRACED_SERVERS
    is_start = row is None or all(map(is_first_start, row.events))
    explanation = (
        "The processes start here, so there is no earlier cause."
        if is_start
        else "This event came from outside the cluster, so it has no traced cause."
    )
    return f"{explanation} Press ↓ for the next event, then w to explain it."


def _cause_entries(view: DebugView, ui: UiState) -> tuple[str, list[tuple[str, str]]]:
    """Return the heading of the columns, and an entry for each cause, as (step and time, text)."""
    reasons = causality.why_entries(view, ui)
    table = [_HEADINGS, *((str(reason.step), _format_time(view.branch, reason)) for reason in reasons)]
    step_width = max(len(step) for step, _ in table)
    time_width = max(len(time) for _, time in table)
    heading, *prefixes = (f"{step:>{step_width}} {time:>{time_width}} " for step, time in table)
    name_servers = view.branch.trace.protocols.name_servers
    texts = [name_servers(reason.text) for reason in reasons]
    return heading, [_build_entry(text, prefix) for text, prefix in zip(texts, prefixes, strict=True)]


def _format_time(branch: Branch, reason: Reason) -> str:
    """Return the time in seconds, or "" if the trace does not have the step."""
    if isinstance(reason.claim, EntryCited):  # a request can lie between two steps
        at_us = reason.claim.at_us
    elif 0 < reason.step <= branch.step_count and not branch.trace.is_discarded(reason.step):
        at_us = branch.time_of_step(reason.step)
    else:
        return ""
    return f"{at_us / SECOND:.3f}"


def _output_entries(view: DebugView, ui: UiState) -> list[tuple[str, str]]:
    """Return an entry for each output line, as (indentation, text)."""
    return [_build_entry(ui.adapt_commands(ui.hide_secrets(text))) for text in view.output_lines]


def _build_entry(text: str, prefix: str = "") -> tuple[str, str]:
    """Move the indentation of `text` to the end of `prefix`, so that wrapped lines are indented too."""
    return prefix + " " * (len(text) - len(text.lstrip())), text.strip()


def _visible_lines(lines: list[Row], first_line: int, height: int, ui: UiState) -> list[Row]:
    """Return the screen lines that fit, from `first_line` on. If more follow, their count replaces the last one."""
    shown = lines[first_line : first_line + height]
    more = len(lines) - first_line - height
    if more > 0 and height >= _OVERFLOW_COUNT_HEIGHT_MIN:
        shown[-1] = (
            Span(f"{'':{_OVERFLOW_INDENT}}… {count(more + 1, 'more line')}: ", "dim"),
            Span("↓" if ui.pane == WHY_PANE else "w ↓", "key"),
        )
    return shown
