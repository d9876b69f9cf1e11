"""`PollingTimeline`: keeps the sequence diagram of a lab up to date while the lab keeps running.

A subclass builds the trace: `BuiltinLabTimeline` for the built-in nodes, and `UserNodeTimeline` for user-supplied
nodes.
"""

import asyncio
import time
from collections.abc import Callable
from typing import Any, Final

from msgspec.structs import replace

from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.diagrams.diagram import Diagram
from tui.modes.debugger.run import DebugRun, build_branch
from tui.modes.debugger.view import Branch

REDRAW_INTERVAL_S = 0.5  # the minimum interval between periodic redraws
FIRST_DRAW_INTERVAL_S = 0.05  # replaces `REDRAW_INTERVAL_S` while a visible timeline has no rows yet
# A hidden timeline is redrawn once it lags by this many steps, so that opening it never has a long backlog to draw.
HIDDEN_LAG_STEPS = 3_000
# Redrawing a visible timeline takes at most 1/8 of the dashboard's time.
_REDRAW_TIME_DIVISOR: Final = 8


class PollingTimeline(DebugRun):
    """Redraws the trace of `debugger.run` as it grows. `is_shown` returns whether the timeline is on screen."""

    def __init__(self, debugger: ReadOnlyDebugger[Any], is_shown: Callable[[], bool]) -> None:
        self._is_shown = is_shown
        self._diagram = Diagram(debugger.run.trace)
        super().__init__(debugger, "")
        self.view = replace(self.view, is_live=True)

    async def advance(self) -> None:
        """Call `refresh` periodically until canceled."""
        while True:
            began_s = time.monotonic()
            await self.refresh()
            waits_for_first = self._is_shown() and not self.view.branch.rows
            busy_s = time.monotonic() - began_s
            await asyncio.sleep(
                FIRST_DRAW_INTERVAL_S
                if waits_for_first
                else max(REDRAW_INTERVAL_S, _REDRAW_TIME_DIVISOR * busy_s if self._is_shown() else 0)
            )

    async def refresh(self) -> None:
        """Extend the trace, and redraw the timeline if it is shown or lags far behind."""
        async with self._debugger_lock:
            await self._extend_trace()
            lag_steps = self._debugger.run.steps_available - self.view.branch.step_count
            if not self._is_shown() and lag_steps < HIDDEN_LAG_STEPS:
                return
            await self._redraw_if_changed()
            if (status := self._describe_lab_status()) != self.view.description:
                self._update_view(description=status)

    async def _extend_trace(self) -> None:
        """Append the queued messages and events to the trace."""
        raise NotImplementedError

    def _describe_lab_status(self) -> str:
        """Return the lab's status for the title bar, such as "lab frozen"."""
        raise NotImplementedError

    async def _redraw_if_changed(self) -> None:
        if self._has_trace_changed():
            await self._redraw()

    def _has_trace_changed(self) -> bool:
        """Return whether the trace has grown or been replaced since it was last drawn."""
        run = self._debugger.run
        drawn = self.view.branch
        return run.steps_available != drawn.step_count or run.trace is not drawn.trace

    def _build_branches(self) -> tuple[Branch, ...]:
        return (self._build_branch(),)  # unlike a simulation, a lab has no alternative branches

    def _build_branch(self) -> Branch:
        """Return the trace so far with its diagram rows, as the `Branch` that the screen draws."""
        run = self._debugger.run
        if self._diagram.trace is not run.trace:  # the trace was restarted, or its older half was discarded
            self._diagram = Diagram(run.trace)
        return build_branch(run, diagram=self._diagram)
