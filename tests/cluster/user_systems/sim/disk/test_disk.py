"""The states that a power loss can leave, after each sequence of file operations."""

import os
from pathlib import Path

import pytest

from cluster.sim.rng import SeededRng
from cluster.user_systems.sim.disk.model import Disk, FileOperation
from cluster.user_systems.sim.setup import FileChange


def write(path, offset, text):
    with open(path, "r+b") as file:
        file.seek(int(offset))
        file.write(text.encode())


ACTIONS = {
    "create": lambda path: Path(path).touch(),
    "truncate": lambda path: os.truncate(path, 0),
    "write": write,
    "rename": os.rename,
    "link": os.link,
    "remove": os.remove,
    "mkdir": os.mkdir,
    "rmdir": os.rmdir,
    "fsync": lambda path: None,
}
OLD = "create a; write a 0 old; fsync a; fsync .; "
NEW = OLD + "create t; fsync .; write t 0 new; "
NESTED = "mkdir d; mkdir d/e; create d/e/a; fsync d/e; fsync d; fsync .; "
X, Y = "x" * 512, "y" * 512
# A step that starts with ! is not reported, and one that starts with + is kept.
CASES = {
    "new file": ("create a; write a 0 x; fsync a", {"", "a=x"}),
    "new directory": ("mkdir d; create d/a; fsync d", {"", "d/a="}),
    "appends": (OLD + "write a 3 12; write a 5 34", {"a=old", "a=old12", "a=old1234"}),
    "torn append": (OLD + f"write a 3 {X * 9}", {"a=old", "a=old" + "x" * 4093, "a=old" + X * 9}),
    "torn overwrite": (
        OLD + f"write a 0 {X + X}; fsync a; write a 0 {Y + Y}",
        {f"a={first}{second}" for first in (X, Y) for second in (X, Y)},
    ),
    "header before its data": (OLD + "write a 3 1; write a 0 new", {"a=old", "a=old1", "a=new", "a=new1"}),
    "rewrite": (OLD + "truncate a; write a 0 x; write a 0 y", {"a=old", "a=", "a=x", "a=y"}),
    "rename before its data": (NEW + "rename t a; fsync .", {"a=", "a=new"}),
    "unsynced rename": (NEW + "fsync t; rename t a", {"a=old t=new", "a=new"}),
    "safe rename": (NEW + "fsync t; rename t a; fsync .", {"a=new"}),
    "rename between directories": ("mkdir d; fsync .; create a; rename a d/b; fsync d", {"d/b="}),
    "move out of removed directories": (NESTED + "rename d/e/a a; rmdir d/e; rmdir d", {"d/e/a=", "a="}),
    "move before a synced removal": (NESTED + "rename d/e/a a; rmdir d/e; fsync d", {"a="}),
    "move out of a replaced directory": (NESTED + "rename d/e/a a; mkdir f; rename f d/e", {"d/e/a=", "a="}),
    "move into a new directory": (OLD + "mkdir d; rename a d/a", {"a=old", "d/a=old"}),
    "synced move into a new directory": (OLD + "mkdir d; rename a d/a; fsync d", {"d/a=old"}),
    "new file moved into a new directory": ("create a; mkdir d; rename a d/a; fsync d", {"", "d/a="}),
    "chain of renames": (OLD + "rename a b; rename b c", {"a=old", "b=old", "c=old"}),
    "removal before its replacement": (OLD + "create b; remove a", {"", "a=old", "b=", "a=old b="}),
    "hard link": (OLD + "link a b; fsync .; write a 0 new; fsync b", {"a=new b=new"}),
    "native write": ("mkdir d; create d/a; !write d/a 0 x; rename d e", {"e/a=x"}),
    "native file over another": (OLD + "!create t; rename t a", {"a="}),
    "native removal": (OLD + "!remove a", {""}),
    "kept write": ("create a; write a 0 1; +write a 1 2; write a 2 3", {"a=12", "a=123"}),
}


def lose_power_after(script, folder, seed):
    disk = Disk(folder)
    for number, step in enumerate(script.split("; ")):
        call, *arguments = step.lstrip("!+").split()
        if step.startswith("!"):
            ACTIONS[call](*arguments)
            continue
        operation = FileOperation(call, tuple(arguments[:1] if call == "write" else arguments))
        disk.begin(operation)
        ACTIONS[call](*arguments)
        disk.finish(operation, FileChange("n0", number))
        if step.startswith("+"):
            disk.keep(operation)
    disk.lose_power(0.6, lambda change: SeededRng(seed, change.number))
    assert disk.lose_power(0, lambda _: SeededRng(seed)) == []
    return " ".join(f"{path}={path.read_text()}" for path in sorted(Path().rglob("*")) if path.is_file())


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", CASES)
def test_power_loss_leaves_exactly_the_permitted_states(name, tmp_path, monkeypatch):
    script, expected = CASES[name]
    states = set()
    for seed in range(20):
        (folder := tmp_path / str(seed)).mkdir()
        monkeypatch.chdir(folder)
        states.add(lose_power_after(script, folder, seed))
    assert states == expected
