"""Checks etcd's guarantees for watches: a stream is ordered, unique, reliable, atomic and resumable.

An *event* is `[revision, key, value]`. A delete has the value null, and each change puts a value of its own.

    f       invocation value                        value of an `ok` completion
    change  {key: value, …}                         [event, …], without the deletes of absent keys
    list    null                                    {"revision": current, "events": [the last put of each key, …]}
    watch   {"stream": number, "start": revision}   {"start": revision, "batches": [[event, …], …], "compacted": 0}

Only a stream's first `watch` has a "start" in its invocation, where 0 means "now". Later ones return what has arrived
since. If a compaction ends a stream, "compacted" is its revision. The client then opens another, so the gap is no loss.

All responses together show a part of the true log. As in the Kafka checker, a gap in revisions is a skip only if that
part has an event in it. Unlike there, events share revisions, deletes are all alike, and a stream has a known start.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Mapping, Sequence
from itertools import groupby
from typing import Any, NamedTuple

import msgspec

from cluster.check.workloads.history import Operation
from cluster.check.workloads.result import AnomalyLog, Reason, Result, build_result
from cluster.check.workloads.values import malformed_value

WATCH_TEMPLATES = {
    "unrequested-event": "revision {revision} changes key {key} in a way that no client requested",
    "inconsistent-revisions": "two responses disagree about the change at revision {revision}",
    "event-before-start": "a watch from revision {start} received revision {revision}",
    "repeated-event": "a watch received revision {revision} twice",
    "reordered-event": "a watch went back from revision {previous} to {revision}",
    "split-revision": "a watch received the events of revision {revision} in separate batches",
    "missed-put": "a watch from revision {start} missed the put of key {key} at revision {revision}",
    "missed-delete": "a watch from revision {start} missed the delete of key {key} at revision {revision}",
    "stale-list": "a list at revision {current} lacks the change of key {key} at revision {revision}",
}


class Event(NamedTuple):
    revision: int
    key: str
    value: int | str | None


class Listing(msgspec.Struct):
    revision: int
    events: list[Event]


class _WatchRequest(msgspec.Struct):
    stream: int
    start: int = 0


class Delivery(msgspec.Struct):
    start: int
    batches: list[list[Event]]
    compacted: int


def check_watches(operations: Sequence[Operation]) -> Result:
    return WatchChecker(operations).check()


def parse_value[T](operation: Operation, value: Any, shape: type[T]) -> T:
    try:
        return msgspec.convert(value, shape)
    except msgspec.ValidationError as error:
        raise malformed_value(operation.line, operation.f, value, f"a value of this workload ({error})") from None


class WatchChecker:
    def __init__(self, operations: Sequence[Operation], templates: Mapping[str, str] = WATCH_TEMPLATES) -> None:
        self._log = AnomalyLog(templates)
        self._attempts: dict[tuple[str, int | str | None], Operation] = {}  # the first indefinite one, by key and value
        self._sources: dict[Event, Operation] = {}  # the first operation that shows each event, preferably its change
        self._listings: dict[Operation, Listing] = {}
        self._streams: dict[int, dict[Operation, Delivery]] = {}
        for each in sorted(operations, key=lambda each: each.f != "change"):
            if each.outcome == "ok":
                for event in self._read_result(each):
                    self._sources.setdefault(event, each)
            elif each.f == "change" and each.outcome == "info":
                for attempt in parse_value(each, each.value, dict[str, int | None]).items():
                    self._attempts.setdefault(attempt, each)
        self._events = sorted(self._sources, key=lambda event: event.revision)
        self._revisions = [event.revision for event in self._events]

    def _read_result(self, operation: Operation) -> list[Event]:
        if operation.f == "change":
            return parse_value(operation, operation.result, list[Event])
        if operation.f == "list":
            self._listings[operation] = parse_value(operation, operation.result, Listing)
            return self._listings[operation].events
        deliveries = self._streams.setdefault(parse_value(operation, operation.value, _WatchRequest).stream, {})
        deliveries[operation] = parse_value(operation, operation.result, Delivery)
        return [event for batch in deliveries[operation].batches for event in batch]

    def check(self) -> Result:
        self._check_log()
        if self._log.anomalies():  # without one true log, every stream would seem to miss events
            return build_result(self._log.anomalies())
        reached: dict[str, int] = {}  # the highest revision of each node's final streams
        for deliveries in self._streams.values():
            revision = self._check_stream(deliveries)
            if (last := next(reversed(deliveries))).is_final:
                reached[last.node] = max(revision, reached.get(last.node, 0))
        self._check_reads()
        return build_result(self._log.anomalies(), self._explain_incomplete(reached))

    def _explain_incomplete(self, reached: dict[str, int]) -> Reason | None:
        written = [event.revision for event, each in self._sources.items() if each.f == "change" and not each.is_final]
        if not written:
            return Reason.NO_WRITE
        if not reached:
            return Reason.NO_FINAL_READ
        # etcd promises no deadline for an event, so a stream that stays behind is no violation.
        return Reason.FINAL_READ_FAILED if min(reached.values()) < max(written) else None

    def _check_log(self) -> None:
        by_revision: dict[int, Event] = {}
        by_value: dict[int | str, Event] = {}
        by_place: dict[tuple[int, str], Event] = {}
        for event, source in self._sources.items():
            sibling = by_revision.setdefault(event.revision, event)
            same_put = event if event.value is None else by_value.setdefault(event.value, event)
            attempt = self._attempts.get((event.key, event.value))
            if same_put.revision != event.revision:
                self._add("inconsistent-revisions", same_put, source)
            # An acknowledged change has returned all events of its revision.
            elif self._sources[sibling].f == "change" and self._sources[sibling] is not source:
                self._add("inconsistent-revisions", sibling, source)
            elif (same_place := by_place.setdefault(event[:2], event)) != event:
                self._add("inconsistent-revisions", same_place, source)
            elif source.f != "change" and (attempt is None or attempt.invoked_at > source.completed_at):
                self._add("unrequested-event", event)

    def _check_stream(self, deliveries: dict[Operation, Delivery]) -> int:
        """Report a stream's first anomaly, and return the highest revision that it has received."""
        opening = next(iter(deliveries))
        requested, first = opening.value.get("start", 0), deliveries[opening]
        # The response says where "now" is. Only a compaction that it reports excuses a later start than requested.
        start = max(requested, min(first.start, first.compacted)) if requested else first.start
        received: dict[Event, Operation] = {}
        previous = 0
        for operation, delivery in deliveries.items():
            for batch in delivery.batches:
                for revision, events in groupby(batch, lambda event: event.revision):
                    for event in events:
                        # A stream from "now" may begin just before the revision that its server reports.
                        if name := _classify(event, requested, previous, received):
                            earlier = received.get(event) or next(reversed(received.values()), opening)
                            self._add(name, event, opening, earlier, operation, start=start, previous=previous)
                            return previous
                        received[event] = operation
                    previous = revision
        for event in self._events[bisect_left(self._revisions, start) : bisect_right(self._revisions, previous)]:
            if event not in received:
                later = next(source for each, source in received.items() if each.revision >= event.revision)
                self._add("missed-delete" if event.value is None else "missed-put", event, opening, later, start=start)
                break
        return previous

    def _check_reads(self) -> None:
        latest: dict[str, Event] = {}
        required: dict[str, Event] = {}  # the part of `latest` that no delete can have removed
        applied = 0
        for operation, listing in sorted(self._listings.items(), key=lambda item: item[1].revision):
            end = bisect_right(self._revisions, listing.revision)
            for event in self._events[applied:end]:
                latest[event.key] = required[event.key] = event
                if event.value is None or (event.key, None) in self._attempts:
                    del required[event.key]
            listed = {event.key: event for event in listing.events}
            applied = end
            for key in required | listed:
                if key in latest and listed.get(key) != latest[key]:
                    self._add("stale-list", latest[key], operation, current=listing.revision)

    def _add(self, name: str, event: Event, *operations: Operation, **details: int) -> None:
        witness = sorted((self._sources[event], *operations), key=lambda each: each.invoked_at)
        self._log.add(name, *witness, **event._asdict(), **details)


def _classify(event: Event, start: int, previous: int, received: dict[Event, Operation]) -> str:
    """Name the anomaly of a stream that receives `event` after it has completed revision `previous`, or return ""."""
    if event in received:
        return "repeated-event"
    if event.revision < start:
        return "event-before-start"
    if event.revision < previous:
        return "reordered-event"
    return "split-revision" if event.revision == previous else ""


def describe_watch_operation(operation: Operation, details: dict[str, Any]) -> str:
    """Describe a successful operation of a witness, with only the events around the anomaly in `details`."""
    result = operation.result
    if operation.f == "change":
        action, events = "change", result
    elif operation.f == "list":
        action, events = f"list at revision {result['revision']}", result["events"]
    else:
        action = f"watch {operation.value['stream']} from revision {operation.value.get('start') or result['start']}"
        events = [event for batch in result["batches"] for event in batch]
    return f"{action}: {describe_events(events, details['revision'])}"


def describe_events(events: Sequence[Any], near_revision: int) -> str:
    nearest = min(range(len(events)), key=lambda index: abs(events[index][0] - near_revision), default=0)
    first = max(0, nearest - 2)
    shown = [
        f"delete {key} @{revision}" if value is None else f"put {key}={value} @{revision}"
        for revision, key, value in events[first : nearest + 4]
    ]
    return f"{'… ' if first else ''}{', '.join(shown) or 'no events'}{' …' if events[nearest + 4 :] else ''}"
