"""Finds mistakes in a pack's `[view.picture]` table that only the records of a real run reveal."""

from collections.abc import Iterator

from scenarios.watch.picture.builder import build_picture, list_run_events
from scenarios.watch.picture.figure import build_figure, explains_run
from scenarios.watch.picture.records import VERDICT_FILE
from scenarios.watch.picture.rules import MISSING
from scenarios.watch.run_view import RunView


def list_picture_warnings(run: RunView) -> Iterator[str]:
    """Yield a warning for each sign of a misspelled source or field. An unused step may be for another setting."""
    picture = run.view_spec.picture
    if picture is None or not picture.step:
        return
    events = list_run_events(run)
    if all(event.step.record == VERDICT_FILE for event in events):
        yield "view.picture: no step matches a record; check `follow`, and each step's `source` and `where`"
    elif any(event.step.record == VERDICT_FILE for event in events):
        yield 'view.picture: the run failed, but no step with tone = "harm" matches a record'
    if picture.row:
        yield from _list_figure_warnings(run)
    for event in events:
        texts = (event.step.text, event.step.receiver, *event.cards.values())
        if incomplete := next((text for text in texts if MISSING in text.replace(",", " ").split()), None):
            yield f"view.picture: {event.step.record} lacks a field that its step names, which gives {incomplete!r}"
            return


def _list_figure_warnings(run: RunView) -> Iterator[str]:
    rows = build_figure(run, build_picture(run).subject)
    if not explains_run(rows, run):
        yield 'view.picture.row: not drawn; a failed run needs a "harm" row, and a passed run a "good" one instead'
    for row in rows:
        words = " ".join((*row.text_parts, *row.cells)).split()
        if MISSING in (word.strip("[],:") for word in words):
            yield f"view.picture.row: {row.record} lacks a field that the row {row.rule.label!r} names"
