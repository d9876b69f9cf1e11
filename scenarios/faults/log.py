"""Writes `faults.jsonl`, the log of the faults that took effect in an incident run.

Each fault of a run is a step (`FaultStep`), such as "pause w1 for 3 s". A step either comes from the incident spec or
is manual, which means that the user entered it. Its targets are the processes or proxies that it acts on. The log has a
line for each phase that a step reaches:

- "chosen": the user approved the step, in a run that prompts before each fault.
- "landed": all targets have confirmed that the step is in effect. A step that never took effect has no such line.
- "hit": the step affected one operation, for example by dropping one RPC response. A step can have many hits.
- "ended": all targets have confirmed that the step is no longer in effect, or the run has ended.

The lines are in time order, which can vary between runs. To check that two runs had the same faults, compare their
`comparable_log`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

import msgspec

from scenarios.record_writer import LineFile, now_ns
from scenarios.records import MANUAL_TRIGGER, Records
from scenarios.spec.faults import LINK_FAULTS, RESPONSE_FAULTS, Fault
from scenarios.spec.parts import Trigger, duration_ms, parse_trigger
from scenarios.spec.settings import condition_holds

CallLater = Callable[[float, Callable[[], None]], None]  # calls back after a delay in ms, unless the run has ended
# The step number that the log shows for all manual steps. In memory, they have the indexes -2, -3 and so on.
MANUAL_INDEX = -1
_PHASES = ("chosen", "landed", "hit", "ended")
_FIELDS_VARYING_BETWEEN_RUNS = ("mono_ns", "who")


class FaultStep(msgspec.Struct, frozen=True, eq=False):
    """A fault with its durations evaluated for this run. Steps are compared by identity.

    Attributes:
        index: The fault's position in the spec; negative for a manual fault.
        trigger: The event in a process that starts the fault. None if it starts at `at_ms` or on the user's command.
        at_ms: The start time, counted from the start of the workload; None if the step is not timed.
        after_ms: The delay between the triggering event and the fault.
        duration_ms: How long the fault lasts, or None for no time limit. For a fault that holds back RPC responses,
            this is the delay of each response instead.
        delay_ms, jitter_ms: The latency and jitter that a latency fault adds to its links.
        skew_ms: The wall clock offset of a skew fault.
    """

    index: int
    fault: Fault
    trigger: Trigger | None
    at_ms: float | None
    after_ms: float
    duration_ms: float | None
    delay_ms: float
    jitter_ms: float
    skew_ms: float = 0.0

    @property
    def is_manual(self) -> bool:
        """Whether the user injected this step, and may therefore also undo it."""
        return self.index <= MANUAL_INDEX

    @property
    def has_end(self) -> bool:
        """Whether the step can have an "ended" line. A connection reset, for example, is instantaneous and has none."""
        return (
            self.duration_ms is not None
            or self.fault.do == "pause"
            or (self.fault.do in LINK_FAULTS and self.fault.do != "reset")
        )

    @property
    def undone_after_ms(self) -> float | None:
        """The time from the step's start until it is undone, or None if no timer undoes it."""
        # A fault that drops or holds back RPC responses is limited by its number of hits, not by time.
        return None if self.fault.do in RESPONSE_FAULTS else self.duration_ms


def build_steps(faults: Iterable[Fault], settings: Mapping[str, str], scale: float) -> tuple[FaultStep, ...]:
    """Build the steps of the faults that these settings enable, keeping their indexes in the spec."""

    def evaluate_ms(text: str | float) -> float:
        return duration_ms(text, settings, scale)

    return tuple(
        FaultStep(
            index,
            fault,
            parse_trigger(fault.on) if fault.on else None,
            None if fault.at_ms is None else evaluate_ms(fault.at_ms),
            evaluate_ms(fault.after_ms),
            None if fault.ms == "" else evaluate_ms(fault.ms),
            evaluate_ms(fault.delay_ms),
            evaluate_ms(fault.jitter_ms),
            fault.skew_ms * scale,
        )
        for index, fault in enumerate(faults)
        if condition_holds(fault.when, settings)
    )


class FaultLog:
    """Collects the confirmations of each step's targets, and writes a line once all have confirmed."""

    def __init__(self, file: LineFile) -> None:
        self._file = file
        self._targets: dict[FaultStep, tuple[str, ...]] = {}
        self._awaiting_start: dict[FaultStep, set[str]] = {}
        self._awaiting_end: dict[FaultStep, set[str]] = {}
        self._landed: set[FaultStep] = set()

    def begin(self, step: FaultStep, targets: Iterable[str]) -> None:
        """Register the targets that must confirm the step's start and, later, its end."""
        self._targets[step] = tuple(sorted(targets))
        self._awaiting_start[step] = set(self._targets[step])

    def confirm_start(self, step: FaultStep, target: str, at_us: int) -> bool:
        """Record that the step is in effect on one target. Return whether that target was the last one outstanding."""
        waiting = self._awaiting_start.get(step, set())
        waiting.discard(target)
        if waiting or step not in self._awaiting_start:
            return False
        del self._awaiting_start[step]
        self._landed.add(step)
        self._write_line(step, "landed", at_us, who=self._targets[step])
        if step.has_end or step.is_manual:
            self._awaiting_end[step] = set(self._targets[step])
        return True

    def has_started(self, step: FaultStep) -> bool:
        """Return whether all targets have confirmed that the step is in effect."""
        return step in self._landed

    def log_hit(self, step: FaultStep, value: str, at_us: int) -> None:
        """Log that a step affected one operation.

        If the step applies only to certain operations, `value` identifies this one, for example by its order ID.
        Otherwise `value` is "".
        """
        self._write_line(step, "hit", at_us, value=value)

    def confirm_end(self, step: FaultStep, target: str, at_us: int) -> None:
        """Record that the step has ended on one target, and log its end once it has ended on all."""
        if step in self._awaiting_end:
            self._awaiting_end[step].discard(target)
            if not self._awaiting_end[step]:
                del self._awaiting_end[step]
                self._write_line(step, "ended", at_us)

    def close(self, at_us: int) -> None:
        """Log the end of every step that is still active, so that the run's length does not affect `comparable_log`."""
        for step in self._awaiting_end:
            if step.has_end:
                self._write_line(step, "ended", at_us)
        self._awaiting_end.clear()

    def log_manual_action(self, fault_type: str, target: str, at_us: int) -> None:
        """Log an instantaneous manual action that has no step, such as a setting change."""
        self._file.write(
            {
                "step": MANUAL_INDEX,
                "phase": "landed",
                "do": fault_type,
                "target": target,
                "on": MANUAL_TRIGGER,
                "ms": None,
                "mono_ns": at_us * 1_000,
            }
        )

    def log_approval(self, step: FaultStep) -> None:
        """Log that the user approved one of the spec's steps when prompted."""
        self._write_line(step, "chosen", now_ns() // 1_000)

    def _write_line(self, step: FaultStep, phase: str, at_us: int, **fields: Any) -> None:
        fault = step.fault
        number = max(step.index, MANUAL_INDEX)
        line = {
            "step": number,
            "phase": phase,
            "do": fault.do,
            "target": fault.target,
            "on": fault.on or "time",
            "ms": step.duration_ms,
        }
        self._file.write({**line, **fields, "mono_ns": at_us * 1_000})


def comparable_log(records: Records, scale: float = 1.0) -> list[dict[str, Any]]:
    """Return the fault log sorted by step, without run-specific fields, and with durations divided by `scale`."""
    lines = [
        {field: value for field, value in line.data.items() if field not in _FIELDS_VARYING_BETWEEN_RUNS}
        for line in records.fault_log()
    ]
    for line in lines:
        if line.get("ms"):
            line["ms"] = round(line["ms"] / scale, 3)
    return sorted(lines, key=lambda line: (line["step"], _PHASES.index(line["phase"]), line.get("value", "")))
