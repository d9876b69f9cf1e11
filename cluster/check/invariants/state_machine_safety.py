"""State-machine safety (Raft §5.4.3): all nodes apply the same entries up to any index.

Every node sends a `DigestReported` event at fixed index intervals (see `cluster.core.kv.store`). It holds the
term of the entry at that index, and a *digest*: a checksum of all entries applied up to it. All reports for one index
must have the same term and the same digest.
"""

from collections.abc import Mapping

from cluster.check.invariants.monitor import Handler, Monitor, forget_oldest
from cluster.check.violation import Observation, Violation
from cluster.telemetry.events import DigestReported

DIGESTS_KEPT_MAX = 16_384


class StateMachineSafety(Monitor):
    name = "state-machine safety"

    def __init__(self) -> None:
        super().__init__()
        self._marks: dict[int, DigestReported] = {}

    def handlers(self) -> Mapping[type, Handler]:
        return {DigestReported: self._on_digest_reported}

    def _on_digest_reported(self, event: DigestReported) -> Violation | None:
        self.checked += 1
        first_mark = self._marks.setdefault(event.index, event)
        if len(self._marks) > DIGESTS_KEPT_MAX:
            forget_oldest(self._marks, DIGESTS_KEPT_MAX)
        if (first_mark.digest, first_mark.term) == (event.digest, event.term):
            return None
        if first_mark.node == event.node:
            evidence = f"{event.node} applied different entries up to index {event.index} before and after its restart"
        else:
            evidence = f"{first_mark.node} and {event.node} applied different entries up to index {event.index}"
        return self._violated(
            event.at_us,
            evidence,
            *(
                Observation(m.node, m.at_us, f"index {m.index}, term {m.term}, digest {m.digest:#x}")
                for m in (first_mark, event)
            ),
        )
