"""The report of a finished lab (a local cluster under test): its check results, violations and operation counts."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from faultline._events import CheckState
from faultline._verdicts import BaseReport, Violation


@dataclass(frozen=True)
class CheckStatus:
    """The final state of one check. `checked` is the number of operations or events that it examined."""

    state: CheckState
    evidence: str
    checked: int


@dataclass(frozen=True)
class Operations:
    """The number of workload operations by outcome. An `unknown` operation may or may not have taken effect."""

    ok: int
    failed: int
    unknown: int


@dataclass(frozen=True)
class Latency:
    """The median latency of the successful requests from one zone, in seconds. It is None if there were none."""

    write: float | None
    read: float | None


@dataclass(frozen=True, kw_only=True)
class Report(BaseReport):
    """The result of `Lab.finish`.

    Attributes:
        linearizable: Whether the workload's history is linearizable. None if that was not checked or not decided.
        witness: The operations that prove a violation, as text. Set only if the user supplied the lab's nodes.
        leaders: The winner of each leader election, in order.
        latency: For each zone, over the whole run. It is empty unless the lab has zones.
    """

    linearizable: bool | None
    violations: tuple[Violation, ...]
    operations: Operations
    leaders: tuple[str, ...]
    seed: int
    checks: Mapping[str, CheckStatus] = field(repr=False)
    witness: tuple[str, ...] = field(repr=False)
    latency: Mapping[str, Latency] = field(repr=False, default_factory=dict)
