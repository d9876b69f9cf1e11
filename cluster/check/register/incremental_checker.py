"""Checks the linearizability of one register, one record at a time.

The checker has two modes. Normally a `ConfigurationTracker` tracks every configuration. If there are too many, the
checker enters *burst mode*: it buffers the records and searches them for just one linearization (see `burst`). It
leaves burst mode once the register can have only one value again.
"""

from collections import deque

from cluster.check.register.bounds import Bounds
from cluster.check.register.burst import find_first_violation, is_burst_linearizable
from cluster.check.register.configuration import Value
from cluster.check.register.live_witness import RecentOperations, build_violation
from cluster.check.register.register import ConfigurationTracker
from cluster.check.register.register_operations import OpRecord, RegisterOp
from cluster.check.register.search import SearchLimitExceeded, StepCounter
from cluster.check.violation import OK, UNKNOWN, VIOLATED, Violation
from cluster.core.errors import ProtocolError
from cluster.core.types import Micros
from cluster.telemetry.history.history_line import HistoryLine


class IncrementalChecker:
    """Checks one key. Use `add_record` for a history in progress, or `replay_record` for a finished one.

    Attributes:
        verdict: "ok" so far, "violated" or "unknown".
        evidence: Why the verdict is not "ok".
        rejected_at_us: The time of the completion that could not be linearized, or 0.
        checked: The number of completions checked.
    """

    __slots__ = (
        *("_in_burst", "_next_search_length", "_recent", "bounds", "buffered", "checked", "evidence", "key"),
        *("pending", "rejected_at_us", "step_counter", "tracker", "verdict"),
    )

    def __init__(self, key: str, bounds: Bounds, initial_value: Value = None) -> None:
        self.key = key
        self.bounds = bounds
        self.step_counter = StepCounter()
        self.tracker = ConfigurationTracker(initial_value, self.step_counter, bounds.approximate)
        self.pending: dict[int, RegisterOp] = {}  # process -> its operation
        self.buffered: deque[OpRecord] = deque()
        self._in_burst = False
        self._next_search_length = 0  # the buffer length at which to search the burst again
        self._recent = RecentOperations()
        self.verdict = OK
        self.evidence = ""
        self.checked = 0
        self.rejected_at_us: Micros = 0

    @property
    def is_settled(self) -> bool:
        """Whether nothing is buffered or pending, and exactly one value is possible."""
        return not self.buffered and not self.pending and self.tracker.is_certain

    def _give_up(self, reason: str) -> None:
        """Stop checking this key and mark its result unknown."""
        self.verdict = UNKNOWN
        self.evidence = reason
        self._release_memory()

    def add_record(self, record: HistoryLine) -> Violation | None:
        """Add a record of a history in progress, and return the violation that it reveals, if any.

        A read can be checked only once its result is known, so the records after a pending read are buffered.
        """
        if record.kind == "invoke":
            op = _parse_invocation(record)
            if record.process in self.pending:
                self._give_up(f"process {record.process} has two pending operations on {self.key}")
                return None
            self.pending[record.process] = op
        else:
            known = self.pending.pop(record.process, None)
            if known is None:
                return None  # its invocation was never seen, or its key was compacted
            op = known
            op.outcome = record.kind
            op.returned_us = record.at_us
            if record.kind == "ok":
                op.node = record.node
                if op.f == "read":
                    op.value = record.value[0] if record.value else None
            if op.is_checked:
                if record.kind == "ok":
                    self._give_up(f"a read of {self.key} returned after the checker's timeout")
                return None
        self.buffered.append((record.kind, op))
        return self._check_buffered(record.at_us)

    def replay_record(self, kind: str, op: RegisterOp) -> Violation | None:
        """Check a record of a finished history, and return the violation that it reveals, if any.

        `kind` is "invoke", "ok", "fail" or "info". `op` must already have its `outcome`, `value` and `returned_us`.
        """
        if kind == "invoke":
            self.pending[op.process] = op
        else:
            del self.pending[op.process]
        if not self._in_burst:
            try:
                if kind == "ok":
                    return None if self.tracker.complete_ok(op) else self._reject(op)
                return None if self._update_tracker(kind, op) else self._reject(op)
            except SearchLimitExceeded:
                self._in_burst = True
        self.buffered.append((kind, op))
        return self._search_burst(is_final=False)

    def drop_operation(self, process: int) -> None:
        """Stop tracking the pending operation of the client `process`.

        The caller must ensure that no later operation depends on the dropped operation's effect.
        """
        if not self._in_burst:
            self.pending.pop(process, None)
            self.tracker.drop_operation(process)

    def is_equivalent(self, other: IncrementalChecker) -> bool:
        """Return whether this checker and `other` would accept the same future records.

        Both must have checked the same records so far, possibly from different initial values.
        """
        return not (self._in_burst or other._in_burst) and self.tracker.is_equivalent(other.tracker)

    def finish(self) -> Violation | None:
        """End the history: check all buffered records, and skip the reads that are still pending."""
        return self._check_buffered(0, is_final=True)

    def _check_buffered(self, now: Micros, is_final: bool = False) -> Violation | None:
        """Check the buffered records up to the first pending read, or all of them if `is_final`."""
        if self._in_burst:
            return self._search_burst(is_final)
        buffered = self.buffered
        while buffered:
            kind, op = buffered[0]
            if not op.outcome and op.f == "read" and kind == "invoke":
                # The tracker needs a read's result at its invocation. The records behind a pending read therefore
                # wait, which can delay a verdict by the latency of that read.
                lost = (
                    is_final
                    or now - op.invoked_us > self.bounds.read_timeout_us
                    or len(buffered) > self.bounds.buffered_records_max
                )
                if not lost:
                    return None
                op.is_checked = True
                buffered.popleft()
                continue
            try:
                is_linearizable = self._update_tracker(kind, op)
            except SearchLimitExceeded:
                self._in_burst = True
                return self._search_burst(is_final)
            buffered.popleft()
            if not is_linearizable:
                return self._reject(op)
        return None

    def _update_tracker(self, kind: str, op: RegisterOp) -> bool:
        """Pass one record to the tracker. Return False if no configuration remains."""
        if kind == "invoke":
            if op.f == "read" and op.outcome != "ok":
                op.is_checked = True
                return True  # constrains nothing
            self.tracker.invoke(op)
            self._recent.add(op)
            return True
        if op.f == "read" and kind != "ok":
            return True
        is_linearizable = True
        if kind == "ok":
            is_linearizable = self.tracker.complete_ok(op)
        elif kind == "fail":
            is_linearizable = self.tracker.complete_failed(op)
        else:
            self.tracker.complete_indeterminate(op)
        op.is_checked = True
        self.checked += 1
        if self.tracker.is_certain:
            self._recent.clear()
        return is_linearizable

    # ---- bursts -----------------------------------------------------------------------------------------------------

    def _search_burst(self, is_final: bool) -> Violation | None:
        """Search the buffered records for a linearization once nothing is pending, or at the end of the history."""
        if len(self.buffered) > self.bounds.buffered_records_max:
            self._give_up(f"too many concurrent operations on {self.key}")
            return None
        if not is_final and (
            self.pending or (len(self.buffered) < self._next_search_length and not self._is_value_certain())
        ):
            return None
        if self._next_search_length == 2 * len(self.buffered) > 0:
            self._leave_or_extend_burst(is_final)  # already found linearizable, and no record has arrived since
            return None
        starts = list(self.tracker.configs)
        pending = list(self.tracker.pending)
        records = list(self.buffered)
        try:
            if is_burst_linearizable(starts, pending, records, self.step_counter):
                self._leave_or_extend_burst(is_final)
                return None
            at = find_first_violation(starts, pending, records, self.step_counter)
        except SearchLimitExceeded as limit_error:
            self._give_up(f"{self.key}: {limit_error}")
            return None
        for kind, op in records[: at + 1]:
            if kind == "invoke":
                self._recent.add(op)
            else:
                op.is_checked = True
        return self._reject(records[at][1])

    def _is_value_certain(self) -> bool:
        """Return whether the key can have only one value after the buffered records."""
        records = self.buffered
        # The last operation must have succeeded, with no other record between its invocation and its completion. In
        # addition, no write or CAS may have an unknown outcome.
        if len(records) < 2 or records[-1][0] != "ok" or records[-2] != ("invoke", records[-1][1]):
            return False
        involved = (*self.tracker.pending, *(op for _, op in records))
        return all(op.f == "read" or op.outcome != "info" for op in involved)

    def _leave_or_extend_burst(self, is_final: bool) -> None:
        """Leave burst mode if the value is certain. Otherwise search again when the buffer has doubled."""
        self._next_search_length = 2 * len(self.buffered)
        if not is_final and not self._is_value_certain():
            return
        records = list(self.buffered)
        self.checked += sum(kind != "invoke" for kind, _ in records)
        self._recent.earlier_count += sum(kind == "invoke" for kind, _ in records)
        self._recent.clear()
        self.tracker = ConfigurationTracker(records[-1][1].value, self.step_counter, self.bounds.approximate)
        self.buffered.clear()
        self._in_burst = False
        self._next_search_length = 0

    # ---- verdict ----------------------------------------------------------------------------------------------------

    def _reject(self, op: RegisterOp) -> Violation | None:
        """Stop checking, because no configuration allows `op`, and return the violation.

        If the tracker dropped configurations to save time, set the verdict to "unknown" and return None instead.
        """
        self.rejected_at_us = op.returned_us
        if self.tracker.is_incomplete:
            # Some configurations were dropped to save time, and one of them might have allowed `op`.
            self._give_up(f"{self.key}: cannot check linearizability: too many operations have unknown outcomes")
            return None
        violation = build_violation(self.key, op, self._recent)
        self.verdict = VIOLATED
        self.evidence = violation.evidence
        self._release_memory()
        return violation

    def _release_memory(self) -> None:
        self.buffered.clear()
        self.pending.clear()
        self._recent.clear()
        self.tracker = ConfigurationTracker(step_counter=self.step_counter)


_VALUE_COUNTS = {"read": (0, 1), "write": (1,), "cas": (2,)}  # the valid lengths of a record's `value`


def _parse_invocation(record: HistoryLine) -> RegisterOp:
    """Convert an invocation record to an operation. Raise `ProtocolError` if it is not a register operation."""
    if len(record.value) not in _VALUE_COUNTS.get(record.f, ()):
        raise ProtocolError(f"invalid register operation: {record.f!r} with {len(record.value)} values")
    if record.f == "cas":
        return RegisterOp("cas", record.process, record.node, record.at_us, record.value[1], record.value[0])
    return RegisterOp(
        record.f, record.process, record.node, record.at_us, record.value[0] if record.f == "write" else None
    )
