"""The Gossip screen: the picture of a rumor's spread, or the lag matrix if that has the focus."""

from tui.modes.lab.screens.base import OnePaneScreen
from tui.shell.painting.painter import Pane


class GossipScreen(OnePaneScreen):
    PANES = (Pane("wave", "GOSSIP"), Pane("lag", "LAG  heartbeats behind"))
    NARRATION_BAR_ID = "gossipnarrator"
    PICTURE_NAME = "rumor"
