"""Transfer sagas across two real banks, with coordinator crashes."""

from pathlib import Path
from typing import Any

import pytest

from scenarios.incidents.transactions._2pc_in_doubt.transfer_saga import LocalSagaLog, ReplicatedSagaLog, TransferSaga
from tests.scenarios.incidents.transactions.two_banks import PARTS, Killed, ProcessStub, crash, two_banks
from tests.scenarios.memory_kv import MemoryKv

UNKNOWN_ACCOUNT = {**PARTS, "bankb": {"account": "B9", "cents": 30}}
OVERDRAFT = {"banka": {"account": "A1", "cents": -300}, "bankb": {"account": "B1", "cents": 300}}


@pytest.mark.parametrize(
    ("parts", "done", "balances"),
    [(PARTS, True, (70, 130)), (UNKNOWN_ACCOUNT, False, (100, 100)), (OVERDRAFT, False, (100, 100))],
)
async def test_money_is_credited_or_refunded(tmp_path: Path, parts: Any, done: bool, balances: tuple[int, int]) -> None:
    async with two_banks(tmp_path) as banks:
        log = LocalSagaLog(tmp_path / "log")
        assert await TransferSaga(ProcessStub(), log, banks.peers).transfer("t1", parts) is done  # type: ignore[arg-type]
        assert banks.balances() == balances
        assert await log.open() == {}


@pytest.mark.parametrize("replicated", [True, False])
async def test_successor_resumes_without_repeating_steps(tmp_path: Path, replicated: bool) -> None:
    kv = MemoryKv()

    def log() -> Any:
        return ReplicatedSagaLog(kv, "") if replicated else LocalSagaLog(tmp_path / "log")

    async with two_banks(tmp_path) as banks:
        with pytest.raises(Killed):
            await TransferSaga(ProcessStub({"saga.money_nowhere": crash}), log(), banks.peers).transfer("t1", PARTS)  # type: ignore[arg-type]
        assert banks.balances() == (70, 100)
        assert banks.databases["banka"].lock_holder("A1") is None  # no account is locked
        assert await log().open() == {"t1": PARTS}
        successor = TransferSaga(ProcessStub(), log(), banks.peers)  # type: ignore[arg-type]
        await successor.sweep()
        await successor.sweep()
        assert banks.balances() == (70, 130)
        assert await log().open() == {}
