"""Implements `--share`, which lets browsers see a read-only mirror of the dashboard at a secret URL.

Like other dashboard features, sharing is a `Mode`. It has no screen of its own, only a key that opens a dialog with
the link.
"""

import asyncio
from pathlib import Path
from typing import cast

from cluster.telemetry.event_types.traffic import PHASE_FAILED
from tui.app import FaultlineApp
from tui.shell.action import Action
from tui.shell.controller import Context, Controller, QuitNotice
from tui.shell.mode import Footer, Mode
from tui.state import ModeState, UiState
from tui.web.host.caption import CaptionWriter
from tui.web.host.mirror import Mirror
from tui.web.links import Link, LinkTable
from tui.widgets.drawing.spans import count

# A lab changes with every frame, which is too often to read, and to send to every viewer.
CAPTION_INTERVAL_S = 0.25
SHARE_ACTION = Action(
    name="share",
    scope="global",
    keys=("ctrl+l",),
    key_label="ctrl+l",
    group="tool",
    label="Links",
    description="Show, copy or revoke the browser links. Viewers do not see this dialog.",
    keywords="share viewers",
)


class ShareState(ModeState, frozen=True):
    """The number of connected viewers."""

    viewers: int = 0


class ShareController(Controller):
    """Opens the dialog that shows the link, and keeps the viewer count and the viewers' caption up to date."""

    def __init__(self, context: Context, links: LinkTable, link: Link) -> None:
        super().__init__(context)
        self._links = links
        self._link = link
        self._captions = CaptionWriter(context.store, context.modes)
        self._caption_timer: asyncio.TimerHandle | None = None

    def start(self) -> None:
        self._links.listen(self._refresh)
        self._links.listen(self._schedule_caption)
        self._store.listen(self._schedule_caption)
        self._refresh()
        self.run_action(SHARE_ACTION)

    def run_action(self, action: Action, key: str = "") -> None:
        self._dashboard.open("share", self._link)

    def quit_notice(self) -> QuitNotice:
        if not self._link.token:
            return QuitNotice()
        if self._store.ui.mode == "LIVE" and self._store.view.traffic.phase == PHASE_FAILED:
            return QuitNotice()  # the dashboard is quitting by itself, to print the run's error
        viewers = count(len(self._link.viewers), "viewer")
        return QuitNotice(f"Sharing will end, and the link will stop working ({viewers}).")

    def _refresh(self) -> None:
        ui = self._store.ui.with_mode_state(ShareState(len(self._link.viewers)))
        self._store.set_ui_fields(records=ui.records)
        self._dashboard.request_frame()  # the dialog reads the link directly

    def _schedule_caption(self) -> None:
        if self._link.viewers and self._caption_timer is None:
            self._caption_timer = asyncio.get_running_loop().call_later(CAPTION_INTERVAL_S, self._send_caption)

    def _send_caption(self) -> None:
        self._caption_timer = None
        if self._link.viewers:
            page = self._captions.build_page()
            for viewer in self._link.viewers:
                viewer.set_page(page)


class MirrorMode(Mode[ShareController]):
    """Adds the mirror's link to the table `links`, and opens the dialog at startup."""

    name = "share"
    screens = {}
    overlays = {"share": "tui.web.host.dialog:LinksDialog"}
    stylesheet = Path(__file__).with_name("styles.tcss")
    actions = (SHARE_ACTION,)

    def __init__(self, links: LinkTable) -> None:
        self._links = links
        self._mirror = Mirror()
        self.link = links.add("viewers", self._mirror.connect)

    def create_controller(self, context: Context) -> ShareController:
        self._mirror.attach(cast("FaultlineApp", context.dashboard))
        return ShareController(context, self._links, self.link)

    def footer(self, ui: UiState) -> Footer:
        return Footer(({"share": 1},), labels={"share": (count(ui.mode_state(ShareState).viewers, "viewer"),)})
