"""A native program's files: power loss, the duration of syncs, disk faults, and what stat reports."""

import os
import random
import subprocess
import sys
import tracemalloc
from contextlib import contextmanager
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.sim.rng import SeededRng
from cluster.user_systems.protocol.outbox import Clock
from cluster.user_systems.sim.runtimes.choice import resolve_native
from cluster.user_systems.sim.runtimes.process import NodeProcess
from tests.cluster.user_systems.sim.disk.test_machine import make_machine
from tests.programs import needs

pytestmark = [pytest.mark.exhaustive, needs("native")]

COMMAND = [sys.executable, "-IS", str(Path(__file__).parent / "programs/file_calls.py")]
TIMED = {"sync_min": 4_000_000, "sync_max": 5_000_000}
OPEN = "(fd := create('a'))"


class Node:
    """Runs programs/file_calls.py. Its data directory starts with the durable file `a`."""

    def __init__(self, folder):
        self.folder, self.clock = folder, Clock()
        self.machine = make_machine(folder, clock=self.clock, is_native=True)
        (folder / "a").write_text("old")
        self.machine.mark_durable()

    @contextmanager
    def running(self, **overrides):
        options = {"data_dir": str(self.folder), "machine": self.machine}
        runtime = replace(resolve_native(COMMAND), overrides=overrides)
        with NodeProcess(runtime, "n0", 0, now_us=self.clock.lab_us, **options) as self.process:
            self.turn = self.process.start()
            self.run()
            assert self.run(OPEN) == ["3"]
            yield

    def tick(self, *lines):
        self.turn = self.process.tick(self.clock.lab_us, [line.encode() for line in lines])
        return [line.decode() for line in self.turn.lines]

    def run(self, *lines):
        output = self.tick(*lines)
        while self.turn.wake is not None:
            self.clock.lab_us = self.turn.wake
            output += self.tick()
        return output

    def lose_power(self, keep_chance=0, seed=0):
        self.machine.record_stores()
        self.machine.disk.lose_power(keep_chance, lambda change: SeededRng(seed, change.number))
        return read_files(self.folder)


def read_files(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.fixture
def node(tmp_path):
    return Node(tmp_path / "data")


def run_on_kernel(folder, lines):
    folder.mkdir()
    (folder / "a").write_text("old")
    environment = os.environ | {"FAULTLINE_DATA": str(folder)}
    return subprocess.check_output(COMMAND, input="\n".join([OPEN, *lines]), env=environment, text=True).splitlines()[
        1:
    ]


NEW = "write(fd, b'new')"
MAP = "bool(view := c_void_p(libc.mmap(None, 3, 1, 1, fd, 0)))"
SURVIVORS = {
    f"{NEW}; ftruncate(fd, 1); remove('a')": {"a": b"old"},
    "write(create('a', O_APPEND), b'x'); pwrite(create('a', O_APPEND), b'y', 0)": {"a": b"old"},
    "write(create('a', O_TRUNC), b'x')": {"a": b"old"},
    "libc.fallocate(fd, 3, 0, 2); read(fd, 3)": {"a": b"old"},
    "write(create('b'), b'x'); rename('b', 'a')": {"a": b"old"},
    "write(create('b'), b'x'); rename('b', 'a'); fsync(open('.', 0))": {"a": b""},
    "makedirs('d/e'); write(create('d/e/b', O_DSYNC), b'x'); rename('d', 'f')": {"a": b"old", "d/e/b": b"x"},
    f"link('a', 'b'); remove('a'); {NEW}; fsync(fd); write(fd, b'x')": {"a": b"new", "b": b"new"},
    f"{NEW}; wait()[1] if fork() else _exit(fsync(open('a', 0)) or 0)": {"a": b"new"},
    f"{MAP}; {NEW}; string_at(view, 3)": {"a": b"old"},
    "rename('missing', 'a'); mkdir('a'); ftruncate(fd, -1); pwrite(fd, b'x', -2); truncate('.', 0)": {"a": b"old"},
}


@pytest.mark.parametrize("script", SURVIVORS)
def test_power_loss_undoes_exactly_the_unsynced_calls(node, tmp_path, script):
    lines = script.split("; ")
    with node.running(**TIMED):
        assert node.run(*lines) == run_on_kernel(tmp_path / "real", lines)
    assert read_files(node.folder) == read_files(tmp_path / "real")
    assert node.lose_power() == SURVIVORS[script]
    assert not node.machine.disk.pinned_paths


@pytest.mark.parametrize(
    "script",
    [
        "write(fd, b'x'); link('a', '../outside'); write(create('../outside'), b'new')",
        "symlink('a', 'b'); write(fd, b'longer'); write(create('b', O_TRUNC), b'new')",
    ],
)
def test_file_that_cannot_be_followed_stays_intact(node, script):
    with node.running():
        node.run(*script.split("; "))
    assert (node.lose_power(), node.machine.disk.pinned_paths) == ({"a": b"new"}, {"a"})


WRITABLE = "bool(view := c_void_p(libc.mmap(None, 3, 3, 1, fd, 0)))"
STORE = "bool(memmove(view, b'new', 3))"
MSYNC = "libc.msync(view, 3, 4)"


@pytest.mark.parametrize(
    ("script", "survivors"),
    [
        (f"{WRITABLE}; {STORE}", {"a": b"old"}),
        (f"{WRITABLE}; {STORE}; libc.msync(view, 3, 1); libc.munmap(view, 3)", {"a": b"old"}),
        (f"{WRITABLE}; {STORE}; {MSYNC}; memmove(view, b'x', 1)", {"a": b"new"}),
        (f"{WRITABLE}; {STORE}; libc.munmap(view, 3); fsync(fd)", {"a": b"new"}),
        (f"{WRITABLE}; {STORE}; sync()", {"a": b"new"}),
        (f"{WRITABLE}; {STORE}; libc.mprotect(view, 3, 1); {MSYNC}", {"a": b"new"}),
        (f"write(fd, b'x'); {MAP}; libc.mprotect(view, 3, 3); {STORE}", {"a": b"old"}),
        (f"{WRITABLE}; {NEW}; {MSYNC}; pwrite(fd, b'x', 1)", {"a": b"new"}),
        (f"{WRITABLE}; {STORE}; ftruncate(fd, 1); ftruncate(fd, 70_000); memmove(view, b'xyz', 3)", {"a": b"old"}),
        (f"{WRITABLE}; ftruncate(fd, 1); ftruncate(fd, 3); {MSYNC}; {STORE}", {"a": b"o\0\0"}),
        (f"{WRITABLE}; {STORE}; remove('a')", {"a": b"old"}),
        (f"{WRITABLE}; {STORE}; rename('a', 'b'); {MSYNC}", {"b": b"new"}),
    ],
)
def test_power_loss_undoes_the_unsynced_stores_to_a_mapping(node, script, survivors):
    with node.running(**TIMED):
        node.run(*script.split("; "))
    assert (node.lose_power(), node.machine.disk.pinned_paths) == (survivors, set())


def test_file_that_another_program_removed_is_forgotten(node):
    with node.running():
        (node.folder / "a").unlink()
        assert node.run("truncate('a', 0)") == ["ENOENT"]
    assert node.lose_power() == {}


def choose_call(rng):
    offset, size = rng.randrange(12_000), rng.choice([1, 512, 700, 9_000])
    data = f"bytes([{rng.randrange(1, 256)}]) * {size}"
    return rng.choice(
        [
            f"pwrite(fd, {data}, {offset})",
            f"writev(fd, [b'head', {data}])",
            f"pwritev(fd, [{data}], 0, RWF_APPEND)",
            f"ftruncate(fd, {offset})",
            f"posix_fallocate(fd, {offset}, {size})",
            f"libc.fallocate(fd, 3, {offset}, {size})",
            "fsync(fd)",
        ]
    )


@pytest.mark.parametrize("keep_chance", [0, 0.5, 0.9])
def test_random_calls_leave_only_bytes_written_since_the_last_sync(node, keep_chance):
    rng = random.Random(keep_chance)
    loss_count = 0
    with node.running(**TIMED):  # the file is reverted in place, so one process serves all rounds
        for seed in range(60):
            versions = [read_files(node.folder)["a"]]
            for call in ["lseek(fd, 0, 0)", *(choose_call(rng) for _ in range(8))]:
                node.run(call)
                versions = [*([] if "sync" in call else versions), read_files(node.folder)["a"]]
            data = node.lose_power(keep_chance, seed)["a"]
            assert keep_chance or data == versions[0]
            assert len(data) >= min(map(len, versions))
            for start in range(0, len(data), 512):
                sector, *options = (each[start : start + 512] for each in (data, *versions))
                if sector not in options:
                    assert all(
                        any(each[i : i + 1] == sector[i : i + 1] for each in options) for i in range(len(sector))
                    )
            loss_count += data != versions[-1]
    assert loss_count > 10
    assert not node.machine.disk.pinned_paths


def test_huge_file_is_followed_in_little_memory(node, monkeypatch):
    monkeypatch.setattr("cluster.user_systems.sim.disk.native.UNSYNCED_BYTES_MAX", 1 << 20)
    with node.running():
        tracemalloc.start()
        node.run("posix_fallocate(fd, 0, 1 << 34)", "[pwrite(fd, b'x' * 50_000, i << 26) for i in range(200)]")
        node.run("ftruncate(fd, 199 << 26)")
        peak_bytes = tracemalloc.get_traced_memory()[1]
        tracemalloc.stop()
    assert peak_bytes < 3 << 20
    node.machine.disk.lose_power(0, lambda _: SeededRng(0))
    with (node.folder / "a").open("rb") as file:
        assert b"".join(os.pread(file.fileno(), 1, i << 26) for i in range(200)) == b"x" * 191 + bytes(9)


@pytest.mark.parametrize(("call", "files"), [("remove('a')", {}), ("ftruncate(fd, 1)", {"a": b"x"})])
def test_change_that_is_too_large_to_undo_is_durable(node, monkeypatch, call, files):
    monkeypatch.setattr("cluster.user_systems.sim.disk.native.UNSYNCED_BYTES_MAX", 100_000)
    with node.running():
        node.run("write(fd, b'x' * 200_000)", call)
    assert node.lose_power() == files


def test_server_loses_only_recent_changes(node, monkeypatch):
    monkeypatch.setattr("cluster.user_systems.sim.disk.machine._KEEP_CHANCES", (0,))
    monkeypatch.setattr("cluster.user_systems.sim.disk.machine._PRUNE_OPERATIONS", 1)
    with node.running():
        node.run("write(create('b'), b'x')", "sleep(10)", NEW, "sleep(1)", "create('c')")
    node.clock.lab_us += 30 * SECOND
    assert [change.text for change in node.machine.lose_power(0)] == ["write a", "create c"]


def test_directory_changes_of_a_server_persist_in_order(node):
    with node.running():
        node.run("[create(f'b{i:02}') for i in range(40)]")
    names = sorted(node.lose_power(0.8))[1:]
    assert len(names) < 40
    assert names == [f"b{i:02}" for i in range(len(names))]


SYNCS = ["fdatasync(fd)", "write(create('a', O_SYNC), b'n')", "pwritev(fd, [b'n'], 0, RWF_DSYNC)"]


@pytest.mark.parametrize("call", [*SYNCS, "sync()", "libc.msync(view, 3, 4)"])
def test_sync_takes_time_despite_a_signal_and_can_be_cut_short_by_power_loss(node, call):
    with node.running(**TIMED):
        node.run(MAP, NEW, "signal.signal(SIGALRM, slice)")
        _, start, _, end = node.run("setitimer(0, 0.001)", "monotonic_ns()", call, "monotonic_ns()")
        assert TIMED["sync_min"] <= int(end) - int(start) <= TIMED["sync_max"] + 2_000  # reading the clock takes time
        assert node.tick("write(fd, b'x')", call) == ["1"]
    assert node.lose_power() == {"a": b"new"}


@pytest.mark.parametrize("call", ["fsync(fd)", "sync()"])
def test_sync_does_not_cover_changes_during_it(node, call):
    with node.running(**TIMED):
        node.run(NEW, f"Thread(target=lambda: {call}).start()", "sleep(0.001)", "write(fd, b'x')", "rename('a', 'b')")
    assert node.lose_power() == {"a": b"new"}


def test_failed_sync_makes_nothing_durable(node):
    with node.running(disk_fails=1):
        assert node.run(NEW, *SYNCS, "sync()") == ["3", "EIO", "EIO", "EIO", "None"]
        assert tuple(node.turn.disk_effects) == ("fail",)
    assert node.lose_power() == {"a": b"old"}


@pytest.mark.parametrize(("setting", "effect", "wait_s"), [("disk_hangs", "hang", None), ("disk_delay", "slow", 3)])
def test_sync_waits_until_its_fault_ends(node, setting, effect, wait_s):
    with node.running(**{setting: 3 * 10**9}):
        assert (node.tick(NEW, "fsync(fd)"), tuple(node.turn.disk_effects)) == (["3"], (effect,))
        assert (node.turn.wake and (node.turn.wake - node.clock.lab_us) // SECOND) == wait_s
        assert (node.tick(f"!{setting} 0"), tuple(node.turn.disk_effects)) == (["None"], ())
    assert node.lose_power() == {"a": b"new"}


def test_full_disk_rejects_only_calls_that_need_space(node):
    growing = ["pwrite(fd, b'x', 4096)", "posix_fallocate(fd, 0, 9000)", "create('b')", "mkdir('d')"]
    free = ["statvfs(getcwd()).f_bavail", "statvfs('.').f_bavail", "fstatvfs(fd).f_bfree"]
    with node.running(disk_is_full=1):
        assert (node.run(*growing), tuple(node.turn.disk_effects)) == (["ENOSPC"] * 4, ("full",))
        assert node.run(NEW, "mkdir('a')", "write(create('../outside'), b'x')", *free) == ["3", "EEXIST", *"1000"]
        node.tick("!disk_is_full 0")
        assert {"ENOSPC", "0"}.isdisjoint(node.run(*growing, *free))


def test_files_have_the_same_identity_as_on_the_kernel(node, tmp_path):
    lines = [
        "link('a', 'b'), rename('a', 'c'), create('a'), mkdir('d'), symlink('a', 'e')",
        "[[path.samefile(one, other) for one in 'abcde.'] for other in ('a', 'b', 'd/..', fd)]",
        "[each.inode() == lstat(each).st_ino for each in scandir()]",
        "[statx(name)[0] == stat(name).st_ino for name in 'abde']",
        "fstat(fd).st_nlink, remove('b'), remove('c'), fstat(fd).st_nlink",
        "lseek(fd, 1, SEEK_DATA), lseek(fd, 1, SEEK_HOLE)",
        "lseek(fd, 3, SEEK_DATA)",
    ]
    with node.running():
        assert node.run(*lines) == run_on_kernel(tmp_path / "real", lines)


def test_status_does_not_depend_on_the_host_or_on_the_disk_model(tmp_path):
    lines = [
        "stat('.')[1:7]",
        "[(close(create('b')), stat('b').st_ino, remove('b'))[1] for _ in range(3)]",
        "ftruncate(fd, 10_000) or statx('a')[1:]",
        "fsync(fd), monotonic_ns(), stat('a'), [each.inode() for each in scandir()]",
    ]
    followed, reported = Node(tmp_path / "followed"), Node(tmp_path / "reported")
    reported.machine = None
    with followed.running(user_id=77, **TIMED), reported.running(user_id=77, **TIMED):
        output = followed.run(*lines)
        assert output == reported.run(*lines)
    assert output[:3] == ["(2, 1, 1, 77, 77, 4096)", "[4, 6, 8]", "[10000, 24]"]


@pytest.mark.parametrize("folder", [".", "../outside"])
def test_times_change_after_the_same_calls_as_on_the_kernel(node, tmp_path, folder):
    calls = (
        "None; write(fd, b'new'); write(fd, b''); pread(fd, 1, 0); fsync(fd); ftruncate(fd, 9); truncate('l', 8); "
        "create('f'); create('f', O_TRUNC); posix_fallocate(fd, 0, 9); create('d/b'); rename('d/b', 'b'); "
        "link('b', 'd/b'); remove('b'); mkdir('d/e/'); rmdir('d/e'); utime('l', (1, 2)); utime(fd); "
        "utime('l', follow_symlinks=False); libc.futimens(fd, (c_long * 4)(1, 0, 0, (1 << 30) - 2)); "
        "(view := c_void_p(libc.mmap(None, 3, 3, 1, fd, 0))); memmove(view, b'x', 1), libc.msync(view, 3, 4); None"
    )
    times = "[lstat(name).st_mtime_ns for name in 'fdl.']"
    lines = [
        f"makedirs((top := '{folder}/' + str(getpid())) + '/d'), chdir(top), (fd := create('f')), symlink('f', 'l')",
        *(  # the sleep outlasts a tick of the kernel's clock
            f"[old := {times}, sleep(0.02), {call}] and list(map(int.__eq__, old, {times}))"
            for call in calls.split("; ")
        ),
    ]
    with node.running():
        assert node.run(*lines) == run_on_kernel(tmp_path / "real", lines)


@pytest.mark.parametrize("path", ["a", "../outside"])
def test_file_has_the_time_of_its_machine_at_the_write(node, path):
    with node.running(skew=-60 * 10**9):
        node.run(f"write(create('{path}'), b'x')", "sleep(5)")
        assert node.run(f"round(time_ns() / 1e9 - stat('{path}').st_mtime)") == ["5"]


def test_inode_numbers_and_times_survive_a_restart_and_undone_removals(node):
    status = "[lstat(name).st_ino for name in ('a', 'd', 'd/b', 'l')], stat('d/b').st_mtime_ns"
    with node.running():
        before = node.run("mkdir('d'), close(create('d/b')), symlink('a', 'l'), sync(), sleep(1)", status)[1:]
    with node.running():
        assert node.run(status) == before
        node.run("remove('d/b'), remove('l'), rename('d', 'e'), create('c'), rename('c', 'a')")
    node.lose_power()
    with node.running():
        assert node.run(status) == before


def test_preallocated_space_lasts_until_a_truncation(node):
    with node.running():
        node.run("libc.fallocate(fd, 1, 0, 16384)")
    with node.running(disk_is_full=1):
        assert node.run("ftruncate(fd, 9)", "pwrite(fd, b'x', 9000)", "fstat(fd).st_blocks") == ["None", "1", "32"]
        assert node.run("pwrite(fd, b'x', 16384)", "ftruncate(fd, 9) or pwrite(fd, b'x', 9000)") == ["ENOSPC"] * 2


WRITTEN, DROPPED = b"x" * 5000, b"old" + bytes(4997)
AFTER_FAILED_SYNC = {
    "None": b"old",
    "fsync(fd)": DROPPED,
    "close(fd), fsync(create('a'))": DROPPED,
    "fsync(fd), sleep(60), remove('a')": DROPPED,
    "fsync(fd); fsync(fd)": DROPPED,
    "write(fd, b'y'), fsync(fd)": DROPPED[:4096] + WRITTEN[4096:] + b"y",
    "pwrite(fd, b'x' * 5000, 0), fsync(fd)": WRITTEN,
    "ftruncate(fd, 0), ftruncate(fd, 3), fsync(fd)": bytes(3),
    "fsync(create('a'))": DROPPED,
    "None; fsync(fd)": WRITTEN,
}


@pytest.mark.parametrize("script", AFTER_FAILED_SYNC)
def test_retry_of_a_failed_sync_saves_only_rewritten_pages(node, script):
    first, _, after_restart = script.partition("; ")
    with node.running(disk_fails=1, **TIMED):
        assert node.run("write(fd, b'x' * 5000)", "fsync(fd)", "fsync(fd)") == ["5000", "EIO", "EIO"]
        assert node.run("!disk_fails 0", "pread(fd, 3, 0)", first)[0] == "b'xxx'"
    if after_restart:
        with node.running():
            node.run(after_restart)
    assert node.lose_power() == {"a": AFTER_FAILED_SYNC[script]}


def test_sync_through_a_descriptor_that_was_already_open_saves_the_pages(node):
    """Linux would have reported the failure to that descriptor too, so a correct program would have seen it."""
    with node.running(disk_fails=1, **TIMED):
        assert node.run("bool(other := create('a'))", "write(fd, b'x' * 5000)", "fsync(fd)")[-1] == "EIO"
        node.run("!disk_fails 0", "fsync(other)")
    assert node.lose_power() == {"a": WRITTEN}
