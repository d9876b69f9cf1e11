"""In-process gateway tests: rejected requests never reach the service, and every request has one outcome."""

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any, cast

import pytest

from scenarios.incidents.aggregation.rate_limit_bypass import downstream
from scenarios.kit import gateway
from scenarios.kit.limiter import FixedWindows, Limit, Limiter
from scenarios.kit.process import Process
from scenarios.kit.traffic import PIPELINE_SIZE, Traffic, split_into_pipelines
from tests.scenarios.fake_process import FakeProcess, Over


class Member(FakeProcess):
    def __init__(self, root: Path, name: str, tasks: asyncio.TaskGroup) -> None:
        super().__init__(root, {"service": "payd"}, tasks)
        self.name = name
        self.served = asyncio.Event()

    def wall_us(self) -> int:
        return 1_000

    async def serve_forever(self) -> None:
        self.served.set()


@asynccontextmanager
async def playing(root: Path, limiter: Limiter, *, with_service: bool = True) -> AsyncIterator[Traffic]:
    """Yield a client of a running gateway named `gw`."""
    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks:
            if with_service:
                await downstream.main(cast(Process, Member(root, "payd", tasks)))
            await gateway.run(cast(Process, Member(root, "gw", tasks)), lambda: limiter)
            yield Traffic(cast(Process, Member(root, "users", tasks)), ["gw"])
            raise Over


def lines(root: Path, name: str) -> list[dict[str, Any]]:
    return [json.loads(line) for line in (root / name).read_text().splitlines()]


async def test_rejected_requests_never_arrive_and_others_arrive_in_order(tmp_path: Path) -> None:
    async with playing(tmp_path, FixedWindows(Limit(3, 60_000.0))) as traffic:
        await traffic.send("gw", "ann", ["a1", "a2"])
        await traffic.send("gw", "ann", ["a3", "a4"])
        await traffic.send("gw", "bob", ["b1"])
        await traffic.send("gw", "ann", ["a5"])
    arrived = lines(tmp_path, "ledger/payd.jsonl")
    assert [(line["user"], line["request"], line["gateway"]) for line in arrived] == [
        ("ann", "a1", "gw"),
        ("ann", "a2", "gw"),
        ("ann", "a3", "gw"),
        ("bob", "b1", "gw"),
    ]
    outcomes = [line["value"] for line in lines(tmp_path, "history/client.jsonl") if line["type"] == "ok"]
    assert [(one["refused"], one.get("served", 0)) for one in outcomes] == [(0, 2), (1, 1), (0, 1), (1, 0)]


async def test_slow_limiter_forwards_each_request_as_it_is_decided(tmp_path: Path) -> None:
    asked, late, few = list[str](), asyncio.Event(), gateway.PIPELINES_PER_USER_MAX

    class Slow:
        async def admit(self, user: str, _now_ms: float) -> bool:
            asked.append(user)
            if user == "ann" and len(asked) > few:
                await late.wait()
            return True

    async with playing(tmp_path, Slow()) as traffic, asyncio.TaskGroup() as tasks:
        sent = [tasks.create_task(traffic.send("gw", "ann", [f"a{number}"])) for number in range(2 * few + 1)]
        await asyncio.wait(sent[:few])
        await traffic.send("gw", "bob", ["b1"])  # not queued behind the first user
        assert [line["user"] for line in lines(tmp_path, "ledger/payd.jsonl")] == ["ann"] * few + ["bob"]
        assert asked.count("ann") == 2 * few
        late.set()
    assert len(lines(tmp_path, "ledger/payd.jsonl")) == 2 * few + 2


async def test_unreachable_service_gives_an_unknown_outcome(tmp_path: Path) -> None:
    async with playing(tmp_path, FixedWindows(Limit(3, 60_000.0)), with_service=False) as traffic:
        await traffic.send("gw", "ann", ["a1"])
    assert [line["type"] for line in lines(tmp_path, "history/client.jsonl")] == ["invoke", "info"]


async def test_request_waits_for_the_gateway_to_start(tmp_path: Path) -> None:
    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks:
            traffic = Traffic(cast(Process, Member(tmp_path, "users", tasks)), ["gw"])
            sending = tasks.create_task(traffic.send("gw", "ann", ["a1"]))
            await asyncio.sleep(0)
            await downstream.main(cast(Process, Member(tmp_path, "payd", tasks)))
            await gateway.run(cast(Process, Member(tmp_path, "gw", tasks)), lambda: FixedWindows(Limit(3, 60_000.0)))
            await sending
            raise Over
    assert [line["request"] for line in lines(tmp_path, "ledger/payd.jsonl")] == ["a1"]


def test_pipelines_contain_each_request_once_in_order() -> None:
    requests = [f"r{number}" for number in range(2 * PIPELINE_SIZE + 1)]
    assert [len(part) for part in split_into_pipelines(requests)] == [PIPELINE_SIZE, PIPELINE_SIZE, 1]
    assert [request for part in split_into_pipelines(requests) for request in part] == requests
    assert split_into_pipelines([]) == []
