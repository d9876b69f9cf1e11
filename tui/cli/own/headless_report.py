"""Formats the report of `faultline own --headless` as text."""

import sys
from collections.abc import Callable, Iterator
from functools import partial

from cluster.core.types import sorted_by_number
from cluster.failure_story.applications.checks import describe_wait
from cluster.failure_story.model import FailureStory
from cluster.reports.report import Reporter, ServerSuspicion
from cluster.reports.user_node_report import (
    UserNodeReport,
    count_elections,
    format_state_witness,
    list_checks,
)
from cluster.runtime.standard_streams import TerminalText
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.run_results import WarningGroup
from cluster.telemetry.event_types.servers import ServerInfo
from cluster.telemetry.events import CheckStatusChanged
from cluster.telemetry.reducers.suspicions import display_cause
from cluster.telemetry.verdict import Verdict
from cluster.telemetry.view import ClusterView
from cluster.text.escaping import quote_path
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls
from tui.cli.check_rows import advice_rows, name_rows, output_rows
from tui.cli.lab.summary import describe_outages, fault_rows, format_operations, format_time, other_command_rows
from tui.cli.launcher_name import with_launcher_name
from tui.cli.report_style import ReportStyle
from tui.cli.script_report import Row, list_rows, script_rows, unchecked_rows
from tui.cli.work_report import work_rows

_TIME_ORIGIN_NOTE = "; script times are relative to this time, all others to lab start"
_WARNINGS_SHOWN_MAX = 16
_LEADERS_SHOWN_MAX = 12
_SUSPICIONS_SHOWN_MAX = 16

_Suspicions = list[ServerSuspicion]


def format_own_report(
    report: UserNodeReport,
    recording: str = "",
    page: str = "",
    sim_command: str = "",
    story: FailureStory | None = None,
    *,
    has_details: bool = False,
) -> str:
    """Format the report, with the paths of the run's recording and page. `sim_command` simulates its program.

    Without `has_details`, a `story` takes the place of the details.
    """
    view = report.reporter.view
    lab = view.lab
    assert lab is not None, "a session begins with `LabOpened`"
    nodes = format_count(len(lab.nodes), "server" if view.servers else "node")
    workload = [] if view.is_application and not lab.workload else [f"workload {lab.workload or 'none'}"]
    heading = (f"{nodes} of {lab.program}", *workload, f"seed {lab.seed}")
    is_violated = any(check.state == "violated" for check in view.checks.values())
    can_explain = is_violated and recording and not view.servers  # a recording of servers has no messages
    why_command = _format_why_command(recording) if can_explain else ""
    next_steps = {"recording": recording, "page": page, "explain": why_command, "simulate": sim_command}
    if story and not has_details:
        rows = [("run", f"{', '.join(heading)} (see --details)"), *_brief_rows(report, story)]
    else:
        rows = _build_rows(report, story, has_workload=bool(lab.workload))
    if report.verdict.kind is Verdict.VACUOUS and report.result.hint:
        rows.append(("hint", report.result.hint))
    rows.append(("logs", lab.log_dir))
    rows += [(label, text) for label, text in next_steps.items() if text]
    rows = name_rows([*rows, _verdict_row(report)], partial(name_servers, view))
    style = ReportStyle(sys.stdout)
    top = style.format_story(story) if story and not has_details else [mask_controls(", ".join(heading))]
    return TerminalText("\n".join([*top, *style.format_rows(rows)]))


def _brief_rows(report: UserNodeReport, story: FailureStory) -> list[Row]:
    checks = list_checks(report.reporter.view)
    return [
        *(_check_row(check) for check in checks if check.state != "ok" and check.check_name != story.check),
        *script_rows(each for each in report.script if each.outcomes != [CommandOutcome.DONE]),
        *unchecked_rows(report, is_brief=True),
        *_warning_rows(report),
    ]


def format_client_addresses(view: ClusterView) -> list[str]:
    """Return one line for each server that accepts clients."""
    width = max((len(server.name) for server in view.servers), default=0)
    return [f"{each.name:<{width}}  {_describe_address(each)}" for each in view.servers if each.client_address]


def _describe_address(server: ServerInfo) -> str:
    for port in server.ports:
        if port.proxy_address == server.client_address:
            return f"proxy {port.proxy_address}, forwarding to {port.address}"
    proxy = server.client_proxy_address
    return f"client address {server.client_address}" + (f", proxy {proxy}" if proxy else "")


def _build_rows(report: UserNodeReport, story: FailureStory | None, *, has_workload: bool) -> list[Row]:
    reporter, result = report.reporter, report.result
    view = reporter.view
    counts = view.traffic.counts
    started = f"{'workload' if has_workload else 'ready'} at {format_time(reporter, view.traffic.started_us or None)}"
    return [
        ("started", started + (_TIME_ORIGIN_NOTE if report.script else "")),
        *(_leader_rows(reporter) if reporter.leaders else []),
        *fault_rows(reporter),
        *([("outages", describe_outages(reporter.service))] if has_workload else []),
        *[("unserved", each.describe()) for each in result.outages],
        *(_suspicion_rows(reporter) if view.has_members_probe else []),
        *script_rows(report.script),
        *other_command_rows(reporter),
        *[("(manual)", f"{each.text}, at {format_time(reporter, each.at_us)}") for each in view.traffic.interventions],
        *_warning_rows(report),
        *([("operations", format_operations(reporter.operations))] if has_workload else []),
        *(work_rows(result.work) if result.work else []),
        *([("timeouts", f"{counts.timeouts}, with {counts.late} late responses")] if counts.timeouts else []),
        *([] if view.servers else [_message_row(report)]),
        *_quantile_rows(result.metrics, "latency"),
        # This name is too long for the label column.
        *[("", f"{name} time: {text}") for name, text in _quantile_rows(result.metrics, "propagation")],
        *_detailed_check_rows(report, story),
        *unchecked_rows(report),
        *list_rows("state", format_state_witness(view)),
        *list_rows("witness", result.witness),
        *[("note", note) for note in report.notes],
    ]


def _verdict_row(report: UserNodeReport) -> Row:
    verdict = report.verdict.kind
    manual = " (manual)" if report.reporter.view.traffic.interventions else ""
    # A violation is explained by the rows of its check or script line.
    cause = report.result.vacuous_reason or report.verdict.reason
    reason = f": {cause}" if cause and verdict in (Verdict.UNKNOWN, Verdict.VACUOUS) else ""
    if verdict is Verdict.PASS and report.warnings:
        reason = " (with warnings)"
    elif verdict is Verdict.PASS and not list_checks(report.reporter.view):
        reason = " (no checker ran)"
    return "verdict", verdict.upper() + manual + reason


def _format_why_command(recording: str) -> str:
    return f"{with_launcher_name('faultline debug')} {quote_path(recording)} --do 'why violation'"


def _leader_rows(reporter: Reporter) -> Iterator[Row]:
    leaders = reporter.leaders
    names = [f"{each.node} (term {each.term})" if each.term else each.node for each in leaders]
    if reporter.view.servers:
        names = [f"{name} at {format_time(reporter, each.at_us)}" for name, each in zip(names, leaders, strict=True)]
    more = f" and {len(names) - _LEADERS_SHOWN_MAX} more" if len(names) > _LEADERS_SHOWN_MAX else ""
    yield "leaders", ", ".join(names[:_LEADERS_SHOWN_MAX]) + more
    if reporter.view.servers:
        yield "elections", f"{count_elections(reporter)} after startup"


def _suspicion_rows(reporter: Reporter) -> list[Row]:
    """Return one row for each state that servers gave a peer, or that one server gave its peers, in one outage."""
    by_subject = _merge_groups([[each] for each in reporter.server_suspicions], lambda group: {group[0].subject})
    groups = _merge_groups(by_subject, lambda group: {each.observer for each in group})
    shown = groups[:_SUSPICIONS_SHOWN_MAX]
    texts = [_describe_suspicions(group) for group in shown] or ["none"]
    if hidden := reporter.suspicions_by_cause.total() - sum(map(len, shown)):
        texts.append(f"{hidden} more (see --json)")
    return list_rows("suspicion", texts)


def _merge_groups(groups: list[_Suspicions], key: Callable[[_Suspicions], set[str]]) -> list[_Suspicions]:
    merged: list[_Suspicions] = []
    for group in groups:
        same = (other for other in merged if key(other) == key(group) and _is_same_outage(other[0], group[0]))
        if earlier := next(same, None):
            earlier += group
        else:
            merged.append(group)
    return merged


def _is_same_outage(first: ServerSuspicion, later: ServerSuspicion) -> bool:
    if (first.state, first.cause) != (later.state, later.cause):
        return False
    return later.detection_ms is None or later.at_ms - later.detection_ms <= first.at_ms


def _describe_suspicions(group: _Suspicions) -> str:
    def format_range(times_ms: list[float]) -> str:
        return "–".join(dict.fromkeys(f"{time_ms / 1000:.1f}" for time_ms in (min(times_ms), max(times_ms)))) + " s"

    subjects = ",".join(sorted_by_number({each.subject for each in group}))
    observers = ",".join(sorted_by_number({each.observer for each in group}))
    text = f"{subjects} marked {group[0].state} by {observers} at {format_range([each.at_ms for each in group])}: "
    text += display_cause(group[0].cause)
    if detections_ms := [each.detection_ms for each in group if each.detection_ms is not None]:
        text += f", detected in {format_range(detections_ms)}"
    cleared_ms = [each.cleared_ms for each in group if each.cleared_ms is not None]
    if len(cleared_ms) == len(group):
        text += f"; cleared at {format_range(cleared_ms)}"
    return text


def _warning_rows(report: UserNodeReport) -> list[Row]:
    # The newest are shown too, because the checkers' warnings come last.
    half = _WARNINGS_SHOWN_MAX // 2
    rows = [("warning", _format_warning(report.reporter, each)) for each in report.warning_groups]
    hidden = len(rows) - _WARNINGS_SHOWN_MAX
    return [*rows[:half], ("", f"{hidden} more warnings (see --json)"), *rows[-half:]] if hidden > 1 else rows


def _format_warning(reporter: Reporter, warning: WarningGroup) -> str:
    similar = f" (and {warning.count - 1} similar)" if warning.count > 1 else ""
    text = warning.text.removeprefix(f"{warning.node} ")
    return f"{warning.node or 'lab'} at {format_time(reporter, warning.at_us)}: {text}{similar}"


def _message_row(report: UserNodeReport) -> Row:
    counts = report.reporter.view.traffic.counts
    ratio = report.result.metrics.get("server_messages_per_op")
    per_operation = "" if ratio is None else f"; {ratio:g} server messages per operation"
    return "messages", f"{counts.messages} sent, {counts.dropped} dropped{per_operation}"


def _quantile_rows(metrics: dict[str, float], metric: str) -> list[Row]:
    keys = {quantile: f"{metric}_{quantile}_ms" for quantile in ("p50", "p99", "max")}
    values = [f"{quantile} {metrics[key]:.1f} ms" for quantile, key in keys.items() if key in metrics]
    scope = "; lost values excluded" if metric == "propagation" and metrics.get("lost") else ""
    return [(metric, ", ".join(values) + scope)] if values else []


def _detailed_check_rows(report: UserNodeReport, story: FailureStory | None) -> Iterator[Row]:
    for check in list_checks(report.reporter.view):
        if check.check_name not in report.unchecked:
            yield _check_row(check)
        if check.output:
            yield from output_rows(check.output)
        if story and story.check == check.check_name:
            yield from advice_rows(story)
        elif check.output:
            yield from (("  note", text) for text in describe_wait(check.output))


def _check_row(check: CheckStatusChanged) -> Row:
    state = "VIOLATED" if check.state == "violated" else check.state
    return "check", f"{display_check(check.check_name)} {state}" + (f": {check.evidence}" if check.evidence else "")
