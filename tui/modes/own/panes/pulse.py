"""The one-line summary bar for a cluster that runs the user's own program or servers (`faultline own`).

From left to right, it shows:

- The workload's name, and the checker's verdict on the client history.
- The leader.
- The number of messages that are being held back from delivery, and the user's rules for intercepting messages.
- How many client operations succeeded.
- The program that the nodes run.
"""

from __future__ import annotations

from cluster.telemetry.view import ClusterView
from tui.modes.own.view import describe_verdict, find_leader, term_of
from tui.shell.privacy import redact_paths
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, fit, format_number


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    if view.lab is None:
        return []
    verdict, reason, style = describe_verdict(view)
    parts: list[Span] = [(view.lab.workload or "no workload", "title"), (verdict or reason, style)]
    if (leader := find_leader(view)) is not None:
        term = term_of(view, leader)
        parts.append((f"★ {view.name_of(leader)} leads" + (f" term {term}" if term else ""), "leader"))
    elif view.leader_terms:
        parts.append(("no leader", "warn"))
    if view.servers and view.traffic.counts.stale_leaders:
        parts.append((f"◆ also {', '.join(map(view.name_of, view.traffic.counts.stale_leaders))}", "stale"))
    if view.traffic.held:
        parts.append((f"‖ {count(len(view.traffic.held), 'message')} held", "accent"))
    parts += [(rule, "accent") for rule in view.traffic.interception.rules]
    if view.ops is not None and view.lab.workload:
        parts.append((f"{format_number(view.ops.ok)} of {format_number(view.ops.invoked)} operations ok", "text"))
    parts.append((redact_paths(view.lab.program), "dim"))
    spans = [span for part in parts for span in ((" · ", "line"), part)]
    return fit([[(" ", ""), *spans[1:]]], width, height, ascii=ui.ascii)
