"""Builds the text and JSON that the command line prints about incidents: run results, the incident list and specs.

It also checks whether runs had the expected verdicts:
- `compare_pair`, for `faultline pair`. A *pair* is one run each of the broken and fixed variants, with the same seed.
- `check_case`, for `faultline meta`. A *metamorphic case* reruns an incident with other settings and predicts the
  verdict (`scenarios.metamorphic`).

In the names below, "report" always means an incident's *original report*: the written account of the failure on which
the incident is based. A *report row* (`ReportRow`) is that report with the incident's number, name and family
(category). An incident that is not implemented has a report row but no spec.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.text.plaintext import mask_controls
from scenarios import catalog
from scenarios.catalog import CatalogEntry
from scenarios.faults.log import comparable_log
from scenarios.metamorphic import MetamorphicCase
from scenarios.original_reports import ReportRow
from scenarios.records import Records
from scenarios.records.outcome import Outcome, fault_name, format_incident_number, variant_name
from scenarios.spec.faults import Fault
from scenarios.spec.incident import IncidentSpec, OriginalReport
from scenarios.spec.parts import DurationSpec
from scenarios.spec.view_tables import View, rule_display_name
from scenarios.verdict.verdicts import LatestVerdict

_VIOLATIONS_SHOWN_MAX = 3
_VARIANTS = ("broken", "canonical")  # "canonical" is the stored name of the fixed variant
_CHECK_MARKS = {True: "✓", False: "✗"}


class PairResult(msgspec.Struct, frozen=True):
    """The runs of both variants with one seed.

    Attributes:
        as_expected: The broken run failed with enough violations, the fixed run passed, and both had the same faults.
        reason: Why the result is not as expected, if the verdicts alone do not show it.
    """

    slug: str
    seed: int
    as_expected: bool = msgspec.field(name="good")
    same_faults: bool
    broken: Outcome
    fixed: Outcome = msgspec.field(name="canonical")
    reason: str = msgspec.field(default="", name="why")


class CaseResult(msgspec.Struct, frozen=True):
    """One metamorphic case and its run.

    Attributes:
        expect: The expected verdict.
        min_violations: The expected minimum number of violations.
        as_expected: Whether the run met both expectations.
    """

    name: str
    reason: str = msgspec.field(name="why")
    expect: str
    min_violations: int = msgspec.field(name="min_v")
    as_expected: bool = msgspec.field(name="good")
    outcome: Outcome


def compare_pair(spec: IncidentSpec, broken: Outcome, fixed: Outcome) -> PairResult:
    """Compare the runs of both variants. Runs with different faults prove nothing, whatever their verdicts."""
    same = _read_comparable_faults(broken) == _read_comparable_faults(fixed)
    failed = broken.verdict == "FAIL" and broken.violations.count >= spec.verdict.min_violations
    as_expected = same and failed and fixed.verdict == "PASS"
    reason = ""
    if not same and "ERROR" not in (broken.verdict, fixed.verdict):
        reason = "the two runs had different faults and cannot be compared: see faults.jsonl in each run directory"
    elif (broken.verdict, fixed.verdict) == ("FAIL", "PASS") and not failed:
        expected = spec.verdict.min_violations
        reason = f"the broken run had {_format_violation_count(broken.violations.count)}; expected at least {expected}"
    return PairResult(broken.slug, broken.seed, as_expected, same, broken, fixed, reason)


def _read_comparable_faults(outcome: Outcome) -> list[dict[str, Any]]:
    """Return a run's fault log without the fields that vary between runs, or [] if the run never started."""
    return comparable_log(Records(Path(outcome.run_dir)), outcome.scale) if outcome.run_dir else []


def check_case(case: MetamorphicCase, outcome: Outcome) -> CaseResult:
    """Compare a run with the expectation of its metamorphic case."""
    as_expected = outcome.verdict == case.expect and outcome.violations.count >= case.min_violations
    return CaseResult(case.name, case.why, case.expect, case.min_violations, as_expected, outcome)


# ---- text and JSON output


def _format_violation_count(count: int) -> str:
    return f"{count} violation{'s' * (count != 1)}"


def violations_by_rule(outcome: Outcome) -> list[tuple[str, int]]:
    """Return the display name and violation count of each correctness rule that the run broke, most frequent first."""
    try:
        spec = catalog.find_entry(outcome.slug).spec
    except UsageError:  # the run may be of an incident that this version does not have
        spec = None
    by_count = sorted(outcome.violations.by_rule.items(), key=lambda counted: -counted[1])
    return [(rule_display_name(spec.view if spec is not None else View(), rule), count) for rule, count in by_count]


def format_run(outcome: Outcome) -> str:
    """Format one run for the command line: its verdict, settings, violations, required conditions and metrics."""
    variant = variant_name(outcome.variant)
    violations = _format_violation_count(outcome.violations.count)
    lines = [f"{outcome.slug} · {variant} · {outcome.verdict} · {violations}   ({outcome.duration_s:.1f} s)"]
    lines += [f"  {_format_settings(outcome.settings)}   seed {outcome.seed}"]
    lines += [f"  manual actions: {', '.join(outcome.format_manual_actions())}"] if outcome.manual_action_log else []
    lines += [f"  ! {problem}" for problem in outcome.problems()]
    lines += [f"  ▲ {alert.name} fired at {alert.at_s:.1f} s: {alert.message}" for alert in outcome.alerts]
    lines += [f"  {count} × {rule}" for rule, count in violations_by_rule(outcome)]
    for evidence in outcome.violations.evidence[:_VIOLATIONS_SHOWN_MAX]:
        lines.append(f"    {evidence.text}   [{', '.join(evidence.records)}]")
    if (more := outcome.violations.count - _VIOLATIONS_SHOWN_MAX) > 0:
        lines.append(f"    … and {more} more")
    lines += [f"  {_CHECK_MARKS[met]} {name}" for name, met in outcome.conditions().items()]
    if outcome.metrics:
        lines.append(f"  metrics: {'  '.join(f'{name} {value:g}' for name, value in outcome.metrics.items())}")
    lines.append(f"  records: {outcome.run_dir}")
    return _mask_control_characters("\n".join(lines))


def format_pair(pair: PairResult) -> str:
    """Format both runs of a pair, followed by one line that compares them."""
    lines = [format_run(pair.broken), format_run(pair.fixed)]
    verdicts = pair.broken.verdict, pair.fixed.verdict
    if pair.reason:
        lines.append(f"✗ {pair.reason}")
    else:
        faults_note = ", under the same faults" if pair.same_faults else ""
        lines.append(f"{_CHECK_MARKS[pair.as_expected]} broken {verdicts[0]}, fixed {verdicts[1]}{faults_note}")
    return "\n".join(lines)


def format_cases(cases: Iterable[CaseResult]) -> str:
    """Format the actual and expected verdict of each metamorphic case."""
    lines = []
    for case in cases:
        expected = case.expect + (
            f" with at least {_format_violation_count(case.min_violations)}" if case.min_violations else ""
        )
        actual = f"{case.outcome.verdict}, {_format_violation_count(case.outcome.violations.count)}"
        lines.append(f"{_CHECK_MARKS[case.as_expected]} {case.name}: {actual} (expected {expected})")
        lines.append(f"    {case.reason}")
    return "\n".join(lines)


def format_incident_list(
    entries: Iterable[CatalogEntry], latest_by_slug: Mapping[str, Mapping[str, LatestVerdict]]
) -> str:
    """Format the incidents by family. `latest_by_slug` holds the latest verdicts by slug and variant."""
    lines: list[str] = []
    family = ""
    for entry in entries:
        row = entry.row
        if row.family != family:
            family = row.family
            lines.append(family)
        latest_verdicts = _format_latest_verdicts(entry, latest_by_slug.get(row.slug, {}))
        lines.append(f"  {format_incident_number(row.n)} {row.slug:<26} {row.mechanism:<12} {latest_verdicts}")
        lines.append(f"     {entry.title}")
        if entry.pack is not None and not entry.error:
            lines.append(f"     {entry.pack}")
        if entry.error:
            lines.append(f"     ! {entry.error}")
        lines += [
            f"     ! latest {variant_name(variant)} run: {latest.error}"
            for variant, latest in latest_by_slug.get(row.slug, {}).items()
            if latest.error
        ]
    return _mask_control_characters("\n".join(lines))


def _format_latest_verdicts(entry: CatalogEntry, latest_by_variant: Mapping[str, LatestVerdict]) -> str:
    if entry.spec is None:
        return "invalid spec" if entry.error else "not implemented"
    return "  ".join(
        f"{variant_name(variant)} {_format_verdict(latest_by_variant.get(variant))}" for variant in _VARIANTS
    )


def _format_verdict(latest: LatestVerdict | None) -> str:
    """Format a verdict as "FAIL", or as "FAIL, then ERROR" if a newer run ended in an error."""
    if latest is None:
        return "–"
    return f"{latest.verdict}, then ERROR" if latest.error and latest.verdict != "ERROR" else latest.verdict


def format_report_row(row: ReportRow) -> str:
    """Describe an incident that is not implemented, from its report row."""
    lines = [
        f"{row.n:02} {row.report.issue}",
        f"   {row.family} · {row.mechanism} · not implemented (description only)",
        "",
    ]
    return "\n".join([*lines, *_format_report(row.report)])


def _format_report_fields(report: OriginalReport) -> tuple[str, ...]:
    parts = {"System": report.situation, "Goal": report.task, "Failure": report.action, "Impact": report.result}
    return tuple(f"{label}: {text}" for label, text in parts.items() if text)


def _format_report(report: OriginalReport) -> list[str]:
    lines = _with_title("Original report", map(_format_paragraph, _format_report_fields(report)))
    for title, points in (
        ("Failure patterns", report.patterns),
        ("Recommended fix", report.fixes),
        ("Related incidents", report.real_world),
    ):
        lines += _with_title(title, (f"  - {point}" for point in points))
    return lines


def _with_title(title: str, lines: Iterable[str]) -> list[str]:
    """Return the title and the lines, or nothing if there are no lines."""
    body = [line for line in lines if line.strip()]
    return [title, *body] if body else []


def format_spec(spec: IncidentSpec) -> str:
    """Describe an incident in full, for `faultline show`."""
    info = spec.scenario
    facts = filter(None, (info.family, info.mechanism, f"time limit {info.duration_s:g} s"))
    if info.n:
        heading = f"{format_incident_number(info.n)} {info.title}"
    else:  # an incident of a pack has no number
        heading = info.slug if info.title == info.slug else f"{info.slug}: {info.title}"
    lines = [heading, f"   {' · '.join(facts)}"]
    if info.summary:
        lines += ["", _format_paragraph(info.summary)]
    if report := _format_report(spec.report):
        lines += ["", *report]
    lines += ["", "Settings (name, values, broken → fixed)"]
    for setting in spec.settings:
        values = "|".join((*setting.values, *(f"({value})" for value in setting.unsupported)))
        lines.append(f"  {setting.name:<20} {values:<28} {setting.broken} → {setting.fixed}")
        if text := setting.help + (" (live: can be changed during a run)" if setting.is_live else ""):
            lines.append(_format_paragraph(text, 6))
    for conflict in spec.conflicts:
        together = " with ".join(f"{name}={value}" for name, value in conflict.settings.items())
        lines.append(_format_paragraph(f"Cannot combine {together}: {conflict.reason}"))
    lines += ["", "Faults"]
    lines += map(_format_paragraph, _describe_faults(spec.faults))
    if spec.observables:
        lines += [
            "",
            "What to watch",
            *(f"  {observable.view}: {observable.description}" for observable in spec.observables),
        ]
    if spec.errata:
        lines += ["", "Corrections to the original report"]
        lines += [_format_paragraph(f"- {text}") for text in spec.errata]
    lines.append("")
    for title, text in (
        ("Key evidence", spec.drill.key_evidence),
        ("Lesson", spec.drill.lesson),
        ("References", spec.drill.reference),
    ):
        lines += _with_title(title, [_format_paragraph(text)])
    return _mask_control_characters("\n".join(lines).rstrip())


class Section(NamedTuple):
    """One section of an incident's description. Code selects it by `key`; `heading` is only displayed."""

    key: str
    heading: str
    paragraphs: tuple[str, ...]


Sections = tuple[Section, ...]


def report_row_sections(row: ReportRow) -> Sections:
    """Return the sections of an incident that is not implemented, from its report row."""
    return (*_report_sections(row.report), Section("real_world", "RELATED INCIDENTS", row.report.real_world))


def spec_sections(spec: IncidentSpec) -> Sections:
    """Return the non-empty sections of an incident in reading order. They do not include its settings."""
    sections = (
        Section("summary", "SUMMARY", (spec.scenario.summary,)),
        *_report_sections(spec.report),
        Section("faults", "FAULTS", _describe_faults(spec.faults)),
        Section(
            "observable",
            "WHAT TO WATCH",
            tuple(f"{observable.view}: {observable.description}" for observable in spec.observables),
        ),
        Section("erratum", "CORRECTIONS TO THE ORIGINAL REPORT", spec.errata),
        Section("telltale", "KEY EVIDENCE", (spec.drill.key_evidence,)),
        Section("lesson", "LESSON", (spec.drill.lesson,)),
        Section("real_world", "RELATED INCIDENTS", spec.report.real_world),
        Section("reference", "REFERENCES", (spec.drill.reference,)),
    )
    return tuple(
        section._replace(paragraphs=tuple(" ".join(text.split()) for text in section.paragraphs))
        for section in sections
        if any(section.paragraphs)
    )


def _report_sections(report: OriginalReport) -> Sections:
    return (
        Section("report", "ORIGINAL REPORT", _format_report_fields(report)),
        Section("patterns", "FAILURE PATTERNS", report.patterns),
        Section("canonical", "RECOMMENDED FIX", report.fixes),
    )


def _describe_faults(faults: Iterable[Fault]) -> tuple[str, ...]:
    """Return one line for each *series*: a single fault, or the same fault applied to several processes in turn."""
    # The spec parser expands a fault with `in_turn` into one fault per process. Group these again.
    all_series: list[list[Fault]] = []
    for fault in faults:
        if all_series and _continues_series(all_series[-1][-1], fault):
            all_series[-1].append(fault)
        else:
            all_series.append([fault])
    return tuple(_describe_fault(series[0], series[-1]) for series in all_series) or (
        "none: the failure occurs without an injected fault",
    )


def _continues_series(previous: Fault, fault: Fault) -> bool:
    """Return whether `fault` repeats `previous` on another process, at the next occurrence of the same trigger."""
    return fault.target != previous.target and replace(fault, target=previous.target, nth=fault.nth - 1) == previous


def _describe_fault(fault: Fault, series_end: Fault) -> str:
    """Describe a fault: `pause w1 for 2500 ms, at hit 10 of failpoint:pay.before_charge@w1: REASON`.

    `fault` and `series_end` are the first and last faults of a series (see `_describe_faults`).
    """
    text = f"{fault_name(fault.do)} {fault.target}" + (
        f" to {series_end.target} in turn" if series_end is not fault else ""
    )
    text += f" (+{_format_duration(fault.delay_ms)})" if fault.delay_ms else ""
    text += f" ({fault.percent:g}%)" if fault.percent else ""
    text += "".join(f" where {field} is {', '.join(values)}" for field, values in fault.where.items())
    text += f" for {_format_duration(fault.ms)}" if fault.ms else ""
    text += f", {_describe_trigger(fault, series_end)}"
    return f"{text}{f', only with {fault.when}' if fault.when else ''}{f': {fault.reason}' if fault.reason else ''}"


def _describe_trigger(fault: Fault, series_end: Fault) -> str:
    if fault.at_ms is None:
        hits = f"hit {fault.nth}" if series_end is fault else f"hits {fault.nth} to {series_end.nth}"
        return f"{f'{_format_duration(fault.after_ms)} after' if fault.after_ms else 'at'} {hits} of {fault.on}"
    return f"{_format_duration(fault.at_ms)} into the run" if fault.at_ms else "before the run starts"


def _format_duration(duration: DurationSpec) -> str:
    """Format a duration as `900 ms`, or as the spec's expression, such as `ttl_ms * 2.5`."""
    return duration if isinstance(duration, str) else f"{duration:g} ms"


def spec_to_json(spec: IncidentSpec) -> dict[str, Any]:
    document = msgspec.to_builtins(spec)
    assert isinstance(document, dict)
    return document


def incident_list_to_json(
    entries: Iterable[CatalogEntry], latest_by_slug: Mapping[str, Mapping[str, LatestVerdict]]
) -> list[dict[str, Any]]:
    """Build the JSON form of the incident list.

    Each incident's object includes these keys:
    - `last`: Each variant's latest verdict, or null if no run of the variant has finished.
    - `error`: Each variant's error message if its newest run ended in ERROR, and otherwise null.
    - `built`: Whether the incident has a valid spec.
    - `wrong`: The validation error if the spec is invalid, and otherwise null.
    """
    return [
        {
            "slug": entry.row.slug,
            "n": entry.row.n,
            "path": str(entry.pack) if entry.pack is not None else None,
            "family": entry.row.family,
            "mechanism": entry.row.mechanism,
            "title": entry.title,
            "built": entry.spec is not None,
            "wrong": entry.error or None,
            "last": {
                variant: latest.verdict if (latest := _find_latest_verdict(latest_by_slug, entry, variant)) else None
                for variant in _VARIANTS
            },
            "error": {
                variant: (latest.error or None)
                if (latest := _find_latest_verdict(latest_by_slug, entry, variant))
                else None
                for variant in _VARIANTS
            },
        }
        for entry in entries
    ]


def _find_latest_verdict(
    latest_by_slug: Mapping[str, Mapping[str, LatestVerdict]], entry: CatalogEntry, variant: str
) -> LatestVerdict | None:
    return latest_by_slug.get(entry.row.slug, {}).get(variant)


def report_row_to_json(row: ReportRow) -> dict[str, Any]:
    document = msgspec.to_builtins(row)
    assert isinstance(document, dict)
    return document | {"built": False}


def _mask_control_characters(text: str) -> str:
    """Replace the control characters that the spec or records of a user-written incident may contain."""
    return "\n".join(map(mask_controls, text.split("\n")))


def _format_settings(settings: Mapping[str, str]) -> str:
    return " ".join(f"{name}={value}" for name, value in settings.items())


def _format_paragraph(text: str, indent: int = 2) -> str:
    """Indent a paragraph and put it on one line; the caller wraps it to the terminal's width."""
    return f"{' ' * indent}{' '.join(text.split())}"
