"""The inspector overlay: the counters of the selected node, and its newest stderr lines."""

from __future__ import annotations

from cluster.telemetry.view import ClusterView
from tui.modes.lab.state import LabState
from tui.modes.own.panes.nodes import describe_state, format_latency, format_memory
from tui.modes.own.panes.stderr import line_rows
from tui.modes.own.view import traffic_of
from tui.state import Row, UiState
from tui.widgets.drawing.spans import count, duration, fit, format_number, wrap_to_rows

LOG_LINES_SHOWN = 50


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    name = ui.mode_state(LabState).selected_node
    if view.lab is None or name not in view.nodes:
        return []
    node = view.nodes[name]
    traffic = traffic_of(view, name)
    facts = {
        "state": describe_state(view, name) + (f" ({node.reason})" if node.reason else ""),
        "process": f"PID {node.pid or '–'}, {count(max(0, node.epoch - 1), 'restart')}",
        "resources": f"CPU {traffic.cpu_percent:.0f}%, memory {format_memory(traffic.memory_bytes)}",
        "messages": f"{format_number(traffic.sent)} sent, {format_number(traffic.received)} received",
        "unread input": count(traffic.unread, "line")
        + (f", the oldest for {duration(traffic.unread_age_us)}" if traffic.unread else ""),
        "requests": f"{traffic.pending} pending, {count(traffic.unsolicited, 'unsolicited response')}",
        "round trip": format_latency(traffic.round_trip_us) if traffic.round_trip_us else "not measured",
        "full log": f"{name}.log" if ui.presenting else f"{view.lab.log_dir}/{name}.log",
    }
    lines = [row for label, text in facts.items() for row in wrap_to_rows(text, width, "text", f" {label:<14}")]
    for line in view.traffic.stderr.get(name, ())[-LOG_LINES_SHOWN:]:
        lines += line_rows(line, view.lab.at_us, width)
    return fit(lines, width, height, ascii=ui.ascii)
