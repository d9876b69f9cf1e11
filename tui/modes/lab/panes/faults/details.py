"""Draws what followed the selected fault: the harm to the clients, and its effects as the EVENTS pane has them."""

from cluster.commands import display_command
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.impact.model import Source, Tally
from cluster.telemetry.reducers.freeze import lab_age_us, lab_duration_us
from cluster.telemetry.reducers.log_lines import display_end_reason
from cluster.telemetry.view import ClusterView
from cluster.text.plaintext import mask_controls
from tui.modes.lab.connectivity import fault_remaining_us
from tui.modes.lab.panes.fault_selection import Fault, list_faults, name_fault
from tui.modes.lab.panes.faults.wording import (
    describe_harm,
    describe_overlap,
    is_too_new,
    list_entries,
    summarize_harm,
)
from tui.modes.lab.panes.story import draw_entries
from tui.state import Row, Span, UiState
from tui.widgets.drawing.rule import render_rule
from tui.widgets.drawing.spans import count, duration, wrap_to_rows


def draw_details(view: ClusterView, ui: UiState, fault: Fault, width: int, height: int) -> list[Row]:
    title: Row = (Span(f"#{fault.id} {name_fault(view, fault).fitted(width // 2)}", "title"),)
    status = _describe_status(view, fault)
    captions: list[Row] = [(Span(status, "dim"),)]
    if fault.start.by and not ui.presenting and _has_several_senders(view):
        sender = mask_controls(fault.start.by)
        captions[:0] = [(Span(f"{status}, {words} {sender}", "dim"),) for words in ("injected by", "sent by")]
    drawn: list[Row] = [(Span(" "), *render_rule(title, width - 2, *captions))]
    drawn += _draw_harm(view, fault, width)
    notes = _list_notes(view, fault)
    drawn += draw_entries(view, list_entries(view, fault), width, height - len(drawn) - bool(notes))
    if notes:
        drawn += wrap_to_rows(" ".join(notes), width - 1, "dim", " ", lines_max=max(1, height - len(drawn)))
    return drawn[:height]


def _has_several_senders(view: ClusterView) -> bool:
    """Return whether a reader could wonder who injected a fault."""
    return len({*view.clients, *(fault.start.by for fault in list_faults(view).values())}) > 1


def _describe_status(view: ClusterView, fault: Fault) -> str:
    if fault.end is not None:
        length_us = lab_duration_us(view, fault.start.at_us, fault.end.ended_us)
        return f"{display_end_reason(fault.end.reason)} after {duration(length_us)}"
    age = duration(lab_age_us(view, fault.start.at_us))
    if fault.start.until_us:
        return f"active for {age}, {duration(fault_remaining_us(view, fault.start))} left"
    return f"active for {age}, until healed"


def _draw_harm(view: ClusterView, fault: Fault, width: int) -> list[Row]:
    tally = view.impact.tallies.get(fault.id, Tally())
    is_measured = tally.healthy_us and view.impact.meter.reading.source is Source.WORKLOAD
    if is_measured and not tally.total.cost_us and not is_too_new(view, fault):
        return [(Span(" Clients: ", "dim"), Span("requests kept succeeding", "good"))]
    if not tally.total.cost_us:
        return []
    text = describe_harm(view, tally.total)
    drawn = wrap_to_rows(text, width - 1, summarize_harm(tally.total).style, " Clients: ", lines_max=2)
    if tally.partners:
        drawn.append((Span(" Overlap: ", "dim"), Span(describe_overlap(tally))))
    return drawn


def _list_notes(view: ClusterView, fault: Fault) -> list[str]:
    notes = []
    tally = view.impact.tallies.get(fault.id, Tally())
    if tally.unexplained_count:
        delay = duration(lab_duration_us(view, fault.start.at_us, tally.unexplained_us))
        notes.append(f"Cause unclear: {count(tally.unexplained_count, 'suspicion')} from +{delay} on.")
    if fault.end is not None and fault.end.no_effect:
        notes.append(f"No effect: {fault.end.no_effect}.")
    if fault.end is not None and fault.end.residue:
        notes.append(f"Afterwards, {fault.end.residue}.")
    if fault.end is None and fault.start.kind == "crash":
        notes.append("Healing does not restore in-memory state.")
    requested = display_command(fault.start.requested_text)
    if requested and requested != display_command(fault.start.text):
        notes.append(f"Entered as “{requested}”.")
    return [mask_controls(name_servers(view, note)) for note in notes]
