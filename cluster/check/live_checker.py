"""Checks the linearizability of a history while a lab or a simulation is still producing it.

For example, it reports a read that returns 1 although a later write of 2 completed before the read began. Each key is a
register with read, write and compare-and-set, and starts absent (None).

The caller feeds records (`HistoryLine`) to a `LiveChecker`. Each key has its own `IncrementalChecker`.

Invariants:
- A violation names the first completion that cannot be linearized, and lists the key's operations that led up to it.
- A key that exceeds a limit gets the result "unknown". Other keys are unaffected.
- Both the memory per key and the number of keys are bounded.
"""

from collections.abc import Iterable

from cluster.check.register.bounds import Bounds
from cluster.check.register.configuration import Value
from cluster.check.register.incremental_checker import IncrementalChecker
from cluster.check.violation import OK, UNKNOWN, VIOLATED, Violation
from cluster.telemetry.history.history_line import HistoryLine

# A `LiveChecker` remembers at most this many violations. The same limit applies to keys with an unknown result.
VIOLATIONS_MAX = 16


class LiveChecker:
    """Checks the records of all clients, fed in real-time order. A malformed record raises `ProtocolError`."""

    def __init__(self, bounds: Bounds = Bounds()) -> None:  # noqa: B008 - frozen
        self._bounds = bounds
        self._keys: dict[str, IncrementalChecker] = {}
        self._compacted_values: dict[str, Value] = {}  # see `compact_key`
        self._checked_on_removed_keys = 0
        self._unchecked_operations = 0  # operations on keys beyond the key limit
        self._has_evicted_keys = False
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
        return self._checked_on_removed_keys + sum(key.checked for key in self._keys.values())

    @property
    def steps(self) -> int:
        """The number of steps spent searching for linearizations, summed over the keys that are still tracked."""
        return sum(key.step_counter.steps for key in self._keys.values())

    @property
    def key_count(self) -> int:
        """The number of keys that are still tracked. `compact_key` and `finish_key` reduce it."""
        return len(self._keys)

    def feed(self, record: HistoryLine) -> Violation | None:
        """Process one record and return the violation that it reveals, if any. A key has at most one violation."""
        key_checker = self._keys.get(record.key)
        if key_checker is None:
            if record.kind != "invoke":
                return None
            if len(self._keys) >= self._bounds.keys_max or (
                self._has_evicted_keys and record.key not in self._compacted_values
            ):
                self._unchecked_operations += 1
                return None
            key_checker = self._keys[record.key] = IncrementalChecker(
                record.key, self._bounds, self._compacted_values.pop(record.key, None)
            )
        if key_checker.verdict != OK:
            return None
        violation = key_checker.add_record(record)
        return (
            None if violation is None and key_checker.verdict == OK else self._collect_verdict(key_checker, violation)
        )

    def compact_key(self, key: str) -> None:
        """Free the memory of a key that may be used again, keeping only its value.

        Do nothing if an operation on the key may still take effect, or if more than one value is possible.
        """
        key_checker = self._keys.get(key)
        if key_checker is None or key_checker.verdict != OK or not key_checker.is_settled:
            return
        del self._keys[key]
        self._checked_on_removed_keys += key_checker.checked
        self._compacted_values[key] = key_checker.tracker.value
        if len(self._compacted_values) > self._bounds.compacted_keys_max:
            del self._compacted_values[next(iter(self._compacted_values))]
            # From now on, an unknown key may be an evicted one, which does not start absent.
            self._has_evicted_keys = True

    def is_idle(self, key: str) -> bool:
        """Return whether `key` has no pending operation."""
        key_checker = self._keys.get(key)
        return key_checker is None or not key_checker.pending

    def finish_key(self, key: str) -> Violation | None:
        """Finish checking an idle key that will never be used again, and free its memory.

        Unlike `compact_key`, this also works if the key's value is uncertain.
        """
        key_checker = self._keys.get(key)
        if key_checker is None:
            return None
        # No value is kept, so a later record would be checked as if the key were new.
        violation = self._check_remaining_records(key_checker)
        del self._keys[key]
        self._checked_on_removed_keys += key_checker.checked
        return violation

    def finish(self) -> list[Violation]:
        """End the history and return any new violations. Pending operations count as having an unknown outcome."""
        found = [self._check_remaining_records(key_checker) for key_checker in self._keys.values()]
        return [violation for violation in found if violation is not None]

    def _check_remaining_records(self, key_checker: IncrementalChecker) -> Violation | None:
        if key_checker.verdict != OK:
            return None
        return self._collect_verdict(key_checker, key_checker.finish())

    def _collect_verdict(self, key_checker: IncrementalChecker, violation: Violation | None) -> Violation | None:
        """Add a key's violation or unknown result to the overall result, and return `violation`."""
        if violation is not None and len(self.violations) < VIOLATIONS_MAX:
            self.violations.append(violation)
        if key_checker.verdict == UNKNOWN and len(self.unknown) < VIOLATIONS_MAX:
            self.unknown[key_checker.key] = key_checker.evidence
        return violation


def check(records: Iterable[HistoryLine], bounds: Bounds = Bounds()) -> LiveChecker:  # noqa: B008 - frozen
    """Check a complete history, and return the finished checker, which holds the result."""
    checker = LiveChecker(bounds)
    for record in records:
        checker.feed(record)
    checker.finish()
    return checker
