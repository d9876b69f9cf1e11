"""Nodes report a full disk, and no acknowledged write is missing once space is available again."""

import msgspec
import pytest

from cluster.core.types import NodeId
from cluster.lab.supervisor.profiles import policy_of
from cluster.telemetry.specs import LabSpec
from cluster.telemetry.view import ClusterView
from tests.cluster.lab.supervisor.labs import Labs, standing
from tests.e2e.small_disk import SmallDisk

pytestmark = pytest.mark.processes

# Each size fits the first segment of all three nodes, but not every second segment.
SIZES_KIB = range(900, 6_900, 300)


def down(view: ClusterView) -> dict[NodeId, str]:
    """Return the last warning of each node that is down."""
    return {node.node: node.last_warning for node in view.nodes.values() if node.process == "down"}


async def fill_disk_and_recover(labs: Labs, disk: SmallDisk, kib: int, snapshot_every: int) -> None:
    disk.resize(kib)
    spec = LabSpec(nodes=3, seed=kib, data_dir=str(disk.path / "data"), workload_rate=4_000)
    policy = policy_of(spec)
    policy = msgspec.structs.replace(policy, raft=msgspec.structs.replace(policy.raft, snapshot_every=snapshot_every))
    lab = await labs.open(msgspec.structs.replace(spec, policy=policy))
    await lab.until(lambda view: len(down(view)) > 1 and all(down(view).values()), 180)
    assert down(lab.view) == {node: f"{disk.path}/data/{node}: No space left on device" for node in down(lab.view)}
    disk.resize(200_000)
    # The last node may also have exited without having been reported yet, so this command may be rejected.
    await lab.ask("crash all")
    await lab.order("restart all")
    await lab.until(standing)
    await lab.order("workload off")
    await lab.order("heal")
    view = await lab.until(lambda view: view.acked is not None)
    assert view.acked is not None
    assert view.acked.acked > 0
    assert view.acked.lost == 0
    assert {light.check_name: light.state for light in view.checks.values() if light.state == "violated"} == {}


@pytest.mark.exhaustive
async def test_nodes_report_full_disk_and_recover_when_space_returns(small_disk: SmallDisk, labs: Labs) -> None:
    await fill_disk_and_recover(labs, small_disk, 1_200, snapshot_every=10_000)


@pytest.mark.slow
@pytest.mark.parametrize("kib", SIZES_KIB)
async def test_nodes_recover_from_full_disks_of_many_sizes(small_disk: SmallDisk, labs: Labs, kib: int) -> None:
    """Depending on the size, either a snapshot or a segment hits the full disk."""
    await fill_disk_and_recover(labs, small_disk, kib, snapshot_every=300)


async def test_lab_survives_full_run_directory(small_disk: SmallDisk, labs: Labs) -> None:
    """The run directory holds the error output of the processes and the client history."""
    small_disk.resize(4_000)
    labs.base, base = small_disk.path, labs.base
    lab = await labs.open()
    small_disk.fill()
    others = set(lab.node_pids) - {lab.view.nodes["n1"].pid}
    await lab.order("crash n1")
    await lab.order("restart n1")
    await lab.until(standing)
    assert others < set(lab.node_pids)
    await lab.session.close()
    assert lab.session.exit_code == 0
    labs.forget(lab)
    labs.base = base
