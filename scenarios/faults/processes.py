"""Faults of processes: signals out, and what the kernel says of them back in.

Law 1: nothing has landed before the parent of the process was told so by the kernel.
Law 2: a process that several steps hold still is continued when the last of them is over, and one that several have ended is started
again when the last of them is over, whoever ended it first. A kill without a time waits for nobody: another step, or a hand, may undo it.
Law 3: a stop or an end that no step asked for is somebody else's: neither logged nor undone here.
"""

from __future__ import annotations

import signal
from collections.abc import Callable, Iterable
from typing import Literal

from scenarios.faults.log import FaultLog, Later, Step
from scenarios.lines import now_ns

State = Literal["up", "paused", "gone"]
_SIGNALS = {"pause": signal.SIGSTOP, "kill": signal.SIGKILL, "term": signal.SIGTERM}
_ENDS = ("kill", "term")


class ProcessFaults:
    """`send(process, signal)`; `restart(process)` is False when it runs, or cannot be run again."""

    def __init__(
        self, log: FaultLog, send: Callable[[str, signal.Signals], None], restart: Callable[[str], bool], later: Later
    ) -> None:
        self._log = log
        self._send = send
        self._restart = restart
        self._later = later
        self.states: dict[str, State] = {}  # of every process that the kernel ever told of
        self._requested: dict[str, list[Step]] = {}  # process -> steps that the kernel has not yet confirmed
        self._pauses: dict[str, list[Step]] = {}  # process -> pauses that are not over
        self._waking: set[str] = set()  # sent a SIGCONT, not yet seen to run
        self._healed: set[str] = set()  # of these, whom somebody at a keyboard has freed from what he had not done
        self._keeping_down: dict[
            str, list[Step]
        ] = {}  # process -> steps that keep it so, and are over when it runs again

    def begin(self, step: Step, names: Iterable[str], *, by_itself: bool = False) -> None:
        """`by_itself`: at a failpoint the process is doing it already."""
        names = tuple(names)
        self._log.begin(step, names)
        for name in names:
            self._requested.setdefault(name, []).append(step)
            if by_itself:
                continue
            if step.fault.do == "restart":
                if not self._restart(name):
                    self._requested[name].remove(step)
            elif step.fault.do == "pause" and self._pauses.get(name) and name not in self._waking:
                self.stopped(name, now_ns() // 1_000)  # the kernel has nothing to say of one that stands still already
            elif step.fault.do in _ENDS and self.states.get(name) == "gone":
                self._take_requested(name, step.fault.do)
                self._process_ended(step, name, now_ns() // 1_000)  # nor of one that is dead
            else:
                self._send(name, _SIGNALS[step.fault.do])

    def stopped(self, name: str, at_us: int) -> bool:
        """Whether a step asked for it."""
        self.states[name] = "paused"
        asked = self._take_requested(name, "pause")
        for step in asked:
            self._pauses.setdefault(name, []).append(step)
            self._log.landed(step, name, at_us)
            if step.ms is not None:
                self._later(step.ms, lambda step=step: self._release(step, name))  # type: ignore[misc]
        return bool(asked)

    def _release(self, step: Step, name: str) -> None:
        held = self._pauses.get(name, [])
        if step not in held:
            return
        if len(held) == 1:
            self._wake(name)
        else:
            held.remove(step)
            self._log.ended(step, name, now_ns() // 1_000)

    def heal(self, name: str) -> None:
        """By hand: it goes on, whoever holds it. That is a deed of its own where it was no hand that held it."""
        if not any(step.by_hand for step in self._pauses.get(name, ())):
            self._healed.add(name)
        self._wake(name)

    def _wake(self, name: str) -> None:
        self._waking.add(name)
        self._send(name, signal.SIGCONT)

    def continued(self, name: str, at_us: int) -> None:
        self.states[name] = "up"
        if name in self._healed:
            self._log.done_by_hand("heal", name, at_us)
        self._free(name, at_us)

    def _free(self, name: str, at_us: int) -> None:
        self._waking.discard(name)
        self._healed.discard(name)
        for step in self._pauses.pop(name, []):
            self._log.ended(step, name, at_us)

    def exited(self, name: str, status: int, at_us: int) -> bool:
        """Whether a step asked for it."""
        asked = [
            *(self._take_requested(name, "kill") if status == -signal.SIGKILL else []),
            *self._take_requested(name, "term"),
        ]
        self.states[name] = "gone"
        for step in asked:
            self._process_ended(step, name, at_us)
        self._free(name, at_us)  # the dead are not held any more
        return bool(asked)

    @property
    def paused_processes(self) -> frozenset[str]:
        """Whom a step holds still, though the kernel has not said so."""
        return frozenset(name for name, due in self._requested.items() if any(step.fault.do == "pause" for step in due))

    def ends(self, name: str) -> bool:
        """Whether a step has asked for its end, and the kernel has not confirmed it."""
        return any(step.fault.do in _ENDS for step in self._requested.get(name, ()))

    def _process_ended(self, step: Step, name: str, at_us: int) -> None:
        self._log.landed(step, name, at_us)
        if step.ms is not None or step.by_hand:
            self._keeping_down.setdefault(name, []).append(step)
        if step.ms is not None:
            self._later(step.ms, lambda: self._restart_when_due(step, name))

    def _restart_when_due(self, step: Step, name: str) -> None:
        down = self._keeping_down.get(name, [])
        if step not in down:
            return
        if any(other.ms is not None for other in down if other is not step):
            down.remove(step)
            self._log.ended(step, name, now_ns() // 1_000)
        else:
            self._restart(name)

    def started(self, name: str, at_us: int) -> None:
        self.states[name] = "up"
        for step in self._keeping_down.pop(name, []):
            self._log.ended(step, name, at_us)
        for step in self._take_requested(name, "restart"):
            self._log.landed(step, name, at_us)
        self._requested.pop(name, None)  # asked of its former life

    def _take_requested(self, name: str, do: str) -> list[Step]:
        due = self._requested.get(name, [])
        self._requested[name] = [step for step in due if step.fault.do != do]
        return [step for step in due if step.fault.do == do]
