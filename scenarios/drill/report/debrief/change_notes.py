"""Writes the note that follows each of the trainee's setting changes in a drill's report.

An example is "needless; when tested alone: no effect". "needless" is the `Assessment` that the change received when the
drill was scored. "no effect" is the `Rating` from a separate run with only that change (see `scoring.effects`).
"""

from scenarios.drill.model.action_records import ActionRecord
from scenarios.drill.model.log import DrillLog
from scenarios.drill.model.setting_change import SettingChange
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.scoring.effects import Effects
from scenarios.drill.scoring.rating import Rating
from scenarios.drill.scoring.score import Assessment

_ASSESSMENT_TEXTS = {
    Assessment.HELPFUL: "helpful",
    Assessment.ROLLBACK: "rollback",
    Assessment.REPEATED: "value used before",
    Assessment.NEEDLESS: "needless",
    Assessment.HARMFUL: "harmful",
    Assessment.WRONG_REPAIR: "wrong repair",
}


def look_up_rating(effects: Effects | None, *changes: SettingChange) -> tuple[Rating | None, str]:
    """Return how `changes` were rated when tested alone, and a note such as "71% served, 41% without it".

    Return (None, "") if they were never tested.
    """
    if effects is not None:
        for measurement in effects.single_change_runs:
            if measurement.changes == changes:
                return effects.classify(measurement), effects.describe_served(measurement)
    return None, ""


def was_clean_with(log: DrillLog, change: SettingChange) -> bool:
    """Return whether any batch during the incident started with `change` in effect and was clean."""
    name, _, value = change.partition("=")
    return any(batch.clean and batch.settings.get(name) == value for batch in log.valid_affected_batches)


def describe_partial_mitigation(saved: SavedDrill, *records: ActionRecord) -> str:
    """Return "partial mitigation; cost: 3 unconfirmed refunds" if a change was a stopgap, or else nothing."""
    for change in saved.score.changes:
        if change.assessment == Assessment.PARTIAL and saved.log.actions[change.action] in records:
            return f"partial mitigation; cost: {change.cost}" if change.cost else "partial mitigation"
    return ""


def annotate_change(saved: SavedDrill, record: ActionRecord) -> str:
    """Return the note for the setting change in `record`, or "" if nothing is known about the change."""
    if note := describe_partial_mitigation(saved, record):
        return note
    assessed = [
        _ASSESSMENT_TEXTS[change.assessment]
        for change in saved.score.changes
        if saved.log.actions[change.action] is record
    ]
    if saved.log.rules_version > 1 and record.is_unfinished:  # version 1 recorded no outcomes
        return "unfinished"
    rating, served_note = look_up_rating(saved.effects, record.action.argument)
    if rating is Rating.WORSENS and was_clean_with(saved.log, record.action.argument):
        assessed.append(f"no impact with this drill's other settings; when tested alone: {rating.text}")
    elif rating is Rating.PART_OF_FIX:
        assessed.append(rating.text)
    elif rating is not None:
        assessed.append(f"when tested alone: {rating.text}{f' ({served_note})' if served_note else ''}")
    return "; ".join(assessed)
