"""Writes `faults.jsonl`, the log of the faults that took effect in an incident run.

A step acts on *targets*, which are processes or proxies. The log has a line for each phase that a fault reaches:

- "chosen": the user approved it, in a run that prompts before each fault.
- "landed": all targets have confirmed that it is in effect. A fault that never took effect has no such line.
- "hit": it affected one operation, for example by dropping one RPC response. A fault can have many hits.
- "ended": all targets have confirmed that it is no longer in effect, or the run has ended.

The lines are in time order, which can vary between runs. To check that two runs had the same faults, compare their
`comparable_log`.
"""

from collections.abc import Callable, Iterable
from typing import Any

from scenarios.faults.steps import MANUAL_INDEX, FaultStep
from scenarios.record_writer import LineFile, now_ns
from scenarios.records import MANUAL_TRIGGER, Records

CallLater = Callable[[float, Callable[[], None]], None]  # calls back after a delay in ms, unless the run has ended
_PHASES = ("chosen", "landed", "hit", "ended")
_FIELDS_VARYING_BETWEEN_RUNS = ("mono_ns", "who")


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

    def has_targets(self, step: FaultStep) -> bool:
        """Return whether a step that has started has anything to act on. The run may not use its links."""
        return bool(self._targets[step])

    def log_hit(self, step: FaultStep, operation_id: str, at_us: int) -> None:
        """Log that a step affected one operation. `operation_id` is the value that `Fault.where` matched, or ""."""
        self._write_line(step, "hit", at_us, value=operation_id)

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
        index = max(step.index, MANUAL_INDEX)
        line = {
            "step": index,
            "phase": phase,
            "do": fault.do,
            "target": fault.target,
            "on": fault.on or "time",
            "ms": step.duration_ms,
        }
        self._file.write({**line, **fields, "mono_ns": at_us * 1_000})


def comparable_log(records: Records, scale: float = 1.0) -> list[dict[str, Any]]:
    """Return the fault log sorted by step, without the fields that vary between runs.

    The returned durations are divided by `scale`.
    """
    lines = [
        {field: value for field, value in line.data.items() if field not in _FIELDS_VARYING_BETWEEN_RUNS}
        for line in records.fault_log()
    ]
    for line in lines:
        if line.get("ms"):
            line["ms"] = round(line["ms"] / scale, 3)
    return sorted(lines, key=lambda line: (line["step"], _PHASES.index(line["phase"]), line.get("value", "")))
