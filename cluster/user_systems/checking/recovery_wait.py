"""`RecoveryWait`: after the last fault, waits to see a cluster recover, in real time or in simulation.

For example, a node turns read-only during a pause, and the run ends 13 s later. The node may only be waiting for a
lease, so the workload continues until a write succeeds. If none does within the time to recover, the `recovery` check
is violated. It is only unknown if a correct system could end in the same way, as after a wipe.

Invariant: a run whose operations all work, and that has no two leaders, does not wait.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final, NamedTuple

from cluster.core.types import SECOND, Micros
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.specs import UserNodeOptions
from cluster.text.phrases import join_words
from cluster.user_systems.application.faults import FaultHistory
from cluster.user_systems.application.recovery import choose_time_to_recover_us, find_lasting_fault
from cluster.user_systems.application.runtime import Wait
from cluster.user_systems.checking.leader_overlaps import LeaderOverlaps
from cluster.user_systems.checking.recovery import Outage, RecoveryCheck
from cluster.user_systems.protocol.control import Problem, ProblemKind
from cluster.user_systems.targets import kind_of

# Most systems recover within seconds. After that, a high rate would only bury the history in unknown outcomes.
_BUSY_US: Final[Micros] = 10 * SECOND
_BUSY_RATE: Final = 10
_SLOW_RATE: Final = 1
_FAILURES_MIN: Final = 2  # of a type during the wait; one can be a request from before it
_SHARD_ADVICE: Final = "if each leads its own shard, set role.shard; otherwise make role.leader match only a leader"


class Cluster(NamedTuple):
    """What real time and simulation each provide. `set_rate` sets the workload's operations per second."""

    set_rate: Callable[[float], None]
    is_violated: Callable[[], bool]
    has_missing_node: Callable[[], bool]
    report: Callable[[Problem], None]


def advise_on_slow_recovery(options: UserNodeOptions, waited_us: Micros) -> str:
    """Name the setting that doubles the time to recover."""
    if options.servers:
        return f'if it is only slow, set time_to_recover = "{min(2 * waited_us // SECOND, 3600)}s"'
    return f"if it is only slow, add --init-timeout {2 * waited_us // SECOND // 3}s"


class RecoveryWait:
    """Once all faults have ended, perform each `Wait` of `await_operations`, and later those of `await_one_leader`.

    Attributes:
        is_probing: Whether the workload runs only for the wait. Such operations count in no statistics.
        notes: What has recovered only during a wait.
    """

    def __init__(
        self, options: UserNodeOptions, operations: RecoveryCheck, overlaps: LeaderOverlaps, faults: FaultHistory
    ) -> None:
        self._options = options
        self._kind = kind_of(options.servers)
        self._operations = operations
        self._overlaps = overlaps
        self._faults = faults
        self._first_fault_us: Micros | None = None
        self._had_single_leaders = False
        self.is_probing = False
        self.notes: list[str] = []

    @property
    def time_us(self) -> Micros:
        return choose_time_to_recover_us(self._options, self._faults.longest_us)

    def record_fault(self, began_us: Micros) -> None:
        """The run up to its first fault is the control, which shows how many leaders are normal."""
        if self._first_fault_us is None:
            self._first_fault_us = began_us
            self._had_single_leaders = self._overlaps.has_single_leaders

    def await_operations(self, cluster: Cluster, *, is_one_of_many: bool = False) -> Iterator[Wait]:
        """Run the workload until each type of operation that worked works again.

        Most seeds with random faults end during one. If a run `is_one_of_many` such, only a lasting outage is awaited.
        """
        outages = self._operations.find_outages()
        awaited = {name: outage for name, outage in outages.items() if outage.is_lasting or not is_one_of_many}
        if not (awaited and self._options.observes_recovery) or cluster.is_violated():
            return
        earlier_failures = {name: outage.failures for name, outage in awaited.items()}

        def find_remaining() -> dict[str, Outage]:
            current = self._operations.find_outages()
            return {name: outage for name, outage in awaited.items() if current.get(name) is outage}

        def is_over() -> bool:
            return cluster.is_violated() or not find_remaining()

        reason = f"waiting up to {self.time_us // SECOND} s for {join_words(list(awaited))} operations to work again"
        busy_us = min(_BUSY_US, self.time_us)
        self.is_probing = True
        for rate, length_us in ((_BUSY_RATE, busy_us), (_SLOW_RATE, self.time_us - busy_us)):
            cluster.set_rate(rate)
            yield Wait(length_us, is_over, reason)
        cluster.set_rate(0)
        self.is_probing = False
        if cluster.is_violated():
            return
        if remaining := find_remaining():
            failures = max(outage.failures - earlier_failures[name] for name, outage in remaining.items())
            cluster.report(self._describe_outages(remaining, cluster, were_tried=failures >= _FAILURES_MIN))
        elif any(outage.is_lasting for outage in awaited.values()):
            delay_us = max(outage.last_failure.at_us for outage in awaited.values()) - self._operations.healed_us
            since = "after the last fault" if self._faults.has_begun else "into the run"
            names = join_words(list(awaited))
            self.notes.append(f"{names} operations did not work again until {delay_us / SECOND:.0f} s {since}")

    def _describe_outages(self, outages: Mapping[str, Outage], cluster: Cluster, *, were_tried: bool) -> Problem:
        last = max((outage.last_failure for outage in outages.values()), key=lambda line: line.at_us)
        since_s = max(outage.last_success_us for outage in outages.values()) / SECOND
        working = self._operations.list_working()
        text = (
            f"no {join_words(list(outages), 'or')} succeeded after {since_s:.1f} s, "
            f"although {self._describe_wait()}; last result: {last.error}"
        )
        excuse = self._excuse_by_event(cluster) or self._excuse_by_client(working)
        if not were_tried:
            excuse = excuse or "the wait was too short to try them; raise time_to_recover"
        if excuse:
            return Problem(last.node, ProblemKind.UNRECOVERED, f"{text}; {excuse}")
        hint = advise_on_slow_recovery(self._options, self.time_us)
        detail = ViolationDetail(operation="write" if self._operations.is_read_only else "")
        return Problem(last.node, ProblemKind.DEAD, f"{text}; {hint}", detail=detail)

    def await_one_leader(self, cluster: Cluster) -> Iterator[Wait]:
        """Wait for the end of an overlap of leaders without terms. One with a term violates election safety."""
        overlap = self._overlaps.current
        if overlap is None or overlap.term or not self._options.observes_recovery or cluster.is_violated():
            return
        names = join_words([self._kind.names[node] for node in overlap.nodes])
        reason = f"waiting up to {self.time_us // SECOND} s for only one of {names} to remain the leader"
        yield Wait(self.time_us, lambda: self._overlaps.current is None or self._is_overlap_normal(), reason)
        if (overlap := self._overlaps.current) is None:
            return
        if self._is_overlap_normal():
            text = f"{overlap.describe(self._kind.names)}, even without a fault; {_SHARD_ADVICE}"
            cluster.report(Problem(overlap.nodes[-1], ProblemKind.UNRECOVERED, text))
            return
        text = f"{overlap.describe(self._kind.names)}, since {overlap.began_us / SECOND:.1f} s, although "
        text += self._describe_wait()
        if not self._had_single_leaders:
            excuse = f"no single leader was seen before a fault; {_SHARD_ADVICE}"
        else:
            excuse = self._excuse_by_event(cluster)
        kind = ProblemKind.UNRECOVERED if excuse else ProblemKind.DEAD
        advice = excuse or advise_on_slow_recovery(self._options, self.time_us)
        cluster.report(Problem(overlap.nodes[-1], kind, f"{text}; {advice}"))

    def _is_overlap_normal(self) -> bool:
        """Return whether the current leaders overlapped before any fault, and for longer than a handover takes."""
        overlap = self._overlaps.current
        if overlap is None or not overlap.is_confirmed:
            return False
        return self._first_fault_us is None or overlap.began_us <= self._first_fault_us

    def _describe_wait(self) -> str:
        return f"the run went on for {self.time_us // SECOND} s without a fault"

    def _excuse_by_event(self, cluster: Cluster) -> str:
        event = find_lasting_fault(self._faults) or ("a node's exit" if cluster.has_missing_node() else "")
        return event and excuse_outage(event)

    def _excuse_by_client(self, working: Sequence[str]) -> str:
        servers = self._kind.servers
        if unreachable := [server.name for server in servers if server.role and not server.client]:
            return f"{unreachable[0]} may be the leader, so give it a `client`"
        if not working and any(server.client and server.client.kind == "adapter" for server in servers):
            return "the adapter may have failed to reconnect; make it exit when it loses its connection"
        return ""


def excuse_outage(event: str) -> str:
    return f"even a correct system may need an operator after {event}, so read the logs (--log-dir)"
