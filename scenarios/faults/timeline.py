"""When each step of a run's faults begins: upon an event, or at its time; what it then does is for processes or for links.

Law 1: a step at a failpoint is armed before the workload begins and done by the process itself; the others are done here.
Law 2: a step at the time 0 is in force before the workload begins.
Law 3: nothing is begun or undone after `close`; what stands then is over.
Law 4: a step that names a role which nobody has begins as soon as somebody has it: in a storm there may be no leader to kill.
"""

from __future__ import annotations

import asyncio
import signal
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import Any

import msgspec

from cluster.core.errors import UsageError
from scenarios.card.faults import ON_LINKS, Fault, Verb
from scenarios.card.links import pairs_of, read_sides
from scenarios.card.parts import Trigger
from scenarios.faults.clocks import ClockFaults
from scenarios.faults.links import Edge, LinkFaults, values_of
from scenarios.faults.log import BY_HAND, FaultLog, Step, steps_of
from scenarios.faults.processes import ProcessFaults
from scenarios.lines import LineFile, now_ns
from scenarios.process_messages import Arm
from scenarios.records import HAND

EARLY_MS = 0.5  # that a timer may be
NOBODY_MS = 20.0  # until a role that nobody had is looked for again


def _itself(word: str) -> tuple[str, ...]:
    return (word,)


def _do_nothing(process: str, order: object) -> None:
    """For timelines without such a step."""


def _trigger_of_step(step: Step) -> tuple[object, ...]:
    """Steps that begin together have it in common. What holds a process up at a failpoint stands there from the beginning."""
    if step.fault.do == "delay":
        return (0.0, None, 1, 0.0)
    return (step.at_ms, step.on, step.fault.nth, step.after_ms)


class Actuators(msgspec.Struct, frozen=True):
    """How a timeline acts. `members`: who is meant by a word of a target (`kv.leader`) just now; `UsageError` if nobody is."""

    send: Callable[[str, signal.Signals], None]
    restart: Callable[[str], bool]
    edges: tuple[Edge, ...] = ()
    members: Callable[[str], tuple[str, ...]] = _itself
    skew: Callable[[str, float], None] = _do_nothing
    arm: Callable[[str, Arm], None] = _do_nothing


class Timeline:
    """It hears of everything: words of processes, reports of the kernel, edges that act by new rules."""

    def __init__(
        self, faults: tuple[Fault, ...], toggles: Mapping[str, str], scale: float, file: LineFile, actuators: Actuators
    ) -> None:
        self._steps = steps_of(faults, toggles, scale)
        self._by_index = {step.index: step for step in self._steps}
        self._members = actuators.members
        self.arm_process = actuators.arm
        self.log = FaultLog(file)
        self.processes = ProcessFaults(self.log, actuators.send, actuators.restart, self.later)
        self.clocks = ClockFaults(self.log, actuators.skew, self.later)
        self.links = LinkFaults(self.log, actuators.edges, self.later)
        self._heard: Counter[tuple[str, str]] = Counter()  # (event, process) -> how often, over all its lives
        self._hits: Counter[tuple[int, str]] = Counter()  # (step, value) -> how often, at a failpoint
        self._steps_to_come = [
            step for step in self._steps if step.at_ms is not None
        ]  # to come, whatever the workload does
        self._timers: set[asyncio.TimerHandle] = set()
        self._closed = False
        self._by_hand = 0
        # Who decides whether a step of the card happens (`happen`, `skip_steps`), and the process that has stopped for it; None: all of
        # them do.
        self.ask: Callable[[tuple[Step, ...], str], None] | None = None
        self._asked: set[Step] = set()
        self._chosen: set[Step] = set()  # that somebody lets happen

    def adopt(self, fault: Fault, **numbers: Any) -> Step:
        """A step that somebody at a keyboard asks for, done and heard of by the same code as the card's. `numbers`: as in `Step`."""
        self._by_hand += 1
        blank: dict[str, Any] = {
            "on": None,
            "at_ms": None,
            "after_ms": 0.0,
            "ms": None,
            "delay_ms": 0.0,
            "jitter_ms": 0.0,
        }
        step = Step(BY_HAND - self._by_hand, fault, **{**blank, **numbers})
        self._by_index[step.index] = step
        return step

    def arm_by_hand(self, event: str, process: str, do: Verb, ms: float | None) -> Arm:
        """The next time that this process comes to that failpoint, also if that is in its next life."""
        nth = self._heard[event, process] + 1
        step = self.adopt(
            Fault(do=do, target=process, on=HAND, nth=nth), on=Trigger("failpoint", event, process), ms=ms
        )
        self._steps = (*self._steps, step)
        arm = self._arm(step)
        assert arm is not None
        return arm

    # ---- beginning ----------------------------------------------------------------------------------------------

    def set_up(self) -> None:
        """Before the workload: law 2."""
        for step in self._steps:
            if step.at_ms == 0 or (step.fault.do == "delay" and self._needs_decision(step)):
                self._begin(step)

    def go(self) -> None:
        """The workload begins."""
        for step in self._steps:
            if step.at_ms:
                self.later(step.at_ms, lambda step=step: self._begin(step))  # type: ignore[misc]

    @property
    def coming(self) -> set[str]:
        """Steps that are certain to come and have not landed yet: a run is not over before them."""
        return {f"fault[{step.index}]" for step in self._steps_to_come if not self.log.has_landed(step)}

    @property
    def not_in_force(self) -> set[str]:
        """Of those that should be before the workload begins (law 2)."""
        return {
            f"fault[{step.index}]" for step in self._steps_to_come if step.at_ms == 0 and not self.log.has_landed(step)
        }

    def arms(self, process: str) -> list[Arm]:
        """What a process must be armed with before it goes: in its second life, what is still to come."""
        arms = (
            self._arm(step)
            for step in self._steps
            if step.on and step.on.kind == "failpoint" and step.on.process == process
        )
        return [arm for arm in arms if arm is not None]

    def _arm(self, step: Step) -> Arm | None:
        assert step.on is not None
        fault = step.fault
        nth = step.fault.nth
        if fault.do == "delay" and self._needs_decision(step):
            return None
        for field, values in fault.where.items():
            left = {value: fault.hits - self._hits[step.index, value] for value in values}
            left = {value: count for value, count in left.items() if count > 0}
            return (
                Arm(step.on.event, fault.do, 1, fault.hold, step.index, step.ms or 0.0, field, left) if left else None
            )
        nth -= self._heard[step.on.event, step.on.process]
        do = "pause" if self._needs_decision(step) else fault.do
        return Arm(step.on.event, do, nth, fault.hold, step.index, step.ms or 0.0) if nth > 0 else None

    def heard(self, event: str, process: str) -> None:
        """A process traced something: perhaps a step is due."""
        self._heard[event, process] += 1
        for step in self._steps:
            on = step.on
            if on is None or on.kind != "trace" or (on.event, on.process) != (event, process):
                continue
            if step.fault.nth == self._heard[event, process]:
                self._begin_after(step, step.after_ms)

    def acting(self, process: str, index: int, value: str) -> None:
        """At a failpoint a process is doing it in this moment."""
        step = self._by_index[index]
        self._hits[index, value] += 1
        if self.ask is not None and self._needs_decision(step):
            self.ask((step,), process)
        elif step.fault.do == "delay":
            self.log.hit(step, value, now_ns() // 1_000)
        else:
            self.processes.begin(step, (process,), by_itself=True)

    def _begin_after(self, step: Step, ms: float) -> None:
        self._steps_to_come.append(step)
        if ms:
            self.later(ms, lambda: self._begin(step))
        else:
            self._begin(step)

    def _begin(self, step: Step) -> None:
        if self._closed or step in self._asked:
            return
        if self.ask is not None and self._needs_decision(step):
            together = tuple(one for one in self._steps if _trigger_of_step(one) == _trigger_of_step(step))
            self._asked.update(together)
            self.ask(together, "")
        else:
            self._do(step)

    def happen(self, step: Step, process: str = "") -> None:
        """Somebody was asked and wants it. `process`: it has stopped at the line where it would do it to itself."""
        self._chosen.add(step)
        if step.fault.do == "delay":
            assert step.on is not None
            arm = self._arm(step)
            assert arm is not None
            self.arm_process(step.on.process, arm)
        elif process:
            self.processes.begin(step, (process,))
        else:
            self._do(step)

    def _needs_decision(self, step: Step) -> bool:
        """Whether somebody is to be asked first."""
        return self.ask is not None and not step.by_hand and step not in self._chosen

    def skip_steps(self, steps: Iterable[Step]) -> None:
        """Somebody was asked: these do not happen."""
        spared = {*steps}
        self._steps_to_come = [step for step in self._steps_to_come if step not in spared]

    def _do(self, step: Step) -> None:
        try:
            self._act(step)
        except UsageError:  # nobody has the role just now: it begins when somebody has, or never
            self.later(NOBODY_MS, lambda: self._do(step))

    def _act(self, step: Step) -> None:
        if step.fault.do == "skew":
            self.clocks.begin(step, self._members(step.fault.target))
            return
        if step.fault.do not in ON_LINKS:
            self.processes.begin(step, self._members(step.fault.target))
            return
        sides = read_sides(step.fault.target)
        assert sides is not None
        self.links.begin(step, pairs_of(sides, self._members))

    # ---- what is heard ------------------------------------------------------------------------------------------

    def applied(self, edge: str, version: int) -> None:
        self.links.applied(edge, version, now_ns() // 1_000)

    def caught(self, index: int, value: str) -> None:
        """A proxy ate or held an answer."""
        step = self._by_index[index]
        self.log.hit(step, value, now_ns() // 1_000)
        self._hits[index, value] += 1
        if step.fault.on == HAND and all(self._hits[index, one] >= step.fault.hits for one in values_of(step.fault)):
            self.links.end(step)  # it was asked for so many, and has them

    # ---- the end ------------------------------------------------------------------------------------------------

    def close(self) -> None:
        self._closed = True
        for timer in self._timers:
            timer.cancel()
        self.log.close(now_ns() // 1_000)

    def later(self, ms: float, do: Callable[[], None]) -> None:
        """After so many milliseconds, unless the run is over."""

        due_ns = now_ns() + round(ms * 1e6)

        def now() -> None:
            self._timers.discard(timer)
            left_ms = (due_ns - now_ns()) / 1e6
            if left_ms > EARLY_MS:  # the run stood still meanwhile
                self.later(left_ms, do)
            else:
                do()

        if not self._closed:
            timer = asyncio.get_running_loop().call_later(ms / 1_000, now)
            self._timers.add(timer)
