"""Runs `faultline drill --share` as a process without a terminal."""

import asyncio
import os
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from tests.scenarios.faultline_runs import ROOT


class Host:
    """The host's process. `links` holds each printed URL by the first word of its label."""

    def __init__(self, process: asyncio.subprocess.Process) -> None:
        self.process = process
        self.printed: list[str] = []
        self.links: dict[str, str] = {}

    async def read_until(self, text: str) -> None:
        """Read standard error up to the next line that contains `text`."""
        assert self.process.stderr is not None
        while True:
            line = (await self.process.stderr.readline()).decode()
            assert line, f"the host exited before it printed {text!r}:\n{''.join(self.printed)}"
            if line.startswith("  http"):
                self.links[self.printed[-1].split()[0]] = line.strip()
            self.printed.append(line)
            if text in line:
                return

    def type(self, line: str) -> None:
        assert self.process.stdin is not None
        self.process.stdin.write(f"{line}\n".encode())

    async def quit(self) -> tuple[int | None, str]:
        """Stop sharing, even during the drill. Return the exit code and standard output."""
        output, rest = await self.process.communicate(b"quit\nquit\n")
        self.printed.append(rest.decode())
        return self.process.returncode, output.decode()


@asynccontextmanager
async def run_host(home: Path, *arguments: str) -> AsyncIterator[Host]:
    """Start a team drill whose files are under `home`, and wait for its links."""
    process = await asyncio.create_subprocess_exec(
        *(sys.executable, "-m", "tui", "drill", "--share", "--runs", str(home / "runs"), *arguments),
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
        cwd=home,
        env={**os.environ, "PYTHONPATH": str(ROOT), "XDG_STATE_HOME": str(home / "state")},
    )
    try:
        host = Host(process)
        await host.read_until("stop sharing")
        yield host
    finally:
        if process.returncode is None:
            process.terminate()
            await process.communicate()
