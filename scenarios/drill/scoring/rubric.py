"""Builds the `Rubric` with which an on-call drill is scored.

A rubric is built from the incident's spec and from `Effects`, the measured result of each setting change (see
`scenarios.drill.scoring.effects`).
"""

from scenarios.drill.model.log import Rubric
from scenarios.drill.model.plan import DETAIL_LEVEL_MIN
from scenarios.drill.scoring.effects import Effects, changes_to_fixed_variant
from scenarios.drill.scoring.rating import Rating
from scenarios.spec.model import IncidentSpec


def build_rubric(spec: IncidentSpec, level: int, effects: Effects | None = None) -> Rubric:
    """Build the rubric for the difficulty `level`. Without `effects`, the only known fix is the one in the spec."""
    drill = spec.drill
    fixed = changes_to_fixed_variant(spec)
    fixes = [fixed]
    rated: dict[Rating, list[str]] = {rating: [] for rating in Rating}
    if effects is not None:
        for measurement in effects.single_change_runs:
            rated[effects.classify(measurement)] += measurement.changes
        fixes += [effects.minimal_fix, *((setting,) for setting in rated[Rating.FIXES])]
    recommended = [setting for item in drill.action_items for setting in item.settings]
    helpful = [*(setting for fix in fixes for setting in fix), *rated[Rating.MITIGATES], *recommended]
    return Rubric(
        ack_target_s=drill.target_ack_s,
        recovery_target_s=drill.target_recover_s,
        detail_question=drill.detail.question if drill.detail is not None and level >= DETAIL_LEVEL_MIN else "",
        fixes=tuple(dict.fromkeys(fix for fix in fixes if fix)),
        helpful=tuple(dict.fromkeys(helpful)),
        harmful=tuple(rated[Rating.WORSENS]),
        neutral=tuple(rated[Rating.NONE]),
        stopgaps=tuple(rated[Rating.MITIGATES]),
        severity=drill.severity,
        impact_unit=drill.impact.many if drill.impact is not None else "",
    )
