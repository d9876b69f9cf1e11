"""What the records of a batch really show: the facts against which a drill's diagnosis and evidence are scored.

Invariant: the trainee sees none of this before the debrief.
"""

from __future__ import annotations

import msgspec


class InjectedFault(msgspec.Struct, frozen=True):
    """A fault that faultline injected into a batch.

    Attributes:
        after_s: When it started, in seconds since the batch started.
        text: What happened, such as "w1 paused for 2.5 s".
    """

    after_s: float
    text: str


class GroundTruth(msgspec.Struct, frozen=True, omit_defaults=True):
    """The facts of one batch.

    Attributes:
        evidence: Log file (such as "ledger/payd") -> the numbers of its lines that show the root cause or the impact.
        details: The correct answers to the drill's detail question.
        impact: The customer impact in the incident's business unit; None if it has no unit.
    """

    evidence: dict[str, tuple[int, ...]] = {}
    details: tuple[str, ...] = ()
    impact: int | None = None
    faults: tuple[InjectedFault, ...] = ()
