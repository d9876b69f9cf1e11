"""`faultline debug --live` without a screen: a lab of its own, which stands while lines are answered.

Law 1: whatever happens, the lab ends with the command, and nothing of it is left.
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
    """Returns the exit code: that of the judges when all was answered."""
    with _lab(spec, write, for_us) as debugger:
        code = answered(debugger, asked, "live", help, as_json=as_json)
        if debugger.run.gaps:
            complain(debugger.run.gaps, GOOD)
        return code


@contextmanager
def _lab(spec: LabSpec, write: Write, for_us: Micros) -> Iterator[_Answering]:
    """In a thread of its own: the lab is heard also while somebody thinks of the next line."""
    from cluster.session.debugging import debugging

    ready: Future[LiveDebugger] = Future()
    loop = asyncio.new_event_loop()
    over = asyncio.Event()

    async def live() -> None:
        try:
            async with debugging(spec, write, for_us) as debugger:
                debugger.formats["svg"] = drawn_svg
                ready.set_result(debugger)
                await over.wait()
        except Exception as error:
            if ready.done():
                raise
            ready.set_exception(error)

    thread = threading.Thread(target=loop.run_until_complete, args=(live(),), name="lab")
    thread.start()
    try:
        yield _Answering(ready.result(), loop)
    finally:
        loop.call_soon_threadsafe(over.set)
        thread.join()
        loop.close()


class _Answering:
    """A debugger whose answers are waited for."""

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
        """Before it is told whether a law was broken."""
        self._wait(self._debugger.heal())

    def _wait(self, what: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(what, self._loop).result()
