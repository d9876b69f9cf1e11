"""The `[drill]` table of an incident spec: what an on-call drill shows, asks and expects.

An `expression` attribute computes a number from the records (`scenarios.spec.expressions`).

In the TOML file, users write the attribute's name, unless its description gives another key, as in "(key `alert`)".
"""

from collections.abc import Collection, Iterator
from typing import Literal

import msgspec

from scenarios.spec.alerts import Alert, alert_errors
from scenarios.spec.diagnoses import Diagnosis, build_diagnoses, diagnosis_errors
from scenarios.spec.evidence import (
    DetailQuestion,
    EvidenceRule,
    detail_errors,
    evidence_errors,
)
from scenarios.spec.expressions import expression_errors
from scenarios.spec.parts import SpecTable, duplicate_errors, empty_text_errors, unknown_value_error

# The default target times, at level 2 and normal speed.
ACK_TARGET_S = 30.0
RECOVERY_TARGET_S = 180.0


class ServedMetric(SpecTable, frozen=True):
    """The `[drill.served]` table: a metric of the service's useful work, such as the number of requests served.

    Attributes:
        fixed_variant_value (key `fixed`): The metric's value when the incident is fixed.
    """

    expression: str
    fixed_variant_value: float = msgspec.field(name="fixed")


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
    expression: str


class ServiceOverview(SpecTable, frozen=True, kw_only=True):
    """The `[drill.service]` table: what the trainee knows about the service before the incident.

    Attributes:
        components (key `component`): The entries of the service overview.
    """

    name: str
    summary: str = ""
    components: tuple[Component, ...] = msgspec.field(default=(), name="component")
    metric: BusinessMetric | None = None


class ImpactUnit(SpecTable, frozen=True, kw_only=True):
    """The `[drill.impact]` table: how to count the customer impact of a batch, such as "3 orders charged twice".

    The impact is the number of violations, unless `oracle_metric` or `expression` is set.

    Attributes:
        one, many: The unit in the singular and in the plural.
        rule: Count only the violations of this rule.
        distinct: Count several violations about the same item, such as one order, as one. The item is the first entry
            of a violation's `subjects`, or with "text" the first word of its text. An item that is affected in several
            batches counts once. A metric names no items, so its total is that of the worst batch.
        per_batch: Each batch has new items, even if it reuses their IDs, so the `distinct` counts add up.
        dated_by: Which of a violation's records gives the time of its impact. The last is right for a second charge,
            and the first for a write that a later audit finds lost. Use "batch" if only an audit shows the impact.
        seconds: The count is a time in seconds at time scale 1, and is converted to real seconds.
        oracle_metric: The name of a number that the oracle reports, to use as the impact.
        expression: A metric expression to use as the impact.
    """

    one: str
    many: str
    rule: str = ""
    distinct: bool | Literal["text"] = False
    per_batch: bool = False
    dated_by: Literal["last_record", "first_record", "batch"] = "last_record"
    seconds: bool = False
    oracle_metric: str = ""
    expression: str = ""


class SideEffectUnit(SpecTable, frozen=True, kw_only=True):
    """A `[[drill.side_effect]]` table: a lesser failure that a stopgap causes in place of the incident's own.

    Attributes:
        rule: The rule whose violations are the side effect.
        one, many: Its name in the singular and in the plural, such as "unconfirmed refund".
    """

    rule: str
    one: str
    many: str


class ActionItem(SpecTable, frozen=True, kw_only=True):
    """A `[[drill.action_item]]` table: follow-up work for the post-mortem.

    Attributes:
        settings: The `SETTING=VALUE` changes that complete the item; empty if it cannot be done during a drill.
    """

    text: str
    kind: Literal["prevent", "detect", "mitigate", "remediate"] = "prevent"
    settings: tuple[str, ...] = ()


class Cause(SpecTable, frozen=True, kw_only=True):
    """A `[[drill.cause]]` table: one of several root causes behind the same page (see `scenarios.spec.causes`).

    `settings`, `fix`, `previous` and `innocent` are lists of `SETTING=VALUE`. `trigger`, `severity`, `key_evidence`,
    `hints` and `lesson` replace the keys of `[drill]`.

    Attributes:
        name: The value of `--cause`, and the id of the cause's diagnosis.
        diagnosis: The text of that diagnosis; by default, the text of the `[[drill.diagnosis]]` with the same id.
        formerly: Earlier texts of the diagnosis, which keep old scripts working.
        base, settings: The variant to start from, and the changes to it that make the service fail in this way.
        fix: The smallest set of changes that fixes the cause.
        previous: The values before the releases that introduce the cause. Without them, the cause is *latent*: it is
            present from the start, and the spec's faults expose it.
        innocent: The cause's own innocent releases, which can identify it. `AllCauses.innocent` replaces them, except
            in a script with `rollback`. Editing this list changes what such a script rolls back.
        evidence_rules (key `evidence`): The records that show this cause. The original cause adds those of `[drill]`.
        detail: How to find the answer to the detail question, if that differs for this cause.
        impact: How to count the impact, if that differs for this cause. The trainee sees its unit.
        served: The value of `[drill.served]` with the fix, if the cause's settings change the workload.
        remedy: The fix in words, as an action item for the post-mortem.
    """

    name: str
    diagnosis: str = ""
    formerly: tuple[str, ...] = ()
    base: Literal["broken", "fixed"] = "broken"
    settings: tuple[str, ...] = ()
    fix: tuple[str, ...]
    previous: tuple[str, ...] = ()
    innocent: tuple[str, ...] = ()
    trigger: str = ""
    severity: Literal[1, 2, 3] | None = None
    key_evidence: str = ""
    evidence_rules: tuple[EvidenceRule, ...] = msgspec.field(default=(), name="evidence")
    detail: DetailQuestion | None = None
    impact: ImpactUnit | None = None
    served: float | None = None
    hints: tuple[str, ...] = ()
    lesson: str = ""
    remedy: str = ""


class AllCauses(SpecTable, frozen=True, kw_only=True):
    """The `[drill.all_causes]` table: replacements for the parts of `[drill]` that fit only the original cause.

    Attributes:
        action_items (key `action_item`): The follow-up work besides a cause's `remedy`; by default, the items of
            `[drill]` that have no `settings`.
        omitted_diagnoses: The ids of wrong diagnoses that are too close to one of the causes to be offered.
        innocent: The values before releases that neither cause nor fix the incident. The seed selects some of them.
    """

    alert_rules: tuple[Alert, ...] = msgspec.field(default=(), name="alert")
    impact: ImpactUnit | None = None
    detail: DetailQuestion | None = None
    action_items: tuple[ActionItem, ...] = msgspec.field(default=(), name="action_item")
    omitted_diagnoses: tuple[str, ...] = ()
    innocent: tuple[str, ...] = ()


class DrillSpec(SpecTable, frozen=True, kw_only=True):
    """The `[drill]` table. Only the diagnoses and `served` are required.

    The service:
        service: What the trainee knows about the service in advance.
        baseline_variant (key `baseline`): The settings with which the service runs before the incident: "broken" or
            "fixed". With "fixed", the incident starts with a switch to the broken settings.
        served: The measure of useful work. None in a lab drill and a server drill, which measure it themselves.

    The page:
        alert_rules (key `alert`): The alert rules that are evaluated against the records.
        alert_descriptions: Descriptions of the alerts, for display before anything runs.
        target_ack_s, target_recover_s: The target times to acknowledge the page and to recover.

    The diagnosis:
        diagnoses (key `diagnosis`): The candidate root causes from which the trainee chooses.
        right, wrong: A short form of `diagnoses`: the texts of the true root cause and of the wrong candidates.
        detail: A free-text question that only the logs can answer.

    The causes, for `faultline drill --cause`:
        causes (key `cause`): The root causes that the drill can have.
        all_causes: What the drills of all these causes have in common.
        cause_name: The cause for which this spec was derived; empty in a spec file.

    The evidence, which is the log lines that the trainee pins to support a diagnosis:
        accepts_cited_records (key `cited_evidence`): Whether the records that prove a violation count as evidence.
        evidence_rules (key `evidence`): Rules that select further records as evidence.
        evidence_logs: Prefixes of the log files that show the root cause, such as "trace/kv" for kv1, kv2 and so on.
            Files with records that prove a violation need not be listed.

    The review and the post-mortem:
        key_evidence: A description of the observation that identifies the root cause.
        trigger: The event that started the incident, in one sentence.
        severity: The severity that the incident deserves, from 1 (most severe) to 3. None in a server drill
            that measures it.
        impact: How to count the customer impact.
        side_effects (key `side_effect`): The violations that are the cost of a partial mitigation.
        action_items (key `action_item`): The follow-up work.
        reference: Sources and further reading.

    Choices for the questions of `faultline demo`, as text:
        fixing_actions, mitigating_actions, harmful_actions: They fix the incident, reduce its impact, or make it worse.
    """

    alert_descriptions: tuple[str, ...] = ()
    alert_rules: tuple[Alert, ...] = msgspec.field(default=(), name="alert")
    # Use the fixed variant if the broken settings cause violations even without a fault.
    baseline_variant: Literal["broken", "fixed"] = msgspec.field(default="broken", name="baseline")
    served: ServedMetric | None = None
    evidence_logs: tuple[str, ...] = ()
    diagnoses: tuple[Diagnosis, ...] = msgspec.field(default=(), name="diagnosis")
    wrong: tuple[str, ...] = ()
    right: str = ""
    fixing_actions: tuple[str, ...] = ()
    mitigating_actions: tuple[str, ...] = ()
    harmful_actions: tuple[str, ...] = ()
    key_evidence: str = ""
    hints: tuple[str, ...] = ()
    lesson: str = ""
    reference: str = ""
    target_ack_s: float = ACK_TARGET_S
    target_recover_s: float = RECOVERY_TARGET_S
    service: ServiceOverview | None = None
    trigger: str = ""
    severity: Literal[1, 2, 3] | None = 2
    impact: ImpactUnit | None = None
    evidence_rules: tuple[EvidenceRule, ...] = msgspec.field(default=(), name="evidence")
    accepts_cited_records: bool = msgspec.field(default=True, name="cited_evidence")
    detail: DetailQuestion | None = None
    action_items: tuple[ActionItem, ...] = msgspec.field(default=(), name="action_item")
    side_effects: tuple[SideEffectUnit, ...] = msgspec.field(default=(), name="side_effect")
    causes: tuple[Cause, ...] = msgspec.field(default=(), name="cause")
    all_causes: AllCauses = AllCauses()
    cause_name: str = ""

    @property
    def active_cause(self) -> Cause | None:
        """The cause for which this spec was derived, if any."""
        return next((cause for cause in self.causes if cause.name == self.cause_name), None)

    @property
    def root_cause(self) -> Diagnosis:
        """The diagnosis that is the true root cause."""
        return next(diagnosis for diagnosis in self.diagnoses if diagnosis.right)

    def with_both_diagnosis_forms(self) -> DrillSpec:
        """Return a copy that has the diagnoses in both forms: as `diagnoses`, and as `right` and `wrong`."""
        if not self.diagnoses and not self.right:  # the spec has no drill
            return self
        if not self.diagnoses:
            return msgspec.structs.replace(self, diagnoses=build_diagnoses(self.right, self.wrong))
        wrong = tuple(diagnosis.with_reason for diagnosis in self.diagnoses if not diagnosis.right)
        return msgspec.structs.replace(self, right=self.root_cause.text, wrong=wrong)


def drill_errors(
    drill: DrillSpec, processes: tuple[str, ...], valid_assignments: Collection[str] | None = None
) -> Iterator[str]:
    """Validate `[drill]`.

    `processes` names the incident's processes and backend servers, and `valid_assignments` every valid `SETTING=VALUE`.
    """
    yield from diagnosis_errors(drill.diagnoses, drill.right, drill.wrong)
    yield from duplicate_errors("drill.alert", (alert.name for alert in drill.alert_rules))
    for i, alert in enumerate(drill.alert_rules):
        yield from alert_errors(f"drill.alert[{i}]", alert, processes)
    if drill.served is not None:
        yield from expression_errors("drill.served.expression", drill.served.expression, processes)
        if drill.served.fixed_variant_value <= 0:
            yield f"drill.served.fixed: expected a positive number, not {drill.served.fixed_variant_value:g}"
    for key, target_s in (("target_ack_s", drill.target_ack_s), ("target_recover_s", drill.target_recover_s)):
        if target_s <= 0:
            yield f"drill.{key}: expected a positive number, not {target_s:g}"
    if drill.service is not None:
        yield from _service_errors(drill.service, processes)
    if drill.impact is not None:
        yield from impact_errors("drill.impact", drill.impact, processes)
    yield from _side_effect_errors(drill.side_effects)
    for i, rule in enumerate(drill.evidence_rules):
        yield from evidence_errors(f"drill.evidence[{i}]", rule, processes)
    if drill.detail is not None:
        yield from detail_errors(drill.detail, drill.baseline_variant, processes)
    for i, item in enumerate(drill.action_items):
        yield from _action_item_errors(f"drill.action_item[{i}]", item, valid_assignments)
    if not drill.accepts_cited_records and not drill.evidence_rules:
        yield "drill.cited_evidence: false requires at least one [[drill.evidence]] table"


def shared_table_errors(
    drill: DrillSpec, processes: tuple[str, ...], valid_assignments: Collection[str]
) -> Iterator[str]:
    """Validate `[drill.all_causes]`. The arguments are those of `drill_errors`."""
    key = "drill.all_causes"
    shared = drill.all_causes
    yield from duplicate_errors(f"{key}.alert", (alert.name for alert in shared.alert_rules))
    for i, alert in enumerate(shared.alert_rules):
        yield from alert_errors(f"{key}.alert[{i}]", alert, processes)
    if shared.impact is not None:
        yield from impact_errors(f"{key}.impact", shared.impact, processes)
    if shared.detail is not None:
        yield from detail_errors(shared.detail, "fixed", processes, f"{key}.detail")
    for i, item in enumerate(shared.action_items):
        yield from _action_item_errors(f"{key}.action_item[{i}]", item, valid_assignments)
    wrong_ids = [diagnosis.id for diagnosis in drill.diagnoses if not diagnosis.right]
    for omitted in shared.omitted_diagnoses:
        if omitted not in wrong_ids:
            yield unknown_value_error(f"{key}.omitted_diagnoses", "wrong diagnosis", omitted, wrong_ids)


def _side_effect_errors(units: tuple[SideEffectUnit, ...]) -> Iterator[str]:
    yield from duplicate_errors("drill.side_effect", (unit.rule for unit in units))
    for i, unit in enumerate(units):
        for key, text in (("rule", unit.rule), ("one", unit.one), ("many", unit.many)):
            yield from empty_text_errors(f"drill.side_effect[{i}].{key}", text)


def _action_item_errors(key: str, item: ActionItem, valid_assignments: Collection[str] | None) -> Iterator[str]:
    yield from empty_text_errors(f"{key}.text", item.text)
    for setting in item.settings:
        if valid_assignments is not None and setting not in valid_assignments:
            yield unknown_value_error(f"{key}.settings", "setting", setting, sorted(valid_assignments))


def _service_errors(service: ServiceOverview, processes: tuple[str, ...]) -> Iterator[str]:
    names = [component.name for component in service.components]
    yield from empty_text_errors("drill.service.name", service.name)
    yield from duplicate_errors("drill.service.component", names)
    owners: dict[str, str] = {}
    for i, component in enumerate(service.components):
        key = f"drill.service.component[{i}]"
        for process in component.processes:
            if process not in processes:
                yield unknown_value_error(f"{key}.processes", "process", process, processes)
            elif owners.setdefault(process, component.name) != component.name:
                yield f"{key}.processes: {process!r} already belongs to the component {owners[process]!r}"
        for dependency in component.calls:
            if dependency not in names:
                yield unknown_value_error(f"{key}.calls", "component", dependency, names)
    if service.metric is not None:
        yield from expression_errors("drill.service.metric.expression", service.metric.expression, processes)


def impact_errors(key: str, impact: ImpactUnit, processes: tuple[str, ...]) -> Iterator[str]:
    """Validate the impact table at the path `key`."""
    yield from empty_text_errors(f"{key}.one", impact.one)
    yield from empty_text_errors(f"{key}.many", impact.many)
    if impact.expression:
        yield from expression_errors(f"{key}.expression", impact.expression, processes)
    if impact.per_batch and not impact.distinct:
        yield f"{key}.per_batch: applies only with `distinct`; add that key or remove this one"
    if sum(map(bool, (impact.rule, impact.oracle_metric, impact.expression))) > 1:
        yield f"{key}: choose one way to count: `rule`, `oracle_metric`, or `expression`"
