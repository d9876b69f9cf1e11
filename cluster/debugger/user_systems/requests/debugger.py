"""`RequestDebugger`: adds an application's requests to the debugger's commands. Other runs are not affected."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from heapq import merge
from typing import Any, ClassVar

from cluster.core.errors import UsageError
from cluster.core.types import Micros
from cluster.debugger import debug_commands
from cluster.debugger.answers.descriptions import format_seconds
from cluster.debugger.answers.reasons import render_reasons
from cluster.debugger.claims import Claim
from cluster.debugger.debugger import CommandResult, ReadOnlyDebugger
from cluster.debugger.search.patterns import Match, Pattern
from cluster.debugger.user_systems.claims import EntryCited
from cluster.debugger.user_systems.requests import queries
from cluster.debugger.user_systems.requests.queries import EntryMatch
from cluster.debugger.user_systems.requests.timeline import Entry
from cluster.debugger.user_systems.run import ObservedRun


class RequestDebugger[RunT: ObservedRun](ReadOnlyDebugger[RunT]):
    """Its position can be a request or a response within the current step."""

    @property
    def entry(self) -> Entry | None:
        match = self._current_match
        if isinstance(match, EntryMatch) and self.run.request_timeline:
            return self.run.request_timeline.entries[match.entry]
        return None

    def go_to_entry(self, entry: Entry) -> None:
        assert self.run.request_timeline is not None, "the entry is from there"
        self._go_to_match(queries.build_match(self.run.request_timeline, entry))

    def find_matches(self, pattern: Pattern, *, from_start: bool = False) -> Iterator[Match]:
        matches = super().find_matches(pattern, from_start=from_start)
        timeline = self.run.request_timeline
        if timeline is None:
            return matches
        last = self.entry or timeline.find_last_of_step(self.step)
        start = 0 if from_start or last is None else last.index + 1
        requests = (queries.build_match(timeline, each) for each in queries.find_entries(timeline, pattern, start))
        return merge(requests, matches, key=lambda match: (match.step, self._time_of_match(match)))

    def _list_stops(self, pattern: Pattern) -> Iterator[Match]:
        # A script of 0.9.0 expects `to A117` to stop at a log line, and not at an earlier request.
        if next(self.run.find_matches(pattern, 0), None):
            return self.run.find_matches(pattern, self.step)
        return self.find_matches(pattern)

    def _is_ahead(self, match: Match) -> bool:
        return isinstance(match, EntryMatch) or super()._is_ahead(match)

    def _time_of_match(self, match: Match) -> Micros:
        return match.at_us if isinstance(match, EntryMatch) else super()._time_of_match(match)

    def _go_to_match(self, match: Match) -> CommandResult:
        if not isinstance(match, EntryMatch):
            return super()._go_to_match(match)
        self.step = match.step
        self._current_match = match
        text = self._format_match(match)
        return CommandResult(step=match.step, at_us=match.at_us, branch=self.run.name, text=(text,))

    def _list_claims(self, step: int) -> list[Claim]:
        timeline = self.run.request_timeline
        carried = queries.cite_packet(timeline, step) if timeline else []
        return carried + super()._list_claims(step)

    def _why(self, command: debug_commands.Why) -> CommandResult:
        timeline = self.run.request_timeline
        if timeline and self.entry and self.entry.request and command == debug_commands.Why():
            return self._build_listing(*queries.explain_request(timeline, self.entry.request))
        return super()._why(command)

    def _list_requests(self, command: debug_commands.ListRequests) -> CommandResult:
        timeline = self.run.request_timeline
        if timeline is None:
            raise UsageError(self.unsupported_reason(command))
        return self._build_listing(*queries.list_requests(timeline, self.run.build_story(), command.word))

    def _build_listing(self, heading: str, cited: Sequence[EntryCited]) -> CommandResult:
        width = len(str(self.run.steps_available))
        lines = [f"{each.step:>{width}}  {format_seconds(each.at_us):>10}  {each.text}" for each in cited]
        return self._build_result(heading, *lines, reasons=render_reasons(cited))

    handlers: ClassVar[Mapping[type, Callable[[Any, Any], CommandResult]]] = {
        **ReadOnlyDebugger.handlers,
        debug_commands.Why: _why,
        debug_commands.ListRequests: _list_requests,
    }
