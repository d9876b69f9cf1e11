"""Tests of the `Kv` client for the built-in Raft group: the shared contract, and group-specific features."""

import random
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from cluster.faults.plan import LinkFault
from scenarios.backends.etcd.interface import Refused
from scenarios.backends.etcd.raft_client import RaftKv, format_node_url
from tests.scenarios.backends.etcd.checks import CHECKS
from tests.scenarios.backends.etcd.group import Running

pytestmark = pytest.mark.processes


@pytest.fixture
async def running(tmp_path: Path) -> AsyncIterator[Running]:
    running = Running(tmp_path)
    await running.open()
    yield running
    running.close()


@pytest.fixture
async def kv(running: Running) -> AsyncIterator[RaftKv]:
    kv = RaftKv(running.group.urls, "c", random.Random(1), timeout_ms=20_000)
    yield kv
    await kv.close()


@pytest.mark.exhaustive
async def test_client_passes_the_kv_contract(running: Running, kv: RaftKv) -> None:
    # An election during a write would make its outcome unknown.
    running.group.update_options({"timers_ms": {"election": "5000"}})
    await kv.barrier()
    for check in CHECKS.values():
        await check(kv)


@pytest.mark.exhaustive
async def test_killed_leader_is_replaced_and_rejoins(running: Running, kv: RaftKv) -> None:
    await kv.put("before", "x")
    (leader,) = running.group.resolve("leader")
    assert set(running.group.resolve("followers")) == set(running.names) - {leader}
    running.kill(leader)
    with pytest.raises(UsageError):
        running.group.resolve("leader")
    await running.until(lambda: _leader(running) not in ("", leader))
    held = await kv.get("before")
    assert held is not None
    running.start(leader)
    await running.group.wait_ready(leader)
    assert leader in running.group.resolve("followers")


@pytest.mark.exhaustive
async def test_a_paused_node_has_no_role(running: Running) -> None:
    (leader,) = running.group.resolve("leader")
    running.pause(leader)
    assert _leader(running) != leader
    running.resume(leader)


@pytest.mark.exhaustive
async def test_partitioned_leader_steps_down_and_rejoins(running: Running, kv: RaftKv) -> None:
    (leader,) = running.group.resolve("leader")
    others = [name for name in running.names if name != leader]
    cut = [(leader, other) for other in others] + [(other, leader) for other in others]
    await running.group.apply_link_faults(
        (*(LinkFault(a, b, cut=True) for a, b in cut), LinkFault("w1", leader, cut=True))
    )
    await running.until(lambda: _leader(running) not in ("", leader))
    # The old leader can outlast the election. Until it steps down, it accepts writes whose outcome is unknown.
    await running.until(lambda: running.roles(leader)[-1] != "leader")
    await kv.put("during", "x")
    alone = RaftKv(
        [url for url in running.group.urls if url.endswith(f"/n{leader[2:]}")],
        "alone",
        random.Random(1),
        timeout_ms=600,
    )
    with pytest.raises(Refused):
        await alone.get("during")
    await alone.close()
    await running.group.apply_link_faults(())
    await running.group.wait_ready(leader)


@pytest.mark.exhaustive
async def test_slow_link_is_active_when_apply_returns(running: Running) -> None:
    pairs = [(a, b) for a in running.names for b in running.names if a != b]
    await running.group.apply_link_faults(tuple(LinkFault(a, b, delay_us=40_000, jitter_us=10_000) for a, b in pairs))
    confirmed = {process: fields["version"] for process, event, fields in running.traced if event == "raft.plan"}
    assert set(confirmed) == set(running.names)
    assert len(set(confirmed.values())) == 1


@pytest.mark.exhaustive
async def test_policy_can_be_changed_on_a_running_group(tmp_path: Path) -> None:
    """An isolated leader steps down only if CheckQuorum is enabled."""
    running = Running(tmp_path, options={"policy": {"check_quorum": "off"}})
    try:
        await running.open()
        (leader,) = running.group.resolve("leader")
        alone = tuple(
            LinkFault(a, b, cut=True) for a in running.names for b in running.names if leader in (a, b) and a != b
        )
        await running.group.apply_link_faults(alone)
        await running.until(lambda: _leader(running) not in ("", leader))
        assert running.roles(leader)[-1] == "leader"
        since = len(running.roles(leader))
        running.group.update_options({"policy": {"check_quorum": "on"}})
        await running.until(lambda: "follower" in running.roles(leader)[since:])  # it soon becomes a precandidate
    finally:
        running.close()


async def test_unreachable_group_fails_within_the_timeout() -> None:
    kv = RaftKv([format_node_url("n1", 1, b"s")], "c", random.Random(1), timeout_ms=100)
    with pytest.raises(Refused, match="no node served the request within 100 ms"):
        await kv.put("a", "b")
    await kv.close()


def _leader(running: Running) -> str:
    try:
        return running.group.resolve("leader")[0]
    except UsageError:
        return ""
