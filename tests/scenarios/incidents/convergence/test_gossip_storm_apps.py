"""The gossip-storm processes in one event loop: a small cluster, a client, and a rollout that moves every range."""

import asyncio
from pathlib import Path
from typing import Any, cast

import msgspec

from scenarios.incidents.convergence.gossip_storm import client, node, rollout
from scenarios.record_writer import now_ns
from tests.scenarios.fake_process import FakeProcess, Over
from tests.scenarios.incidents.convergence.members import FIXED

NODES = 5
TIMES = {"first_ms": 300, "every_ms": 40, "look_ms": 50, "at_most_ms": 20_000}


class ProcessStub(FakeProcess):
    def __init__(self, name: str, root: Path, args: dict[str, Any], tasks: asyncio.TaskGroup) -> None:
        super().__init__(root, {"nodes": NODES, **args}, tasks, {**FIXED, "sli": "on"})
        self.name, self.ledger_path = name, root / "ledger" / f"{name}.jsonl"

    async def wait_for_start(self) -> None:
        await asyncio.sleep(0)

    async def serve_forever(self) -> None:
        await asyncio.get_running_loop().create_future()


async def test_rollout_redirects_clients_and_ends_when_all_maps_are_correct(tmp_path: Path) -> None:
    requests = [{"slot": number % (NODES * 20)} for number in range(NODES * 200)]  # outlasts the moves
    try:
        async with asyncio.timeout(30), asyncio.TaskGroup() as tasks:
            for name in node.node_names(NODES):
                tasks.create_task(node.main(ProcessStub(name, tmp_path, {"second_ms": 1_000}, tasks)))
            client_process = ProcessStub("c1", tmp_path, {"requests": requests, "every_ms": 2, "tell_ms": 50}, tasks)
            rollout_process = ProcessStub("rollout", tmp_path, {"restarts": NODES, **TIMES}, tasks)
            await asyncio.sleep(0)
            tasks.create_task(client.main(client_process))
            await rollout.main(rollout_process)
            raise Over
    except* Over:
        pass
    lines = [msgspec.json.decode(line) for line in rollout_process.ledger_path.read_bytes().splitlines()]
    assert [line["before"] for line in lines if line["kind"] == "moved"] == ["n1", "n2", "n3", "n4", "n5", "n5"]
    last = [line["owners"] for line in lines if line["kind"] == "map"][-NODES:]
    assert set(last) == {"n4 n1 n2 n3 n4"}
    assert [fields["node"] for event, fields in rollout_process.traced if event == "restart"] == list(
        node.node_names(NODES)
    )
    lags = [str(fields["behind_s"]) for event, fields in rollout_process.traced if event == "sli"]
    assert lags[-1] == "0.0", "not -0.0: no map is stale"
    history = [msgspec.json.decode(line) for line in (tmp_path / "history" / "client.jsonl").read_bytes().splitlines()]
    assert any(line["type"] == "ok" and line["value"]["hops"] for line in history), "a client was redirected"
    assert not any(line["type"] == "fail" for line in history)


async def test_baseline_run_moves_nothing_and_samples_just_as_long(tmp_path: Path) -> None:
    try:
        async with asyncio.timeout(30), asyncio.TaskGroup() as tasks:
            for name in node.node_names(NODES):
                tasks.create_task(node.main(ProcessStub(name, tmp_path, {"second_ms": 1_000}, tasks)))
            baseline = ProcessStub("rollout", tmp_path, {"restarts": 0, **TIMES}, tasks)
            await asyncio.sleep(0)
            began_s = asyncio.get_running_loop().time()
            await rollout.main(baseline)
            lasted_s = asyncio.get_running_loop().time() - began_s
            raise Over
    except* Over:
        pass
    lines = [msgspec.json.decode(line) for line in baseline.ledger_path.read_bytes().splitlines()]
    assert {(line["kind"], line["knows"]) for line in lines} == {("map", NODES)}
    assert baseline.traced == []
    assert lasted_s >= (TIMES["first_ms"] + NODES * TIMES["every_ms"]) / 1_000


async def test_move_in_progress_does_not_inflate_the_lag(tmp_path: Path) -> None:
    async with asyncio.TaskGroup() as tasks:
        rollout_process = ProcessStub("rollout", tmp_path, TIMES, tasks)
        monitor = rollout.Rollout(cast(Any, rollout_process), cast(Any, None))
        for moved_ns in ([0], [0, now_ns() - 1_000_000_000]):
            monitor._trace_lag(moved_ns, now_ns())
    assert [round(fields["behind_s"]) for _, fields in rollout_process.traced] == [0, 1]
