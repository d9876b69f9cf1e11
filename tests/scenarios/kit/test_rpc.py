"""Each response reaches its caller, and a call whose connection closes raises `OutcomeUnknown`."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from scenarios.kit.rpc import OK, OutcomeUnknown, RequestNotSent, RpcClient, serve


class Over(Exception):
    pass


async def test_responses_match_their_calls_in_any_order(tmp_path: Path) -> None:
    turn = {number: asyncio.Event() for number in range(3)}

    async def wait(args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        await turn[args["number"]].wait()
        return OK, {"number": args["number"]}

    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks:
            await serve(str(tmp_path / "s"), {"wait": wait}, tasks)
            caller = await RpcClient.connect(str(tmp_path / "s"))
            calls = [tasks.create_task(caller.call("wait", number=number)) for number in range(3)]
            for number in (2, 0, 1):
                turn[number].set()
                assert (await calls[number]).body == {"number": number}
            caller.close()
            raise Over


async def never(_args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
    await asyncio.get_running_loop().create_future()
    raise AssertionError


async def echo(args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
    return OK, args


async def test_lost_connection_is_undecided_and_the_next_call_reconnects(tmp_path: Path) -> None:
    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks:
            await serve(str(tmp_path / "s"), {"never": never, "echo": echo}, tasks)
            caller = await RpcClient.connect(str(tmp_path / "s"))
            # Invalid input makes the server close the connection, which fails all its calls.
            calls = await asyncio.gather(caller.call("never"), caller.call("no such method"), return_exceptions=True)
            assert [type(outcome) for outcome in calls] == [OutcomeUnknown, OutcomeUnknown]
            assert (await caller.call("echo", number=1)).body == {"number": 1}
            raise Over


async def test_timeout_is_undecided_and_the_late_response_is_ignored(tmp_path: Path) -> None:
    go_on = asyncio.Event()

    async def late(args: dict[str, Any]) -> tuple[int, dict[str, Any]]:
        await go_on.wait()
        return OK, args

    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks:
            await serve(str(tmp_path / "s"), {"late": late, "echo": echo}, tasks)
            caller = await RpcClient.connect(str(tmp_path / "s"))
            with pytest.raises(OutcomeUnknown, match="within 1 ms"):
                await caller.call("late", within_ms=1, number=1)
            go_on.set()  # the late response arrives first and matches no call
            assert (await caller.call("echo", number=2)).body == {"number": 2}
            raise Over


async def test_unsent_call_is_a_definite_failure(tmp_path: Path) -> None:
    caller = RpcClient(str(tmp_path / "s"))
    with pytest.raises(RequestNotSent, match="cannot connect"):
        await caller.call("echo")
    with pytest.RaisesGroup(Over):
        async with asyncio.TaskGroup() as tasks:
            connecting = tasks.create_task(RpcClient.connect(str(tmp_path / "s")))
            await asyncio.sleep(0)
            await serve(str(tmp_path / "s"), {"echo": echo}, tasks)
            assert (await caller.call("echo")).status == OK
            assert (await (await connecting).call("echo")).status == OK  # it waited for the server to start
            raise Over
