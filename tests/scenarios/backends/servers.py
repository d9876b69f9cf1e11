"""Starts servers for tests: the built-in ones without a zygote, and the real ones if they are installed.

`python -m tests.scenarios.backends.servers ENTRY` reads a payload from standard input and runs that server.
"""

import asyncio
import importlib
import os
import subprocess
import sys
from collections.abc import Coroutine, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from redis import Redis
from redis.exceptions import ResponseError

from cluster.processes import ports
from cluster.processes.environment import server_environment
from scenarios.backends.group import GroupSpec, load_backend_kind
from scenarios.backends.mqtt import local
from tests.programs import require

ROOT = Path(__file__).resolve().parents[3]
ANSWERS_S = 20


@contextmanager
def embedded(kind: str, folder: Path, program: str = "") -> Iterator[str]:
    """Start a server of this kind, or the installed `program` in its place, and yield its URL once it responds."""
    module = load_backend_kind(kind, program)
    allocated = ports.allocate(module.PORTS_PER_SERVER)
    group = module.prepare(GroupSpec((kind,), allocated.ports, folder, seed=7), lambda _process, _event, _fields: None)
    launch = group.build_launch(kind)
    process = subprocess.Popen(
        [sys.executable, "-P", "-m", "tests.scenarios.backends.servers", launch.entry],
        cwd=ROOT,
        env={**os.environ, "PYTHONPATH": str(ROOT)},
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
    )
    assert process.stdin is not None
    with process, process.stdin:
        process.stdin.write(launch.payload)
        process.stdin.close()
        try:
            asyncio.run(_answered(group.wait_ready(kind)))
            yield group.urls[0]
        finally:
            process.kill()
            process.wait()
            allocated.close()


@contextmanager
def mosquitto(folder: Path, *lines: str) -> Iterator[str]:
    """Start mosquitto, or skip if it is missing. Configuration `lines` replace the default anonymous access."""
    program = require("mosquitto")
    allocated = ports.allocate(1)
    config = folder / "mosquitto.conf"
    wanted = (
        f"listener {allocated.ports[0]} 127.0.0.1",
        "persistence false",
        *local._user_config_lines(),
        *(lines or ("allow_anonymous true",)),
    )
    config.write_text("\n".join(wanted) + "\n", encoding="utf-8")
    with _running([program, "-c", str(config)], allocated, " running") as port:
        yield f"mqtt://127.0.0.1:{port}"


@contextmanager
def redis_server(folder: Path, *lines: str) -> Iterator[str]:
    """Start a Redis server with additional configuration `lines`, or skip if it is missing."""
    program = require("redis-server")
    allocated = ports.allocate(1)
    wanted = ("bind 127.0.0.1", f"port {allocated.ports[0]}", f"dir {folder}", 'save ""', "appendonly no", *lines)
    config = folder / "redis.conf"
    config.write_text("\n".join(wanted) + "\n", encoding="utf-8")
    with _running([program, str(config)], allocated, "Ready to accept connections") as port:
        yield f"redis://127.0.0.1:{port}/0"


@contextmanager
def redis_6_0(folder: Path) -> Iterator[str]:
    """Start a Redis without the commands added after 6.0. Servers before 7.0 cannot list those, and are unchanged."""
    with redis_server(folder) as url, Redis.from_url(url, decode_responses=True) as client:
        try:
            # As one word, or redis-py would parse the response as that of COMMAND.
            answer: Any = client.execute_command("COMMAND DOCS")
        except ResponseError:
            answer = {}
    known = answer if isinstance(answer, dict) else dict(zip(answer[::2], answer[1::2], strict=True))
    about = {
        name: told if isinstance(told, dict) else dict(zip(told[::2], told[1::2], strict=True))
        for name, told in known.items()
    }
    later = [name for name, told in about.items() if tuple(map(int, told["since"].split(".")[:2])) > (6, 0)]
    assert "xautoclaim" in later or not known
    with redis_server(folder, *(f'rename-command {name} ""' for name in later)) as url:
        yield url


@contextmanager
def _running(argv: list[str], allocated: ports.Ports, ready: str) -> Iterator[int]:
    """Start a server, and wait until its output contains `ready`."""
    process = subprocess.Popen(
        argv, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, env=server_environment()
    )
    with process, ThreadPoolExecutor(1) as reader:
        assert process.stdout is not None
        try:
            said = next((line for line in process.stdout if ready in line), None)
            assert said is not None, f"{argv[0]} ended with {process.wait()}"
            reader.submit(process.stdout.read)  # a full pipe would block the server
            yield allocated.ports[0]
        finally:
            process.kill()
            allocated.close()


async def _answered(answers: Coroutine[Any, Any, None]) -> None:
    async with asyncio.timeout(ANSWERS_S):
        await answers


if __name__ == "__main__":
    module, _, function = sys.argv[1].partition(":")
    getattr(importlib.import_module(module), function)(sys.stdin.buffer.read())
