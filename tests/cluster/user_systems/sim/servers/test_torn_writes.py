"""Power losses aim at the rare writes that can tear, and tear them only where a disk can."""

import json

import pytest
from msgspec.structs import replace

from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import choose_setup
from cluster.user_systems.sim.run.reach import Situation
from tests.cluster.user_systems.sim.servers.rig import open_sweep, python_table
from tests.e2e.cli_process import faultline
from tests.programs import needs

pytestmark = [needs("native"), pytest.mark.exhaustive]

SERVER = """
    os.chdir('{data}')
    fd = os.open('log', os.O_RDWR | os.O_CREAT)
    data = os.read(fd, 1 << 20)
    RECOVER
    for number in range(10**6):
        WRITE
        os.fsync(fd)
        time.sleep(0.05)
"""
APPEND = "os.pwrite(fd, b'x' * 100, os.fstat(fd).st_size // 100 * 100)"  # one in 41 crosses a block
OVERWRITE = "os.pwrite(fd, bytes([number % 256]) * 1536, 0)"
WHOLE_RECORDS = "assert len(data) % 100 == 0"


def write_server(folder, write, recover):
    table = python_table("server.store", SERVER.replace("RECOVER", recover).replace("WRITE", write))
    (folder / "store.toml").write_text(f"workload = 'none'\n{table}")
    return folder / "store.toml"


@pytest.mark.parametrize(
    ("write", "recover", "verdict"),
    [
        (APPEND, WHOLE_RECORDS, "violation"),
        (APPEND, "assert len(data) % 100 == 0 or len(data) % 4096 == 0", "pass"),
        (OVERWRITE, "assert len(set(data)) < 2", "violation"),
        (OVERWRITE, "assert all(len(set(data[at : at + 512])) < 2 for at in (0, 512, 1024))", "pass"),
    ],
)
def test_aimed_power_loss_tears_a_write_and_replays(tmp_path, write, recover, verdict):
    with open_sweep(write_server(tmp_path, write, recover), for_s=10, faults="power") as (launcher, plan):
        outcomes = (run_program(launcher, choose_setup(plan, seed)) for seed in range(4))
        aimed = next(each for each in outcomes if any(point.tears for point in each.setup.crash_points))
        assert run_program(launcher, aimed.setup) == aimed
        # Without the other faults, another write is the one that can tear.
        [point] = [point for point in aimed.setup.crash_points if point.tears]
        fault = f"at {point.at_us / 1e6:.6f} power n1 for {point.for_us // 1000}ms"
        alone = run_program(launcher, replace(aimed.setup, faults=(fault,), crash_points=(point,)))
    assert (aimed.verdict, alone.verdict) == (verdict, verdict)
    assert [change.text for change in alone.lost_changes] == ["write log (torn)"]
    assert alone.situations[Situation.TORN_WRITE] == 1


def sweep(folder, write, *options):
    path = write_server(folder, write, WHOLE_RECORDS)
    arguments = ["--faults", "power", "--for", "10s", "--jobs", "1", "--out", str(folder), "--json", *options]
    return json.loads(faultline(folder, "sim", str(path), *arguments).stdout)


@pytest.mark.processes
def test_sweep_finds_a_torn_tail_and_does_not_suggest_restarts(tmp_path):
    [violation] = sweep(tmp_path, APPEND, "--seeds", "0..3")["violations"]
    lines = [(line["text"], line["rerun"]) for line in violation["story"]["lines"]]
    assert lines[:2] == [
        ("store loses power between writing `log` and syncing it", "without this, the check passes"),
        ("store loses the unsynced 'write log (torn)'", "if kept, the check passes"),
    ]
    assert "on_exit" not in violation["story"]["remark"]


@pytest.mark.processes
def test_pass_says_that_no_write_could_tear(tmp_path):
    report = sweep(tmp_path, "os.pwrite(fd, b'%100d' % number, 0)", "--seeds", "0..0", "--strict")
    assert report["verdict"] == "good"
    assert any(note.startswith("torn writes were not tested: none could tear") for note in report["notes"])
