"""Turns the faults of an incident spec into the steps of one run.

A spec's `Fault` may depend on settings: "pause w1 for `ttl_ms * 2.5`". Its step has the numbers for this run: "pause w1
for 2,500 ms". Steps have no order; each starts on its own trigger.
"""

from collections.abc import Iterable, Mapping
from typing import Protocol

import msgspec

from scenarios.spec.faults import LINK_FAULTS, RESPONSE_FAULTS, Fault
from scenarios.spec.parts import Trigger, duration_ms, parse_trigger
from scenarios.spec.settings import condition_holds

# Each manual step has its own index below this value. The fault log records this value for all of them.
MANUAL_INDEX = -1


class FaultStep(msgspec.Struct, frozen=True, eq=False):
    """A fault with its durations evaluated for this run. Steps are compared by identity.

    Attributes:
        index: The fault's position in the spec; negative for a manual fault.
        trigger: The event in a process that starts the fault. None if it starts at `at_ms` or on the user's command.
        at_ms: The start time, counted from the start of the workload; None if the step is not timed.
        after_ms: The delay between the triggering event and the fault.
        duration_ms: How long the fault lasts; None for no time limit. For a `delay` or `hold_response` fault, it is
            instead the delay of each operation.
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
        """Whether the step lasts for a period. A connection reset, for example, is instantaneous."""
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


class CreateManualStep(Protocol):
    """Creates the step for a fault that the user entered, with the next free index."""

    def __call__(
        self,
        fault: Fault,
        *,
        duration_ms: float | None,
        delay_ms: float = 0.0,
        jitter_ms: float = 0.0,
        skew_ms: float = 0.0,
    ) -> FaultStep: ...


def build_steps(faults: Iterable[Fault], settings: Mapping[str, str], scale: float) -> tuple[FaultStep, ...]:
    """Build the steps of the faults that these settings enable, keeping their indexes in the spec."""

    def evaluate_ms(text: str | float) -> float:
        return duration_ms(text, settings, scale)

    return tuple(
        FaultStep(
            index=index,
            fault=fault,
            trigger=parse_trigger(fault.on) if fault.on else None,
            at_ms=None if fault.at_ms is None else evaluate_ms(fault.at_ms),
            after_ms=evaluate_ms(fault.after_ms),
            duration_ms=None if fault.duration_ms == "" else evaluate_ms(fault.duration_ms),
            delay_ms=evaluate_ms(fault.delay_ms),
            jitter_ms=evaluate_ms(fault.jitter_ms),
            skew_ms=fault.skew_ms * scale,
        )
        for index, fault in enumerate(faults)
        if condition_holds(fault.when, settings)
    )
