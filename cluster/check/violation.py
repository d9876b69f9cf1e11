"""The results that checkers report: violations with their evidence, and check statuses."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.violations import ViolationDetail

OK = "ok"
VIOLATED = "violated"
UNKNOWN = "unknown"


class Observation(msgspec.Struct, frozen=True):
    """One thing that a node reported, cited as evidence of a violation."""

    node: NodeId
    at_us: Micros
    text: str

    def __str__(self) -> str:
        return f"{self.at_us / SECOND:.6f}  {self.node}  {self.text}"


class Violation(msgspec.Struct, frozen=True):
    """A violation of one check or invariant.

    Attributes:
        check_name: The name of the check.
        evidence: A one-line description, for display.
        witness: The records that prove the violation, oldest first, for display.
        detail: The nodes, key and values involved.
        observations: For an invariant, the structured form of each `witness` line.
    """

    check_name: str = msgspec.field(name="light")
    at_us: Micros
    evidence: str
    witness: tuple[str, ...] = ()
    key: str = ""
    detail: ViolationDetail = ViolationDetail()
    observations: tuple[Observation, ...] = ()


class CheckStatus(NamedTuple):
    """The current status of one property. `state` is "ok", "violated" or "unknown"; `checked` counts records."""

    state: str
    checked: int
    evidence: str
    detail: ViolationDetail | None = None
