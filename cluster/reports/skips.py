"""Collects the *skips* of a run: faults that had no effect, and operation types that never succeeded.

Skips are reported as warnings. `cluster.scripts.verdict` decides whether a script's idle fault makes the run vacuous.
"""

from collections import Counter
from typing import Final

import msgspec

from cluster.commands import display_command
from cluster.telemetry.events import Event, FaultBegan, FaultEnded, OpsCounted
from cluster.telemetry.view import ClusterView

# Values of `RunWarning.code` that several modules use.
FAULT_WITHOUT_EFFECT: Final = "fault_without_effect"
INCOMPLETE_FILE: Final = "incomplete_file"
UNUSED_SERVER: Final = "unused_server"

FAULTS_LISTED_MAX: Final = 20
_DISTINCT_FAULTS_MAX: Final = 10_000


class RunWarning(msgspec.Struct, frozen=True):
    """An entry of the `warnings` list in a JSON report. `code` is stable, and `text` is for display."""

    code: str
    text: str


def list_file_warnings(view: ClusterView) -> list[RunWarning]:
    """List the lab's output files that stopped early."""
    return [RunWarning(INCOMPLETE_FILE, failure.answer) for failure in view.write_failures.values()]


class Skips(msgspec.Struct):
    """The skips of a lab, a recording, a simulated run or a sweep.

    Attributes:
        has_succeeded: For each attempted operation type, such as "cas", whether an operation of that type succeeded.
    """

    has_succeeded: dict[str, bool] = {}
    _active: dict[int, str] = {}  # fault ID -> command
    _ended: Counter[str] = msgspec.field(default_factory=Counter)  # by command
    _without_effect: Counter[tuple[str, str]] = msgspec.field(default_factory=Counter)  # by command and reason

    @classmethod
    def from_view(cls, view: ClusterView) -> Skips:
        """Return the skips that a view still holds. It holds only the newest faults."""
        skips = cls()
        for past in view.past_faults:
            skips._count_fault(past.fault.text, past.no_effect)
        for active in view.faults.values():
            skips.feed(active.fault)
        if view.ops is not None:
            skips.feed(view.ops)
        return skips

    def feed(self, event: Event) -> None:
        if isinstance(event, FaultBegan):
            self._active[event.id] = event.text
        elif isinstance(event, FaultEnded) and event.id in self._active:
            self._count_fault(self._active.pop(event.id), event.no_effect)
        elif isinstance(event, OpsCounted):
            self.has_succeeded = dict.fromkeys(event.unsuccessful_types, False)

    def _count_fault(self, command: str, no_effect: str) -> None:
        if no_effect or command in self._ended or len(self._ended) < _DISTINCT_FAULTS_MAX:
            self._ended[command] += 1
        if no_effect:
            self._without_effect[command, no_effect] += 1

    def merge(self, other: Skips) -> None:
        """Add the skips of another run."""
        self._ended.update(other._ended)
        self._without_effect.update(other._without_effect)
        for name, has_succeeded in other.has_succeeded.items():
            self.has_succeeded[name] = has_succeeded or self.has_succeeded.get(name, False)

    def list_warnings(self) -> list[RunWarning]:
        texts = []
        for (command, reason), count in self._without_effect.most_common(FAULTS_LISTED_MAX):
            share = f" in {count} of {self._ended[command]} injections" if self._ended[command] > 1 else ""
            texts.append(f"{display_command(command)} had no effect{share}: {reason}")
        if (omitted := len(self._without_effect) - FAULTS_LISTED_MAX) > 0:
            texts.append(f"other faults that had no effect: {omitted}")
        return [
            *(RunWarning(FAULT_WITHOUT_EFFECT, text) for text in texts),
            *(
                RunWarning("operation_never_succeeded", f"no {name} operation succeeded")
                for name, has_succeeded in sorted(self.has_succeeded.items())
                if not has_succeeded
            ),
        ]
