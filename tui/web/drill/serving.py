"""`serve_team_drill`: runs a team drill and its web server for the duration of an `async with` block."""

import asyncio
from collections.abc import AsyncIterator, Callable, Coroutine
from contextlib import asynccontextmanager
from typing import Any

from tui.web.drill.shared import SharedDrill
from tui.web.drill.site import DrillSite
from tui.web.limits import Limits
from tui.web.server import serve
from tui.web.settings import ShareSettings
from tui.widgets.themes import ThemeStyles


@asynccontextmanager
async def serve_team_drill(
    shared: SharedDrill,
    settings: ShareSettings,
    styles: ThemeStyles,
    on_error: Callable[[Exception], None],
    limits: Limits | None = None,
) -> AsyncIterator[DrillSite]:
    """Serve the drill, which runs once someone starts it. Leaving the block cancels a drill that is still running.

    `on_error` receives unexpected exceptions, such as a failure to save the result. The site stays up after them, so
    that the team can still download the post-mortem and the timeline.
    """
    running: set[asyncio.Task[None]] = set()

    async def report_errors(work: Coroutine[Any, Any, None]) -> None:
        try:
            await work
        except Exception as error:  # noqa: BLE001 (one failure must not disconnect the team)
            on_error(error)

    def spawn(work: Coroutine[Any, Any, None]) -> None:
        if is_closing:
            work.close()
            return
        task = tasks.create_task(report_errors(work))
        running.add(task)
        task.add_done_callback(running.discard)
        task.add_done_callback(lambda _: work.close())  # a task that is cancelled at once never starts `work`

    is_closing = False
    async with serve(settings, limits, on_error) as table, asyncio.TaskGroup() as tasks:
        site = DrillSite(shared, table, styles, spawn)
        spawn(site.redraw_on_change())
        spawn(shared.run_when_started())
        try:
            yield site
        finally:
            is_closing = True
            for task in running:
                task.cancel()
