"""Two-phase commit across two real banks, with coordinator crashes and recovery."""

from pathlib import Path
from typing import Any

import pytest

from scenarios.incidents.transactions._2pc_in_doubt.decisions import LocalDecisionLog, ReplicatedDecisionLog
from scenarios.incidents.transactions._2pc_in_doubt.two_phase import TwoPhaseCommit
from tests.scenarios.incidents.transactions.two_banks import PARTS, Killed, ProcessStub, TwoBanks, crash, two_banks
from tests.scenarios.memory_kv import MemoryKv

OVERDRAFT = {**PARTS, "banka": {"account": "A1", "cents": -300}}
UNKNOWN_ACCOUNT = {**PARTS, "bankb": {"account": "B9", "cents": 30}}


def coordinator(banks: TwoBanks, decisions: Any, process: Any = None) -> TwoPhaseCommit:
    return TwoPhaseCommit(process or ProcessStub(), decisions, banks.peers)  # type: ignore[arg-type]


async def test_both_banks_commit(tmp_path: Path) -> None:
    async with two_banks(tmp_path) as banks:
        assert await coordinator(banks, LocalDecisionLog(tmp_path / "log")).transfer("t1", PARTS)
        assert banks.states("t1") == ("committed", "committed")
        assert banks.balances() == (70, 130)


@pytest.mark.parametrize("parts", [OVERDRAFT, UNKNOWN_ACCOUNT])
async def test_one_no_vote_aborts(tmp_path: Path, parts: Any) -> None:
    async with two_banks(tmp_path) as banks:
        assert not await coordinator(banks, LocalDecisionLog(tmp_path / "log")).transfer("t1", parts)
        assert "committed" not in banks.states("t1")
        assert banks.balances() == (100, 100)
        assert [database.in_doubt_parts() for database in banks.databases.values()] == [[], []]


async def test_missing_vote_counts_as_no_and_the_prepare_is_aborted(tmp_path: Path) -> None:
    async with two_banks(tmp_path) as banks:
        bank_b = banks.peers["bankb"]

        async def restore_responses() -> None:
            bank_b.drops_responses = False

        decisions = LocalDecisionLog(tmp_path / "log")
        bank_b.drops_responses = True
        transferring = coordinator(banks, _HookedLog(decisions, restore_responses))
        assert not await transferring.transfer("t1", PARTS)
        assert banks.states("t1") == ("aborted", "aborted")


class _HookedLog:
    """A decision log that runs a hook before each decision."""

    def __init__(self, decisions: Any, hook: Any) -> None:
        self._decisions, self._hook = decisions, hook

    async def decide(self, txn: str, wanted: Any) -> Any:
        await self._hook()
        return await self._decisions.decide(txn, wanted)


@pytest.mark.parametrize(
    ("at", "final_state", "balances"),
    [("txn.all_votes_yes", "aborted", (100, 100)), ("txn.first_bank_told", "committed", (70, 130))],
)
@pytest.mark.parametrize("replicated", [True, False])
async def test_successor_recovers_the_logged_decision(
    tmp_path: Path, at: str, final_state: str, balances: tuple[int, int], replicated: bool
) -> None:
    """With a local log, the successor is the restarted coordinator itself."""
    kv = MemoryKv()

    def decisions() -> Any:
        return ReplicatedDecisionLog(kv, "") if replicated else LocalDecisionLog(tmp_path / "log")

    async with two_banks(tmp_path) as banks:
        with pytest.raises(Killed):
            await coordinator(banks, decisions(), ProcessStub({at: crash})).transfer("t1", PARTS)
        assert "prepared" in banks.states("t1")
        await coordinator(banks, decisions()).sweep()
        assert banks.states("t1") == (final_state, final_state)
        assert banks.balances() == balances


async def test_standby_without_the_log_tears_a_decided_transfer(tmp_path: Path) -> None:
    """The injected bug: presuming abort without access to the decision log."""
    async with two_banks(tmp_path) as banks:
        with pytest.raises(Killed):
            await coordinator(
                banks, LocalDecisionLog(tmp_path / "c1"), ProcessStub({"txn.first_bank_told": crash})
            ).transfer("t1", PARTS)
        await coordinator(banks, LocalDecisionLog(tmp_path / "c2")).sweep()
        assert banks.states("t1") == ("committed", "aborted")
        assert sum(balance or 0 for balance in banks.balances()) == 170


async def test_slow_coordinator_adopts_the_other_ones_decision(tmp_path: Path) -> None:
    kv = MemoryKv()
    async with two_banks(tmp_path) as banks:
        other = coordinator(banks, ReplicatedDecisionLog(kv, ""))
        slow = coordinator(banks, ReplicatedDecisionLog(kv, ""), ProcessStub({"txn.all_votes_yes": other.sweep}))
        assert not await slow.transfer("t1", PARTS)
        assert banks.states("t1") == ("aborted", "aborted")


async def test_sweep_skips_transfers_in_progress(tmp_path: Path) -> None:
    async with two_banks(tmp_path) as banks:
        process = ProcessStub()
        one = coordinator(banks, LocalDecisionLog(tmp_path / "log"), process)
        process._at["txn.all_votes_yes"] = one.sweep
        assert await one.transfer("t1", PARTS)
        assert [event for event, _ in process.events] == ["txn.all_votes_yes", "txn.first_bank_told"]
