"""Rates how well each fault could explain a violation, by its kind, the nodes that it struck, and its time.

A *lasting* fault, such as a crash, can change what a node stores, so it matters at any time between the proof's first
line and the violation. A *transient* one, such as a partition or a pause, matters while the proof's events happen.

For example, n1 acknowledges a write at 3 s, and the final reads miss it at 20 s:

    1 s   n1 is killed, and restarts     INDIRECT: the write did not exist yet
    4 s   n2 is killed                   INDIRECT: n2 may have had a copy
    9 s   n1 loses power, and data       DESTRUCTIVE
    12 s  n1 is isolated                 UNLIKELY: the write was long done, and the final reads follow the heal

A rating only chooses the lines of a story. It takes a rerun to establish a cause.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from enum import IntEnum, auto
from typing import Final

from cluster.core.types import SECOND, Micros, NodeId
from cluster.failure_story.model import StoryLine
from cluster.telemetry.event_types.requests import RequestRecord
from cluster.telemetry.event_types.traffic import CrashObserved
from cluster.telemetry.queries.reachability import BlockedPeers

EXIT: Final = "exit"  # the verb of an exit that no fault has caused directly
PARTITION_VERBS: Final = ("cut", "isolate", "reject", "refuse", "blackhole")
CONNECTION_VERBS: Final = ("lose-request", "lose-response", "lose-connection", "delay-response")
_LASTING_VERBS = ("crash", "stop", "power", "wipe", "action", "disk", EXIT)
# Elections, retries and replication mostly end within this time, so a fault can still affect an event this far away.
_AFTERMATH_US: Micros = 3 * SECOND


def is_begin(request: RequestRecord) -> bool:
    return request.access == "control" and request.transaction == request.id


@dataclass(slots=True, eq=False)
class Fault:
    """A fault, a process's own exit, or a manual change to messages, whose `verb` is "".

    Attributes:
        names_leader: Whether its line says that it struck the leader.
        is_damaging: Whether it is a wipe, or an action that is declared to damage data.
        crashes: Its crash points and lost changes.
        request: The request of an application at which it struck.
        is_shaped, blocked: Whether its line only quotes its command, such as `partition ring`, and then its cuts.
        repairs, first_states: The lines in which each node runs again, and first reports its state after that.
    """

    line: StoryLine
    verb: str
    ended_us: Micros
    has_struck_leader: bool = False
    names_leader: bool = False
    is_shaped: bool = False
    had_effect: bool = True
    is_damaging: bool = False
    crashes: list[CrashObserved] = field(default_factory=list)
    repairs: dict[NodeId, StoryLine] = field(default_factory=dict)
    first_states: list[StoryLine] = field(default_factory=list)
    blocked: BlockedPeers = field(default_factory=dict)
    request: RequestRecord | None = None

    @property
    def has_struck_write(self) -> bool:
        """A commit counts as a write."""
        return self.request is not None and self.request.access != "read" and not is_begin(self.request)

    def has_destroyed(self, since_us: Micros) -> bool:
        """Return whether it is known to have destroyed data that was written at that time or later."""
        lost = (change for crash in self.crashes for change in crash.lost)
        return self.is_damaging or any(change.at_us >= since_us for change in lost)


class Rating(IntEnum):
    DESTRUCTIVE = auto()  # it destroyed data of a node in the proof, at the right time
    INTERRUPTING = auto()  # it stopped such a node between two file operations, or restarted one whose state is wrong
    DIRECT = auto()  # it struck such a node or the leader, at the right time
    INDIRECT = auto()  # it struck another node at the right time, or such a node at nearly that time
    UNLIKELY = auto()


class Focus:
    """The nodes and times of a proof.

    Attributes:
        since_us, until_us: The period in which a lasting fault can have done the damage.
        accused: The nodes whose state violates a check.
    """

    def __init__(self, proof: Sequence[StoryLine], since_us: Micros, node_count: int) -> None:
        self.until_us = min((line.at_us for line in proof if line.is_wrong), default=proof[-1].at_us)
        lines = [line for line in proof if line.at_us <= self.until_us]
        # Final reads follow all faults, and only reveal what happened earlier. Alone, they leave the whole run open.
        events = [line for line in lines if not line.is_final]
        self._periods = [(_find_start_us(line), line.at_us) for line in events] or [(0, self.until_us)]
        self._requests = [line for line in events if line.requested_us]
        self._began_us = min(began_us for began_us, _ in self._periods)
        self.since_us = since_us or self._began_us
        # If several nodes miss a write, the fault need not have struck any of these readers.
        self.nodes = {node for line in lines if not line.is_final or len(line.nodes) == 1 for node in line.nodes}
        self._exited = [line.nodes for line in proof if line.kind == "exit"]
        self.has_exit = bool(self._exited)
        self.accused = {node for line in proof if line.is_wrong and line.kind == "state" for node in line.nodes}
        # Nobody can take over from a sole node, so its pause only delays the responses.
        self._is_pause_harmless = node_count == 1 and all(line.kind == "operation" for line in proof)

    def rank(self, faults: Iterable[Fault]) -> list[Fault]:
        """Return the faults that precede the violation, the likeliest cause first."""
        earlier = [fault for fault in faults if fault.line.at_us <= self.until_us and not self._is_violation(fault)]
        earlier.reverse()  # of two equal faults, the later one left less time to recover
        earlier.sort(key=lambda fault: fault.verb == "slow")  # and a delay does less harm than a loss or a duplicate
        earlier.sort(key=lambda fault: not self._has_struck_request(fault))
        return sorted(earlier, key=lambda fault: (self.rate(fault), self._measure_distance_us(fault)))

    def select(self, ranked: Sequence[Fault]) -> list[Fault]:
        """Return the faults that are worth a line. Beside a better suspect, a mere coincidence would only distract."""
        has_evidence = any(self.rate(fault) < Rating.DIRECT for fault in ranked[:1])
        return [
            fault
            for fault in ranked
            if fault is ranked[0]
            or (rating := self.rate(fault)) <= Rating.DIRECT
            or (rating is Rating.INDIRECT and not has_evidence and self._measure_distance_us(fault) < _AFTERMATH_US)
        ]

    def _has_struck_request(self, fault: Fault) -> bool:
        """Return whether a fault stopped a node, or cut it off, while it worked on one of the proof's requests."""
        return fault.verb in (*PARTITION_VERBS, "pause") and any(
            line.nodes[0] in fault.line.nodes and fault.line.at_us <= line.at_us and line.requested_us <= fault.ended_us
            for line in self._requests
        )

    def _is_violation(self, fault: Fault) -> bool:
        return fault.verb == EXIT and fault.line.nodes in self._exited and fault.ended_us > self.until_us

    def rate(self, fault: Fault) -> Rating:
        if not fault.had_effect or (fault.verb == "pause" and self._is_pause_harmless):
            return Rating.UNLIKELY
        nodes = fault.line.nodes
        is_direct = fault.has_struck_leader or not nodes or not self.nodes.isdisjoint(nodes)
        distance_us = self._measure_distance_us(fault)
        is_lasting = fault.verb in _LASTING_VERBS
        is_timely = fault.ended_us >= self.since_us if is_lasting else distance_us == 0
        is_direct |= is_timely and fault.verb in PARTITION_VERBS  # it cuts off the nodes on both sides
        if is_timely and fault.has_destroyed(self.since_us):
            return Rating.DESTRUCTIVE if is_direct else Rating.DIRECT
        if is_timely and is_direct:
            has_point = any(crash.point for crash in fault.crashes)
            has_restarted = is_lasting and not self.accused.isdisjoint(fault.repairs)
            return Rating.INTERRUPTING if has_point or has_restarted else Rating.DIRECT
        # Damage to older data, such as a torn record, can stay unnoticed for any time.
        is_near = is_direct and (distance_us < _AFTERMATH_US or fault.has_destroyed(0))
        is_near |= fault.has_struck_write  # and so can a half-done update
        is_within = is_lasting and fault.ended_us >= self._began_us
        return Rating.INDIRECT if is_timely or is_near or is_within else Rating.UNLIKELY

    def _measure_distance_us(self, fault: Fault) -> Micros:
        return min(max(fault.line.at_us - end_us, began_us - fault.ended_us, 0) for began_us, end_us in self._periods)


def _find_start_us(line: StoryLine) -> Micros:
    # Nothing records what led up to an exit or to a checker's report.
    return line.requested_us or (line.at_us - _AFTERMATH_US if line.kind in ("exit", "check") else line.at_us)
