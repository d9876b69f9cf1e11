"""Injects clock skew faults: sends each process its wall clock offset and waits for the acknowledgement.

A skew fault shifts the wall clock of a process. The process's *offset* is the sum of its active skews.

Invariants:
- Only the wall clock that a process reads changes. Its timers and all record timestamps use true time.
- A restarted process is sent its offset again.
"""

from collections.abc import Callable, Container, Iterable

from cluster.commands.model import Command, Skew
from cluster.commands.quantities import format_exact_duration
from cluster.core.errors import UsageError
from scenarios.faults.log import CallLater, FaultLog
from scenarios.faults.steps import CreateManualStep, FaultStep
from scenarios.record_writer import now_ns
from scenarios.records import MANUAL_TRIGGER
from scenarios.spec.faults import Fault


class ClockFaults:
    """Tracks the active skews. The callback `send_offset(process, offset_ms)` sends a process its offset."""

    def __init__(self, log: FaultLog, send_offset: Callable[[str, float], None], call_later: CallLater) -> None:
        self._log = log
        self._send_offset = send_offset
        self._call_later = call_later
        self._active_steps: dict[str, list[FaultStep]] = {}
        self._manual_steps: list[FaultStep] = []
        # Process -> (offset sent, step, whether the step begins or ends).
        self._unconfirmed: dict[str, list[tuple[float, FaultStep, bool]]] = {}

    def execute(self, command: Command, create_step: CreateManualStep, skewable: Container[str]) -> str:
        """Execute a `skew` command from the user and return the response text. Return "" for any other command.

        `create_step` creates the `FaultStep` for the new fault. `skewable` names the processes whose clocks can be
        skewed. Raise `UsageError` for any other target.
        """
        if not isinstance(command, Skew):
            return ""
        for name in command.targets:
            if name not in skewable:
                raise UsageError(
                    f"cannot skew {name}: only the incident's running application processes have an adjustable clock"
                )
        skew_ms = command.skew_us / 1_000
        ms = command.for_us / 1_000 if command.for_us else None
        fault = Fault(type="skew", target=" ".join(command.targets), on=MANUAL_TRIGGER, skew_ms=skew_ms)
        step = create_step(fault, duration_ms=ms, skew_ms=skew_ms)
        self._manual_steps.append(step)
        self.begin(step, command.targets)
        return f"skew {fault.target} {format_exact_duration(command.skew_us)}"

    def heal(self, targets: tuple[str, ...]) -> str:
        """End the skews that the user injected into `targets`, or into any process if `targets` is empty.

        Return the response text, or "" if there were none. Skews that the incident itself schedules continue.
        """
        matching = [step for step in self._manual_steps if not targets or {*targets} & {*step.fault.target.split()}]
        active = [step for step in matching if any(step in steps for steps in self._active_steps.values())]
        self._manual_steps = [step for step in self._manual_steps if step not in matching]
        for step in active:
            self._end_step(step)
        return f"heal {', '.join(step.fault.target for step in active)}" if active else ""

    def begin(self, step: FaultStep, processes: Iterable[str]) -> None:
        """Start a skew fault on the named processes."""
        processes = tuple(processes)
        self._log.begin(step, processes)
        for name in processes:
            self._active_steps.setdefault(name, []).append(step)
            self._announce_change(name, step, is_start=True)

    def on_offset_applied(self, process: str, offset_ms: float) -> None:
        """Handle a process's acknowledgement of an offset.

        An acknowledgement is cumulative: it also covers the offsets that were sent to this process earlier.
        """
        pending = self._unconfirmed.get(process, [])
        while pending:
            sent_ms, step, is_start = pending.pop(0)
            if not is_start:
                self._log.confirm_end(step, process, now_ns() // 1_000)
            elif self._log.confirm_start(step, process, now_ns() // 1_000) and step.duration_ms is not None:
                self._call_later(step.duration_ms, lambda step=step: self._end_step(step))  # type: ignore[misc]
            if sent_ms == offset_ms:
                return

    def resend_offset(self, process: str) -> None:
        """Resend the current offset to a process that has just connected."""
        if self._active_steps.get(process):
            self._send_offset(process, self._offset_ms(process))

    def _end_step(self, step: FaultStep) -> None:
        for name, steps in self._active_steps.items():
            if step in steps:
                steps.remove(step)
                self._announce_change(name, step, is_start=False)

    def _announce_change(self, process: str, step: FaultStep, *, is_start: bool) -> None:
        """Send a process its new offset after a skew has started or ended, and expect an acknowledgement."""
        self._unconfirmed.setdefault(process, []).append((self._offset_ms(process), step, is_start))
        self._send_offset(process, self._offset_ms(process))

    def _offset_ms(self, process: str) -> float:
        return sum(step.skew_ms for step in self._active_steps[process])
