"""TODO."""

from __future__ import annotations

from scenarios.drill.action_records import ActionRecord
from scenarios.drill.effects import Effects
from scenarios.drill.history import SavedDrill
from scenarios.drill.log import DrillLog
from scenarios.drill.rating import Rating
from scenarios.drill.score import Assessment

_ASSESSMENT_TEXTS = {
    Assessment.HELPFUL: "helpful",
    Assessment.ROLLBACK: "rollback",
    Assessment.REPEATED: "value used before",
    Assessment.NEEDLESS: "needless",
    Assessment.HARMFUL: "harmful",
    Assessment.WRONG_REPAIR: "wrong repair",
}


def rate_setting(effects: Effects | None, *settings: str) -> tuple[Rating | None, str]:
    """Return the rating of a setting change and a note on its served share, or (None, "") if it was never tested.

    Args:
        effects: The results of the tests that were run outside the drill.
        settings: The change, as one or more `SETTING=VALUE` strings.
    """
    for measurement in effects.single_settings if effects is not None else ():
        if effects is not None and measurement.settings == settings:
            return effects.classify(measurement), effects.describe_served(measurement)
    return None, ""


def was_clean_with(log: DrillLog, setting: str) -> bool:
    """Return whether a batch of the incident started with `SETTING=VALUE` and was clean."""
    name, _, value = setting.partition("=")
    return any(batch.clean and batch.settings.get(name) == value for batch in log.valid_affected)


def assess_change(drill: SavedDrill, record: ActionRecord) -> str:
    """Describe the assessment and the rating of the setting change in `record`. Return "" if it has neither."""
    assessed = [
        _ASSESSMENT_TEXTS[change.assessment]
        for change in drill.score.changes
        if drill.log.actions[change.action] is record
    ]
    if drill.log.rules > 1 and record.is_unfinished:  # rules 1 recorded no outcomes
        return "unfinished"
    rating, served_note = rate_setting(drill.effects, record.action.argument)
    if rating is Rating.WORSENS and was_clean_with(drill.log, record.action.argument):
        assessed.append(f"no impact with this drill's other settings; when tested alone: {rating.text}")
    elif rating is Rating.PART_OF_FIX:
        assessed.append(rating.text)
    elif rating is not None:
        assessed.append(f"when tested alone: {rating.text}{f' ({served_note})' if served_note else ''}")
    return "; ".join(assessed)
