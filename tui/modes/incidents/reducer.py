"""What is chosen exists: a cursor on what is gone goes to the first that is there.

Law 1: pure. The store asks for it after every change of what is known and of what is chosen, so that painting has nothing to decide.
"""

from __future__ import annotations

from msgspec.structs import replace

from cluster.core.types import sorted_by_number
from cluster.telemetry.view import ClusterView
from tui.modes.drill.view import DrillView
from tui.modes.incidents.view import SIDES, IncidentView, Toggle
from tui.state import Desk, UiState


def with_existing_nodes(ui: UiState, view: ClusterView) -> UiState:
    """With its cursor and its marks on nodes of the cluster."""
    nodes = view.nodes
    if nodes and ui.cursor not in nodes:
        ui = replace(ui, cursor=sorted_by_number(nodes)[0])
    if any(node not in nodes for node in ui.marked):
        ui = replace(ui, marked=tuple(node for node in ui.marked if node in nodes))
    return ui


def with_existing_run_choices(ui: UiState, incidents: IncidentView) -> UiState:
    """With its side, process, toggle and editor among those of the runs, and with what the keys there can do."""
    side = (
        SIDES[ui.pane - 1] if ui.screen == "run" and ui.pane <= len(SIDES) else ui.side
    )  # the first panes are the pictures of the sides
    going = side in incidents.going
    asks = incidents.runs[side].asks if going and side in incidents.runs else ()
    processes = incidents.processes(side)
    # Between two runs there are no processes, and the choice stands. Until a first one works nobody knows whom it is about.
    begun = not going or side not in incidents.runs or incidents.runs[side].went_ns > 0
    process = ui.process if ui.process in processes or not processes else processes[0] if begun else ""
    asked = asks[0].target if asks else ""
    if asked != ui.asks and asked in processes:
        process = asked
    editors = incidents.editors(side) if going else ()
    toggle = _chosen_toggle(ui, incidents, side, going=going)
    now = replace(
        ui,
        side=side,
        process=process,
        toggle=toggle.name if toggle is not None else "",
        turn=_next_toggle_value(toggle, incidents, side, going=going),
        editor=process if process in editors else next(iter(editors), ""),
        cold=not any(toggle.hot or not going for toggle in incidents.toggles),
        asks=asked,
        going=bool(incidents.going or incidents.waiting),
        untried=incidents.untried,
        calm=incidents.card is not None and incidents.card.built and not incidents.card.deeds,
    )
    return now if now != ui else ui


def with_existing_batch(ui: UiState, drill: DrillView) -> UiState:
    """With the batch that is looked at among those there are, and the keys that would do nothing. Afterwards the debrief comes up."""
    desk = ui.desk
    if desk is None:
        return ui
    screen = "desk" if drill.goes_on else "debrief"
    if screen != ui.screen:
        ui = replace(ui, screen=screen, pane=1, zoom=False, scroll=0, filter="", prompt=None)
        desk = Desk()
    known = {batch.number for batch in drill.batches}
    at_work = any(batch.state == "work" for batch in drill.batches)
    idle = {
        "take": not drill.pages or drill.taken_s is not None,
        "over": not drill.pages or drill.measuring,
        "hint": not drill.pages or drill.measuring,
        "diagnose": not drill.answers or drill.measuring,
        "act": not drill.levers or drill.measuring,
        "search": not known,
        "pin-line": not known,
        "follow": not known,
        "restart-process": not at_work,
        "batch-back": len(known) < 2,
        "post-mortem": drill.debrief is None,
    }
    desk = replace(
        desk, idle=tuple(name for name, is_so in idle.items() if is_so), batch=desk.batch if desk.batch in known else 0
    )
    return replace(ui, desk=desk) if desk != ui.desk else ui


def _chosen_toggle(ui: UiState, incidents: IncidentView, side: str, *, going: bool) -> Toggle | None:
    """The chosen one, unless it is gone, or the first of those that do something.

    So it is when a run begins in which others can be turned, and when one is over: unless it was tried in vain, what cures comes next.
    """
    begins = incidents.busy and not ui.going
    ends = ui.going and not incidents.busy
    cure = dict(setting.split("=", 1) for setting in incidents.card.cure) if incidents.card is not None else {}
    had = incidents.shown_settings(side)
    lacking = [name for name, value in cure.items() if had.get(name) != value]
    chosen = next((toggle for toggle in incidents.toggles if toggle.name == ui.toggle), None)
    if chosen is not None:
        in_vain = begins and not chosen.hot and any(toggle.hot for toggle in incidents.toggles)
        turned = had.get(chosen.name) != getattr(chosen, side)
        if not (in_vain or (ends and (not turned or (lacking and chosen.name in cure)))):
            return chosen
    going = going or begins
    return min(
        incidents.toggles,
        key=lambda toggle: (
            going and not toggle.hot,
            toggle.name not in lacking,
            toggle.name not in cure,
            toggle.broken == toggle.canonical,
        ),
        default=None,
    )


def _next_toggle_value(toggle: Toggle | None, incidents: IncidentView, side: str, *, going: bool) -> tuple[str, ...]:
    """Return the labels for what `t` would do now, longest first; none if the setting cannot be changed."""
    if toggle is None or (going and not toggle.hot):
        return ()
    value = incidents.next_values(toggle, side)[0]
    return f"{toggle.name} → {value}", f"→ {value}", toggle.name
