"""Checks the linearizability of a history while a lab or a simulation is still producing it.

For example, it reports a read that returns 1 although a later write of 2 completed before the read began. Each key is a
register with read, write and compare-and-set (CAS), and starts absent (None).

The caller feeds *records* (`HistoryLine`) to a `LiveChecker`. A record is the invocation or the completion of an
operation, which is *pending* between the two. A completion is `ok` (the operation took effect), `fail` (it had no
effect) or `info` (its outcome is unknown). A *process* is a client, which runs one operation at a time.

For each key, a `KeyHistory` tracks the *configurations*: all the ways in which the records so far can be linearized. If
there are too many, the key enters *burst mode*, in which it buffers records and searches for just one linearization.

Invariants:
- A violation names the first completion that cannot be linearized, and lists the key's operations that led up to it.
- A key that exceeds a limit gets the result "unknown". Other keys are unaffected.
- Both the memory per key and the number of keys are bounded.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable

from cluster.check.bounds import Bounds
from cluster.check.burst import HistoryEvent, find_first_violation, is_burst_linearizable
from cluster.check.configuration import Value
from cluster.check.register import Configurations, Op
from cluster.check.search import SearchLimitExceeded, StepCounter
from cluster.check.violation import OK, UNKNOWN, VIOLATED, Violation
from cluster.core.errors import ProtocolError
from cluster.core.types import SECOND, Micros
from cluster.telemetry.control import HistoryLine
from cluster.telemetry.violations import ViolationDetail

CHECK_NAME = "linearizable"
# The most operations that a violation lists as its evidence, the *witness*.
WITNESS_OPS_MAX = 64
# The most violations, and the most keys with an unknown result, that a `LiveChecker` remembers.
VIOLATIONS_MAX = 16


class KeyHistory:
    """Checks the records of one key.

    Attributes:
        configurations: The configurations that the records checked so far allow (see `register`).
        step_counter: The search steps spent on this key.
        state: "ok", "violated" or "unknown".
        reason: Why `state` is not "ok".
        checked: The number of completions checked.
    """

    __slots__ = (
        *("bounds", "buffered", "checked", "configurations", "in_burst", "key", "omitted", "pending"),
        *("reason", "recent_operations", "retry_at", "state", "step_counter", "violated_us"),
    )

    def __init__(self, key: str, bounds: Bounds, initial_value: Value = None) -> None:
        self.key = key
        self.bounds = bounds
        self.step_counter = StepCounter()
        self.configurations = Configurations(initial_value, self.step_counter, bounds.approximate)
        self.pending: dict[int, Op] = {}  # process -> its operation
        self.buffered: deque[HistoryEvent] = deque()
        # Whether the history is too concurrent to track all configurations. Records are then buffered and searched.
        self.in_burst = False
        self.retry_at = 0  # buffer length at which to search the burst again
        self.recent_operations: deque[Op] = deque(maxlen=WITNESS_OPS_MAX)  # since the value was last certain
        self.omitted = 0  # the number of operations before those
        self.state = OK
        self.reason = ""
        self.checked = 0
        self.violated_us: Micros = 0  # time of the completion that no retained configuration allows

    @property
    def is_settled(self) -> bool:
        """Whether nothing is buffered or pending, and exactly one value is possible."""
        return not self.buffered and not self.pending and self.configurations.is_certain

    def give_up(self, reason: str) -> None:
        """Stop checking this key and mark its result unknown."""
        self.state = UNKNOWN
        self.reason = reason
        self._release_memory()

    def add_record(self, line: HistoryLine) -> Violation | None:
        """Buffer one record of this key and check as far as possible."""
        if line.kind == "invoke":
            op = _parse_invocation(line)
            if line.process in self.pending:
                self.give_up(f"process {line.process} has two pending operations on {self.key}")
                return None
            self.pending[line.process] = op
        else:
            known = self.pending.pop(line.process, None)
            if known is None:
                return None  # its invocation was never seen, or was retired
            op = known
            op.outcome = line.kind
            op.returned_us = line.at_us
            if line.kind == "ok":
                op.node = line.node
                if op.f == "read":
                    op.value = line.value[0] if line.value else None
            if op.is_checked:
                if line.kind == "ok":
                    self.give_up(f"a read of {self.key} returned after the checker's timeout")
                return None
        self.buffered.append((line.kind, op))
        return self.advance(line.at_us)

    def check_event(self, kind: str, op: Op) -> Violation | None:
        """Check one record of a history that is already complete. This replaces `add_record`, and never waits.

        `kind` is "invoke" or the kind of completion. `op` is the record's operation, and must already hold its result:
        `outcome`, `value` and `returned_us`.
        """
        if kind == "invoke":
            self.pending[op.process] = op
        else:
            del self.pending[op.process]
        if not self.in_burst:
            try:
                if kind == "ok":
                    return None if self.configurations.complete_ok(op) else self._record_violation(op)
                return None if self._apply_event(kind, op) else self._record_violation(op)
            except SearchLimitExceeded:
                self.in_burst = True
        self.buffered.append((kind, op))
        return self._advance_burst(is_final=False)

    def forget(self, process: int) -> None:
        """Stop tracking the operation of `process`. No later operation may depend on its effect."""
        if not self.in_burst:
            self.pending.pop(process, None)
            self.configurations.forget(process)

    def is_equivalent(self, other: KeyHistory) -> bool:
        """Return whether this `KeyHistory` and `other` would accept the same future records.

        Both must have checked the same records so far, possibly from different initial values.
        """
        return not (self.in_burst or other.in_burst) and self.configurations.is_equivalent(other.configurations)

    def advance(self, now: Micros, is_final: bool = False) -> Violation | None:
        """Check the buffered records, stopping at the first pending read, whose result is needed to continue.

        Set `is_final` at the end of the history, to skip pending reads instead of waiting for them.
        """
        if self.in_burst:
            return self._advance_burst(is_final)
        buffered = self.buffered
        while buffered:
            kind, op = buffered[0]
            if not op.outcome and op.f == "read" and kind == "invoke":
                # `Configurations` needs a read's result at its invocation. The records behind a pending read therefore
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
                is_linearizable = self._apply_event(kind, op)
            except SearchLimitExceeded:
                self.in_burst = True
                return self._advance_burst(is_final)
            buffered.popleft()
            if not is_linearizable:
                return self._record_violation(op)
        return None

    def _apply_event(self, kind: str, op: Op) -> bool:
        """Update the configurations with one record of `op`. Return False if no configuration remains.

        If this raises `SearchLimitExceeded`, the configurations are unchanged.
        """
        if kind == "invoke":
            if op.f == "read" and op.outcome != "ok":
                op.is_checked = True
                return True  # constrains nothing
            self.configurations.invoke(op)
            self._remember_for_witness(op)
            return True
        if op.f == "read" and kind != "ok":
            return True
        is_linearizable = True
        if kind == "ok":
            is_linearizable = self.configurations.complete_ok(op)
        elif kind == "fail":
            is_linearizable = self.configurations.complete_failed(op)
        else:
            self.configurations.complete_indeterminate(op)
        op.is_checked = True
        self.checked += 1
        if self.configurations.is_certain:
            self.omitted += len(self.recent_operations)
            self.recent_operations.clear()
        return is_linearizable

    def _remember_for_witness(self, op: Op) -> None:
        if len(self.recent_operations) == WITNESS_OPS_MAX:
            self.omitted += 1
        self.recent_operations.append(op)

    # ---- bursts -----------------------------------------------------------------------------------------------------

    def _advance_burst(self, is_final: bool) -> Violation | None:
        """Search the buffered records for a linearization once nothing is pending, or at the end of the history."""
        if len(self.buffered) > self.bounds.buffered_records_max:
            self.give_up(f"too many concurrent operations on {self.key}")
            return None
        if not is_final and (self.pending or (len(self.buffered) < self.retry_at and not self._is_value_certain())):
            return None
        if self.retry_at == 2 * len(self.buffered) > 0:
            self._leave_or_extend_burst(is_final)  # already found linearizable, and no record has arrived since
            return None
        starts = list(self.configurations.configs)
        pending = list(self.configurations.pending)
        events = list(self.buffered)
        try:
            if is_burst_linearizable(starts, pending, events, self.step_counter):
                self._leave_or_extend_burst(is_final)
                return None
            at = find_first_violation(starts, pending, events, self.step_counter)
        except SearchLimitExceeded as limit_error:
            self.give_up(f"{self.key}: {limit_error}")
            return None
        for kind, op in events[: at + 1]:
            if kind == "invoke":
                self._remember_for_witness(op)
            else:
                op.is_checked = True
        return self._record_violation(events[at][1])

    def _is_value_certain(self) -> bool:
        """Return whether the key can have only one value after the buffered records."""
        events = self.buffered
        # The last operation must have succeeded, with no other record between its invocation and its completion. In
        # addition, no write or CAS may have an unknown outcome.
        if len(events) < 2 or events[-1][0] != "ok" or events[-2] != ("invoke", events[-1][1]):
            return False
        involved = (*self.configurations.pending, *(op for _, op in events))
        return all(op.f == "read" or op.outcome != "info" for op in involved)

    def _leave_or_extend_burst(self, is_final: bool) -> None:
        """Leave burst mode if the value is certain. Otherwise search again when the buffer has doubled."""
        self.retry_at = 2 * len(self.buffered)
        if not is_final and not self._is_value_certain():
            return
        events = list(self.buffered)
        self.checked += sum(kind != "invoke" for kind, _ in events)
        self.omitted += len(self.recent_operations) + sum(kind == "invoke" for kind, _ in events)
        self.recent_operations.clear()
        self.configurations = Configurations(events[-1][1].value, self.step_counter, self.bounds.approximate)
        self.buffered.clear()
        self.in_burst = False
        self.retry_at = 0

    # ---- verdict ----------------------------------------------------------------------------------------------------

    def _record_violation(self, op: Op) -> Violation | None:
        """Mark the key as violated by `op`, and return the violation.

        If configurations were dropped to save time, mark the key's result as unknown instead, and return None.
        """
        if self.configurations.is_incomplete:
            self.violated_us = op.returned_us
            # Some configurations were dropped to save time, and one of them might have allowed `op`.
            self.give_up(f"{self.key}: cannot check linearizability: too many operations have unknown outcomes")
            return None
        description = _format_operation(op)
        evidence = f"{self.key}: no linearizable order exists for {description} at {op.node or '?'}"
        noun = "operation" if self.omitted == 1 else "operations"
        earlier = [f"({self.omitted} earlier {noun} on {self.key})"] if self.omitted else []
        witness = (*earlier, *(_format_witness_line(entry, entry is op) for entry in self.recent_operations))
        self.state = VIOLATED
        self.reason = evidence
        self.violated_us = op.returned_us
        values = (op.expect, op.value) if op.f == "cas" else (op.value,)
        detail = ViolationDetail((op.node,) if op.node else (), self.key, values, op.f, op.process)
        violation = Violation(CHECK_NAME, op.returned_us, evidence, witness, self.key, detail)
        self._release_memory()
        return violation

    def _release_memory(self) -> None:
        self.buffered.clear()
        self.pending.clear()
        self.recent_operations.clear()
        self.configurations = Configurations(step_counter=self.step_counter)


class LiveChecker:
    """Checks the records of all clients, fed in real-time order. A malformed record raises `ProtocolError`."""

    def __init__(self, bounds: Bounds = Bounds()) -> None:  # noqa: B008 - frozen
        self._bounds = bounds
        self._keys: dict[str, KeyHistory] = {}
        self._values_of_retired: dict[str, Value] = {}  # retired keys and the one value that each can hold
        self._retired_checked = 0
        self._unchecked_operations = 0  # operations on keys beyond the key limit
        self._has_forgotten_keys = False
        self.unknown: dict[str, str] = {}  # the first few keys with an unknown result, and the reason for each
        self.violations: list[Violation] = []  # the first `VIOLATIONS_MAX`

    @property
    def state(self) -> str:
        """The overall result: "violated" takes precedence over "unknown", and that over "ok"."""
        if self.violations:
            return VIOLATED
        return UNKNOWN if self.unknown or self._unchecked_operations else OK

    @property
    def evidence(self) -> str:
        """One line for the check status: the first violation, or the reason for an unknown result."""
        if self.violations:
            return self.violations[0].evidence
        if self.unknown:
            return next(iter(self.unknown.values()))
        if self._unchecked_operations:
            return (
                f"the checker tracks at most {self._bounds.keys_max} keys "
                f"(unchecked operations: {self._unchecked_operations})"
            )
        return ""

    @property
    def checked(self) -> int:
        """The number of completions checked."""
        return self._retired_checked + sum(key.checked for key in self._keys.values())

    @property
    def steps(self) -> int:
        """The search steps spent on the keys that are still tracked."""
        return sum(key.step_counter.steps for key in self._keys.values())

    @property
    def buffered_count(self) -> int:
        """The number of buffered records."""
        return sum(len(key.buffered) for key in self._keys.values())

    @property
    def key_count(self) -> int:
        """The number of keys that are still tracked. `retire` and `forget` reduce it."""
        return len(self._keys)

    def feed(self, line: HistoryLine) -> Violation | None:
        """Process one record and return the violation that it reveals, if any. A key is violated at most once."""
        history = self._keys.get(line.key)
        if history is None:
            if line.kind != "invoke":
                return None
            if len(self._keys) >= self._bounds.keys_max or (
                self._has_forgotten_keys and line.key not in self._values_of_retired
            ):
                self._unchecked_operations += 1
                return None
            history = self._keys[line.key] = KeyHistory(
                line.key, self._bounds, self._values_of_retired.pop(line.key, None)
            )
        if history.state != OK:
            return None
        violation = history.add_record(line)
        return None if violation is None and history.state == OK else self._record_verdict(history, violation)

    def retire(self, key: str) -> None:
        """Free the memory of a key that may be used again, keeping only its value.

        Do nothing if an operation on the key may still take effect, or if more than one value is possible.
        """
        history = self._keys.get(key)
        if history is None or history.state != OK or not history.is_settled:
            return
        del self._keys[key]
        self._retired_checked += history.checked
        self._values_of_retired[key] = history.configurations.value
        if len(self._values_of_retired) > self._bounds.retired_keys_max:
            del self._values_of_retired[next(iter(self._values_of_retired))]
            # From now on, an unknown key may be a forgotten one, which does not start absent.
            self._has_forgotten_keys = True

    def is_idle(self, key: str) -> bool:
        """Return whether `key` has no pending operation."""
        history = self._keys.get(key)
        return history is None or not history.pending

    def forget(self, key: str) -> Violation | None:
        """Finish checking an idle key that will never be used again, and free its memory.

        Unlike `retire`, this also works if the key's value is uncertain.
        """
        history = self._keys.get(key)
        if history is None:
            return None
        # No value is kept, so a later record would be checked as if the key were new.
        violation = self._finish_key(history)
        del self._keys[key]
        self._retired_checked += history.checked
        return violation

    def finish(self) -> list[Violation]:
        """End the history and return any new violations. Pending operations count as having an unknown outcome."""
        found = [self._finish_key(history) for history in self._keys.values()]
        return [violation for violation in found if violation is not None]

    def _finish_key(self, history: KeyHistory) -> Violation | None:
        if history.state != OK:
            return None
        return self._record_verdict(history, history.advance(0, is_final=True))

    def _record_verdict(self, history: KeyHistory, violation: Violation | None) -> Violation | None:
        """Add a key's violation or unknown result to the overall result, and return `violation`."""
        if violation is not None and len(self.violations) < VIOLATIONS_MAX:
            self.violations.append(violation)
        if history.state == UNKNOWN and len(self.unknown) < VIOLATIONS_MAX:
            self.unknown[history.key] = history.reason
        return violation


def check(lines: Iterable[HistoryLine], bounds: Bounds = Bounds()) -> LiveChecker:  # noqa: B008 - frozen
    """Check a complete history, and return the finished checker, which holds the result."""
    checker = LiveChecker(bounds)
    for line in lines:
        checker.feed(line)
    checker.finish()
    return checker


_VALUE_COUNTS = {"read": (0, 1), "write": (1,), "cas": (2,)}  # the valid lengths of a record's `value`


def _parse_invocation(line: HistoryLine) -> Op:
    """Convert an invocation record to an operation. Raise `ProtocolError` if it is not a register operation."""
    if len(line.value) not in _VALUE_COUNTS.get(line.f, ()):
        raise ProtocolError(f"invalid register operation: {line.f!r} with {len(line.value)} values")
    if line.f == "cas":
        return Op("cas", line.process, line.node, line.at_us, line.value[1], line.value[0])
    return Op(line.f, line.process, line.node, line.at_us, line.value[0] if line.f == "write" else None)


def _format_operation(op: Op) -> str:
    if op.f == "cas":
        return f"cas {op.expect!r} → {op.value!r} by process {op.process}"
    return f"{op.f} {op.value!r} by process {op.process}"


def _format_witness_line(op: Op, is_culprit: bool) -> str:
    """Format an operation's start and end in seconds, its node, and its outcome at the time of the violation."""
    end_text = f"{op.returned_us / SECOND:.6f}" if op.is_checked else "…"
    outcome = op.outcome if op.is_checked else "open"
    mark = "  ← not linearizable" if is_culprit else ""
    return f"{op.invoked_us / SECOND:.6f}–{end_text}  {_format_operation(op)}  {op.node or '?'}  {outcome}{mark}"
