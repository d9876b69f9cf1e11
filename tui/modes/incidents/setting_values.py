"""The values of an incident's settings, as the run screen shows and changes them.

Each variant has two sets of values:
- The *displayed* values belong to the run whose results are on screen.
- The *editable* values are the ones that the user changes. They belong to the run in progress, or else to the next run.

For example, a run finishes with `ttl=10s`, and the user then selects `ttl=2s`. The editable value is now 2s, but the
displayed value stays 10s until the next run starts.
"""

from typing import NamedTuple

from scenarios.watch.run_view import RunView
from tui.modes.incidents.details import SettingInfo
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import IncidentView


def editable_values(view: IncidentView, variant: str) -> dict[str, str]:
    """Return the values of a variant's run in progress, or else those that its next run will use."""
    if view.accepts_commands(variant) and variant in view.runs and view.runs[variant].settings:
        return view.runs[variant].settings
    return {
        setting.name: view.overrides.get(variant, {}).get(setting.name, setting.default_value(variant))
        for setting in view.settings
    }


def displayed_values(view: IncidentView, variant: str) -> dict[str, str]:
    """Return the values of a variant's displayed run, or the defaults if it has none."""
    run = view.runs.get(variant)
    if run is not None and run.settings:
        return run.settings
    if variant in (*view.running_variants, *view.queued_variants):
        return editable_values(view, variant)
    return {setting.name: setting.default_value(variant) for setting in view.settings}


def differing_values(view: IncidentView) -> dict[str, tuple[str, str]]:
    """Map each setting that differs between the two displayed runs to its (broken, fixed) values."""
    broken, fixed = (displayed_values(view, variant) for variant in VARIANTS)
    return {name: (value, fixed[name]) for name, value in broken.items() if fixed.get(name, value) != value}


def describe_changes(view: IncidentView) -> list[str]:
    """Describe each setting that differs between the runs: in the words of `[demo.changes]`, or else by its values."""
    words: dict[str, str] = {}
    if view.incident is not None and view.incident.demo is not None:
        words = view.incident.demo.changes
    spec_values = {setting.name: (setting.broken_value, setting.fixed_value) for setting in view.settings}
    differing = differing_values(view)
    changes = []
    for name, text in words.items():  # in the author's order, which puts the main change first
        # A rehearsal of an older spec can have other values than those that the words describe.
        if differing.get(name) == spec_values[name]:
            changes.append(text)
            del differing[name]
    for name, (before, after) in differing.items():
        changes.append(f"{name} {before} → {after}")
    return changes


def value_cycle(view: IncidentView, setting: SettingInfo, variant: str) -> tuple[str, ...]:
    """Return a setting's values in the order in which the user cycles through them, starting with the next one."""
    last_tried = "" if view.accepts_commands(variant) else displayed_values(view, variant).get(setting.name, "")
    # The fixed value directly follows the value that the last run tried, so that one key press selects the fix. If
    # there is no such run, or it already used the fixed value, the fixed value follows the broken value instead.
    first = last_tried if last_tried in setting.values and last_tried != setting.fixed_value else setting.broken_value
    values = tuple(dict.fromkeys((first, setting.fixed_value, *setting.values)))
    current = editable_values(view, variant).get(setting.name, setting.broken_value)
    start = values.index(current) + 1 if current in values else 0
    return (*values[start:], *values[:start])


class LateFix(NamedTuple):
    """A fix that was applied in the middle of a run, too late to repair everything.

    Attributes:
        assignment: The changed setting, such as "ttl=2s".
        limitation: What the change could not repair, such as data that was written before it.
    """

    assignment: str
    limitation: str


def find_late_fix(view: IncidentView, run: RunView) -> LateFix | None:
    """Return the late fix that the user applied during `run`, if any."""
    set_mid_run = {fault.target for fault in run.faults if fault.fault_type == "set"}
    for setting in view.settings:
        assignment = f"{setting.name}={setting.fixed_value}"
        if (
            setting.mid_run_limitation
            and assignment in set_mid_run
            and run.settings.get(setting.name) == setting.fixed_value
        ):
            return LateFix(assignment, setting.mid_run_limitation)
    return None
