"""Tests of how the requester retries and records timeouts, rejections and busy responses."""

import asyncio
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

from scenarios.kit.process import Process
from scenarios.kit.requester import Requester
from scenarios.kit.rpc import CONFLICT, MISMATCH, OK, Response, RpcClient, serve
from scenarios.records import Records
from tests.scenarios.fake_process import FakeProcess, Over

ARGS: dict[str, Any] = {
    "server": "payd",
    "method": "charge",
    "sends": {"payment": "id"},
    "key": "per_payment",
    "in_turn": "id",
    "at_once": 1,
    "timeout_ms": 250.0,
    "retries": "2",
    "backoff_ms": 1.0,
    "intents": [{"id": "p-1"}],
}
SILENCE = 0


async def settled(root: Path, answers: list[int], **args: Any) -> tuple[list[str], FakeProcess]:
    """Run the requester against a server that returns the statuses in `answers`. Return the history's record types."""
    seen: list[dict[str, Any]] = []

    async def charge(call: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        seen.append(call)
        status = answers[len(seen) - 1]
        if status == SILENCE:
            await asyncio.get_running_loop().create_future()
        return status, {"retry_after_ms": 1.0}

    expected = iter(answers)

    async def call(method: str, within_ms: float, **fields: Any) -> Response:
        """Apply the timeout only to an unanswered attempt, so that a busy machine cannot cause another one."""
        return await client.call(method, within_ms if next(expected) == SILENCE else None, **fields)

    try:
        async with asyncio.TaskGroup() as tasks:
            lived = FakeProcess(root, {**ARGS, **args}, tasks)
            await serve(lived.socket_path("payd"), {"charge": charge}, tasks)
            client = await RpcClient.connect(lived.socket_path("payd"))
            await Requester(cast(Process, lived), cast(RpcClient, SimpleNamespace(call=call))).submit_all()
            raise Over
    except* Over:
        pass
    assert len(seen) == len(answers)
    assert len({call["key"] for call in seen}) == len(lived.args["intents"])
    return [line["type"] for line in Records(root).history("client")], lived


def outcomes(lived: FakeProcess) -> list[str]:
    return [fields["outcome"] for event, fields in lived.traced if event == "intent.settled"]


async def test_timeout_is_retried_with_the_same_key(tmp_path: Path) -> None:
    types, lived = await settled(tmp_path, [SILENCE, SILENCE, OK])
    assert types == ["invoke", "info", "invoke", "info", "invoke", "ok"]
    assert outcomes(lived) == ["ok"]


async def test_outcome_is_unknown_after_the_last_retry(tmp_path: Path) -> None:
    types, lived = await settled(tmp_path, [SILENCE] * 3)
    assert types.count("info") == 3
    assert outcomes(lived) == ["unknown"]


async def test_busy_response_does_not_count_as_a_retry(tmp_path: Path) -> None:
    _, lived = await settled(tmp_path, [CONFLICT] * 5 + [OK], retries="off")
    assert outcomes(lived) == ["ok"]


async def test_rejection_is_not_retried(tmp_path: Path) -> None:
    types, lived = await settled(tmp_path, [MISMATCH])
    assert (types, outcomes(lived)) == (["invoke", "fail"], ["refused"])


async def test_sequences_keep_their_order_and_run_concurrently(tmp_path: Path) -> None:
    intents = [{"id": f"p-{number}", "user": f"u-{number % 2}"} for number in range(4)]
    await settled(tmp_path, [OK] * 4, intents=intents, in_turn="user", at_once=2)
    asked = [line["value"]["intent"] for line in Records(tmp_path).history("client") if line["type"] == "invoke"]
    assert [intent for intent in asked if intent in ("p-0", "p-2")] == ["p-0", "p-2"]
    assert [intent for intent in asked if intent in ("p-1", "p-3")] == ["p-1", "p-3"]
