"""Runs debugger commands against a lab, for `faultline debug --live` without the full-screen UI.

The whole lab is paused between debugger commands. It is always shut down and cleaned up when faultline exits.
"""

import asyncio
import threading
from collections.abc import Coroutine, Iterator, Sequence
from concurrent.futures import Future
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any

from cluster.core.types import Micros
from cluster.debugger.debugger import CommandResult, WriteFile
from cluster.telemetry.specs import LabSpec
from tui.cli.debug.text import run_and_report
from tui.cli.exits import GOOD, print_error
from tui.modes.picture.formats import add_drawn_formats
lazy from cluster.lab.session.live_debugger import open_live_debugger

if TYPE_CHECKING:
    from cluster.debugger.built_in.recorded_run import RecordedRun
    from cluster.lab.session.live_debugger import LiveDebugger


def run_live_commands(
    spec: LabSpec,
    run_limit_us: Micros,
    commands: Sequence[str],
    help_text: str,
    write_file: WriteFile,
    *,
    as_json: bool,
) -> int:
    """Start a lab, run the debugger commands in `commands` against it, and return the exit code.

    `run_limit_us` limits how long the debugger commands `to` and `continue` let the lab run. `help_text` is the help of
    the interactive prompt. `write_file` saves the files that debugger commands export.
    """
    with _run_lab_in_thread(spec, write_file, run_limit_us) as debugger:
        code = run_and_report(debugger, commands, "live", help_text, as_json=as_json)
        if debugger.run.gap_warning:
            print_error(debugger.run.gap_warning, GOOD)
        return code


@contextmanager
def _run_lab_in_thread(spec: LabSpec, write_file: WriteFile, run_limit_us: Micros) -> Iterator[_BlockingDebugger]:
    """Run a lab on a background thread, so that its events are received while the prompt waits for input."""
    ready: Future[LiveDebugger] = Future()
    loop = asyncio.new_event_loop()
    stop = asyncio.Event()

    async def live() -> None:
        try:
            async with open_live_debugger(spec, write_file, run_limit_us) as debugger:
                add_drawn_formats(debugger)
                ready.set_result(debugger)
                await stop.wait()
        except Exception as error:
            if ready.done():
                raise
            ready.set_exception(error)

    thread = threading.Thread(target=loop.run_until_complete, args=(live(),), name="lab")
    thread.start()
    try:
        yield _BlockingDebugger(ready.result(), loop)
    finally:
        loop.call_soon_threadsafe(stop.set)
        thread.join()
        loop.close()


class _BlockingDebugger:
    """A blocking adapter for a `LiveDebugger` that runs on another thread's event loop."""

    def __init__(self, debugger: LiveDebugger, loop: asyncio.AbstractEventLoop) -> None:
        self._debugger = debugger
        self._loop = loop

    @property
    def run(self) -> RecordedRun:
        """The trace and results that have been recorded from the lab so far."""
        return self._debugger.run

    @property
    def step(self) -> int:
        """The debugger's current position in the trace, as a step number."""
        return self._debugger.step

    def execute(self, text: str) -> CommandResult:
        """Run the debugger command `text`, and wait for its output."""
        return self._run_on_lab_thread(self._debugger.execute_live(text))

    def run_final_checks(self) -> None:
        """Heal all faults, so that the final checks run before the verdict is reported."""
        self._run_on_lab_thread(self._debugger.heal())

    def _run_on_lab_thread[T](self, coroutine: Coroutine[Any, Any, T]) -> T:
        return asyncio.run_coroutine_threadsafe(coroutine, self._loop).result()
