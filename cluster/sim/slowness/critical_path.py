"""Follows one acknowledged write from its client through the leader and every voter, and back.

For example, n1 appends the entry and sends it to all followers. n2 confirms it after 1 ms, and n3 after 80 ms, in the
turn in which n1 also replies to the client. The path therefore goes through n3, and n2 is only a row of the table.
"""

from collections.abc import Iterator, Sequence
from itertools import chain, pairwise, takewhile
from typing import Final, NamedTuple

from msgspec.structs import replace

from cluster.core.kv.ops import READS
from cluster.core.raft.wire_text import NOT_LEADER
from cluster.core.types import SECOND, Micros, NodeId
from cluster.debugger.raft.configurations import configuration_of_commit
from cluster.debugger.raft.summaries import client_requests
from cluster.debugger.traces.fault_periods import list_fault_periods
from cluster.debugger.traces.trace import RunTrace
from cluster.sim.branches.branch import Branch
from cluster.sim.client_log import LoggedOperation
from cluster.sim.environment import sample_environment
from cluster.sim.slowness.answer import Part, PartKind, Voter
from cluster.sim.slowness.delays import DelayFinder
from cluster.telemetry.tracing.turns import SentMessage, Turn

# How long after the commit the other voters are followed. It is the longest round trip that zones can have.
_AFTERMATH_US: Final[Micros] = SECOND


class CriticalPath(NamedTuple):
    """`completed_by` is "" if no single voter completed the quorum, as with some injected bugs."""

    leader: NodeId
    entry_index: int
    appended: Turn
    parts: tuple[Part, ...]
    voter_sets: Sequence[Sequence[NodeId]]
    voters: tuple[Voter, ...]
    completed_by: NodeId

    @property
    def total_us(self) -> Micros:
        return sum(part.duration_us for part in self.parts)


class PathFinder:
    """Finds the critical path of one acknowledged write."""

    def __init__(self, branch: Branch, write: LoggedOperation) -> None:
        self._trace = trace = branch.trace
        self._write = write
        self._attempt = attempt = write.attempts[-1]
        assert attempt.answered is not None, "the write was acknowledged"
        self._leader = attempt.node
        self._answered_us = attempt.answered[1]
        branch.step_at(self._answered_us + _AFTERMATH_US)
        self._appended, self._replied = _find_turns_of_request(trace, attempt.node, attempt.token, attempt.answered[0])
        self._index = _find_index(trace, self._appended, attempt.token)
        self._zones = trace.places_at(attempt.sent[0]).zones
        faults = list_fault_periods(trace, write.began_us, branch.steps_available)
        self._delays = DelayFinder(faults, self._zones, sample_environment(branch.setup))
        configuration = configuration_of_commit(trace, self._replied)
        self._voter_sets = (branch.setup.voters,) if configuration is None else configuration.membership.voter_sets

    def find(self) -> CriticalPath:
        nodes = dict.fromkeys(node for voters in self._voter_sets for node in voters)
        confirmations = {node: self._find_confirmation(node) for node in nodes}
        voters = [self._build_voter(node, turn) for node, turn in confirmations.items()]
        last = next((voter for voter in voters if confirmations[voter.node] is self._replied), None)
        commit = (self._span(PartKind.COMMIT, self._appended, self._replied),) if last is None else last.parts
        parts = (*self._list_parts_before_append(), *commit, self._build_reply())
        voters.sort(key=lambda voter: (voter.confirmed_after_us is None, voter.confirmed_after_us))
        return CriticalPath(
            leader=self._leader,
            entry_index=self._index,
            appended=self._appended,
            parts=tuple(part for part in parts if part.duration_us),
            voter_sets=self._voter_sets,
            voters=tuple(voters),
            completed_by="" if last is None else last.node,
        )

    # ---- the client -------------------------------------------------------------------------------------------------

    def _list_parts_before_append(self) -> Iterator[Part]:
        for attempt, following in pairwise(self._write.attempts):
            is_redirect = attempt.reply is not None and attempt.reply.error == NOT_LEADER
            yield Part(
                kind=PartKind.REDIRECT if is_redirect else PartKind.RETRY,
                source="",
                target=attempt.node,
                start_us=attempt.sent[1],
                duration_us=following.sent[1] - attempt.sent[1],
                step=(attempt.arrived or attempt.sent)[0],
            )
        assert self._attempt.arrived is not None, "the leader has handled it"
        arrived_us = self._attempt.arrived[1]
        yield self._build_client_trip(PartKind.REQUEST, self._attempt.sent[1], arrived_us, self._appended.step)
        yield Part(
            kind=PartKind.QUEUEING,
            source=self._leader,
            target=self._leader,
            start_us=arrived_us,
            duration_us=self._appended.at_us - arrived_us,
            step=self._appended.step,
            fault_delays_us=self._delays.blame_queueing(self._leader, arrived_us, self._appended.at_us),
        )

    def _build_reply(self) -> Part:
        return self._build_client_trip(PartKind.REPLY, self._replied.at_us, self._answered_us, self._replied.step)

    def _build_client_trip(self, kind: PartKind, start_us: Micros, end_us: Micros, step: int) -> Part:
        zone = self._write.zone
        is_request = kind is PartKind.REQUEST
        distance_us = min(end_us - start_us, self._zones.round_trip_us(zone, self._zones.zone_of(self._leader)) // 2)
        excess_us = end_us - start_us - distance_us
        return Part(
            kind=kind,
            source="" if is_request else self._leader,
            target=self._leader if is_request else "",
            start_us=start_us,
            duration_us=end_us - start_us,
            step=step,
            distance_us=distance_us,
            fault_delays_us=self._delays.blame_client_trip(
                zone, self._leader, start_us, excess_us, is_request=is_request
            ),
        )

    # ---- the voters -------------------------------------------------------------------------------------------------

    def _find_confirmation(self, node: NodeId) -> Turn | None:
        """Return the turn in which the leader learned that `node` has the entry on disk."""
        turns = self._trace.turns_of(self._leader, self._trace.last_step)[self._trace.turn_index(self._appended) + 1 :]
        for turn in takewhile(lambda turn: turn.at_us <= self._replied.at_us + _AFTERMATH_US, turns):
            if turn.change("role") is not None:
                break
            if node == self._leader and _raises(turn, "durable_index", self._index):
                return turn
            is_confirmed = any(each.before < self._index <= each.after for each in turn.match_changes)
            if turn.sender == node and is_confirmed:
                return turn
        return None

    def _build_voter(self, node: NodeId, confirmed: Turn | None) -> Voter:
        zone = self._zones.zone_of(node)
        if confirmed is None:
            faults = self._delays.list_faults_between(self._leader, node, self._appended.at_us, self._replied.at_us)
            return Voter(
                node=node, zone=zone, confirmed_after_us=None, blocking_faults=tuple(each.id for each in faults)
            )
        if node == self._leader:
            parts = [self._build_disk_part(self._appended, confirmed)]
        else:
            parts = self._list_follower_parts(node, confirmed)
        return Voter(
            node=node, zone=zone, confirmed_after_us=confirmed.at_us - self._appended.at_us, parts=tuple(parts)
        )

    def _list_follower_parts(self, node: NodeId, confirmed: Turn) -> list[Part]:
        trace = self._trace
        responded = trace.sending_turn(confirmed.trigger)
        assert responded is not None, "a simulation traces every message"
        history = [responded, *takewhile(lambda turn: turn.step >= self._appended.step, trace.turns_before(responded))]
        received = next((turn for turn in history if _stores(turn, self._index)), None)
        request = None if received is None else trace.find_message(received.trigger)
        response = trace.find_message(confirmed.trigger)
        if received is None or request is None or response is None or request.sent.at_us < self._appended.at_us:
            return [self._span(PartKind.COMMIT, self._appended, confirmed)]  # an injected bug has confirmed it
        # With the injected bug `ack_before_fsync`, the response precedes the write.
        stored = next((turn for turn in history if _raises(turn, "durable_index", self._index)), responded)
        if stored.at_us < received.at_us:
            stored = responded
        return [
            self._build_resend(node, self._appended.at_us, request.sent),
            self._build_trip(PartKind.REPLICATION, request.sent, received),
            # The diagram has no row for a disk write, so it shows the response that waited for this one.
            replace(self._build_disk_part(received, stored), step=confirmed.step, message_id=response.sent.number),
            self._build_resend(node, stored.at_us, response.sent),
            self._build_trip(PartKind.ACKNOWLEDGEMENT, response.sent, confirmed),
        ]

    def _build_resend(self, follower: NodeId, start_us: Micros, sent: SentMessage) -> Part:
        return Part(
            kind=PartKind.RESEND,
            source=sent.sender,
            target=sent.receiver,
            start_us=start_us,
            duration_us=sent.at_us - start_us,
            step=sent.step,
            fault_delays_us=self._delays.blame_resend(self._leader, follower, start_us, sent.at_us),
        )

    def _build_trip(self, kind: PartKind, sent: SentMessage, handled: Turn) -> Part:
        duration_us = handled.at_us - sent.at_us
        zones = self._trace.places_at(sent.step).zones
        distance_us = min(duration_us, zones.one_way_us(sent.sender, sent.receiver))
        delays_us = self._delays.blame_trip(
            sent.sender, sent.receiver, sent.at_us, duration_us - distance_us, handled.at_us
        )
        return Part(
            kind=kind,
            source=sent.sender,
            target=sent.receiver,
            start_us=sent.at_us,
            duration_us=duration_us,
            step=handled.step,
            message_id=sent.number,
            distance_us=distance_us,
            fault_delays_us=delays_us,
        )

    def _build_disk_part(self, first: Turn, last: Turn) -> Part:
        return self._span(PartKind.DISK, first, last, self._delays.blame_disk(last.node, first.at_us, last.at_us))

    def _span(self, kind: PartKind, first: Turn, last: Turn, delays_us: dict[int, Micros] | None = None) -> Part:
        return Part(
            kind=kind,
            source=last.node,
            target=last.node,
            start_us=first.at_us,
            duration_us=last.at_us - first.at_us,
            step=last.step,
            fault_delays_us=delays_us or {},
        )


def _find_turns_of_request(trace: RunTrace, node: NodeId, token: int, until_step: int) -> tuple[Turn, Turn]:
    """Return the turns in which a node received a request, and replied to it."""
    turns = trace.turns_back_from(node, until_step)
    replied = next(turn for turn in turns if any(reply.token == token for reply in turn.replies or ()))
    received = next(
        turn for turn in chain([replied], turns) if any(each.token == token for each in client_requests(turn))
    )
    return received, replied


def _find_index(trace: RunTrace, appended: Turn, token: int) -> int:
    writes = [request.token for request in client_requests(appended) if not isinstance(request.operation, READS)]
    return int(trace.value_before(appended, "last_index") or 0) + 1 + writes.index(token)


def _raises(turn: Turn, field: str, index: int) -> bool:
    """Check whether a turn raised a field to `index` or beyond."""
    change = turn.change(field)
    return change is not None and int(change.before or 0) < index <= int(change.after or 0)


def _stores(turn: Turn, index: int) -> bool:
    """Check whether a follower appended the entry in this turn, perhaps in place of a conflicting one."""
    truncated = turn.truncated_range
    return _raises(turn, "last_index", index) or (truncated is not None and truncated[0] <= index <= truncated[1])
