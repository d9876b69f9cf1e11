"""The results that checkers report: the status of a check, and the details of a violation.

A *check* tests one property of a run, such as linearizability or a Raft invariant.
"""

from typing import NamedTuple

import msgspec

from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.event_types.violations import ViolationDetail

OK = "ok"
VIOLATED = "violated"
UNKNOWN = "unknown"


class Observation(msgspec.Struct, frozen=True):
    """A fact that a node reported at one time, and that helps to prove a violation."""

    node: NodeId
    at_us: Micros
    text: str

    def __str__(self) -> str:
        return f"{self.at_us / SECOND:.6f}  {self.node}  {self.text}"


class Violation(msgspec.Struct, frozen=True):
    """A failure of one check.

    Attributes:
        evidence: A one-line description of what went wrong, for display.
        witness: The proof, as lines of text for display, oldest first.
        key: The affected key of the key-value store, or "".
        detail: The nodes, key and values involved, in structured form.
        observations: The lines of `witness` in structured form. Only checks of invariants provide them.
    """

    check_name: str = msgspec.field(name="light")  # serialized under its older name, for compatibility
    at_us: Micros
    evidence: str
    witness: tuple[str, ...] = ()
    key: str = ""
    detail: ViolationDetail = ViolationDetail()
    observations: tuple[Observation, ...] = ()


class CheckStatus(NamedTuple):
    """The current status of one check.

    Attributes:
        state: `OK`, `VIOLATED` or `UNKNOWN`.
        checked: How many records, such as operations or events, the check has examined.
        evidence: A one-line explanation of the state, for display.
    """

    state: str
    checked: int
    evidence: str
    detail: ViolationDetail | None = None
