"""Compares the attempts at one incident by their time to recover and their customer impact.

Every repair within the target time earns the same score, so only these figures show further progress.

Invariant: only finished drills are compared. The figures of any other drill are incomplete, and its responder may not
have seen the answer, which "same cause" would reveal.
"""

import time
from collections.abc import Iterable

from scenarios.drill.report.attempt_table import Attempt
from scenarios.drill.report.lasting_changes import count_lasting_changes
from scenarios.drill.report.results import find_spec, spec_for_reports
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.scoring.impact_units import ImpactMeter, list_unclean_batches

EARLIER_ATTEMPTS_MAX = 4  # enough for a trend, and leaves room for the score in a small terminal


def identify_cause(drill: SavedDrill) -> str:
    """Return the id of the root cause. Format 1 saved only its text, but always ran the original cause."""
    if drill.spec is None and (spec := find_spec(drill)) is not None and spec.drill.diagnoses:
        return spec.drill.root_cause.id
    return drill.log.plan.root_cause_id


def measure_attempt(drill: SavedDrill, latest: SavedDrill) -> Attempt:
    """Return the figures of `drill`, for a comparison with `latest`."""
    log = drill.log
    meter = ImpactMeter.for_drill(log, spec_for_reports(drill).drill)
    latest_meter = ImpactMeter.for_drill(latest.log, spec_for_reports(latest).drill)
    is_repair_in_doubt = drill.score.recovered and log.servers is not None and not log.servers.is_safely_repaired
    caveats = {
        "unsafe repair": is_repair_in_doubt and not drill.is_success_unknown,
        "unverified repair": drill.is_success_unknown,
        "extra fault": log.has_injected_fault,
        "unscored batches": any(batch.affected and batch.invalid for batch in log.batches),
        "other responders": (drill.trainee, {*log.responders}) != (latest.trainee, {*latest.log.responders}),
        f"level {log.plan.level}": log.plan.level != latest.log.plan.level,
        "other time scale": (
            log.plan.level == latest.log.plan.level and log.target_multiplier != latest.log.target_multiplier
        ),
        # Each version of the rules has its own definition of the time to recover.
        f"scoring rules {log.rules_version}": log.rules_version != latest.log.rules_version,
        f"counted in {meter.plural}": meter.plural != latest_meter.plural,
    }
    return Attempt(
        date=time.strftime("%Y-%m-%d", time.localtime(drill.at_s)),
        recover_s=drill.score.times.recover_s if drill.score.recovered else None,
        impact=meter.count(list_unclean_batches(log)),
        impact_unit=meter.plural,
        same_cause=identify_cause(drill) == identify_cause(latest),
        caveats=tuple(text for text, applies in caveats.items() if applies),
        lasting_changes=count_lasting_changes([drill]),
    )


def list_attempts(drill: SavedDrill, history: Iterable[SavedDrill]) -> tuple[Attempt, ...]:
    """Return `drill`, then earlier attempts at its cause, then those at the incident's other causes; newest first."""
    if not drill.has_final_score:
        return ()
    cause = identify_cause(drill)
    same_incident = (past for past in history if past.log.plan.slug == drill.log.plan.slug)
    earlier = [past for past in same_incident if past.has_final_score and past.at_s < drill.at_s]
    earlier.sort(key=lambda past: (identify_cause(past) != cause, -past.at_s))
    return tuple(measure_attempt(each, drill) for each in (drill, *earlier[:EARLIER_ATTEMPTS_MAX]))
