"""Runs the dashboard against a fake session and inspects its panes."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from textual.pilot import Pilot

from cluster.telemetry.view import ClusterView
from tests.tui.fake_session import FakeSession
from tests.tui.sample_raft_gossip import healthy
from tests.tui.stub_panes import STUB_SELECTORS
from tui.app import FaultlineApp
from tui.state import UiState
from tui.tools.screenshots.capture import wait_until_painted
from tui.widgets.rows import RowPane

Stage = tuple[FaultlineApp, FakeSession, Pilot[None]]


@asynccontextmanager
async def dashboard(
    ui: UiState | None = None,
    *,
    session: FakeSession | None = None,
    view: ClusterView | None = None,
    size: tuple[int, int] = (120, 36),
    selectors: dict[str, object] | None = None,
) -> AsyncIterator[Stage]:
    session = session or FakeSession()
    app = FaultlineApp(session, view or healthy(), ui or UiState(), renderers={**STUB_SELECTORS, **(selectors or {})})  # type: ignore[arg-type]
    async with app.run_test(size=size, notifications=True) as pilot:
        await painted(pilot)
        yield app, session, pilot


async def painted(pilot: Pilot[None]) -> None:
    """Wait until all messages are handled and no repaint is pending."""
    app = pilot.app
    assert isinstance(app, FaultlineApp)
    await wait_until_painted(app, pilot)


async def until(pilot: Pilot[None], condition: Callable[[], object]) -> None:
    """Wait for a condition, and then for the repaint. A screen that a worker has just pushed has no panes yet."""
    while not (pilot.app.screen.is_mounted and condition()):
        await pilot.pause()
    await painted(pilot)


def text_of(app: FaultlineApp, pane: str) -> str:
    return "\n".join(app.screen.query_one(f"#{pane}", RowPane).text_rows())


def visible(app: FaultlineApp) -> set[str]:
    return {pane.pane for pane in app.screen.query(".framed").results(RowPane) if pane.display and pane.size.width > 0}


def toasts(app: FaultlineApp) -> list[str]:
    return [notification.message for notification in app._notifications]
