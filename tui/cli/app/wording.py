"""The sentences about a table that its report, its page and its JSON document share."""

from __future__ import annotations

from collections import defaultdict
from typing import Final

from cluster.external.app.plan import Cell
from cluster.external.app.story import Mark
from cluster.external.app.table import Failure, Table
from cluster.telemetry.check_names import display_check
from cluster.telemetry.verdict import ExitCode, RunVerdict
from cluster.text.phrases import format_count, join_words

MARKS: Final[dict[Mark, str]] = {"same": " ", "fault": "✖", "added": "+", "missing": "−"}
MARKS_LEGEND: Final = "+ only with the fault, − only without it"
STATEMENTS_LEGEND: Final = "In a name, +N counts the other statements of a transaction or pipeline."


def name_verdict(verdict: RunVerdict) -> str:
    if verdict.code is ExitCode.INTERRUPTED:
        return "INTERRUPTED"
    return "ERROR" if verdict.code is ExitCode.ENVIRONMENT else verdict.kind.upper()


def describe_baseline(table: Table) -> str:
    assert table.plan is not None
    requests = format_count(table.plan.request_count, "request")
    kinds = format_count(table.plan.kind_count, "kind")
    checks = table.file.checks
    if not checks:
        return f"Without faults: {requests} of {kinds}. The file has no check."
    result = "the check passes" if len(checks) == 1 else f"all {len(checks)} checks pass"
    return f"Without faults: {requests} of {kinds}, and {result}."


def describe_failure(failure: Failure) -> str:
    headline = failure.story.headline
    check = display_check(failure.check)
    victims = list(dict.fromkeys(cell.row.caller or cell.row.target for cell in failure.stories))
    faults = f"{format_count(len(failure.stories), 'fault')} in {join_words(victims)}"
    return f"{headline} ({faults})" if headline.startswith(check) else f"{headline} ({check}, {faults})"


def group_unknown(table: Table) -> dict[str, list[Cell]]:
    """Return the cells without a result, by the reason."""
    cells = defaultdict[str, list[Cell]](list)
    for cell in table.list_cells("unknown"):
        cells[table.results[cell].reason].append(cell)
    return cells


def list_exited_drivers(table: Table) -> list[str]:
    """Return the drivers that a fault has made exit, in a cell that has passed."""
    names = (name for cell in table.list_cells("pass") for name in table.results[cell].exited)
    return list(dict.fromkeys(names))


def list_omissions(table: Table) -> list[str]:
    """Say which of the baseline's requests have no cell."""
    assert table.plan is not None
    omissions = [f"{gap.route}: {gap.reason}" for gap in table.plan.gaps]
    if table.plan.omitted_count:
        omissions.append(f"{format_count(table.plan.omitted_count, 'fault')} that --only left out")
    return omissions


def list_untried(table: Table) -> list[str]:
    """Say what even a table of passes has not shown."""
    untried = list_omissions(table)
    if suites := [server.name for server in table.file.servers if server.is_suite]:
        untried.append(f"the requests of {join_words(suites)}, and recovery, because a suite is stopped at each fault")
    if not table.file.checks:
        untried.append("the data, because the file has no [check.NAME]; only exits and recovery were checked")
    untried.append("other occurrences of a request, and several faults at once, which `faultline sim` tries")
    return untried
