"""The interface between a drill session and the service that the trainee operates.

A drill consists of batches: periods of the service's workload that are scored separately. `IncidentDriver` runs the
incident once per batch. `LabDriver` observes one long-lived Raft cluster for a fixed time per batch. An affected batch
is one that runs after the incident has started.

Invariant: a driver pages the trainee only when an alert rule fires on measured values, never on a schedule.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from typing import Protocol

from scenarios.drill.batch_result import BatchResult
from scenarios.drill.history import ClaimedCheckpoint, ResumeState
from scenarios.drill.observations import AlertState, BatchObservation
from scenarios.drill.plan import Batch

# What `Driver.change_setting` returns for a change that affects the running batch.
APPLIED_IMMEDIATELY = "applied immediately"
APPLIES_NEXT_BATCH = "applies from the next request batch"
# Receives the result of an injected fault once it is known.
ResultCallback = Callable[[str], None]


class Driver(Protocol):
    """Runs the batches of a drill and applies the trainee's changes to the service."""

    @property
    def settings(self) -> dict[str, str]:
        """The service settings, including changes that apply from the next batch."""

    @property
    def alert_states(self) -> tuple[AlertState, ...]:
        """The present state of each alert that has fired."""

    @property
    def needs_comparison(self) -> bool:
        """Whether `unmitigated_violations` has to run a comparison batch: an extra batch without any mitigation."""

    def start(self) -> AbstractAsyncContextManager[None]:
        """Return a context that keeps the service available for the whole drill."""

    async def run_batch(self, batch: Batch) -> BatchResult:
        """Run a batch to its end and return its result. Record its start time in `Journal.batch_began_s`."""

    def finish(self) -> None:
        """After the last batch, mark the trainee's operations that are still in progress as unfinished."""

    async def unmitigated_violations(self) -> int:
        """Return the number of violations in an affected batch with no mitigation applied."""

    def observe(self, *, live: bool = False) -> BatchObservation:
        """Return what the trainee can see of the latest batch.

        Set `live` while the batch is running, so that the time since a process's last log line counts as a gap in its
        log.
        """

    def load_observation(self, batch: BatchResult) -> BatchObservation:
        """Return what the trainee can see of a completed batch, with all its log lines. May block on file reads."""

    def change_setting(self, setting: str) -> str:
        """Apply `NAME=VALUE` and describe when it takes effect. Raise `UsageError` if it cannot be applied."""

    def restart(self, name: str) -> str:
        """Restart a process, killing it first if it is up, and describe the effect.

        Raise `UsageError` if the process cannot be restarted now.
        """

    def inject(self, line: str, on_result: ResultCallback, actor: str = "") -> str:
        """Inject an instructor's fault command and describe when it will run.

        The result goes to `on_result`. A successful injection is recorded as a remark by `actor`, which the trainee
        sees only in the debrief.
        """

    def resume_state(self) -> ResumeState | None:
        """Return the state, besides the log, that is needed to resume the drill; None if it cannot be resumed."""

    def resume(self, checkpoint: ClaimedCheckpoint) -> None:
        """Restore the driver's state from an interrupted drill."""
