"""The summary bar for user-supplied nodes and servers: the lab's four answers, and any intercepted messages."""

from cluster.reports.unchecked import list_pending_checks
from cluster.telemetry.event_types.traffic import PHASE_FINISHING
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.summary_bar import describe_cluster, describe_doubt, render_answers
from tui.modes.own.overview import build_overview
from tui.modes.own.view import describe_verdict, first_violation
from tui.state import Row, UiState
from tui.widgets.cluster_picture.scene import Label
from tui.widgets.drawing.spans import count


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    if view.lab is None:
        return []
    answers = [*describe_cluster(view, build_overview(view, ui)), _describe_safety(view)]
    if view.lab.checks and not view.traffic.requests.groups:  # otherwise the REQUESTS pane has the counts
        answered = view.traffic.counts.answered
        answers.insert(-1, Label((f"{count(answered, 'request')} answered", f"{answered} answered"), "text"))
    rules = view.traffic.interception.rules
    if held := len(view.traffic.held):
        text = f"‖ {count(held, 'message')} held"
        answers.append(Label((", ".join((text, *rules)), text, f"‖ {held} held"), "accent"))
    elif rules and view.servers:
        answers.append(Label((f"{count(len(rules), 'fault')} waiting", f"{len(rules)} waiting"), "accent"))
    elif rules:
        answers.append(Label((", ".join(rules), count(len(rules), "rule")), "accent"))
    return render_answers(answers, ui, width, height)


def _describe_safety(view: ClusterView) -> Label:
    verdict, reason, style = describe_verdict(view)
    if view.traffic.result is not None and style != "bad":
        return Label((f"{verdict}: {reason}", verdict), style)
    if view.lab and (violation := first_violation(view)) and violation.check_name in view.lab.checks:
        wordings = (f"✗ VIOLATION: {violation.evidence}", f"✗ VIOLATION: {violation.check_name}", "✗ VIOLATION")
        return Label(wordings, "badge.bad")
    if (pending := list_pending_checks(view)) and style != "bad":
        names = pending[0] if len(pending) == 1 else count(len(pending), "check")
        if view.traffic.awaited:
            return Label(("? waiting for the application to recover", "? waiting"), "warn")
        if view.traffic.phase == PHASE_FINISHING:
            return Label((f"? checking {names}", "? checking"), "warn")
        return Label((f"? {names}: checked at the end (C)", "? checked at the end (C)"), "dim")
    is_checked = bool(view.checks) and view.ops is not None and view.ops.ok > 0
    safe = Label(("✓ no violation so far", "✓ safe so far"), "good")
    return describe_doubt(view, is_checked=is_checked) or safe
