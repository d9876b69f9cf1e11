"""The checklist of the on-call console: the steps of a response, and which of them are done.

Invariant: a tick means that the trainee has taken the step, never that the answer is correct.
"""

from tui.modes.drill.view import PINS_MIN, DrillView
from tui.state import Row, Span
from tui.widgets.drawing.spans import width_of


def render_checklist(view: DrillView, width: int) -> Row:
    """Render the steps in their usual order. A narrow row omits the first steps that are done, then the last ones."""
    has_detail = bool(view.detail_answer or not view.detail_question)
    steps = {
        "ack": view.acknowledged_s is not None,
        "severity": view.severity is not None,
        **({"reply": False} if view.open_questions else {}),
        "update": bool(view.last_update) and not view.is_update_due,
        "evidence": len(view.pins) >= PINS_MIN,
        "diagnose": bool(view.diagnosis) and has_detail,
        "repair" if view.has_shell else "mitigate": view.recovered,
        "resolve": view.has_accepted_resolve,
    }
    following = next((name for name, is_done in steps.items() if not is_done), "") if view.pages else ""
    spans: list[Span] = [
        Span(f" ✓ {name}", "good")
        if is_done
        else Span(f" ▸ {name}", "key")
        if name == following
        else Span(f" ○ {name}", "dim")
        for name, is_done in steps.items()
    ]
    while width_of(spans) > width and len(spans) > 1:
        del spans[0 if spans[0].style == "good" else -1]
    gap = " " * min(2, max(0, (width - width_of(spans)) // len(spans)))
    return tuple(Span(text + gap, style) for text, style in spans)
