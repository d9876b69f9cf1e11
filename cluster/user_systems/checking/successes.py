"""Counts the workload's successful operations, and finds the operation types that never succeeded."""

from cluster.check.violation import OK, UNKNOWN, VIOLATED, CheckStatus
from cluster.telemetry.history.history_line import (
    NOT_SUPPORTED,
    NOT_SWAPPED,
    HistoryLine,
)


class SuccessCounter:
    """Counts successful operations. A response that came late or that Maelstrom would reject is not a success.

    Attributes:
        available: The successes before the final reads. Here a compare-and-set that found another value counts too.
        unsupported: The optional operations before the final reads that a server did not have.
        last_failures: The last result of each operation type that has never succeeded.
    """

    def __init__(self) -> None:
        self.available = 0
        self.unsupported = 0
        self._succeeded_types: set[str] = set()
        self.last_failures: dict[str, HistoryLine] = {}

    def feed(self, line: HistoryLine) -> None:
        if line.kind == "invoke" or line.f == "assign":  # `assign` sends no request
            return
        is_success = line.kind == "ok" and not line.error
        if not line.is_final:
            if is_success or line.error == NOT_SWAPPED:
                self.available += 1
            elif line.error == NOT_SUPPORTED:
                self.unsupported += 1
        if is_success:
            self._succeeded_types.add(line.f)
            self.last_failures.pop(line.f, None)
        elif line.f not in self._succeeded_types:
            self.last_failures[line.f] = line

    def check_availability(self, invoked: int, required: float) -> CheckStatus:
        """Check that the `required` share of the `invoked` operations succeeded, apart from unsupported ones."""
        invoked -= self.unsupported
        succeeded = self.available
        if not invoked:
            return CheckStatus(UNKNOWN, 0, "no operation was invoked")
        evidence = f"{succeeded} of {invoked} operations succeeded ({succeeded / invoked:.2%}; required {required:.2%})"
        return CheckStatus(OK if succeeded / invoked >= required else VIOLATED, invoked, evidence)


def describe_failed_type(last_failure: HistoryLine) -> str:
    outcome = "counts as a success" if last_failure.kind == "ok" else "succeeded"
    return f"no {last_failure.f} operation {outcome}; the last one, on {last_failure.node}: {last_failure.error}"
