"""Small queries on turns that several protocols share. A `Turn` is one node's handling of one input."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import chain
from typing import TypeVar

from cluster.causes.trace import RunTrace
from cluster.telemetry.turns import RECORD, START, Turn

ReportT = TypeVar("ReportT")


def reports_of(turn: Turn, kind: type[ReportT]) -> list[ReportT]:
    """Return the reports of one type in a turn."""
    return [report for report in turn.reports if isinstance(report, kind)]


def received_message_id(trace: RunTrace, turn: Turn) -> int:
    """Return the id of the message that a turn received, or 0 if its sending was not traced."""
    return turn.trigger if trace.find_message(turn.trigger) is not None else 0


def turns_back_to_start(turns: Iterable[Turn]) -> Iterator[Turn]:
    """Yield one node's `turns` (newest first), and stop after the turn in which the process or the tracing started."""
    for turn in turns:
        yield turn
        if turn.input_kind in (START, RECORD):
            return


def turns_of_process_back_from(trace: RunTrace, turn: Turn) -> Iterator[Turn]:
    """Yield `turn`, then the earlier turns of the same process, newest first."""
    return turns_back_to_start(chain((turn,), trace.turns_before(turn)))
