"""The inspector overlay: facts about the selected node or server, and its newest log lines."""

from cluster.telemetry.event_types.reported_state import ReportedState
from cluster.telemetry.view import ClusterView
from cluster.text.plaintext import mask_controls
from tui.modes.lab.state import LabState
from tui.modes.own.panes.nodes import format_latency, format_memory
from tui.modes.own.panes.stderr import line_rows
from tui.modes.own.view import describe_state, find_server, format_connect_command, state_of, traffic_of
from tui.shell.privacy import redact_paths
from tui.state import Row, UiState
from tui.widgets.drawing.spans import count, duration, fit, format_number, wrap_to_rows

_LOG_LINES_SHOWN = 50
_LINES_PER_FACT_MAX = 12


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    name = ui.mode_state(LabState).selected_node
    if view.lab is None or name not in view.nodes:
        return []
    facts = _list_facts(view, ui, name)
    if not ((server := find_server(view, name)) and server.is_attached):
        log = f"{view.name_of(name)}.log"
        facts.append(("full log", log if ui.presenting else f"{view.lab.log_dir}/{log}"))
    label_width = max(len(label) for label, _ in facts) + 2
    lines = [
        row
        for label, text in facts
        if text
        for row in wrap_to_rows(text, width, "text", f" {label:<{label_width}}", lines_max=_LINES_PER_FACT_MAX)
    ]
    for line in view.traffic.stderr.get(name, ())[-_LOG_LINES_SHOWN:]:
        lines += line_rows(line, view.lab.at_us, width)
    return fit(lines, width, height, ascii=ui.ascii)


def _list_facts(view: ClusterView, ui: UiState, name: str) -> list[tuple[str, str]]:
    node = view.nodes[name]
    traffic = traffic_of(view, name)
    state = describe_state(view, name) + (f" ({node.reason})" if node.reason else "")
    process = f"PID {node.pid or '–'}, {count(max(0, node.epoch - 1), 'restart')}"
    resources = f"CPU {traffic.cpu_percent:.0f}%, memory {format_memory(traffic.memory_bytes)}"
    if (server := find_server(view, name)) is not None:
        return [
            ("state", state),
            ("connect", format_connect_command(server)),
            *(
                ("port", f"{port.name} {port.address}" + (f", proxy {port.proxy_address}" if port.proxy_port else ""))
                for port in server.ports
            ),
            *(() if server.is_attached else (("process", f"{name}, {process}"), ("resources", resources))),
            ("command", redact_paths(server.command) if ui.presenting else server.command),
        ]
    oldest = f", the oldest for {duration(traffic.unread_age_us)}" if traffic.unread else ""
    return [
        ("state", state),
        *_list_reported_fields(state_of(view, name)),
        ("process", process),
        ("resources", resources),
        ("messages", f"{format_number(traffic.sent)} sent, {format_number(traffic.received)} received"),
        ("unread input", count(traffic.unread, "line") + oldest),
        ("requests", f"{traffic.pending} pending, {count(traffic.unsolicited, 'unsolicited response')}"),
        ("round trip", format_latency(traffic.round_trip_us) if traffic.round_trip_us else "not measured"),
    ]


def _list_reported_fields(state: ReportedState) -> list[tuple[str, str]]:
    fields = dict(state.fields)
    if (log := state.log) is not None:
        held = f"entries {log.first_index} to {log.last_index}" if log.first_index <= log.last_index else "no entries"
        snapshot = [f"snapshot up to {log.first_index - 1}"] if log.first_index > 1 else []
        terms = [f"term {run.term} from {run.first_index}" for run in log.runs]
        fields["log"] = ", ".join([*snapshot, held, *terms])
    return [(f"  {mask_controls(name)}", mask_controls(text)) for name, text in fields.items()]
