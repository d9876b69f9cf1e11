"""The question that is open at the desk: what it may be, what to change, or whether it is over.

Law 1: nothing here says whether an answer is right, or what will come of a change.
"""

from __future__ import annotations

from tui.modes.drill.panes.marks import sign_of
from tui.modes.drill.state import DrillState
from tui.modes.drill.view import DrillView, ServiceSetting
from tui.state import Row, Span, UiState
from tui.widgets.drawing.blocks import blocks_around
from tui.widgets.drawing.spans import fit, wrapped

LETTERS = "ABCDEFGH"
HINT = (
    "The next hint costs {} points. It appears in the ALERTS pane and suggests where to look. "
    "Press enter to show it, or any other key to cancel."
)
QUESTION_TITLES = {"diagnose": "ROOT CAUSE", "act": "MITIGATIONS", "hint": "HINT", "over": "RESOLVE INCIDENT"}


def rows(view: DrillView, ui: UiState, width: int, height: int) -> list[Row]:
    """The choices, and what belongs to them."""
    desk = ui.of(DrillState)
    match desk.asks:
        case "diagnose":
            below = _own_words_and_pins(view, width)
            answers = [_answer(view, i, width, marked=i == desk.chosen) for i in range(len(view.answers))]
            shown = [*blocks_around(answers, desk.chosen, height - len(below)), *below]
        case "act":
            shown = blocks_around(
                [_setting_rows(lever, desk, width, marked=i == desk.chosen) for i, lever in enumerate(view.levers)],
                desk.chosen,
                height,
            )
        case "hint":
            shown = [(), *wrapped(HINT.format(view.hint_costs), width - 2, "text", " ")]
        case "over":
            shown = _is_it_over_rows(view, width)
        case _:
            shown = []
    return fit(shown, width, height, ascii=ui.ascii)


def _answer(view: DrillView, place: int, width: int, *, marked: bool) -> list[Row]:
    answer = view.answers[place]
    kept = place == view.diagnosed
    lead = f"{'▸' if marked else ' '}{LETTERS[place]} {'●' if kept else ' '} "
    return wrapped(
        answer, width - 2, "title+cursor" if marked else "accent" if kept else "text", lead, "key", lines_max=3
    )


def _own_words_and_pins(view: DrillView, width: int) -> list[Row]:
    """One's own sentence, and what was pinned: neither is a choice."""
    words = wrapped(
        view.words or "none (press w to write one for the post-mortem)",
        width - 2,
        "text" if view.words else "dim",
        " Summary   ",
        lines_max=2,
    )
    pinned = ", ".join(view.pinned) or "none (press e on a log line to pin its file)"
    return [(), *words, ((" Evidence  ", "dim"), (pinned, "text" if view.pinned else "dim"))]


def _setting_rows(lever: ServiceSetting, desk: DrillState, width: int, *, marked: bool) -> list[Row]:
    """Its values with the present one marked; below, what it does."""
    over = "+cursor" if marked else ""
    spans: list[Span] = [("▸" if marked else " ", "cursor" if marked else ""), (lever.name, f"title{over}"), ("  ", "")]
    wanted = desk.value if marked else ""
    for value in lever.values:
        now = value == lever.now
        text = f"[{value}]" if value == wanted else f" {value} "
        spans += [(text, "key" if value == wanted else "text" if now else "dim"), ("● " if now else " ", "accent")]
    spans.append(("  applies immediately" if lever.hot else "  applies next batch", "warn" if lever.hot else "dim"))
    return [tuple(spans), *wrapped(" ".join(lever.help.split()), width - 2, "dim", "   ", lines_max=3)]


def _is_it_over_rows(view: DrillView, width: int) -> list[Row]:
    """What there is to go by."""
    last = view.over[-5:]
    batches: list[Span] = [(" Recent batches  ", "dim")]
    for batch in last:
        batches += [(f"{batch.number} ", "dim"), sign_of(batch), ("   ", "")]
    told = "Press enter to resolve. The drill ends after two consecutive clean batches. A premature attempt is rejected and recorded."
    diagnosis = wrapped(
        view.diagnosis or "none (press esc, then d)",
        width - 2,
        "text" if view.diagnosis else "warn",
        " Diagnosis       ",
    )
    return [(), tuple(batches), *diagnosis, (), *wrapped(told, width - 2, "text", " ")]
