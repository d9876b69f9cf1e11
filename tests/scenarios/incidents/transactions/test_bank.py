"""The bank service: lock waits, ledger recovery after a crash, and heuristic aborts."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from scenarios.incidents.transactions._2pc_in_doubt.bank import ACCOUNT_LOCKED, CONFLICT, Bank
from scenarios.incidents.transactions._2pc_in_doubt.bank_database import BankDatabase, TransferPart
from scenarios.kit.ledger import Ledger
from scenarios.kit.rpc import OK
from scenarios.records import Records

ACCOUNTS = {"A1": 100, "A2": 100}
SHORT_WAIT_S = 0.01


class Over(Exception):
    pass


@asynccontextmanager
async def open_bank(root: Path, lock_wait_s: float = 30.0) -> AsyncIterator[tuple[Bank, BankDatabase]]:
    database = BankDatabase(str(root / "banka.sqlite"), ACCOUNTS)
    try:
        async with asyncio.TaskGroup() as tasks:
            bank = Bank(database, Ledger.open(root / "ledger" / "banka.jsonl", tasks), lock_wait_s)
            await bank.recover_ledger()
            yield bank, database
            raise Over
    except* Over:
        database.close()


def prepare(txn: str, account: str = "A1", cents: int = -30) -> dict[str, object]:
    return {"txn": txn, "account": account, "cents": cents}


def kinds(root: Path) -> list[tuple[str, str | None]]:
    return [(line["kind"], line.get("txn")) for line in Records(root).ledger("banka")]


async def test_waiter_gets_the_account_when_it_is_unlocked(tmp_path: Path) -> None:
    async with open_bank(tmp_path) as (bank, database):
        assert (await bank.prepare(prepare("t1")))[0] == OK
        second = asyncio.create_task(bank.prepare(prepare("t2")))
        move = asyncio.create_task(bank.transfer_locally({"txn": "m1", "source": "A2", "target": "A1", "cents": 5}))
        await bank.resolve({"txn": "t1", "outcome": "commit", "caller": "c1"})
        assert (await second)[0] == OK
        await bank.resolve({"txn": "t2", "outcome": "abort", "caller": "c1"})
        assert (await move)[0] == OK
        assert (database.balance("A1"), database.balance("A2")) == (75, 95)
    assert kinds(tmp_path) == [
        ("opened", None),
        ("prepared", "t1"),
        ("committed", "t1"),
        ("prepared", "t2"),
        ("aborted", "t2"),
        ("moved", "m1"),
    ]


async def test_lock_wait_times_out(tmp_path: Path) -> None:
    async with open_bank(tmp_path, SHORT_WAIT_S) as (bank, _):
        await bank.prepare(prepare("t1"))
        assert (await bank.prepare(prepare("t2")))[0] == CONFLICT
        assert await bank.transfer_locally({"txn": "m1", "source": "A1", "target": "A2", "cents": 5}) == (
            ACCOUNT_LOCKED,
            {"holder": "t1"},
        )
        assert (await bank.prepare(prepare("t2")))[0] == CONFLICT  # a repeated request gets the same vote
        assert (await bank.list_in_doubt({}))[1] == {"txns": ["t1"]}
    assert kinds(tmp_path) == [("opened", None), ("prepared", "t1"), ("refused", "t2"), ("blocked", "m1")]


async def test_transfer_aborted_while_waiting_is_not_prepared(tmp_path: Path) -> None:
    async with open_bank(tmp_path) as (bank, database):
        await bank.prepare(prepare("t1"))
        late = asyncio.create_task(bank.prepare(prepare("t2")))
        await asyncio.sleep(0)
        await bank.resolve({"txn": "t2", "outcome": "abort", "caller": "c2"})
        await bank.resolve({"txn": "t1", "outcome": "abort", "caller": "c2"})
        assert (await late)[0] == CONFLICT
        assert database.in_doubt_parts() == []


async def test_entries_missing_after_a_crash_are_copied_to_the_ledger(tmp_path: Path) -> None:
    async with open_bank(tmp_path) as (bank, database):
        await bank.prepare(prepare("t1"))
        database.resolve("t1", "commit", "c1")  # the bank crashes before writing its ledger
    assert kinds(tmp_path) == [("opened", None), ("prepared", "t1")]
    async with open_bank(tmp_path) as (bank, _):
        await bank.prepare(prepare("t2"))
    assert kinds(tmp_path) == [("opened", None), ("prepared", "t1"), ("committed", "t1"), ("prepared", "t2")]


async def test_heuristic_abort_contradicts_a_commit_decision(tmp_path: Path) -> None:
    async with open_bank(tmp_path) as (bank, database):
        await bank.prepare(prepare("t1"))
        aborting = asyncio.create_task(bank.abort_heuristically(SHORT_WAIT_S))
        # The waiter gets the account after the heuristic abort.
        assert (await bank.prepare(prepare("t2")))[0] == OK
        aborting.cancel()
        assert await bank.resolve({"txn": "t1", "outcome": "commit", "caller": "c1"}) == (
            CONFLICT,
            {"state": "aborted"},
        )
        assert (await bank.resolve({"txn": "t1", "outcome": "abort", "caller": "c1"}))[0] == OK
        assert database.balance("A1") == 100


async def test_repeated_saga_step_gets_the_same_response(tmp_path: Path) -> None:
    async with open_bank(tmp_path) as (bank, database):
        part = TransferPart("t1", "A1", -60)
        request = {"txn": part.id, "account": part.account, "cents": part.cents, "step": "take"}
        assert [(await bank.run_saga_step(request))[0] for _ in range(2)] == [OK, OK]
        assert [(await bank.run_saga_step({**request, "txn": "t2"}))[0] for _ in range(2)] == [CONFLICT, CONFLICT]
        assert database.balance("A1") == 40
