"""The `[[fault]]` tables of an incident spec: when each fault starts, what it does to which target, and when it ends.

This fault pauses the process w1 for three seconds just before it charges a customer:

    [[fault]]
    type = "pause"
    target = "w1"
    trigger = "failpoint:pay.before_charge@w1"
    duration_ms = 3000

Each fault has exactly one trigger, which is one of these:
- A time (`at_ms`).
- A trace event (`trigger = "trace:EVENT@PROCESS"`).
- A failpoint (`trigger = "failpoint:NAME@PROCESS"`).

A target can also be part of a backend. The role `kv.leader` means the server that is the leader when the fault starts.

Some attributes of `Fault` have a different key in TOML. For example, "on (key `trigger`)" below means that a spec
writes `trigger` for the attribute `on`.
"""

from collections.abc import Iterable, Iterator, Mapping

import msgspec

from scenarios.spec.fault_types import FAULT_TYPES, RECORDED_FAULT_TYPES, FaultType
from scenarios.spec.parts import DurationSpec, SpecTable

LINK_FAULTS = tuple(stored for stored, info in FAULT_TYPES.items() if info.on_links)
FAILPOINT_FAULTS = tuple(stored for stored, info in FAULT_TYPES.items() if info.at_failpoint)
RESPONSE_FAULTS: tuple[FaultType, ...] = ("drop_response", "hold_response")
ANY_VALUE = ""  # stands for every request in `Fault.where_values`


class Fault(SpecTable, frozen=True, kw_only=True):
    """One `[[fault]]` table.

    Attributes:
        target: A process, a server or a role. A network fault targets links instead: "A > B" is the traffic from A to
            B, and "A B | C D" is all traffic between the two sides.
        on (key `trigger`): The trace event or failpoint that triggers the fault.
        at_ms: The start time, counted from the start of the workload. At 0, the fault is injected before the workload.
        after_ms: The delay between a trace event and the fault.
        duration_ms: How long the fault lasts, or how long a `delay` or `hold_response` fault delays each operation.
            Without it, a killed process stays down and a partition stays in place.
        nth: Which occurrence of the trigger starts the fault, counted across restarts.
        block_earlier_hits (key `hold`): If true, the tasks that make the hits before the `nth` wait at the failpoint
            until the fault is injected, so that it affects them all. A number, such as 3, makes only the last 3 of
            those tasks wait.
        where: Restricts the fault to requests or hits with certain values in one field, as in `{ order = ["o7"] }`.
        method: Restricts a fault that drops or holds responses to one RPC method.
        times_per_value (key `hits`): How many times the fault applies to each value that `where` lists.
        in_turn: Whether each occurrence of the trigger affects the next of several numbered processes. With the target
            `w`, the first occurrence affects `w1`, the second `w2`, and so on.
        delay_ms, jitter_ms: The latency that a `latency` fault adds, and its random variation.
        percent: The percentage of messages that a `loss` fault drops.
        skew_ms: How far a `skew` fault sets the process's wall clock ahead. Timers are unaffected.
        when: A condition, "SETTING=VALUE". The fault is injected only if it holds.
        optional: Whether a run can pass even if this network fault meets no traffic.
        reason: The real-world event that the fault represents, for display.
    """

    type: FaultType
    target: str
    on: str = msgspec.field(default="", name="trigger")
    at_ms: DurationSpec | None = None
    after_ms: DurationSpec = 0
    duration_ms: DurationSpec = ""
    nth: int = 1
    block_earlier_hits: bool | int = msgspec.field(default=False, name="hold")
    where: dict[str, tuple[str, ...]] = msgspec.field(default_factory=dict)
    method: str = ""
    times_per_value: int = msgspec.field(default=1, name="hits")
    in_turn: bool = False
    delay_ms: DurationSpec = ""
    jitter_ms: DurationSpec = ""
    percent: float = 0.0
    skew_ms: float = 0.0
    when: str = ""
    optional: bool = False
    reason: str = ""

    @property
    def do(self) -> str:
        """The type as run records name it, such as "cut" for a partition."""
        return RECORDED_FAULT_TYPES.get(self.type, self.type)

    @property
    def where_values(self) -> tuple[str, ...]:
        """The values that `where` lists, such as ("o1", "o2"), or `(ANY_VALUE,)` if the fault is unrestricted."""
        return next(iter(self.where.values()), (ANY_VALUE,))


def failpoints_of(faults: Iterable[Fault]) -> tuple[str, ...]:
    """Return the failpoints that trigger the faults, such as "pay.before_charge@w1". `when` conditions are ignored."""
    failpoints = [fault.on.removeprefix("failpoint:") for fault in faults if fault.on.startswith("failpoint:")]
    return tuple(dict.fromkeys(failpoints))


def expand_in_turn_faults(
    faults: Iterable[Fault], numbered_processes: Mapping[str, tuple[str, ...]]
) -> tuple[Fault, ...]:
    """Replace each `in_turn` fault of a validated spec with one fault per process.

    `numbered_processes` maps a target, such as "w", to its processes, such as ("w1", "w2").
    """
    return tuple(
        expanded
        for fault in faults
        for expanded in (_expand_in_turn(fault, numbered_processes[fault.target]) if fault.in_turn else (fault,))
    )


def _expand_in_turn(fault: Fault, processes: tuple[str, ...]) -> Iterator[Fault]:
    return (
        msgspec.structs.replace(fault, target=name, nth=nth, in_turn=False)
        for nth, name in enumerate(processes, fault.nth)
    )
