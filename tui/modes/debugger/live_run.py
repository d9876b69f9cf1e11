"""Connects the debugger screen to a live cluster, which stays frozen until the user resumes it.

For example, `continue` resumes the cluster until the next breakpoint, and the screen's sequence diagram grows in the
meantime. Commands and their output are the same as in the non-interactive debugger (`faultline debug --live --do`).

To keep input responsive, the diagram is rebuilt in a thread, and less often as rebuilding gets slower.
"""

import asyncio
import time
from collections.abc import Callable
from threading import Lock
from typing import Final

from cluster.core.errors import EnvironmentFailed
from cluster.core.types import SECOND
from cluster.debugger import debug_commands
from cluster.debugger.answers.reasons import Reason
from cluster.debugger.built_in.protocols import find_protocols
from cluster.debugger.diagrams.diagram import Diagram
from cluster.lab.session.live_debugger import LiveDebugger
from tui.modes.debugger.run import build_branch
from tui.modes.debugger.target import CLEARED_OUTPUT_FIELDS, DebugTarget, Destination
from tui.modes.debugger.view import Branch, DebugView

_REDRAW_INTERVAL_S: Final = 0.5  # faster updates would be unreadable
_REDRAW_TIME_DIVISOR: Final = 8  # redrawing takes at most 1/8 of the time
STATUS_FROZEN = "live cluster: FROZEN"
STATUS_RUNNING = "live cluster: running"
STATUS_STOPPED = "live cluster: stopped"
_RESUMING_COMMANDS: Final = (debug_commands.GoTo, debug_commands.Continue, debug_commands.MoveBySteps)


class LiveDebugRun(DebugTarget):
    """Executes debugger commands on a live cluster. Calls `on_change(view)` whenever the screen's data changes."""

    def __init__(self, debugger: LiveDebugger) -> None:
        self._debugger = debugger
        self._busy = asyncio.Lock()
        self._drawing = Lock()  # `run_command` and `advance` may redraw at the same time
        self._diagram = Diagram(debugger.run.trace)
        self.on_change: Callable[[DebugView], None] = lambda view: None
        self.view = DebugView(description=STATUS_FROZEN, branches=(self._build_branch(),), is_live=True)
        self.initial_step = debugger.step  # initially selected step

    async def advance(self) -> None:
        """Keep the diagram and the status up to date until canceled or until the cluster stops."""
        while not self._debugger.disconnect_reason:
            wait_s = _REDRAW_INTERVAL_S
            if self._debugger.run.steps_available != self.view.branch.step_count:
                began_s = time.monotonic()
                self._update_view(branches=(await asyncio.to_thread(self._build_branch),))
                wait_s = max(wait_s, _REDRAW_TIME_DIVISOR * (time.monotonic() - began_s))
            frozen_s = self._debugger.view.freeze_duration_us // SECOND
            source = f"{STATUS_FROZEN} {frozen_s} s" if self._debugger.view.frozen else STATUS_RUNNING
            if source != self.view.description:
                self._update_view(description=source)
            await asyncio.sleep(wait_s)
        self._update_view(
            description=STATUS_STOPPED,
            command="the cluster stopped",
            output_lines=(self._debugger.disconnect_reason,),
            reasons=(),
        )

    def _build_branch(self) -> Branch:
        with self._drawing:
            run = self._debugger.run
            # The run replaces its trace when it discards its oldest steps. A new trace needs a new diagram.
            if self._diagram.trace is not run.trace:
                self._diagram = Diagram(run.trace)
            return build_branch(run, self._debugger.held, self._diagram)

    def cancel_command(self) -> bool:
        """Freeze the cluster, and return whether it was running. This ends any command that waits for an event."""
        return self._debugger.interrupt()

    async def run_command(self, line: str, step: int) -> Destination | None:
        """Run the command `line` and return the position to select, if any.

        A query is answered as of `step`, the number of the selected event. Other commands act on the cluster as it is
        now. Raise `UsageError` for an invalid command, and `EnvironmentFailed` if a file cannot be written or the
        cluster has stopped.
        """
        command = debug_commands.parse_command(line, find_protocols(self._debugger.view.zones))
        debugger = self._debugger
        self._update_view(
            running_command=line,
            **(
                {"is_cancelable": True, **CLEARED_OUTPUT_FIELDS}
                if isinstance(command, _RESUMING_COMMANDS)
                else {"is_cancelable": False}
            ),
        )
        try:
            async with self._busy:
                if not isinstance(
                    command, (*_RESUMING_COMMANDS, debug_commands.LabCommand, debug_commands.Undo, debug_commands.Drop)
                ):
                    debugger.step = min(step, debugger.run.steps_available)
                answer = await debugger.execute_live(line)
                self._update_view(branches=(await asyncio.to_thread(self._build_branch),))
        except OSError as error:
            raise EnvironmentFailed(f"{error.filename}: {error.strerror}") from error
        finally:
            self._update_view(running_command="")
        newest = not debugger.held and answer.step >= debugger.run.steps_available
        if isinstance(command, _RESUMING_COMMANDS) and not newest:  # the diagram shows where the cluster stopped
            self._update_view(**CLEARED_OUTPUT_FIELDS)
        else:
            hits = tuple([Reason(hit.step, hit.text, hit.message_id) for hit in answer.matches])
            self._update_view(
                command=line,
                output_lines=answer.text,
                reasons=answer.reasons if isinstance(command, debug_commands.Why) else hits,
            )
        return (
            Destination(answer.step, next(iter(debugger.held), 0), newest)
            if isinstance(command, (*_RESUMING_COMMANDS, debug_commands.LabCommand))
            else None
        )
