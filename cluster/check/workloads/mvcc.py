"""Checks etcd's guarantees for old revisions, compactions, progress notifications and leases, and those of `watches`.

    f        invocation value                          value of an `ok` completion
    read_at  {"revision": r, "values": {key: value}}   {"events": [as in a list at r], "changed": [event, …]}
    compact  {"revision": r}                           null
    grant    {"lease": number, "ttl": seconds}         the granted TTL
    attach   {"lease": number, "values": {key: value}} [event, …]
    renew    {"lease": number}                         the TTL
    revoke   {"lease": number}                         null

`read_at` changes its "values", if there are any, in the same transaction. A *refusal* is also an `ok` completion. Its
value is "compacted", "future" or "no-lease", and it changes nothing.

A `watch` with "progress": true requests a progress notification. A result with "progress": r has received one after
its batches. With "crowd": n, as many identical watches share the stream until the response, to slow it down.

Other programs can compact too. So "compacted" is wrong only if a later read shows that the revision is still there.
"""

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from typing import Any, Final, Literal

import msgspec
from msgspec.structs import replace

from cluster.check.workloads.history import Operation
from cluster.check.workloads.leases import LEASE_TEMPLATES, NO_LEASE, LeaseChecker
from cluster.check.workloads.result import Result
from cluster.check.workloads.watches import (
    WATCH_TEMPLATES,
    Delivery,
    Event,
    WatchChecker,
    describe_events,
    describe_watch_operation,
    parse_value,
)

COMPACTED: Final = "compacted"
FUTURE: Final = "future"
_TEMPLATES = {
    "refused-write": "a request was refused, but its put of key {key} took effect at revision {revision}",
    "wrong-old-read": "a read at revision {current} lacks the change of key {key} at revision {revision}",
    "read-ahead": "a read at revision {current} returned the put of key {key} at the later revision {revision}",
    "compacted-read": "a read at revision {revision} succeeded after that revision had been reported as compacted",
    "future-revision": "revision {revision} was refused as a future one after revision {seen} had been returned",
    "missed-revisions": "a watch from revision {start} skipped revisions {revision} to {last}, and reported no error",
    "early-progress": "a watch reported progress up to revision {progress} before it had delivered revision {revision}",
    **LEASE_TEMPLATES,
}
_REFUSAL_TEXTS = {COMPACTED: "refused as compacted", FUTURE: "refused as a future revision", NO_LEASE: "no such lease"}


class _Compaction(msgspec.Struct):
    revision: int


class _OldRead(_Compaction):
    values: dict[str, int | None]


class _OldState(msgspec.Struct):
    events: list[Event]
    changed: list[Event]


class _LeaseRequest(msgspec.Struct):
    lease: int


class _Attachment(_LeaseRequest):
    values: dict[str, int]


class _Progress(msgspec.Struct):
    progress: int = 0


_REQUEST_SHAPES: Final[dict[str, Any]] = {"read_at": _OldRead, "compact": _Compaction, "attach": _Attachment}
RESULT_SHAPES: Final[dict[str, tuple[Any, str]]] = {
    "read_at": (_OldState | Literal["compacted", "future"], '{"events": …, "changed": …}, "compacted" or "future"'),
    "compact": (Literal["compacted", "future"] | None, 'null, "compacted" or "future"'),
    "grant": (int, "an integer"),
    "attach": (list[Event] | Literal["no-lease"], 'an array of [revision, key, value], or "no-lease"'),
    "renew": (int | Literal["no-lease"], 'an integer or "no-lease"'),
    "revoke": (Literal["no-lease"] | None, 'null or "no-lease"'),
}


def check_mvcc(operations: Sequence[Operation]) -> Result:
    originals = {part: each for each in operations for part in _translate(each)}
    result = _MvccChecker(operations, originals).check()
    anomalies = [
        replace(each, operations=tuple(dict.fromkeys(originals.get(part, part) for part in each.operations)))
        for each in result.anomalies
    ]
    # The first one names the failure, and the watch workload can find its own.
    return replace(result, anomalies=tuple(sorted(anomalies, key=lambda each: each.name in WATCH_TEMPLATES)))


def _translate(operation: Operation) -> Iterator[Operation]:
    """Validate an operation, and yield the operations of the watch workload that it amounts to."""
    if operation.f not in RESULT_SHAPES:
        yield operation
        return
    parse_value(operation, operation.value, _REQUEST_SHAPES.get(operation.f, _LeaseRequest))
    request, result = operation.value, operation.result
    if operation.outcome == "ok":
        parse_value(operation, result, RESULT_SHAPES[operation.f][0])
    if isinstance(result, str) or operation.outcome == "fail":
        return
    if operation.f == "attach":
        yield replace(operation, f="change", value=request["values"])
        # The lease can end at any time.
        yield replace(operation, f="change", value=dict.fromkeys(request["values"]), outcome="info")
    elif operation.f == "read_at":
        yield replace(operation, f="change", value=request["values"], result=result and result["changed"])
        if result:
            yield replace(operation, f="list", result={"revision": request["revision"], "events": result["events"]})


class _MvccChecker(WatchChecker):
    def __init__(self, operations: Sequence[Operation], originals: dict[Operation, Operation]) -> None:
        super().__init__(list(originals), WATCH_TEMPLATES | _TEMPLATES)
        self._operations = operations
        self._originals = originals
        self._compactions = [
            each for each in operations if (each.f, each.outcome, each.result) == ("compact", "ok", None)
        ]
        self._added = 0

    def _check_log(self) -> None:
        puts = {event[1:]: event for event in self._events if event.value is not None}
        for each in self._operations:
            if each.f in ("read_at", "attach") and isinstance(each.result, str):
                for event in filter(None, map(puts.get, each.value["values"].items())):
                    self._add("refused-write", event, each)
        super()._check_log()

    def _check_stream(self, deliveries: dict[Operation, Delivery]) -> int:
        added = self._added
        reached = super()._check_stream(deliveries)
        opening = next(iter(deliveries))
        position = opening.value.get("start") or deliveries[opening].start  # the next revision to receive
        for operation, delivery in deliveries.items():
            position = max([position, *(batch[-1].revision + 1 for batch in delivery.batches if batch)])
            progress = parse_value(operation, operation.result, _Progress).progress
            due = bisect_left(self._revisions, position)
            if self._added == added and due < len(self._events) and self._revisions[due] <= progress:
                self._add("early-progress", self._events[due], opening, operation, progress=progress)
        return reached

    def _check_reads(self) -> None:
        super()._check_reads()
        for operation, listing in self._listings.items():
            for event in listing.events:
                if event.revision > listing.revision:
                    self._add("read-ahead", event, operation, current=listing.revision)
        self._check_window()
        LeaseChecker(self._operations, self._sources, self._listings, self._log).check()

    def _check_window(self) -> None:
        """Check that neither end of the available history moves back, from one response to a later request."""
        newest_events = [(source, event.revision) for event, source in self._sources.items()]
        oldest = _Bound([(each, _find_compaction(each)) for each in self._operations if each.outcome == "ok"])
        newest = _Bound(newest_events)
        for operation, listing in self._listings.items():
            if proof := oldest.find_proof(listing.revision + 1, operation):
                self._log.add("compacted-read", proof[0], operation, revision=listing.revision)
        for each in self._operations:
            if each.result == FUTURE and (proof := newest.find_proof(each.value["revision"], each)):
                self._log.add("future-revision", proof[0], each, revision=each.value["revision"], seen=proof[1])

    def _add(self, name: str, event: Event, *operations: Operation, **details: int) -> None:
        """Add an anomaly, under a more specific name than the watch workload has, if there is one."""
        self._added += 1
        culprit = operations[-1] if operations else None
        if name == "stale-list" and culprit and self._originals[culprit].f == "read_at":
            name = "wrong-old-read"
        elif name in ("missed-put", "missed-delete") and culprit:
            following = min(
                each[0] for batch in culprit.result["batches"] for each in batch if each[0] >= event.revision
            )
            if bisect_left(self._revisions, following) > bisect_left(self._revisions, event.revision + 1):
                name, details["last"] = "missed-revisions", following - 1
            # A compaction that reached the event is the likely cause, so the witness shows it.
            compactions = [each for each in self._compactions if each.completed_at < culprit.completed_at]
            operations += tuple(each for each in compactions if each.value["revision"] >= event.revision)[:1]
        super()._add(name, event, *operations, **details)


class _Bound:
    """A revision that can only rise. Each of `proofs` is a completed operation, and the revision that it shows."""

    def __init__(self, proofs: Sequence[tuple[Operation, int]]) -> None:
        self._rises: list[tuple[Operation, int]] = []
        for proof in sorted(proofs, key=lambda each: each[0].completed_at):
            if proof[1] > (self._rises[-1][1] if self._rises else 0):
                self._rises.append(proof)

    def find_proof(self, revision: int, later: Operation) -> tuple[Operation, int] | None:
        """Return the first proof that the bound had reached `revision` before `later` began."""
        index = bisect_left(self._rises, revision, key=lambda each: each[1])
        return next((each for each in self._rises[index : index + 1] if each[0].completed_at < later.invoked_at), None)


def _find_compaction(operation: Operation) -> int:
    """Return a revision below which a response shows that everything is compacted, or 0."""
    if operation.f == "watch":
        return int(operation.result["compacted"])
    if operation.f == "compact" and operation.result != FUTURE:
        return int(operation.value["revision"])
    return int(operation.value["revision"]) + 1 if operation.result == COMPACTED else 0


def describe_mvcc_operation(operation: Operation, details: dict[str, Any]) -> str:
    """Describe a successful operation of a witness, of this workload or of the watch workload."""
    request, result = operation.value, operation.result
    if operation.f not in RESULT_SHAPES:
        ends = {"progress": "progress up to", "compacted": "compacted below"} if operation.f == "watch" else {}
        notices = [f", then {text} {result[name]}" for name, text in ends.items() if result.get(name)]
        if ends and request.get("crowd"):
            notices.append(f" (slowed by {request['crowd']} more watches on its stream)")
        return describe_watch_operation(operation, details) + "".join(notices)
    writes = [
        f"delete {key}" if value is None else f"put {key}={value}" for key, value in request.get("values", {}).items()
    ]
    if operation.f == "attach":
        action = f"{', '.join(writes)} with lease {request['lease']}"
    elif operation.f == "read_at":
        action = f"read at revision {request['revision']}"
        action = f"transaction ({', '.join([action, *writes])})" if writes else action
    elif operation.f == "compact":
        action = f"compact below revision {request['revision']}"
    else:
        action = f"{operation.f} lease {request['lease']}"
    if isinstance(result, str):
        return f"{action}: {_REFUSAL_TEXTS[result]}"
    if operation.f == "read_at":
        return f"{action}: {describe_events([*result['events'], *result['changed']], details['revision'])}"
    if operation.f == "attach":
        return f"{action} @{result[0][0]}" if result else action
    return action if result is None else f"{action} for {result} s"
