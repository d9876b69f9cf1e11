"""Builds the action items of a drill's post-mortem, such as "Revert ttl_ms=2000: the change was needless".

The items come from two sources:

- The incident spec recommends items. One that recommends setting changes is done if and only if all of those changes
  were in effect when the drill ended.
- Further items are generated from what happened. There is one for each change by the responder (the trainee) that no
  recommended item covers. Others ask for a missing fix, a missing alert or the remediation of customer impact.

An `ActionItem` is an item as the spec recommends it. A `FollowUp` is an item as the post-mortem shows it, from either
source. A *setting* is usually the text `NAME=VALUE`.

The *measured effects* (`facts.drill.effects`) say how each setting on its own changes the incident's impact. They also
give the *minimal fix*, the smallest set of settings that ends the impact. If a recommended setting worsens the impact
on its own, its item explains that.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

import msgspec

from scenarios.drill.actions import Verb
from scenarios.drill.debrief.change_notes import rate_setting, was_clean_with
from scenarios.drill.debrief.releases import list_releases
from scenarios.drill.postmortem.facts import IncidentFacts
from scenarios.drill.postmortem.phrases import as_sentence
from scenarios.drill.rating import Rating
from scenarios.drill.rubric import build_rubric
from scenarios.drill.score import Assessment
from scenarios.spec.drill import ActionItem

_ASSIGNMENT = re.compile(r"\b\w+=[\w+.-]*\w")
_KINDS_BY_URGENCY = ("mitigate", "remediate", "prevent", "detect")


class FollowUp(msgspec.Struct, frozen=True):
    """An action item. `kind` is one of `_KINDS_BY_URGENCY`, and `settings` are the changes that complete the item."""

    kind: str
    text: str
    done: bool = False
    settings: tuple[str, ...] = ()


def list_follow_ups(facts: IncidentFacts) -> list[FollowUp]:
    """Return the action items: completed ones first, then open ones by urgency."""
    changed = _responder_settings(facts)
    in_effect = _settings_in_effect(facts, changed)
    recommended = _accept_equivalent_values(facts, _recommended_items(facts), changed)
    items = [_build_follow_up(facts, item, in_effect, changed) for item in recommended]
    covered = {setting for item in items for setting in item.settings}
    if facts.is_lab:
        items.insert(0, _follow_up_for_lab_fault(facts))
    else:
        items += _follow_ups_for_changes(facts, [setting for setting in changed if setting not in covered], in_effect)
        items += _follow_ups_for_missing_fix(facts, covered | in_effect)
        items += _follow_ups_for_remediation(facts, items)
    if facts.impacted_batches and not facts.log.alerts and all(item.kind != "detect" for item in items):
        items.append(FollowUp("detect", "Add an alert for this failure, because no alert fired."))
    return sorted(items, key=lambda item: (not item.done, _KINDS_BY_URGENCY.index(item.kind)))


def list_untracked_remedies(facts: IncidentFacts) -> list[str]:
    """Return the spec's suggested fixes that name no setting, so that it is unknown whether they were applied."""
    drill = facts.spec.drill
    if drill.action_items:
        return []
    # Only a spec without action items falls back on these suggestions.
    return [text for text in drill.fixing_actions if not _find_settings_in_text(facts, text)]


def _recommended_items(facts: IncidentFacts) -> list[ActionItem]:
    """Return the spec's action items, or else items built from its suggested fixes that name a setting."""
    drill = facts.spec.drill
    if drill.action_items:
        may_need_remediation = facts.impacted_batches or facts.is_impact_unknown
        return [item for item in drill.action_items if item.kind != "remediate" or may_need_remediation]
    items = [ActionItem(text=text, settings=_find_settings_in_text(facts, text)) for text in drill.fixing_actions]
    return [item for item in items if item.settings]


def _accept_equivalent_values(
    facts: IncidentFacts, items: list[ActionItem], responder_settings: list[str]
) -> list[ActionItem]:
    """Replace a recommended setting value with the responder's value if that was measured to fix the incident."""
    fixing = {
        setting for fix in build_rubric(facts.spec, facts.log.plan.level, facts.drill.effects).fixes for setting in fix
    }
    named = {setting for item in items for setting in item.settings}
    # Skip the values that an item already recommends.
    equivalents = {
        setting.partition("=")[0]: setting
        for setting in responder_settings
        if setting not in named and rate_setting(facts.drill.effects, setting)[0] is Rating.FIXES
    }
    substituted = []
    for item in items:
        # Replace only values that are part of a fix, so that an item with another purpose stays open.
        settings = tuple(
            equivalents.pop(setting.partition("=")[0], setting) if setting in fixing else setting
            for setting in item.settings
        )
        substituted.append(msgspec.structs.replace(item, settings=settings))
    return substituted


def _find_settings_in_text(facts: IncidentFacts, text: str) -> tuple[str, ...]:
    known = {f"{setting.name}={value}" for setting in facts.spec.settings for value in setting.values}
    return tuple(found for found in _ASSIGNMENT.findall(text) if found in known)


def _responder_settings(facts: IncidentFacts) -> list[str]:
    """Return the responder's last change of each setting, omitting changes back to the original value."""
    if facts.is_lab:  # its settings stand for one-off operations
        return []
    last = {
        record.action.argument.partition("=")[0]: record.action.argument
        for record in facts.log.actions
        if record.action.verb == Verb.MITIGATE
    }
    return [setting for name, setting in last.items() if setting != _unmitigated_setting(facts, name)]


def _unmitigated_setting(facts: IncidentFacts, name: str) -> str:
    """Return `NAME=VALUE` as it would be during the incident without the responder; "" for an unknown setting."""
    released = (release.setting for release in facts.log.plan.releases if release.setting.startswith(f"{name}="))
    broken = (f"{name}={setting.broken}" for setting in facts.spec.settings if setting.name == name)
    return next(released, "") or next(broken, "")


def _settings_in_effect(facts: IncidentFacts, responder_settings: Iterable[str]) -> set[str]:
    """Return the value of every setting at the end of the drill, each as `NAME=VALUE`."""
    final = {setting.name: _unmitigated_setting(facts, setting.name) for setting in facts.spec.settings}
    final |= {setting.partition("=")[0]: setting for setting in responder_settings}
    return set(final.values())


def _build_follow_up(
    facts: IncidentFacts, item: ActionItem, in_effect: set[str], responder_settings: list[str]
) -> FollowUp:
    """Convert a recommended item, with notes on which of its settings were applied."""
    missing = [setting for setting in item.settings if setting not in in_effect]
    applied = [setting for setting in item.settings if setting in responder_settings]
    done = bool(item.settings) and not missing
    notes = [as_sentence(item.text)]
    if done and not applied:
        notes.append(f"Already in place: {_join_settings(item.settings)}.")
    if applied:
        notes.append(f"Applied during the incident: {_join_settings(applied)}.")
    if missing:
        notes.append(_describe_missing(missing, responder_settings))
    notes += [note for setting in item.settings if (note := _explain_harm(facts, setting, in_effect))]
    return FollowUp(item.kind, " ".join(notes), done, item.settings)


def _describe_missing(missing: list[str], responder_settings: list[str]) -> str:
    names = {setting.partition("=")[0] for setting in missing}
    replaced = [setting for setting in responder_settings if setting.partition("=")[0] in names]
    return (
        f"Not yet applied: {_join_settings(missing)}{f' in place of {_join_settings(replaced)}' if replaced else ''}."
    )


def _explain_harm(facts: IncidentFacts, setting: str, in_effect: set[str]) -> str:
    """Explain a recommended setting that worsens the impact on its own, or that did so in this drill."""
    effects = facts.drill.effects
    rating, served_note = rate_setting(effects, setting)
    if effects is None or rating is not Rating.WORSENS:
        was_harmful = _find_assessment(facts, setting) is Assessment.HARMFUL
        return f"{setting} increased the impact in this drill; test it first." if was_harmful else ""
    measured = f"On its own, {setting} worsens the impact{f' ({served_note})' if served_note else ''}"
    if was_clean_with(facts.log, setting):
        return f"{measured}. It caused no impact here only because of the other settings in effect."
    if not effects.minimal_fix:
        return f"{measured}, so use it only after the root cause is fixed."
    if in_effect.issuperset(effects.minimal_fix):
        return f"{measured}, so keep the minimal fix in place: {_join_settings(effects.minimal_fix)}."
    return f"{measured}, so the minimal fix must come first: {_join_settings(effects.minimal_fix)}."


def _find_assessment(facts: IncidentFacts, setting: str) -> Assessment | None:
    """Return whether a setting change was helpful, needless, harmful and so on, or None if that is unknown."""
    for change in facts.drill.score.changes:
        action = facts.log.actions[change.action].action
        if action.argument == setting and change.assessment is not Assessment.REPEATED:
            return change.assessment
    # The score did not assess the change, so derive an assessment from its measured effect.
    rating, _ = rate_setting(facts.drill.effects, setting)
    if rating is None:
        return None
    return {Rating.NONE: Assessment.NEEDLESS, Rating.WORSENS: Assessment.HARMFUL}.get(rating, Assessment.HELPFUL)


def _follow_ups_for_changes(facts: IncidentFacts, settings: Iterable[str], in_effect: set[str]) -> Iterator[FollowUp]:
    """Yield an item for each change of the responder in `settings`.

    The item is done if the change helped. Otherwise it asks to revert or review the change.
    """
    for setting in settings:
        assessment = _find_assessment(facts, setting)
        if assessment in (Assessment.NEEDLESS, Assessment.HARMFUL):
            yield FollowUp("mitigate", f"Revert {setting}: the change was {assessment}.")
        elif decoy := _find_rolled_back_decoy(facts, setting):
            yield FollowUp("mitigate", f"Decide whether to release {decoy} again: it did not cause the incident.")
        elif (warning := _explain_harm(facts, setting, in_effect)) and not was_clean_with(facts.log, setting):
            yield FollowUp("mitigate", f"Decide whether to keep {setting}. {warning}")
        elif assessment is None:
            yield FollowUp("mitigate", f"Decide whether to keep {setting}: its effect was not measured in isolation.")
        else:
            yield FollowUp("mitigate", f"Set {setting}. {warning}".strip(), done=True, settings=(setting,))


def _find_rolled_back_decoy(facts: IncidentFacts, setting: str) -> str:
    """Return the decoy that `setting` rolled back, or "". A decoy is a deployed change unrelated to the incident."""
    if _find_assessment(facts, setting) is not Assessment.ROLLBACK:
        return ""
    released = _unmitigated_setting(facts, setting.partition("=")[0])
    is_decoy = any(release.is_unrelated and released in release.settings for release in list_releases(facts.log))
    return released if is_decoy else ""


def _follow_ups_for_missing_fix(facts: IncidentFacts, accounted_for: set[str]) -> Iterator[FollowUp]:
    """Yield an item for the missing part of the minimal fix, if the service has not recovered.

    `accounted_for` has the settings that are not missing: those in effect, and those that another item asks for.
    """
    fix = facts.drill.effects.minimal_fix if facts.drill.effects is not None else ()
    missing = tuple(setting for setting in fix if setting not in accounted_for)
    if missing and facts.impacted_batches and not facts.recovery_batches:
        extent = "the minimal fix" if missing == fix else "part of the minimal fix"
        yield FollowUp("mitigate", f"Set {_join_settings(missing)}, {extent}.", settings=missing)


def _follow_ups_for_remediation(facts: IncidentFacts, items: list[FollowUp]) -> list[FollowUp]:
    if not facts.meter.count(facts.impacted_batches) or any(item.kind == "remediate" for item in items):
        return []
    impact = facts.meter.format(facts.meter.count(facts.impacted_batches))
    return [FollowUp("remediate", f"Remediate the customer impact: {impact}. Changing a setting does not undo it.")]


def _follow_up_for_lab_fault(facts: IncidentFacts) -> FollowUp:
    """Return the item for repairing the fault in a drill that runs on the Raft lab instead of an incident.

    Restarting or replacing a node can restore the service, but only a repair completes this item.
    """
    fault = as_sentence(facts.log.plan.root_cause)
    if facts.recovery_batches and not facts.is_repaired:
        return FollowUp(
            "mitigate", f"Check whether the fault persists, because it was not repaired during the incident: {fault}"
        )
    return FollowUp("mitigate", f"Repair the fault: {fault}", facts.is_repaired)


def _join_settings(settings: Iterable[str]) -> str:
    return ", ".join(settings)
