"""`RequestStory`: the part of an application's story that its requests contribute.

`request_ids` finds the ID that the check names, `request_choice` chooses the requests, and `request_wording` and
`request_remarks` word them. They read the facts that the decoders have recorded, and never interpret a statement.
"""

from collections.abc import Mapping, Sequence

from msgspec.structs import replace

from cluster.core.types import MS, Micros
from cluster.failure_story.applications.request_choice import HANDLING_US, Link, RequestChoice
from cluster.failure_story.applications.request_context import list_lockout
from cluster.failure_story.applications.request_ids import LONG_ID, find_trail, has_id
from cluster.failure_story.applications.request_races import Race
from cluster.failure_story.applications.request_remarks import describe_coverage, describe_missing
from cluster.failure_story.applications.request_wording import SLOW_US, describe_exchange, describe_fate
from cluster.failure_story.model import StoryLine
from cluster.failure_story.processes import quote_log
from cluster.failure_story.records import StoryRecords
from cluster.failure_story.suspects import Fault
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.telemetry.events import FaultBegan
from cluster.text.phrases import format_count

_BLOCKED_US: Micros = 100 * MS  # a shorter wait can be latency, and then the server has kept the order of sending


class RequestStory:
    """The requests of a run, for the failure with this `evidence`. `names` has the name of each node."""

    def __init__(self, records: StoryRecords, evidence: str, names: Mapping[str, str]) -> None:
        self._records = records
        self._names = names
        self._requests = sorted(records.requests.values(), key=lambda each: each.id)
        self.trail = find_trail(evidence, self._requests)
        self.choice = RequestChoice(self._requests, self.trail)
        faults = (event for event in records.context if isinstance(event, FaultBegan))
        delays_us = {fault.at_us for fault in faults if fault.kind == "delay-response"}
        self._held_us = {each.request: each.at_us for each in records.crashes if each.at_us in delays_us}

    def describe_named(self) -> list[StoryLine]:
        """Describe the requests with the check's ID. Each line's period begins at the previous one."""
        lines = [self._describe(request, self.choice.named) for request in self.choice.named]
        lines.sort(key=lambda line: line.at_us)
        for index in range(1, len(lines)):
            lines[index] = replace(lines[index], requested_us=lines[index - 1].at_us)
        return lines

    def describe_all(self, faults: Sequence[Fault]) -> tuple[list[StoryLine], str]:
        """Describe those requests, and the ones around `faults`, of which the likeliest is first. Add a remark."""
        shown = self.choice.choose(faults)
        lockout = list_lockout(self._requests, faults[0]) if faults else []
        began = {fault.line.at_us: fault.line.fault for fault in faults}  # an aimed fault has the time of its request
        lines = []
        for request in sorted(shown, key=lambda each: self._find_position(each, shown)):
            line = self._describe(request, shown)
            if request in lockout[:1]:
                line = replace(line, text=f"{line.text}, and the same {format_count(len(lockout) - 1, 'more time')}")
            lines.append(replace(line, fault=began.get(line.at_us, 0)))
        remarks = []
        if race := self.choice.find_race(faults):
            remarks.append(self._describe_race(race))
        if self.trail.named:
            remarks.append(describe_missing(self._records, self.trail, self._names))
            remarks.append(describe_coverage(self._records, self.trail, shown))
        return lines, " ".join(filter(None, remarks))

    def quote_error(self, faults: Sequence[Fault]) -> list[StoryLine]:
        """Quote why the last program with the ID gave up, if no request can show that."""
        if not faults or self.choice.rate(faults[0]) is not Link.ENDED_TRAIL:
            return []
        last = self.trail.related[-1]
        for logged in reversed(self._records.logged_errors):
            if logged.node == last.source and last.sent_us - HANDLING_US <= logged.at_us <= last.ended_us:
                return [quote_log(logged)]
        return []

    def _name(self, node: str) -> str:
        return self._names.get(node, node)

    def _describe_race(self, race: Race) -> str:
        first = self._name(race.first.write.source)
        second = self._name(race.second.write.source)
        callers = f"Two connections of {first}" if first == second else f"{first} and {second}"
        return f"{callers} both read and then wrote `{race.first.read.subject}`, and these updates overlap."

    def _describe(self, request: RequestRecord, shown: Sequence[RequestRecord]) -> StoryLine:
        meanwhile = [each for each in shown if request.id < each.id and each.sent_us <= request.ended_us]
        has_waited = self._has_waited(request, meanwhile)
        # A request that leads to others must precede them, so only its duration can show that its result came later.
        is_nesting = any(each.source == request.target for each in meanwhile)
        has_led_on = is_nesting or any(self._has_passed_id(request, each) for each in shown)
        text = describe_exchange(request, self.trail.id, shows_duration=has_waited or is_nesting)
        is_commit_shown = request.fate == "committed" and any(each.id == request.settled_by for each in shown)
        if not is_commit_shown and (fate := describe_fate(request)):
            text += f", {fate}"
        responded_us = self._held_us.get(request.id, request.ended_us)  # a delay begins once the result is decided
        return StoryLine(
            at_us=responded_us if has_waited and not has_led_on else request.sent_us,
            kind="request",
            nodes=(request.source, request.target),
            text=f"{self._name(request.source)} to {self._name(request.target)}: {text}",
            requested_us=request.sent_us,
            request=request,
        )

    def _find_position(self, request: RequestRecord, shown: Sequence[RequestRecord]) -> tuple[int, bool]:
        """Order the lines of one instant as they were sent, but a result after the request that produced it."""
        givers = [each for each in shown if each.sent_us <= request.ended_us and self._has_passed_id(each, request)]
        position = max(each.id for each in (request, *givers))
        return position, position != request.id

    def _has_passed_id(self, giver: RequestRecord, taker: RequestRecord) -> bool:
        if _is_next_step(taker, giver):
            return False
        for word in (self.trail.id, *LONG_ID.findall(taker.result)):  # a queue may hold only the job's UUID
            if has_id(giver.text, word) and has_id(taker.result, word) and not has_id(taker.text, word):
                return True
        return False

    def _has_waited(self, request: RequestRecord, meanwhile: Sequence[RequestRecord]) -> bool:
        """Return whether a later event may have decided the result, as an `RPUSH` does for a waiting `BLPOP`."""
        if not request.result:
            return False
        for other in meanwhile:
            if other.target != request.target or other.connection == request.connection or other.access == "read":
                continue
            if self._has_passed_id(other, request):
                return True
            # It may have held a lock on the same data. A COMMIT has no subject.
            is_rival = other.subject in ("", request.subject) and not _is_next_step(request, other)
            if is_rival and other.sent_us - request.sent_us >= _BLOCKED_US:
                return True
        return request.ended_us - request.sent_us >= SLOW_US


def _is_next_step(request: RequestRecord, other: RequestRecord) -> bool:
    """In virtual time, a caller sends its next request at the very instant of a response."""
    return other.source == request.source and other.id > request.id and other.sent_us >= request.ended_us
