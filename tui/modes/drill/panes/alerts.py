"""The ALERTS pane of the on-call console. Its heading has the main alert; questions, hints and other alerts follow."""

from itertools import chain

from scenarios.drill.trainee.observations import AlertState
from tui.modes.drill.panes.rendering import heading_room, is_focused, render_heading, visible_rows
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView, Hint
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, fit, width_of, wrap_to_rows

TITLE = "ALERTS"
KEY_HINT_WIDTH = len(" tab 2 firing ─")
# The alerts of the lab and of real servers, the gravest first. All others follow in the order in which they fired.
_ALERTS_BY_GRAVITY = ("MissingOrders", "NoResponses", "HighErrorRate", "LowThroughput", "HighLatency")
HINT_READING_S = 45.0  # for this long, a hint takes rows from the other panes


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    headline, lines = _lay_out(view, width)
    hint: Row = ()
    if len(lines) >= height and view.pages and not ui.mode_state(DrillState).dialog:
        key = "tab" if not is_focused(ui, "alerts") else "↑↓" if height > 1 else "z"
        firing = sum(alert.is_firing for alert in view.alerts)
        hint = (Span(f"{key} ", "key"), Span(f"{firing} firing", "bad") if firing > 1 else Span("more", "dim"))
    heading = render_heading(ui, "alerts", TITLE, width, headline, hint)
    return fit([heading, *visible_rows(ui, "alerts", lines, height - 1)], width, height, ascii=ui.ascii)


def count_rows(view: DrillView, width: int) -> tuple[int, int]:
    """Return the heights that show the messages to the trainee, and that show everything."""
    total = 1 + len(_lay_out(view, width)[1])
    return 1 + len(_message_rows(view, width)), total


def _lay_out(view: DrillView, width: int) -> tuple[Row, list[Row]]:
    """Return the text of the heading, and the rows below it."""
    older_hints = chain(*(_hint_rows(hint, width) for hint in reversed(view.hints) if hint not in _new_hint(view)))
    alerts = sorted(view.alerts, key=lambda alert: (not alert.is_firing, _rank_gravity(view, alert)))
    if not alerts:
        wait = f"within about {view.page_wait_s:.0f} s" if view.page_wait_s >= 1 else "soon"
        headline: Row = (Span("✓ none", "good"), Span("" if view.is_paused else f"  Expect a page {wait}.", "accent"))
        body = wrap_to_rows(f"{view.objective}.", width - 1, "dim", " Objective: ") if view.objective else []
    elif not alerts[0].is_firing:
        headline = (Span(f"✓ {count(len(alerts), 'alert')} cleared", "good"),)
        body = [*chain(*(_alert_rows(alert, width) for alert in alerts))]
    else:
        room = heading_room(TITLE, width) - KEY_HINT_WIDTH * (len(alerts) > 1)
        headline = (Span(f"▲ {alerts[0].name}", "bad"), Span(f"  {alerts[0].describe()}", "text"))
        if width_of(headline) <= room:
            del alerts[0]
        else:  # the message ends with the measurement, so the name gives way
            headline = (Span(f"▲ {alerts[0].message}", "bad"),)
        body = [*chain(*(_alert_rows(alert, width) for alert in alerts))]
    return headline, [*_message_rows(view, width), *body, *older_hints]


def _rank_gravity(view: DrillView, alert: AlertState) -> int:
    if view.has_steady_traffic and alert.name in _ALERTS_BY_GRAVITY:
        return _ALERTS_BY_GRAVITY.index(alert.name)
    return len(_ALERTS_BY_GRAVITY)


def _message_rows(view: DrillView, width: int) -> list[Row]:
    """Render the stakeholder's oldest question, unless the narration has it, and a new hint."""
    asked = () if view.is_reply_due else view.open_questions[:1]
    questions = (wrap_to_rows(question.text, width - 1, "warn", " Stakeholder: ") for question in asked)
    return [*chain(*questions, *(_hint_rows(hint, width) for hint in _new_hint(view)))]


def _new_hint(view: DrillView) -> list[Hint]:
    return [hint for hint in view.hints[-1:] if view.now_s - hint.at_s < HINT_READING_S]


def _alert_rows(alert: AlertState, width: int) -> list[Row]:
    if alert.is_firing:
        return wrap_to_rows(alert.describe(), width - 1, "text", f" ▲ {alert.name}  ", "bad", lines_max=6)
    return wrap_to_rows(alert.describe(), width - 1, "dim", f" ✓ {alert.name} cleared  ", "good", lines_max=6)


def _hint_rows(hint: Hint, width: int) -> list[Row]:
    author = hint.author or "hint"
    return wrap_to_rows(hint.text, width - 1, "accent", f" {author[:1].upper()}{author[1:]}: ")
