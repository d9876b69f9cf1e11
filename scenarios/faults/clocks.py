"""Faults of wall clocks: a process is told how far its own is off, and its word that it goes by it comes back.

Law 1: only what a process reads as the time of day changes; its timers, and all records, go by true time.
Law 2: skews that overlap add up.
Law 3: a process that ended has lost its skew, and in its next life a step that stands is told again.
"""

from __future__ import annotations

from collections.abc import Callable, Container, Iterable

from cluster.commands.model import Command, Skew
from cluster.commands.quantities import write_duration
from cluster.core.errors import UsageError
from scenarios.card.faults import Fault
from scenarios.faults.log import FaultLog, Later, Step
from scenarios.lines import now_ns
from scenarios.records import HAND


class ClockFaults:
    """`tell(process, skew_ms)` is answered by `skewed` once the process goes by it."""

    def __init__(self, log: FaultLog, tell: Callable[[str, float], None], later: Later) -> None:
        self._log = log
        self._tell = tell
        self._later = later
        self._active_steps: dict[str, list[Step]] = {}
        self._by_hand: list[Step] = []
        self._unconfirmed: dict[
            str, list[tuple[float, Step, bool]]
        ] = {}  # process -> (skew, the step, whether it begins)

    def obey(self, command: Command, adopt: Callable[..., Step], have_clocks: Container[str]) -> str:
        """What somebody at a keyboard asks for, done like the card's own steps; "" when it is no matter of clocks. Raises `UsageError`."""
        if not isinstance(command, Skew):
            return ""
        for name in command.targets:
            if name not in have_clocks:
                raise UsageError(
                    f"cannot skew {name}: only the incident's running application processes have an adjustable clock"
                )
        skew_ms = command.skew_us / 1_000
        ms = command.for_us / 1_000 if command.for_us else None
        fault = Fault(do="skew", target=" ".join(command.targets), on=HAND, skew_ms=skew_ms)
        step = adopt(fault, ms=ms, skew_ms=skew_ms)
        self._by_hand.append(step)
        self.begin(step, command.targets)
        return f"skew {fault.target} {write_duration(command.skew_us)}"

    def heal(self, targets: tuple[str, ...]) -> str:
        """Those made by hand, "" when there is none; the card's own end at their time."""
        over = [step for step in self._by_hand if not targets or {*targets} & {*step.fault.target.split()}]
        standing = [step for step in over if any(step in steps for steps in self._active_steps.values())]
        self._by_hand = [step for step in self._by_hand if step not in over]
        for step in standing:
            self._end(step)
        return f"heal {', '.join(step.fault.target for step in standing)}" if standing else ""

    def begin(self, step: Step, names: Iterable[str]) -> None:
        names = tuple(names)
        self._log.begin(step, names)
        for name in names:
            self._active_steps.setdefault(name, []).append(step)
            self._ask(name, step, begins=True)

    def skewed(self, name: str, skew_ms: float) -> None:
        """Everything that was asked up to this skew is in force."""
        asked = self._unconfirmed.get(name, [])
        while asked:
            skew, step, begins = asked.pop(0)
            if not begins:
                self._log.ended(step, name, now_ns() // 1_000)
            elif self._log.landed(step, name, now_ns() // 1_000) and step.ms is not None:
                self._later(step.ms, lambda step=step: self._end(step))  # type: ignore[misc]
            if skew == skew_ms:
                return

    def welcome(self, name: str) -> None:
        """A process has said hello (Law 3)."""
        if self._active_steps.get(name):
            self._tell(name, self._skew_ms(name))

    def _end(self, step: Step) -> None:
        for name, steps in self._active_steps.items():
            if step in steps:
                steps.remove(step)
                self._ask(name, step, begins=False)

    def _ask(self, name: str, step: Step, *, begins: bool) -> None:
        self._unconfirmed.setdefault(name, []).append((self._skew_ms(name), step, begins))
        self._tell(name, self._skew_ms(name))

    def _skew_ms(self, name: str) -> float:
        return sum(step.skew_ms for step in self._active_steps[name])
