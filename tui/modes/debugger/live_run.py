"""The debugger's run for a live cluster, which stays frozen until the user resumes it.

Commands and their output are those of `faultline debug --live --do`. While the cluster runs, the diagram is rebuilt
in a thread, less often the longer that takes, so that input stays responsive.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from threading import Lock
from typing import Final

from msgspec.structs import replace

from cluster.causes import lines
from cluster.causes.diagram import Diagram
from cluster.causes.reasons import Reason
from cluster.core.errors import EnvironmentFailed
from cluster.core.types import SECOND
from cluster.session.debugging import LiveDebugger
from tui.modes.debugger.run import NO_ANSWER, Destination, drawn
from tui.modes.debugger.view import DebugView, Future

_REDRAW_S: Final = 0.5  # faster updates would be unreadable
_TIME_SHARE: Final = 8  # redrawing takes at most one part in this many of the time
STANDS = "live cluster: FROZEN"
GOES_ON = "live cluster: running"
GONE = "live cluster: stopped"
_RESUMING_COMMANDS: Final = (lines.To, lines.Go, lines.Move)


class LiveDebugRun:
    """The counterpart of `DebugRun` for a live cluster."""

    def __init__(self, debugger: LiveDebugger) -> None:
        self._debugger = debugger
        self._busy = asyncio.Lock()
        self._drawing = Lock()  # `ask` and `play` may redraw at the same time
        self._diagram = Diagram(debugger.run.story)
        self.changed: Callable[[DebugView], None] = lambda view: None
        self.view = DebugView(source=STANDS, futures=(self._build_branch(),), living=True)
        self.began = debugger.step

    async def play(self) -> None:
        """Keep the diagram and the status up to date until canceled or until the cluster stops."""
        while not self._debugger.lost:
            wait_s = _REDRAW_S
            if self._debugger.run.played != self.view.future.steps:
                began_s = time.monotonic()
                self._update_view(futures=(await asyncio.to_thread(self._build_branch),))
                wait_s = max(wait_s, _TIME_SHARE * (time.monotonic() - began_s))
            frozen_s = self._debugger.view.stood_us // SECOND
            source = f"{STANDS} {frozen_s} s" if self._debugger.view.frozen else GOES_ON
            if source != self.view.source:
                self._update_view(source=source)
            await asyncio.sleep(wait_s)
        self._update_view(source=GONE, asked="the cluster stopped", answer=(self._debugger.lost,), reasons=())

    def _build_branch(self) -> Future:
        """Build the branch view, with a new diagram if the trace has discarded its oldest steps."""
        with self._drawing:
            run = self._debugger.run
            if self._diagram.story is not run.story:
                self._diagram = Diagram(run.story)
            return drawn(run, self._debugger.held, self._diagram)

    def _update_view(self, **fields: object) -> None:
        self.view = replace(self.view, **fields)
        self.changed(self.view)

    def forget(self) -> None:
        """Clear the output of the last command."""
        if self.view.asked:
            self._update_view(**NO_ANSWER)

    def end(self) -> bool:
        """Freeze the cluster, ending any command that waits for an event. Return whether it was running."""
        return self._debugger.halt()

    async def ask(self, line: str, step: int) -> Destination | None:
        """Run a command and return the position to select, if any.

        Queries apply to `step`. Commands that change the cluster apply to its latest step.

        Raises `UsageError`, and `EnvironmentFailed` for a file that cannot be written, or when the lab is gone.
        """
        asked = lines.read(line)
        debugger = self._debugger
        self._update_view(
            busy=line, **({"ends": True, **NO_ANSWER} if isinstance(asked, _RESUMING_COMMANDS) else {"ends": False})
        )
        try:
            async with self._busy:
                if not isinstance(asked, (*_RESUMING_COMMANDS, lines.LabCommand, lines.Undo, lines.Drop)):
                    debugger.step = min(step, debugger.run.played)
                answer = await debugger.ask(line)
                self._update_view(futures=(await asyncio.to_thread(self._build_branch),))
        except OSError as error:
            raise EnvironmentFailed(f"{error.filename}: {error.strerror}") from error
        finally:
            self._update_view(busy="")
        newest = not debugger.held and answer.step >= debugger.run.played
        if isinstance(asked, _RESUMING_COMMANDS) and not newest:  # the diagram shows where the cluster stopped
            self._update_view(**NO_ANSWER)
        else:
            hits = tuple([Reason(hit.step, hit.text, hit.message) for hit in answer.hits])
            self._update_view(
                asked=line, answer=answer.text, reasons=answer.reasons if isinstance(asked, lines.Why) else hits
            )
        return (
            Destination(answer.step, next(iter(debugger.held), 0), newest)
            if isinstance(asked, (*_RESUMING_COMMANDS, lines.LabCommand))
            else None
        )
