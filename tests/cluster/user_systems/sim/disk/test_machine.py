"""Where a machine crashes and what its power loss discards, without a node process."""

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.sim.rng import SeededRng
from cluster.user_systems.protocol.outbox import Clock
from cluster.user_systems.sim.disk.machine import CrashAim, Machine, list_first
from cluster.user_systems.sim.disk.model import FileOperation, OutsideFile
from cluster.user_systems.sim.setup import FileChange
from tests.cluster.user_systems.sim.disk.test_disk_losses import report_outside
from tests.cluster.user_systems.sim.search.test_experiments import SETUP

WRITE = FileOperation("write", ("a",))


def make_machine(folder, *, can_lose_power=True, clock=None, is_native=False, **setup):
    clock = clock or Clock()
    clock.lab_us = 2 * SECOND
    return Machine("n0", replace(SETUP, **setup), folder, clock, can_lose_power, is_native=is_native)


@pytest.mark.parametrize(
    ("aim", "sent", "operation", "crash", "place"),
    [
        (None, 2, WRITE, None, ""),
        (CrashAim(send=0, file=0), 2, WRITE, None, ""),
        (CrashAim(send=1, file=0), 2, WRITE, 0, "before its next send"),
        (CrashAim(send=0, file=1), 2, WRITE, 2, "after sending 2 messages, before 'write a'"),
        pytest.param(CrashAim(send=1, file=1), 0, None, None, "", id="step without effects"),
    ],
)
def test_crash_strikes_only_where_it_is_aimed(tmp_path, aim, sent, operation, crash, place):
    machine = make_machine(tmp_path / "data")
    machine.aim = aim
    machine.begin_step()
    assert machine.find_crash(sent, operation) == crash
    assert [text for _, text in machine.details] == ([f"at 2.000 s, n0 stopped {place}"] if place else [])


@pytest.mark.parametrize(("call", "points"), [("write", {None}), ("remove", {0, 1, 2, None})])
def test_crash_can_strike_at_every_point_from_a_rare_operation_on(tmp_path, call, points):
    def find_point(seed):
        machine = make_machine(tmp_path / str(seed), seed=seed, can_lose_power=False)
        machine.aim = CrashAim(send=0, file=0)
        machine.begin_step()
        step = enumerate([FileOperation(call, ("a",)), WRITE, None])
        return next((point for point, operation in step if machine.find_crash(0, operation) is not None), None)

    assert set(map(find_point, range(30))) == points


def create_files(machine, folder, names):
    for name in names:
        machine.begin_operation(operation := FileOperation("create", (name,)))
        (folder / name).touch()
        machine.finish_operation(operation)


def test_power_loss_discards_any_changes_except_those_kept_for_this_node(tmp_path):
    losses = set()
    for seed in range(30):
        folder = tmp_path / str(seed)
        machine = make_machine(folder, seed=seed, kept_changes=(FileChange("n0", 2), FileChange("n1", 1)))
        create_files(machine, folder, "abc")
        lost = machine.lose_power(0)
        assert (machine.lose_power(1), machine.lost_changes) == ([], lost)
        losses.add(tuple(change.text for change in lost))
    assert losses == {(), ("create a",), ("create c",), ("create a", "create c")}


def test_surviving_files_do_not_depend_on_earlier_steps(tmp_path):
    def list_survivors(seed, earlier):
        folder, clock = tmp_path / f"{seed}{earlier}", Clock()
        machine = make_machine(folder, seed=seed, clock=clock)
        create_files(machine, folder, earlier)
        clock.lab_us += 1
        create_files(machine, folder, "abcd")
        machine.lose_power(0)
        return [name for name in "abcd" if (folder / name).exists()]

    for seed in range(5):
        assert list_survivors(seed, "") == list_survivors(seed, "x")


def test_file_that_was_moved_in_can_lose_its_unsynced_data(tmp_path):
    contents = set()
    for seed in range(10):
        folder = tmp_path / str(seed)
        machine = make_machine(folder, seed=seed, simulates_directories=True, kept_changes=(FileChange("n0", 1),))
        (outside := tmp_path / "new").write_text("data")
        report_outside(machine, outside, 0)
        machine.begin_operation(operation := FileOperation("rename", ("a",)))
        outside.rename(folder / "a")
        machine.finish_operation(operation)
        machine.lose_power(0)
        contents.add((folder / "a").read_text())
    assert contents == {"", "data"}


def test_machine_without_power_faults_does_not_simulate_a_disk(tmp_path):
    machine = make_machine(tmp_path / "data", can_lose_power=False)
    machine.begin_operation(WRITE)
    machine.finish_operation(WRITE)
    machine.record_outside(OutsideFile("1:1", 0, 1))
    assert machine.disk is None


def test_list_is_cut_after_three_names():
    assert [list_first(names) for names in ("abc", "abcde")] == ["a, b, c", "a, b, c and 2 more"]


def test_seed_keeps_its_crash_point_so_that_saved_failures_repeat(tmp_path):
    for seed in range(5):
        machine = make_machine(tmp_path / str(seed), seed=seed)
        machine.aim = CrashAim(send=0.25, file=0)
        machine.begin_step()
        strikes = [SeededRng(seed, "n0", 2 * SECOND, point).chance(0.25) for point in range(1, 51)]
        assert machine.find_crash(50, None) == strikes.index(True)
