"""In-process tests of the payment service: effects, idempotency, rejections, the ledger and crash recovery."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, cast

import pytest

from scenarios.kit.payd import Payd, open_payd
from scenarios.kit.process import Process
from scenarios.kit.rpc import MISMATCH, OK, STALE
from scenarios.records import Records
from tests.scenarios.fake_process import FakeProcess, Over, SimulatedCrash

CHARGE = {"payment": "p-1", "cents": 100, "caller": "checkout", "request": 1}
FENCED = {"order": "o-1", "cents": 100, "caller": "w1", "request": 1}
REMEMBERS = {"remembers": "server_idem", "store": "same_txn", "concurrent": "lock"}
ON = {"server_idem": "on", "fingerprint": "on"}


@asynccontextmanager
async def payd(
    root: Path, args: dict[str, Any] | None = None, toggles: dict[str, str] | None = None
) -> AsyncIterator[tuple[Payd, FakeProcess]]:
    """Run one incarnation of the service. An exception in the body ends it like a crash."""
    try:
        async with asyncio.TaskGroup() as tasks:
            lived = FakeProcess(root, args or {}, tasks, toggles)
            yield await open_payd(cast(Process, lived)), lived
            raise Over
    except* Over, SimulatedCrash:
        pass


def kinds(root: Path) -> list[str]:
    return [line["kind"] for line in Records(root).ledger("payd")]


async def test_each_request_is_charged_without_idempotency(tmp_path: Path) -> None:
    async with payd(tmp_path) as (service, _):
        assert await service.charge(CHARGE) == (OK, {"receipt": "charged-1"})
        assert await service.charge({**CHARGE, "request": 2}) == (OK, {"receipt": "charged-2"})
        assert await service.refund({"order": "o-1", "what": "goods", "cents": 5}) == (OK, {"receipt": "refunded-3"})
    assert kinds(tmp_path) == ["charged", "charged", "refunded"]


async def test_fencing_rejects_a_stale_token(tmp_path: Path) -> None:
    async with payd(tmp_path, toggles={"fencing": "on"}) as (service, _):
        assert (await service.charge({**FENCED, "token": 34}))[0] == OK
        assert await service.charge({**FENCED, "token": 33}) == (STALE, {"seen": 34})
        assert await service.status({"order": "o-1"}) == (OK, {"charged": True})
        assert await service.status({"order": "o-2"}) == (OK, {"charged": False})
    assert kinds(tmp_path) == ["charged", "rejected"]


async def test_stored_response_survives_a_restart(tmp_path: Path) -> None:
    keyed = {**CHARGE, "key": "k"}
    async with payd(tmp_path, REMEMBERS, ON) as (service, _):
        assert await service.charge(keyed) == (OK, {"receipt": "charged-1"})
    async with payd(tmp_path, REMEMBERS, ON) as (service, _):
        # The caller and the attempt number are not part of the fingerprint.
        assert await service.charge({**keyed, "request": 9}) == (OK, {"receipt": "charged-1", "replayed": True})
        assert (await service.charge({**keyed, "cents": 200}))[0] == MISMATCH
        assert (await service.refund({"order": "p-1", "what": "goods", "cents": 100, "key": "k"}))[0] == MISMATCH
    assert kinds(tmp_path) == ["charged", "replayed", "mismatch", "mismatch"]


async def test_stored_result_is_logged_with_its_request_id(tmp_path: Path) -> None:
    async with payd(tmp_path, {**REMEMBERS, "logs_results": True}, ON) as (service, process):
        await service.charge({**CHARGE, "key": "k"})
    assert process.traced == [("idempotency.stored", {**CHARGE, "key": "k", "store": "same_txn"})]


async def test_nothing_is_stored_without_a_key_or_while_disabled(tmp_path: Path) -> None:
    async with payd(tmp_path, REMEMBERS, dict(ON)) as (service, lived):
        for _ in range(2):
            await service.charge({**CHARGE, "key": None})
        lived.settings["server_idem"] = "off"  # hot: read at every request
        for _ in range(2):
            await service.charge({**CHARGE, "key": "k"})
    assert kinds(tmp_path) == ["charged"] * 4


@pytest.mark.parametrize(("store", "charges"), [("memory", 2), ("separate", 2), ("same_txn", 1)])
async def test_only_the_same_transaction_store_survives_a_crash_after_the_effect(
    tmp_path: Path, store: str, charges: int
) -> None:
    args = {**REMEMBERS, "store": store}
    async with payd(tmp_path, args, ON) as (service, lived):
        lived.dies_at = "payd.committed"
        await service.charge({**CHARGE, "key": "k"})
    async with payd(tmp_path, args, ON) as (service, _):
        assert (await service.charge({**CHARGE, "key": "k"}))[0] == OK
    assert kinds(tmp_path).count("charged") == charges


async def test_unique_key_rolls_back_the_second_charge(tmp_path: Path) -> None:
    args = {**REMEMBERS, "concurrent": "unique_key"}
    async with payd(tmp_path, args, ON) as (service, _):
        both = await asyncio.gather(*(service.charge({**CHARGE, "key": "k", "request": number}) for number in (1, 2)))
        assert both == [(OK, {"receipt": "charged-1"}), (OK, {"receipt": "charged-1", "replayed": True})]
    assert kinds(tmp_path) == ["charged", "replayed"]


async def test_restart_adds_committed_rows_to_the_ledger(tmp_path: Path) -> None:
    async with payd(tmp_path) as (service, _):
        await service.charge(CHARGE)
        service.transact("charged", {**CHARGE, "request": 2}, lambda _answered: None)  # committed, but not appended
    assert kinds(tmp_path) == ["charged"]
    async with payd(tmp_path):
        await asyncio.sleep(0)
    async with payd(tmp_path):  # and appended only once
        await asyncio.sleep(0)
    assert [(line["row"], line["request"]) for line in Records(tmp_path).ledger("payd")] == [(1, 1), (2, 2)]


async def test_status_read_fences_the_former_lock_holder(tmp_path):
    async with payd(tmp_path, toggles={"fencing": "on"}) as (service, _):
        assert await service.status({"order": "o-1", "token": 34}) == (OK, {"charged": False})
        await service.charge({**FENCED, "token": 33})
        await service.charge({**FENCED, "token": 34})
    assert kinds(tmp_path) == ["rejected", "charged"]
