"""The dump records Redis keys of every type, and then deletes them."""

import asyncio
import json
from pathlib import Path
from typing import cast

import pytest

from scenarios.backends.redis import embedded
from scenarios.backends.redis.client import RedisClient
from scenarios.kit import keydump
from scenarios.kit.process import Process
from tests.scenarios.fake_process import FakeProcess, Over

pytestmark = pytest.mark.processes


async def test_strings_are_dumped_by_value_and_other_keys_by_type(
    port: RedisClient, server: embedded.Server, tmp_path: Path
) -> None:
    await port.script("redis.call('SET', KEYS[1], '7') redis.call('ZADD', KEYS[2], 1, 'a')", ("run:text", "run:set"))
    await port.script("redis.call('SET', KEYS[1], '8', 'PX', 600000)", ("another:text",))
    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks:
            lived = FakeProcess(tmp_path, {}, tasks)
            vars(lived).update(
                backends={"redis": (server.url,)}, key_prefix="run:", wait_for_start=lambda: asyncio.sleep(0)
            )
            await keydump.main(cast(Process, lived))
            raise Over
    lines = [json.loads(line) for line in (tmp_path / "ledger" / "payd.jsonl").read_text().splitlines()]
    assert [(line.get("key"), line.get("value"), line.get("left_ms")) for line in lines[:-1]] == [
        ("set", "zset", -1),
        ("text", "7", -1),
    ]
    assert lines[-1]["keys"] == 2
    assert await port.keys("") == ["another:text"]
