"""Moves the selection on the lab screens, by keys and by clicks: the screen, the pane, and a node, fault or event."""

import re
from collections.abc import Callable, Container
from typing import TYPE_CHECKING

from msgspec.structs import replace

from cluster.core.types import Micros, NodeId, sorted_by_number
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.detector.pair import selected_pair
from tui.modes.lab.panes.fault_selection import find_fault_node, is_timeline_focused, list_faults, selected_fault_id
from tui.modes.lab.panes.live import phi
from tui.modes.lab.panes.live.nodes import nodes_in_display_order
from tui.modes.lab.panes.live.scene_builder import SceneBuilder, group_by_side
from tui.modes.lab.panes.live.topology import LabSceneBuilder
from tui.modes.lab.panes.log_lines import filtered_groups, group_id_after_move
from tui.modes.lab.reducer import CursorMoved, LogGroupSelected, OptionCycled
from tui.modes.lab.state import CHART_SPANS_S, LabState, is_topology_maximized
from tui.shell import reducer as r
from tui.shell.controller import Click, Context, Controller
from tui.state import HOME_SCREEN, UiState
from tui.widgets.drawing.spans import text_of
lazy from tui.modes.lab.event_clicks import find_clicked_event  # not needed for the first frame
lazy from tui.modes.lab.questions import ask_about_selection  # not needed for the first frame

if TYPE_CHECKING:
    from tui.modes.lab.questions import Question

# The panes that list the event log.
LOG_PANES = frozenset({"story", "events", "journal"})
_FAULT_ROW = re.compile(r".#(\d+) ")


class SelectionController(Controller):
    """The part of `LabController` that changes only what is shown. It sends no command."""

    scene_builder: Callable[[ClusterView, UiState], SceneBuilder] = LabSceneBuilder

    def __init__(self, context: Context) -> None:
        super().__init__(context)
        self._node_selected_us: Micros = 0  # when the user last selected a node

    @property
    def _state(self) -> LabState:
        return self._store.ui.mode_state(LabState)

    def show_screen(self, screen: str) -> None:
        """Switch to `screen`, or focus its next pane if it is already shown. Show an error if no lab is running."""
        if self._store.ui.has_lab:
            self._store.dispatch(r.ScreenChosen(screen, self._dashboard.pane_count()))
        else:
            self._dashboard.show_toast("no lab is running: run `faultline` without arguments to start one", bad=True)

    def _toggle_event_list(self) -> None:
        ui = self._store.ui
        is_listed = ui.screen == "live" and (self._dashboard.focused_pane() == "events" or not ui.follow)
        # Pane numbers wrap around, so 0 is the last pane, whatever the terminal's size.
        self._store.set_ui_fields(screen="live", pane=1 if is_listed else 0, zoom=False, scroll=0, follow=True)

    def _open_inspector(self) -> None:
        ui = self._store.ui
        if is_timeline_focused(ui) and (node := find_fault_node(self._store.view, ui)):
            self._store.dispatch(r.StateChanged(replace(self._state, selected_node=node)))
        self._node_selected_us = self._store.view.latest_event_us
        self._dashboard.open("inspect")

    def ask_about_selection(self) -> Question | None:
        """Return the question about what the user has selected, for the `W` key."""
        ui = self._store.ui
        return ask_about_selection(self._store.view, ui, self._dashboard.focused_pane(), self._node_selected_us)

    # ---- keys --------------------------------------------------------------------------------------------------------

    def move_selection(self, by: int) -> None:
        """Move the selection down by `by` items in the focused list, such as the nodes, the faults or the event log."""
        fault_ids = self._fault_ids_in_order()
        if self._store.ui.screen == "detector":
            self._move_peer(by)
        elif self._dashboard.focused_pane() in LOG_PANES:
            self._move_log_selection(by)
        elif fault_ids:
            index = fault_ids.index(selected_fault_id(self._store.view, self._store.ui)) + by
            self._select_fault(fault_ids[min(max(0, index), len(fault_ids) - 1)])
        else:
            self.switch_overlay_item(by)

    def _move_peer(self, by: int) -> None:
        """Move the Phi screen's cursor, and explain the node under it instead of following the latest episode."""
        pair = selected_pair(self._store.view, self._store.ui)
        if pair is None:
            return
        nodes = sorted_by_number(self._store.view.nodes)
        index = nodes.index(self._state.selected_node) + by
        peer = nodes[min(max(0, index), len(nodes) - 1)]
        # Keep the selected observer while the cursor passes over it. `selected_pair` substitutes another one meanwhile.
        observer = self._state.observer_node or pair.observer
        state = replace(self._state, selected_node=peer, observer_node=observer, pinned_pair=None)
        self._store.dispatch(r.StateChanged(state))

    def _move_observer(self, by: int) -> None:
        """Show another node's opinion of the same peer. The cursor, and so the target of the fault keys, stays."""
        pair = selected_pair(self._store.view, self._store.ui)
        if pair is None:
            return
        others = sorted_by_number(self._store.view.nodes.keys() - {pair.peer})
        observer = others[(others.index(pair.observer) + by) % len(others)]
        state = replace(self._state, observer_node=observer, pinned_pair=(observer, pair.peer))
        self._store.dispatch(r.StateChanged(state))

    def _follow_latest_episode(self) -> None:
        self._store.dispatch(r.StateChanged(replace(self._state, observer_node="", pinned_pair=None)))

    def _cycle_chart_span(self) -> None:
        index = (self._state.chart_span_index + 1) % len(CHART_SPANS_S)
        self._store.dispatch(r.StateChanged(replace(self._state, chart_span_index=index)))

    def scroll_up(self, lines: int) -> None:
        """Scroll back by `lines`, or forward if `lines` is negative."""
        if self._dashboard.focused_pane() in LOG_PANES or self._store.ui.screen == "live":
            self._move_log_selection(-lines)
        elif self._fault_ids_in_order():
            self.move_selection(-lines)
        else:
            self._store.dispatch(r.Scrolled(lines))

    def jump_to_newest(self) -> None:
        super().jump_to_newest()
        self._select_fault(0)

    def _move_log_selection(self, offset: int) -> None:
        ui = self._store.ui
        self._store.dispatch(LogGroupSelected(group_id_after_move(filtered_groups(self._store.view, ui), ui, offset)))

    def _select_fault(self, fault_id: int) -> None:
        self._store.dispatch(r.StateChanged(replace(self._state, selected_fault_id=fault_id)))

    def _cycle_order(self) -> None:
        self._store.dispatch(OptionCycled("order"))
        # A healthy cluster looks the same in every order, and the user may have meant the footer's `O`.
        hint = "; for the menu, press shift+o" if self._context.modes.for_key("O", self._store.ui) else ""
        self._dashboard.show_toast(f"nodes sorted by {self._state.order}{hint}")

    def _nodes_in_order(self) -> tuple[NodeId, ...]:
        return tuple(nodes_in_display_order(self._store.view, self._store.ui))

    def _fault_ids_in_order(self) -> tuple[int, ...]:
        """Return the IDs of the faults, oldest first, or () if their timeline does not have the focus."""
        return tuple(list_faults(self._store.view)) if is_timeline_focused(self._store.ui) else ()

    def switch_overlay_item(self, by: int) -> None:
        """Select the next or previous node, which the inspector then shows."""
        self._node_selected_us = self._store.view.latest_event_us
        nodes = self._nodes_in_order()
        if self._dashboard.focused_pane() == "topology":
            nodes = tuple(node for side in group_by_side(self._store.view).values() for node in side if node in nodes)
        self._store.dispatch(CursorMoved(by, nodes))

    def handle_escape(self) -> bool:
        """Clear the marks, or else go up one level: to the newest fault, the first pane or the home screen."""
        ui = self._store.ui
        if ui.zoom or ui.filter:
            return False  # the shell first exits zoom and clears the filter
        if self._state.marked_nodes:
            self._store.dispatch(r.StateChanged(replace(self._state, marked_nodes=())))
        elif not ui.follow:
            return False  # the shell returns to the newest event
        elif self._is_older_fault_selected():
            self._select_fault(0)
        elif ui.pane != 1:
            self._store.dispatch(r.PaneChosen(self._dashboard.pane_count(), to=1))
        elif ui.screen != HOME_SCREEN:
            self._select_fault(0)
            self.show_screen(HOME_SCREEN)
        else:
            return False
        return True

    def _is_older_fault_selected(self) -> bool:
        ui = self._store.ui
        view = self._store.view
        default_id = selected_fault_id(view, ui.with_mode_fields(LabState, selected_fault_id=0))
        return is_timeline_focused(ui) and selected_fault_id(view, ui) != default_id

    # ---- clicks ------------------------------------------------------------------------------------------------------

    def click(self, click: Click) -> None:
        """Select the clicked event or fault, or else a node. Only the latter changes the target of the fault keys."""
        if click.pane in LOG_PANES:
            self._click_event(click)
        elif click.pane == "faultlist":
            self._click_fault(click)
        else:
            self._click_node(click)

    def _click_event(self, click: Click) -> None:
        if click.click_count > 1:
            return  # the first click has scrolled the list, so another event is under the pointer
        for pane in self._dashboard.visible_panes(click.pane):
            if group_id := find_clicked_event(self._store.view, self._store.ui, click, pane):
                self._store.dispatch(LogGroupSelected(group_id))

    def _click_fault(self, click: Click) -> None:
        if found := _FAULT_ROW.match(click.text):
            self._select_fault(int(found[1]))
            if click.click_count == 2:
                self._open_inspector()

    def _click_node(self, click: Click) -> None:
        """Select the card, φ cell or node nearest to the click, and inspect the node after a double click."""
        if node := self._find_card(click) or find_nearest_node(click.text, click.column, self._store.view.nodes):
            self._node_selected_us = self._store.view.latest_event_us
            if click.pane == "phipicture":
                self._move_peer(0)  # keep the observer, and let the cursor select the peer
            state = replace(self._state, selected_node=node)
            if click.pane == "phi" and (peer := self._find_phi_column(click)) not in ("", node):
                state = replace(state, observer_node=node, selected_node=peer, pinned_pair=None)
            self._store.dispatch(r.StateChanged(state))
            if click.click_count == 2:
                self._open_inspector()

    def _find_card(self, click: Click) -> NodeId:
        ui = self._store.ui
        if click.pane != "topology" or ui.screen == "messages" or is_topology_maximized(ui):
            return ""
        pane = self._dashboard.visible_panes("topology")[0]
        picture = self.scene_builder(self._store.view, ui).draw(pane.content_width, pane.content_height)
        return picture.node_at(click.column - pane.framed, click.line - pane.framed)

    def _find_phi_column(self, click: Click) -> NodeId:
        """Return the node in whose column of the φ matrix a click is, or "" if it is not on a number."""
        view = self._store.view
        pane = self._dashboard.visible_panes("phi")[0]
        header, *body = phi.rows(view, self._store.ui, pane.content_width, pane.content_height)
        # Line 0 is the border, and line 1 the header. A row of the matrix starts with its observer's label.
        labels = {line: row[0].text.strip() for line, row in enumerate(body, 2) if row}
        is_cell = labels.get(click.line) in view.nodes and click.column > phi.LABEL_WIDTH
        return find_nearest_node(text_of([header]), click.column - pane.framed, view.nodes) if is_cell else ""


def find_nearest_node(text: str, column: int, nodes: Container[NodeId]) -> NodeId:
    """Return the node named nearest to `column` in a row of text, or ""."""
    named = [(abs(match.start() - column), match.group()) for match in re.finditer(r"\bn\d+\b", text)]
    known = [pair for pair in named if pair[1] in nodes]
    return min(known)[1] if known else ""
