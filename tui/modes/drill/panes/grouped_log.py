"""The LOG pane's first view: one row for each kind of line in the whole drill, with its count and its latest text."""

from cluster.telemetry.queries.memoize import memoize_last
from cluster.text.durations import format_minutes
from scenarios.drill.trainee.log_groups import LogGroup, merge_groups
from tui.modes.drill.panes.rendering import LEVEL_STYLES, is_focused, selected_item_index
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.borders import fill_to_width
from tui.widgets.drawing.spans import clip, window_around

ORIGIN_WIDTH_MAX = 16
_LEVELS_BY_URGENCY = ("ERROR", "WARN", "INFO", "DEBUG")


@memoize_last
def list_groups(view: DrillView) -> list[LogGroup]:
    """Return the groups: first the problems that continue, then other lines that the baseline lacks, then the rest."""
    routine = view.routine_patterns

    def rank(group: LogGroup) -> tuple[bool, bool, int, bool, float]:
        level = group.latest.line.level
        is_problem = level in ("ERROR", "WARN") and group.latest.at_s >= view.recent_from_s
        return (
            not is_problem,
            group.pattern in routine,
            _LEVELS_BY_URGENCY.index(level),
            group.count == 1,
            group.first_s,
        )

    return sorted(merge_groups(batch.log_groups for batch in view.batches), key=rank)


def selected_group(view: DrillView, ui: UiState) -> LogGroup | None:
    groups = list_groups(view)
    return groups[selected_item_index(ui, [group.pattern for group in groups])] if groups else None


def lay_out(view: DrillView, ui: UiState, width: int, height: int) -> list[tuple[int, Row]]:
    """Return the visible rows, each with the index of its group."""
    groups = list_groups(view)
    selected = selected_item_index(ui, [group.pattern for group in groups]) if is_focused(ui, "log") else -1
    shown = {index: groups[index] for index in window_around(len(groups), selected, height)}
    count_width = max((len(str(group.count)) + 1 for group in shown.values()), default=0)
    origin_width = min(ORIGIN_WIDTH_MAX, max((len(group.origin) for group in shown.values()), default=0))
    layout: list[tuple[int, Row]] = []
    for index, group in shown.items():
        line = group.latest.line
        is_over = group.latest.at_s < view.recent_from_s
        period = _describe_period(group, is_over=is_over)
        row: Row = (
            Span("▸", "selected") if index == selected else Span(" "),
            Span(f"{f'×{group.count}':>{count_width}} ", "dim" if is_over else "title"),
            Span(f"{line.level:<5} ", "dim" if is_over else LEVEL_STYLES[line.level]),
            Span(f"{group.origin:<{origin_width}} ", "accent"),
            Span(line.summary, ("dim" if is_over else "text") + ("+selected" if index == selected else "")),
        )
        room = max(0, width - len(period) - 2)
        layout.append((index, (*fill_to_width(clip(row, room), room), Span(f" {period}", "dim"))))
    return layout


def _describe_period(group: LogGroup, *, is_over: bool) -> str:
    first, last = format_minutes(group.first_s), format_minutes(group.latest.at_s)
    if first == last:
        return f"at {first}"
    return f"{first}–{last}" if is_over else f"since {first}"
