"""Checks etcd's guarantees for leases: a lease lasts for its TTL, and then ends for good, with all of its keys at once.

Each key of a lease is put only once, so the key vanishes only when the lease ends. etcd promises no deadline for that,
because each new leader extends all leases.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from cluster.check.workloads.history import Operation
from cluster.check.workloads.result import AnomalyLog
from cluster.check.workloads.watches import Event, Listing

NO_LEASE: Final = "no-lease"
LEASE_FUNCTIONS: Final = ("grant", "attach", "renew", "revoke")
LEASE_TEMPLATES: Final = {
    "early-expiry": "lease {lease} was gone {elapsed} s after it was granted for {ttl} s",
    "lost-renewal": "lease {lease} was gone {elapsed} s after it was renewed for {ttl} s",
    "revived-lease": "lease {lease} was used again after it had ended",
    "surviving-key": "key {key} still existed after the end of its lease {lease}",
    "split-lease": "the keys of lease {lease} were deleted in different revisions, {first} and {revision}",
}
_CLOCK_ERROR_S: Final = 0.1  # far more than two working clocks diverge during a TTL
# A leader that was paused can renew a lease before it learns of its successor, whose own TTL began a little earlier.
_RENEWED_SHARE: Final = 0.5


class _Sighting(NamedTuple):
    """An operation that shows the state of a lease at `revision`, by an event of one of its keys."""

    revision: int
    event: Event
    operation: Operation


@dataclass
class _Lease:
    requests: list[Operation] = field(default_factory=list)
    puts: list[_Sighting] = field(default_factory=list)
    deletes: list[_Sighting] = field(default_factory=list)
    listed: list[_Sighting] = field(default_factory=list)


class LeaseChecker:
    """`sources` has an operation that shows each event. The values of `operations` must be valid."""

    def __init__(
        self,
        operations: Sequence[Operation],
        sources: Mapping[Event, Operation],
        listings: Mapping[Operation, Listing],
        log: AnomalyLog,
    ) -> None:
        self._log = log
        self._leases = defaultdict[int, _Lease](_Lease)
        self._listings = sorted(listings.items(), key=lambda item: item[1].revision)
        owners: dict[str, _Lease] = {}
        for each in operations:
            if each.f in LEASE_FUNCTIONS and each.outcome != "fail":
                lease = self._leases[each.value["lease"]]
                lease.requests.append(each)
                owners |= dict.fromkeys(each.value["values"] if each.f == "attach" else (), lease)
        for event, source in sources.items():
            if owner := owners.get(event.key):
                (owner.deletes if event.value is None else owner.puts).append(_Sighting(event.revision, event, source))
        for operation, listing in self._listings:
            for event in listing.events:
                if owner := owners.get(event.key):
                    owner.listed.append(_Sighting(listing.revision, event, operation))

    def check(self) -> None:
        for number, lease in self._leases.items():
            gone = lease.deletes + self._find_absence(lease)
            ends = [(each.operation, each.event.revision) for each in gone] + [(each, 0) for each in _list_ends(lease)]
            if gone:
                self._check_revisions(number, lease, min(gone, key=lambda each: each.revision))
            if ends:
                end, revision = min(ends, key=lambda each: each[0].completed_at)
                self._check_after_end(number, lease, end)
                self._check_ttl(number, lease, end, revision)

    def _find_absence(self, lease: _Lease) -> list[_Sighting]:
        """Return the read with the lowest revision that lacks a key of the lease, if there is one."""
        if not lease.puts:
            return []
        first = bisect_left(
            self._listings, min(each.revision for each in lease.puts), key=lambda each: each[1].revision
        )
        for operation, listing in map(self._listings.__getitem__, range(first, len(self._listings))):
            keys = {event.key for event in listing.events}
            for put in lease.puts:
                if put.revision <= listing.revision and put.event.key not in keys:
                    return [_Sighting(listing.revision, put.event, operation)]
        return []

    def _check_revisions(self, number: int, lease: _Lease, end: _Sighting) -> None:
        # A delete shows that its key existed one revision earlier.
        kinds = (
            ("revived-lease", lease.puts, 0),
            ("surviving-key", lease.listed, 0),
            ("split-lease", lease.deletes, 1),
        )
        for name, sightings, offset in kinds:
            for revision, event, operation in sightings:
                if revision - offset >= end.revision:
                    details = {"key": event.key, "first": end.revision, "revision": event.revision}
                    self._log.add_once(number, name, end.operation, operation, lease=number, **details)

    def _check_after_end(self, number: int, lease: _Lease, end: Operation) -> None:
        for each in lease.requests:
            # A renewal is not linearizable: a deposed leader can still acknowledge it.
            if each.f in ("attach", "revoke") and _has_succeeded(each) and each.invoked_at > end.completed_at:
                self._log.add_once(number, "revived-lease", end, each, lease=number, revision=0)
        for _, event, each in lease.listed:
            is_current = each.value is None  # unlike a read at an old revision
            if is_current and each.invoked_at > end.completed_at:
                self._log.add_once(number, "surviving-key", end, each, lease=number, **event._asdict())

    def _check_ttl(self, number: int, lease: _Lease, end: Operation, revision: int) -> None:
        if any(
            each.f == "revoke" and each.result != NO_LEASE and each.invoked_at < end.completed_at
            for each in lease.requests
        ):
            return
        for each in lease.requests:
            if each.f not in ("grant", "renew") or not _has_succeeded(each) or each.completed_at > end.completed_at:
                continue
            if each.invoked_ns is None or end.completed_ns is None or not end.has_true_clocks:
                continue
            elapsed_s = (end.completed_ns - each.invoked_ns) / 1e9  # the longest that the lease can have lasted
            if elapsed_s < each.result * (1 if each.f == "grant" else _RENEWED_SHARE) - _CLOCK_ERROR_S:
                name = "early-expiry" if each.f == "grant" else "lost-renewal"
                details = {"elapsed": round(elapsed_s, 1), "ttl": each.result, "revision": revision}
                self._log.add(name, each, end, lease=number, **details)
                return


def _has_succeeded(operation: Operation) -> bool:
    return operation.outcome == "ok" and operation.result != NO_LEASE


def _list_ends(lease: _Lease) -> list[Operation]:
    """Return the requests that show that a lease has ended. Before its grant, it is unknown without having ended."""
    granted = [each.completed_at for each in lease.requests if each.f == "grant" and _has_succeeded(each)]
    return [
        each
        for each in lease.requests
        if (each.f == "revoke" and _has_succeeded(each))
        or (each.f in ("attach", "revoke") and each.result == NO_LEASE and granted and granted[0] < each.invoked_at)
    ]
