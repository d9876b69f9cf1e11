"""The CHECKER pane: the verdict, the status of each check, the witness of a violation, and the client operations."""

from collections.abc import Iterator

from cluster.reports.unchecked import describe_unchecked, find_unchecked, list_pending_checks
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.view import ClusterView
from cluster.text.plaintext import mask_controls
from tui.modes.own.panes.nodes import format_latency
from tui.modes.own.state import ScrollState
from tui.modes.own.view import describe_verdict
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, fit, format_clock, format_number, wrap_to_rows

_WRAPPED_ROWS_MAX = 12  # the most rows to which one check, witness line or note is wrapped
_GLYPHS = {"violated": Span("✗", "bad"), "ok": Span("✓", "good")}


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the part of `all_rows` that is visible at the current scroll position."""
    lines = all_rows(view, width)
    first = max(0, min(ui.mode_state(ScrollState).checker_scroll, len(lines) - height))
    shown = lines[first : first + height]
    if (more := len(lines) - first - height) > 0 and height > 1:
        shown[-1] = (Span(f" … {count(more + 1, 'more line')}", "dim"),)
    return fit(shown, width, height, ascii=ui.ascii)


def all_rows(view: ClusterView, width: int) -> list[Row]:
    """Return the pane's whole content, including the rows that are scrolled out of view."""
    return [*_check_rows(view, width), *_result_rows(view, width), (), *_operation_rows(view, width)]


def _check_rows(view: ClusterView, width: int) -> Iterator[Row]:
    verdict, _, verdict_style = describe_verdict(view)
    if verdict:
        manual = " (manual)" if view.traffic.interventions else ""
        yield (Span(" verdict: ", "dim"), Span(f"{verdict}{manual}", f"{verdict_style}+bold"))
    unchecked = find_unchecked(view) if view.traffic.result else {}  # until the end, a case may still come
    pending = [name for name in list_pending_checks(view) if name not in unchecked]
    for name in pending:
        yield from wrap_to_rows(f"{name}: checked at the end", width, "text", " ? ")
    checks = (check for check in view.checks.values() if check.check_name not in (*unchecked, *pending))
    for check in sorted(checks, key=lambda check: check.state != "violated"):
        glyph, style = _GLYPHS.get(check.state, Span("?", "dim"))
        text = display_check(check.check_name) + (f": {check.evidence}" if check.evidence else "")
        yield from wrap_to_rows(text, width, style, f" {glyph} ", style, _WRAPPED_ROWS_MAX)
        proof = next((each for each in view.traffic.state_violations if each.check_name == check.check_name), None)
        for fact in proof.facts if proof else ():
            time = f"   {format_clock(fact.at_us, view.lab.at_us if view.lab else 0)} "
            text = mask_controls(f"{fact.node} {fact.text}")
            yield from wrap_to_rows(text, width, "text", time, lines_max=_WRAPPED_ROWS_MAX)


def _result_rows(view: ClusterView, width: int) -> Iterator[Row]:
    result = view.traffic.result
    if result is None:
        return
    if result.vacuous_reason:
        yield from wrap_to_rows(f"vacuous: {result.vacuous_reason}", width, "warn", " ? ", "warn", _WRAPPED_ROWS_MAX)
    if result.witness:
        yield (Span(" witness", "axis"),)
    for line in result.witness:
        yield from wrap_to_rows(line, width, "text", " · ", lines_max=_WRAPPED_ROWS_MAX)
    if unchecked := describe_unchecked(find_unchecked(view)):
        yield from wrap_to_rows(f"unchecked: {unchecked}", width, "dim", " ? ", lines_max=_WRAPPED_ROWS_MAX)
    for note in result.notes:
        yield from wrap_to_rows(note, width, "dim", " note: ", lines_max=_WRAPPED_ROWS_MAX)


def _operation_rows(view: ClusterView, width: int) -> Iterator[Row]:
    counts = view.traffic.counts
    facts = {}
    ops = view.ops
    if view.lab is not None and view.lab.checks and not view.lab.workload:
        if not view.traffic.requests.groups:  # otherwise the REQUESTS pane has the counts
            facts["requests"] = f"{format_number(counts.answered)} answered"
    elif view.lab is not None and not view.lab.workload:
        facts["workload"] = "none"
    elif ops is not None:
        facts["operations"] = f"{format_number(ops.ok)} ok, {ops.failed} failed, {ops.unknown} unknown"
        if ops.p99_us:
            facts["latency"] = f"p50 {format_latency(ops.p50_us)}, p99 {format_latency(ops.p99_us)}"
    if counts.timeouts:
        facts["timeouts"] = f"{format_number(counts.timeouts)}, {count(counts.late, 'late response')}"
    if not view.servers:
        facts["messages"] = f"{format_number(counts.messages)} sent, {format_number(counts.dropped)} dropped"
        if ops is not None and ops.invoked:
            facts["per op"] = f"{counts.non_client_messages / ops.invoked:.1f} server messages"
    for label, text in facts.items():
        yield from wrap_to_rows(text, width, "text", f" {label:<11}")
