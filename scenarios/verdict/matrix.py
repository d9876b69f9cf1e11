"""Plans the runs of `faultline matrix` and formats their results.

The command shows which settings fix an incident. It runs both variants, and then the broken variant with one setting
changed at a time.

If `[matrix]` in the incident's spec names two settings, the command also runs every combination of their values, and
shows those results in a `CrossTable`. Two values *conflict* if the spec does not allow them together.
"""

from collections.abc import Iterator, Mapping, Sequence
from itertools import product, zip_longest

import msgspec

from cluster.core.errors import UsageError
from cluster.text.columns import align_columns
from cluster.text.wrapping import wrap_words
from scenarios.records.outcome import Outcome, variant_name
from scenarios.spec.model import IncidentSpec
from scenarios.spec.settings import resolve_settings
from scenarios.verdict.run_summary import list_stall_notes, violations_by_rule

_LINE_WIDTH = 80
_NBSP = "\N{NO-BREAK SPACE}"  # joins words that must not be wrapped
_INCONCLUSIVE_VERDICTS = ("VACUOUS", "ERROR")  # "VACUOUS": the run did not exercise the incident's failure

Overrides = tuple[str, ...]  # `SETTING=VALUE` overrides of the broken variant


class RunResult(msgspec.Struct, frozen=True):
    """The result of one run.

    Attributes:
        run_name: The run's changes to the broken variant, such as "fencing=on", or the name of a variant.
        violations_by_rule: The number of violations of each rule, the most frequent first.
    """

    run_name: str = msgspec.field(name="changed")
    violations_by_rule: dict[str, int] = msgspec.field(name="rules")
    outcome: Outcome


class Cell(msgspec.Struct, frozen=True):
    """One cell of the cross table.

    Attributes:
        row_value, column_value: The values of the two settings.
        run_name: The name of the run with these values.
        starred: Whether the spec marks the cell with a star, which refers to the table's footnote.
        verdict: The run's verdict, or "" if the values conflict.
    """

    row_value: str = msgspec.field(name="row")
    column_value: str = msgspec.field(name="column")
    run_name: str = msgspec.field(name="changed")
    starred: bool
    verdict: str = ""
    violations: int = 0
    metrics: dict[str, int | float] = msgspec.field(default_factory=dict, name="figures")


class CrossTable(msgspec.Struct, frozen=True):
    """The results of crossing two settings, with the cells in row-major order.

    Attributes:
        row_setting, column_setting: The settings whose values label the rows and the columns.
        caption: The text above the table.
        footnote: The footnote for the starred cells.
    """

    row_setting: str = msgspec.field(name="rows")
    column_setting: str = msgspec.field(name="columns")
    caption: str = msgspec.field(name="says")
    footnote: str = msgspec.field(name="star")
    cells: tuple[Cell, ...]


# ---- planning


def skip_reason_by_run(spec: IncidentSpec) -> dict[Overrides, str]:
    """Return the runs that change one or two settings, each with the reason to skip it, or "" if it can run."""
    single = [(change,) for setting in spec.settings for change in _alternative_assignments(spec, setting.name)]
    both = (
        product(_alternative_assignments(spec, spec.matrix.rows), _alternative_assignments(spec, spec.matrix.columns))
        if spec.matrix is not None
        else ()
    )
    return {settings: _conflict_error(spec, settings) for settings in (*single, *both)}


def name_of_run(settings: Overrides) -> str:
    """Return the name of the run with these settings."""
    return " ".join(settings) or "broken"


def _alternative_assignments(spec: IncidentSpec, setting_name: str) -> list[str]:
    """Return `SETTING=VALUE` for each value of one setting, except its value in the broken variant."""
    setting = next(setting for setting in spec.settings if setting.name == setting_name)
    return [f"{setting_name}={value}" for value in setting.values if value != setting.broken]


def _conflict_error(spec: IncidentSpec, settings: Overrides) -> str:
    try:
        resolve_settings(spec, "broken", settings)
    except UsageError as error:
        return str(error)
    return ""


# ---- results


def build_run_result(run_name: str, outcome: Outcome) -> RunResult:
    by_count = sorted(outcome.violations.by_rule.items(), key=lambda counted: -counted[1])
    return RunResult(run_name, dict(by_count), outcome)


def build_table(spec: IncidentSpec, results: Sequence[RunResult]) -> CrossTable | None:
    """Build the cross table, or return None if the spec has no `[matrix]`."""
    if spec.matrix is None:
        return None
    return CrossTable(
        spec.matrix.rows,
        spec.matrix.columns,
        " ".join(spec.matrix.caption.split()),
        spec.matrix.footnote,
        tuple(_build_cells(spec, results)),
    )


def _build_cells(spec: IncidentSpec, results: Sequence[RunResult]) -> Iterator[Cell]:
    assert spec.matrix is not None
    crossed = spec.matrix
    outcomes = {result.run_name: result.outcome for result in results}
    values = {setting.name: setting.values for setting in spec.settings}
    broken = spec.variant_settings("broken")
    for row, column in product(values[crossed.rows], values[crossed.columns]):
        settings = {crossed.rows: row, crossed.columns: column}
        changed = name_of_run(tuple(f"{name}={value}" for name, value in settings.items() if value != broken[name]))
        cell = Cell(row, column, changed, column in crossed.starred.get(row, ()))
        if (outcome := outcomes.get(changed)) is not None:
            metrics = {name: outcome.metrics[name] for name in crossed.metrics if name in outcome.metrics}
            cell = msgspec.structs.replace(
                cell, verdict=outcome.verdict, violations=outcome.violations.count, metrics=metrics
            )
        yield cell


# ---- text output


def format_matrix(results: Sequence[RunResult], skipped: Mapping[str, str], table: CrossTable | None) -> str:
    """Format the results. `skipped` maps the name of each skipped run to the reason.

    Runs that change two settings appear only in the table, unless they were inconclusive.
    """
    table_only = {cell.run_name for cell in table.cells if " " in cell.run_name} if table is not None else set()
    listed = [run for run in results if run.run_name not in table_only or run.outcome.verdict in _INCONCLUSIVE_VERDICTS]
    width = max(map(len, (*(variant_name(run.run_name) for run in listed), *skipped)))
    lines = ["Broken variant with one setting changed at a time:"]
    lines.append(f"{'run':<{width}} verdict violations")
    for run in listed:
        name = variant_name(run.run_name)
        outcome = run.outcome
        lines += _wrap_hanging(
            f"{name:<{width}} {outcome.verdict:<7} {outcome.violations.count:>10}  ", _explain_failure(outcome)
        )
    for settings, reason in skipped.items():
        lines += _wrap_hanging(f"{variant_name(settings):<{width}} ", f"skipped: {reason}")
    for run in results:
        for note in list_stall_notes(run.outcome):
            lines += wrap_words(f"! {variant_name(run.run_name)}: {note}", _LINE_WIDTH, next_prefix="  ")
    return "\n".join(lines + (_format_table(table) if table is not None else []))


def _wrap_hanging(prefix: str, text: str) -> list[str]:
    """Wrap `text` with a hanging indent after `prefix`."""
    lines = wrap_words(text, _LINE_WIDTH, first_prefix=prefix, next_prefix=" " * len(prefix))
    return [line.replace(_NBSP, " ") for line in lines] if text else [prefix.rstrip()]


def _explain_failure(outcome: Outcome) -> str:
    """Explain why a run did not pass: its error, its unmet conditions or the rules that it violated."""
    if outcome.verdict == "ERROR":
        return outcome.error
    if outcome.verdict == "VACUOUS":
        return f"conditions not met: {', '.join(name for name, met in outcome.labelled_coverage().items() if not met)}"
    return ", ".join(f"{count}{_NBSP}×{_NBSP}{rule.replace(' ', _NBSP)}" for rule, count in violations_by_rule(outcome))


def _format_table(table: CrossTable) -> list[str]:
    """Format the cross table, with each cell's metrics below its verdict and a dash for conflicting values."""
    columns = list(dict.fromkeys(cell.column_value for cell in table.cells))
    rows = [table.cells[i : i + len(columns)] for i in range(0, len(table.cells), len(columns))]
    grid = [(table.row_setting, *columns)]
    for row in rows:
        lines = zip_longest(*map(_format_cell, row), fillvalue="")
        grid += [("" if i else row[0].row_value, *texts) for i, texts in enumerate(lines)]
    column_heading = " " * max(len(line[0]) for line in grid) + f"  {table.column_setting}"
    caption = wrap_words(table.caption, _LINE_WIDTH) if table.caption else []
    footnote = wrap_words(f"* {table.footnote}", _LINE_WIDTH, next_prefix="  ") if table.footnote else []
    return ["", *caption, "", column_heading, *align_columns(grid), *footnote]


def _format_cell(cell: Cell) -> list[str]:
    if not cell.verdict:
        return ["–"]
    verdict = f"{cell.verdict} ({cell.violations})" if cell.violations else cell.verdict
    return [
        verdict + " *" * cell.starred,
        *(f"{value:g} {name.replace('_', ' ')}" for name, value in cell.metrics.items()),
    ]
