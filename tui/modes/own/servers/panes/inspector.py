"""The inspector overlay: the addresses, command line and newest log lines of the selected server."""

from __future__ import annotations

from cluster.telemetry.view import ClusterView
from tui.modes.lab.state import LabState
from tui.modes.own.panes.inspector import LOG_LINES_SHOWN
from tui.modes.own.panes.nodes import format_memory
from tui.modes.own.panes.stderr import line_rows
from tui.modes.own.servers.view import describe_server_state, find_server, format_connect_command
from tui.modes.own.view import traffic_of
from tui.shell.privacy import redact_paths
from tui.state import Row, UiState
from tui.widgets.drawing.spans import count, fit, wrap_to_rows

_LINES_PER_FIELD_MAX = 12


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    server = find_server(view, ui.mode_state(LabState).selected_node)
    if view.lab is None or server is None:
        return []
    node = view.nodes[server.node]
    traffic = traffic_of(view, server.node)
    facts = [
        ("state", describe_server_state(view, server.node) + (f" ({node.reason})" if node.reason else "")),
        ("connect", format_connect_command(server)),
        *(
            ("port", f"{port.name} {port.address}" + (f", proxy {port.proxy_address}" if port.proxy_port else ""))
            for port in server.ports
        ),
        ("process", f"{server.node}, PID {node.pid or '–'}, {count(max(0, node.epoch - 1), 'restart')}"),
        ("resources", f"CPU {traffic.cpu_percent:.0f}%, memory {format_memory(traffic.memory_bytes)}"),
        ("command", redact_paths(server.command) if ui.presenting else server.command),
        ("full log", f"{server.name}.log" if ui.presenting else f"{view.lab.log_dir}/{server.name}.log"),
    ]
    lines = [
        row
        for label, text in facts
        if text
        for row in wrap_to_rows(text, width, "text", f" {label:<11}", lines_max=_LINES_PER_FIELD_MAX)
    ]
    for line in view.traffic.stderr.get(server.node, ())[-LOG_LINES_SHOWN:]:
        lines += line_rows(line, view.lab.at_us, width)
    return fit(lines, width, height, ascii=ui.ascii)
