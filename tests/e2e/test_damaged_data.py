"""Data that was damaged between two starts: the nodes refuse it, or the run says what is gone; nothing of it passes for whole."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from cluster.storage import segment_files, wal
from tests.cluster.node import disks
from tests.cluster.node.disks import records_of, zero_from
from tests.e2e.fronts import faultline

pytestmark = [pytest.mark.processes]


@pytest.fixture
def data(tmp_path: Path) -> Path:
    """What three nodes left that were killed."""
    for node in disks.NODES:
        disks.write(tmp_path / node)
    return tmp_path


def live(runtime: Path, data: Path, *more: str, stdin: bytes = b"") -> tuple[int, dict, str]:
    done = faultline(
        runtime, "live", "--headless", "-n", "3", "--for", "1s", "--json", "--data", str(data), *more, stdin=stdin
    )
    return done.returncode, json.loads(done.stdout), done.stderr


def logs(data: Path) -> list[Path]:
    return [segment_files.segments_in(data / node)[-1] for node in ("n1", "n2", "n3")]


@pytest.mark.slow
def test_cut_logs_are_refused_by_their_nodes(data: Path, runtime: Path) -> None:
    for path in logs(data)[:2]:
        path.write_bytes(path.read_bytes()[:9_000])
    code, report, told = live(runtime, data)
    assert (code, report["ops"]["ok"]) == (4, 0)
    assert "corrupt record at offset 9000: the file has 9000 bytes, expected 262144; use --damaged" in told


@pytest.mark.slow
def test_what_can_be_read_is_gone_on_with_when_that_is_asked_for(data: Path, runtime: Path) -> None:
    path = logs(data)[0]
    path.write_bytes(path.read_bytes()[:90_000])
    code, report, told = live(runtime, data, "--damaged")
    assert (code, report["invariants"]["violations"]) == (0, [])
    assert f"n1: log damaged; discarded everything from: {path}: corrupt record at offset 90000" in told
    assert "n1: any entries after 29 are lost" in told
    assert f"n1: the damaged files were saved in {data / 'n1.damaged-1'}" in told
    assert (data / "n1.damaged-1" / path.name).stat().st_size == 90_000


def test_what_a_majority_has_lost_is_a_violation(data: Path, runtime: Path) -> None:
    """Two of three logs end early, at their full length: no node can see that alone."""
    for path in logs(data)[:2]:
        zero_from(path, records_of(path)[42])  # the forty-first entry: each term has a record of its own
    code, report, _ = live(runtime, data)
    assert code == 1
    (violation,) = report["invariants"]["violations"]
    assert (violation["light"], violation["evidence"]) == (
        "committed entries stay",
        "entries 41 to 59 are committed according to n3, but missing from a majority of logs: n1's log ends at 40, n2's log ends at 40",
    )


@pytest.mark.slow
def test_the_last_write_of_a_quiet_cluster_is_missed_too(data: Path, runtime: Path) -> None:
    """No later write could say that it was committed: nodes that end on purpose do."""
    code, report, told = live(runtime, data, "--rate", "0", "--script", "-", stdin=b"at 0.3 put colour blue")
    assert (report["refused"], report["invariants"]["violations"]) == ([], []), told
    for path in logs(data)[:2]:
        written = path.read_bytes()
        zero_from(path, [at for at in records_of(path) if written[at + 4] == wal.Kind.ENTRIES][-1])
    code, report, _ = live(runtime, data)
    assert (code, len(report["invariants"]["violations"])) == (1, 1)


def test_what_all_nodes_have_lost_is_a_violation_once(data: Path, runtime: Path) -> None:
    """Nobody but the lab that wrote it knows of it."""
    assert live(runtime, data)[0] == 0
    for path in logs(data):
        path.unlink()
    code, report, _ = live(runtime, data)
    (violation,) = report["invariants"]["violations"]
    assert (code, violation["light"]) == (1, "committed entries stay")
    assert "the previous lab, but missing from a majority of logs: n1's log ends at 0" in violation["evidence"]
    assert live(runtime, data)[0] == 0


def test_a_node_without_its_log_is_named(data: Path, runtime: Path) -> None:
    """What was committed is still with the others."""
    logs(data)[0].unlink()
    code, report, told = live(runtime, data)
    assert (code, report["invariants"]["violations"]) == (0, [])
    assert told == f"faultline: n1 has no log in {data}/n1: it starts empty, with no record of its earlier votes\n"
    assert live(runtime, data)[2] == ""
