"""The inventory service of lock-leak-crash."""

import asyncio
from pathlib import Path

import pytest

from scenarios.incidents.election.lock_leak_crash.inventory import ALREADY_SOLD, Inventory
from scenarios.kit.ledger import Ledger
from scenarios.kit.rpc import OK
from scenarios.records import Records


class Over(Exception):
    pass


async def test_requests_are_recorded_and_sold_units_are_not_offered(tmp_path: Path) -> None:
    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks:
            stock = Inventory(1, 2, Ledger.open(tmp_path / "ledger" / "inventory.jsonl", tasks))
            hold = {"unit": "sku1.u1", "owner": "w1/1/1", "purchase": "p-1"}
            assert (await stock.record_hold(hold))[0] == OK
            assert (await stock.list_unsold_units({"sku": "sku1"}))[1] == {"units": ["sku1.u1", "sku1.u2"]}
            assert (await stock.record_sale(hold))[0] == OK
            assert (await stock.list_unsold_units({"sku": "sku1"}))[1] == {"units": ["sku1.u2"]}
            assert (await stock.record_hold({**hold, "owner": "w2/2/1"}))[0] == ALREADY_SOLD
            assert (await stock.record_sale({**hold, "owner": "w2/2/1"}))[0] == OK
            await stock.record_rejection({"sku": "sku1", "purchase": "p-2"})
            with pytest.raises(AssertionError):
                await stock.record_hold_end({**hold, "how": "forgotten"})
            raise Over
    assert [line["kind"] for line in Records(tmp_path).ledger("inventory")] == ["held", "sold", "sold", "refused"]
