"""Decides what an incident's next run reuses from the runs on screen: seed, time scale, settings and faults.

*Overrides* are the settings that the user changed for a variant's next run.
"""

from collections.abc import Sequence

from scenarios.run.time_scale import retry_scale
from scenarios.watch.messages import AS_PLANNED, NO_FAULT
from tui.modes.incidents.setting_values import displayed_values, editable_values
from tui.modes.incidents.state import BROKEN
from tui.modes.incidents.view import IncidentView


def seed_to_reuse(view: IncidentView, variants: Sequence[str]) -> int:
    """Return the seed that the next run of `variants` should reuse, or 0 if any seed will do."""
    modified = len(variants) == 1 and editable_values(view, variants[0]) != displayed_values(view, variants[0])
    # Prefer the other variant's seed, so that the two runs are comparable. Otherwise, a single variant that is rerun
    # with changed settings keeps its previous seed. Runs from earlier sessions are ignored.
    compared = [*(variant for variant in view.runs if variant not in variants), *(variants if modified else ())]
    seeds = (
        run.description.seed
        for variant in compared
        if (run := view.runs.get(variant)) and run.description and not view.is_from_earlier_session(variant)
    )
    return next(seeds, 0)


def retry_time_scale(view: IncidentView) -> float:
    """Return the factor by which to stretch all timers when retrying runs that timed out or stalled, or else 0."""
    return max(
        (
            retry_scale(run.description.scale)
            for run in view.runs.values()
            if run.description is not None and (run.timed_out or (run.outcome and run.outcome.is_explained_by_stall))
        ),
        default=0.0,
    )


def fault_choices_to_repeat(view: IncidentView) -> tuple[str, ...] | None:
    """Return the faults that the user chose in a manual run of the broken variant, so that both variants repeat them.

    Return None if the next runs should inject the planned faults instead.
    """
    run = view.runs.get(BROKEN)
    answers = run.answers if run is not None else ()
    # Use the planned faults if there were no prompts, or if the user accepted every planned fault. Also use them if
    # the user skipped every fault, because two runs without faults would show no difference.
    return None if {*answers} in (set(), {AS_PLANNED}, {NO_FAULT}) else answers


def were_overrides_applied(view: IncidentView, variant: str) -> bool:
    """Return whether a variant has overrides, and its latest run has finished with exactly those settings."""
    run = view.runs.get(variant)
    return (
        variant in view.overrides and run is not None and run.is_over and editable_values(view, variant) == run.settings
    )


def fix_settings_to_carry_over(view: IncidentView, variant: str, setting_name: str) -> dict[str, str]:
    """Return the settings that the next run inherits from a finished manual run when the user changes `setting_name`.

    Normally each run starts from the variant's defaults. After a manual run, the user can instead build up the fix one
    setting at a time: if the fix is `a=on b=on`, the run used `a=on` and the user changes `b`, return `{"a": "on"}`.
    """
    run = view.runs.get(variant)
    minimal_fix = (
        dict(assignment.split("=", 1) for assignment in view.incident.minimal_fix) if view.incident is not None else {}
    )
    if (
        run is None
        or not run.is_over
        or not run.answers  # not a manual run
        or view.overrides.get(variant)  # the user has already chosen settings for the next run
        or setting_name not in minimal_fix  # the user is not working on the fix
    ):
        return {}
    return {name: value for name, value in minimal_fix.items() if run.settings.get(name) == value}
