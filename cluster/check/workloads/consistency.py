"""Transactional consistency models, and the anomalies that each one prohibits. The `txn` package defines the anomalies.

The names and the hierarchy are those of Elle 0.2.2, which follows Adya (1999), Bailis et al. (2013) and Cerone et al.
(2015). Some models are checked only in part. For example, a `G-single` cycle can be a causality violation, which
`causal-cerone` prohibits, or a lost update, which it permits. A history with such an *undecided* anomaly is unknown.
"""

from collections.abc import Iterable
from difflib import get_close_matches
from typing import NamedTuple

from cluster.core.errors import UsageError

DEFAULT_MODEL = "strict-serializable"
MODELS_HINT = "read-uncommitted, read-committed, snapshot-isolation, serializable, or any other model of Elle"


class Model(NamedTuple):
    """A consistency model.

    Attributes:
        prohibited: The anomalies that the model prohibits. A cycle is named without its `-process` or `-realtime`.
        order: The additional order that transactions must respect, or "" for none. With "process", each client's
            transactions take effect in the order in which it ran them. With "realtime", a transaction takes effect
            after all those that completed before it began.
        undecided: The anomalies of which the model prohibits only some instances.
    """

    prohibited: frozenset[str]
    order: str = ""
    undecided: tuple[str, ...] = ()


class _Row(NamedTuple):
    """A model's definition: the weaker models that it implies, and what it adds to them."""

    implies: tuple[str, ...] = ()
    prohibits: tuple[str, ...] = ()
    order: str = ""
    undecided: tuple[str, ...] = ()


_HIERARCHY = {
    "read-uncommitted": _Row((), ("G0",)),
    "read-committed": _Row(
        ("read-uncommitted",), ("G1a", "G1b", "G1c", "future-read", "incompatible-order", "reordered-appends")
    ),
    "monotonic-atomic-view": _Row(("read-committed",), ("OTV",)),
    "monotonic-snapshot-read": _Row(("read-committed",), undecided=("G-single",)),
    "monotonic-view": _Row(("read-committed",), undecided=("G-single",)),
    "cursor-stability": _Row(("read-committed",), ("lost-update",)),
    "read-atomic": _Row(("monotonic-atomic-view",), ("internal", "non-repeatable-read", "fractured-read")),
    "causal-cerone": _Row(("read-atomic",), undecided=("G-single",)),
    "prefix": _Row(("causal-cerone",), undecided=("G-single", "G-nonadjacent")),
    "update-atomic": _Row(("read-atomic",), ("lost-update",)),
    "parallel-snapshot-isolation": _Row(("causal-cerone", "update-atomic"), ("G-single",)),
    # A non-repeatable read is a G-single cycle, even if the history does not show the order of the two values.
    "consistent-view": _Row(("cursor-stability", "monotonic-view"), ("G-single", "non-repeatable-read")),
    "forward-consistent-view": _Row(("consistent-view",), undecided=("G-nonadjacent",)),
    "update-serializable": _Row(("forward-consistent-view",), undecided=("G-nonadjacent", "G2")),
    "repeatable-read": _Row(
        ("cursor-stability", "monotonic-atomic-view"), ("G-single", "G-nonadjacent", "G2", "non-repeatable-read")
    ),
    "snapshot-isolation": _Row(
        ("forward-consistent-view", "monotonic-snapshot-read", "parallel-snapshot-isolation", "prefix"),
        ("G-nonadjacent",),
    ),
    "serializable": _Row(("repeatable-read", "snapshot-isolation", "update-serializable")),
    "strong-session-read-uncommitted": _Row(("read-uncommitted",), order="process"),
    "strong-session-read-committed": _Row(("read-committed",), order="process"),
    "strong-session-snapshot-isolation": _Row(("snapshot-isolation",), order="process"),
    "strong-session-serializable": _Row(("serializable",), order="process"),
    "strong-read-uncommitted": _Row(("read-uncommitted",), order="realtime"),
    "strong-read-committed": _Row(("read-committed",), order="realtime"),
    "strong-snapshot-isolation": _Row(("snapshot-isolation",), order="realtime"),
    "strict-serializable": _Row(("serializable",), order="realtime"),
    # Elle accepts these names, but prohibits no anomaly for them. A check against one of them is vacuous.
    **dict.fromkeys(("view-serializable", "session-serializable", "1sr", "sequential"), _Row()),
    **dict.fromkeys(("causal", "pram", "writes-follow-reads", "read-your-writes"), _Row()),
    **dict.fromkeys(("monotonic-reads", "monotonic-writes"), _Row()),
}
_ALIASES = {
    "conflict-serializable": "serializable",
    "strong-serializable": "strict-serializable",
    "linearizable": "strict-serializable",  # of transactions; Elle has no rules for this name
    "pl-1": "read-uncommitted",
    "pl-2": "read-committed",
    "pl-2l": "monotonic-view",
    "pl-2+": "consistent-view",
    "pl-2.99": "repeatable-read",
    "pl-3": "serializable",
    "pl-3u": "update-serializable",
    "pl-cs": "cursor-stability",
    "pl-fcv": "forward-consistent-view",
    "pl-msr": "monotonic-snapshot-read",
    "pl-si": "snapshot-isolation",
    "pl-ss": "strict-serializable",
    "strong-session-pl-1": "strong-session-read-uncommitted",
    "strong-session-pl-2": "strong-session-read-committed",
    "strong-pl-1": "strong-read-uncommitted",
    "strong-pl-2": "strong-read-committed",
}


def _collect_prohibited(name: str) -> frozenset[str]:
    row = _HIERARCHY[name]
    return frozenset(row.prohibits).union(*map(_collect_prohibited, row.implies))


MODELS = {name: Model(_collect_prohibited(name), row.order, row.undecided) for name, row in _HIERARCHY.items()}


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
            close = get_close_matches(name[:40], MODELS, n=1, cutoff=0.8)
            advice = f"did you mean {close[0]}?" if close else f"choose {MODELS_HINT}"
            raise UsageError(f"unknown consistency model {written.strip()[:40]!r} ({advice})")
        models.append(name)
    return tuple(dict.fromkeys(models)) or (DEFAULT_MODEL,)
