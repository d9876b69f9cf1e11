"""Works out the correct answers (the `GroundTruth`) for one finished run of a drill's workload.

The incident spec describes the answers in general terms, such as "the lines around the fault" or "the process that was
paused". This module evaluates those descriptions against the run's logs and the violations that the oracle found.

Invariant: only log lines that the trainee can see count as evidence, or are used to find an answer.
"""

from collections.abc import Iterable, Iterator
from itertools import pairwise
from pathlib import Path

from scenarios.catalog import load_incident
from scenarios.drill.model.ground_truth import (
    IMPACT_ITEMS_MAX,
    EvidenceExample,
    GroundTruth,
    SideEffect,
    distinct_examples,
)
from scenarios.drill.scoring.injected_faults import INTERRUPTING_FAULTS, describe_faults, read_fault_periods
from scenarios.drill.trainee.observer import observe_run
from scenarios.records import Records, RecordsDamaged
from scenarios.records import Violation as Violation
from scenarios.records.outcome import Outcome
from scenarios.spec.backends import server_names
from scenarios.spec.drill import ImpactUnit
from scenarios.spec.evidence import FAULTED, DetailQuestion, EvidenceRule, RecordSelection
from scenarios.spec.expressions import parse_filtered_source, parse_terms
from scenarios.spec.model import IncidentSpec
from scenarios.spec.sources import format_value, record_field
from scenarios.verdict.metrics import evaluate_metric
from scenarios.verdict.term_evaluators import SourceRecord, matches_source, wrap_record

LinePosition = tuple[str, int]  # a log file such as "ledger/payd", and a line number


def find_ground_truth(spec: IncidentSpec, outcome: Outcome, began_ns: int = 0) -> GroundTruth:
    """Return the ground truth of a finished run. It is empty if the verdict is ERROR or the records are damaged.

    This reads all of the run's records, so call it in a thread. Times count from `began_ns`, the start of the batch,
    or else from the run's first record.
    """
    if outcome.verdict == "ERROR":
        return GroundTruth()
    try:
        return TruthResolver(spec, outcome, began_ns).resolve()
    except RecordsDamaged:
        return GroundTruth()


class TruthResolver:
    """Computes the ground truth of one run."""

    def __init__(self, spec: IncidentSpec, outcome: Outcome, began_ns: int = 0) -> None:
        self._spec = spec
        self._outcome = outcome
        self._records = Records(Path(outcome.run_dir))
        self._observation = observe_run(Path(outcome.run_dir), spec)
        self._began_ns = began_ns or self._observation.setup_ns
        self._lines = self._read_visible_lines()
        self._violations = self._read_all_violations()
        self._periods = read_fault_periods(spec.faults, self._records)
        self._subjects = {subject for violation in self._violations for subject in violation.subjects or ()}
        self._faulted = {name for period in self._periods if period.fault.do != "delay" for name in period.processes}
        self._cited = set(_parse_citations(self._violations)) & self._lines.keys()

    def _read_visible_lines(self) -> dict[LinePosition, SourceRecord]:
        """Return the record of each visible log line, in time order."""
        files = {file: self._records.process_records(*file.split("/")) for file in self._observation.files}
        lines = {}
        for line in self._observation.lines:
            folder, _, process = line.file.partition("/")
            lines[line.file, line.number] = wrap_record(folder, process, files[line.file][line.number - 1].data)
        return lines

    def _read_all_violations(self) -> tuple[Violation, ...]:
        """Return every violation. Run the oracle again if the `Outcome` holds only a truncated list."""
        violations = self._outcome.violations
        if violations.count == len(violations.evidence):
            return violations.evidence
        return load_incident(self._spec.slug).oracle.judge(self._records, self._records.params()).violations

    def resolve(self) -> GroundTruth:
        """Return the run's evidence lines, its customer impact, and the answers to the spec's detail question."""
        drill = self._spec.drill
        if not self._violations and not self._periods:  # a healthy run shows nothing about the incident
            return GroundTruth(impact=None if drill.impact is None else self._count_impact(drill.impact))
        selected = [(rule, self.select_evidence(rule)) for rule in drill.evidence_rules]
        evidence = {line for _, lines in selected for line in lines}
        if drill.accepts_cited_records:
            evidence |= self._cited
        if not drill.evidence_rules:
            evidence.update(self._find_default_evidence())
        return GroundTruth(
            evidence=_group_by_file(evidence),
            details=() if drill.detail is None else self._add_raft_node_ids(self._answer_detail_question(drill.detail)),
            impact=None if drill.impact is None else self._count_impact(drill.impact),
            impact_items=self._list_recurring_items(),
            impact_span_s=self._find_impact_span_s(),
            faults=tuple(describe_faults(self._periods, self._records, self._began_ns)),
            examples=distinct_examples(
                self._choose_example(rule, lines) for rule, lines in selected if lines and rule.shows
            ),
            side_effects=tuple(
                SideEffect(count, unit.one, unit.many)
                for unit in drill.side_effects
                if (count := self._outcome.violations.by_rule.get(unit.rule))
            ),
        )

    # ---- evidence

    def select_evidence(self, rule: EvidenceRule) -> list[LinePosition]:
        """Return the log lines that one evidence rule of the spec selects."""
        if rule.gap_process == FAULTED:
            return list(self._find_lines_around_faults())
        if rule.gap_process:
            return list(self._find_lines_around_longest_gap(rule.gap_process))
        return self._select_lines(rule)

    def _choose_example(self, rule: EvidenceRule, lines: list[LinePosition]) -> EvidenceExample:
        """Pick one of the lines that an evidence rule selected, normally the first, to show as an example."""
        if not rule.gap_process or len(lines) == 1:
            return EvidenceExample(*lines[0], rule.shows)
        # The rule selects the lines around a gap in a log. Use the line after the gap: the lines before it look normal.
        timed = sorted((self._lines[line].at_ns, line) for line in lines)
        _, (_, after_gap) = max(pairwise(timed), key=lambda pair: pair[1][0] - pair[0][0])
        return EvidenceExample(*after_gap, rule.shows)

    def _find_default_evidence(self) -> Iterator[LinePosition]:
        """Yield the evidence for a spec without evidence rules: the lines around faults, and those about violations."""
        drill = self._spec.drill
        yield from self._find_lines_around_faults()
        if not self._violations:
            return
        sources = [term.source for alert in drill.alert_rules for term in parse_terms(alert.expression)]
        for (file, number), record in self._lines.items():
            # A line in the spec's `evidence_logs` counts if it mentions the subject of a violation, such as an order
            # ID. If the violations cite no visible line, the lines that the alert rules measure count too.
            is_about_violation = file.startswith(drill.evidence_logs) and self._mentions_subject(record)
            if is_about_violation or (not self._cited and any(matches_source(source, record) for source in sources)):
                yield file, number

    def _mentions_subject(self, record: SourceRecord) -> bool:
        """Return whether a field of the record holds the subject of a violation."""
        payload = record.line.get("value")
        fields = record.line | (payload if isinstance(payload, dict) else {})
        return any(isinstance(value, str) and value in self._subjects for value in fields.values())

    def _find_lines_around_faults(self) -> Iterator[LinePosition]:
        for period in self._periods:
            if period.fault.do in INTERRUPTING_FAULTS:
                for process in period.processes:
                    yield from self._find_lines_around(process, period.from_ns)

    def _find_lines_around_longest_gap(self, process: str) -> Iterator[LinePosition]:
        times = [record.at_ns for record in self._lines.values() if record.process == process]
        if len(times) > 1:
            gap_began_ns, _ = max(pairwise(times), key=lambda gap: gap[1] - gap[0])
            yield from self._find_lines_around(process, gap_began_ns)

    def _find_lines_around(self, process: str, at_ns: int) -> Iterator[LinePosition]:
        """Yield the last line up to `at_ns` and the first line after it, for each log file of a process."""
        before: dict[str, LinePosition] = {}
        after: dict[str, LinePosition] = {}
        for line, record in self._lines.items():
            if record.process != process:
                continue
            if record.at_ns <= at_ns:
                before[record.folder] = line
            else:
                after.setdefault(record.folder, line)
        yield from before.values()
        yield from after.values()

    # ---- record selection

    def _select_lines(self, selection: RecordSelection) -> list[LinePosition]:
        """Return, in time order, the lines that a `selection` from the spec describes."""
        source = parse_filtered_source(selection.source)
        groups: dict[str, list[LinePosition]] = {}
        for line, record in self._lines.items():
            if matches_source(source, record) and self._passes_filters(selection, line):
                groups.setdefault(format_value(_field_values(record, selection.per_field)), []).append(line)
        kept = {
            line for group in groups.values() for line in _keep_first_and_last(group, selection.first, selection.last)
        }
        return [line for line in self._lines if line in kept]

    def _passes_filters(self, selection: RecordSelection, line: LinePosition) -> bool:
        record = self._lines[line]
        if selection.subject_field and self._subjects.isdisjoint(_field_values(record, selection.subject_field)):
            return False
        if selection.faulted_process_field and self._faulted.isdisjoint(
            _field_values(record, selection.faulted_process_field)
        ):
            return False
        if selection.only_cited and line not in self._cited:
            return False
        match selection.when:
            case "workload":
                return self._observation.began_ns <= record.at_ns <= self._observation.ended_ns
            case "before_fault":
                return all(record.at_ns < period.from_ns for period in self._periods)
            case "during_fault":
                return any(period.covers(record.at_ns) for period in self._periods)
            case "after_fault":
                return any(period.from_ns <= record.at_ns for period in self._periods)
        return True

    # ---- detail and impact

    def _answer_detail_question(self, question: DetailQuestion) -> Iterable[str]:
        """Return the correct answers to a question such as "Which worker was paused?"."""
        if question.source:
            return (
                value
                for line in self._select_lines(question)
                for value in _field_values(self._lines[line], question.field)
            )
        match question.answer_kind:
            case "subject":
                return (
                    violation.subjects[0] for violation in self._violations_of_kind(question.rule) if violation.subjects
                )
            case "faulted":
                return sorted(self._faulted)
            case "link":
                return (link for period in self._periods for link in period.links)
        return ()  # the drill's plan has the release ids

    def _add_raft_node_ids(self, answers: Iterable[str]) -> tuple[str, ...]:
        """Return the distinct answers. For an etcd server such as "kv4", also accept its Raft node ID, "n4"."""
        # The process list shows "kv4", but peers and clients log "n4". The trainee may answer with either.
        raft_names = {
            server: f"n{number}"
            for name, backend in self._spec.backends.items()
            if backend.kind == "etcd"
            for number, server in enumerate(server_names(name, backend), 1)
        }
        return tuple(dict.fromkeys(name for answer in answers for name in (answer, raft_names.get(answer, answer))))

    def _violations_of_kind(self, kind: str) -> list[Violation]:
        """Return the violations of one kind, or all of them if `kind` is empty."""
        return [violation for violation in self._violations if kind in ("", violation.rule)]

    def _count_impact(self, unit: ImpactUnit) -> int | None:
        """Count the run's customer impact in `unit`. Return None if the count is unknown."""
        # If the count comes from a metric, even a run without violations can have an impact.
        factor = self._records.params().scale if unit.seconds else 1
        if unit.expression:
            return max(0, round(factor * evaluate_metric(unit.expression, self._records)))
        if unit.oracle_metric:
            value = self._outcome.metrics.get(unit.oracle_metric)
            if value is None:
                return None if self._violations else 0
            return round(factor * value)
        counted = self._list_impact_items(unit) if unit.distinct else self._violations_of_kind(unit.rule)
        return round(factor * len(counted))

    def _find_impact_span_s(self) -> tuple[float, float] | None:
        times_s = [round((at_ns - self._began_ns) / 1e9, 3) for at_ns in self._list_impact_times_ns()]
        return (min(times_s), max(times_s)) if times_s else None

    def _list_impact_times_ns(self) -> list[int]:
        """Return the times of the records that the impact unit counts, or else those of the violations."""
        unit = self._spec.drill.impact or ImpactUnit(one="violation", many="violations")
        if unit.dated_by == "batch":
            return []
        terms = parse_terms(unit.expression) if unit.expression else ()
        if len(terms) == 1 and terms[0].function == "count":
            source = terms[0].source
            if counted := [record.at_ns for record in self._lines.values() if matches_source(source, record)]:
                return counted
        violations = self._violations_of_kind(unit.rule) or self._violations
        cited_times = (
            [self._lines[line].at_ns for line in _parse_citations([violation]) if line in self._lines]
            for violation in violations
        )
        return [min(times) if unit.dated_by == "first_record" else max(times) for times in cited_times if times]

    def _list_recurring_items(self) -> tuple[str, ...]:
        """Return the affected items that another batch can affect too."""
        unit = self._spec.drill.impact
        return () if unit is None or unit.per_batch else self._list_impact_items(unit)[:IMPACT_ITEMS_MAX]

    def _list_impact_items(self, unit: ImpactUnit) -> tuple[str, ...]:
        if not unit.distinct or unit.expression or unit.oracle_metric:
            return ()
        violations = self._violations_of_kind(unit.rule)
        if unit.distinct == "text":
            return tuple(sorted({violation.text.partition(" ")[0].rstrip(":") for violation in violations}))
        return tuple(sorted({(violation.subjects or (violation.text,))[0] for violation in violations}))


def _parse_citations(violations: Iterable[Violation]) -> Iterator[LinePosition]:
    """Yield the log lines that the violations cite."""
    for violation in violations:
        for location in violation.records:
            file, _, number = location.partition(".jsonl:")
            if number.isdigit():
                yield file, int(number)


def _field_values(record: SourceRecord, name: str) -> list[str]:
    """Return a field's value, or each item of a list, as text. The field "process" is the record's writer."""
    value = record.process if name == "process" else record_field(record.line, name)
    if value is None:
        return []
    return [format_value(item) for item in (value if isinstance(value, list) else [value])]


def _keep_first_and_last(lines: list[LinePosition], first_count: int, last_count: int) -> list[LinePosition]:
    if not first_count and not last_count:
        return lines
    return lines[:first_count] + (lines[-last_count:] if last_count else [])


def _group_by_file(lines: Iterable[LinePosition]) -> dict[str, tuple[int, ...]]:
    numbers: dict[str, list[int]] = {}
    for file, number in sorted(lines):
        numbers.setdefault(file, []).append(number)
    return {file: tuple(found) for file, found in numbers.items()}
