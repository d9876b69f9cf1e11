"""A proxy shared by several processes identifies each caller, and applies that caller's link faults."""

import asyncio
import socket
import sys
from asyncio.subprocess import PIPE, Process
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import pytest

from cluster.faults.plan import LinkFault
from cluster.processes import ports
from scenarios.kit.proxy_callers import identify_caller
from scenarios.spec.link_rules import LinkRule
from tests.scenarios.kit.proxied import RunningProxy, running
from tests.scenarios.kit.test_proxy import shouting_on

pytestmark = pytest.mark.processes

# Sends each line of standard input to the port over one connection, and prints the responses.
_CALLER = """
import socket, sys
with socket.create_connection(("127.0.0.1", int(sys.argv[1]))) as stream:
    print(stream.getsockname()[1], flush=True)
    for line in sys.stdin:
        stream.sendall(line.encode())
        print(stream.recv(100).decode(), end="", flush=True)
"""


def leave(pid_file: str, text: str) -> None:
    Path(pid_file).write_text(text)


class Caller:
    """A process that writes its PID file where proxies look for it."""

    def __init__(self, process: Process) -> None:
        self.process = process

    @classmethod
    async def of(cls, port: int, pid_file: str) -> Caller:
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-c", _CALLER, str(port), stdin=PIPE, stdout=PIPE
        )
        leave(pid_file, str(process.pid))
        return cls(process)

    async def hear(self) -> str:
        assert self.process.stdout is not None
        return (await self.process.stdout.readline()).decode().strip()

    def send_to_runner(self, word: str) -> None:
        assert self.process.stdin is not None
        self.process.stdin.write(f"{word}\n".encode())

    async def end(self) -> None:
        if self.process.returncode is None:
            self.process.kill()
        await self.process.communicate()


@asynccontextmanager
async def between_members(root: Path) -> AsyncIterator[tuple[RunningProxy, Caller, Caller]]:
    """Run a proxy in front of kv2, with kv1 and kv3 as callers."""
    allocated = ports.allocate(2)
    listen, target = allocated.ports
    files = {name: str(root / f"{name}.pid") for name in ("kv1", "kv3")}
    args = {
        "src": "kv",
        "dst": "kv2",
        "listen": listen,
        "target": f"127.0.0.1:{target}",
        "calls": False,
        "delay_ms": 0.0,
        "jitter_ms": 0.0,
        "callers": files,
    }
    async with running(args) as (proxy, _), shouting_on(target):
        callers = [await Caller.of(listen, file) for file in files.values()]
        for caller in callers:
            await caller.hear()
        yield proxy, callers[0], callers[1]
        for caller in callers:
            await caller.end()
    allocated.close()


async def test_partition_between_two_members_does_not_affect_a_third(tmp_path: Path) -> None:
    async with between_members(tmp_path) as (proxy, one, three):
        for caller in (one, three):
            caller.send_to_runner("a")
            assert await caller.hear() == "A"
        proxy.obey_all(LinkRule(LinkFault("kv1", "kv2", cut=True)))
        one.send_to_runner("b")
        three.send_to_runner("c")
        assert await three.hear() == "C"
        heard = asyncio.ensure_future(one.hear())
        three.send_to_runner("d")
        assert await three.hear() == "D"
        assert not heard.done()
        proxy.obey_all()
        assert await heard == "B"


async def test_a_reset_tears_down_the_connections_of_one_pair(tmp_path: Path) -> None:
    async with between_members(tmp_path) as (proxy, one, three):
        for caller in (one, three):
            caller.send_to_runner("a")
            await caller.hear()
        proxy.obey_all(LinkRule(LinkFault("kv2", "kv3"), resets=1))
        three.send_to_runner("b")
        assert await three.hear() == ""
        one.send_to_runner("b")
        assert await one.hear() == "B"


async def test_non_member_is_rejected(tmp_path: Path) -> None:
    async with between_members(tmp_path) as (proxy, _, _):
        reader, writer = await asyncio.open_connection("127.0.0.1", proxy.lived.args["listen"])
        assert await reader.read() == b""
        writer.close()


@pytest.mark.parametrize("is_portable", [False, True])
async def test_caller_is_identified_by_its_ports(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, refused_port: int, is_portable: bool
) -> None:
    if is_portable:
        monkeypatch.setattr("scenarios.kit.proxy_callers.supports_socket_lookup", lambda: False)
    files = {name: str(tmp_path / name) for name in ("gone", "garbled", "one", "two")}
    leave(files["gone"], str(2**22 + 1))  # above the maximum PID
    leave(files["garbled"], "")
    with socket.create_server(("127.0.0.1", 0)) as server:  # the kernel accepts the connections
        port = server.getsockname()[1]
        callers = [await Caller.of(port, files[name]) for name in ("one", "two")]
        calls_from = [int(await caller.hear()) for caller in callers]
        assert [identify_caller(calls, files) for calls in calls_from] == ["one", "two"]
        assert [identify_caller(calls, files, port) for calls in calls_from] == ["one", "two"]
        assert identify_caller(calls_from[0], files, refused_port) == ""
        await callers[0].end()
        assert identify_caller(calls_from[0], files, port) == ""
        await callers[1].end()
