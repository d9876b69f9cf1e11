"""Housekeeping compacts the store's history and deletes old keys, so that long runs stay bounded."""

import pytest

from cluster.core.types import SECOND
from cluster.sim import world as world_module
from cluster.sim.setup import Setup
from cluster.sim.workload import housekeeper
from cluster.sim.workload.hot_keys import generation_of_key
from cluster.sim.workload.housekeeper import GENERATIONS_KEPT, HOUSEKEEPING_INTERVAL_US
from cluster.sim.world import World
from cluster.telemetry.history.history_line import SINGLE_WRITER_KEY_PREFIX
from tests.cluster.sim.worlds import run_until
from tests.marks import slow_except

pytestmark = pytest.mark.exhaustive

LONG = Setup(seed=1, fault_kinds=(), steps=1_000_000, uniform_environment=True, clients=2, think_us=200_000)


def world_after(virtual_us: int) -> World:
    world = World(LONG)
    world.begin()
    assert run_until(world, lambda: world.now >= virtual_us, LONG.steps)
    return world


def test_history_is_compacted_on_every_node() -> None:
    world = world_after(HOUSEKEEPING_INTERVAL_US + SECOND)
    assert world.housekeeper.rounds == 1
    for host in world.hosts.values():
        assert host.replica is not None
        store = host.replica.store
        assert 0 < store.history.compacted_revision <= store.revision


def test_history_is_not_compacted_before_the_first_round() -> None:
    world = world_after(HOUSEKEEPING_INTERVAL_US - SECOND)
    for host in world.hosts.values():
        assert host.replica is not None
        assert host.replica.store.history.compacted_revision == 0


@pytest.mark.parametrize("interval_s", slow_except((2, 10), (2,)))
def test_old_keys_are_deleted_and_checked_keys_are_kept(interval_s: int, monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (housekeeper, world_module):
        monkeypatch.setattr(module, "HOUSEKEEPING_INTERVAL_US", interval_s * SECOND)
    busy = Setup(seed=1, fault_kinds=(), steps=1_000_000, uniform_environment=True, clients=6, think_us=5_000)
    world = World(busy)
    world.begin()
    assert run_until(world, lambda: world.housekeeper._removed_before > 0, busy.steps)
    world.run(2_000)  # let the followers apply the deletion
    assert world.housekeeper._removed_before < world.hot_keys.key_generation - GENERATIONS_KEPT
    for host in world.hosts.values():
        assert host.replica is not None
        held = [key for key in host.replica.store.keys("", None) if not key.startswith(SINGLE_WRITER_KEY_PREFIX)]
        assert generation_of_key(held[0]) == world.housekeeper._removed_before
        assert set(world.checker.recent_keys) <= set(held)
