"""A living cluster on the screen of the debugger: it stands while somebody looks, and goes on when told to.

Law 1: the words are those of `faultline debug --live --do`, and so are the answers.
Law 2: the picture is drawn anew while the cluster goes on, more seldom the longer that takes: no key waits for it.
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

_DRAWN_EVERY_S: Final = 0.5  # nobody reads rows that change more often
_SHARE: Final = 8  # of the time goes into drawing: one part of so many
STANDS = "live cluster: FROZEN"
GOES_ON = "live cluster: running"
GONE = "live cluster: stopped"
_GOES: Final = (lines.To, lines.Go, lines.Move)


class LiveDebugRun:
    """As `DebugRun`. `play()` for as long as somebody looks."""

    def __init__(self, debugger: LiveDebugger) -> None:
        self._debugger = debugger
        self._busy = asyncio.Lock()
        self._drawing = Lock()  # somebody may ask while it is drawn anew
        self._picture = Diagram(debugger.run.story)
        self.changed: Callable[[DebugView], None] = lambda view: None
        self.view = DebugView(source=STANDS, futures=(self._drawn(),), living=True)
        self.began = debugger.step

    async def play(self) -> None:
        """Law 2."""
        while not self._debugger.lost:
            wait_s = _DRAWN_EVERY_S
            if self._debugger.run.played != self.view.future.steps:
                began_s = time.monotonic()
                self._tell(futures=(await asyncio.to_thread(self._drawn),))
                wait_s = max(wait_s, _SHARE * (time.monotonic() - began_s))
            stood_s = self._debugger.view.stood_us // SECOND
            source = f"{STANDS} {stood_s} s" if self._debugger.view.frozen else GOES_ON
            if source != self.view.source:
                self._tell(source=source)
            await asyncio.sleep(wait_s)
        self._tell(source=GONE, asked="the cluster stopped", answer=(self._debugger.lost,), reasons=())

    def _drawn(self) -> Future:
        """A story that forgot its beginning is another one."""
        with self._drawing:
            run = self._debugger.run
            if self._picture.story is not run.story:
                self._picture = Diagram(run.story)
            return drawn(run, self._debugger.held, self._picture)

    def _tell(self, **fields: object) -> None:
        self.view = replace(self.view, **fields)
        self.changed(self.view)

    def forget(self) -> None:
        """The last answer has been read."""
        if self.view.asked:
            self._tell(**NO_ANSWER)

    def end(self) -> bool:
        """Whoever waits for something to happen waits no more: everything stands. Whether it went on."""
        return self._debugger.halt()

    async def ask(self, line: str, step: int) -> Destination | None:
        """Of the place where somebody stands in the picture; what changes the cluster does so at its newest step.

        Raises `UsageError`, and `EnvironmentFailed` for a file that cannot be written, or when the lab is gone.
        """
        asked = lines.read(line)
        debugger = self._debugger
        self._tell(busy=line, **({"ends": True, **NO_ANSWER} if isinstance(asked, _GOES) else {"ends": False}))
        try:
            async with self._busy:
                if not isinstance(asked, (*_GOES, lines.LabCommand, lines.Undo, lines.Drop)):
                    debugger.step = min(step, debugger.run.played)
                answer = await debugger.ask(line)
                self._tell(futures=(await asyncio.to_thread(self._drawn),))
        except OSError as error:
            raise EnvironmentFailed(f"{error.filename}: {error.strerror}") from error
        finally:
            self._tell(busy="")
        newest = not debugger.held and answer.step >= debugger.run.played
        if isinstance(asked, _GOES) and not newest:  # the picture says what it stands at
            self._tell(**NO_ANSWER)
        else:
            hits = tuple([Reason(hit.step, hit.text, hit.message) for hit in answer.hits])
            self._tell(asked=line, answer=answer.text, reasons=answer.reasons if isinstance(asked, lines.Why) else hits)
        return (
            Destination(answer.step, next(iter(debugger.held), 0), newest)
            if isinstance(asked, (*_GOES, lines.LabCommand))
            else None
        )
