"""Transactional consistency models, and the anomalies that each one prohibits (Adya 1999; Cerone & Gotsman 2016).

A *cycle anomaly* is a cycle of dependencies between transactions. For example, G0 is a cycle in which each transaction
overwrites a write of the previous one. The `txn` package defines all the anomalies in `CYCLES`.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from cluster.core.errors import UsageError

DEFAULT_MODEL = "strict-serializable"
# Cycle anomalies, most severe first. A model that prohibits one also prohibits those before it.
CYCLES = ("G0", "G1c", "G-single", "G-nonadjacent", "G2")


class Model(NamedTuple):
    """A consistency model.

    Attributes:
        weakest_prohibited_cycle: The last entry of `CYCLES` that the model prohibits.
        order: The additional order that transactions must respect, or "" for none. With "process", each client's
            transactions take effect in the order in which it ran them. With "realtime", a transaction takes effect
            after all those that completed before it began.
    """

    weakest_prohibited_cycle: str
    order: str = ""

    def prohibits(self, cycle: str) -> bool:
        return CYCLES.index(cycle) <= CYCLES.index(self.weakest_prohibited_cycle)


MODELS = {
    "read-uncommitted": Model("G0"),
    "read-committed": Model("G1c"),
    "snapshot-isolation": Model("G-nonadjacent"),
    "strong-session-snapshot-isolation": Model("G-nonadjacent", "process"),
    "strong-snapshot-isolation": Model("G-nonadjacent", "realtime"),
    # Adya's PL-2.99 differs from serializability only for predicate reads, which these workloads do not have.
    "repeatable-read": Model("G2"),
    "serializable": Model("G2"),
    "strong-session-serializable": Model("G2", "process"),
    "strict-serializable": Model("G2", "realtime"),
}
_ALIASES = {"strong-serializable": "strict-serializable"}


def parse_consistency(text: str) -> tuple[str, ...]:
    """Parse comma-separated model names, ignoring case and a leading colon. Raise `UsageError` for an unknown one."""
    return resolve_models(text.split(","))


def resolve_models(names: Iterable[str]) -> tuple[str, ...]:
    """Return the canonical names of models, or the default if there are none. Raise `UsageError` for an unknown one."""
    models = []
    for written in names:
        name = written.strip().removeprefix(":").lower().replace("_", "-")
        name = _ALIASES.get(name, name)
        if name not in MODELS:
            raise UsageError(f"unknown consistency model {written.strip()[:40]!r} (choose from {', '.join(MODELS)})")
        models.append(name)
    return tuple(dict.fromkeys(models)) or (DEFAULT_MODEL,)
