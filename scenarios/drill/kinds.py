"""Builds the spec, plan and session for either kind of drill: an incident, or a fault in the lab cluster."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from scenarios.card.model import Card
from scenarios.catalog import cards, load
from scenarios.drill import plan as incident_plan
from scenarios.drill.alerting import AlertMonitor
from scenarios.drill.console import Console
from scenarios.drill.deeds import Deed
from scenarios.drill.driver import Driver
from scenarios.drill.effects import shipped
from scenarios.drill.incident_driver import IncidentDriver
from scenarios.drill.journal import Journal, Listener
from scenarios.drill.lab import troubles
from scenarios.drill.lab.alarms import Alarms
from scenarios.drill.lab.driver import LabDriver
from scenarios.drill.lab.observing import LabObserver
from scenarios.drill.plan import Plan
from scenarios.drill.shift import Shift


def card_of(slug: str, seed: int) -> Card:
    """Return the incident spec for a drill. The lab drill's spec is generated from the seed."""
    return troubles.card(seed) if slug == troubles.LAB else load(slug).card


def planned(card: Card, seed: int, level: int, batches: int = 0) -> Plan:
    """Plan a drill. `batches` limits the number of batches; 0 uses the level's default."""
    if card.slug == troubles.LAB:
        return troubles.planned(seed, level, batches)
    measured = shipped(card.slug)
    return incident_plan.planned(card, cards(), seed, level, batches, measured.harmless if measured is not None else ())


def new_shift(
    card: Card,
    plan: Plan,
    script: tuple[Deed, ...],
    runs: Path,
    scale: float,
    backends: Mapping[str, tuple[str, ...]],
    tell: Listener,
) -> Shift:
    """Assemble a drill session that announces its events to `tell`. The lab drill ignores `runs` and `backends`."""
    journal = Journal(tell)
    driver: Driver
    if card.slug == troubles.LAB:
        driver = LabDriver(card, plan, scale, journal, LabObserver(), Alarms())
    else:
        driver = IncidentDriver(card, plan, runs, scale, backends, journal, AlertMonitor(card, scale, journal.page))
    return Shift(plan, script, scale, journal, driver, Console(journal, driver, card.drill.hints))
