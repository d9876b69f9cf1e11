"""The title bar of an on-call drill. It hides the incident's name until the debrief at the end of the drill.

It shows the state of the page, the declared severity, the age of the last status update, the remaining time and
the difficulty level.
"""

from cluster.text.durations import format_minutes
from tui.modes.drill.view import DrillView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the title bar, dropping parts from the right if they do not fit."""
    spans: list[Span] = [Span(" ╱╱ ", "accent"), Span("faultline", "title")]
    right: Span = Span(f"{format_minutes(view.now_s)} ", "text")
    if view.debrief is not None and view.debrief.review.score_note:
        right = Span("")  # 80 columns have no room for both
    for part in _list_title_fields(view):
        if width_of([*spans, *part, right]) + 4 > width:
            break
        spans += [Span(" │ ", "line"), *part]
    gap = max(1, width - width_of([*spans, right]))
    return fit([[*spans, Span(" " * gap), right]], width, height, ascii=ui.ascii)


def _list_title_fields(view: DrillView) -> list[list[Span]]:
    if view.debrief is not None:
        score = f"{view.debrief.total} of 100" if not view.debrief.unscored_reason else "not scored"
        debrief = view.debrief
        flaws = debrief.review.flaws
        return [
            [Span("DEBRIEF", "badge")],
            [Span(debrief.slug, "title")],
            [Span(score, "title" if flaws is None else flaws.tone)],
            *([[Span(note, "warn")]] if (note := debrief.review.score_note) else []),
            [Span(f"seed {debrief.seed}", "dim")],
            [Span(f"level {view.level}", "dim")],
            *([[Span(f"cause {debrief.cause}", "dim")]] if debrief.cause else []),
        ]
    parts: list[list[Span]] = [[Span("DRILL", "badge")]]
    if view.failure:
        return [*parts, [Span("ended early", "warn")]]
    if view.pages:
        ago = format_minutes(view.page_age_s)
        unacknowledged = view.acknowledged_s is None
        parts.append(
            [
                Span(
                    f"PAGED {ago} ago" if unacknowledged else f"paged {ago} ago",
                    "badge.bad" if unacknowledged else "warn",
                )
            ]
        )
    if view.is_paused:
        parts.append([Span("paused", "badge.warn")])
    if view.severity:
        parts.append([Span(f"SEV{view.severity}", "title")])
    if view.last_update:
        parts.append(
            [Span(f"updated {format_minutes(view.update_age_s)} ago", "warn" if view.is_update_due else "text")]
        )
    if view.scale > 1:
        parts.append([Span(f"slowed {view.scale:g}x", "warn")])
    if view.pages and view.batches:
        parts.append([Span(f"{format_minutes(view.time_left_s)} left", "dim")])
    return [*parts, [Span(f"level {view.level}", "dim")]]
