"""`faultline debug --live` without the full-screen UI: runs commands against a lab that is frozen between them.

The lab is always shut down and cleaned up when the command exits.
"""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Coroutine, Iterator, Sequence
from concurrent.futures import Future
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, TypeVar

from cluster.causes.reader import Answer, Write
from cluster.core.types import Micros
from cluster.telemetry.control import LabSpec
from tui.cli.debug_lines import answered, drawn_svg
from tui.cli.exits import GOOD, complain

if TYPE_CHECKING:
    from cluster.causes.recorded_run import RecordedRun
    from cluster.session.debugging import LiveDebugger

T = TypeVar("T")


def answer_live(spec: LabSpec, for_us: Micros, asked: Sequence[str], help: str, write: Write, *, as_json: bool) -> int:
    """Start a lab, run the commands in `asked` against it, and return the exit code."""
    with _run_lab_in_thread(spec, write, for_us) as debugger:
        code = answered(debugger, asked, "live", help, as_json=as_json)
        if debugger.run.gaps:
            complain(debugger.run.gaps, GOOD)
        return code


@contextmanager
def _run_lab_in_thread(spec: LabSpec, write: Write, for_us: Micros) -> Iterator[_Answering]:
    """Run a lab on a background thread, so that its events are received while the prompt waits for input."""
    from cluster.session.debugging import debugging

    ready: Future[LiveDebugger] = Future()
    loop = asyncio.new_event_loop()
    stop = asyncio.Event()

    async def live() -> None:
        try:
            async with debugging(spec, write, for_us) as debugger:
                debugger.formats["svg"] = drawn_svg
                ready.set_result(debugger)
                await stop.wait()
        except Exception as error:
            if ready.done():
                raise
            ready.set_exception(error)

    thread = threading.Thread(target=loop.run_until_complete, args=(live(),), name="lab")
    thread.start()
    try:
        yield _Answering(ready.result(), loop)
    finally:
        loop.call_soon_threadsafe(stop.set)
        thread.join()
        loop.close()


class _Answering:
    """A blocking adapter for a `LiveDebugger` that runs on another thread's event loop."""

    def __init__(self, debugger: LiveDebugger, loop: asyncio.AbstractEventLoop) -> None:
        self._debugger = debugger
        self._loop = loop

    @property
    def run(self) -> RecordedRun:
        return self._debugger.run

    @property
    def step(self) -> int:
        return self._debugger.step

    def answer(self, text: str) -> Answer:
        return self._wait(self._debugger.ask(text))

    def judge(self) -> None:
        """Heal the lab, so that the final checks run before the verdict is reported."""
        self._wait(self._debugger.heal())

    def _wait(self, what: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(what, self._loop).result()
