"""The ring store's consistency levels: how many replicas must respond to a request, and in which data centres.

Invariants:
- Only responses from replicas count towards a consistency level. Hints do not.
- A write requires one extra response for each pending replica. The replicas that acknowledge it then overlap with a
  read quorum both before and after the ring change.
"""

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


class RequiredResponses(msgspec.Struct, frozen=True):
    """The number of responses required from each data centre. The key `ANYWHERE` counts all data centres."""

    counts: dict[str, int]

    def is_met_by(self, dcs: Iterable[str]) -> bool:
        """Return whether responses from `dcs`, which lists one data centre per replica, are sufficient."""
        responses = Counter(dcs)
        responses[ANYWHERE] = responses.total()
        return all(responses[dc] >= count for dc, count in self.counts.items())


def required_responses(
    level: str, replicas: Replicas, own_dc: str, dc_of: Callable[[NodeId], str], *, pending: bool = False
) -> RequiredResponses:
    """Return the responses that `level` requires for a coordinator in `own_dc`.

    Set `pending` for a write, to require an extra response for each pending replica.
    """
    natural = Counter(dc_of(node) for node in replicas.natural)
    extra = Counter(dc_of(node) for node in replicas.pending) if pending else Counter[str]()
    match level:
        case "ONE":
            return RequiredResponses({ANYWHERE: 1})
        case "LOCAL_QUORUM":
            return RequiredResponses({own_dc: _majority(natural[own_dc]) + extra[own_dc]})
        case "EACH_QUORUM":
            return RequiredResponses({dc: _majority(count) + extra[dc] for dc, count in natural.items()})
        case "ALL":
            return RequiredResponses({ANYWHERE: natural.total() + extra.total()})
    return RequiredResponses({ANYWHERE: _majority(natural.total()) + extra.total()})


def _majority(count: int) -> int:
    return count // 2 + 1
