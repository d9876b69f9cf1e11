"""Injects the process faults of an incident run: sends signals, and tracks the state changes that the kernel reports.

This module handles four types: pause (SIGSTOP), kill (SIGKILL), term (SIGTERM) and restart. `begin` requests the state
change, and the `on_*` methods receive the kernel's confirmation. A step with a duration is undone afterwards, by
resuming or restarting the process.

Invariants:
- A step is logged only when the kernel has reported the state change, or the process is already in that state.
- A process that several steps paused is resumed when the last of those steps ends.
- A process that several steps killed is restarted when the last of their durations has elapsed. A kill step without a
  duration neither causes nor prevents a restart.
- A stop or exit that no step requested is neither logged nor undone here.
"""

import signal
from collections.abc import Callable, Iterable
from typing import Literal

from scenarios.faults.log import CallLater, FaultLog
from scenarios.faults.steps import FaultStep
from scenarios.record_writer import now_ns

ProcessState = Literal["up", "paused", "gone"]
_SIGNALS = {"pause": signal.SIGSTOP, "kill": signal.SIGKILL, "term": signal.SIGTERM}
_EXIT_FAULTS = ("kill", "term")


class ProcessFaults:
    """Applies pause, kill, term and restart steps.

    Args:
        send_signal: Sends a signal to the named process.
        restart: Starts the named process again. Returns False if it is running or cannot be started.
        call_later: Calls a function after a delay in milliseconds.

    Attributes:
        states: The last reported state of each process. "gone" means that it has exited.
    """

    def __init__(
        self,
        log: FaultLog,
        send_signal: Callable[[str, signal.Signals], None],
        restart: Callable[[str], bool],
        call_later: CallLater,
    ) -> None:
        self._log = log
        self._send_signal = send_signal
        self._restart = restart
        self._call_later = call_later
        self.states: dict[str, ProcessState] = {}  # every process that the kernel has reported on
        self._requested: dict[str, list[FaultStep]] = {}  # process -> steps that the kernel has not yet confirmed
        self._pauses: dict[str, list[FaultStep]] = {}  # process -> active pauses
        self._resuming: set[str] = set()  # SIGCONT sent but not yet confirmed
        self._healed: set[str] = set()  # those of `_resuming` that the user resumed from a pause of the spec
        self._keeping_down: dict[str, list[FaultStep]] = {}  # process -> kill steps that end when it restarts

    def begin(self, step: FaultStep, processes: Iterable[str], *, is_already_signaled: bool = False) -> None:
        """Start a step on the given processes.

        Set `is_already_signaled` if the signal comes from elsewhere, such as a failpoint in the process's own code.
        This method then sends no signal.
        """
        processes = tuple(processes)
        self._log.begin(step, processes)
        for name in processes:
            self._requested.setdefault(name, []).append(step)
            if is_already_signaled:
                continue
            if step.fault.do == "restart":
                if not self._restart(name):
                    self._requested[name].remove(step)
            elif step.fault.do == "pause" and self._pauses.get(name) and name not in self._resuming:
                self.on_stopped(name, now_ns() // 1_000)  # the kernel reports nothing for an already stopped process
            elif step.fault.do in _EXIT_FAULTS and self.states.get(name) == "gone":
                self._pop_unconfirmed_steps(name, step.fault.do)
                self._confirm_exit_step(step, name, now_ns() // 1_000)  # nor for one that has already exited
            else:
                self._send_signal(name, _SIGNALS[step.fault.do])

    def on_stopped(self, name: str, at_us: int) -> bool:
        """Record that a process stopped. Return whether a step requested it."""
        self.states[name] = "paused"
        requested = self._pop_unconfirmed_steps(name, "pause")
        for step in requested:
            self._pauses.setdefault(name, []).append(step)
            self._log.confirm_start(step, name, at_us)
            if step.duration_ms is not None:
                self._call_later(step.duration_ms, lambda step=step: self._end_pause_step(step, name))  # type: ignore[misc]
        return bool(requested)

    def _end_pause_step(self, step: FaultStep, name: str) -> None:
        """End one pause step, and resume the process unless another step still pauses it."""
        held = self._pauses.get(name, [])
        if step not in held:
            return
        if len(held) == 1:
            self._send_sigcont(name)
        else:
            held.remove(step)
            self._log.confirm_end(step, name, now_ns() // 1_000)

    def heal(self, name: str) -> None:
        """Resume a paused process at the user's request.

        If the incident spec planned the pause, ending it early changes the run, so this is logged as a manual action.
        """
        if not any(step.is_manual for step in self._pauses.get(name, ())):
            self._healed.add(name)
        self._send_sigcont(name)

    def _send_sigcont(self, name: str) -> None:
        self._resuming.add(name)
        self._send_signal(name, signal.SIGCONT)

    def on_continued(self, name: str, at_us: int) -> None:
        """Record that a process resumed, which ends all of its pauses."""
        self.states[name] = "up"
        if name in self._healed:
            self._log.log_manual_action("heal", name, at_us)
        self._confirm_pauses_ended(name, at_us)

    def _confirm_pauses_ended(self, name: str, at_us: int) -> None:
        self._resuming.discard(name)
        self._healed.discard(name)
        for step in self._pauses.pop(name, []):
            self._log.confirm_end(step, name, at_us)

    def on_exited(self, name: str, status: int, at_us: int) -> bool:
        """Record that a process exited. Return whether a step requested it."""
        requested = [
            *(self._pop_unconfirmed_steps(name, "kill") if status == -signal.SIGKILL else []),
            *self._pop_unconfirmed_steps(name, "term"),
        ]
        self.states[name] = "gone"
        for step in requested:
            self._confirm_exit_step(step, name, at_us)
        self._confirm_pauses_ended(name, at_us)  # an exit also ends all pauses
        return bool(requested)

    @property
    def pending_pauses(self) -> frozenset[str]:
        """The processes with a requested pause that the kernel has not confirmed yet."""
        return frozenset(name for name, due in self._requested.items() if any(step.fault.do == "pause" for step in due))

    def is_exit_pending(self, name: str) -> bool:
        """Return whether a step has requested the process's exit and the kernel has not confirmed it yet."""
        return any(step.fault.do in _EXIT_FAULTS for step in self._requested.get(name, ()))

    def _confirm_exit_step(self, step: FaultStep, name: str, at_us: int) -> None:
        """Log that a kill or term step took effect, and schedule the restart if the step has a duration."""
        self._log.confirm_start(step, name, at_us)
        if step.duration_ms is not None or step.is_manual:
            self._keeping_down.setdefault(name, []).append(step)
        if step.duration_ms is not None:
            self._call_later(step.duration_ms, lambda: self._restart_when_due(step, name))

    def _restart_when_due(self, step: FaultStep, name: str) -> None:
        """Restart the process at the end of a step, unless another step with a duration still keeps it down."""
        down = self._keeping_down.get(name, [])
        if step not in down:
            return
        if any(other.duration_ms is not None for other in down if other is not step):
            down.remove(step)
            self._log.confirm_end(step, name, now_ns() // 1_000)
        else:
            self._restart(name)

    def on_started(self, name: str, at_us: int) -> None:
        """Record that a process started, which ends the steps that killed it and confirms those that restart it."""
        self.states[name] = "up"
        for step in self._keeping_down.pop(name, []):
            self._log.confirm_end(step, name, at_us)
        for step in self._pop_unconfirmed_steps(name, "restart"):
            self._log.confirm_start(step, name, at_us)
        self._requested.pop(name, None)  # these were meant for the previous incarnation

    def _pop_unconfirmed_steps(self, name: str, fault_type: str) -> list[FaultStep]:
        """Remove and return the process's unconfirmed steps of this fault type."""
        due = self._requested.get(name, [])
        self._requested[name] = [step for step in due if step.fault.do != fault_type]
        return [step for step in due if step.fault.do == fault_type]
