"""Chooses the period that `why slow` is about, and lists the writes that began in it."""

from bisect import bisect_left, bisect_right
from itertools import pairwise
from operator import attrgetter
from typing import Final, NamedTuple

from cluster.core.kv.ops import Cas, Put
from cluster.core.raft.wire_text import NOT_LEADER
from cluster.core.types import SECOND, Micros
from cluster.debugger.raft.leader_terms import list_elections
from cluster.sim.branches.branch import Branch
from cluster.sim.client_log import LoggedOperation
from cluster.telemetry.events import FaultBegan, FaultEnded, PlacesChanged

# A period reaches this far to each side of the current step. One client in a far zone writes about six times in it.
_REACH_US: Final[Micros] = 5 * SECOND
# No client waits longer than this for a response, apart from its allowance for distance.
_RESPONSE_US: Final[Micros] = SECOND
# A shorter period may lack a write by chance.
_TELLING_US: Final[Micros] = SECOND
_WRITES_MIN: Final = 3  # fewer have no meaningful median


class Period(NamedTuple):
    """`zones` has the writes of each zone with clients, or of "" in a run without zones.

    A write that a follower rejected is left out, because its client goes on to the leader with another one.
    """

    first_step: int
    start_us: Micros
    end_us: Micros
    zones: dict[str, list[LoggedOperation]]
    ends_with_election: bool

    @property
    def is_short(self) -> bool:
        return self.end_us - self.start_us < _TELLING_US

    @property
    def lacks_clients(self) -> bool:
        """Whether the clients of some zone write too rarely for an answer."""
        return not self.is_short and any(len(writes) < _WRITES_MIN for writes in self.zones.values())

    def list_acknowledged(self, zone: str) -> list[LoggedOperation]:
        """Return a zone's acknowledged writes, the fastest first."""
        return sorted(filter(_is_acknowledged, self.zones.get(zone, ())), key=measure_latency_us)

    def find_medians(self) -> dict[str, LoggedOperation]:
        """Return the median write of each zone that has one. Of two middle ones, it is the faster."""
        acknowledged = {zone: self.list_acknowledged(zone) for zone in self.zones}
        return {zone: writes[(len(writes) - 1) // 2] for zone, writes in acknowledged.items() if writes}


class _Change(NamedTuple):
    step: int
    at_us: Micros
    is_election: bool = False


def measure_latency_us(write: LoggedOperation) -> Micros:
    answered = write.attempts[-1].answered
    assert answered is not None, "the write was acknowledged"
    return answered[1] - write.began_us


def find_period(branch: Branch, at_us: Micros) -> Period:
    """Return the period around a time. If it has no acknowledged write only by chance, return the nearest that does."""
    allowance_us = branch.trace.places_at(branch.steps_available).zones.request_allowance_us
    branch.step_at(at_us + _REACH_US + _RESPONSE_US + allowance_us)
    if branch.end_us is not None:
        at_us = min(at_us, branch.end_us - 1)
    periods = _list_periods(branch, at_us - _REACH_US, at_us + _REACH_US)
    position = max(0, bisect_right(periods, at_us, key=attrgetter("start_us")) - 1)
    for period in (*periods[position:], *reversed(periods[:position])):
        if period.find_medians() or not (period.is_short or period.ends_with_election):
            return period
    return periods[position]


def find_slowest_period(branch: Branch) -> Period:
    """Return the period of the whole run whose writes are the slowest. Prefer those with enough writes."""

    def rank(period: Period) -> tuple[bool, Micros, Micros]:
        has_enough = sum(len(period.list_acknowledged(zone)) for zone in period.zones) >= _WRITES_MIN
        slowest_us = max(map(measure_latency_us, period.find_medians().values()), default=0)
        return has_enough and not period.is_short, slowest_us, period.end_us - period.start_us

    branch.finish()
    return max(_list_periods(branch, 0, branch.at_us(branch.steps_available)), key=rank)


def _list_periods(branch: Branch, since_us: Micros, until_us: Micros) -> list[Period]:
    since_us = max(since_us, branch.at_us(0))
    until_us = min(until_us, branch.end_us or until_us)
    changes = [
        _Change(branch.step_at(since_us) or 0, since_us),
        *sorted(change for change in _list_changes(branch) if since_us < change.at_us < until_us),
        _Change(0, until_us),
    ]
    return [_build_period(branch, first, last) for first, last in pairwise(changes)]


def _list_changes(branch: Branch) -> list[_Change]:
    changes = [
        _Change(record.step, record.event.at_us)
        for record in branch.trace.events
        if isinstance(record.event, FaultBegan | FaultEnded | PlacesChanged)
    ]
    return changes + [_Change(turn.step, turn.at_us, is_election=True) for turn in list_elections(branch.trace)]


def _build_period(branch: Branch, first: _Change, last: _Change) -> Period:
    operations = branch.client_log.operations
    begin, end = (bisect_left(operations, change.at_us, key=attrgetter("began_us")) for change in (first, last))
    names = branch.trace.places_at(first.step).zones.client_zones or ("",)
    zones: dict[str, list[LoggedOperation]] = {name: [] for name in names}
    for logged in operations[begin:end]:
        reply = logged.attempts[-1].reply
        is_redirected = reply is not None and reply.error == NOT_LEADER and reply.leader is not None
        if isinstance(logged.operation, Put | Cas) and logged.zone in zones and not is_redirected:
            zones[logged.zone].append(logged)
    return Period(first.step, first.at_us, last.at_us, zones, last.is_election)


def _is_acknowledged(write: LoggedOperation) -> bool:
    reply = write.attempts[-1].reply
    return reply is not None and reply.outcome == "ok"
