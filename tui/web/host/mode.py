"""Implements `--share`, which lets browsers see a read-only mirror of the dashboard at a secret URL.

Like other dashboard features, sharing is a `Mode`. It has no screen of its own, only a key that opens a dialog with
the link.
"""

from pathlib import Path
from typing import cast

from cluster.telemetry.event_types.traffic import PHASE_FAILED
from cluster.text.plaintext import mask_controls
from tui.app import FaultlineApp
from tui.shell.action import Action
from tui.shell.controller import Context, Controller, QuitNotice
from tui.shell.mode import Footer, Mode
from tui.state import ModeState, UiState
from tui.web.host.mirror import Mirror
from tui.web.links import Link, LinkTable
from tui.web.messages import Page
from tui.widgets.drawing.spans import count
lazy from tui.modes.talk.panes import caption
lazy from tui.modes.talk.view import TalkView

_CAPTION_WIDTH = 1_000  # enough that no text is cut
_CAPTION_HEIGHT = 4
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

    def start(self) -> None:
        self._links.listen(self._refresh)
        self._links.listen(self._send_caption)
        self._store.listen(self._send_caption)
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

    def _send_caption(self) -> None:
        if self._link.viewers:
            page = Page(caption=self._read_caption())
            for viewer in self._link.viewers:
                viewer.set_page(page)

    def _read_caption(self) -> str:
        if self._store.ui.screen != "talk":
            return ""
        rows = caption.rows(self._store.mode_view(TalkView), self._store.ui, _CAPTION_WIDTH, _CAPTION_HEIGHT)
        return mask_controls(" ".join(word for row in rows for word in "".join(text for text, _ in row).split()))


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
