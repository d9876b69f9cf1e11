"""`PictureSelector`: handles the keys that select a rumor, an observer or a peer in the debugger's pictures."""

from collections.abc import Callable
from functools import partial

from msgspec.structs import replace

from cluster.core.types import NodeId, sorted_by_number
from cluster.telemetry.view import ClusterView
from tui.modes.debugger.panes.step_picture import build_picture_ui, find_cluster_view
from tui.modes.debugger.state import DebuggerState
from tui.modes.debugger.view import DebugView
from tui.modes.lab.overview import list_rumours
from tui.modes.lab.panes.detector.pair import selected_pair
from tui.modes.lab.reducer import RumourSelected
from tui.modes.lab.state import LabState
from tui.shell.reducer import StateChanged
from tui.shell.store import Store
from tui.state import UiState


class PictureSelector:
    """`handlers` has a function for each action's name."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self.handlers: dict[str, Callable[[], None]] = {
            "step-older-rumour": partial(self._move_rumour, 1),
            "step-newer-rumour": partial(self._move_rumour, -1),
            "step-previous-peer": partial(self._move_pair, peer_offset=-1),
            "step-next-peer": partial(self._move_pair, peer_offset=1),
            "step-previous-observer": partial(self._move_pair, observer_offset=-1),
            "step-next-observer": partial(self._move_pair, observer_offset=1),
            "step-auto-pair": partial(
                self._select, "the pair is already selected automatically", observer_node="", selected_node=""
            ),
        }

    @property
    def _cluster(self) -> ClusterView:
        return find_cluster_view(self._store.mode_view(DebugView), self._store.ui)

    @property
    def _picture_ui(self) -> UiState:
        return build_picture_ui(self._store.mode_view(DebugView), self._store.ui)

    def _move_rumour(self, offset: int) -> None:
        moved = RumourSelected(offset, len(list_rumours(self._cluster))).apply(self._picture_ui)
        self._select("no further rumor at this step", rumour_index=moved.mode_state(LabState).rumour_index)

    def _move_pair(self, *, observer_offset: int = 0, peer_offset: int = 0) -> None:
        pair = selected_pair(self._cluster, self._picture_ui)
        if pair is not None:
            observer = self._find_neighbour(pair.observer, observer_offset, skipped=pair.peer)
            peer = self._find_neighbour(pair.peer, peer_offset, skipped=pair.observer)
            self._select("no other node to select", observer_node=observer, selected_node=peer)

    def _find_neighbour(self, node: NodeId, offset: int, skipped: NodeId) -> NodeId:
        nodes = sorted_by_number(self._cluster.nodes.keys() - {skipped})
        return nodes[(nodes.index(node) + offset) % len(nodes)]

    def _select(self, notice_if_unchanged: str, **fields: object) -> None:
        state = self._store.ui.mode_state(DebuggerState)
        selection = replace(state.picture_selection, **fields)
        notice = notice_if_unchanged if selection == state.picture_selection else ""
        self._store.dispatch(StateChanged(replace(state, picture_selection=selection, notice=notice)))
