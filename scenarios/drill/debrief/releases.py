"""TODO."""

from __future__ import annotations

from typing import NamedTuple

from scenarios.drill.changes import list_changes
from scenarios.drill.log import DrillLog


class ReleaseEvent(NamedTuple):
    """Releases that happened at the same time and are related to the incident in the same way.

    Attributes:
        settings: The releases, each as `SETTING=VALUE`.
        is_trigger: Whether they started the incident.
        is_unrelated: Whether they are decoys, which have nothing to do with the incident.
        is_secondary: Whether they accompanied the release that started the incident, but rolling them back does not
            reduce the impact.
    """

    at_s: float
    settings: tuple[str, ...]
    is_trigger: bool
    is_unrelated: bool
    is_secondary: bool = False


def list_releases(log: DrillLog) -> list[ReleaseEvent]:
    """Return the drill's releases, grouped into events."""
    decoys = {release.setting for release in log.plan.releases}
    incident_start_s = next((batch.began_s for batch in log.batches if batch.affected), None)
    groups: dict[tuple[float, bool, bool], list[str]] = {}
    for change in list_changes(log.batches, log.actions):
        if change.author != "release":
            continue
        is_decoy = change.text in decoys
        is_trigger = not is_decoy and change.at_s == incident_start_s
        if log.plan.trigger_releases:  # otherwise the plan does not say which of these releases matter
            is_trigger = is_trigger and log.plan.release_id(change.text) in log.plan.trigger_releases
        groups.setdefault((change.at_s, is_trigger, is_decoy), []).append(change.text)
    return [
        ReleaseEvent(
            at_s, tuple(settings), is_trigger, is_decoy, at_s == incident_start_s and not (is_trigger or is_decoy)
        )
        for (at_s, is_trigger, is_decoy), settings in groups.items()
    ]


def name_releases(log: DrillLog, release: ReleaseEvent) -> str:
    """Format the ID and the setting of each release in the event."""
    if log.rules == 1:
        # Drills under version 1 of the scoring rules have no release IDs.
        return f"release: {', '.join(release.settings)}"
    names = ", ".join(f"{log.plan.release_id(setting)}: {setting}" for setting in release.settings)
    return f"{'release' if len(release.settings) == 1 else 'releases'} {names}"


def describe_release(log: DrillLog, release: ReleaseEvent) -> str:
    if release.is_unrelated:
        return f"{name_releases(log, release)} (did not cause the incident)"
    if release.is_secondary:
        return f"{name_releases(log, release)} (shipped with the faulty release; the minimal fix does not revert it)"
    return f"{name_releases(log, release)}{' (started the incident)' if release.is_trigger else ''}"
