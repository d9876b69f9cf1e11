"""Tests of the messages between a ring store's runner and its nodes."""

import asyncio
from pathlib import Path

import msgspec
import pytest

from scenarios.backends.group import GroupSpec
from scenarios.backends.ringstore.embedded import prepare
from scenarios.backends.ringstore.protocol import FROM_NODE, StoreSpec, TraceEvent

REGISTRY = ("raft://:00@127.0.0.1:1/n1",)


def asked(folder: Path, **policy: str) -> GroupSpec:
    return GroupSpec(("db1", "db2"), (1, 2), folder, 1, scale=2.0, options={"policy": policy}, registry=REGISTRY)


async def test_nodes_have_the_names_of_their_processes(tmp_path: Path) -> None:
    """Node IDs equal process names, so logs and traces need no translation."""
    heard: asyncio.Queue = asyncio.Queue()
    group = prepare(asked(tmp_path), lambda *trace: heard.put_nowait(trace))
    spec = msgspec.msgpack.decode(group.build_launch("db2").payload, type=StoreSpec)
    assert (spec.node, tuple(spec.ring), tuple(spec.ports)) == ("db2", ("db1", "db2"), ("db1", "db2"))
    await group.open()
    _, writer = await asyncio.open_unix_connection(tmp_path / "control.sock")
    writer.write(FROM_NODE.encode(TraceEvent(spec.node, 5, "up", {"why": "db1 serves", "asks": ["db1"], "ms": 1})))
    told = await asyncio.wait_for(heard.get(), 5)
    writer.close()
    group.close()
    assert told == ("db2", "store.up", {"mono_ns": 5_000, "why": "db1 serves", "asks": ["db1"], "ms": 1})


@pytest.mark.parametrize(
    ("seeds", "first", "again"), [("one", None, ("db1",)), ("registry", None, ()), ("none", None, None)]
)
def test_seeds_are_discovered_from_the_second_start_on(
    seeds: str, first: object, again: object, tmp_path: Path
) -> None:
    group = prepare(asked(tmp_path, seeds=seeds), lambda *trace: None)
    specs = [msgspec.msgpack.decode(group.build_launch("db2").payload, type=StoreSpec) for _ in range(2)]
    assert [spec.seed_nodes if spec.needs_seed_node else None for spec in specs] == [first, again]
    for spec in specs:  # running nodes also maintain the registry
        assert (spec.registry is not None) == (seeds == "registry")
        assert spec.registry is None or (spec.registry.urls, spec.registry.ttl_ms) == (REGISTRY, 4_000)
