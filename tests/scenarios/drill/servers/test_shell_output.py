"""The text that a drill's own shell commands print has no control characters."""

import asyncio
import tempfile
from pathlib import Path
from types import SimpleNamespace

from cluster.core.errors import UsageError
from scenarios.drill.servers.causes_file import ShellTable
from scenarios.drill.servers.guard import SOCKET_NAME
from scenarios.drill.servers.observer import ServerObserver
from scenarios.drill.servers.shells import serve_shells
from scenarios.drill.servers.workspace import create_workspace

TEXT = "\x1b]0;T\x07\tx"
ESCAPED = "\\u001b]0;T\\u0007\tx\n"


def test_help_and_logs_are_escaped(tmp_path):
    folder = create_workspace(tmp_path, ShellTable(help=TEXT), [], "")
    ServerObserver(folder / "home/logs").add_output("db", [TEXT], 0)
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
