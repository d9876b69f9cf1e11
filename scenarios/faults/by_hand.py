"""What somebody at a keyboard does to a run: the operators' verbs become steps, which are done, logged and undone like the card's own.

Law 1: asked is not done: a line is written when the kernel, an edge or a process confirms it.
Law 2: every fault made by hand is marked as such, so the run is never taken for one that was left alone.
"""

from __future__ import annotations

from collections.abc import Callable, Container

from cluster.commands.model import Arm, Command, Crash, Heal, Pause, Restart, Resume, SetToggle, Thaw, Type
from cluster.core.errors import UsageError
from scenarios import process_messages as control
from scenarios.card.faults import Fault, Verb
from scenarios.faults.links_by_hand import LinksByHand
from scenarios.faults.timeline import Timeline
from scenarios.lines import now_ns
from scenarios.records import HAND

VERBS = "pause, resume, crash, restart, partition, isolate, latency, loss, drop-response, hold-response, skew, arm, type, heal and set"
_STATE_WORDS = {"up": "is running", "paused": "is paused", "gone": "is down"}


class ByHand:
    """`own`: the processes of the card, which have clocks; `order(process, …)` and `turn(toggle, value)` are how it acts besides faults."""

    def __init__(
        self,
        timeline: Timeline,
        links: LinksByHand,
        own: Container[str],
        order: Callable[[str, control.Order], None],
        turn: Callable[[str, str], None],
    ) -> None:
        self._timeline = timeline
        self._processes = timeline.processes
        self._links = links
        self._own = own
        self._order = order
        self._turn = turn

    def obey(self, command: Command) -> str:
        """Returns what is being done. Raises `UsageError` for what a run cannot have done to it."""
        match command:
            case Pause(targets=targets, for_us=for_us):
                return self._begin("pause", targets, ("up",), for_us)
            case Crash(targets=targets, for_us=for_us):
                return self._begin("kill", targets, ("up", "paused"), for_us)
            case Restart(targets=targets):
                return self._begin("restart", targets, ("gone",))
            case Resume(targets=targets):
                return self._resume(targets)
            case Thaw():
                return self._resume(
                    tuple(name for name, state in sorted(self._processes.states.items()) if state == "paused")
                )
            case Heal():
                return self._heal(command)
            case Arm():
                return self._arm(command)
            case SetToggle(toggle=toggle, value=value):
                self._turn(toggle, value)
                self._timeline.log.done_by_hand("set", f"{toggle}={value}", now_ns() // 1_000)
                return f"{toggle} set to {value}"
            case Type(editor=editor, text=text):
                self._check(editor, ("up",))
                self._order(editor, control.Type(text))
                self._timeline.log.done_by_hand("type", editor, now_ns() // 1_000)
                return f"{editor} types {text}"
        if said := self._links.obey(command) or self._timeline.clocks.obey(
            command, self._timeline.adopt, self._with_clocks()
        ):
            return said
        raise UsageError(f"{type(command).__name__.lower()} is not available in an incident run; use {VERBS}")

    def _with_clocks(self) -> set[str]:
        return {name for name, state in self._processes.states.items() if state != "gone" and name in self._own}

    def _check(self, name: str, states: tuple[str, ...]) -> None:
        state = self._processes.states.get(name, "")
        if state not in states:
            raise UsageError(f"{name} {_STATE_WORDS.get(state, 'has not started')}")

    def _begin(self, do: Verb, targets: tuple[str, ...], states: tuple[str, ...], for_us: int = 0) -> str:
        for name in targets:
            self._check(name, states)
        for name in targets:
            step = self._timeline.adopt(Fault(do=do, target=name, on=HAND), ms=for_us / 1_000 if for_us else None)
            self._processes.begin(step, (name,))
        return f"{do} {' '.join(targets)}"

    def found_stopped(self, name: str, at_us: int) -> None:
        """Neither the card nor a seat asked for it: it was a signal from outside, and the run is no less changed by it."""
        self._processes.begin(self._timeline.adopt(Fault(do="pause", target=name, on=HAND)), (name,), by_itself=True)
        self._processes.stopped(name, at_us)

    def _resume(self, targets: tuple[str, ...]) -> str:
        """End the pauses of these processes. Unlike `heal`, this leaves link and clock faults active."""
        if not targets:
            raise UsageError("nothing to resume: no process is paused")
        for name in targets:
            self._check(name, ("paused",))
        for name in targets:
            self._processes.heal(name)
        return f"resume {' '.join(targets)}"

    def _heal(self, command: Heal) -> str:
        """Links, clocks and processes: what was done by hand is over, and whoever stands still goes on."""
        if command.ids:
            raise UsageError("faults in an incident run have no IDs: use heal all, or heal PROCESS")
        done = [self._links.heal(command.targets), self._timeline.clocks.heal(command.targets)]
        states = sorted(self._processes.states.items())
        paused = [
            name for name, state in states if state == "paused" and (not command.targets or name in command.targets)
        ]
        for name in paused:
            self._processes.heal(name)
        if paused:
            done.append(f"heal {' '.join(paused)}")
        if not any(done):
            raise UsageError("nothing to heal: no process is paused and no manual fault is active")
        return "; ".join(filter(None, done))

    def _arm(self, command: Arm) -> str:
        name = command.process
        if self._processes.states.get(name, "gone") == "gone":
            raise UsageError(f"cannot arm a failpoint: {name} is not running")
        do: Verb = "kill" if command.action == "crash" else command.action  # type: ignore[assignment]
        ms = command.for_us / 1_000 if command.for_us else None
        self._order(name, self._timeline.arm_by_hand(command.failpoint, name, do, ms))
        return f"armed: {command.predicted_effect()}"
