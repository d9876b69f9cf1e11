"""Works out the service's settings at the end of a drill, and which of them the responder (the trainee) changed."""

from __future__ import annotations

from collections.abc import Iterable

from scenarios.drill.engine.setting_change import SettingChange, setting_name
from scenarios.drill.report.postmortem.facts import IncidentFacts
from scenarios.drill.trainee.actions import Verb


def list_responder_changes(facts: IncidentFacts) -> list[SettingChange]:
    """Return the responder's last change of each setting, omitting changes back to the original value."""
    if facts.is_lab:  # its settings stand for one-off operations
        return []
    last = {
        setting_name(record.action.argument): record.action.argument
        for record in facts.log.actions
        if record.action.verb == Verb.MITIGATE
    }
    return [setting for name, setting in last.items() if setting != unmitigated_assignment(facts, name)]


def unmitigated_assignment(facts: IncidentFacts, name: str) -> SettingChange:
    """Return the setting `name` as `NAME=VALUE`, with the value that it would have if the responder changed nothing.

    Return "" if there is no such setting.
    """
    released = (decoy.change for decoy in facts.log.plan.decoys if decoy.change.startswith(f"{name}="))
    broken = (f"{name}={setting.broken}" for setting in facts.spec.settings if setting.name == name)
    return next(released, "") or next(broken, "")


def list_final_settings(facts: IncidentFacts, responder_changes: Iterable[SettingChange]) -> set[SettingChange]:
    """Return the value of every setting at the end of the drill, each as `NAME=VALUE`."""
    final = {setting.name: unmitigated_assignment(facts, setting.name) for setting in facts.spec.settings}
    final |= {setting_name(setting): setting for setting in responder_changes}
    return set(final.values())
