"""The main pane of a talk: the moving picture, one of the lab's panes, or the list of parts."""

from msgspec.structs import replace

from cluster.debugger.picture.clip import Flight
from scenarios.talks.scenes import Scene
from tui.modes.lab.panes import events
from tui.modes.lab.panes.detector import chart
from tui.modes.lab.panes.gossip import curve
from tui.modes.lab.panes.live import nodes
from tui.modes.lab.panes.raft import logs
from tui.modes.lab.state import CHART_SPANS_S, LabState
from tui.modes.picture.panes import picture
from tui.modes.talk.view import TalkView
from tui.shell.privacy import redact_view
from tui.state import Row, Span, UiState
from tui.widgets.cursor import NodeSelection
from tui.widgets.drawing.spans import fit, window_around

_SHORTEST_SPAN = CHART_SPANS_S.index(min(CHART_SPANS_S))  # a longer chart would show the reset before the part
LAB_PANES = {
    "nodes": nodes.rows,
    "logs": logs.rows,
    "spread": curve.rows,
    "phi": chart.rows,
    "events": events.rows,
}


def rows(view: TalkView, ui: UiState, width: int, height: int) -> list[Row]:
    scene = view.scene
    if scene is None or view.agenda_cursor >= 0:
        return fit(_render_parts(view, height), width, height, ascii=ui.ascii)
    if scene.step.view not in LAB_PANES:
        return _render_picture(view, scene, ui, width, height)
    peer = scene.focus.peer
    observer = next((name for name, node in scene.cluster.nodes.items() if name != peer and node.process == "up"), "")
    lab_ui = UiState(ascii=ui.ascii, colour=ui.colour, presenting=True)
    lab_ui = lab_ui.with_mode_fields(
        LabState, selected_node=peer, observer_node=observer, chart_span_index=_SHORTEST_SPAN
    )
    cluster = replace(redact_view(scene.cluster), rumours=scene.cluster.rumours[-1:])
    lines = LAB_PANES[scene.step.view](cluster, lab_ui, width, height)
    gap = min(1, (height - len(lines)) // max(1, len(lines) - 1))  # a short table is double-spaced
    if scene.step.view == "logs":  # these space themselves
        gap = 0
    spaced = [row for line in lines for row in (*[()] * gap, line)][gap:]
    return [*[()] * ((height - len(spaced)) // 2), *spaced]


def _render_picture(view: TalkView, scene: Scene, ui: UiState, width: int, height: int) -> list[Row]:
    frame = view.picture.frame
    if frame is None:
        return []
    dropped = scene.list_dropped(frame.step)
    flights = tuple(
        _mark_dropped(flight) if flight.sent.number in dropped and frame.screen_s < flight.ended_s else flight
        for flight in frame.flights
    )
    selection = NodeSelection(view.selected_node)
    staging = picture.Staging(selection, view.selected_message, "" if view.improvised else scene.caption)
    return picture.render_frame(replace(frame, flights=flights), ui, width, height, staging)


def _mark_dropped(flight: Flight) -> Flight:
    text = f"✗{flight.label.text}"
    label = replace(flight.label, text=text, long_text=f"{text} dropped", is_rejection=True)
    return replace(flight, label=label)


def _render_parts(view: TalkView, height: int) -> list[Row]:
    starts = view.talk.part_starts
    selected = view.part_number if view.agenda_cursor < 0 else view.agenda_cursor
    lines: list[Row] = [()] * max(0, (height - len(starts)) // 2)
    for number in window_around(len(starts), selected, height):
        marker, style = Span("▸", "title") if number == selected else (" ", "dim")
        lines.append(
            (Span(f"    {marker} ", "accent"), Span(f"{number + 1}. {view.talk.part_title(starts[number])}", style))
        )
    return lines
