"""Selects the incident for a drill from the command-line options.

An explicit seed selects the same drill for every user, regardless of their practice history and custom incidents.
"""

from __future__ import annotations

import time
from typing import TYPE_CHECKING

from cluster.core.errors import UsageError
from tui.cli.user_paths import drills_home

if TYPE_CHECKING:
    from scenarios.spec.model import IncidentSpec

DEFAULT_LEVEL = 2


def choose_incident(
    slug: str, family: str, seed: int | None, effective_seed: int, *, any_incident: bool, lab: bool
) -> IncidentSpec:
    """Return the spec of the incident to drill. Raise `UsageError` for conflicting options.

    Args:
        slug: The name of an incident, such as "stale-lock-holder", or "" to select one automatically.
        family: The `--family` option, which limits the selection to one category of incidents, or "".
        seed: The `--seed` option, or None. If it is given, the practice history is ignored.
        effective_seed: The seed to use: `seed`, or a random one if that is None.
        any_incident: The `--random` option, which also ignores the practice history.
        lab: The `--lab` option, which selects a fault in a lab cluster instead of a catalog incident.
    """
    from scenarios.catalog import load_pack_specs, load_specs
    from scenarios.drill.engine.factory import load_drill_spec
    from scenarios.drill.engine.selection import filter_by_family, pick_incident, seeded_specs
    from scenarios.drill.lab.faults import LAB
    from scenarios.drill.report.history import load_all

    if sum(map(bool, (slug, family or any_incident, lab))) > 1:
        raise UsageError("choose only one of SLUG, --random (or --family) and --lab")
    if slug or lab:
        return load_drill_spec(LAB if lab else slug, effective_seed)
    if seed is None:
        candidates = [spec for spec in (*load_specs(), *load_pack_specs()) if spec.drill.diagnoses]
    else:
        candidates = seeded_specs(load_specs())
    if family:
        candidates = filter_by_family(candidates, family)
    history = [] if any_incident or seed is not None else load_all(drills_home())[0]
    return pick_incident(candidates, effective_seed, history, time.time())
