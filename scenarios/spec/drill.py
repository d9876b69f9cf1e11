"""The `[drill]` table of an incident spec: what an on-call drill shows, asks and expects.

In a drill, a trainee is paged, for example because customers are charged twice, and must diagnose and fix the incident.
The incident has two variants, which differ only in their settings: the broken one fails, and the fixed one does not.

The service runs its workload repeatedly, and each repetition is a batch. Its processes write records, which are JSON
lines that the trainee reads as logs. After each batch, the incident's checker (the oracle) searches the records for
violations. Each violation has:
- a rule, which names the kind of violation, such as "duplicate_charge";
- subjects, which are the things that it concerns, such as an order ID;
- cited records, which prove it.

Several keys hold a metric expression, which computes a number from the records: `count ledger/payd:charged` counts the
charges in the ledger of the process `payd`. `scenarios.spec.alerts` defines the syntax.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import Final, Literal

import msgspec

from scenarios.spec.alerts import Alert, alert_errors, conditioned_source_errors, expression_errors
from scenarios.spec.diagnoses import Diagnosis, build_diagnoses, diagnosis_errors
from scenarios.spec.parts import SpecTable, duplicate_errors

FAULTED: Final = "faulted"  # in place of a process name: every process that a fault paused or terminated


class ServedMetric(SpecTable, frozen=True):
    """The `[drill.served]` table, which measures the useful work of the service.

    Attributes:
        expression: The metric expression that measures the work.
        fixed: The value of `expression` in the fixed variant.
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
    """The `[drill.impact]` table: how to count the customer impact of a batch, such as "3 orders charged twice".

    The impact is the number of violations, unless `oracle_metric` or `expression` is set.

    Attributes:
        one, many: The unit in the singular and in the plural.
        rule: Count only the violations of this rule.
        distinct: Count violations that have the same first subject only once.
        oracle_metric: The name of a number that the oracle reports, to use as the impact.
        expression: A metric expression to use as the impact.
    """

    one: str
    many: str
    rule: str = ""
    distinct: bool = False
    oracle_metric: str = ""
    expression: str = msgspec.field(default="", name="is")


class RecordSelection(SpecTable, frozen=True, kw_only=True):
    """The keys with which a table selects records: a source, and filters that apply in the order listed here.

    Attributes:
        source: The records to start from, such as `ledger/payd:charged`, optionally with `where` conditions.
        violating: A field name. Keep the records in which that field holds a subject of a violation.
        faulted: A field name. Keep the records in which that field names a process that a fault paused or
            terminated, or whose clock it skewed.
        cited: Whether to keep only the records that a violation cites.
        when: Keep the records that were written in this period. "before_fault" and "after_fault" are relative to the
            start of the first fault.
        first, last: Keep only this many of the earliest or latest records.
        per: A field name. Apply `first` and `last` separately for each value of that field.
    """

    source: str = msgspec.field(default="", name="of")
    violating: str = ""
    faulted: str = ""
    cited: bool = False
    when: Literal["always", "workload", "before_fault", "during_fault", "after_fault"] = "always"
    first: int = 0
    last: int = 0
    per: str = ""


class EvidenceRule(RecordSelection, frozen=True, kw_only=True):
    """A `[[drill.evidence]]` table, which selects records that show the root cause. It sets either `source` or `gap`.

    Attributes:
        gap: A process name. Select the records just before and after that process's longest silence. With `FAULTED`,
            select the records just before and after each injected pause or termination.
        shows: What the selected records show, for the review after the drill.
    """

    gap: str = ""
    shows: str = ""


class DetailQuestion(RecordSelection, frozen=True, kw_only=True):
    """The `[drill.detail]` table: a question that only the records can answer, such as which order was charged twice.

    If `source` is set, the correct answers are the values of `field` in the selected records. Otherwise, `answer` says
    what they are.

    Attributes:
        question: What the trainee is asked. It must not reveal the root cause.
        answer: One of these:
            - "subject": The first subject of each violation.
            - "faulted": The processes that a fault paused or terminated, or whose clock it skewed.
            - "link": The network links that had a fault.
            - "release": The setting change that started the incident, which the trainee sees as a software release.
        rule: With "subject", use only the violations of this rule.
    """

    question: str
    field: str = "process"
    answer: Literal["subject", "faulted", "link", "release"] = "subject"
    rule: str = ""


class ActionItem(SpecTable, frozen=True, kw_only=True):
    """A `[[drill.action_item]]` table: follow-up work for the post-mortem.

    Attributes:
        settings: The `SETTING=VALUE` changes that complete the item; empty if it cannot be done during a drill.
    """

    text: str
    kind: Literal["prevent", "detect", "mitigate", "remediate"] = "prevent"
    settings: tuple[str, ...] = ()


class DrillSpec(SpecTable, frozen=True, kw_only=True):
    """The `[drill]` table: the alerts, diagnoses, hints and target times of an on-call drill.

    Only the diagnoses are required. A spec gives them either as `diagnoses` or as `right` and `wrong`.

    Attributes:
        alert_descriptions: Descriptions of the alerts, for display before anything runs.
        alert_rules: The alert rules that are evaluated against the records.
        baseline_variant: The variant that runs while the service is still healthy. "cured" means the fixed variant, and
            the incident then starts with a switch to the broken settings.
        served: The measure of useful work. Without it, a batch with no violations is healthy even if it did no work.
        evidence_logs: Prefixes of the log files that show the root cause, such as "trace/kv" for kv1, kv2 and so on.
            Files with cited records need not be listed.
        diagnoses: The candidate root causes from which the trainee chooses.
        right, wrong: The texts of the true root cause and of the wrong candidates.
        fixing_actions: Actions that fix the incident.
        mitigating_actions: Actions that only reduce its impact.
        harmful_actions: Actions that make it worse.
        key_evidence: The observation that identifies the root cause.
        reference: Sources and further reading.
        target_detect_s: The target time to acknowledge the page.
        target_recover_s: The target time to recover.
        trigger: The event that started the incident, as one sentence for the post-mortem.
        severity: The severity that the incident deserves, from 1 (most severe) to 3.
        evidence: Selects the records that count as evidence for the root cause.
        cited_evidence: Whether the records that violations cite also count as evidence.
    """

    alert_descriptions: tuple[str, ...] = msgspec.field(default=(), name="alerts")
    alert_rules: tuple[Alert, ...] = msgspec.field(default=(), name="alert")
    # Use the fixed variant if the broken settings cause violations even without a fault.
    baseline_variant: Literal["broken", "cured"] = msgspec.field(default="broken", name="before")
    served: ServedMetric | None = None
    evidence_logs: tuple[str, ...] = msgspec.field(default=(), name="shown_by")
    diagnoses: tuple[Diagnosis, ...] = msgspec.field(default=(), name="diagnosis")
    wrong: tuple[str, ...] = ()
    right: str = ""
    fixing_actions: tuple[str, ...] = msgspec.field(default=(), name="right_actions")
    mitigating_actions: tuple[str, ...] = msgspec.field(default=(), name="relieving")
    harmful_actions: tuple[str, ...] = msgspec.field(default=(), name="harmful")
    key_evidence: str = msgspec.field(default="", name="telltale")
    hints: tuple[str, ...] = ()
    lesson: str = ""
    reference: str = ""
    target_detect_s: float = msgspec.field(default=30.0, name="par_detect_s")
    target_recover_s: float = msgspec.field(default=60.0, name="par_recover_s")
    service: ServiceOverview | None = None
    trigger: str = ""
    severity: Literal[1, 2, 3] = 2
    impact: ImpactUnit | None = None
    evidence: tuple[EvidenceRule, ...] = ()
    cited_evidence: bool = True
    detail: DetailQuestion | None = None
    action_items: tuple[ActionItem, ...] = msgspec.field(default=(), name="action_item")

    @property
    def root_cause(self) -> Diagnosis:
        """The diagnosis that is the true root cause."""
        return next(diagnosis for diagnosis in self.diagnoses if diagnosis.right)

    def completed(self) -> DrillSpec:
        """Return a copy in which `diagnoses`, `right` and `wrong` are all set."""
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
        yield from expression_errors("drill.served.is", drill.served.expression, processes)
        if drill.served.fixed <= 0:
            yield f"drill.served.cured: expected a positive number, not {drill.served.fixed:g}"
    for key, target_s in (("par_detect_s", drill.target_detect_s), ("par_recover_s", drill.target_recover_s)):
        if target_s <= 0:
            yield f"drill.{key}: expected a positive number, not {target_s:g}"
    if drill.service is not None:
        yield from _service_errors(drill.service, processes)
    if drill.impact is not None:
        yield from _impact_errors(drill.impact, processes)
    for i, rule in enumerate(drill.evidence):
        yield from _evidence_errors(f"drill.evidence[{i}]", rule, processes)
    if drill.detail is not None:
        yield from _detail_errors(drill.detail, drill.baseline_variant, processes)
    for i, item in enumerate(drill.action_items):
        yield from _action_item_errors(f"drill.action_item[{i}]", item, valid_assignments)
    if not drill.cited_evidence and not drill.evidence:
        yield "drill.cited_evidence: false requires at least one [[drill.evidence]] table"


def _action_item_errors(key: str, item: ActionItem, valid_assignments: Collection[str] | None) -> Iterator[str]:
    yield from _empty_text_errors(f"{key}.text", item.text)
    for setting in item.settings:
        if valid_assignments is not None and setting not in valid_assignments:
            yield _unknown_value_error(f"{key}.settings", "setting", setting, sorted(valid_assignments))


def _unknown_value_error(key: str, noun: str, value: str, valid: Iterable[str]) -> str:
    return f"{key}: unknown {noun} {value!r} (choose from {', '.join(valid)})"


def _empty_text_errors(key: str, text: str) -> Iterator[str]:
    if not text.strip():
        yield f"{key}: must not be empty"


def _service_errors(service: ServiceOverview, processes: tuple[str, ...]) -> Iterator[str]:
    names = [component.name for component in service.components]
    yield from _empty_text_errors("drill.service.name", service.name)
    yield from duplicate_errors("drill.service.component", names)
    owners: dict[str, str] = {}
    for i, component in enumerate(service.components):
        key = f"drill.service.component[{i}]"
        for process in component.processes:
            if process not in processes:
                yield _unknown_value_error(f"{key}.processes", "process", process, processes)
            elif owners.setdefault(process, component.name) != component.name:
                yield f"{key}.processes: {process!r} already belongs to the component {owners[process]!r}"
        for dependency in component.calls:
            if dependency not in names:
                yield _unknown_value_error(f"{key}.calls", "component", dependency, names)
    if service.metric is not None:
        yield from expression_errors("drill.service.metric.is", service.metric.expression, processes)


def _impact_errors(impact: ImpactUnit, processes: tuple[str, ...]) -> Iterator[str]:
    yield from _empty_text_errors("drill.impact.one", impact.one)
    yield from _empty_text_errors("drill.impact.many", impact.many)
    if impact.expression:
        yield from expression_errors("drill.impact.is", impact.expression, processes)
    if sum(map(bool, (impact.rule or impact.distinct, impact.oracle_metric, impact.expression))) > 1:
        yield "drill.impact: choose one way to count: `rule` and `distinct`, `oracle_metric`, or `is`"


def _selection_errors(key: str, selection: RecordSelection, processes: tuple[str, ...]) -> Iterator[str]:
    if not selection.source:
        for option in msgspec.structs.fields(RecordSelection):
            if getattr(selection, option.name) != option.default:
                yield f"{key}.{option.encode_name}: applies only to the records of `of`; add `of` or remove this key"
        return
    yield from conditioned_source_errors(f"{key}.of", selection.source, processes)
    for name, count in (("first", selection.first), ("last", selection.last)):
        if count < 0:
            yield f"{key}.{name}: expected a positive number, not {count}"
    if selection.per and not (selection.first or selection.last):
        yield f"{key}.per: applies only to `first` and `last`; add one of them or remove this key"


def _evidence_errors(key: str, rule: EvidenceRule, processes: tuple[str, ...]) -> Iterator[str]:
    if bool(rule.source) == bool(rule.gap):
        yield f"{key}: expected exactly one of the keys `of` and `gap`"
    if rule.gap and rule.gap not in (FAULTED, *processes):
        yield _unknown_value_error(f"{key}.gap", "process", rule.gap, (FAULTED, *processes))
    yield from _selection_errors(key, rule, processes)


def _detail_errors(detail: DetailQuestion, baseline_variant: str, processes: tuple[str, ...]) -> Iterator[str]:
    yield from _empty_text_errors("drill.detail.question", detail.question)
    yield from _selection_errors("drill.detail", detail, processes)
    if detail.source and detail.answer != "subject":
        yield "drill.detail.answer: cannot be combined with `of`; remove one of them"
    if not detail.source and detail.field != "process":
        yield "drill.detail.field: applies only to the records of `of`; add `of` or remove this key"
    if detail.rule and (detail.source or detail.answer != "subject"):
        yield 'drill.detail.rule: applies only to answer = "subject"; remove this key'
    if detail.answer == "release" and baseline_variant == "broken":
        yield 'drill.detail.answer: "release" requires an incident triggered by a release; set baseline = "fixed"'
