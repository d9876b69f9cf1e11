"""Which exits a full disk explains, and when the server restarts."""

from pathlib import Path
from types import SimpleNamespace

import pytest

from cluster.commands import model
from cluster.commands.roster import Roster
from cluster.core.types import MS, SECOND
from cluster.faults.fault_table import FaultTable
from cluster.server_file.model import Server
from cluster.user_systems.live.disk_faults import DiskExits
from cluster.user_systems.protocol.control import DiskErrorBeforeExit
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.servers import disks

EXIT_WHILE_FULL = DiskErrorBeforeExit("n1", True, frozenset({1}))


def inject(table, node, mode):
    return table.add(model.Disk(targets=(node,), mode=mode), Roster(nodes=("n1", "n2"), voters=()), "", "test", 0)


@pytest.mark.parametrize("mode", ["full", "fail"])
def test_server_restarts_once_and_only_after_its_disk_works_again(mode):
    table = FaultTable()
    faults = [inject(table, "n1", mode), inject(table, "n1", mode)]
    inject(table, "n2", mode)
    exits = DiskExits(table)
    exits.record_exit(EXIT_WHILE_FULL, "db exited")
    for fault in faults:
        assert exits.take_restartable() == []
        table.end(fault.id)
    assert exits.take_restartable() == ["n1"]
    assert exits.take_restartable() == []


@pytest.mark.parametrize("line", ["write failed", "write: No space left on device"])
@pytest.mark.parametrize(
    ("healed_for_us", "explanations"),
    [
        (None, [EXIT_WHILE_FULL]),
        (100 * MS, [DiskErrorBeforeExit("n1", True, frozenset(), has_healed=True)]),
        (SECOND, []),
    ],
)
def test_full_disk_does_not_excuse_an_exit_after_healing(tmp_path, monkeypatch, line, healed_for_us, explanations):
    monkeypatch.setattr(disks, "fill_volume", Path.touch)
    monkeypatch.setattr(disks.shutil, "disk_usage", lambda _: SimpleNamespace(free=50, total=100))
    (tmp_path / "n1").mkdir()
    clock = Clock()
    router = SimpleNamespace(spec=SimpleNamespace(volumes_dir=tmp_path), clock=clock, outbox=Outbox(clock))
    disk = disks.ServerDisk(Server(node="n1", name="db", group="db", command=("db",), disk_bytes=100), router)
    disk.set_faults({1: inject(FaultTable(), "n1", "full").plan})
    clock.lab_us += 20 * SECOND
    disk.record_log_line(line)
    if healed_for_us is not None:
        disk.set_faults({})
        clock.lab_us += healed_for_us
    disk.disconnect()
    assert router.outbox.take() == explanations
