"""Selects the incident for a blind drill, in which the incident's name is hidden until the debrief.

The choice follows the spaced repetition schedule in `scenarios.drill.history`: an incident is due again some days after
its last drill. A family is a group of incidents on one topic, such as convergence (`family` in the incident spec).

Invariant: without a drill history, the seed alone determines the incident. One number therefore gives a whole class
the same drill without revealing its name.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import count
from zlib import crc32

from cluster.core.errors import UsageError
from scenarios.drill.history import SavedDrill, next_due_incident
from scenarios.spec.model import IncidentSpec

SEED_COUNT = 2**32


def pick_incident(
    specs: Sequence[IncidentSpec], seed: int, drills: Sequence[SavedDrill] = (), now_s: float = 0.0
) -> IncidentSpec:
    """Pick an incident from the seed. With past `drills`, prefer incidents that are due at the Unix time `now_s`."""
    return next_due_incident(specs, drills, now_s, crc32(str(seed).encode()))


def seed_for(slug: str, specs: Sequence[IncidentSpec], first: int) -> int:
    """Return the first seed, counting from `first`, that picks the incident `slug` from `specs`."""
    return next(seed % SEED_COUNT for seed in count(first) if pick_incident(specs, seed % SEED_COUNT).slug == slug)


def filter_by_family(specs: Sequence[IncidentSpec], query: str) -> list[IncidentSpec]:
    """Return the incidents of the one family whose name contains `query`. Raise `UsageError` if not exactly one."""
    families = dict.fromkeys(spec.scenario.family for spec in specs)
    matches = [family for family in families if query.strip() and query.strip().lower() in family.lower()]
    if len(matches) != 1:
        found = f"{query!r} matches {len(matches)} families" if matches else f"unknown family {query!r}"
        raise UsageError(f"--family: {found} (choose from: {'; '.join(families)})")
    return [spec for spec in specs if spec.scenario.family == matches[0]]
