"""Which changes to the files that servers read can count as a fix."""

import pytest

from cluster.server_file.model import Server, ServerFile
from cluster.user_systems.sim.repros import dependencies


@pytest.mark.parametrize(
    ("name", "is_program"),
    [
        ("project/settings.ini", True),
        ("project/store.py", True),
        ("elsewhere/named.conf", True),
        ("elsewhere/store.jar", True),
        ("env/lib/python3.11/site-packages/raft.py", True),
        ("env/lib/python3.11/socket.py", False),
        ("project/env/bin/python3.11", False),
        ("env/lib/libssl.so", False),
        ("elsewhere/zoneinfo", False),
    ],
)
def test_changed_file_belongs_to_the_program_or_to_the_system(tmp_path, monkeypatch, name, is_program):
    monkeypatch.setattr(dependencies, "describe_machine", dict)
    server = Server(node="n1", name="db", group="db", command=("db", f"--config={tmp_path}/elsewhere/named.conf"))
    file = ServerFile(path=str(tmp_path / "project/db.toml"), servers=(server,))
    path = tmp_path / name
    path.parent.mkdir(parents=True)
    imports = [str(path).replace("store.py", "__pycache__/store.cpython-311.pyc"), "/dev/null"]
    runs = []
    for text in ("old", "newer"):
        path.write_text(text)
        runs.append(dependencies.collect_dependencies(file, imports))
    assert dependencies.list_program_changes(*runs) == [path.name] * is_program
    assert dependencies.list_system_changes(*runs) == [path.name] * (not is_program)
    assert "null" not in runs[0].system


def describe_run(monkeypatch, **params):
    monkeypatch.setattr(dependencies, "describe_machine", dict)
    server = Server(node="n1", name="db", group="db", command=("db",))
    constants = {f"param.{name}": value for name, value in params.items()}
    file = ServerFile(path="db.toml", servers=(server,), constants=constants)
    return file, dependencies.collect_dependencies(file, ())


@pytest.mark.parametrize("is_released", [False, True])
@pytest.mark.parametrize("before", ["heron42", "none"])
@pytest.mark.parametrize("after", ["heron42", "egret42", "none"])
def test_token_is_not_stored_and_replacing_a_masked_one_is_no_fix(monkeypatch, is_released, before, after):
    _, stored = describe_run(monkeypatch, api_token=before)
    assert "heron" not in repr(stored)
    if is_released:
        stored = dependencies.Dependencies({"api_token": before}, {}, {}, {})
    file, current = describe_run(monkeypatch, api_token=after)
    is_fix = before != after and stored.params["api_token"] != "***"
    assert dependencies.list_program_changes(stored, current) == (["--param api_token"] if is_fix else [])
    assert dependencies.has_param(file, "api_token", stored.params["api_token"], stored) == (before == after)


def test_password_has_no_checksum(monkeypatch):
    _, stored = describe_run(monkeypatch, db_password="heron42")
    assert (stored.params, stored.checksums) == ({"db_password": "***"}, {})


@pytest.mark.parametrize(
    ("before", "after", "is_fix"), [("old", "new", False), ("old", "edited", True), ("edited", "new", True)]
)
def test_new_version_of_a_shipped_adapter_is_no_fix(monkeypatch, before, after, is_fix):
    monkeypatch.setattr(dependencies, "_hash_examples", lambda: ("new",))
    runs = [dependencies.Dependencies({}, {"adapter.py": [each]}, {}, {}, ("old",)) for each in (before, after)]
    assert dependencies.list_program_changes(*runs) == (["adapter.py"] if is_fix else [])
    assert dependencies.list_system_changes(*runs) == ([] if is_fix else ["the shipped adapter.py"])
