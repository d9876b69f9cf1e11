"""Data damaged between two runs never goes unnoticed: the nodes reject it, or the run reports what was lost."""

import json
from pathlib import Path

import pytest

from cluster.storage import segment_files, wal
from tests.cluster.lab.node import disks
from tests.cluster.lab.node.disks import record_offsets, zero_from
from tests.e2e.cli_process import faultline

pytestmark = [pytest.mark.processes]


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """Write the data directories of three nodes that were killed."""
    for node in disks.NODES:
        disks.write(tmp_path / node)
    return tmp_path


def live(runtime: Path, data: Path, *more: str, stdin: bytes = b"") -> tuple[int, dict, str]:
    done = faultline(
        runtime, "live", "--headless", "-n", "3", "--for", "1s", "--json", "--data", str(data), *more, stdin=stdin
    )
    return done.returncode, json.loads(done.stdout), done.stderr


def logs(data: Path) -> list[Path]:
    return [segment_files.list_segments(data / node)[-1] for node in ("n1", "n2", "n3")]


@pytest.mark.exhaustive
def test_truncated_logs_are_rejected(data: Path, runtime: Path) -> None:
    for path in logs(data)[:2]:
        path.write_bytes(path.read_bytes()[:9_000])
    code, report, errors = live(runtime, data)
    assert (code, report["ops"]["ok"]) == (4, 0)
    assert "corrupt record at offset 9000: the file has 9000 bytes, expected 262144; use --damaged" in errors


@pytest.mark.exhaustive
def test_damaged_option_starts_from_the_readable_prefix(data: Path, runtime: Path) -> None:
    path = logs(data)[0]
    path.write_bytes(path.read_bytes()[:90_000])
    code, report, errors = live(runtime, data, "--damaged")
    assert (code, report["invariants"]["violations"]) == (0, [])
    assert (
        f"n1: log damaged; discarded all records from this point on: {path}: corrupt record at offset 90000" in errors
    )
    assert "n1: any entries after 29 are lost" in errors
    assert f"n1: the damaged files were saved in {data / 'n1.damaged-1'}" in errors
    assert (data / "n1.damaged-1" / path.name).stat().st_size == 90_000


@pytest.mark.slow
def test_entries_lost_by_a_majority_are_a_violation(data: Path, runtime: Path) -> None:
    """Two of three logs lose their last records but keep their file size, which no node can detect by itself."""
    for path in logs(data)[:2]:
        zero_from(path, record_offsets(path)[42])  # the forty-first entry: each term has a record of its own
    code, report, _ = live(runtime, data)
    assert code == 1
    (violation,) = report["invariants"]["violations"]
    assert (violation["light"], violation["evidence"]) == (
        "committed entries stay",
        "entries 41 to 59 are committed according to n3, but missing from a majority of logs: "
        "n1's log ends at 40, n2's log ends at 40",
    )


@pytest.mark.slow
def test_loss_of_the_last_write_of_an_idle_cluster_is_detected(data: Path, runtime: Path) -> None:
    """No later write records that the entry was committed, so nodes record that at a clean shutdown."""
    code, report, errors = live(runtime, data, "--rate", "0", "--script", "-", stdin=b"at 0.3 put colour blue")
    assert (report["refused"], report["invariants"]["violations"]) == ([], []), errors
    for path in logs(data)[:2]:
        written = path.read_bytes()
        zero_from(path, [at for at in record_offsets(path) if written[at + 4] == wal.Kind.ENTRIES][-1])
    code, report, _ = live(runtime, data)
    assert (code, len(report["invariants"]["violations"])) == (1, 1)


@pytest.mark.exhaustive
def test_entries_lost_by_all_nodes_are_reported_once(data: Path, runtime: Path) -> None:
    """Only the previous lab's own record shows that the entries were committed."""
    assert live(runtime, data)[0] == 0
    for path in logs(data):
        path.unlink()
    code, report, _ = live(runtime, data)
    (violation,) = report["invariants"]["violations"]
    assert (code, violation["light"]) == (1, "committed entries stay")
    assert "the previous lab, but missing from a majority of logs: n1's log ends at 0" in violation["evidence"]
    assert live(runtime, data)[0] == 0


@pytest.mark.exhaustive
def test_node_without_its_log_gets_a_warning(data: Path, runtime: Path) -> None:
    """The other two nodes still have all committed entries."""
    logs(data)[0].unlink()
    code, report, errors = live(runtime, data)
    assert (code, report["invariants"]["violations"]) == (0, [])
    assert errors == f"faultline: n1 has no log in {data}/n1: it starts empty, with no record of its earlier votes\n"
    assert live(runtime, data)[2] == ""
