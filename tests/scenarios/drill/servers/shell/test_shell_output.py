"""The text that a drill's own shell commands print has no control characters, and reports incomplete logs."""

import asyncio
import subprocess
import tempfile
from pathlib import Path
from types import SimpleNamespace

import pytest

from cluster.core.errors import UsageError
from scenarios.drill.engine.journal import Journal
from scenarios.drill.servers.loading.causes_file import ShellTable
from scenarios.drill.servers.observer import ServerObserver
from scenarios.drill.servers.shell.command_log import CommandLog
from scenarios.drill.servers.shell.guard import SOCKET_NAME
from scenarios.drill.servers.shell.shells import serve_shells
from scenarios.drill.servers.shell.workspace import create_workspace

TEXT = "\x1b]0;T\x07\tx"
ESCAPED = "\\u001b]0;T\\u0007\tx\n"


def test_help_and_logs_are_escaped(tmp_path):
    folder = create_workspace(tmp_path, ShellTable(help=TEXT), [], "")
    ServerObserver(folder / "home/logs", print).add_output("db", [TEXT], 0)
    assert (folder / "help").read_text().endswith(ESCAPED)
    assert (folder / "home/logs/db.log").read_text() == ESCAPED


async def test_response_of_an_operation_is_escaped():
    async def execute(words):
        raise UsageError(TEXT)

    with tempfile.TemporaryDirectory() as folder:  # `tmp_path` can be too long for a socket
        async with serve_shells(Path(folder), 1, SimpleNamespace(execute=execute)):
            reader, writer = await asyncio.open_unix_connection(Path(folder, SOCKET_NAME))
            writer.write(b"port\n")
            response = await reader.read()
            writer.close()
            await writer.wait_closed()
    assert response.decode() == f"1port: {ESCAPED}"


@pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs /dev/full")
@pytest.mark.parametrize(
    ("full", "announced", "printed"), [("home/logs/db.log", 1, 1), ("commands", 0, 1), ("x", 0, 0)]
)
def test_full_disk_is_reported_once(tmp_path, full, announced, printed):
    folder = create_workspace(tmp_path, ShellTable(), [], "/usr/bin:/bin")
    (folder / full).unlink(missing_ok=True)
    (folder / full).symlink_to("/dev/full")
    (folder / "home/logs/replaced.log").mkdir()
    announcements = []
    commands = CommandLog(folder, Journal(announcements.append), print)
    observer = ServerObserver(folder / "home/logs", commands.report_write_error)
    for process in ("replaced", "db", "db"):
        observer.add_output(process, ["line"], 0)
    shell = subprocess.run(
        ["bash", "--rcfile", folder / ".zshrc", "-i"],
        input="true\ntrue\n",
        env={"DRILL_DIR": str(folder), "HOME": str(folder / "home")},
        capture_output=True,
        text=True,
        check=True,
        start_new_session=True,
    )
    assert (len(announcements), shell.stdout.count("are incomplete")) == (announced, printed)
    assert "write error" not in shell.stderr
