"""`serve_team_drill`: runs a team drill and its web server for the duration of a block."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import Any

from textual.theme import BUILTIN_THEMES

from tui.shell.config import AUTO
from tui.web.drill.shared import SharedDrill
from tui.web.drill.site import DrillSite
from tui.web.server import serve
from tui.web.settings import ShareSettings
from tui.widgets.themes import FAULTLINE, THEMES, ThemeStyles, find_theme


def load_styles(theme: str) -> ThemeStyles:
    """Return the styles of a theme, or of the default theme for "" and "auto". Raise `UsageError` if it is unknown."""
    themes = {**BUILTIN_THEMES, **{own.name: own for own in THEMES}, AUTO: FAULTLINE}
    return ThemeStyles(themes[find_theme(theme or AUTO, themes)])


@asynccontextmanager
async def serve_team_drill(
    shared: SharedDrill, settings: ShareSettings, styles: ThemeStyles, on_error: Callable[[Exception], None]
) -> AsyncIterator[DrillSite]:
    """Serve the drill, which runs once someone starts it. Leaving the block cancels a drill that is still running.

    `on_error` receives unexpected exceptions, such as a failure to save the result. The site stays up after them, so
    that the team can still download its documents.
    """
    running: set[asyncio.Task[None]] = set()

    def finish(task: asyncio.Task[None]) -> None:
        running.discard(task)
        if not task.cancelled() and isinstance(error := task.exception(), Exception):
            on_error(error)

    def spawn(work: Coroutine[Any, Any, None]) -> None:
        task = asyncio.create_task(work)
        running.add(task)
        task.add_done_callback(finish)

    async with serve(settings, on_error=on_error) as table:
        site = DrillSite(shared, table, styles, spawn)
        spawn(site.redraw_on_change())
        spawn(shared.run_when_started())
        try:
            yield site
        finally:
            while running:
                for task in running:
                    task.cancel()
                await asyncio.wait(set(running))
