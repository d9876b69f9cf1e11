"""Which incident a drill is about, from what was asked for on the command line.

Law 1: who names a seed has the same drill as everybody else with it, whatever each of them has practised.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cluster.core.errors import UsageError
from tui.cli.places import drills_home

if TYPE_CHECKING:
    from scenarios.card.model import Card

DEFAULT_LEVEL = 2


def chosen_card(slug: str, family: str, seed: int | None, drawn: int, *, anything: bool, lab: bool) -> Card:
    """`seed`: as it was asked for; `drawn`: that, or one that was drawn. Raises `UsageError` for two choices at once."""
    from scenarios.catalog import cards
    from scenarios.drill.choosing import drawn_incident, of_family
    from scenarios.drill.history import kept
    from scenarios.drill.kinds import card_of
    from scenarios.drill.lab.troubles import LAB

    if sum(map(bool, (slug, family or anything, lab))) > 1:
        raise UsageError("choose only one of SLUG, --random (or --family) and --lab")
    if slug or lab:
        return card_of(LAB if lab else slug, drawn)
    among = of_family(cards(), family) if family else cards()
    had = [] if anything or seed is not None else kept(drills_home())[0]
    return drawn_incident(among, drawn, had, time.time())
