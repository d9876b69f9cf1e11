"""`LabMode`: declares the dashboard's screens, panes, keys and help for a live or replayed cluster."""

from pathlib import Path

from tui.modes.lab import keys
from tui.modes.lab.footer import build_footer
from tui.modes.lab.state import LabState
from tui.shell.controller import Context
from tui.shell.mode import Footer, Mode, ModeHelp
from tui.state import UiState
lazy from tui.modes.lab.controller import LabController
lazy from tui.modes.lab.legend import legend_for_screen
lazy from tui.modes.lab.main_keys import choose_main_keys


class LabMode(Mode["LabController"]):
    """A live or replayed cluster, with the keys that inject and heal faults."""

    name = "lab"
    screens = {
        "live": "tui.modes.lab.screens.live:LiveScreen",
        "raft": "tui.modes.lab.screens.raft:RaftScreen",
        "gossip": "tui.modes.lab.screens.gossip:GossipScreen",
        "detector": "tui.modes.lab.screens.detector:DetectorScreen",
        "faults": "tui.modes.lab.screens.faults:FaultsScreen",
    }
    overlays = {"inspect": "tui.modes.lab.screens.inspector:InspectorScreen"}
    # The IDs of the panes that change on every frame.
    animated_panes = frozenset({"metrics", "leaders", "phichart"})
    # The IDs of the panes with a cell for each pair of nodes. They are repainted less often in a large cluster.
    matrix_panes = frozenset({"topology", "phi", "lag"})
    # The sentences are among these so that they describe the same moment as their pictures.
    scrolling_panes = frozenset({"raft_logs", "raftnarrator", "phipicture", "philearning", "phinarrator"})
    panes = {
        "phichart": "tui.modes.lab.panes.detector.chart",
        "philearning": "tui.modes.lab.panes.detector.learning",
        "phinarrator": "tui.modes.lab.panes.detector.description",
        "phipicture": "tui.modes.lab.panes.detector.picture",
        "events": "tui.modes.lab.panes.events",
        "story": "tui.modes.lab.panes.story",
        "faultlist": "tui.modes.lab.panes.faults.timeline",
        "faultnarrator": "tui.modes.lab.panes.faults.narration",
        "journal": "tui.modes.lab.panes.faults.journal",
        "gossipnarrator": "tui.modes.lab.panes.gossip.description",
        "lag": "tui.modes.lab.panes.gossip.lag",
        "wave": "tui.modes.lab.panes.gossip.picture",
        "inspector": "tui.modes.lab.panes.inspector",
        "metrics": "tui.modes.lab.panes.live.metrics",
        "nodes": "tui.modes.lab.panes.live.nodes",
        "phi": "tui.modes.lab.panes.live.phi",
        "topology": "tui.modes.lab.panes.live.topology",
        "narrator": "tui.modes.lab.panes.narrator",
        "pulse": "tui.modes.lab.panes.summary_bar",
        "raft_logs": "tui.modes.lab.panes.raft.logs",
        "raftnarrator": "tui.modes.lab.panes.raft.narration",
        "progress": "tui.modes.lab.panes.raft.progress",
        "leaders": "tui.modes.lab.panes.leader_timeline",
        "title": "tui.modes.lab.panes.title",
        "why": "tui.modes.lab.panes.why",
    }
    stylesheet = Path(__file__).with_name("styles.tcss")
    actions = keys.ACTIONS
    topics = keys.HELP_HEADING_BY_GROUP

    def create_controller(self, context: Context) -> LabController:
        return LabController(context)

    def scopes(self, ui: UiState) -> frozenset[str]:
        scopes = keys.DETECTOR_SCREEN_SCOPES if ui.screen == "detector" else keys.LAB_SCREEN_SCOPES
        return scopes | {keys.ZONES_SCOPE} if ui.mode_state(LabState).has_zones else scopes

    def footer(self, ui: UiState) -> Footer:
        return build_footer(ui)

    def help(self, ui: UiState) -> ModeHelp:
        return ModeHelp(legend_for_screen(ui), lists_commands=not ui.observer, main_keys=choose_main_keys(ui))
