"""Computes the facts that several sections of a drill's post-mortem use, such as when the incident was mitigated.

Each batch of the incident has one outcome:

    clean         It passed the correctness checks and served enough requests.
    impacted      It was not clean, because of the incident.
    host-limited  It ran with a known fix but served too few requests, probably because the host was overloaded.
    unmeasured    It has no valid result.

An incident ends in three steps. A change *mitigates* it, consecutive clean batches *confirm* the recovery, and the
trainee *resolves* it with the `resolve` command.
"""

from collections.abc import Iterable

from cluster.text.durations import format_minutes
from scenarios.drill.engine.driver import APPLIED_IMMEDIATELY
from scenarios.drill.lab.operations import REPAIR
from scenarios.drill.model.action_records import ActionOutcome, ActionRecord, last_action, last_diagnosis
from scenarios.drill.model.actions import Verb
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.plan import LAB
from scenarios.drill.model.recovery import RECOVERY_BATCHES, clean_streak_start_s, is_resolve_accepted
from scenarios.drill.report.lasting_changes import find_lasting_changes
from scenarios.drill.report.response_figures import mitigation_time_s
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.scoring.effects import is_measured_fix
from scenarios.drill.scoring.impact_units import ImpactMeter, list_unclean_batches
from scenarios.spec.model import IncidentSpec


def recorded_impact_s(batch: BatchResult) -> tuple[float, float] | None:
    """Return when a batch's impact began and ended on the drill's clock, or None if its records do not say."""
    if batch.truth.impact_span_s is None:
        return None
    first_s, last_s = batch.truth.impact_span_s
    return batch.began_s + first_s, batch.began_s + last_s


class IncidentFacts:
    """The facts of one saved drill. Times are seconds since the drill started.

    Attributes:
        impacted_batches, host_limited_batches, unmeasured_batches: The batches with each of these outcomes.
        recovery_batches: The final streak of clean batches, if it is long enough to confirm the recovery.
        page_s: When the first alert fired, if one did.
        responder_noun: How a sentence refers to the trainees: "responder" or "team".
        is_lab: Whether this is the lab drill.
        lasting_changes: None for a drill without servers.
    """

    def __init__(self, drill: SavedDrill, spec: IncidentSpec) -> None:
        self.drill = drill
        self.spec = spec
        self.log = log = drill.log
        self.is_lab = log.plan.slug == LAB
        self.lasting_changes = find_lasting_changes(drill)
        self.responder_noun = "team" if log.is_team_effort else "responder"
        self.meter = ImpactMeter.for_drill(log, spec.drill)
        not_clean = list_unclean_batches(log)
        self.host_limited_batches = [batch for batch in not_clean if self._is_host_limited(batch)]
        self.impacted_batches = [batch for batch in not_clean if batch not in self.host_limited_batches]
        self.unmeasured_batches = [batch for batch in log.batches if batch.affected and batch.invalid]
        self.page_s = log.alerts[0].at_s if log.alerts else None
        since_s = clean_streak_start_s(log.valid_affected_batches)
        self.recovery_batches = [
            batch for batch in log.valid_affected_batches if since_s is not None and batch.began_s >= since_s
        ]

    def _is_host_limited(self, batch: BatchResult) -> bool:
        """Return whether the host, rather than the incident, explains why a batch is not clean."""
        # The batch must have passed the correctness checks with a known fix. A restart, a live change or an injected
        # fault during the batch could also explain its low throughput, so there must have been none.
        effects = self.drill.effects
        if effects is None or not batch.has_no_violations or not is_measured_fix(self.spec, effects, batch.settings):
            return False
        disturbances_s = [record.at_s for record in self.log.actions if record.action.verb == Verb.RESTART]
        disturbances_s += [record.at_s for record in self.log.actions if record.result == APPLIED_IMMEDIATELY]
        disturbances_s += [remark.at_s for remark in self.log.remarks if remark.kind == "inject"]
        return not any(batch.began_s <= at_s <= batch.ended_s for at_s in disturbances_s)

    def seconds_from_page(self, at_s: float) -> int:
        """Return the whole seconds from the first alert to `at_s`, or from the drill's start if no alert fired."""
        return round(at_s - (self.page_s or 0.0))

    def format_time(self, at_s: float) -> str:
        """Format a moment relative to the first alert: `T+1:05`, `T−0:03`."""
        offset_s = self.seconds_from_page(at_s)
        return f"T{'−' if offset_s < 0 else '+'}{format_minutes(abs(offset_s))}"

    def describe_host_limited(self, batches: Iterable[BatchResult]) -> str:
        """Describe the lowest share of work that the host-limited `batches` served, and the probable cause."""
        share = min(batch.served for batch in batches)
        return (
            f"only {share:.0%} of {self.meter.work_noun} despite a verified fix, "
            "probably because the host was overloaded"
        )

    def first_action(self, verb: Verb) -> ActionRecord | None:
        return next((record for record in self.log.actions if record.action.verb == verb), None)

    @property
    def impact_period_s(self) -> tuple[float, float]:
        """When the impact began and ended. Requires some impact."""
        first = self.impacted_batches[0]
        last = self.impacted_batches[-1]
        began_s, _ = recorded_impact_s(first) or (first.began_s, first.ended_s)
        _, ended_s = recorded_impact_s(last) or (last.began_s, last.ended_s)
        return began_s, ended_s

    @property
    def is_impact_period_recorded(self) -> bool:
        """Whether both ends of `impact_period_s` are the times of records, and not the boundaries of batches."""
        return all(map(recorded_impact_s, (self.impacted_batches[0], self.impacted_batches[-1])))

    @property
    def impact_duration_s(self) -> int:
        """The length of `impact_period_s`, rounded so that it agrees with the formatted times."""
        began_s, ended_s = self.impact_period_s
        return self.seconds_from_page(ended_s) - self.seconds_from_page(began_s)

    @property
    def clean_batches_with_impact(self) -> list[BatchResult]:
        """The clean batches that affected customers in a way that the correctness checks allow."""
        return [batch for batch in self.log.valid_affected_batches if batch.clean and self.meter.count([batch])]

    @property
    def is_impact_unknown(self) -> bool:
        """Whether the impact is unknown: no batch is impacted, but some are unmeasured."""
        return bool(self.unmeasured_batches) and not self.impacted_batches

    @property
    def is_ongoing(self) -> bool:
        """Whether the last run was impacted, and no setting was changed since it started."""
        last = self.log.batches[-1]
        changes = (record for record in self.log.actions if record.action.verb == Verb.MITIGATE)
        return last in self.impacted_batches and all(record.at_s <= last.began_s for record in changes)

    @property
    def batches_with_injected_faults(self) -> list[BatchResult]:
        """The batches with faults that the incident spec injected, such as a paused process."""
        return [batch for batch in self.log.batches if batch.affected and batch.truth.faults]

    @property
    def mitigated_s(self) -> float | None:
        """When the change that ended the incident took effect; None if there was no impact or no recovery."""
        if not self.impacted_batches:
            return None
        return mitigation_time_s(self.log)

    @property
    def recovery_confirmed_s(self) -> float | None:
        """When enough consecutive clean batches had ended to confirm the recovery."""
        batches = self.recovery_batches
        return batches[RECOVERY_BATCHES - 1].ended_s if len(batches) >= RECOVERY_BATCHES else None

    @property
    def resolved_s(self) -> float | None:
        """When the incident was closed: the trainee had entered `resolve`, and the recovery was confirmed."""
        request = last_action(self.log.actions, Verb.RESOLVE)
        if request is None or self.recovery_confirmed_s is None or not self.is_resolve_accepted(request):
            return None
        return max(self.earliest_resolve_s(request), self.recovery_confirmed_s)

    def earliest_resolve_s(self, request: ActionRecord) -> float:
        """Return the earliest time at which a `resolve` command can take effect. A running batch must end first."""
        running = (batch.ended_s for batch in self.log.batches if batch.began_s < request.at_s < batch.ended_s)
        return next(running, request.at_s)

    def is_resolve_accepted(self, request: ActionRecord) -> bool:
        """Return whether a `resolve` command was accepted, which requires the last completed batch to be clean.

        An accepted command resolves the incident only once the recovery is confirmed.
        """
        return is_resolve_accepted(self.log.valid_affected_batches, request.at_s)

    @property
    def is_repaired(self) -> bool:
        """Whether the lab drill's `repair` operation healed the fault."""
        if self.log.rules_version > 1:
            return any(record.outcome is ActionOutcome.REPAIRED for record in self.log.actions)
        # Version 1 recorded no outcomes. A repair succeeded if it finished and followed the correct diagnosis.
        return any(
            record.delayed_until_s and self.log.is_correct(last_diagnosis(self.log.actions[:index]))
            for index, record in enumerate(self.log.actions)
            if record.action.verb == Verb.MITIGATE and record.action.argument == REPAIR
        )
