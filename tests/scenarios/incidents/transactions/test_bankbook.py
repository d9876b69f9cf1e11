"""The bank's database: durable prepares, exclusive locks, final outcomes and the change log."""

import sqlite3
from collections.abc import Iterator
from pathlib import Path

import pytest

from scenarios.incidents.transactions._2pc_in_doubt.bank_database import BankDatabase, TransferPart

ACCOUNTS = {"A1": 100, "A2": 100}


@pytest.fixture
def database(tmp_path: Path) -> Iterator[BankDatabase]:
    opened = BankDatabase(str(tmp_path / "a.sqlite"), ACCOUNTS)
    yield opened
    opened.close()


def test_prepared_transfer_and_its_lock_survive_a_restart(database: BankDatabase, tmp_path: Path) -> None:
    database.prepare(TransferPart("t1", "A1", -30))
    database.close()
    again = BankDatabase(str(tmp_path / "a.sqlite"), ACCOUNTS)
    assert again.in_doubt_parts() == [TransferPart("t1", "A1", -30)]
    assert again.lock_holder("A1") == "t1"
    assert again.lock_holder("A2") is None
    assert again.resolve("t1", "commit", "c2") is not None
    assert (again.balance("A1"), again.lock_holder("A1")) == (70, None)
    again.close()


def test_prepare_and_abort_move_no_money(database: BankDatabase) -> None:
    database.prepare(TransferPart("t1", "A1", -30))
    assert database.balance("A1") == 100
    database.resolve("t1", "abort", "c1")
    assert (database.balance("A1"), database.lock_holder("A1"), database.transfer_state("t1")) == (100, None, "aborted")


def test_the_database_itself_gives_a_lock_to_one_transfer(database: BankDatabase) -> None:
    database.prepare(TransferPart("t1", "A1", -30))
    with pytest.raises(sqlite3.IntegrityError):
        database.prepare(TransferPart("t2", "A1", -30))
    assert database.transfer_state("t2") == ""  # the failed attempt left no state
    assert [entry.kind for entry in database.read_log(0)] == ["opened", "prepared"]


@pytest.mark.parametrize(
    ("first", "second", "final_state"), [("abort", "commit", "aborted"), ("commit", "abort", "committed")]
)
def test_first_outcome_is_final(database: BankDatabase, first: str, second: str, final_state: str) -> None:
    database.prepare(TransferPart("t1", "A1", -30))
    assert database.resolve("t1", first, "c1") is not None  # type: ignore[arg-type]
    assert database.resolve("t1", second, "c2") is None  # type: ignore[arg-type]
    assert database.transfer_state("t1") == final_state


def test_abort_before_prepare_is_final(database: BankDatabase) -> None:
    database.resolve("t1", "abort", "c2")
    assert database.transfer_state("t1") == "aborted"
    assert database.lock_holder("A1") is None


@pytest.mark.parametrize(
    ("part", "reason"),
    [(TransferPart("t1", "A1", -101), "not enough money"), (TransferPart("t1", "A9", 1), "no such account")],
)
def test_prepare_can_vote_no(database: BankDatabase, part: TransferPart, reason: str) -> None:
    assert database.prepare(part).fields["reason"] == reason
    assert (database.transfer_state("t1"), database.lock_holder("A1"), database.in_doubt_parts()) == (
        "refused",
        None,
        [],
    )


def test_table_lock_blocks_the_whole_bank(tmp_path: Path) -> None:
    database = BankDatabase(str(tmp_path / "one.sqlite"), ACCOUNTS, one_lock=True)
    database.prepare(TransferPart("t1", "A1", -30))
    assert database.lock_holder("A2") == "t1"
    database.close()


def test_saga_step_is_applied_once(database: BankDatabase) -> None:
    assert database.apply_saga_step(TransferPart("t1", "A1", -30), "take") is not None
    assert database.apply_saga_step(TransferPart("t1", "A1", -30), "take") is None
    assert database.balance("A1") == 70
    assert database.apply_saga_step(TransferPart("t2", "A1", -71), "take") is not None
    assert (
        database.was_step_applied("t1", "take"),
        database.was_step_applied("t2", "take"),
        database.was_step_applied("t3", "take"),
    ) == (
        True,
        False,
        None,
    )


def test_the_log_has_every_change_in_its_order(database: BankDatabase) -> None:
    entries = [
        database.prepare(TransferPart("t1", "A1", -30)),
        database.resolve("t1", "commit", "c1"),
        database.transfer_locally("m1", "A1", "A2", 50),
        database.transfer_locally("m2", "A1", "A2", 50),
        database.log_lock_timeout("m3", "A1", "t9"),
        database.apply_saga_step(TransferPart("t2", "A2", 7), "give"),
    ]
    assert [entry.kind for entry in entries if entry] == [
        "prepared",
        "committed",
        "moved",
        "refused",
        "blocked",
        "stepped",
    ]
    assert database.read_log(1) == entries
    assert (database.balance("A1"), database.balance("A2")) == (20, 157)
