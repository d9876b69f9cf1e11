"""Small queries on turns that several protocols share."""

from collections.abc import Iterable, Iterator
from itertools import chain

from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.tracing.input_kinds import START, TRACE_STARTED
from cluster.telemetry.tracing.turns import Turn


def reports_of[ReportT](turn: Turn, kind: type[ReportT]) -> list[ReportT]:
    """Return the reports of one type, such as `VoteDecided`, that the node's protocols emitted in a turn."""
    return [report for report in turn.reports if isinstance(report, kind)]


def received_message_id(trace: RunTrace, turn: Turn) -> int:
    """Return the id of the message that a turn received, or 0 if its sending was not traced."""
    return turn.trigger if trace.find_message(turn.trigger) is not None else 0


def take_until_process_start(turns: Iterable[Turn]) -> Iterator[Turn]:
    """Yield one node's `turns`, which must be ordered newest first.

    Stop after the turn in which the node's process started, or in which tracing started.
    """
    for turn in turns:
        yield turn
        if turn.input_kind in (START, TRACE_STARTED):
            return


def iter_process_history(trace: RunTrace, turn: Turn) -> Iterator[Turn]:
    """Yield `turn`, then the earlier turns of the same process, newest first."""
    return take_until_process_start(chain((turn,), trace.turns_before(turn)))
