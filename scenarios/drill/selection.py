"""Selects the incident for a blind drill, in which the trainee is not told which incident it is.

Invariant: without a drill history, the seed alone determines the incident. One number therefore gives a whole class
the same drill without revealing its name.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import count
from zlib import crc32

from cluster.core.errors import UsageError
from scenarios.card.model import IncidentSpec
from scenarios.drill.history import SavedDrill, next_due_incident

SEEDS = 2**32


def pick_incident(
    cards: Sequence[IncidentSpec], seed: int, drills: Sequence[SavedDrill] = (), now_s: float = 0.0
) -> IncidentSpec:
    """Pick an incident from the seed. Incidents that are due for practice according to `drills` come first."""
    return next_due_incident(cards, drills, now_s, crc32(str(seed).encode()))


def seed_for(slug: str, cards: Sequence[IncidentSpec], first: int) -> int:
    """Return the first seed, counting from `first`, that picks the incident `slug` from `cards`."""
    return next(seed % SEEDS for seed in count(first) if pick_incident(cards, seed % SEEDS).slug == slug)


def filter_by_family(cards: Sequence[IncidentSpec], words: str) -> list[IncidentSpec]:
    """Return the incidents of the one family whose name contains `words`. Raise `UsageError` if not exactly one."""
    families = dict.fromkeys(card.scenario.family for card in cards)
    meant = [family for family in families if words.strip() and words.strip().lower() in family.lower()]
    if len(meant) != 1:
        found = f"{words!r} matches {len(meant)} families" if meant else f"unknown family {words!r}"
        raise UsageError(f"--family: {found} (choose from: {'; '.join(families)})")
    return [card for card in cards if card.scenario.family == meant[0]]
