"""Lists the events of a finished on-call drill in time order: alerts, actions, workload results and deployments."""

import shlex
from collections.abc import Iterator
from itertools import groupby, pairwise
from pathlib import Path

from scenarios.drill.model.batch_result import BatchResult, describe_scale_change
from scenarios.drill.model.log import DrillLog, is_repeat_alert
from scenarios.drill.model.plan import Plan
from scenarios.drill.report.debrief.releases import describe_release, list_release_events
from scenarios.drill.report.debrief.repairs import list_availability_events
from scenarios.drill.scoring.impact_units import ImpactMeter
from scenarios.records import MANUAL_TRIGGER, Records, RecordsDamaged
from scenarios.records.outcome import AlertFired, fault_name
from scenarios.spec.drill import DrillSpec


def build_timeline(log: DrillLog, drill_spec: DrillSpec | None = None) -> list[tuple[float, str]]:
    """Return the drill's events in order, as (seconds since the start, text).

    With `drill_spec`, customer impact is stated in the incident's own unit, such as orders charged twice.
    """
    meter = ImpactMeter() if drill_spec is None else ImpactMeter.for_drill(log, drill_spec)
    events = [
        (alert.at_s, f"PAGE {alert.name}: {alert.message}{qualify_alert(log, alert)}")
        for alert in list_distinct_alerts(log)
    ]
    events += [(record.at_s, record.description) for record in log.actions]
    events += [(batch.ended_s, f"batch {batch.number}: {meter.describe_batch(batch)}") for batch in log.batches]
    events += list_scale_changes(log)
    events += list_availability_events(log)
    events += [(release.at_s, describe_release(log, release)) for release in list_release_events(log)]
    events += [(remark.at_s, remark.description) for remark in log.remarks]
    events += [(question.at_s, f"QUESTION {question.text}") for question in log.questions]
    return sorted(events, key=lambda event: event[0])


def list_distinct_alerts(log: DrillLog) -> Iterator[AlertFired]:
    """Yield the alerts, except those that merely repeat an alert which had not cleared."""
    return (alert for alert in log.alerts if not is_repeat_alert(alert, log.alerts, log.batches))


def qualify_alert(log: DrillLog, alert: AlertFired) -> str:
    """Return a caveat for an alert that fired during a run without a valid result, or ""."""
    is_doubtful = any(run.invalid and run.began_s <= alert.at_s <= run.ended_s for run in log.batches)
    return " (during a run without a valid result)" if is_doubtful else ""


def list_scale_changes(log: DrillLog) -> list[tuple[float, str]]:
    """Return the time and the description of each change of the time scale between two runs."""
    return [
        (run.ended_s, describe_scale_change(run.scale, following.scale))
        for run, following in pairwise(log.batches)
        if run.scale and run.scale != following.scale
    ]


def describe_scales(log: DrillLog) -> str:
    """Describe the time scales of the runs and what they mean for the figures. Return "" if all ran at scale 1."""
    scales = [f"{scale:g}" for scale, _ in groupby(run.scale for run in log.batches if run.scale)]
    if set(scales) <= {"1"}:
        return ""
    return f"{', then '.join(scales)} (multiplies the durations in settings; measured times are real)"


def format_repeat_command(log: DrillLog) -> str:
    """Return the command that repeats a server drill whose seed alone does not, or ""."""
    servers = log.servers
    if servers is None or not servers.cause_code:
        return ""
    words = ["faultline", "drill", "--servers", servers.source, "--seed", str(log.plan.seed)]
    words += ["--cause", servers.cause_code, "--level", str(log.plan.level)]
    if servers.family:
        words += ["--family", servers.family]
    for name, value in servers.params.items():
        words += ["--param", f"{name}={value}"]
    return shlex.join(words)


def describe_plan(plan: Plan) -> str:
    """Return what identifies a drill besides its incident: `level 2, seed 7, cause no_key`."""
    return f"level {plan.level}, seed {plan.seed}{f', cause {plan.cause}' if plan.cause else ''}"


def list_injected_faults(batch: BatchResult) -> tuple[str, ...]:
    """Return the faults that the spec injected into a batch, such as "pause w1"."""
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
