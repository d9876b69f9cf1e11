"""Everything is killed at once, in the middle of a thousand writes a second, and started again on the same data: no promise is broken."""

from __future__ import annotations

import asyncio
import os
import random
import signal
import time
from contextlib import suppress
from itertools import count
from pathlib import Path

import pytest

from cluster.session.live import LiveSession, LostSupervisor
from cluster.telemetry.control import LabSpec
from cluster.telemetry.events import CommandDone
from cluster.telemetry.view import ClusterView
from tests.cluster.supervisor.labs import DEADLINE_S, Labs, Listener, Watched, children_of, parent_of

pytestmark = pytest.mark.processes

RATE = 1_000  # of the lab's own clients, whose promises die with them
WRITERS = 16  # beside them: what they were promised is known here
AT_A_TIME = 24  # a lab takes no more than 32


class Hand:
    """A seat that asks much at a time."""

    def __init__(self, session: LiveSession) -> None:
        self.session = session
        self._asked: dict[int, asyncio.Future[CommandDone]] = {}
        self.listening = asyncio.create_task(self._listen())

    async def _listen(self) -> None:
        try:
            async for batch in self.session.events():
                for event in batch:
                    if (
                        isinstance(event, CommandDone)
                        and event.seat == self.session.name
                        and event.request in self._asked
                    ):
                        self._asked.pop(event.request).set_result(event)
        except LostSupervisor:
            pass

    async def ask(self, text: str) -> CommandDone:
        request = await self.session.submit(text)
        self._asked[request] = asyncio.get_running_loop().create_future()
        return await self._asked[request]


async def write(hand: Hand, name: str, kept: dict[str, str]) -> None:
    """New keys, one after the other. `kept`: what was acknowledged."""
    for number in count():
        key, value = f"{name}.{number}", f"{name}={number}"
        if (await hand.ask(f"put {key} {value}")).ok:
            kept[key] = value


async def missing(hand: Hand, kept: dict[str, str]) -> list[str]:
    """Those of them that are not in the store."""
    turns = asyncio.Semaphore(AT_A_TIME)

    async def is_missing(key: str, value: str) -> bool:
        async with turns:
            answer = await hand.ask(f"get {key}")
        assert answer.ok, answer.answer
        return value not in answer.answer

    found = await asyncio.gather(*(is_missing(key, value) for key, value in kept.items()))
    return [key for key, gone in zip(kept, found, strict=True) if gone]


async def kill_all(lab: Listener) -> None:
    """Supervisor, zygote, nodes and clients, before any of them could say a word."""
    supervisor, zygote = lab.session.supervisor_pid, parent_of(lab.node_pids[0])
    assert supervisor is not None
    family = [*children_of(zygote), zygote, supervisor]
    watched = Watched(family)
    for pid in family:
        with suppress(ProcessLookupError):  # the zygote was quick to reap it
            os.kill(pid, signal.SIGKILL)
    await watched.all_gone(DEADLINE_S)
    watched.close()
    await lab.over()


async def cut_short(labs: Labs, data: Path, number: int, kept: dict[str, str]) -> tuple[dict[str, str], int]:
    """One life, which begins with `kept`. Returns what was acknowledged in it, and what its own clients did in a second."""
    lab = await labs.open(LabSpec(nodes=3, seed=number + 1, data_dir=str(data), workload_rate=RATE, clients=8))
    hand = Hand(await LiveSession.attach(lab.session.run_dir, "hand"))
    assert await missing(hand, kept) == []
    assert [light for light in lab.view.lights.values() if light.state == "violated"] == []
    fresh: dict[str, str] = {}
    writers = [asyncio.create_task(write(hand, f"{number}-{writer}", fresh)) for writer in range(WRITERS)]
    before, began_s = done(await lab.until(done)), time.monotonic()
    many = before + random.Random(number).randrange(100, 300)  # so that no end comes at the same point of a cycle
    await lab.until(lambda view: done(view) > many)
    rate = (done(lab.view) - before) / (time.monotonic() - began_s)
    await kill_all(lab)
    for writer in writers:
        writer.cancel()
    await hand.listening
    await hand.session.close()
    await lab.session.close()
    labs.forget(lab)
    return fresh, round(rate)


def done(view: ClusterView) -> int:
    """Operations of the lab's own clients."""
    return view.ops.ok if view.ops is not None else 0


@pytest.mark.timeout(600)
@pytest.mark.parametrize("ends", [2, pytest.param(20, marks=pytest.mark.slow)])
async def test_what_was_acknowledged_outlives_sudden_ends(
    labs: Labs, tmp_path: Path, capsys: pytest.CaptureFixture[str], ends: int
) -> None:
    kept: dict[str, str] = {}
    last: dict[str, str] = {}
    rates = []
    for number in range(ends):
        last, rate = await cut_short(labs, tmp_path, number, last)
        assert last, "something was acknowledged"
        kept |= last
        rates.append(rate)
    lab = await labs.open(LabSpec(nodes=3, data_dir=str(tmp_path), workload_rate=0))
    hand = Hand(await LiveSession.attach(lab.session.run_dir, "hand"))
    assert await missing(hand, kept | {"nobody.wrote": "this"}) == ["nobody.wrote"]
    await hand.session.close()
    with capsys.disabled():
        print(  # noqa: T201
            f"\n{ends} sudden ends at {sum(rates) // ends} operations a second: {len(kept)} writes were acknowledged, all are there"
        )
