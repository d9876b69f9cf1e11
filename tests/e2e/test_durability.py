"""Acknowledged writes survive when all processes are killed under load and restarted on the same data."""

import asyncio
import os
import random
import signal
import time
from contextlib import suppress
from itertools import count
from pathlib import Path

import pytest

from cluster.lab.session.live import LiveSession, LostSupervisor
from cluster.telemetry.events import CommandDone
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from tests.cluster.lab.supervisor.labs import DEADLINE_S, Labs, Listener, ProcessWatcher, children_of, parent_of

pytestmark = pytest.mark.processes

RATE = 1_000  # of the lab's own clients, whose record of acknowledged writes is lost when they are killed
WRITERS = 16  # additional writers in this process, which remembers their acknowledged writes
AT_A_TIME = 24  # a lab allows 32 pending commands


class ConcurrentClient:
    """A lab client that can have many commands in flight."""

    def __init__(self, session: LiveSession) -> None:
        self.session = session
        self._pending: dict[int, asyncio.Future[CommandDone]] = {}
        self.listening = asyncio.create_task(self._listen())

    async def _listen(self) -> None:
        try:
            async for batch in self.session.events():
                for event in batch:
                    if (
                        isinstance(event, CommandDone)
                        and event.client_name == self.session.name
                        and event.request in self._pending
                    ):
                        self._pending.pop(event.request).set_result(event)
        except LostSupervisor:
            pass

    async def ask(self, text: str) -> CommandDone:
        request = await self.session.submit(text)
        self._pending[request] = asyncio.get_running_loop().create_future()
        return await self._pending[request]


async def write(client: ConcurrentClient, name: str, kept: dict[str, str]) -> None:
    """Write new keys until cancelled, and add the acknowledged ones to `kept`."""
    for number in count():
        key, value = f"{name}.{number}", f"{name}={number}"
        if (await client.ask(f"put {key} {value}")).ok:
            kept[key] = value


async def missing(client: ConcurrentClient, kept: dict[str, str]) -> list[str]:
    """Return the keys in `kept` whose values are not in the store."""
    slots = asyncio.Semaphore(AT_A_TIME)

    async def is_missing(key: str, value: str) -> bool:
        async with slots:
            answer = await client.ask(f"get {key}")
        assert answer.ok, answer.answer
        return value not in answer.answer

    found = await asyncio.gather(*(is_missing(key, value) for key, value in kept.items()))
    return [key for key, gone in zip(kept, found, strict=True) if gone]


async def kill_all(lab: Listener) -> None:
    """Send SIGKILL to the supervisor, zygote, nodes and clients, and wait until they are gone."""
    supervisor, zygote = lab.session.supervisor_pid, parent_of(lab.node_pids[0])
    assert supervisor is not None
    family = [*children_of(zygote), zygote, supervisor]
    watched = ProcessWatcher(family)
    for pid in family:
        with suppress(ProcessLookupError):  # already reaped by the zygote
            os.kill(pid, signal.SIGKILL)
    await watched.all_gone(DEADLINE_S)
    watched.close()
    await lab.over()


async def run_and_kill(labs: Labs, data: Path, number: int, kept: dict[str, str]) -> tuple[dict[str, str], int]:
    """Start a lab, check that it has `kept`, write to it and kill it.

    Return the newly acknowledged writes, and the operations per second of the lab's own clients.
    """
    lab = await labs.open(LabSpec(nodes=3, seed=number + 1, data_dir=str(data), workload_rate=RATE, clients=8))
    client = ConcurrentClient(await LiveSession.attach(lab.session.run_dir, "hand"))
    assert await missing(client, kept) == []
    assert [light for light in lab.view.checks.values() if light.state == "violated"] == []
    fresh: dict[str, str] = {}
    writers = [asyncio.create_task(write(client, f"{number}-{writer}", fresh)) for writer in range(WRITERS)]
    before, began_s = completed_ops(await lab.until(completed_ops)), time.monotonic()
    many = before + random.Random(number).randrange(100, 300)  # vary the moment of the kill
    await lab.until(lambda view: completed_ops(view) > many and fresh)
    rate = (completed_ops(lab.view) - before) / (time.monotonic() - began_s)
    await kill_all(lab)
    for writer in writers:
        writer.cancel()
    await client.listening
    await client.session.close()
    await lab.session.close()
    labs.forget(lab)
    return fresh, round(rate)


def completed_ops(view: ClusterView) -> int:
    """Return the number of successful operations of the lab's own clients."""
    return view.ops.ok if view.ops is not None else 0


@pytest.mark.timeout(600)
@pytest.mark.parametrize("ends", [2, pytest.param(20, marks=pytest.mark.slow)])
async def test_acked_writes_survive_killing_all_processes(
    labs: Labs, tmp_path: Path, capsys: pytest.CaptureFixture[str], ends: int
) -> None:
    kept: dict[str, str] = {}
    last: dict[str, str] = {}
    rates = []
    for number in range(ends):
        last, rate = await run_and_kill(labs, tmp_path, number, last)
        assert last, "something was acknowledged"
        kept |= last
        rates.append(rate)
    lab = await labs.open(LabSpec(nodes=3, data_dir=str(tmp_path), workload_rate=0))
    client = ConcurrentClient(await LiveSession.attach(lab.session.run_dir, "hand"))
    assert await missing(client, kept | {"nobody.wrote": "this"}) == ["nobody.wrote"]
    await client.session.close()
    with capsys.disabled():
        print(  # noqa: T201
            f"\n{ends} kills at {sum(rates) // ends} operations per second: {len(kept)} writes acknowledged, none lost"
        )
