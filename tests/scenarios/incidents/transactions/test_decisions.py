"""The local and replicated decision logs: the first decision is final."""

import asyncio
from pathlib import Path

from scenarios.incidents.transactions._2pc_in_doubt.decisions import LocalDecisionLog, ReplicatedDecisionLog
from tests.scenarios.memory_kv import MemoryKv


async def test_local_log_keeps_the_first_decision_across_a_restart(tmp_path: Path) -> None:
    path = tmp_path / "c1.decisions"
    first = LocalDecisionLog(path)
    assert await first.decide("t1", "commit") == "commit"
    assert await first.decide("t1", "abort") == "commit"
    with path.open("ab") as file:
        file.write(b'{"txn":"t2","outc')  # killed in the middle of a line
    second = LocalDecisionLog(path)
    assert await second.decide("t1", "abort") == "commit"
    assert await second.decide("t2", "abort") == "abort"
    assert await LocalDecisionLog(path).decide("t2", "commit") == "abort"


async def test_competing_coordinators_agree_on_the_first_decision() -> None:
    kv = MemoryKv()
    old, new = ReplicatedDecisionLog(kv, "run:"), ReplicatedDecisionLog(kv, "run:")
    assert await new.decide("t1", "abort") == "abort"
    assert await old.decide("t1", "commit") == "abort"
    assert set(await asyncio.gather(old.decide("t2", "commit"), new.decide("t2", "abort"))) in ({"commit"}, {"abort"})
    assert await ReplicatedDecisionLog(kv, "other:").decide("t1", "commit") == "commit"


async def test_lost_response_is_retried() -> None:
    kv = MemoryKv()
    kv.lost_answers = 2
    assert await ReplicatedDecisionLog(kv, "").decide("t1", "commit") == "commit"
