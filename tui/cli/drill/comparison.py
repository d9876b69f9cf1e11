"""Formats a comparison of trainees' on-call drill results, as text tables or CSV, for `faultline drills FILES`.

An *exercise* is a combination of incident, seed, difficulty level and version of the scoring rules. The text output has
one table per exercise.
"""

import csv
import io
import time
from collections import Counter
from collections.abc import Iterator, Sequence

from rich.cells import cell_len

from cluster.text.columns import align_columns
from cluster.text.escaping import escape_csv_cell
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from cluster.text.wrapping import wrap_words
from scenarios.drill.report.comparison import (
    WEAK_PERCENT,
    Comparison,
    Summary,
    compare,
    exclusion_reason,
    incident_family,
)
from scenarios.drill.report.debrief.harms import list_harm_facts, summarize_harms
from scenarios.drill.report.debrief.score_breakdown import explain_penalties
from scenarios.drill.report.lasting_changes import ChangeCount, find_lasting_changes, format_change_cell
from scenarios.drill.report.results import Result, ResultSet
from scenarios.drill.saved.saved_drill import SavedDrill
from scenarios.drill.scoring.score import PART_NAMES
from tui.cli.wrapping import output_width

CsvRow = dict[str, str | float | None]

_LEGEND = "TTA: time from page to acknowledgment. TTM: time from page to mitigation."
_SCORE_PART_ABBREVIATIONS = {"recovery": "recov", "diagnosis": "diag", "evidence": "evid", "communication": "comms"}
_TIGHT_ABBREVIATIONS = {**_SCORE_PART_ABBREVIATIONS, "impact": "imp", "penalty": "pen", "drills": "n"}
_TIGHTEST_ABBREVIATIONS = {**_TIGHT_ABBREVIATIONS, "changes": "chg"}
_CSV_COLUMNS = (
    "row",
    "name",
    "rules",
    "incident",
    "family",
    "level",
    "seed",
    "date",
    "excluded",
    "drills",
    "score",
    *(f"{name}_percent" for name in PART_NAMES.values()),
    "penalty_points",
    "hints",
    "ack_s",
    "mitigate_s",
    "recovered",
    "diagnosed",
    "weak_parts",
    "deductions",
    "weak_families",
    # New columns go last, because a spreadsheet may refer to the others by position.
    "lasting_changes",
    "risky_changes",
    "compared",
    "changes",
    "harm",
    "harm_details",
)


def format_comparison(result_set: ResultSet) -> str:
    """Format a table for each exercise, the averages and weak areas per person, and notes on what was left out."""
    if not result_set.results:
        return "These files contain no drills."
    groups: dict[tuple[str, int, int, str, int], list[Result]] = {}
    for result in result_set.results:
        plan = result.drill.log.plan
        groups.setdefault((plan.slug, plan.seed, plan.level, plan.cause, result.drill.log.rules_version), []).append(
            result
        )
    blocks = [list(_format_exercise_lines(results)) for results in groups.values()]
    for comparison in compare(result_set.results):
        if comparison.overall.drill_count > 1:
            blocks.append(list(_format_average_lines(comparison)))
        blocks.append(list(_format_weak_area_lines(comparison)))
    blocks.append([line for note in (_LEGEND, *list_notes(result_set)) for line in _wrap(note, "", "  ")])
    return "\n\n".join("\n".join(lines) for lines in blocks)


def list_notes(result_set: ResultSet) -> Iterator[str]:
    """Yield the notes on the averages: mixed versions of the scoring rules, excluded drills and ignored duplicates."""
    if len({result.drill.log.rules_version for result in result_set.results}) > 1:
        yield (
            "Averages are computed separately for each scoring rules version, because scores are not comparable "
            "across versions."
        )
    excluded = Counter(filter(None, (exclusion_reason(result.drill) for result in result_set.results)))
    for reason, count in excluded.items():
        yield f"* Not comparable and excluded from averages ({format_count(count, 'drill')}): {reason}."
    if result_set.duplicates:
        files = ", ".join(dict.fromkeys(result_set.duplicates))
        yield f"Ignored {format_count(len(result_set.duplicates), 'duplicate')} in {files}: each drill is counted once."


def _wrap(text: str, first_prefix: str, next_prefix: str) -> list[str]:
    return wrap_words(
        mask_controls(text),
        max(len(next_prefix) + 20, output_width()),
        first_prefix=first_prefix,
        next_prefix=next_prefix,
    )


def _format_table(headings: Sequence[str], rows: Sequence[Sequence[str]]) -> list[str]:
    """Align a table whose first column is a name. Headings are abbreviated if it is wider than the terminal."""
    lines = _align_columns([headings, *rows])
    for abbreviations in (_SCORE_PART_ABBREVIATIONS, _TIGHT_ABBREVIATIONS, _TIGHTEST_ABBREVIATIONS):
        if max(map(cell_len, lines)) > output_width():
            lines = _align_columns([[abbreviations.get(heading, heading) for heading in headings], *rows])
    return lines


def _align_columns(rows: Sequence[Sequence[str]]) -> list[str]:
    cells = [[mask_controls(cell) for cell in row] for row in rows]
    return align_columns(cells, "<>", indent="  ", width_of=cell_len)


def _format_exercise_lines(results: Sequence[Result]) -> Iterator[str]:
    log = results[0].drill.log
    cause = f", cause {log.plan.cause}" if log.plan.cause else ""
    yield mask_controls(
        f"{log.plan.slug}, seed {log.plan.seed}, level {log.plan.level}{cause}, scoring rules {log.rules_version}"
    )
    parts = [part for part in PART_NAMES if any(part in result.drill.score.max_points for result in results)]
    has_servers = any(result.drill.log.servers is not None for result in results)
    rows = []
    for result in sorted(results, key=lambda item: (bool(exclusion_reason(item.drill)), -item.drill.score.total)):
        score = result.drill.score
        total = "–" if score.unscored_reason else str(score.total)
        penalty = _total_penalty_points(result.drill)
        points = [f"{score.parts[part]:g}" if part in score.max_points else "–" for part in parts]
        points.append(f"−{penalty:g}" if penalty else "0")
        rows.append(
            (
                result.person,
                f"{total}*" if exclusion_reason(result.drill) else total,
                *([format_change_cell(find_lasting_changes(result.drill))] if has_servers else []),
                *(["–"] * len(points) if score.unscored_reason else points),
                _format_seconds(score.times.acknowledge_s),
                _format_seconds(score.times.recover_s),
            )
        )
    totals = ("score", "changes") if has_servers else ("score",)
    yield from _format_table(("", *totals, *(PART_NAMES[part] for part in parts), "penalty", "TTA", "TTM"), rows)


def _total_penalty_points(drill: SavedDrill) -> float:
    return round(sum(points for points, _ in explain_penalties(drill)), 1)


def _format_seconds(seconds: float | None) -> str:
    return "never" if seconds is None else f"{seconds:.0f} s"


def _list_labelled_summaries(comparison: Comparison) -> list[tuple[str, Summary]]:
    people = [(person.name, person) for person in comparison.people]
    return [*people, ("(team)", comparison.overall)] if len(people) > 1 else people


def _format_average_lines(comparison: Comparison) -> Iterator[str]:
    yield f"Averages, scoring rules {comparison.rules_version}"
    parts = list(comparison.overall.part_percents)
    has_servers = comparison.overall.lasting_changes is not None
    rows = [
        (
            name,
            str(summary.drill_count),
            f"{summary.mean_score:.0f}",
            *([format_change_cell(summary.lasting_changes)] if has_servers else []),
            *(f"{summary.part_percents[part]}%" if part in summary.part_percents else "–" for part in parts),
            _format_seconds(summary.ack_s),
            _format_seconds(summary.mitigate_s),
        )
        for name, summary in _list_labelled_summaries(comparison)
    ]
    totals = ("score", "changes") if has_servers else ("score",)
    yield from _format_table(("", "drills", *totals, *parts, "TTA", "TTM"), rows)
    if not comparison.same_drills:
        yield from _wrap(
            "The participants ran different incidents, seeds or levels, so the ranking is approximate.", "  ", "  "
        )


def _format_weak_area_lines(comparison: Comparison) -> Iterator[str]:
    version = comparison.rules_version
    yield f"Weak areas, scoring rules {version} (score parts and incident families below {WEAK_PERCENT}%)"
    for name, summary in _list_labelled_summaries(comparison):
        areas = {
            "parts": _format_percents(summary.weak_parts),
            "deductions": _format_deductions(summary),
            "families": _format_percents(summary.weak_families),
            "to review": "" if summary.lasting_changes is None else summary.lasting_changes.note,
        }
        yield f"  {mask_controls(name)}{'' if any(areas.values()) else ': none'}"
        for label, text in areas.items():
            if text:
                yield from _wrap(text, f"    {label:<12}", " " * 16)


def _format_percents(percents: dict[str, int]) -> str:
    return ", ".join(f"{name} {percent}%" for name, percent in percents.items())


def _format_deductions(summary: Summary) -> str:
    return ", ".join(
        f"{count.code.replace('_', ' ')} ({count.drill_count} of {format_count(summary.drill_count, 'drill')})"
        for count in summary.deductions
    )


# ---- CSV


def format_csv(result_set: ResultSet) -> str:
    """Format one table with a row for each drill, each person and the team. The `row` column gives the row type."""
    rows = [_build_drill_csv_row(result) for result in result_set.results]
    for comparison in compare(result_set.results):
        rows += [_build_summary_csv_row("person", comparison.rules_version, person) for person in comparison.people]
        rows.append(_build_summary_csv_row("team", comparison.rules_version, comparison.overall))
    output = io.StringIO()
    writer = csv.DictWriter(output, _CSV_COLUMNS, lineterminator="\n")
    writer.writeheader()
    for row in rows:
        writer.writerow({name: escape_csv_cell(cell) if isinstance(cell, str) else cell for name, cell in row.items()})
    return output.getvalue()


def _build_drill_csv_row(result: Result) -> CsvRow:
    drill = result.drill
    plan = drill.log.plan
    score = drill.score
    row: CsvRow = {
        "row": "drill",
        "name": result.person,
        "rules": drill.log.rules_version,
        "incident": plan.slug,
        "family": incident_family(drill),
        "level": plan.level,
        "seed": plan.seed,
        "date": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(drill.at_s)),
        "excluded": exclusion_reason(drill),
        "drills": 1,
        "hints": score.hints,
        "ack_s": score.times.acknowledge_s,
        "mitigate_s": score.times.recover_s,
        "recovered": int(score.recovered),
        "diagnosed": int(score.is_diagnosis_correct),
    }
    if (changes := find_lasting_changes(drill)) is not None:
        row |= _build_change_csv_cells(changes)
        row["changes"] = " | ".join(f"{change.label}: {change.text}" for change in changes.changes)
        row["harm"] = summarize_harms(drill.log.servers)
        row["harm_details"] = " | ".join(f"{label}: {each.text}" for label, each in list_harm_facts(drill.log))
    if not score.unscored_reason:
        row["score"] = score.total
        row["penalty_points"] = _total_penalty_points(drill)
        row["deductions"] = ", ".join(f"{item.code} {item.points:g}" for item in score.deductions)
        for part, maximum in score.max_points.items():
            row[f"{PART_NAMES[part]}_percent"] = round(100 * score.parts[part] / maximum)
    return row


def _build_summary_csv_row(row_kind: str, rules_version: int, summary: Summary) -> CsvRow:
    return {
        "row": row_kind,
        "name": summary.name,
        "rules": rules_version,
        "drills": summary.drill_count,
        "score": summary.mean_score,
        **{f"{part}_percent": percent for part, percent in summary.part_percents.items()},
        "ack_s": summary.ack_s,
        "mitigate_s": summary.mitigate_s,
        "recovered": summary.recovered_count,
        "diagnosed": summary.diagnosed_count,
        "weak_parts": _format_percents(summary.weak_parts),
        "deductions": _format_deductions(summary),
        "weak_families": _format_percents(summary.weak_families),
        **_build_change_csv_cells(summary.lasting_changes),
    }


def _build_change_csv_cells(changes: ChangeCount | None) -> CsvRow:
    if changes is None:
        return {}
    if changes.compared == "none" and not changes.count:  # a 0 would read as "no changes"
        return {"compared": changes.compared}
    return {"lasting_changes": changes.count, "risky_changes": changes.risky, "compared": changes.compared}
