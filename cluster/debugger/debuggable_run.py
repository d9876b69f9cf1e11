"""`DebuggableRun`: the interface through which the debugger reads a simulated run, a running lab or a recording.

A simulated run computes its steps on demand, and can be forked into branches. A running lab or a recording has only the
steps recorded so far.
"""

from collections.abc import Iterator, Sequence
from typing import Protocol

from cluster.core.types import Micros, NodeId
from cluster.debugger.answers.violations import CitedObservation
from cluster.debugger.search.patterns import Match, Pattern
from cluster.debugger.traces.trace import RunTrace, TracedMessage


class ReportedViolation(Protocol):
    """An invariant violation, as a checker reported it.

    Attributes:
        evidence: A one-line summary.
        observations: The proof: what the checker saw, at which node and when.
        witness: The proof as plain lines of text, for a checker that cites no observations.
    """

    @property
    def check_name(self) -> str: ...
    @property
    def evidence(self) -> str: ...
    @property
    def witness(self) -> Sequence[str]: ...
    @property
    def observations(self) -> Sequence[CitedObservation]: ...


class DebuggableRun(Protocol):
    """A simulated or recorded run, as the debugger sees it.

    Attributes:
        parent: For a branch, the name of the run that it forked from; otherwise "".
        fork_step: The step at which the branch forked.
        branch_command: The command that created the branch.
        steps_available: The number of steps available so far.
        over: Whether the run has ended.
        violation_step: The step at which `violation` was detected.
    """

    @property
    def name(self) -> str: ...
    @property
    def trace(self) -> RunTrace: ...
    @property
    def parent(self) -> str: ...
    @property
    def fork_step(self) -> int: ...
    @property
    def branch_command(self) -> str: ...
    @property
    def nodes(self) -> tuple[NodeId, ...]: ...
    @property
    def steps_available(self) -> int: ...
    @property
    def over(self) -> bool: ...
    @property
    def violation(self) -> ReportedViolation | None: ...
    @property
    def violation_step(self) -> int: ...
    @property
    def injected_bugs(self) -> Sequence[str]: ...

    def at_us(self, step: int) -> Micros:
        """Return the time of an available step."""
        ...

    def step_at(self, at_us: Micros) -> int | None:
        """Return the last step at or before a time, or None if the run ends earlier."""
        ...

    def advance_to(self, step: int) -> bool:
        """Advance to `step` if possible. Return whether the run has that step."""
        ...

    def finish(self) -> None:
        """Advance to the end of the run, if it is simulated."""
        ...

    def find_message(self, message_id: int) -> TracedMessage | None:
        """Return a message with its delivery or loss, or None if no message has this id."""
        ...

    def find_matches(self, pattern: Pattern, after: int) -> Iterator[Match]:
        """Yield the matches of a user's search pattern, such as `RequestVote from n4`, later than step `after`."""
        ...
