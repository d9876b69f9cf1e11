"""The mail service of split-brain-scheduler: fencing and its record of sent batches."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from scenarios.incidents.election.split_brain_scheduler.mailer import Mailer
from scenarios.kit.ledger import Ledger
from scenarios.kit.rpc import OK, STALE
from scenarios.records import Records


class Over(Exception):
    pass


def batch(number: int, token: int) -> dict[str, Any]:
    return {
        "job": "letter",
        "slot": 11,
        "batch": number,
        "first": 1,
        "last": 100,
        "token": token,
        "caller": f"s{token}",
    }


async def test_fence_rejects_lower_tokens_and_accepts_equal_ones(tmp_path: Path) -> None:
    fencing = True
    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks:
            mailer = Mailer(Ledger.open(tmp_path / "ledger" / "mailer.jsonl", tasks), is_fencing_on=lambda: fencing)
            assert await mailer.report_start_time({}) == await mailer.report_start_time({})
            assert (await mailer.send_batch(batch(0, token=1)))[0] == OK
            assert (await mailer.register_token({"token": 2, "caller": "s2"}))[0] == OK
            assert await mailer.send_batch(batch(1, token=1)) == (STALE, {"seen": 2})
            assert (await mailer.register_token({"token": 1, "caller": "s1"}))[0] == STALE
            assert [(await mailer.send_batch(batch(number, token=2)))[0] for number in (1, 2)] == [OK, OK]
            assert (await mailer.list_sent_batches({}))[1] == {"sent": {"letter@11": [0, 1, 2]}}
            fencing = False
            assert (await mailer.send_batch(batch(0, token=1)))[0] == OK
            raise Over
    kinds = [(line["kind"], line["token"]) for line in Records(tmp_path).ledger("mailer")]
    assert kinds == [
        ("delivered", 1),
        ("fenced", 2),
        ("rejected", 1),
        ("delivered", 2),
        ("delivered", 2),
        ("delivered", 1),
    ]


async def test_batch_is_not_reported_sent_until_durable(tmp_path: Path) -> None:
    """The ledger is never flushed here. A new leader must not rely on a record that a crash could lose."""
    mailer = Mailer(Ledger(tmp_path / "ledger" / "mailer.jsonl"), is_fencing_on=lambda: False)
    sending = asyncio.create_task(mailer.send_batch(batch(0, token=1)))
    await asyncio.sleep(0)
    assert (await mailer.list_sent_batches({}))[1] == {"sent": {}}
    sending.cancel()
