"""Explains how each release was related to a finished drill's incident."""

from enum import Enum, auto
from typing import NamedTuple

from scenarios.drill.engine.changes import list_changes
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.plan import Plan
from scenarios.drill.model.setting_change import SettingChange, setting_name
from scenarios.drill.trainee.observations import Change


class ReleaseRole(Enum):
    """How a release is related to the incident."""

    TRIGGER = auto()  # started the incident
    COMPANION = auto()  # shipped with the trigger, but rolling it back does not reduce the impact
    DECOY = auto()  # planned as a distraction, and has no effect
    OTHER = auto()  # did not coincide with the start of the incident


_ROLE_NOTES = {
    ReleaseRole.TRIGGER: " (started the incident)",
    ReleaseRole.COMPANION: " (shipped with the faulty release; the minimal fix does not revert it)",
    ReleaseRole.DECOY: " (did not cause the incident)",
    ReleaseRole.OTHER: "",
}


class ReleaseEvent(NamedTuple):
    """Releases that happened at the same time and have the same role."""

    at_s: float
    settings: tuple[SettingChange, ...]
    role: ReleaseRole


def list_release_events(log: DrillLog) -> list[ReleaseEvent]:
    """Return the drill's releases in time order, grouped into events."""
    groups: dict[tuple[float, ReleaseRole], list[SettingChange]] = {}
    for change in list_changes(log.batches, log.actions):
        if change.author == "release":
            groups.setdefault((change.effective_s, _classify_release(log, change)), []).append(change.text)
    return [ReleaseEvent(at_s, tuple(settings), role) for (at_s, role), settings in groups.items()]


def _classify_release(log: DrillLog, release: Change) -> ReleaseRole:
    plan = log.plan
    if any(decoy.change == release.text for decoy in plan.decoys):
        return ReleaseRole.DECOY
    incident_start_s = next((batch.began_s for batch in log.batches if batch.affected), None)
    if release.effective_s != incident_start_s:
        return ReleaseRole.OTHER
    # If the plan does not say which of these releases matter, all of them count as triggers.
    is_trigger = not plan.trigger_release_ids or plan.release_id(release.text) in plan.trigger_release_ids
    return ReleaseRole.TRIGGER if is_trigger else ReleaseRole.COMPANION


def format_release(log: DrillLog, release: ReleaseEvent) -> str:
    """Format the ID and the setting of each release in the event."""
    if log.rules_version == 1:
        # Drills under version 1 of the scoring rules have no release IDs.
        return f"release: {', '.join(release.settings)}"
    names = ", ".join(_label_release(log.plan, setting) for setting in release.settings)
    # From version 3 on, the console shows when a release was deployed, which is before the event.
    verb = " took effect" if log.rules_version >= 3 else ""
    return f"{'release' if len(release.settings) == 1 else 'releases'} {names}{verb}"


def _label_release(plan: Plan, change: SettingChange) -> str:
    note = " (not listed in CHANGES)" if setting_name(change) in plan.unlisted_settings else ""
    return f"{plan.release_id(change)}: {change}{note}"


def describe_release(log: DrillLog, release: ReleaseEvent) -> str:
    """Format the event like `format_release`, and add its role in the incident."""
    earlier = [
        f"{setting_name(decoy.change)}={decoy.previous}"
        for decoy in log.plan.decoys
        if decoy.previous and decoy.change in release.settings
    ]
    if earlier:  # such a release can look guilty, for example by disabling a check
        return f"{format_release(log, release)} (not the cause: the service also fails with {', '.join(earlier)})"
    return format_release(log, release) + _ROLE_NOTES[release.role]
