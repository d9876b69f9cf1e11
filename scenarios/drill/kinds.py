"""The two kinds of drills, of an incident and in the plain cluster: how each is planned and played, and what is told of it."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from scenarios.card.model import Card
from scenarios.catalog import cards, load
from scenarios.drill import plan as of_incidents
from scenarios.drill.deeds import Deed
from scenarios.drill.effects import shipped
from scenarios.drill.incident_shift import IncidentShift
from scenarios.drill.lab import troubles
from scenarios.drill.lab.shift import LabShift
from scenarios.drill.plan import Plan
from scenarios.drill.shift import Shift, Tell


def card_of(slug: str, seed: int) -> Card:
    """What a drill is about. In the plain cluster that follows from the seed."""
    return troubles.card(seed) if slug == troubles.LAB else load(slug).card


def planned(card: Card, seed: int, level: int, batches: int = 0) -> Plan:
    """`batches`: how many at most; 0: as the level has it."""
    if card.slug == troubles.LAB:
        return troubles.planned(seed, level, batches)
    measured = shipped(card.slug)
    return of_incidents.planned(card, cards(), seed, level, batches, measured.harmless if measured is not None else ())


def new_shift(
    card: Card,
    plan: Plan,
    script: tuple[Deed, ...],
    runs: Path,
    scale: float,
    backends: Mapping[str, tuple[str, ...]],
    tell: Tell,
) -> Shift:
    """`runs` and `backends` are for incidents."""
    if card.slug == troubles.LAB:
        return LabShift(card, plan, script, scale, tell)
    return IncidentShift(card, plan, script, runs, scale, backends, tell)
