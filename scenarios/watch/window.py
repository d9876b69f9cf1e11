"""Tracks the *vulnerable window* of an incident run: the period in which a fault causes violations.

For example, pausing worker w1 causes a duplicate charge only while w1 holds the lock. The incident's spec says which
kinds of record open and close the window. The window can open many times in one run.
"""

from collections import deque
from typing import TYPE_CHECKING, Literal, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.text.durations import format_duration
from scenarios.spec.sources import kind_of, parse_source
from scenarios.watch.messages import RecordLines, record_time_ns

if TYPE_CHECKING:
    from scenarios.watch.run_view import ObservedFault, RunView

WINDOW_TIMES_MAX = 400  # the number of opening times that are kept, and of closing times; later ones are dropped
WINDOW_OPEN_MIN_NS = 200_000_000


class OpenPeriod(NamedTuple):
    """One period in which the window was open. `closed_ns` is 0 if it is still open."""

    opened_ns: int
    closed_ns: int


def update_window_times(run: RunView, batch: RecordLines) -> RunView:
    """Return a copy of `run` that also has the times at which the new records in `batch` open or close the window."""
    window = run.description.window if run.description is not None else None
    if window is None:
        return run

    def with_new_times(known_ns: tuple[int, ...], source_text: str) -> tuple[int, ...]:
        source = parse_source(source_text)
        if source.matches_file(batch.file) and (
            source.name or batch.file.partition("/")[2] == f"{window.process}.jsonl"
        ):
            times = [record_time_ns(record) for record in batch.lines if kind_of(batch.file, record) == source.kind]
            return tuple(sorted((*known_ns, *times))[:WINDOW_TIMES_MAX])
        return known_ns

    return replace(
        run,
        window_opens_ns=with_new_times(run.window_opens_ns, window.opens),
        window_closes_ns=with_new_times(run.window_closes_ns, window.closes),
    )


def open_periods(run: RunView) -> list[OpenPeriod]:
    """Return the periods in which the window was open, oldest first. Overlapping periods are merged."""
    periods: list[OpenPeriod] = []
    closes = deque(sorted(run.window_closes_ns))
    for opened in sorted(run.window_opens_ns):
        if periods and (not periods[-1].closed_ns or opened <= periods[-1].closed_ns):
            continue
        while closes and closes[0] <= opened:
            closes.popleft()
        periods.append(OpenPeriod(opened, closes[0] if closes else 0))
    return periods


def is_window_open(run: RunView) -> bool:
    """Return whether the vulnerable window has been open for at least `WINDOW_OPEN_MIN_NS`.

    A window that opened more recently may already be closed by a record that has not been read yet.
    """
    periods = open_periods(run)
    return bool(periods) and not periods[-1].closed_ns and run.now_ns - periods[-1].opened_ns >= WINDOW_OPEN_MIN_NS


class WindowPosition(msgspec.Struct, frozen=True):
    """When a fault was injected relative to the vulnerable window.

    `distance_ns` is None inside the window, and if no window ever opened.
    """

    relation: Literal["before", "inside", "after"]
    distance_ns: int | None = None


def window_position(run: RunView, fault: ObservedFault) -> WindowPosition | None:
    """Return when a fault was injected relative to the vulnerable window.

    Return None if the spec defines no window, or if the fault's target is not the process that the window applies to.
    """
    window = run.description.window if run.description is not None else None
    if window is None or fault.target != window.process:
        return None
    periods = open_periods(run)
    last = next((period for period in reversed(periods) if period.opened_ns <= fault.started_ns), None)
    if last is None:
        return WindowPosition("before", periods[0].opened_ns - fault.started_ns if periods else None)
    if last.closed_ns and fault.started_ns > last.closed_ns:
        return WindowPosition("after", fault.started_ns - last.closed_ns)
    return WindowPosition("inside")


def describe_window_position(run: RunView, fault: ObservedFault) -> str:
    """Describe `window_position`, such as "38 ms after the window". Return "" if there is none."""
    position = window_position(run, fault)
    if position is None:
        return ""
    text = f"{position.relation} the window"
    return text if position.distance_ns is None else f"{format_duration(position.distance_ns // 1_000)} {text}"
