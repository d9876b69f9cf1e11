"""Finds the matches of the debugger's search in one branch of a run. Patterns have the syntax of the `find` command."""

from dataclasses import dataclass, field
from functools import lru_cache

from cluster.core.errors import UsageError
from cluster.core.types import Micros
from cluster.debugger import debug_commands
from cluster.debugger.search.patterns import Match, Pattern, find_matches
from cluster.debugger.traces.trace import RunTrace
from tui.modes.debugger.view import Branch


@lru_cache(maxsize=8)
def search_branch(branch: Branch, pattern_text: str) -> tuple[Match, ...]:
    """Return the matches so far, oldest first. Raise `UsageError` for an invalid pattern."""
    pattern = debug_commands.parse_pattern_line(pattern_text, branch.trace.protocols)
    if not branch.trace.protocols.has_user_nodes:
        return tuple(find_matches(branch.trace, pattern, 0))
    search = _cached_progress(branch.trace, pattern)
    search.hits += [
        hit for hit in find_matches(branch.trace, pattern, search.steps_searched) if hit.step <= branch.step_count
    ]
    search.steps_searched = max(search.steps_searched, branch.step_count)
    return tuple(search.hits)


@dataclass
class _SearchProgress:
    """The matches in the first `steps_searched` steps of a trace, so that the next search can continue from there.

    Only traces of user-supplied nodes are searched this way, because their message bodies are slow to search.
    """

    steps_searched: int = 0
    hits: list[Match] = field(default_factory=list)


@lru_cache(maxsize=2)
def _cached_progress(trace: RunTrace, pattern: Pattern) -> _SearchProgress:
    return _SearchProgress()


def match_times(branch: Branch, pattern_text: str) -> frozenset[Micros]:
    """Return the times of the matches, or an empty set for an invalid pattern."""
    try:
        return frozenset([_time_of_hit(branch, hit) for hit in search_branch(branch, pattern_text)])
    except UsageError:
        return frozenset()


def _time_of_hit(branch: Branch, hit: Match) -> Micros:
    trace = branch.trace
    message_record = trace.find_message(hit.message_id)
    end = None if message_record is None else message_record.received or message_record.lost
    if end is not None:
        return end.at_us
    turns = trace.turns_at(hit.step)
    return turns[0].at_us if turns else trace.events_at(hit.step)[0].event.at_us
