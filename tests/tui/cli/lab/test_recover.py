"""`faultline recover`: output streams and exit codes."""

from pathlib import Path

import msgspec
import pytest

from cluster.core.kv.ops import Put, encode_command
from cluster.core.raft.messages import Entry, EntryKind, HardState
from cluster.core.raft.ready import Persist
from cluster.lab.node.segments import SegmentedLog
from cluster.lab.supervisor.data_dir import apply_stored_membership
from cluster.telemetry.specs import LabSpec
from tui.cli import run


@pytest.fixture
def survivor(tmp_path: Path) -> Path:
    log = SegmentedLog(tmp_path / "n3")
    log.append(
        [Persist(1, HardState(2, None), None, 1, (Entry(2, EntryKind.COMMAND, encode_command(Put("colour", "blue"))),))]
    )
    log.close()
    return tmp_path / "n3"


def test_new_cluster_defaults_to_a_sibling_directory(survivor: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["recover", str(survivor), "-n", "3"]) == 0
    told = capsys.readouterr()
    assert told.out.startswith("Recovered up to entry 1 of term 2 (keys: 1, log entries replayed: 1)\n")
    assert f"faultline live --data {survivor}-recovered\n" in told.out
    assert "only on the lost nodes are gone" in told.err
    assert sorted(path.name for path in survivor.with_name("n3-recovered").iterdir()) == [
        "group.json",
        "n1",
        "n2",
        "n3",
    ]
    spec = apply_stored_membership(LabSpec(nodes=0, data_dir=f"{survivor}-recovered"))
    assert spec.initial_voters == ("n1", "n2", "n3")


def test_json_is_one_document(survivor: Path, tmp_path: Path, capfdbinary: pytest.CaptureFixture[bytes]) -> None:
    assert run(["recover", str(survivor), "--to", str(tmp_path / "new"), "-n", "1", "--json"]) == 0
    document = msgspec.json.decode(capfdbinary.readouterr().out)
    assert document == {"index": 1, "term": 2, "entries": 1, "keys": 1, "cut_bytes": 0, "nodes": ["n1"]}


def test_invalid_or_damaged_directory_is_a_one_line_error(
    survivor: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["recover", str(tmp_path / "nowhere")]) == 2
    assert run(["recover", str(survivor), "-n", "0"]) == 2
    (path,) = survivor.glob("wal-*")
    path.write_bytes(b"garbage")
    capsys.readouterr()
    assert run(["recover", str(survivor)]) == 4
    assert capsys.readouterr().err.count("\n") == 1
