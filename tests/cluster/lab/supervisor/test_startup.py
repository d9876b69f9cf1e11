"""Lab startup: voters start first and other nodes after the first election, subject to faults injected meanwhile."""

import asyncio
from pathlib import Path

from tests.cluster.lab.supervisor.fakes import fake_lab


async def _let_non_voters_start() -> None:
    for _ in range(5):
        await asyncio.sleep(0)


async def test_non_voters_start_and_a_crashed_voter_stays_down(tmp_path: Path) -> None:
    async with fake_lab(tmp_path, 7) as lab:
        assert (lab.states("n5"), lab.states("n6")) == (["starting", "up"], [])
        lab.order("crash n5 for 1min")
        await _let_non_voters_start()
        lab.kernel()
        assert (lab.states("n6"), lab.process("n5")) == (["starting", "up"], "down")
        lab.order("heal")
        assert lab.process("n5") == "up"


async def test_node_crashed_before_its_start_stays_down_until_restarted(tmp_path: Path) -> None:
    async with fake_lab(tmp_path, 8) as lab:
        assert lab.order("crash n6,n7") == "#1 crash n6,n7"
        await _let_non_voters_start()
        lab.kernel()
        assert [lab.process(node) for node in ("n6", "n7", "n8")] == ["down", "down", "up"]
        assert lab.refused("crash n6") == "n6 is already down"
        lab.order("restart n6")
        assert [lab.process(node) for node in ("n6", "n7")] == ["up", "down"]


async def test_node_paused_before_its_start_stays_paused_until_healed(tmp_path: Path) -> None:
    async with fake_lab(tmp_path, 7) as lab:
        lab.order("pause n6")
        await _let_non_voters_start()
        lab.kernel()
        assert [lab.process(node) for node in ("n6", "n7")] == ["paused", "up"]
        lab.order("heal")
        assert lab.process("n6") == "up"


async def test_voter_that_exited_before_the_election_is_not_restarted(tmp_path: Path) -> None:
    async with fake_lab(tmp_path, 7) as lab:
        lab.dies("n5", 1)
        await _let_non_voters_start()
        lab.kernel()
        assert [lab.process(node) for node in ("n5", "n6")] == ["down", "up"]
