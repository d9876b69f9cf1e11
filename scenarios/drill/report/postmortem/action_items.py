"""Builds the action items of a drill's post-mortem, such as "Revert ttl_ms=2000: the change was needless".

The items come from two sources:

- The *recommendations* in the incident spec. A recommendation is marked as done if it lists setting changes, and all
  of them were in effect when the drill ended. If a spec has no recommendations, its `fixing_actions` (fixes as free
  text) take their place.
- The events of the drill. The responder may have made other changes, left the fix incomplete, received no alert, or
  left customer impact to remediate.

The *minimal fix* is the smallest set of changes that was measured to end the incident (see `scoring.effects`).
"""

import re
from collections.abc import Iterable, Iterator

import msgspec

from cluster.text.phrases import format_count
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.server_outcome import Inspection, ServerOutcome
from scenarios.drill.model.setting_change import SettingChange, setting_name
from scenarios.drill.report.debrief.change_notes import look_up_rating, was_clean_with
from scenarios.drill.report.debrief.harms import describe_harm
from scenarios.drill.report.debrief.releases import ReleaseRole, list_release_events
from scenarios.drill.report.postmortem.facts import IncidentFacts
from scenarios.drill.report.postmortem.phrases import as_sentence
from scenarios.drill.scoring.rating import Rating
from scenarios.drill.scoring.rubric import build_rubric
from scenarios.drill.scoring.score import Assessment
from scenarios.spec.drill import ActionItem as Recommendation

_ASSIGNMENT = re.compile(r"\b\w+=[\w+.-]*\w")
_KINDS_BY_URGENCY = ("mitigate", "remediate", "prevent", "detect")


class PostmortemItem(msgspec.Struct, frozen=True):
    """An action item with its status. `kind` is one of `_KINDS_BY_URGENCY`. The changes in `settings` complete it."""

    kind: str
    text: str
    done: bool = False
    settings: tuple[SettingChange, ...] = ()


def list_action_items(facts: IncidentFacts) -> list[PostmortemItem]:
    """Return the action items: completed ones first, then open ones by urgency."""
    changed = list_responder_changes(facts)
    in_effect = list_final_settings(facts, changed)
    recommended = _accept_equivalent_values(facts, _list_recommendations(facts), changed)
    items = [_item_for_recommendation(facts, recommendation, in_effect, changed) for recommendation in recommended]
    covered = {change for item in items for change in item.settings}
    if facts.is_lab:
        items.insert(0, _item_for_lab_fault(facts))
    elif facts.log.servers is not None:
        items += _items_for_servers(facts, facts.log.servers)
    else:
        items += _items_for_changes(facts, [change for change in changed if change not in covered], in_effect)
        items += _items_for_missing_fix(facts, covered | in_effect)
        items += _items_for_remediation(facts, items)
    if facts.impacted_batches and not facts.log.alerts and all(item.kind != "detect" for item in items):
        items.append(PostmortemItem("detect", "Add an alert for this failure, because no alert fired."))
    return sorted(items, key=lambda item: (not item.done, _KINDS_BY_URGENCY.index(item.kind)))


def list_untracked_fixes(facts: IncidentFacts) -> list[str]:
    """Return the `fixing_actions` that cannot become action items, because their text names no setting to check."""
    drill = facts.spec.drill
    if drill.action_items:  # `fixing_actions` are only the fallback for a spec without recommendations
        return []

    return [text for text in drill.fixing_actions if not _find_changes_in_text(facts, text)]


def _list_recommendations(facts: IncidentFacts) -> list[Recommendation]:
    """Return the spec's recommendations. If it has none, derive them from the `fixing_actions` that name a setting."""
    drill = facts.spec.drill
    if drill.action_items:
        may_need_remediation = facts.impacted_batches or facts.is_impact_unknown
        return [
            recommendation
            for recommendation in drill.action_items
            if recommendation.kind != "remediate" or may_need_remediation
        ]
    recommendations = [
        Recommendation(text=text, settings=_find_changes_in_text(facts, text)) for text in drill.fixing_actions
    ]
    return [recommendation for recommendation in recommendations if recommendation.settings]


def _accept_equivalent_values(
    facts: IncidentFacts, recommendations: list[Recommendation], responder_changes: list[SettingChange]
) -> list[Recommendation]:
    """Replace a recommended setting value with the responder's value if that was measured to fix the incident."""
    fixing = {
        change for fix in build_rubric(facts.spec, facts.log.plan.level, facts.drill.effects).fixes for change in fix
    }
    named = {change for recommendation in recommendations for change in recommendation.settings}
    # Skip the values that are already recommended.
    equivalents = {
        setting_name(change): change
        for change in responder_changes
        if change not in named and look_up_rating(facts.drill.effects, change)[0] is Rating.FIXES
    }
    substituted = []
    for recommendation in recommendations:
        # Replace only values that are part of a fix, so that a recommendation with another purpose stays open.
        settings = tuple(
            equivalents.pop(setting_name(change), change) if change in fixing else change
            for change in recommendation.settings
        )
        substituted.append(msgspec.structs.replace(recommendation, settings=settings))
    return substituted


def _find_changes_in_text(facts: IncidentFacts, text: str) -> tuple[SettingChange, ...]:
    known = {f"{setting_spec.name}={value}" for setting_spec in facts.spec.settings for value in setting_spec.values}
    return tuple(found for found in _ASSIGNMENT.findall(text) if found in known)


def _item_for_recommendation(
    facts: IncidentFacts,
    recommendation: Recommendation,
    in_effect: set[SettingChange],
    responder_changes: list[SettingChange],
) -> PostmortemItem:
    """Build the item for a recommendation, with notes on which of its changes were applied."""
    missing = [change for change in recommendation.settings if change not in in_effect]
    applied = [change for change in recommendation.settings if change in responder_changes]
    done = bool(recommendation.settings) and not missing
    notes = [as_sentence(recommendation.text)]
    if done and (untouched := [change for change in recommendation.settings if change not in applied]):
        notes.append(f"Already in place: {_join_changes(untouched)}.")
    if applied:
        notes.append(f"Applied during the incident: {_join_changes(applied)}.")
    if missing:
        notes.append(_describe_missing(missing, responder_changes))
    notes += [note for change in recommendation.settings if (note := _explain_harm(facts, change, in_effect))]
    return PostmortemItem(recommendation.kind, " ".join(notes), done, recommendation.settings)


def _describe_missing(missing: list[SettingChange], responder_changes: list[SettingChange]) -> str:
    names = {setting_name(change) for change in missing}
    replaced = [change for change in responder_changes if setting_name(change) in names]
    return f"Not yet applied: {_join_changes(missing)}{f' in place of {_join_changes(replaced)}' if replaced else ''}."


def _explain_harm(facts: IncidentFacts, change: SettingChange, in_effect: set[SettingChange]) -> str:
    """Return a warning if `change` increased the customer impact, either when tested alone or in this drill.

    Return "" otherwise.
    """
    effects = facts.drill.effects
    rating, served_note = look_up_rating(effects, change)
    if effects is None or rating is not Rating.WORSENS:
        was_harmful = _find_assessment(facts, change) is Assessment.HARMFUL
        return f"{change} increased the impact in this drill; test it first." if was_harmful else ""
    measured = f"On its own, {change} worsens the impact{f' ({served_note})' if served_note else ''}"
    if was_clean_with(facts.log, change):
        return f"{measured}. It caused no impact here only because of the other settings in effect."
    if not effects.minimal_fix:
        return f"{measured}, so use it only after the root cause is fixed."
    if in_effect.issuperset(effects.minimal_fix):
        return f"{measured}, so keep the minimal fix in place: {_join_changes(effects.minimal_fix)}."
    return f"{measured}, so the minimal fix must come first: {_join_changes(effects.minimal_fix)}."


def _find_assessment(facts: IncidentFacts, change: SettingChange) -> Assessment | None:
    """Return the assessment of a change, such as helpful or needless; None if it is unknown."""
    for assessed in facts.drill.score.changes:
        action = facts.log.actions[assessed.action].action
        if action.argument == change and assessed.assessment is not Assessment.REPEATED:
            return assessed.assessment
    # The score did not assess the change, so derive an assessment from its measured effect.
    rating, _ = look_up_rating(facts.drill.effects, change)
    if rating is None:
        return None
    return {Rating.NONE: Assessment.NEEDLESS, Rating.WORSENS: Assessment.HARMFUL}.get(rating, Assessment.HELPFUL)


def _items_for_changes(
    facts: IncidentFacts, changes: Iterable[SettingChange], in_effect: set[SettingChange]
) -> Iterator[PostmortemItem]:
    """Yield one item per change by the responder: done if it helped, or else a request to revert or review it."""
    for change in changes:
        assessment = _find_assessment(facts, change)
        if assessment in (Assessment.NEEDLESS, Assessment.HARMFUL):
            yield PostmortemItem("mitigate", f"Revert {change}: the change was {assessment}.")
        elif assessment is Assessment.PARTIAL and (cost := _find_cost(facts, change)):
            yield PostmortemItem("mitigate", f"Revert {change} once the root cause is fixed. Its cost: {cost}.")
        elif decoy := _find_rolled_back_decoy(facts, change):
            yield PostmortemItem("mitigate", f"Decide whether to release {decoy} again: it did not cause the incident.")
        elif (warning := _explain_harm(facts, change, in_effect)) and not was_clean_with(facts.log, change):
            yield PostmortemItem("mitigate", f"Decide whether to keep {change}. {warning}")
        elif assessment is None:
            yield PostmortemItem(
                "mitigate", f"Decide whether to keep {change}: its effect was not measured in isolation."
            )
        else:
            yield PostmortemItem("mitigate", f"Set {change}. {warning}".strip(), done=True, settings=(change,))


def _find_cost(facts: IncidentFacts, change: SettingChange) -> str:
    changes = facts.drill.score.changes
    return next((item.cost for item in changes if facts.log.actions[item.action].action.argument == change), "")


def _find_rolled_back_decoy(facts: IncidentFacts, change: SettingChange) -> str:
    """Return the decoy that `change` rolled back, or ""."""
    if _find_assessment(facts, change) is not Assessment.ROLLBACK:
        return ""
    released = unmitigated_assignment(facts, setting_name(change))
    is_decoy = any(
        release.role is ReleaseRole.DECOY and released in release.settings for release in list_release_events(facts.log)
    )
    return released if is_decoy else ""


def _items_for_missing_fix(facts: IncidentFacts, applied_or_listed: set[SettingChange]) -> Iterator[PostmortemItem]:
    """Yield an item for the missing part of the minimal fix, if the service has not recovered.

    Leave out the changes in `applied_or_listed`, which are in effect or belong to another item.
    """
    fix = facts.drill.minimal_fix
    missing = tuple(change for change in fix if change not in applied_or_listed)
    if missing and facts.impacted_batches and not facts.recovery_batches:
        extent = "the minimal fix" if missing == fix else "part of the minimal fix"
        yield PostmortemItem("mitigate", f"Set {_join_changes(missing)}, {extent}.", settings=missing)


def _items_for_remediation(facts: IncidentFacts, items: list[PostmortemItem]) -> list[PostmortemItem]:
    if not facts.meter.count(facts.impacted_batches) or any(item.kind == "remediate" for item in items):
        return []
    impact = facts.meter.format_total(facts.impacted_batches)
    return [
        PostmortemItem("remediate", f"Remediate the customer impact: {impact}. Changing a setting does not undo it.")
    ]


def _item_for_lab_fault(facts: IncidentFacts) -> PostmortemItem:
    """Return the item for repairing the injected fault, in the lab drill."""
    # Restarting or replacing a node can restore the service, but only a repair completes this item.
    fault = as_sentence(facts.log.plan.root_cause)
    if facts.recovery_batches and not facts.is_repaired:
        return PostmortemItem(
            "mitigate", f"Check whether the fault persists, because it was not repaired during the incident: {fault}"
        )
    return PostmortemItem("mitigate", f"Repair the fault: {fault}", facts.is_repaired)


def _items_for_servers(facts: IncidentFacts, outcome: ServerOutcome) -> Iterator[PostmortemItem]:
    cause = as_sentence(facts.log.plan.root_cause)
    yield PostmortemItem("mitigate", f"Remove the root cause: {cause}", bool(outcome.is_cause_gone))
    if lost := sum(loss.count for loss in outcome.losses):
        yield PostmortemItem("remediate", f"Restore {format_count(lost, 'lost order')}, or notify the customers.")
    for harm in outcome.harms or ():
        remedy = "Restore the lost data, or notify the customers" if harm.kind == "data" else "Take back the access"
        yield PostmortemItem("remediate", as_sentence(f"{remedy}: {describe_harm(harm)}"))
    for leftover in outcome.leftovers or ():
        if leftover.is_charged:
            yield PostmortemItem("remediate", as_sentence(f"Undo a needless change: {leftover.text}"))
    for finding in outcome.application.findings if outcome.application and not outcome.has_lost_data else ():
        text = f"Find out why the application fails {finding.check} after an outage: {finding.evidence}"
        yield PostmortemItem("remediate", as_sentence(text))
    inspection = outcome.inspection or Inspection()
    for damage in inspection.damage:
        yield PostmortemItem("remediate", as_sentence(f"Repair the damage: {damage.problem}"))
    if inspection.failover is not None and inspection.failover.has_failed:
        yield PostmortemItem("remediate", "Make the cluster survive a failover, and test one.")


def _join_changes(changes: Iterable[SettingChange]) -> str:
    return ", ".join(changes)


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
