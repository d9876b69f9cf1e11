"""Two-phase commit across two real banks, with coordinator crashes and recovery."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from scenarios.transactions._2pc_in_doubt.decisions import LocalDecisionLog, ReplicatedDecisionLog
from scenarios.transactions._2pc_in_doubt.two_phase import TwoPhaseCommit
from tests.scenarios.memory_kv import MemoryKv
from tests.scenarios.transactions.two_banks import PARTS, Killed, Scene, SomeProcess, die, two_banks

TOO_MUCH = {**PARTS, "banka": {"account": "A1", "cents": -300}}
NOBODY = {**PARTS, "bankb": {"account": "B9", "cents": 30}}


def coordinator(scene: Scene, decisions: Any, process: Any = None) -> TwoPhaseCommit:
    return TwoPhaseCommit(process or SomeProcess(), decisions, scene.peers)  # type: ignore[arg-type]


async def test_both_banks_commit(tmp_path: Path) -> None:
    async with two_banks(tmp_path) as scene:
        assert await coordinator(scene, LocalDecisionLog(tmp_path / "log")).transfer("t1", PARTS)
        assert scene.states("t1") == ("committed", "committed")
        assert scene.balances() == (70, 130)


@pytest.mark.parametrize("parts", [TOO_MUCH, NOBODY])
async def test_one_no_vote_aborts(tmp_path: Path, parts: Any) -> None:
    async with two_banks(tmp_path) as scene:
        assert not await coordinator(scene, LocalDecisionLog(tmp_path / "log")).transfer("t1", parts)
        assert "committed" not in scene.states("t1")
        assert scene.balances() == (100, 100)
        assert [book.in_doubt() for book in scene.books.values()] == [[], []]


async def test_missing_vote_counts_as_no_and_the_prepare_is_aborted(tmp_path: Path) -> None:
    async with two_banks(tmp_path) as scene:
        deaf = scene.peers["bankb"]

        async def hear_again() -> None:
            deaf.deaf = False

        decisions = LocalDecisionLog(tmp_path / "log")
        deaf.deaf = True
        transferring = coordinator(scene, _After(decisions, hear_again))
        assert not await transferring.transfer("t1", PARTS)
        assert scene.states("t1") == ("aborted", "aborted")


class _After:
    """A decision log that runs a hook before each decision."""

    def __init__(self, decisions: Any, happens: Any) -> None:
        self._decisions, self._happens = decisions, happens

    async def decide(self, txn: str, wanted: Any) -> Any:
        await self._happens()
        return await self._decisions.decide(txn, wanted)


@pytest.mark.parametrize(
    ("at", "stands", "balances"),
    [("txn.all_votes_yes", "aborted", (100, 100)), ("txn.first_bank_told", "committed", (70, 130))],
)
@pytest.mark.parametrize("replicated", [True, False])
async def test_successor_recovers_the_logged_decision(
    tmp_path: Path, at: str, stands: str, balances: tuple[int, int], replicated: bool
) -> None:
    """With a local log, the successor is the restarted coordinator itself."""
    kv = MemoryKv()

    def decisions() -> Any:
        return ReplicatedDecisionLog(kv, "") if replicated else LocalDecisionLog(tmp_path / "log")

    async with two_banks(tmp_path) as scene:
        with pytest.raises(Killed):
            await coordinator(scene, decisions(), SomeProcess({at: die})).transfer("t1", PARTS)
        assert "prepared" in scene.states("t1")
        await coordinator(scene, decisions()).sweep()
        assert scene.states("t1") == (stands, stands)
        assert scene.balances() == balances


async def test_standby_without_the_log_tears_a_decided_transfer(tmp_path: Path) -> None:
    """The injected bug: presuming abort without access to the decision log."""
    async with two_banks(tmp_path) as scene:
        with pytest.raises(Killed):
            await coordinator(
                scene, LocalDecisionLog(tmp_path / "c1"), SomeProcess({"txn.first_bank_told": die})
            ).transfer("t1", PARTS)
        await coordinator(scene, LocalDecisionLog(tmp_path / "c2")).sweep()
        assert scene.states("t1") == ("committed", "aborted")
        assert sum(balance or 0 for balance in scene.balances()) == 170


async def test_slow_coordinator_adopts_the_other_ones_decision(tmp_path: Path) -> None:
    kv = MemoryKv()
    async with two_banks(tmp_path) as scene:
        other = coordinator(scene, ReplicatedDecisionLog(kv, ""))
        slow = coordinator(scene, ReplicatedDecisionLog(kv, ""), SomeProcess({"txn.all_votes_yes": other.sweep}))
        assert not await slow.transfer("t1", PARTS)
        assert scene.states("t1") == ("aborted", "aborted")


async def test_sweep_skips_transfers_in_progress(tmp_path: Path) -> None:
    async with two_banks(tmp_path) as scene:
        process = SomeProcess()
        one = coordinator(scene, LocalDecisionLog(tmp_path / "log"), process)
        process._at["txn.all_votes_yes"] = one.sweep
        assert await one.transfer("t1", PARTS)
        assert [event for event, _ in process.events] == ["txn.all_votes_yes", "txn.first_bank_told"]
