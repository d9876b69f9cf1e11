"""Counts the client operations that Maelstrom would call successful, for availability and for each operation type."""

from __future__ import annotations

from cluster.telemetry.history_line import NOT_SWAPPED, HistoryLine


class SuccessCounter:
    """Reads the client history. A response that came late or that Maelstrom would reject is not a success.

    Attributes:
        available: The successes before the final reads. Here a compare-and-set that found another value counts too.
        last_failures: The last result of each operation type that has never succeeded.
    """

    def __init__(self) -> None:
        self.available = 0
        self._succeeded_types: set[str] = set()
        self.last_failures: dict[str, HistoryLine] = {}

    def feed(self, line: HistoryLine) -> None:
        if line.kind == "invoke" or line.f == "assign":  # `assign` sends no request
            return
        is_success = line.kind == "ok" and not line.error
        self.available += (is_success or line.error == NOT_SWAPPED) and not line.is_final
        if is_success:
            self._succeeded_types.add(line.f)
            self.last_failures.pop(line.f, None)
        elif line.f not in self._succeeded_types:
            self.last_failures[line.f] = line


def describe_failed_type(last_failure: HistoryLine) -> str:
    outcome = "counts as a success" if last_failure.kind == "ok" else "succeeded"
    return f"no {last_failure.f} operation {outcome}; the last one, on {last_failure.node}: {last_failure.error}"
