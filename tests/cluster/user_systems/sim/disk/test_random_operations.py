"""Random file and directory operations, with power losses between them, leave only the documented states."""

import os
import random
from contextlib import suppress
from pathlib import Path

import pytest

from cluster.sim.rng import SeededRng
from cluster.user_systems.sim.disk.failed_syncs import SyncResult
from cluster.user_systems.sim.disk.file_table import FileTable
from cluster.user_systems.sim.disk.model import Disk, FileOperation, Target
from cluster.user_systems.sim.disk.native import NativeDisk
from cluster.user_systems.sim.setup import FileChange

pytestmark = pytest.mark.exhaustive

DISKS = {
    "shim": Disk,
    "native": lambda folder: NativeDisk(folder, FileTable.of_node(folder)),
    "server": lambda folder: NativeDisk(folder, FileTable.of_node(folder), is_lenient=True),
}
CALLS = ["rename"] * 5 + ["mkdir", "create", "write", "remove"] * 2 + ["link", "truncate", "fsync", "swap"]


def identify(path):
    return int(os.getxattr(path, "user.id"))


def read_names():
    return {path: identify(path) for path in sorted(Path().rglob("*"))}


class Program:
    """Labels each file and directory with an extended attribute, and remembers all that a power loss may return to."""

    def __init__(self, disk, rng):
        self.disk, self.rng, self.number = disk, rng, 0
        self.start()

    def start(self):
        self.trees = [read_names()]
        self.oldest = 0  # the index of the oldest tree that a server's syncs allow
        self.contents = {label: [path.read_bytes()] for path, label in self.trees[0].items() if path.is_file()}
        self.unremoved = set(self.contents)

    def choose_call(self):
        call, paths = self.rng.choice(CALLS), [Path(), *self.trees[-1]]
        old = self.rng.choice(paths)
        new = self.rng.choice([path for path in paths if path.is_dir()]) / self.rng.choice("abc")
        if call in ("mkdir", "create"):
            self.call(call, new)
        elif call in ("rename", "link") and old.name:
            self.call(call, old, new)
        elif call == "swap" and old.parent.name:
            self.call("mkdir", Path("next"))
            self.call("rename", old, "next" / Path(old.name))
            self.call("rename", old.parent, new)
            self.call("rename", Path("next"), old.parent)
        elif call == "fsync" or (call == "remove" and old.name) or (call in ("write", "truncate") and old.is_file()):
            self.call(call, old)

    def call(self, call, *paths):
        self.number += 1
        target = Target(paths[0].stat().st_size, 1) if call == "write" else Target()
        operation = FileOperation(call, tuple(map(str, paths)), target)
        self.disk.begin(operation)
        with suppress(OSError):
            self.perform(call, *paths)
        self.disk.finish(operation, FileChange("n0", self.number))
        if call == "fsync" and isinstance(self.disk, NativeDisk):
            self.disk.complete_sync(0, SyncResult())
        self.trees.append(read_names())

    def perform(self, call, path, other=None):
        if call in ("remove", "rename"):
            self.unremoved.discard(self.trees[-1].get(other or path))
        match call:
            case "mkdir" | "create":
                (path.mkdir if call == "mkdir" else path.touch)(exist_ok=False)
                os.setxattr(path, "user.id", b"%d" % self.number)
                self.contents[self.number] = [b""]
            case "rename" | "link":
                getattr(os, call)(path, other)
            case "remove":
                (os.rmdir if path.is_dir() else os.remove)(path)
            case "write" | "truncate":
                path.write_bytes(path.read_bytes() + bytes([self.number % 256]) if call == "write" else b"")
                self.contents[identify(path)].append(path.read_bytes())
            case "fsync":
                covered = [path, *path.parents, *(path.iterdir() if path.is_dir() else ())]
                while any(self.trees[self.oldest].get(each) != self.trees[-1].get(each) for each in covered):
                    self.oldest += 1
                if path.is_file():
                    del self.contents[identify(path)][:-1]


@pytest.mark.parametrize("seeds", [range(25), pytest.param(range(25, 200), marks=pytest.mark.slow)])
@pytest.mark.parametrize("kind", DISKS)
def test_power_loss_leaves_a_permitted_state(tmp_path, monkeypatch, kind, seeds):
    try:
        os.setxattr(tmp_path, "user.id", b"0")
    except AttributeError, OSError:
        pytest.skip("the temporary directory has no extended attributes")
    loss_count = 0
    for seed in seeds:
        (folder := tmp_path / str(seed)).mkdir()
        monkeypatch.chdir(folder)
        program = Program(DISKS[kind](folder), rng := random.Random(seed))
        for keep_chance in (1, 0.9, 0, 0.5, 0.8):
            for _ in range(16):
                program.choose_call()
            program.disk.lose_power(keep_chance, lambda _, rng=rng: SeededRng(rng.getrandbits(32)))
            names = read_names()
            assert keep_chance < 1 or names == program.trees[-1], seed
            assert kind != "server" or names in program.trees[program.oldest :], seed
            assert program.unremoved <= set(names.values()), seed
            assert len({path.stat().st_ino for path in names}) == len(set(names.values())), seed
            for path, label in names.items():
                assert path.is_dir() or path.read_bytes() in program.contents[label], seed
            loss_count += names != program.trees[-1]
            program.start()
    assert loss_count > len(seeds)
