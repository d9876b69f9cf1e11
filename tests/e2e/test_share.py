"""`--share` on each command in a real terminal: the mirror, the secrecy of the token, and cleanup."""

import asyncio
import os
import re
import shlex
import signal
import socket
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from urllib.parse import urlsplit

import psutil
import pytest

from tests.architecture.source import CHECKOUT
from tests.cluster.lab.supervisor.labs import read_descendants
from tests.e2e.terminal import Terminal
from tests.installations import EXTRAS, install_wheel
from tests.programs import needs
from tests.tui.web.browser import open_browser, wait_for_state, wait_for_text
from tests.tui.web.client import connect
from tui.web.messages import CloseCode

pytestmark = [
    pytest.mark.exhaustive,
    pytest.mark.processes,
    pytest.mark.processes,
    needs("tmux"),
]

LINK = r"│ (http://127\.0\.0\.1:\d+/#[0-9a-f]{32})"


@pytest.fixture
def terminal(runtime: Path) -> Iterator[Terminal]:
    with closing(Terminal(runtime, 120, 36)) as opened:
        yield opened


def start_shared(terminal: Terminal, runtime: Path, *arguments: str) -> str:
    """Start a command with `--share`, with all its files in `runtime`. Return the link from its dialog."""
    terminal.start(*arguments, "--share", redirected=f"2>{runtime}/errors", XDG_STATE_HOME=f"{runtime}/state")
    return re.findall(LINK, terminal.until(LINK))[0]


def quit_shared(terminal: Terminal) -> None:
    terminal.press("C-q")
    terminal.until("Sharing will end")
    terminal.press("y")


async def watch_until_quit(terminal: Terminal, url: str, text: str) -> None:
    async with connect(url) as client:
        await client.wait_for_text(text)
        terminal.press("Enter")
        terminal.until(gone=LINK)
        quit_shared(terminal)
        assert await client.wait_for_close() == CloseCode.ENDED
    assert not any(urlsplit(url).fragment in message for message in client.received)
    assert url in terminal.wait_for_exit()  # it was also printed


@pytest.mark.parametrize(
    ("arguments", "text"),
    [
        (("demo", "--only", "stale-lock-holder"), "1 of 1"),
        (("debug", "4", "--calm", "--steps", "200"), "seed 4"),
        (("own", str(CHECKOUT / "cluster/examples/echo.py"), "-w", "echo", "-n", "1"), "n0"),
    ],
    ids=["demo", "debug", "own"],
)
async def test_command_is_mirrored(terminal: Terminal, runtime: Path, arguments: tuple[str, ...], text: str) -> None:
    await watch_until_quit(terminal, start_shared(terminal, runtime, *arguments), text)


def files_containing(folder: Path, text: str) -> list[Path]:
    return [path for path in folder.rglob("*") if path.is_file() and text.encode() in path.read_bytes()]


async def test_lab_and_its_replay_are_mirrored_and_store_no_token(terminal: Terminal, runtime: Path) -> None:
    recording = str(runtime / "run.flt")
    url = start_shared(terminal, runtime, "live", "-n", "1", "--record", recording)
    token = urlsplit(url).fragment
    terminal.until("✓ QUORUM  1 of 1")
    terminal.press("y")
    exposed = read_descendants(terminal.shell, lambda process: (process.cmdline(), process.environ()))
    assert exposed
    assert token not in repr(exposed)
    await watch_until_quit(terminal, url, "✓ QUORUM  1 of 1")
    assert files_containing(runtime, token) == []
    await watch_until_quit(terminal, start_shared(terminal, runtime, "replay", recording), "REPLAY")


@pytest.mark.smoke
async def test_kill_leaves_no_listener_or_child(terminal: Terminal, runtime: Path) -> None:
    url = start_shared(terminal, runtime, "live", "-n", "1")
    port = urlsplit(url).port
    async with connect(url) as client:
        await client.wait_for_text("✓ QUORUM  1 of 1")
        (dashboard,) = psutil.Process(terminal.shell).children()
        children = dashboard.children(recursive=True)
        assert children
        sockets = read_descendants(dashboard.pid, psutil.Process.net_connections)
        assert not [each for held in sockets.values() for each in held if each.laddr.port == port]
        os.kill(dashboard.pid, signal.SIGKILL)
        assert await client.wait_for_close() != CloseCode.ENDED
    await asyncio.to_thread(terminal.wait_for, lambda: not any(map(is_running, children)))
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", port))


def is_running(process: psutil.Process) -> bool:
    try:
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    except psutil.NoSuchProcess:
        return False


@pytest.mark.timeout(1_200)
@pytest.mark.parametrize(
    "extras",
    [
        pytest.param(tuple(EXTRAS), id="all"),  # other tests need this installation too
        pytest.param(("web",), id="web", marks=pytest.mark.slow),
    ],
)
async def test_installed_wheel_serves_the_page(
    extras: tuple[str, ...], shared_path: Path, terminal: Terminal, runtime: Path
) -> None:
    """Install the wheel with the lowest allowed dependencies. This needs a package index and Chromium."""
    installation = install_wheel(shared_path, *extras)
    settings = [f"{name}={value}" for name, value in installation.settings.items()]
    command = ["env", "-u", "PYTHONPATH", f"XDG_RUNTIME_DIR={runtime}", *settings, str(installation.script)]
    terminal.type_line(f"cd {runtime}; clear; {shlex.join(command)} live -n 1 --share; echo over $?")
    async with open_browser() as browser:
        page = await browser.open(re.findall(LINK, terminal.until(LINK))[0])
        await wait_for_text(page, "✓ QUORUM  1 of 1")
        quit_shared(terminal)
        await wait_for_state(page, "ended")
    assert browser.problems == []
    terminal.wait_for_exit()
    terminal.type_line(f"clear; {shlex.join(command)} debug 4 --steps 900 --do 'export html clip.html'; echo over $?")
    terminal.until("clip.html: exported", "over 0", within_s=120)
