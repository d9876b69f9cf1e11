"""Selects the incident for a drill from the command-line options.

An explicit seed selects the same drill for every user, regardless of practice history.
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
    """Return the spec of the incident to drill. Raise `UsageError` for conflicting options.

    `seed` is the `--seed` option. `drawn` is the effective seed, which is random if `seed` is None.
    """
    from scenarios.catalog import cards
    from scenarios.drill.choosing import drawn_incident, of_family
    from scenarios.drill.history import kept
    from scenarios.drill.kinds import card_of
    from scenarios.drill.lab.troubles import LAB

    if sum(map(bool, (slug, family or anything, lab))) > 1:
        raise UsageError("choose only one of SLUG, --random (or --family) and --lab")
    if slug or lab:
        return card_of(LAB if lab else slug, drawn)
    candidates = of_family(cards(), family) if family else cards()
    history = [] if anything or seed is not None else kept(drills_home())[0]
    return drawn_incident(candidates, drawn, history, time.time())
