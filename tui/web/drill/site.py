"""`DrillSite`: connects the browser tabs of a team drill to the members' screens.

Each member of the team gets a link and a console. For example, if Ana opens her link in two tabs, both show her
console, each at its own size. If she closes them and returns later, the console is unchanged.

Observers are anonymous. They share one link, and each of their tabs keeps its own console, even if it reconnects.

Invariant: the link alone identifies the member. No message from a browser can change the member's name or role.
"""

import asyncio
from collections.abc import Callable, Coroutine
from functools import partial
from typing import Any, Final
from weakref import WeakKeyDictionary

from scenarios.drill.model.team import Member, Role
from tui.browser.frames import Frame, build_frame
from tui.web.channel import Channel, RenderBudget
from tui.web.drill.console import BrowserConsole
from tui.web.drill.panes import ROLE_NAMES
from tui.web.drill.shared import SharedDrill
from tui.web.drill.view import OBSERVER
from tui.web.links import Link, LinkTable
from tui.web.messages import Page
from tui.web.viewer import Handler, Tab, Viewer
from tui.widgets.themes import ThemeStyles

TABS_MAX: Final = 4  # per member, except for observers
OBSERVERS_MAX: Final = 20
# The fraction of a CPU core for drawing all observers' consoles, limited so that they do not delay the responders.
OBSERVERS_CORE_SHARE: Final = 0.2
OBSERVERS_LABEL: Final = "observers"
POST_MORTEM_FILE: Final = "post-mortem.md"
TIMELINE_FILE: Final = "timeline.md"
# The pause between redrawing two consoles after a change of the drill. It lets key presses be handled in between.
REDRAW_GAP_S: Final = 0.01


class _TabHandler(Handler):
    """One browser tab. It shows its console at the tab's own size, and passes its input to the console."""

    def __init__(
        self,
        console: BrowserConsole,
        viewer: Viewer,
        render: Callable[[BrowserConsole, Viewer], Frame],
        on_close: Callable[[_TabHandler], None],
        budget: RenderBudget | None,
    ) -> None:
        self.console = console
        self.viewer = viewer
        self.channel = Channel(lambda: render(self._sized_console(), viewer), budget)
        self._on_close = on_close
        self._size = console.size

    def _sized_console(self) -> BrowserConsole:
        self.console.size = self._size
        return self.console

    def on_key(self, key: str, character: str) -> None:
        self._sized_console().press(key, character)

    def on_paste(self, text: str) -> None:
        self._sized_console().paste(text)

    def on_click(self, column: int, row: int, count: int) -> None:
        if count == 1:  # the first click of a double click has already acted
            self._sized_console().click(column, row)

    def on_wheel(self, column: int, row: int, lines: int) -> None:
        self._sized_console().scroll(lines)

    def on_swipe(self, column: int, row: int) -> None:
        self._sized_console().focus_at(column, row)

    def on_resize(self, columns: int, rows: int) -> None:
        self._size = columns, rows
        self.channel.invalidate()

    def on_disconnect(self) -> None:
        self._on_close(self)


class DrillSite:
    """Serves the drill `shared`, and adds its links to `table`.

    `spawn` runs a coroutine in the background. The caller must run `redraw_on_change` as a task.

    Attributes:
        links: The link of each member. The observers' link has the key `OBSERVER`.
        activity_token: An opaque object for detecting idle periods. It is replaced whenever input or a temporary
            message changes a console.
        on_presence: Called with a member and True when the member's first tab connects, and False when the last closes.
    """

    def __init__(
        self,
        shared: SharedDrill,
        table: LinkTable,
        styles: ThemeStyles,
        spawn: Callable[[Coroutine[Any, Any, None]], object],
    ) -> None:
        self._shared = shared
        self._table = table
        self._styles = styles
        self._spawn = spawn
        self._named: dict[str, BrowserConsole] = {}
        self._anonymous: WeakKeyDictionary[Tab, BrowserConsole] = WeakKeyDictionary()
        self._tabs: list[_TabHandler] = []
        self._observers_budget = RenderBudget(OBSERVERS_CORE_SHARE)
        self._changed = asyncio.Event()
        self._was_waiting = not shared.has_started
        self.activity_token = object()
        self.links: dict[Member, Link] = {}
        self.on_presence: Callable[[Member, bool], None] = lambda member, is_connected: None
        for member in (*shared.team.members, OBSERVER):
            self._add_link(member)
        shared.listeners.append(self._on_drill_changed)

    @property
    def errors(self) -> list[str]:
        """The distinct tracebacks of panes that could not be drawn."""
        consoles = (*self._named.values(), *(tab.console for tab in self._tabs))
        painters = (console.screen.painter for console in consoles)
        return list(dict.fromkeys(text for painter in painters for text in painter.tracebacks.values()))

    # ---- links ------------------------------------------------------------------------------------------------------

    def add_responder(self, name: str) -> Member:
        """Add a responder to the team and create a link. Raise `UsageError` if the team cannot take this name."""
        member = self._shared.team.add(name, Role.RESPONDER)
        self._add_link(member)
        self._shared.publish()
        return member

    def revoke(self, member: Member) -> None:
        """Invalidate a member's link and close the member's tabs. The console is kept in case the link is renewed."""
        self.links[member].revoke()
        self._shared.dismiss_instructor(member)

    def _add_link(self, member: Member) -> None:
        if member != OBSERVER:
            self._named[member.name] = self._create_console(member)
        self.links[member] = self._table.add(
            OBSERVERS_LABEL if member == OBSERVER else member.name,
            partial(self._connect, member),
            downloads={POST_MORTEM_FILE: self._shared.post_mortem, TIMELINE_FILE: self._shared.timeline},
            viewers_max=OBSERVERS_MAX if member == OBSERVER else TABS_MAX,
        )

    # ---- tabs -------------------------------------------------------------------------------------------------------

    def _create_console(self, member: Member) -> BrowserConsole:
        console = BrowserConsole(self._shared, member, self._spawn)
        console.on_change = partial(self._invalidate, console)
        console.on_bell = partial(self._ring_bell, console)
        return console

    def _find_console(self, member: Member, tab: Tab) -> BrowserConsole:
        if member != OBSERVER:
            return self._named[member.name]
        if tab not in self._anonymous:
            self._anonymous[tab] = self._create_console(member)
        return self._anonymous[tab]

    def _connect(self, member: Member, viewer: Viewer) -> Handler:
        console = self._find_console(member, viewer.tab)
        budget = self._observers_budget if member == OBSERVER else None
        self._tabs.append(tab := _TabHandler(console, viewer, self._render, self._disconnect, budget))
        console.sync()  # the end of the drill may have closed the prompt in which the page was typing
        viewer.set_page(self._build_web_page(console))
        viewer.show(tab.channel)
        self._shared.add_connections(member, 1)
        if self._shared.count_connections(member) == 1:
            self.on_presence(member, True)
        return tab

    def _disconnect(self, tab: _TabHandler) -> None:
        member = tab.console.member
        self._tabs.remove(tab)
        self._shared.add_connections(member, -1)
        if not self._shared.count_connections(member):
            self.on_presence(member, False)

    def _ring_bell(self, console: BrowserConsole) -> None:
        for tab in self._tabs:
            if tab.console is console and console.member.is_responder:
                tab.viewer.bell()

    def _build_web_page(self, console: BrowserConsole) -> Page:
        """Return the title, banner and buttons of the web page around a console."""
        member = console.member
        has_documents = self._shared.view.debrief is not None
        role = ROLE_NAMES[member.role]
        return Page(
            title=f"faultline drill: {member.name}",
            banner="" if member.name.lower() == role else role,
            accepts_input=True,
            is_typing=console.store.ui.prompt is not None,
            buttons=console.list_buttons(),
            downloads=(POST_MORTEM_FILE, TIMELINE_FILE) if has_documents else (),
        )

    # ---- frames -----------------------------------------------------------------------------------------------------

    def _on_drill_changed(self) -> None:
        self._changed.set()
        if self._was_waiting and self._shared.has_started:
            self._was_waiting = False
            for console in {tab.console for tab in self._tabs}:  # the others see the guide when they connect
                console.show_home_screen()

    async def redraw_on_change(self) -> None:
        """Redraw the connected consoles after each change of the drill or the team, until cancelled."""
        while True:
            await self._changed.wait()
            self._changed.clear()
            for tab in [*self._tabs]:
                tab.channel.invalidate()
                await asyncio.sleep(REDRAW_GAP_S)

    def _invalidate(self, changed: BrowserConsole) -> None:
        """Redraw a console, and the consoles of any instructors who are watching its screen."""
        self.activity_token = object()
        for tab in self._tabs:
            if tab.console is changed or tab.console.watched_responder == changed.member.name:
                tab.channel.invalidate()

    def _render(self, console: BrowserConsole, viewer: Viewer) -> Frame:
        """Return the next frame, and update the viewer's page to match it."""
        watched = self._named.get(console.watched_responder)
        rows = console.render() if watched is None else console.render_watching(watched)
        viewer.set_page(self._build_web_page(console))
        return build_frame(rows, console.size[0], self._styles)
