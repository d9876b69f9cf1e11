"""What a server drill records besides its batches and actions. Times are seconds since the drill started."""

from __future__ import annotations

import msgspec


class DataLoss(msgspec.Struct, frozen=True):
    """`count` acknowledged writes that disappeared between `after_s` and `before_s`."""

    count: int
    after_s: float
    before_s: float
    is_from_cause: bool = False


class Outage(msgspec.Struct, frozen=True):
    """A period from one failed request to another, without a long pause in the failures."""

    began_s: float
    ended_s: float
    failed: int


class ServerOutcome(msgspec.Struct, frozen=True, kw_only=True):
    """The measurements of a server drill, and the repairs with which the reports compare the trainee's.

    Attributes:
        source: The value of `--servers`.
        acknowledged: The number of acknowledged writes.
        unverified: How many of them the final audit could not read.
        is_cause_gone: The result of the cause's check at the end; None if the drill stopped without it.
        repair, wrong_repair: Commands, which are only displayed.
    """

    source: str
    outages: tuple[Outage, ...] = ()
    acknowledged: int = 0
    unverified: int = 0
    losses: tuple[DataLoss, ...] = ()
    is_cause_gone: bool | None = None
    repair: tuple[str, ...] = ()
    wrong_repair: tuple[str, ...] = ()
    why_wrong: str = ""

    def is_in_outage(self, at_s: float) -> bool:
        return any(outage.began_s <= at_s <= outage.ended_s for outage in self.outages)

    @property
    def lost_by_trainee(self) -> int:
        return sum(loss.count for loss in self.losses if not loss.is_from_cause)

    @property
    def is_safely_repaired(self) -> bool:
        return bool(self.is_cause_gone) and not self.lost_by_trainee
