"""The result of checking a workload's history: a verdict, anomalies with their witnesses, and metrics."""

from collections.abc import Hashable, Mapping, Sequence
from enum import StrEnum
from typing import Any

import msgspec

from cluster.check.workloads.history import Operation
from cluster.telemetry.verdict import Finding, FindingKind, Verdict, decide


class Reason(StrEnum):
    """The reason for an `unknown` or `vacuous` verdict."""

    NO_SUCCESS = "no-success"  # no operation succeeded
    TYPE_NEVER_SUCCEEDED = "type-never-succeeded"  # no operation of the types in `Result.never_succeeded` succeeded
    NO_WRITE = "no-write"  # no write succeeded
    NO_READ = "no-read"  # no read returned any data
    NO_FINAL_READ = "no-final-read"  # no final read (of the converged state) succeeded after the last write
    NO_DEPENDENCY = "no-dependency"  # no transaction depends on another
    FINAL_READ_FAILED = "final-read-failed"  # a node's last final read failed, so it may not have converged
    INDEFINITE_POLL = "indefinite-poll"  # a poll with an unknown outcome may have consumed a missing message
    UNPOLLED_MESSAGES = "unpolled-messages"  # acknowledged messages were never polled, and there are no final polls
    UNRECORDED_POLLS = "unrecorded-polls"  # the final polls did not converge, and the history lacks their results
    UNANSWERED_ECHO = "unanswered-echo"  # an echo request failed or timed out
    TOO_MANY_IDS = "too-many-ids"  # the history has too many generated IDs to compare
    TOO_MANY_SUMS = "too-many-sums"  # additions with unknown outcomes allow too many possible counter values
    REPEATED_WRITES = "repeated-writes"  # a value was written to one key twice, so that key was not checked
    WRITES_NEVER_READ = "writes-never-read"  # every read returned the initial state
    UNCHECKED_MODEL = "unchecked-model"  # a requested consistency model has no rules
    UNDECIDED_ANOMALY = "undecided-anomaly"  # a model prohibits only some instances of an anomaly that was found
    WRITE_ORDER_UNCHECKED = "write-order-unchecked"  # the search for an order of the writes reached its limit
    INCOMPLETE_RECORDING = "incomplete-recording"  # the recording is cut off or damaged

    @property
    def finding(self) -> Finding:
        kind = FindingKind.UNTESTED if self in _UNTESTED_REASONS else FindingKind.UNEXPLAINED
        return Finding(kind, self.value)


_UNTESTED_REASONS = (
    Reason.NO_SUCCESS,
    Reason.TYPE_NEVER_SUCCEEDED,
    Reason.NO_WRITE,
    Reason.NO_READ,
    Reason.NO_FINAL_READ,
    Reason.NO_DEPENDENCY,
    Reason.WRITES_NEVER_READ,
    Reason.UNCHECKED_MODEL,
)
# A later read or poll can refute these, because the nodes may not have converged yet.
_ANOMALIES_OF_THE_END = ("lost", "wrong-total", "unseen", "lost-write")


class Basis(StrEnum):
    """The reason why one value of a key is known to precede another.

    In the comments below, E is the transaction in `Dependency.evidence`.
    """

    LIST_ORDER = "list-order"  # E read a list that has both elements
    NOT_IN_LIST = "not-in-list"  # E read a list that has only the earlier element
    INITIAL = "initial"  # the earlier value is the initial state
    READ_THEN_WRITE = "read-then-write"  # the writer of the later value first read the earlier one
    REALTIME = "realtime"  # E wrote or read the earlier value, and completed before the later write began


class Dependency(msgspec.Struct, frozen=True):
    """An edge of a dependency cycle: transaction `before` must precede transaction `after`.

    Attributes:
        kind: `ww` (write-write), `wr` (write-read), `rw` (read-write), `realtime` or `process` (the same client).
        earlier: The value of `key` that `before` wrote or read. For a list, this is its last element.
        later: The value of `key` that `after` wrote or read.
        basis: How the order of the two values is known, for `ww` and `rw`.
        evidence: The transaction that `basis` refers to.
    """

    kind: str
    before: Operation
    after: Operation
    key: Any = None
    earlier: Any = None
    later: Any = None
    basis: Basis | None = None
    evidence: Operation | None = None


class Anomaly(msgspec.Struct, frozen=True):
    """A proven violation and its witness.

    Attributes:
        name: The anomaly's code, such as `lost` or `G-single`.
        operations: The operations that prove it.
        details: JSON values that locate it, such as `key` and `element`.
        cycle: The dependency cycle, for a cyclic transaction anomaly.
        count: The number of instances found. The witness shows one of them.
        template: Its summary, as a format string for `details`. `{on_key}` becomes " in key K", or "" without a key.
    """

    name: str
    operations: tuple[Operation, ...]
    details: dict[str, Any] = {}
    cycle: tuple[Dependency, ...] = ()
    count: int = 1
    template: str = ""


class Result(msgspec.Struct, frozen=True):
    """The result of one check.

    Attributes:
        anomalies: One entry per anomaly name.
        reason: Why a history without anomalies is not known to be valid.
        metrics: Counts and durations, such as `propagation_p99_ms`.
        consistency: The consistency models that were checked, for transactions.
        permitted: The names of anomalies that were found but that these models permit.
        warnings: Irregularities that show no lost or wrong data. They affect the verdict only if `is_strict`.
        never_succeeded: The operation types that completed, but never successfully.
    """

    anomalies: tuple[Anomaly, ...] = ()
    reason: Reason | None = None
    metrics: dict[str, int | float] = {}
    consistency: tuple[str, ...] = ()
    permitted: tuple[str, ...] = ()
    warnings: tuple[Anomaly, ...] = ()
    never_succeeded: tuple[str, ...] = ()
    is_strict: bool = False

    def list_findings(self) -> list[Finding]:
        warning_kind = FindingKind.VIOLATED if self.is_strict else FindingKind.REMARK
        findings = [Finding(FindingKind.VIOLATED, anomaly.name) for anomaly in self.anomalies]
        findings += [Finding(warning_kind, warning.name) for warning in self.warnings]
        if self.reason:
            findings.append(self.reason.finding)
        return findings

    @property
    def verdict(self) -> Verdict:
        return decide(self.list_findings()).kind

    def without_end(self, reason: Reason) -> Result:
        """Return what remains proven if the history lacks its end, for the given `reason`."""
        proven = tuple(anomaly for anomaly in self.anomalies if anomaly.name not in _ANOMALIES_OF_THE_END)
        return msgspec.structs.replace(self, anomalies=proven, reason=None if proven else reason)


def build_result(
    anomalies: Sequence[Anomaly],
    reason: Reason | None = None,
    metrics: dict[str, int | float] | None = None,
    warnings: Sequence[Anomaly] = (),
) -> Result:
    return Result(tuple(anomalies), None if anomalies else reason, metrics or {}, warnings=tuple(warnings))


class AnomalyLog:
    """Keeps the first witness of each anomaly name, and counts all instances. `templates` are by name."""

    def __init__(self, templates: Mapping[str, str] | None = None) -> None:
        self._templates = templates or {}
        self._first: dict[str, Anomaly] = {}
        self._counts: dict[str, int] = {}
        self._subjects: set[tuple[str, Hashable]] = set()

    def add(self, name: str, *operations: Operation, **details: Any) -> None:
        self._counts[name] = self._counts.get(name, 0) + 1
        if name not in self._first:
            witness = tuple(dict.fromkeys(operations))
            self._first[name] = Anomaly(name, witness, details, template=self._templates.get(name, ""))

    def add_once(self, subject: Hashable, name: str, *operations: Operation, **details: Any) -> None:
        """Add an instance, unless one with this name was already added for `subject`, such as a key."""
        if (name, subject) not in self._subjects:
            self._subjects.add((name, subject))
            self.add(name, *operations, **details)

    def anomalies(self) -> list[Anomaly]:
        return [msgspec.structs.replace(first, count=self._counts[name]) for name, first in self._first.items()]
