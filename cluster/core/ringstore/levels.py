"""Consistency levels: how many replicas must have answered, and where.

Law 1: a level counts answers of replicas, never hints.
Law 2: a pending replica is asked beside the natural ones and raises what a quorum takes by one: whichever ring a later read uses, its
quorum meets the write's.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable

import msgspec

from cluster.core.ringstore.placement import ANYWHERE, Replicas
from cluster.core.types import NodeId

ONE = "ONE"
QUORUM = "QUORUM"
LOCAL_QUORUM = "LOCAL_QUORUM"
EACH_QUORUM = "EACH_QUORUM"
ALL = "ALL"
LEVELS = (ONE, QUORUM, LOCAL_QUORUM, EACH_QUORUM, ALL)


class AnswersNeeded(msgspec.Struct, frozen=True):
    """So many answers from each data centre (`ANYWHERE`: from whichever)."""

    counts: dict[str, int]

    def met(self, dcs: Iterable[str]) -> bool:
        """`dcs`: where those are who have answered, or would."""
        heard = Counter(dcs)
        heard[ANYWHERE] = heard.total()
        return all(heard[dc] >= count for dc, count in self.counts.items())


def need(
    level: str, replicas: Replicas, own_dc: str, dc_of: Callable[[NodeId], str], *, pending: bool = False
) -> AnswersNeeded:
    """What `level` asks for when the coordinator is in `own_dc`. `pending`: Law 2, for writes."""
    natural = Counter(dc_of(node) for node in replicas.natural)
    extra = Counter(dc_of(node) for node in replicas.pending) if pending else Counter[str]()
    match level:
        case "ONE":
            return AnswersNeeded({ANYWHERE: 1})
        case "LOCAL_QUORUM":
            return AnswersNeeded({own_dc: _majority(natural[own_dc]) + extra[own_dc]})
        case "EACH_QUORUM":
            return AnswersNeeded({dc: _majority(count) + extra[dc] for dc, count in natural.items()})
        case "ALL":
            return AnswersNeeded({ANYWHERE: natural.total() + extra.total()})
    return AnswersNeeded({ANYWHERE: _majority(natural.total()) + extra.total()})


def _majority(of: int) -> int:
    return of // 2 + 1
