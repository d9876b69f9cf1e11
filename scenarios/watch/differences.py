"""Compares an incident's broken run and fixed run, and reports what the fix changed.

An example result: with `fencing` off → on, violations went 10 → 0, and the charges of ten orders went 2 (bad) → 1.

In JSON output, some fields keep an older key, which `name=` gives.
"""

from collections.abc import Sequence

import msgspec

from scenarios.spec.sources import format_value
from scenarios.spec.view import Column
from scenarios.spec.view_matching import parse_show
from scenarios.watch.cells import format_cell
from scenarios.watch.ratings import Rating, rate_value
from scenarios.watch.run_pair import Change, RatedValue, RunPair
from scenarios.watch.run_view import Cell, RunView
from scenarios.watch.table_summary import SummaryRow, summarize_tables


class FinalTexts(msgspec.Struct, frozen=True):
    """The final texts in a collaborative editing incident, by editor process.

    `typed` holds the text that was typed into each editor. It omits an editor whose input differed between the runs.
    """

    typed: dict[str, str]
    broken: dict[str, str]
    fixed: dict[str, str] = msgspec.field(name="canonical")


class Differences(msgspec.Struct, frozen=True):
    """What changed between the broken and the fixed run.

    Attributes:
        title: The title of the runs' table.
        columns: The titles of the table columns to show.
        rows: The table rows that the fix improved. Rows that changed in the same way are merged into one.
        table_row_count: The number of table rows, improved or not.
        counters: Maps the title of each counter that differs to its change. The first entry is always "violations".
        settings: The settings that differ, as (broken value, fixed value).
        violations_by_rule: The number of violations of each rule, such as "duplicate charge".
        sufficient_settings: The names of the settings whose changes are known to be enough to fix the incident.
        texts: The editors' texts, if they are not all equal.
        rule_names: The incident spec's display names for the rules.
    """

    title: str
    columns: tuple[str, ...]
    rows: tuple[SummaryRow, ...]
    table_row_count: int = msgspec.field(name="of")
    counters: dict[str, Change] = msgspec.field(name="totals")
    settings: dict[str, tuple[str, str]]
    violations_by_rule: dict[str, Change] = msgspec.field(default_factory=dict, name="rules")
    sufficient_settings: tuple[str, ...] = msgspec.field(default=(), name="cure")
    texts: FinalTexts | None = None
    rule_names: dict[str, str] = msgspec.field(default_factory=dict, name="rule_words")


def compare_runs(broken: RunView, fixed: RunView, minimal_fix: Sequence[str] = ()) -> Differences:
    """Compare two runs that have verdicts. `minimal_fix` is the smallest known fix, as `SETTING=VALUE` strings."""
    pair = RunPair(broken, fixed)
    table = summarize_tables(pair)
    settings = {
        name: (value, fixed.settings.get(name, ""))
        for name, value in broken.settings.items()
        if value != fixed.settings.get(name)
    }
    return Differences(
        title=broken.view_spec.title,
        columns=table.column_titles,
        rows=table.rows,
        table_row_count=table.table_row_count,
        counters={"violations": _compare_violation_counts(pair)} | _compare_counters(pair),
        settings=settings,
        violations_by_rule=_compare_violations_by_rule(pair),
        sufficient_settings=_sufficient_settings(pair, tuple(settings), minimal_fix),
        texts=_compare_final_texts(pair),
        rule_names={rule.replace("_", " "): label for rule, label in broken.view_spec.rules.items()},
    )


def _sufficient_settings(
    pair: RunPair, changed_settings: tuple[str, ...], minimal_fix: Sequence[str]
) -> tuple[str, ...]:
    """Return the names of the settings that explain why the fixed run passed, or () if they are not known.

    They are known if that run applied `minimal_fix`, or if only one setting changed.
    """
    if not pair.fixed_run_passed:
        return ()
    parts = [assignment.partition("=") for assignment in minimal_fix]
    if parts and all(pair.fixed.settings.get(name) == value for name, _, value in parts):
        return tuple(name for name, _, _ in parts)
    return changed_settings if len(changed_settings) == 1 else ()


def _compare_violation_counts(pair: RunPair) -> Change:
    outcomes = [run.outcome for run in pair if run.outcome is not None]
    assert len(outcomes) == len(pair), "both runs have a verdict"
    broken, fixed = (
        RatedValue(str(outcome.violations.count), Rating.BAD if outcome.verdict == "FAIL" else Rating.NEUTRAL)
        for outcome in outcomes
    )
    return Change(broken, fixed)


def _compare_counters(pair: RunPair) -> dict[str, Change]:
    """Return the counters that differ between the runs, starting with those whose rating changed."""
    # A counter with stages shows a progress text, such as "12 s to converge". Report it only if both runs have a text
    # and the fixed run's is no worse.
    changes = {
        counter.title: pair.build_change(
            *(RatedValue(format_cell(cell.value), rate_value(counter, cell.rated_value)) for cell in (broken, fixed))
        )
        for counter, broken, fixed in zip(
            pair.broken.view_spec.counter, pair.broken.counters, pair.fixed.counters, strict=False
        )
        if broken.value != fixed.value and not (counter.stage and _is_missing_or_worse(counter, broken, fixed))
    }
    return dict(sorted(changes.items(), key=lambda item: item[1].broken.rating == item[1].fixed.rating))


def _is_missing_or_worse(counter: Column, broken: Cell, fixed: Cell) -> bool:
    """Return whether a counter is empty in either run, or has a lower rating in the fixed run."""
    if not (format_cell(broken.value) and format_cell(fixed.value)):
        return True
    return rate_value(counter, fixed.rated_value) < rate_value(counter, broken.rated_value)


def _compare_final_texts(pair: RunPair) -> FinalTexts | None:
    """Return the editors' final texts, or None if the incident has no editors or they are all equal."""
    if not pair.broken.view_spec.texts or pair.broken.view_spec != pair.fixed.view_spec:
        return None
    columns = pair.broken.view_spec.column
    shown = next(i for i, column in enumerate(columns) if column.title == pair.broken.view_spec.texts)
    typed = next((i for i, column in enumerate(columns) if parse_show(column)[0] == "words"), -1)
    broken, fixed = (_text_by_row(run, shown) for run in pair)
    typed_broken, typed_fixed = (_text_by_row(run, typed) for run in pair)
    found = FinalTexts(
        {name: text for name, text in typed_broken.items() if typed_fixed.get(name) == text}, broken, fixed
    )
    return found if len({*broken.values(), *fixed.values()}) > 1 else None


def _text_by_row(run: RunView, column_index: int) -> dict[str, str]:
    """Return the untruncated text of column `column_index` for each row."""
    return {name: format_value(cells[column_index].value) for name, cells in run.rows.items() if column_index in cells}


def _compare_violations_by_rule(pair: RunPair) -> dict[str, Change]:
    """Return each rule's violation count in both runs, most frequent in the broken run first."""
    broken, fixed = ({} if run.outcome is None else run.outcome.violations.by_rule for run in pair)
    return {
        rule.replace("_", " "): pair.build_change(
            *(
                RatedValue(str(count), Rating.BAD if count else Rating.NEUTRAL)
                for count in (broken.get(rule, 0), fixed.get(rule, 0))
            )
        )
        for rule in sorted({**broken, **fixed}, key=lambda rule: -broken.get(rule, 0))
    }
