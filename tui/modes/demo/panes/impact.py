"""One number for each side: how much harm there is, as its records tell it, and once it is judged, as the verdict does.

Law 1: a card with [demo] says what is counted, and that is what is shown from the first record to the last. Of all others the tests say
       what is harm: before the verdict a counter that has one, or the rows that fail one; after it the violations.
Law 2: the number is not red before it is judged: a side may count what the fault did, and pass.
"""

from __future__ import annotations

import re
from pathlib import PurePath

import msgspec

from scenarios.card.demo import LargeNumber
from scenarios.watch.demo import number_of
from scenarios.watch.differences import rank_of, rank_of_cell, text_of
from scenarios.watch.run_view import RunView
from tui.modes.demo.panes.numerals import large
from tui.modes.incidents.panes.run_status import NAMES, VERDICT_STYLES, run_state_text
from tui.modes.incidents.view import IncidentView
from tui.state import Span

_WHOLE_NUMBER = re.compile(r"(?P<number>\d+)(?: (?=%))?(?P<unit>%?)\Z")
_TIME_OF_RUN = re.compile(r"\d{4}(\d\d)(\d\d)-(\d\d)(\d\d)\d\d\.")
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
_OPPOSITE_OF_TEST = {">": "at most", ">=": "below", "<": "at least", "<=": "above", "!=": "expected", "==": "not"}
LINES = 7  # its heading, the number, and what it is a number of


class Harm(msgspec.Struct, frozen=True):
    """`of`: what the number counts."""

    number: int
    of: str
    style: str


def harm_of(run: RunView, wanted: LargeNumber | None = None) -> Harm | None:
    """None where there is nothing to count yet. `wanted`: of the card."""
    if wanted is not None:
        number = number_of(run, wanted) if run.went_ns else None
        style = VERDICT_STYLES[run.outcome.verdict] if run.outcome is not None else "text"
        return None if number is None else Harm(number, wanted.title, style)
    if run.outcome is not None:
        found = run.outcome.violations.count
        return Harm(found, f"violation{'' if found == 1 else 's'} found", VERDICT_STYLES[run.outcome.verdict])
    return _harm_in_counters(run) or _harm_in_rows(run) if run.went_ns else None


def _harm_in_counters(run: RunView) -> Harm | None:
    """The first counter of which the card says when it is too much, or too little."""
    for counter, cell in zip(run.view.counter, run.counters, strict=True):
        found = _WHOLE_NUMBER.match(text_of(cell.compared))
        if counter.bad and found is not None:
            style = "warn" if rank_of(counter, cell.compared) < 0 else "text"
            return Harm(
                int(found["number"]), f"{found['unit'] and '% '}{counter.title} ({right_values(counter.bad)})", style
            )
    return None


def right_values(bad: str) -> str:
    """What a test for harm leaves: "> 10" is "at most 10"."""
    sign = bad[: len(bad) - len(bad.lstrip("<>=!"))]
    return f"{_OPPOSITE_OF_TEST[sign]} {bad[len(sign) :].strip()}"


def _harm_in_rows(run: RunView) -> Harm | None:
    tested = [i for i, column in enumerate(run.view.column) if (column.bad or column.same_as) and not column.strip]
    if not (tested and run.rows):
        return None
    harmed = sum(any(rank_of_cell(run, name, i) < 0 for i in tested) for name in run.rows)
    return Harm(harmed, f"of {len(run.rows)} {run.view.title or 'rows'} affected", "warn" if harmed else "text")


def recorded(run_dir: str) -> str:
    """`recorded 23 Dec 09:12`: the name of a run's directory begins with its time."""
    found = _TIME_OF_RUN.match(PurePath(run_dir).name)
    if found is None or not 1 <= int(found[1]) <= len(_MONTHS):
        return "recorded"
    return f"recorded {int(found[2])} {_MONTHS[int(found[1]) - 1]} {found[3]}:{found[4]}"


def side_lines(view: IncidentView, side: str) -> list[list[Span]]:
    """`LINES` lines about one side."""
    run = view.runs.get(side)
    said, style = run_state_text(view, side)
    if run is not None and run.outcome is not None:
        said = run.outcome.verdict  # the number stands below it
    elif run is not None and run.phase == "running" and not run.lost:
        said, style = ("FROZEN", "warn") if run.stood_ns else ("running", style)  # one number is enough
    wanted = view.card.demo.counter if view.card is not None and view.card.demo is not None else None
    found = harm_of(run, wanted) if run is not None else None
    heading: list[Span] = [(f"{NAMES[side]}  ", "heading"), (said, style)]
    if found is None:
        return [heading, *([] for _ in range(LINES - 1))]
    return [heading, *([(line, found.style)] for line in large(found.number)), [(found.of, "text")]]
