"""One-line descriptions of the lab, for the terminal title and the quit dialog."""

from cluster.telemetry.queries.quorum import cluster_status
from cluster.telemetry.reducers.presence import stops_on_detach
from cluster.telemetry.view import ClusterView
from cluster.text.durations import format_minutes
from tui.modes.lab.state import LabState
from tui.state import UiState
from tui.widgets.drawing.spans import count


def stops_on_quit(view: ClusterView, ui: UiState, client_name: str) -> bool:
    """Return whether the running lab stops when this client detaches."""
    return (
        ui.has_lab
        and ui.mode == "LIVE"
        and not ui.observer
        and view.lab is not None
        and stops_on_detach(view, client_name)
    )


def describe_lab_stopped_by_quit(view: ClusterView, ui: UiState, client_name: str) -> str:
    """Describe the lab that quitting would stop, or return "" if it would keep running."""
    if view.lab is None or not stops_on_quit(view, ui, client_name):
        return ""
    uptime = format_minutes((view.latest_event_us - view.lab.at_us) // 1_000_000)
    faults = count(len(view.faults), "fault") if view.faults else "no faults"
    recording = "recorded" if ui.mode_state(LabState).recording else "not recorded"
    return f"The lab will stop: {count(len(view.nodes), 'node')}, uptime {uptime}, {faults}, {recording}."


def summarize_lab(view: ClusterView) -> str:
    """Return the status for the terminal title, such as `leader n2, 1 fault`, or "" before the lab starts."""
    if view.lab is None:
        return ""
    leader = cluster_status(view).leader
    status = "frozen" if view.frozen else f"leader {leader}" if leader else "no leader"
    return f"{status}, {count(len(view.faults), 'fault')}" if view.faults else status
