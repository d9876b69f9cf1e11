"""The debugger's view of a live cluster."""

import asyncio
from collections.abc import Sequence
from types import SimpleNamespace

from cluster.commands.zones import NO_ZONES
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.debugger import CommandResult
from tests.cluster.telemetry.sample_events import opened
from tui.modes.debugger.live_run import LiveDebugRun


class FrozenDebugger:
    """A live debugger that responds immediately and never advances."""

    def __init__(self) -> None:
        self.run = RecordedRun(opened(), over=False)
        self.step = 0
        self.held = ()
        self.disconnect_reason = ""
        self.view = SimpleNamespace(frozen=True, freeze_duration_us=0, zones=NO_ZONES)

    async def execute_live(self, line: str) -> CommandResult:
        return CommandResult(step=0, at_us=0, branch="a", text=(f"{line}: done",))


def test_resuming_clears_command_output() -> None:
    run = LiveDebugRun(FrozenDebugger())  # type: ignore[arg-type]
    seen: list[tuple[str, Sequence[str]]] = []
    run.on_change = lambda view: seen.append((view.running_command, view.output_lines))
    asyncio.run(run.run_command("show", 0))
    assert run.view.output_lines == ("show: done",)
    asyncio.run(run.run_command("go", 0))
    assert ("go", ()) in seen
    assert ("go", ("show: done",)) not in seen
