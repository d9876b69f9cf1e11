"""Revocable links through which other people open a shared faultline session in a browser.

Each link is for one role or person.

Invariants:
- A token appears only in the fragment of `Link.url`. Browsers do not send fragments in HTTP requests, so proxies cannot
  log it.
- A connection replaces another only if it has both the same token and the same secret tab ID.
"""

import hashlib
import secrets
from collections import deque
from collections.abc import Callable, Mapping
from typing import Final

from tui.web.limits import Limits, RateLimiter
from tui.web.messages import CloseCode
from tui.web.viewer import Connection, Handler, Tab, Viewer

TOKEN_BYTES: Final = 16
# How many revoked tokens are remembered. An older revoked token is reported as invalid instead of as revoked.
REVOKED_TOKENS_MAX: Final = 1_000

# A callback that runs when a viewer connects. It chooses what the viewer sees (with `Viewer.show` and
# `Viewer.set_page`), and returns the handler for the viewer's input.
Connect = Callable[[Viewer], Handler]
# Returns the content of a file, or None if it is not available now.
Download = Callable[[], bytes | None]


class Link:
    """The access of one role or person. Create it with `LinkTable.add`.

    Attributes:
        label: The name under which the host sees the link.
        connect: Called for each new viewer.
        downloads: The files that the link's token can download, by file name.
        viewers_max: The number of viewers that may use the link at once.
        viewers: The connected viewers, oldest first.
    """

    def __init__(
        self, table: LinkTable, label: str, connect: Connect, downloads: Mapping[str, Download], viewers_max: int
    ) -> None:
        self._table = table
        self.label = label
        self.connect = connect
        self.downloads = downloads
        self.viewers_max = viewers_max
        self.viewers: list[Viewer] = []
        self._tabs: dict[bytes, Tab] = {}  # by the digest of the ID, least recently connected first
        self.download_rate = RateLimiter(table.limits.downloads_per_s, table.limits.download_burst)
        self.token = secrets.token_hex(TOKEN_BYTES)  # "" after `revoke`

    @property
    def url(self) -> str:
        """The secret URL, or "" if the link is revoked."""
        return f"{self._table.base_url}#{self.token}" if self.token else ""

    def admit(self, connection: Connection, tab_id: str) -> Viewer | None:
        """Add a viewer in place of any earlier connection of its tab. Return None if there are too many viewers."""
        key = _digest(tab_id)
        tab = self._tabs.get(key) or Tab()
        for replaced in [viewer for viewer in self.viewers if viewer.tab is tab]:
            self.viewers.remove(replaced)
            replaced.close(CloseCode.REPLACED)
        if len(self.viewers) >= self.viewers_max or len(self._table.viewers) >= self._table.limits.viewers:
            return None
        viewer = Viewer(connection, tab)
        self.viewers.append(viewer)
        if tab_id:
            self._tabs.pop(key, None)
            self._tabs[key] = tab
            self._forget_old_tabs()
        return viewer

    def _forget_old_tabs(self) -> None:
        """Keep at most `viewers_max` disconnected tabs, which is enough for all viewers to reconnect at once."""
        connected = {viewer.tab for viewer in self.viewers}
        disconnected = [key for key, tab in self._tabs.items() if tab not in connected]
        for key in disconnected[: -self.viewers_max]:
            del self._tabs[key]

    def revoke(self) -> None:
        """Invalidate the token and disconnect the link's viewers."""
        self._replace_token("")

    def renew(self) -> None:
        """Revoke the current token, if any, and issue a new one."""
        self._replace_token(secrets.token_hex(TOKEN_BYTES))

    def _replace_token(self, token: str) -> None:
        if self.token:
            self._table.record_revocation(self.token)
        self.token = token
        self._tabs.clear()
        viewers = self.viewers
        self.viewers = []
        for viewer in viewers:
            viewer.close(CloseCode.REVOKED)
        self._table.notify()


class LinkTable:
    """The links of one server. `base_url` is the URL of its page."""

    def __init__(self, base_url: str, limits: Limits) -> None:
        self.base_url = base_url
        self.limits = limits
        self.links: list[Link] = []
        self._revoked: deque[bytes] = deque(maxlen=REVOKED_TOKENS_MAX)
        self._listeners: list[Callable[[], None]] = []

    @property
    def viewers(self) -> list[Viewer]:
        """The viewers of all links."""
        return [viewer for link in self.links for viewer in link.viewers]

    def add(
        self,
        label: str,
        connect: Connect,
        *,
        downloads: Mapping[str, Download] | None = None,
        viewers_max: int | None = None,
    ) -> Link:
        """Create a link with a new token. See `Link` for the arguments."""
        link = Link(self, label, connect, {} if downloads is None else downloads, viewers_max or self.limits.viewers)
        self.links.append(link)
        self.notify()
        return link

    def find(self, token: str) -> Link | None:
        """Return the link that has this token now. The comparison takes constant time."""
        digest = _digest(token)
        matches = (link for link in self.links if link.token and secrets.compare_digest(_digest(link.token), digest))
        return next(matches, None)

    def is_revoked(self, token: str) -> bool:
        return _digest(token) in self._revoked

    def record_revocation(self, token: str) -> None:
        self._revoked.append(_digest(token))

    def listen(self, listener: Callable[[], None]) -> None:
        """Call `listener` whenever a link, a token or the set of viewers changes."""
        self._listeners.append(listener)

    def notify(self) -> None:
        for listener in self._listeners:
            listener()


def _digest(token: str) -> bytes:
    return hashlib.sha256(token.encode(errors="replace")).digest()
