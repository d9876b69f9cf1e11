"""Explains a finished drill in plain text, for the debrief screen, the text report and the post-mortem.

For example, "10 orders charged twice (batch 3) → clean (batch 4)" shows the effect of a change that the trainee made.
Numbers come from the drill's log and score, and explanations from the incident spec.

A drill runs the service's workload repeatedly, and each run is a batch. A batch has two measures: its number of
correctness violations, and its served share, which is the fraction of the expected work that it completed. It is clean
if it had no violations and a high enough served share.

The service's settings change in two ways. The trainee changes them to mitigate the incident, and the drill itself makes
scheduled changes, which are called releases. A release may start the incident, accompany the one that does, or be an
unrelated decoy.

A trainee's change is evaluated in three independent ways:
- Its observed effect compares the batches before and after it.
- Its assessment is how the score classified it, such as helpful or needless.
- Its rating is what the same change did when it was tested alone, outside the drill.

The score is the sum of several parts, such as diagnosis and recovery, minus penalties, such as those for hints.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from scenarios.drill.actions import Verb
from scenarios.drill.changes import list_changes
from scenarios.drill.effects import SERVED_TOLERANCE, Effects
from scenarios.drill.history import SavedDrill
from scenarios.drill.impact_units import ImpactMeter, format_count, impacted_batches
from scenarios.drill.log import (
    RECOVERY_BATCHES,
    SERVED_MIN,
    ActionRecord,
    BatchResult,
    DrillLog,
    current_pins,
    is_repeat,
    last_action,
)
from scenarios.drill.rating import Rating
from scenarios.drill.score import (
    ACK_PART,
    DIAGNOSIS_PART,
    EVIDENCE_PART,
    HINT_COST,
    IMPACT_PART,
    PART_NAMES,
    RECOVERY_PART,
    Assessment,
    Score,
)
from scenarios.drill.scoring import RECOVERY_TARGET_FACTOR, preventable_batches
from scenarios.drill.targets import target_times
from scenarios.records import MANUAL_TRIGGER, Records, RecordsDamaged
from scenarios.records.outcome import AlertFired, fault_name
from scenarios.spec.drill import DrillSpec
from scenarios.spec.model import IncidentSpec

_DETAILS_SHOWN_MAX = 5
_ASSESSMENT_TEXTS = {
    Assessment.HELPFUL: "helpful",
    Assessment.ROLLBACK: "rollback",
    Assessment.REPEATED: "value used before",
    Assessment.NEEDLESS: "needless",
    Assessment.HARMFUL: "harmful",
    Assessment.WRONG_REPAIR: "wrong repair",
}


# ---- events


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


def build_timeline(log: DrillLog, drill: DrillSpec | None = None) -> list[tuple[float, str]]:
    """Return the drill's events in order, as (seconds, text).

    If the spec `drill` is given, customer impact is stated in the incident's own unit, such as orders charged twice.
    """
    meter = ImpactMeter() if drill is None else ImpactMeter.for_drill(log, drill)
    events = [(alert.at_s, f"PAGE {alert.name}: {alert.message}") for alert in list_pages(log)]
    events += [(record.at_s, record.description) for record in log.actions]
    events += [(batch.ended_s, f"batch {batch.number}: {meter.describe_batch(batch)}") for batch in log.batches]
    events += [(release.at_s, describe_release(log, release)) for release in list_releases(log)]
    events += [(remark.at_s, remark.description) for remark in log.remarks]
    return sorted(events, key=lambda event: event[0])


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


def list_pages(log: DrillLog) -> Iterator[AlertFired]:
    """Yield the alerts, skipping repeats of one alert unless a clean batch lies between them."""
    return (alert for alert in log.alerts if not is_repeat(alert, log.alerts, log.batches))


def list_injected_faults(batch: BatchResult) -> tuple[str, ...]:
    """Return the faults that the spec injected into a batch, such as "pause w1"; none if it has no run directory."""
    if not batch.run_dir:  # as in a lab drill
        return ()
    try:
        landed = [
            line
            for line in Records(Path(batch.run_dir)).fault_log()
            if line.get("phase") == "landed" and line.get("on") != MANUAL_TRIGGER
        ]
        return tuple(dict.fromkeys(f"{fault_name(line['do'])} {line['target']}" for line in landed))
    except RecordsDamaged:
        return ()


def last_note(log: DrillLog) -> str:
    """Return the trainee's last note, or ""."""
    note = last_action(log.actions, Verb.NOTE)
    return note.action.argument if note is not None else ""


# ---- diagnosis and evidence


def describe_evidence(log: DrillLog) -> str:
    """List what the trainee pinned (marked as evidence), and the log files that show the root cause."""
    affected = [batch for batch in log.batches if batch.affected]
    files = {file for batch in affected for file in batch.truth.evidence}
    files = files or {file for batch in affected for file in batch.evidence_files if "/" in file}
    shown = f"; relevant logs: {', '.join(sorted(files))}" if files else ""
    return f"pinned {', '.join(current_pins(log.actions)) or 'nothing'}{shown}"


def describe_key_signal(spec: IncidentSpec) -> str:
    """Return the observation that identifies the root cause as a sentence, or "" if the spec has none."""
    signal = " ".join(spec.drill.key_evidence.split()).removesuffix(".")
    return f"Key signal: {signal}." if signal else ""


def explain_wrong_diagnosis(spec: IncidentSpec, root_cause_id: str) -> str:
    """Return the evidence that rules out a root cause, or "" if the spec has none."""
    return next(
        (
            diagnosis.why_not
            for diagnosis in spec.drill.diagnoses
            # Older drills stored the root cause's text as its id.
            if root_cause_id in (diagnosis.id, *diagnosis.formerly, diagnosis.text)
        ),
        "",
    )


def format_details(details: Sequence[str]) -> str:
    """List the correct answers to a question such as "Which node is affected?", or the first few of many."""
    shown = ", ".join(details[:_DETAILS_SHOWN_MAX])
    hidden = len(details) - _DETAILS_SHOWN_MAX
    return f"{shown} and {hidden:,} more" if hidden > 0 else shown


# ---- changes


class ObservedEffect(NamedTuple):
    """The measures of the batches before and after a group of the trainee's setting changes.

    Attributes:
        settings: The changes, each as `SETTING=VALUE`.
        violations_before, violations_after: The violation counts; None if there is no such batch.
        served_before, served_after: The served shares, from 0 to 1.
    """

    settings: tuple[str, ...]
    violations_before: int | None
    violations_after: int | None
    served_before: float = 1.0
    served_after: float = 1.0

    @property
    def helped(self) -> bool | None:
        """False if either measure got worse, True if one improved and neither got worse, and otherwise None."""
        if self.violations_before is None or self.violations_after is None:
            return None
        # A change in the served share counts only if the lower of the two shares is below `SERVED_MIN`.
        more_served = self.served_after - self.served_before
        if self.violations_after > self.violations_before or (
            more_served < -SERVED_TOLERANCE and self.served_after < SERVED_MIN
        ):
            return False
        return (
            True
            if self.violations_after < self.violations_before
            or (more_served > SERVED_TOLERANCE and self.served_before < SERVED_MIN)
            else None
        )


class ChangeGroup(NamedTuple):
    """The trainee's setting changes that first applied to the same batch, and the batches that show their effect."""

    records: tuple[ActionRecord, ...]
    batch_before: BatchResult | None
    batch_after: BatchResult | None

    @property
    def effect(self) -> ObservedEffect:
        """The violation counts and served shares before and after the changes."""
        return ObservedEffect(
            tuple(record.action.argument for record in self.records),
            self.batch_before.violations if self.batch_before is not None else None,
            self.batch_after.violations if self.batch_after is not None else None,
            self.batch_before.served if self.batch_before is not None else 1.0,
            self.batch_after.served if self.batch_after is not None else 1.0,
        )

    def describe(self, meter: ImpactMeter) -> str:
        """Describe the effect: `10 orders charged twice (batch 3) → clean (batch 4)`."""
        if self.batch_after is None:
            return "effect unknown: no requests ran after the change"
        after = f"{meter.describe_batch(self.batch_after)} (batch {self.batch_after.number})"
        if self.batch_before is None:
            return after
        overlap = ", already running" if self.batch_before.ended_s > self.records[0].effective_s else ""
        return f"{meter.describe_batch(self.batch_before)} (batch {self.batch_before.number}{overlap}) → {after}"


def group_changes(log: DrillLog) -> list[ChangeGroup]:
    """Group the trainee's setting changes by the first batch that ran with them."""
    affected = log.valid_affected
    records: dict[int, list[ActionRecord]] = {}
    for record in log.actions:
        if record.action.verb == Verb.MITIGATE:
            records.setdefault(sum(batch.began_s < record.effective_s for batch in affected), []).append(record)
    groups = []
    for index, group in sorted(records.items()):
        earlier = affected[:index]
        # A batch that was still running may show part of the effect. Prefer the one before it, unless that batch
        # lacks the previous group's changes, whose effect would then be attributed to this group.
        if len(earlier) > 1 and earlier[-1].ended_s > group[0].effective_s and index - 1 not in records:
            earlier.pop()
        after = affected[index] if index < len(affected) else None
        groups.append(ChangeGroup(tuple(group), earlier[-1] if earlier else None, after))
    return groups


def measure_effects(log: DrillLog) -> list[ObservedEffect]:
    """Return the observed effect of each group of setting changes (see `group_changes`)."""
    return [group.effect for group in group_changes(log)]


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


# ---- score


class PartExplanation(NamedTuple):
    """One part of a score, with the reason for its points."""

    name: str
    points: float
    maximum: int
    reason: str


def explain_parts(drill: SavedDrill, spec: IncidentSpec) -> list[PartExplanation]:
    """Explain each part of the score: why it lost points or, if no deduction is recorded, what the trainee did."""
    score = drill.score
    explanations = []
    for part, maximum in score.max_points.items():
        deductions = [deduction for deduction in score.deductions if deduction.part == part]
        reason = "; ".join(
            f"{deduction.text} (−{deduction.points:g})" if len(deductions) > 1 else deduction.text
            for deduction in deductions
        )
        reason = reason or _describe_score_part(part, drill, spec.drill)
        explanations.append(PartExplanation(PART_NAMES[part], score.parts[part], maximum, reason))
    return explanations


def explain_penalties(drill: SavedDrill) -> list[tuple[float, str]]:
    """Return the points and the reason of each penalty."""
    score = drill.score
    if drill.log.rules == 1 and score.hints:
        return [(HINT_COST * score.hints, format_count(score.hints, "hint"))]
    return [(penalty.points, penalty.text) for penalty in score.penalties]


def describe_comparability(drill: SavedDrill) -> str:
    """Return why a score cannot be compared with others under the same scoring rules, or "" if it can."""
    if not drill.ended:
        return "the drill was interrupted"
    if drill.log.has_injected_fault:
        return "an instructor injected a fault"
    return drill.score.incomparable_reason


def _describe_score_part(part: str, drill: SavedDrill, spec: DrillSpec) -> str:
    log = drill.log
    score = drill.score
    times = score.times
    ack_target_s, recovery_target_s = _target_times_s(log, spec)
    if part == IMPACT_PART:
        return describe_impact(log, score, spec)
    if part == RECOVERY_PART:
        if not score.recovered:
            return f"not recovered: needs {RECOVERY_BATCHES} consecutive clean batches"
        if not log.alerts:
            return "the service was healthy at the end, and no alert fired"
        return _format_time_and_target("mitigated", times.recover_s, recovery_target_s)
    if part == DIAGNOSIS_PART:
        if not score.is_diagnosis_correct:
            return "wrong root cause" if score.diagnosis else "no diagnosis"
        return "correct root cause and detail" if score.is_detail_correct else "correct root cause"
    if part == EVIDENCE_PART:
        if score.pins:
            return f"relevant pins: {sum(pin.relevant for pin in score.pins)} of {len(score.pins)}"
        return "relevant log pinned" if score.parts[part] else "no relevant log line pinned"
    if not log.alerts:
        return "no alert fired"
    if part == ACK_PART:
        return _format_time_and_target("acknowledged", times.acknowledge_s, ack_target_s)
    return "severity and status updates on time"


def _target_times_s(log: DrillLog, drill: DrillSpec) -> tuple[float, float]:
    """Return the target times to acknowledge and to mitigate, under the drill's version of the scoring rules."""
    if log.rules == 1:
        recovery_s = RECOVERY_TARGET_FACTOR * drill.target_recover_s
        return drill.target_detect_s * log.target_multiplier, recovery_s * log.target_multiplier
    targets = target_times(log)
    return targets.ack_s, targets.recovery_s


def _format_time_and_target(event: str, elapsed_s: float | None, target_s: float) -> str:
    return f"never {event}" if elapsed_s is None else f"{event} after {elapsed_s:.0f} s (target {target_s:.0f} s)"


def describe_impact(log: DrillLog, score: Score, drill: DrillSpec) -> str:
    """Describe the customer impact, and how much of it came from batches that started after the target time."""
    if not log.valid_affected:
        began = any(batch.affected for batch in log.batches)
        return "no request batch could be scored during the incident" if began else "none recorded"
    impacted = impacted_batches(log)
    meter = ImpactMeter.for_drill(log, drill)
    text = meter.describe(impacted) if impacted else "none in the scored batches"
    if impacted and log.alerts and (score.recovered or log.rules == 1):  # rules 2 also count ongoing impact
        ack_target_s, recovery_target_s = _target_times_s(log, drill)
        target = f"{ack_target_s if log.rules == 1 else recovery_target_s:.0f} s after the page"
        late = [batch for batch in preventable_batches(log, drill) if not batch.clean]
        if not late:
            text += f"; no batch with impact started more than {target}"
        elif len(late) == len(impacted):
            text += f"; every batch with impact started more than {target}"
        else:
            text += f"; batches that started more than {target} account for {meter.describe(late)}"
    return text if score.recovered else f"{text}; no recovery was confirmed"
