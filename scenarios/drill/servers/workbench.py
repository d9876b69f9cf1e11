"""`Workbench`: opens a drill's lab, fills in its ports and directories, and runs the scripts of its causes file."""

import shutil
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from msgspec.structs import replace

from cluster.lab.session.commander import LabCommander
from cluster.lab.session.live import LiveSession
from cluster.server_file.passwords import mask_credentials
from cluster.telemetry.control import DRILL_CLIENT
from cluster.telemetry.specs import LabSpec
from scenarios.drill.servers.loading.causes_file import fill_placeholders
from scenarios.drill.servers.loading.jobs import install_tasks
from scenarios.drill.servers.loading.model import ServerDrill
from scenarios.drill.servers.log_names import APPLICATION
from scenarios.drill.servers.shell import shells, workspace
from scenarios.drill.servers.shell.operations import ROUTES, list_infrastructure


@asynccontextmanager
async def open_lab(spec: LabSpec) -> AsyncIterator[LabCommander]:
    """Start a lab, and remove it on exit. Its servers are still starting."""
    session = await LiveSession.open(spec, DRILL_CLIENT)
    lab = LabCommander(session)
    try:
        yield lab
    finally:
        await session.close(end=True)
        lab.receiver.cancel()


class Workbench:
    """Creates the shell's files in a lab whose servers run.

    Attributes:
        drill: The drill, with scripts that can run.
        folder: The directory of the shell's files.
        names_silent_commands: Whether a script that fails without output is described by its last command. That
            helps the file's author, but would reveal the cause to a trainee.
    """

    def __init__(self, lab: LabCommander, drill: ServerDrill, *, names_silent_commands: bool = False) -> None:
        assert lab.view.lab is not None
        servers = lab.view.lab.servers
        values = workspace.list_placeholders(servers) | workspace.list_setup_placeholders(drill.servers, servers)
        file = fill_placeholders(drill.file, values, drill.source)
        self.drill = replace(drill, file=file)
        self.passwords = self.drill.list_passwords()  # one in `shell.env` may have had a placeholder
        self.run_dir = lab.session.run_dir
        self.names_silent_commands = names_silent_commands
        shell = workspace.attach_runbook(workspace.keep_used_firewalls(file), drill.runbook)
        self.folder = workspace.create_workspace(
            self.run_dir, shell, servers, drill.search_path, self._list_infrastructure(), drill.request_log
        )
        install_tasks(file.jobs, servers, self.folder / "environment")

    def _list_infrastructure(self) -> list[str]:
        names = list_infrastructure(self.drill.servers)
        if self.drill.baseline is not None:
            names.insert(0, ROUTES)
        if not self.drill.file.releases and shutil.which(APPLICATION, path=self.drill.search_path):
            return names  # the file's scripts may mean the user's own program
        return [APPLICATION, *names]

    async def run_script(self, script: str, timeout_s: float = shells.SCRIPT_TIMEOUT_S) -> shells.ScriptResult:
        run = shells.run_traced_script if self.names_silent_commands else shells.run_script
        result = await run(self.run_dir, self.add_prelude(script), timeout_s)
        return self.mask(result) if result.exit_code else result  # only a failure is quoted

    def mask(self, result: shells.ScriptResult) -> shells.ScriptResult:
        return result._replace(lines=[mask_credentials(line, self.passwords) for line in result.lines])

    def add_prelude(self, script: str) -> str:
        fault = workspace.build_client_command(self.run_dir, "fault")
        return f"fault() {{ {fault}; }}; CAUSE={self.drill.cause_name}; set -e; {script}"
