"""`CommandRunner`: runs the commands that come from the console or a script, and not from an interactive shell."""

import asyncio

from cluster.server_file.passwords import mask_echoes
from cluster.text.escaping import escape_line
from scenarios.drill.engine.journal import Journal
from scenarios.drill.servers.comparison.recorder import StateRecorder
from scenarios.drill.servers.shell import shells
from scenarios.drill.servers.shell.command_log import CommandLog
from scenarios.drill.servers.traffic import Connection

OUTPUT_LINES_MAX = 20


class CommandRunner:
    def __init__(self, connection: Connection, journal: Journal, log: CommandLog, recorder: StateRecorder) -> None:
        self._workbench = connection.workbench
        self._observer = connection.observer
        self._journal = journal
        self._log = log
        self._recorder = recorder

    async def serve(self, queue: asyncio.Queue[str]) -> None:
        """Run the queue's commands one at a time, until cancelled."""
        while True:
            await self.run(await queue.get())
            queue.task_done()

    async def run(self, command: str) -> shells.ScriptResult:
        """Run a command as the trainee, and show its output."""
        await self._recorder.wait_until_idle()
        index = self._log.begin(command, self._journal.now_s())
        result = await shells.run_script(self._workbench.run_dir, command)
        self._log.end(index, result.exit_code)
        lines = mask_echoes(command, self._workbench.mask(result).lines)
        self._observer.add_shell_output(lines, self._journal.now_s())
        if len(lines) > OUTPUT_LINES_MAX:
            lines = ["… earlier output omitted", *lines[-OUTPUT_LINES_MAX:]]
        for line in lines:
            self._journal.announce(f"| {escape_line(line)}")
        return result
