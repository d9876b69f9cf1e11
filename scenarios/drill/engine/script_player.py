"""`ScriptPlayer`: performs the actions of a drill's script, and remembers those that did not run."""

import asyncio
import time
from collections.abc import Callable

from cluster.server_file.passwords import mask_credentials
from scenarios.drill.engine.console import Console
from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.actions import (
    DrillAction,
    format_script_line,
)
from scenarios.drill.model.plan import Batch


class ScriptPlayer:
    """An action is due either before a batch, or at a time after the first page."""

    def __init__(self, script: tuple[DrillAction, ...], journal: Journal, console: Console) -> None:
        self.script = script
        self._journal = journal
        self._console = console
        self._unattempted_actions = list(script)
        self._rejected_lines: list[str] = []

    def perform_before(self, batch: Batch) -> None:
        for action in self.script:
            if action.batch == batch.number:
                self._perform(action)

    async def perform_timed(self, get_scale: Callable[[], float]) -> None:
        """Wait until the trainee is first paged, then perform each timed action after its delay."""
        await self._journal.paged.wait()
        due_s = time.monotonic()
        previous_at_s = 0.0
        for action in self.script:
            if action.batch:
                continue
            due_s += (action.at_s - previous_at_s) * get_scale()
            previous_at_s = action.at_s
            await asyncio.sleep(max(0.0, due_s - time.monotonic()))
            self._perform(action)
            if self._console.servers is not None:
                await self._console.servers.wait_for_commands()

    def _perform(self, action: DrillAction) -> None:
        self._unattempted_actions.remove(action)
        if error := self._console.perform_scripted(action):
            self._rejected_lines.append(f"{format_script_line(action)}: {error}")

    def list_skipped_lines(self) -> tuple[str, ...]:
        """Return each line that was rejected or never ran, with the reason."""
        lines = list(self._rejected_lines)
        for action in self._unattempted_actions:
            reason = "the drill ended first" if action.batch or self._journal.paged.is_set() else "no alert fired"
            lines.append(f"{format_script_line(action)}: {reason}")
        return tuple(mask_credentials(self._journal.mask(line)) for line in lines)
