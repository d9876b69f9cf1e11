"""`ReenactedRun`: a simulated run that the dashboard opens in the debugger, and later discards."""

import asyncio
import gc
import sys
from weakref import WeakSet

from cluster.sim.debugging.debugger import Debugger
from cluster.sim.setup import Setup
from cluster.text.output_files import write_output
from tui.modes import debugger as debugger_package
from tui.modes.debugger.run import DebugRun
from tui.modes.debugger.target import Destination
from tui.modes.picture.formats import add_drawn_formats

# By then, the lab's screen is back and the canceled tasks have ended.
_COLLECTION_DELAY_S = 0.5


class ReenactedRun(DebugRun):
    """Creating it simulates the run up to its fault, which is slow."""

    # The lab's nodes have a lower priority than the dashboard, and hold an election if they get no CPU.
    rest_ratio = 1.0

    def __init__(self, setup: Setup) -> None:
        debugger = Debugger(setup, write_output)
        add_drawn_formats(debugger)
        super().__init__(debugger, "re-enactment")
        self._tasks: WeakSet[asyncio.Task[object]] = WeakSet()
        self.is_stopped = False

    async def advance(self) -> None:
        self._track_task()
        await super().advance()

    async def run_command(self, line: str, step: int) -> Destination | None:
        self._track_task()
        return await super().run_command(line, step)

    def _track_task(self) -> None:
        if (task := asyncio.current_task()) is not None:
            self._tasks.add(task)

    def stop(self) -> None:
        """Cancel the simulation and any command, whose result would otherwise appear on the lab's screen."""
        self.is_stopped = True
        for task in self._tasks:
            task.cancel()


def forget_drawings() -> None:
    """Free the memory of closed runs. The debugger's panes cache their work by trace, which keeps each trace alive."""
    for name, module in list(sys.modules.items()):
        if not name.startswith(debugger_package.__name__):
            continue
        for member in vars(module).values():
            if hasattr(member, "cache_clear"):
                member.cache_clear()
    # A simulated world is full of reference cycles, and an idle dashboard rarely collects them.
    asyncio.get_running_loop().call_later(_COLLECTION_DELAY_S, gc.collect)
