"""A replay that misses the stored failure shows a fix only if the program has changed."""

from types import SimpleNamespace

import pytest

from cluster.user_systems.sim.repros import repro
from cluster.user_systems.sim.runtimes.go import GoRuntime
from cluster.user_systems.sim.runtimes.interpreters import NodeJsRuntime, ProtocolRuntime, PythonRuntime


def is_changed(stored, current, main="node.py", runtime=PythonRuntime, imports=None):
    before, after = (repro.ProgramIdentity(command, "hash", runtime.name, "1", 1) for command in (stored, current))
    launcher = SimpleNamespace(runtime=runtime((), main, "1", "/"))
    saved = SimpleNamespace(program=before, imports=imports)
    return bool(repro.Program(launcher, after).find_change(saved, SimpleNamespace(imports=())))


@pytest.mark.parametrize(
    ("stored", "current", "main", "runtime"),
    [
        ("./node.py", "python3.12 -X dev /src/node.py", "/src/node.py", PythonRuntime),
        ("python3 -u old.py a/peers.py", "new.py b/peers.py", "new.py", PythonRuntime),
        ("python3 old", "python3 new", "new", PythonRuntime),
        ("./old", "python3 new", "new", PythonRuntime),
        ("python3 -u -m node", "python3 -m node", "", PythonRuntime),
        ("node --no-warnings old.js", "new.cjs", "new.cjs", NodeJsRuntime),
        ("go run a.go b.go", "src/", "build.wasm", GoRuntime),
        ("./old -v", "./new -v", "new", ProtocolRuntime),
    ],
)
def test_only_the_arguments_of_a_command_count(stored, current, main, runtime):
    assert not is_changed(stored, current, main, runtime)
    assert is_changed(f"{stored} 'no retry'", current, main, runtime)
    assert is_changed(stored, f"{current} --retry", main, runtime)


@pytest.mark.parametrize("stored", ["", "node.py 'unclosed"])
def test_damaged_command_shows_no_change(stored):
    assert not is_changed(stored, "node.py")


@pytest.mark.parametrize(
    ("current", "expected"),
    [
        ({"v1/log.py": "new"}, True),
        ({"v2/log.py": "new"}, True),
        ({"../v1/log.py": "old"}, False),
        ({"v1/log.py": "old", "late/log.py": "new"}, False),
        ({"late.py": "new"}, False),
    ],
)
def test_import_counts_if_it_was_edited_or_replaced(current, expected, monkeypatch):
    monkeypatch.setattr(repro, "hash_imports", lambda *_: current)
    assert is_changed("node.py", "node.py", imports={"v1/log.py": "old"}) is expected


@pytest.mark.parametrize("current", ["***", "dummy"])
def test_another_secret_is_no_change(current):
    assert not is_changed("node.py --api-token=*** -v", f"node.py --api-token={current} -v")
    assert is_changed("node.py --api-token=*** -v", f"node.py --api-token={current} -q")
