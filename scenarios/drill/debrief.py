"""The debrief after a drill: root cause, timeline and follow-up actions, as text and as a post-mortem draft.

Numbers come from the drill's log and score, and explanations from the incident spec. The post-mortem marks the parts
that the trainee has to write with TODO.

A batch is one run of the service's workload; it is clean if it had no violations and served enough requests. A release
is a setting change that the trainee did not make. The served share is the completed work relative to the fixed variant.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from cluster.text.escaping import escape_markdown, markdown_code
from scenarios.drill.actions import Verb
from scenarios.drill.changes import list_changes
from scenarios.drill.effects import SERVED_TOLERANCE
from scenarios.drill.history import SavedDrill
from scenarios.drill.scoring import (
    HINT_COST,
    IMPACT_PART,
    MAX_POINTS,
    PART_NAMES,
    SERVED_MIN,
    BatchResult,
    DrillLog,
    Score,
    describe_batch,
    format_violations,
    preventable_batches,
)
from scenarios.records import MANUAL_TRIGGER, Records, RecordsDamaged
from scenarios.records.outcome import AlertFired, fault_name
from scenarios.spec.drill import DrillSpec
from scenarios.spec.model import IncidentSpec

NO_ALERT = "no alert fired"


def build_timeline(log: DrillLog) -> list[tuple[float, str]]:
    """Return the timeline as (seconds, text): pages, actions, batches, releases and instructor remarks."""
    events = [(alert.at_s, f"PAGE {alert.name}: {alert.message}") for alert in _pages(log)]
    events += [(record.at_s, record.description) for record in log.actions]
    events += [(batch.ended_s, f"batch {batch.number}: {describe_batch(batch)}") for batch in log.batches]
    events += _releases(log)
    events += [(remark.at_s, f"instructor {remark.kind}: {remark.text}") for remark in log.remarks]
    return sorted(events, key=lambda event: event[0])


def _releases(log: DrillLog) -> Iterator[tuple[float, str]]:
    """Yield the releases of the change log, marked as unrelated to the incident or as its trigger."""
    harmless = {release.setting for release in log.plan.releases}
    incident_start_s = next((batch.began_s for batch in log.batches if batch.affected), None)
    harmful: dict[float, list[str]] = {}
    for change in list_changes(log.batches, log.actions):
        if change.author == "release" and change.text in harmless:
            yield change.at_s, f"release: {change.text} (unrelated to the incident)"
        elif change.author == "release":
            harmful.setdefault(change.at_s, []).append(change.text)
    for at_s, settings in harmful.items():
        yield at_s, f"release: {', '.join(settings)}{' (triggered the incident)' if at_s == incident_start_s else ''}"


def _pages(log: DrillLog) -> Iterator[AlertFired]:
    """Yield the alerts, skipping repeats of one alert unless a clean batch lies between them."""
    clean_s = [batch.ended_s for batch in log.batches if batch.clean]
    last: dict[str, float] = {}
    for alert in log.alerts:
        if alert.name not in last or any(last[alert.name] < at_s < alert.at_s for at_s in clean_s):
            yield alert
        last[alert.name] = alert.at_s


def format_points(score: Score) -> str:
    """Format the points earned and available for each part of the score."""
    parts = [f"{PART_NAMES[name]} {score.parts[name]:g}/{maximum}" for name, maximum in MAX_POINTS.items()]
    return " · ".join([*parts, f"hints −{HINT_COST * score.hints}"] if score.hints else parts)


def describe_evidence(log: DrillLog) -> str:
    """Describe the pinned log files and the files that show the root cause."""
    pinned = dict.fromkeys(record.action.argument for record in log.actions if record.action.verb == Verb.PIN)
    evidence_files = sorted(
        {file for batch in log.batches if batch.affected for file in batch.evidence_files if "/" in file}
    )
    shown = f"; relevant logs: {', '.join(evidence_files)}" if evidence_files else ""
    return f"pinned {', '.join(pinned) or 'nothing'}{shown}"


def describe_key_signal(spec: IncidentSpec) -> str:
    return f"Key signal: {' '.join(spec.drill.key_evidence.split())}."


def explain_wrong_diagnosis(spec: IncidentSpec, root_cause_id: str) -> str:
    """Return the evidence that rules out a root cause, or "". In older drills the id is the root cause's text."""
    return next(
        (
            diagnosis.why_not
            for diagnosis in spec.drill.diagnoses
            if root_cause_id in (diagnosis.id, *diagnosis.formerly, diagnosis.text)
        ),
        "",
    )


def describe_changed_settings(log: DrillLog, spec: IncidentSpec) -> list[str]:
    """Return the last value of each setting that the trainee changed, with its help text, as Markdown."""
    helps = {toggle.name: toggle.help for toggle in spec.settings}
    last = {
        record.action.argument.partition("=")[0]: record.action.argument
        for record in log.actions
        if record.action.verb == Verb.MITIGATE
    }
    return [f"{markdown_code(setting)}: {escape_markdown(helps.get(name, ''))}" for name, setting in last.items()]


class ObservedEffect(NamedTuple):
    """The effect of the trainee's mitigations that took effect in the same batch, as observed during the drill.

    Attributes:
        settings: The changes, each as `SETTING=VALUE`.
        before: The violations in the last batch before the change, if there was one.
        after: The violations in the first batch that started with the change, if there was one.
        served_before: The share of the expected work that was completed before the change, from 0 to 1.
        served_after: The same share after the change.
    """

    settings: tuple[str, ...]
    before: int | None
    after: int | None
    served_before: float = 1.0
    served_after: float = 1.0

    @property
    def description(self) -> str:
        """The effect as text, such as `7 → 0 violations`, with the served shares if either is low."""
        if self.after is None:
            return "effect unknown: no requests ran after the change"
        if self.before is None:
            return f"{format_violations(self.after)} afterwards{self._served(f'{self.served_after:.0%}')}"
        served = self._served(f"{self.served_before:.0%} → {self.served_after:.0%}")
        return f"{self.before} → {format_violations(self.after)}{served}"

    @property
    def helped(self) -> bool | None:
        """Whether the change helped; None if unknown or unchanged. A change that stops serving requests did not."""
        if self.before is None or self.after is None:
            return None
        more_served = self.served_after - self.served_before
        if self.after > self.before or (more_served < -SERVED_TOLERANCE and self.served_after < SERVED_MIN):
            return False
        return (
            True
            if self.after < self.before or (more_served > SERVED_TOLERANCE and self.served_before < SERVED_MIN)
            else None
        )

    def _served(self, shares: str) -> str:
        return f", {shares} served" if min(self.served_before, self.served_after) < SERVED_MIN else ""


def measure_effects(log: DrillLog) -> list[ObservedEffect]:
    """Return the effect of each setting change, grouped by the first batch that ran with it."""
    affected = [batch for batch in log.batches if batch.affected and not batch.invalid]
    effects: dict[int, ObservedEffect] = {}
    for record in (record for record in log.actions if record.action.verb == Verb.MITIGATE):
        after = next((batch for batch in affected if batch.began_s >= record.effective_s), None)
        before = next((batch for batch in reversed(affected) if batch.ended_s <= record.at_s), None)
        number = after.number if after is not None else 0
        if number in effects:
            effects[number] = effects[number]._replace(settings=(*effects[number].settings, record.action.argument))
            continue
        effects[number] = ObservedEffect(
            (record.action.argument,),
            before.violations if before is not None else None,
            after.violations if after is not None else None,
            before.served if before is not None else 1.0,
            after.served if after is not None else 1.0,
        )
    return list(effects.values())


def list_injected_faults(batch: BatchResult) -> tuple[str, ...]:
    """Return the faults that the spec injected into a batch, such as "pause w1". The lab drill has none to list."""
    if not batch.run_dir:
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


def describe_impact(log: DrillLog, score: Score, drill: DrillSpec) -> str:
    """Describe the customer impact: the violations, and the share that the trainee could have prevented."""
    impact = score.impact
    ack_target_s = drill.target_detect_s * log.target_multiplier
    affected = [batch for batch in log.batches if batch.affected]
    if affected and all(batch.invalid for batch in affected):
        return "no request batch produced a valid result during the incident"
    total = format_violations(impact.violations)
    share = impact.preventable_share
    if not share and not score.parts[IMPACT_PART]:
        return f"{total}; the drill ended too early to score the impact"
    target = f"the ack target time ({ack_target_s:.0f} s)"
    if not share:
        no_penalty = f"{total}; no penalty, because the affected request batches started before {target}"
        return no_penalty if impact.violations else total
    batches = (
        f"the request batches that started after {target}"
        if log.alerts
        else "no alert fired, and the affected request batches"
    )
    if any(batch.violations for batch in preventable_batches(log, drill)):
        return f"{total}; {batches} had {share:.0%} of the impact expected without mitigation"
    return f"{total}; {batches} failed to serve {share:.0%} of requests"


def last_note(log: DrillLog) -> str:
    """Return the trainee's last note, or ""."""
    return next((record.action.argument for record in reversed(log.actions) if record.action.verb == Verb.NOTE), "")


def render_postmortem(drill: SavedDrill, spec: IncidentSpec) -> str:
    """Render the post-mortem draft as Markdown."""
    return "\n".join(_postmortem(drill, spec)) + "\n"


def _postmortem(drill: SavedDrill, spec: IncidentSpec) -> Iterator[str]:
    log = drill.log
    score = drill.score
    # The same batches that the score counts.
    affected = [batch for batch in log.batches if batch.affected and batch.violations and not batch.invalid]
    date = time.strftime("%Y-%m-%d", time.localtime(drill.at_s))
    yield f"# Post-mortem: {escape_markdown(spec.scenario.title)}"
    yield f"\nDrill on {date} (level {log.plan.level}, seed {log.plan.seed}).\n"
    yield f"## Summary\n\n{escape_markdown(last_note(log)) or 'TODO: summarize the incident in two sentences.'}\n"
    yield "## Impact\n"
    where = f"{len(affected)} batch{'' if len(affected) == 1 else 'es'}"
    remediation = " Customer remediation is outstanding." if score.impact.violations else ""
    yield f"- {format_violations(score.impact.violations)} in {where}.{remediation}"
    first_alert = log.alerts[0] if log.alerts else None
    yield (
        f"- Detected by {escape_markdown(f'{first_alert.name}: {first_alert.message}')}.\n"
        if first_alert is not None
        else f"- {NO_ALERT.capitalize()}.\n"
    )
    yield "## Timeline\n\n| Time | Event |\n|---|---|"
    yield from (f"| {at_s:.0f} s | {escape_markdown(text)} |" for at_s, text in build_timeline(log))
    cause = f"{log.plan.root_cause[:1].upper()}{log.plan.root_cause[1:]}. {describe_key_signal(spec)}"
    yield f"\n## Root cause\n\n{escape_markdown(cause)}\n"
    if score.diagnosis and not score.is_diagnosis_correct:
        reason = explain_wrong_diagnosis(spec, score.diagnosis_id)
        aside = f" ({escape_markdown(reason)})" if reason else ""
        yield f"Incorrect diagnosis submitted: {escape_markdown(score.diagnosis)}.{aside}\n"
    yield "## Response score\n"
    yield from (f"- {part} points" for part in format_points(score).split(" · "))
    yield "\n## Action items\n"
    yield from (f"- [x] {change}" for change in describe_changed_settings(log, spec))
    yield from (f"- [ ] {escape_markdown(action)}" for action in spec.drill.fixing_actions)
    yield "- [ ] TODO: remediate affected customers\n- [ ] TODO: check other services for the same configuration"
    yield f"\n## Lessons learned\n\n{escape_markdown(' '.join(spec.drill.lesson.split()))}"
