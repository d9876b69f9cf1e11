"""The sentences about a table that its report, its page and its JSON document share."""

from collections import defaultdict
from typing import Final

from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.verdict import ExitCode, RunVerdict
from cluster.text.phrases import format_count, join_words
from cluster.user_systems.app_cells.plan import Cell, Column
from cluster.user_systems.app_cells.runs import format_length
from cluster.user_systems.app_cells.story import Mark
from cluster.user_systems.app_cells.table import Failure, Table
from tui.cli.app.unseen import explain_unseen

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


def list_notes(table: Table) -> list[str]:
    results = [table.results[cell] for cell in table.list_cells("pass")]
    drivers = list(dict.fromkeys(name for result in results for name in result.exited))
    restarts = [f"a fault made {join_words(drivers, 'or')} exit, and it was restarted"] if drivers else []
    return [*restarts, *table.remarks]


def list_omissions(table: Table) -> list[str]:
    """Say which of the baseline's requests have no cell."""
    assert table.plan is not None
    omissions = [f"{gap.route}: {gap.reason}" for gap in table.plan.gaps]
    omissions += map(explain_unseen, table.unseen)
    if table.plan.omitted_count:
        omissions.append(f"{format_count(table.plan.omitted_count, 'fault')} that --only left out")
    return omissions


def list_untried(table: Table) -> list[str]:
    """Say what even a table of passes has not shown."""
    assert table.plan is not None
    untried = list_omissions(table)
    untried += [f"{route}: the reads that it sends only while it starts" for route in table.plan.startup_routes]
    if suites := [server.name for server in table.file.servers if server.is_suite]:
        untried.append(f"the requests of {join_words(suites)}, and recovery, because a suite is stopped at each fault")
    if any(cell.column in (Column.RESPONSE_LATE, Column.PAUSE) for cell in table.cells):
        untried.append(f"timeouts and leases of {format_length(table.pause_us)} or more; for those, raise --pause")
    if any(cell.is_inside for cell in table.cells):
        untried.append("a crash or a lost or late response in the middle of a transaction")
    untried.append("other occurrences of a request, and several faults at once, which `faultline sim` tries")
    return untried
