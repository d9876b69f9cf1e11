"""Describes one incident: as text or JSON for `faultline show`, and as sections for the dashboard.

An implemented incident is described from its spec. An unimplemented incident has only its original report
(`scenarios.original_reports`).
"""

from collections.abc import Iterable
from typing import Any, NamedTuple

from msgspec.structs import replace

from scenarios.original_reports import IncidentSummary
from scenarios.records.outcome import format_incident_number
from scenarios.spec.causes import cause_names, spec_for_cause
from scenarios.spec.faults import Fault
from scenarios.spec.json_names import spec_to_json
from scenarios.spec.model import IncidentSpec, OriginalReport
from scenarios.spec.parts import DurationSpec
from scenarios.verdict.run_summary import mask_controls_by_line


class Section(NamedTuple):
    """One section of an incident's description. Code selects it by `key`; `heading` is only displayed."""

    key: str
    heading: str
    paragraphs: tuple[str, ...]


Sections = tuple[Section, ...]


def format_spec(spec: IncidentSpec) -> str:
    """Describe an incident in full, for `faultline show`."""
    info = spec.scenario
    facts = filter(None, (info.family, info.mechanism, f"time limit {info.duration_s:g} s"))
    if info.number:
        heading = f"{format_incident_number(info.number)} {info.title}"
    else:  # an incident of a pack has no number
        heading = info.slug if info.title == info.slug else f"{info.slug}: {info.title}"
    lines = [heading, f"   {' · '.join(facts)}"]
    if info.summary:
        lines += ["", _format_paragraph(info.summary)]
    if report := _original_report_lines(spec.report):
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
    if spec.drill.causes:
        lines += ["", "Drill causes (--cause)"]
        for name in cause_names(spec):
            lines.append(_format_paragraph(f"{name}: {spec_for_cause(spec, name).drill.root_cause.text}"))
    lines.append("")
    for title, text in (
        ("Key evidence", spec.drill.key_evidence),
        ("Lesson", spec.drill.lesson),
        ("References", spec.drill.reference),
    ):
        lines += _with_title(title, [_format_paragraph(text)])
    return mask_controls_by_line("\n".join(lines).rstrip())


def spec_sections(spec: IncidentSpec) -> Sections:
    """Return the non-empty sections of an incident in reading order. They do not include its settings."""
    sections = (
        Section("summary", "SUMMARY", (spec.scenario.summary,)),
        *_original_report_sections(spec.report),
        Section("faults", "FAULTS", _describe_faults(spec.faults)),
        Section(
            "observable",
            "WHAT TO WATCH",
            tuple(f"{observable.view}: {observable.description}" for observable in spec.observables),
        ),
        Section("erratum", "CORRECTIONS TO THE ORIGINAL REPORT", spec.errata),
        Section("telltale", "KEY EVIDENCE", (spec.drill.key_evidence,)),
        Section("lesson", "LESSON", (spec.drill.lesson,)),
        Section("real_world", "RELATED INCIDENTS", spec.report.references),
        Section("reference", "REFERENCES", (spec.drill.reference,)),
    )
    return tuple(
        section._replace(paragraphs=tuple(" ".join(text.split()) for text in section.paragraphs))
        for section in sections
        if any(section.paragraphs)
    )


def format_unimplemented_incident(row: IncidentSummary) -> str:
    """Describe an incident that is not implemented."""
    lines = [
        f"{row.number:02} {row.report.title}",
        f"   {row.family} · {row.mechanism} · not implemented (description only)",
        "",
    ]
    return "\n".join([*lines, *_original_report_lines(row.report)])


def unimplemented_incident_sections(row: IncidentSummary) -> Sections:
    """Return the sections of an incident that is not implemented."""
    return (*_original_report_sections(row.report), Section("real_world", "RELATED INCIDENTS", row.report.references))


def unimplemented_incident_to_json(row: IncidentSummary) -> dict[str, Any]:
    return spec_to_json(row) | {"built": False}


def _original_report_lines(report: OriginalReport) -> list[str]:
    lines = _with_title("Original report", map(_format_paragraph, _narrative_paragraphs(report)))
    for title, points in (
        ("Failure patterns", report.patterns),
        ("Recommended fix", report.fixes),
        ("Related incidents", report.references),
    ):
        lines += _with_title(title, (f"  - {point}" for point in points))
    return lines


def _original_report_sections(report: OriginalReport) -> Sections:
    return (
        Section("report", "ORIGINAL REPORT", _narrative_paragraphs(report)),
        Section("patterns", "FAILURE PATTERNS", report.patterns),
        Section("canonical", "RECOMMENDED FIX", report.fixes),
    )


def _narrative_paragraphs(report: OriginalReport) -> tuple[str, ...]:
    parts = {"System": report.system, "Goal": report.goal, "Failure": report.failure, "Impact": report.impact}
    return tuple(f"{label}: {text}" for label, text in parts.items() if text)


def _with_title(title: str, lines: Iterable[str]) -> list[str]:
    """Return the title and the lines, or nothing if there are no lines."""
    body = [line for line in lines if line.strip()]
    return [title, *body] if body else []


def _format_paragraph(text: str, indent: int = 2) -> str:
    """Indent a paragraph and put it on one line; the caller wraps it to the terminal's width."""
    return f"{' ' * indent}{' '.join(text.split())}"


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

    "Hit 10" is the tenth time that the trigger occurs, here a failpoint in the process w1.
    `fault` and `series_end` are the first and last faults of a series (see `_describe_faults`).
    """
    text = f"{fault.type} {fault.target}" + (f" to {series_end.target} in turn" if series_end is not fault else "")
    text += f" (+{_format_duration(fault.delay_ms)})" if fault.delay_ms else ""
    text += f" ({fault.percent:g}%)" if fault.percent else ""
    text += "".join(f" where {field} is {', '.join(values)}" for field, values in fault.where.items())
    text += f" for {_format_duration(fault.duration_ms)}" if fault.duration_ms else ""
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
