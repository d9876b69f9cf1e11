"""Display names for checks and invariants. Events, JSON reports and repro files keep the stored names."""

from collections.abc import Mapping
from typing import Final

NO_CRASHES: Final = "no crashes"  # violated if a server crashes
# Stored name -> display name. A name that is not listed, such as "election safety", is shown as it is.
DISPLAY_NAMES: Final[Mapping[str, str]] = frozendict(
    {
        # Checked against what clients saw.
        "acked": "write durability",
        "linearizable": "linearizability",
        # An injected crash does not fail this check.
        NO_CRASHES: "no unexpected exits",
        # Checked against what nodes report.
        "commit never falls": "monotonic commit index",
        "committed entries stay": "commit durability",
        "leaders are heard": "check-quorum",
        "quorums overlap": "quorum overlap",
        "reads are fresh": "no stale reads",
        "term never falls": "monotonic term",
        "terms begin with leave": "pre-vote quorum",
        # Checked by the simulator.
        "a healed cluster serves": "liveness after heal",
        "a node does not fail of itself": "no unhandled exceptions",
        "what a disk holds can be read back": "log recovery",
        # Asserted by a node itself.
        "a snapshot covers what is applied": "snapshot index bounds",
        "commit stays in the log": "commit index bounds",
        "entries apply in order, once": "in-order apply",
        "only held entries have terms": "log index bounds",
        "roles change only by the table": "valid role transition",
        "snapshots are bounded": "snapshot size limit",
        "terms never fall": "monotonic term",
        "truncation stays inside the log": "truncation bounds",
    }
)


def display_check(name: str) -> str:
    """Return the name to show for a check or invariant."""
    return DISPLAY_NAMES.get(name, name)
