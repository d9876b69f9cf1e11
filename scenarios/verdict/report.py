"""Compares finished runs with their expected verdicts, and formats runs and incident specs as text and JSON."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import msgspec
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios import catalog
from scenarios.card.faults import Fault
from scenarios.card.model import IncidentSpec, SeedRow
from scenarios.card.parts import DurationSpec
from scenarios.card.view import View, rule_display_name
from scenarios.catalog import Entry
from scenarios.faults.log import comparable_log
from scenarios.model import Metamorphic
from scenarios.records import Records
from scenarios.records.outcome import Outcome, fault_name, variant_name
from scenarios.seed_rows import ReportRow
from scenarios.verdict.verdicts import LatestVerdict

_EVIDENCE_SHOWN = 3
_VARIANTS = ("broken", "canonical")
_MARKS = {True: "✓", False: "✗"}


class Pair(msgspec.Struct, frozen=True):
    """The runs of both variants with one seed.

    Attributes:
        good: The broken run failed with enough violations, the fixed run passed, and both had the same faults.
        why: Why the pair is not good, if the verdicts alone do not show it.
    """

    slug: str
    seed: int
    good: bool
    same_faults: bool
    broken: Outcome
    canonical: Outcome
    why: str = ""


class Case(msgspec.Struct, frozen=True):
    """One metamorphic case and its run."""

    name: str
    why: str
    expect: str
    min_v: int
    good: bool
    outcome: Outcome


def compare_pair(card: IncidentSpec, broken: Outcome, canonical: Outcome) -> Pair:
    """Compare the runs of both variants. Runs with different faults prove nothing, whatever their verdicts."""
    same = _faults(broken) == _faults(canonical)
    failed = broken.verdict == "FAIL" and broken.violations.count >= card.verdict.at_least
    good = same and failed and canonical.verdict == "PASS"
    why = ""
    if not same and "ERROR" not in (broken.verdict, canonical.verdict):
        why = "the two runs had different faults and cannot be compared: see faults.jsonl in each run directory"
    elif (broken.verdict, canonical.verdict) == ("FAIL", "PASS") and not failed:
        why = f"too few violations: {broken.violations.count}, expected at least {card.verdict.at_least}"
    return Pair(broken.slug, broken.seed, good, same, broken, canonical, why)


def _faults(outcome: Outcome) -> list[dict[str, Any]]:
    """Return a run's comparable fault log, which is empty if the run never started."""
    return comparable_log(Records(Path(outcome.run_dir)), outcome.scale) if outcome.run_dir else []


def check_case(wanted: Metamorphic, outcome: Outcome) -> Case:
    """Compare a run with the expectation of its metamorphic case."""
    good = outcome.verdict == wanted.expect and outcome.violations.count >= wanted.min_v
    return Case(wanted.name, wanted.why, wanted.expect, wanted.min_v, good, outcome)


# ---- text and JSON output


def _violations(count: int) -> str:
    return f"{count} violation{'s' * (count != 1)}"


def violations_by_rule(outcome: Outcome) -> list[tuple[str, int]]:
    """Return each violated rule's display name and count, the most frequent first."""
    try:
        card = catalog.entry(outcome.slug).card
    except UsageError:  # the run may be of an incident that this version does not have
        card = None
    by_count = sorted(outcome.violations.by_rule.items(), key=lambda counted: -counted[1])
    return [(rule_display_name(card.view if card is not None else View(), rule), count) for rule, count in by_count]


def format_run(outcome: Outcome) -> str:
    variant = variant_name(outcome.variant)
    violations = _violations(outcome.violations.count)
    lines = [f"{outcome.slug} · {variant} · {outcome.verdict} · {violations}   ({outcome.duration_s:.1f} s)"]
    lines += [f"  {_settings(outcome.toggles)}   seed {outcome.seed}"]
    lines += [f"  manual actions: {', '.join(outcome.manual_actions())}"] if outcome.by_hand else []
    lines += [f"  ! {trouble}" for trouble in outcome.problems()]
    lines += [f"  ▲ {alert.name} fired at {alert.at_s:.1f} s: {alert.says}" for alert in outcome.alerts]
    lines += [f"  {count} × {rule}" for rule, count in violations_by_rule(outcome)]
    for evidence in outcome.violations.evidence[:_EVIDENCE_SHOWN]:
        lines.append(f"    {evidence.text}   [{', '.join(evidence.records)}]")
    if (more := outcome.violations.count - _EVIDENCE_SHOWN) > 0:
        lines.append(f"    … and {more} more")
    lines += [f"  {_MARKS[met]} {name}" for name, met in outcome.conditions().items()]
    if outcome.metrics:
        lines.append(f"  metrics: {'  '.join(f'{name} {value:g}' for name, value in outcome.metrics.items())}")
    lines.append(f"  records: {outcome.run_dir}")
    return "\n".join(lines)


def format_pair(found: Pair) -> str:
    lines = [format_run(found.broken), format_run(found.canonical)]
    verdicts = found.broken.verdict, found.canonical.verdict
    if found.why:
        lines.append(f"✗ {found.why}")
    else:
        alike = ", under the same faults" if found.same_faults else ""
        lines.append(f"{_MARKS[found.good]} broken {verdicts[0]}, fixed {verdicts[1]}{alike}")
    return "\n".join(lines)


def format_cases(cases: Iterable[Case]) -> str:
    lines = []
    for found in cases:
        wanted = found.expect + (f" with at least {_violations(found.min_v)}" if found.min_v else "")
        actual = f"{found.outcome.verdict}, {_violations(found.outcome.violations.count)}"
        lines.append(f"{_MARKS[found.good]} {found.name}: {actual} (expected {wanted})")
        lines.append(f"    {found.why}")
    return "\n".join(lines)


def format_incident_list(entries: Iterable[Entry], last: Mapping[str, Mapping[str, LatestVerdict]]) -> str:
    lines: list[str] = []
    family = ""
    for entry in entries:
        row = entry.row
        if row.family != family:
            family = row.family
            lines.append(family)
        lines.append(f"  {row.n:02} {row.slug:<26} {row.mechanism:<12} {_format_latest(entry, last.get(row.slug, {}))}")
        lines.append(f"     {entry.title}")
        if entry.wrong:
            lines.append(f"     ! {entry.wrong}")
        lines += [
            f"     ! latest {variant_name(side)} run: {one.error}"
            for side, one in last.get(row.slug, {}).items()
            if one.error
        ]
    return "\n".join(lines)


def _format_latest(entry: Entry, last: Mapping[str, LatestVerdict]) -> str:
    if entry.card is None:
        return "invalid spec" if entry.wrong else "not implemented"
    return "  ".join(f"{variant_name(variant)} {_verdict_text(last.get(variant))}" for variant in _VARIANTS)


def _verdict_text(last: LatestVerdict | None) -> str:
    """Format a verdict as "FAIL", or as "FAIL, then ERROR" if a newer run ended in an error."""
    if last is None:
        return "–"
    return f"{last.verdict}, then ERROR" if last.error and last.verdict != "ERROR" else last.verdict


def format_report_row(row: ReportRow) -> str:
    """Describe an incident that is in the report but not implemented."""
    lines = [f"{row.n:02} {row.seed.issue}", f"   {row.family} · {row.mechanism} · not implemented (report only)", ""]
    return "\n".join([*lines, *_format_report(row.seed)])


def _report_lines(seed: SeedRow) -> tuple[str, ...]:
    return tuple(f"{name.capitalize()}: {getattr(seed, name)}" for name in ("situation", "task", "action", "result"))


def _format_report(seed: SeedRow) -> list[str]:
    lines = ["Original report", *map(_paragraph, _report_lines(seed))]
    for title, points in (
        ("Failure patterns", seed.patterns),
        ("Recommended fix", seed.canonical),
        ("Related reading", seed.real_world),
    ):
        lines += [title, *(f"  - {point}" for point in points)]
    return lines


def format_spec(card: IncidentSpec) -> str:
    """Describe an incident in full, for `faultline show`."""
    head = card.scenario
    lines = [f"{head.n:02} {head.title}", f"   {head.family} · {head.mechanism} · time limit {head.duration_s:g} s", ""]
    lines += [_paragraph(head.summary), "", *_format_report(card.seed)]
    lines += ["", "Settings (name, values, broken → fixed)"]
    for toggle in card.toggle:
        values = "|".join((*toggle.values, *(f"({value})" for value in toggle.refused)))
        lines.append(f"  {toggle.name:<20} {values:<28} {toggle.broken} → {toggle.canonical}")
        lines.append(_paragraph(toggle.help + (" (live: can be changed during a run)" if toggle.hot else ""), 6))
    for conflict in card.conflict:
        together = " with ".join(f"{name}={value}" for name, value in conflict.toggles.items())
        lines.append(_paragraph(f"Cannot combine {together}: {conflict.why}"))
    lines += ["", "Faults"]
    lines += map(_paragraph, _describe_faults(card.fault))
    lines += ["", "What to watch", *(f"  {seen.view}: {seen.what}" for seen in card.observable)]
    if card.erratum:
        lines += ["", "Corrections to the report"]
        lines += [_paragraph(f"- {text}") for text in card.erratum]
    lines.append("")
    for title, text in (
        ("Key evidence", card.drill.telltale),
        ("Lesson", card.drill.lesson),
        ("References", card.drill.reference),
    ):
        lines += [title, _paragraph(text)]
    return "\n".join(lines)


class Section(NamedTuple):
    """One section of an incident's description. Code selects it by `key`; `heading` is only displayed."""

    key: str
    heading: str
    paragraphs: tuple[str, ...]


Sections = tuple[Section, ...]


def report_row_sections(row: ReportRow) -> Sections:
    """Return the sections of an incident that only has its original report."""
    return (*_report_sections(row.seed), Section("real_world", "RELATED READING", row.seed.real_world))


def spec_sections(card: IncidentSpec) -> Sections:
    """Return the non-empty sections of an incident in reading order. Settings are drawn separately."""
    sections = (
        Section("summary", "SUMMARY", (card.scenario.summary,)),
        *_report_sections(card.seed),
        Section("faults", "FAULTS", _describe_faults(card.fault)),
        Section("observable", "WHAT TO WATCH", tuple(f"{seen.view}: {seen.what}" for seen in card.observable)),
        Section("erratum", "CORRECTIONS TO THE REPORT", card.erratum),
        Section("telltale", "KEY EVIDENCE", (card.drill.telltale,)),
        Section("lesson", "LESSON", (card.drill.lesson,)),
        Section("real_world", "RELATED READING", card.seed.real_world),
        Section("reference", "REFERENCES", (card.drill.reference,)),
    )
    return tuple(
        one._replace(paragraphs=tuple(" ".join(text.split()) for text in one.paragraphs))
        for one in sections
        if one.paragraphs
    )


def _report_sections(seed: SeedRow) -> Sections:
    return (
        Section("report", "ORIGINAL REPORT", _report_lines(seed)),
        Section("patterns", "FAILURE PATTERNS", seed.patterns),
        Section("canonical", "RECOMMENDED FIX", seed.canonical),
    )


def _describe_faults(faults: Iterable[Fault]) -> tuple[str, ...]:
    """Describe each fault in one line. The faults expanded from one `in_turn` entry share a line."""
    rounds: list[list[Fault]] = []
    for fault in faults:
        if rounds and _next_in_turn(rounds[-1][-1], fault):
            rounds[-1].append(fault)
        else:
            rounds.append([fault])
    return tuple(_describe_fault(turns[0], turns[-1]) for turns in rounds) or (
        "none: the failure occurs without an injected fault",
    )


def _next_in_turn(last: Fault, fault: Fault) -> bool:
    """Return whether `fault` repeats `last` on another process at the next trigger event."""
    return fault.target != last.target and replace(fault, target=last.target, nth=fault.nth - 1) == last


def _describe_fault(fault: Fault, last: Fault) -> str:
    """Describe a fault: `pause w1 for 2500 ms, at hit 10 of failpoint:pay.before_charge@w1: REASON`.

    `last` is the final fault of an `in_turn` series, or `fault` itself.
    """
    text = f"{fault_name(fault.do)} {fault.target}" + (f" to {last.target} in turn" if last is not fault else "")
    text += f" (+{_format_duration(fault.delay_ms)})" if fault.delay_ms else ""
    text += f" ({fault.percent:g}%)" if fault.percent else ""
    text += "".join(f" where {field} is {', '.join(values)}" for field, values in fault.where.items())
    text += f" for {_format_duration(fault.ms)}" if fault.ms else ""
    text += f", {_describe_trigger(fault, last)}"
    return f"{text}{f', only with {fault.when}' if fault.when else ''}: {fault.why}"


def _describe_trigger(fault: Fault, last: Fault) -> str:
    if fault.at_ms is None:
        hits = f"hit {fault.nth}" if last is fault else f"hits {fault.nth} to {last.nth}"
        return f"{f'{_format_duration(fault.after_ms)} after' if fault.after_ms else 'at'} {hits} of {fault.on}"
    return f"{_format_duration(fault.at_ms)} into the run" if fault.at_ms else "before the run starts"


def _format_duration(length: DurationSpec) -> str:
    """Format a duration as `900 ms`, or as the spec's expression, such as `ttl_ms * 2.5`."""
    return length if isinstance(length, str) else f"{length:g} ms"


def spec_to_json(card: IncidentSpec) -> dict[str, Any]:
    document = msgspec.to_builtins(card)
    assert isinstance(document, dict)
    return document


def incident_list_to_json(
    entries: Iterable[Entry], last: Mapping[str, Mapping[str, LatestVerdict]]
) -> list[dict[str, Any]]:
    """Build the JSON form of the incident list.

    Per variant, `last` is null if no run has finished, and `error` is null unless the newest run ended in ERROR.
    `built` is false if there is no usable spec, and `wrong` holds the error of an invalid one.
    """
    return [
        {
            "slug": entry.row.slug,
            "n": entry.row.n,
            "family": entry.row.family,
            "mechanism": entry.row.mechanism,
            "title": entry.title,
            "built": entry.card is not None,
            "wrong": entry.wrong or None,
            "last": {
                variant: one.verdict if (one := _last_of_variant(last, entry, variant)) else None
                for variant in _VARIANTS
            },
            "error": {
                variant: (one.error or None) if (one := _last_of_variant(last, entry, variant)) else None
                for variant in _VARIANTS
            },
        }
        for entry in entries
    ]


def _last_of_variant(
    last: Mapping[str, Mapping[str, LatestVerdict]], entry: Entry, variant: str
) -> LatestVerdict | None:
    return last.get(entry.row.slug, {}).get(variant)


def report_row_to_json(row: ReportRow) -> dict[str, Any]:
    document = msgspec.to_builtins(row)
    assert isinstance(document, dict)
    return document | {"built": False}


def _settings(toggles: Mapping[str, str]) -> str:
    return " ".join(f"{name}={value}" for name, value in toggles.items())


def _paragraph(text: str, indent: int = 2) -> str:
    """Indent a paragraph and put it on one line; the caller wraps it to the terminal's width."""
    return f"{' ' * indent}{' '.join(text.split())}"
