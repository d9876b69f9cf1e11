"""The interface between an on-call drill and the service that the trainee operates during the drill.

`IncidentDriver` runs a catalog incident once per batch. `LabDriver` observes one long-lived Raft cluster for a fixed
time per batch, and `ServerDriver` does the same with real servers.

The score compares each batch with an unmitigated batch.

Invariant: a driver pages the trainee only when an alert rule fires on measured values, never on a schedule.
"""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from typing import Protocol

from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.plan import Batch
from scenarios.drill.model.server_outcome import ServerOutcome
from scenarios.drill.model.setting_change import SettingChange
from scenarios.drill.saved.resumable import ClaimedCheckpoint, ResumeState
from scenarios.drill.trainee.observations import AlertState, BatchObservation, Change

# Text that tells the trainee when or how a command takes effect, such as the two constants below.
EffectText = str
APPLIED_IMMEDIATELY = "applied immediately"
APPLIES_NEXT_BATCH = "applies to the next requests"
# Receives the result of an injected fault once it is known.
ResultCallback = Callable[[str], None]


class DeferredEffect(str):
    """An `EffectText` for a command that takes effect when the next batch starts."""


class Driver(Protocol):
    """Runs the batches of a drill and applies the trainee's changes to the service."""

    @property
    def settings(self) -> dict[str, str]:
        """The service settings, including changes that apply from the next batch."""

    @property
    def alert_states(self) -> tuple[AlertState, ...]:
        """The present state of each alert that has fired."""

    @property
    def needs_unmitigated_rerun(self) -> bool:
        """Whether the drill has no unmitigated batch yet. If so, an extra batch must run at the end."""

    def start(self) -> AbstractAsyncContextManager[None]:
        """Return a context that keeps the service available for the whole drill."""

    async def run_batch(self, batch: Batch) -> BatchResult:
        """Run a planned batch to its end. Record its start time in `Journal.batch_began_monotonic_s`."""

    def rescale(self, scale: float) -> bool:
        """Run later batches at another time scale. Return False if the service's timeouts cannot be scaled."""

    def finish(self) -> None:
        """After the last batch, mark the trainee's operations that are still in progress as unfinished."""

    async def measure_unmitigated_violations(self) -> int:
        """Return the violation count of an unmitigated batch. Run one if `needs_unmitigated_rerun`."""

    def observe(self, *, is_running: bool = False) -> BatchObservation:
        """Return what the trainee can see of the latest batch.

        With `is_running`, the time since a process's last log line also counts for `ObservedProcess.longest_gap_s`.
        """

    def load_observation(self, batch: BatchResult) -> BatchObservation:
        """Return what the trainee can see of a completed batch, with all its log lines. May block on file reads."""

    def apply_mitigation(self, change: SettingChange) -> EffectText:
        """Apply the trainee's change of a setting. Raise `UsageError` if it cannot be applied."""

    def restart(self, name: str) -> EffectText:
        """Restart a process, killing it first if it is up. Raise `UsageError` if it cannot be restarted now."""

    def inject(self, line: str, on_result: ResultCallback, actor: str = "") -> EffectText:
        """Submit an instructor's fault command. Its result goes to `on_result` later.

        A successful injection is logged under the name `actor`. The trainee sees that entry only in the debrief.
        """

    def build_resume_state(self) -> ResumeState | None:
        """Return the state, besides the log, that is needed to resume the drill; None if it cannot be resumed."""

    def restore(self, checkpoint: ClaimedCheckpoint) -> None:
        """Restore the driver's state from an interrupted drill."""


class Servers(Protocol):
    """What the driver of a server drill offers besides `Driver`.

    Attributes:
        changes: The colleagues' changes so far, of which one may have triggered the incident.
    """

    changes: tuple[Change, ...]

    @property
    def final_step(self) -> str:
        """What `conclude` is doing, and for how much longer at most; "" before it starts."""

    @property
    def outcome(self) -> ServerOutcome:
        """The measurements so far."""

    async def open_shell(self) -> None:
        """Run an interactive shell on this process's terminal, until the trainee leaves it or the drill ends."""

    def submit_command(self, command: str) -> EffectText:
        """Run a shell command after those submitted earlier, and record it in the journal."""

    async def wait_for_commands(self) -> None:
        """Wait until the submitted commands have ended."""

    async def conclude(self, *, inspects: bool = True) -> None:
        """Complete `outcome` after the last batch. Without `inspects`, run only the audit and the cause's check."""
