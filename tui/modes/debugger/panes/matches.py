"""Finds the matches of the debugger's search in one branch of a run. Patterns have the syntax of the `find` command."""

from __future__ import annotations

from functools import lru_cache

from cluster.causes import debug_commands
from cluster.causes.patterns import Hit, find_hits
from cluster.core.errors import UsageError
from cluster.core.types import Micros
from tui.modes.debugger.view import Branch


@lru_cache(maxsize=8)
def find_matches(branch: Branch, text: str) -> tuple[Hit, ...]:
    """Return the matches so far, oldest first. Raise `UsageError` for an invalid pattern."""
    return tuple(find_hits(branch.trace, debug_commands.parse_pattern_line(text, branch.trace.protocols), 0))


def times(branch: Branch, text: str) -> frozenset[Micros]:
    """Return the times of the matches, or an empty set for an invalid pattern."""
    try:
        return frozenset([_time_of_hit(branch, hit) for hit in find_matches(branch, text)])
    except UsageError:
        return frozenset()


def _time_of_hit(branch: Branch, hit: Hit) -> Micros:
    trace = branch.trace
    message_record = trace.message(hit.message)
    end = None if message_record is None else message_record.received or message_record.lost
    if end is not None:
        return end.at_us
    turns = trace.turns_at(hit.step)
    return turns[0].at_us if turns else trace.events_at(hit.step)[0].event.at_us
