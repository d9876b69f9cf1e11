"""The `[drill]` table of an incident spec: what an on-call drill shows, asks and expects."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Literal

import msgspec

from scenarios.spec.alerts import Alert, alert_errors, expression_errors
from scenarios.spec.diagnoses import Diagnosis, build_diagnoses, diagnosis_errors
from scenarios.spec.parts import SpecTable, duplicate_errors


class ServedMetric(SpecTable, frozen=True):
    """The `[drill.served]` table, which measures the useful work of the service.

    Attributes:
        expression: A metric expression, as in alerts.
        fixed: Its value in the fixed variant.
    """

    expression: str = msgspec.field(name="is")
    fixed: float = msgspec.field(name="cured")


class Component(SpecTable, frozen=True, kw_only=True):
    """A `[[drill.service.component]]` table: one entry of the service overview.

    Attributes:
        name: The service name that the component's log lines carry, such as "payment-worker".
        processes: The processes and backend servers that are instances of the component.
        role: What the component does, in a few words.
        calls: The names of the components that it depends on.
    """

    name: str
    processes: tuple[str, ...]
    role: str = ""
    calls: tuple[str, ...] = ()


class BusinessMetric(SpecTable, frozen=True, kw_only=True):
    """The `[drill.service.metric]` table: the number that the service's owners watch, as a metric expression."""

    title: str
    expression: str = msgspec.field(name="is")


class ServiceOverview(SpecTable, frozen=True, kw_only=True):
    """The `[drill.service]` table: what the trainee knows about the service before the incident."""

    name: str
    summary: str = ""
    components: tuple[Component, ...] = msgspec.field(default=(), name="component")
    metric: BusinessMetric | None = None


class ImpactUnit(SpecTable, frozen=True, kw_only=True):
    """The `[drill.impact]` table: the customer impact of a batch in business units.

    Attributes:
        one: The unit in the singular, such as "order charged twice".
        many: The unit in the plural.
        rule: Count only the violations of this oracle rule; by default, count all violations.
        oracle_metric: Take the count from this metric of the oracle instead.
    """

    one: str
    many: str
    rule: str = ""
    oracle_metric: str = ""


class EvidenceRule(SpecTable, frozen=True, kw_only=True):
    """A `[[drill.evidence]]` table: log lines that show the root cause, besides those that the oracle cites.

    Attributes:
        source: The records, as in alerts: `FOLDER[/PROCESS]:KIND`, optionally with `where` conditions.
        shows: What such a line shows, for the debrief.
    """

    source: str = msgspec.field(name="of")
    shows: str = ""


class DetailQuestion(SpecTable, frozen=True, kw_only=True):
    """The `[drill.detail]` table: the part of a diagnosis that only the records show, such as a node or a key.

    Attributes:
        question: What the trainee is asked. It must not reveal the root cause.
        source: The records that hold the answers, as in alerts. By default, the answers are the subjects of the
            oracle's violations.
        field: The field of those records whose values are the correct answers.
    """

    question: str
    source: str = msgspec.field(default="", name="of")
    field: str = "process"


class ActionItem(SpecTable, frozen=True, kw_only=True):
    """A `[[drill.action_item]]` table: follow-up work for the post-mortem.

    Attributes:
        settings: The `SETTING=VALUE` changes that complete the item; empty if it cannot be done during a drill.
    """

    text: str
    kind: Literal["prevent", "detect", "mitigate", "remediate"] = "prevent"
    settings: tuple[str, ...] = ()


class DrillSpec(SpecTable, frozen=True, kw_only=True):
    """The `[drill]` table: the alerts, answers, hints and targets for an on-call drill of the incident.

    A spec has either `[[drill.diagnosis]]` tables or the keys `right` and `wrong`. `completed` derives the other form.
    A batch is one run of the service's workload during the drill.

    Attributes:
        alert_descriptions: Descriptions of the alerts, for display before anything runs.
        alert_rules: The alert rules that are evaluated against a run's records.
        baseline_variant: The variant that runs before the incident. A spec uses "fixed" (stored as "cured") if the
            broken settings cause violations without any fault; the incident then starts with a settings change.
        served: The measure of useful work. Without it, any batch with no violations is clean, even an idle one.
        evidence_logs: Prefixes of log files that show the root cause ("trace/kv" covers kv1, kv2 and so on), in
            addition to the files that the oracle cites.
        fixing_actions: Actions that fix the incident.
        mitigating_actions: Actions that only reduce its impact.
        harmful_actions: Actions that make it worse.
        key_evidence: The observation that identifies the root cause.
        reference: Sources and further reading.
        target_detect_s: The target time to acknowledge the page.
        target_recover_s: The target time to recover. Scoring allows `RECOVERY_TARGET_FACTOR` times as long.
        trigger: The event that started the incident, as one sentence for the post-mortem.
        severity: The severity that the incident deserves, from 1 (most severe) to 3.
    """

    alert_descriptions: tuple[str, ...] = msgspec.field(name="alerts")
    alert_rules: tuple[Alert, ...] = msgspec.field(default=(), name="alert")
    baseline_variant: Literal["broken", "cured"] = msgspec.field(default="broken", name="before")
    served: ServedMetric | None = None
    evidence_logs: tuple[str, ...] = msgspec.field(default=(), name="shown_by")
    diagnoses: tuple[Diagnosis, ...] = msgspec.field(default=(), name="diagnosis")
    wrong: tuple[str, ...] = ()
    right: str = ""
    fixing_actions: tuple[str, ...] = msgspec.field(name="right_actions")
    mitigating_actions: tuple[str, ...] = msgspec.field(default=(), name="relieving")
    harmful_actions: tuple[str, ...] = msgspec.field(default=(), name="harmful")
    key_evidence: str = msgspec.field(name="telltale")
    hints: tuple[str, str, str]
    lesson: str
    reference: str
    target_detect_s: float = msgspec.field(name="par_detect_s")
    target_recover_s: float = msgspec.field(name="par_recover_s")
    service: ServiceOverview | None = None
    trigger: str = ""
    severity: Literal[1, 2, 3] = 2
    impact: ImpactUnit | None = None
    evidence: tuple[EvidenceRule, ...] = ()
    detail: DetailQuestion | None = None
    action_items: tuple[ActionItem, ...] = msgspec.field(default=(), name="action_item")

    @property
    def root_cause(self) -> Diagnosis:
        """Return the right diagnosis."""
        return next(diagnosis for diagnosis in self.diagnoses if diagnosis.right)

    def completed(self) -> DrillSpec:
        """Return a copy in which `diagnoses`, `right` and `wrong` are all set."""
        if not self.diagnoses:
            return msgspec.structs.replace(self, diagnoses=build_diagnoses(self.right, self.wrong))
        wrong = tuple(diagnosis.with_reason for diagnosis in self.diagnoses if not diagnosis.right)
        return msgspec.structs.replace(self, right=self.root_cause.text, wrong=wrong)


def drill_errors(drill: DrillSpec, processes: tuple[str, ...]) -> Iterator[str]:
    """Validate `[drill]`. `processes` names the incident's processes and backend servers."""
    yield from diagnosis_errors(drill.diagnoses, drill.right, drill.wrong)
    yield from duplicate_errors("drill.alert", (alert.name for alert in drill.alert_rules))
    for i, alert in enumerate(drill.alert_rules):
        yield from alert_errors(f"drill.alert[{i}]", alert, processes)
    if drill.served is not None:
        yield from expression_errors("drill.served.is", drill.served.expression, processes)
        if drill.served.fixed <= 0:
            yield f"drill.served.cured: expected a positive number, not {drill.served.fixed:g}"
